//! Finds the paths of errors, and repeated keys.

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt::Write as _;

use super::error::{Details, Expected, Found, KIND, Location};
use crate::json::error::SchemaError;
use crate::json::text::{beginning, excerpt};
use crate::json::value::Value;
use crate::json::walk::Walk;

/// Maximum number of characters in the path of a field.
const PATH_MAX: usize = 200;

/// The cause of an error for a key that is an integer.
const BUFFERED_KEYS: &str = "`#[serde(tag)]` and `flatten` cannot read integer keys";

/// Returns the error of a text, with the path of the wrong value. `name` is the path of `text`, `kind` the type of a body.
pub(super) fn explain(text: &str, name: &str, kind: Option<&str>, details: Details) -> SchemaError {
    let start = text.as_ptr().addr();
    let location = details.location.unwrap_or(Location { address: start, is_exact: false });

    let mut path;
    let mut found;
    let mut value = "";
    if let Some(kind) = kind
        && location.address == KIND
    {
        path = format!("{name}.type");
        found = format!("{kind:?}");
    } else {
        let at = location.address - start;
        path = path_of(text, name, at);
        value = Walk { text, at, escapes: true }.value();
        found = excerpt(value).into_owned();
    }

    let mut expected = details.expected.text();
    match (details.found, details.expected) {
        (Some(Found::String(key)), Expected::Type(_)) if is_integer_key(&key, value) => {
            found = format!("the key {key:?}: {BUFFERED_KEYS}");
        }
        (Some(inside), _) if !location.is_exact => found = inside.text(),
        (_, Expected::Field(field)) if location.is_exact => {
            push_key(&mut path, field);
            expected = "a value".into();
            found = "nothing".to_owned();
        }
        _ => {}
    }
    SchemaError { field: beginning(&path, PATH_MAX).into_owned().into(), expected, found }
}

/// Whether `name` is an integer, and occurs in `value` only as a key. Only serde's buffer passes such a key on as a string.
fn is_integer_key(name: &str, value: &str) -> bool {
    let is_key = |after: &str| after.trim_ascii_start().starts_with(':');
    let quoted = format!("\"{name}\"");
    name.parse::<i128>().is_ok() && value.contains(&quoted) && value.split(&quoted).skip(1).all(is_key)
}

/// An array or object that is not closed.
#[derive(Default)]
struct Open<'t> {
    /// The index of the current element.
    index: usize,
    /// The key of the current member.
    key: Option<&'t str>,
    /// The addresses of the keys of the object.
    keys: HashMap<Cow<'t, str>, usize>,
}

/// The result of a [`scan`].
struct Scan<'t> {
    /// The arrays and objects that are open at the end, the outermost first.
    open: Vec<Open<'t>>,
    /// The sorted addresses of all keys that occur again later in their object.
    superseded: Vec<usize>,
}

/// Walks the tokens before `end`.
fn scan(text: &str, end: usize) -> Scan<'_> {
    let mut open = Vec::<Open<'_>>::new();
    let mut superseded = Vec::new();
    let mut walk = Walk { text, at: 0, escapes: true };
    while walk.peek() != 0 && walk.at < end {
        match walk.peek() {
            b'{' | b'[' => open.push(Open::default()),
            b'}' | b']' => drop(open.pop()),
            b':' => {}
            b',' => {
                if let Some(open) = open.last_mut() {
                    open.index += 1;
                }
            }
            _ => {
                let value = walk.value();
                if walk.peek() == b':'
                    && let Some(Open { key, keys, .. }) = open.last_mut()
                {
                    *key = Some(value);
                    superseded.extend(keys.insert(name_of(value), value.as_ptr().addr()));
                }
                continue;
            }
        }
        walk.at += 1;
    }

    superseded.sort_unstable();
    Scan { open, superseded }
}

fn name_of(key: &str) -> Cow<'_, str> {
    Value::of_checked(key).as_str().unwrap_or(key.into())
}

pub(super) fn superseded(text: &str) -> Vec<usize> {
    scan(text, text.len()).superseded
}

/// The path of the value that begins at `at`, such as `body.txn[2][0]`.
fn path_of(text: &str, name: &str, at: usize) -> String {
    path_through(scan(text, at).open, name)
}

/// The path of the value at which an unfinished text ends. In place of a key, or after a member, it is the object.
pub(super) fn path_of_end(text: &str, name: &str) -> String {
    let mut open = scan(text, text.len()).open;
    open.pop_if(|last| text.ends_with('{') || (last.key.is_some() && !text.ends_with(':')));
    beginning(&path_through(open, name), PATH_MAX).into_owned()
}

fn path_through(open: Vec<Open<'_>>, name: &str) -> String {
    let mut path = excerpt(name).into_owned();
    for Open { index, key, .. } in open {
        match key {
            Some(key) => push_key(&mut path, &name_of(key)),
            None => write!(path, "[{index}]").expect("writing to a string cannot fail"),
        }
        if path.len() > 4 * PATH_MAX {
            break;
        }
    }
    path
}

fn push_key(path: &mut String, key: &str) {
    let is_name = !key.is_empty() && key.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '-'));
    let key = excerpt(key);
    let written = if is_name { write!(path, ".{key}") } else { write!(path, "[{key:?}]") };
    written.expect("writing to a string cannot fail");
}
