//! Writes records so that they are read back unchanged.
//!
//! JSON lacks some values of serde's data model. A message loses them as it does with `serde_json`, but a record must not:
//!
//! | value | in a record |
//! | --- | --- |
//! | a float that is not finite | refused |
//! | `Some` around a value that is written as `null` | refused |
//! | two equal keys in an object | refused |
//! | a key of a flattened map that is no string | refused |
//! | any other key that is a number, `true` or `false` | has quotes, and a [mark](KEY_MARK) |
//!
//! The last kind cannot be refused. `Serialize` does not show whether its type will request a number from the reader, as `u64`
//! does, or any value, as an `untagged` enum and serde's buffer do.

use std::iter;

use serde_core::{Deserialize, Serialize};

use super::locate::{explain, path_of_end};
use super::read::{Marks, Reader, Source};
use super::write::{RECORD, Unwritable, Writer, Written, write_value};
use crate::json::error::SchemaError;
use crate::json::parser::with_parser;
use crate::json::text::{Text, excerpt};
use crate::json::value::Value;
use crate::json::walk::next_member;

/// Follows the closing quote of a key that is no string. It is white space for every other reader, and no message has it.
pub(super) const KEY_MARK: u8 = b'\n';

/// Writes a record into an empty buffer.
///
/// # Errors
/// If the record would be read back as another value. The error begins with the path of that value.
#[inline]
pub(crate) fn write_record<T: Serialize + ?Sized>(record: &T, out: &mut Vec<u8>) -> Written {
    record.serialize(Writer::<RECORD> { out }).map_err(|error| with_path(&error, out))
}

/// Reads a record of any version.
///
/// # Errors
/// If the record does not fit the type. The error has the path of the wrong value.
pub(crate) fn read_record<'a, T: Deserialize<'a>>(record: Value<'a>) -> Result<T, SchemaError> {
    if memchr::memmem::find(record.raw().as_bytes(), &[b'"', KEY_MARK, b':']).is_none() {
        return record.parse_with_nans("record");
    }
    // Inside serde's buffer, some types write integer keys, and parse them from strings.
    read_with_marks(record, Marks::ForAny)
        .or_else(|error| read_with_marks(record, Marks::ForText).map_err(|_| error))
        // `persist` accepts any JSON, which can have such a newline by chance.
        .or_else(|error| record.parse_with_nans("record").map_err(|_| error))
}

fn read_with_marks<'a, T: Deserialize<'a>>(record: Value<'a>, marks: Marks) -> Result<T, SchemaError> {
    let text = Text { line: record.raw(), escapes: record.escapes };
    let source = Source { marks, ..Source::new(text) };
    with_parser(|parser| {
        let tree = parser.tree(text).expect("a value with a key is a checked array or object");
        T::deserialize(Reader::new(&source, &tree))
            .map_err(|error| explain(text.line, "record", None, *error.0))
    })
}

#[cold]
fn with_path(error: &Unwritable, written: &[u8]) -> Unwritable {
    Unwritable::new(format!("{}: {error}", path_of_end(&String::from_utf8_lossy(written), "record")))
}

#[cold]
pub(super) fn not_finite(found: f64) -> Unwritable {
    Unwritable::new(format!("expected a finite number, found {found}"))
}

#[cold]
pub(super) fn some_null() -> Unwritable {
    Unwritable::new("expected a value other than null inside `Some`, found null, which is read as `None`")
}

/// `key` is a JSON string.
#[cold]
pub(super) fn repeated_key(key: &[u8]) -> Unwritable {
    Unwritable::new(format!("expected each key once, found {} twice", excerpt(&String::from_utf8_lossy(key))))
}

/// Refuses an unclosed object with two equal keys. A key with a mark differs from the string with its text.
pub(super) fn check_keys(object: &[u8]) -> Written {
    let members = iter::successors(next_member(object, 0), |(_, value)| next_member(object, value.end));
    let mut keys: Vec<_> = members.map(|(key, _)| (object[key.end] == KEY_MARK, &object[key])).collect();
    keys.sort_unstable();
    keys.windows(2).find(|pair| pair[0] == pair[1]).map_or(Ok(()), |pair| Err(repeated_key(pair[0].1)))
}

/// Refuses a key that serde's buffer does not accept as the name of a field. Leaves `out` unchanged.
pub(super) fn check_flattened_key(key: &(impl Serialize + ?Sized), out: &mut Vec<u8>) -> Written {
    let start = out.len();
    let checked = write_value(key, out).and_then(|()| match &out[start..] {
        [b'"', ..] => Ok(()),
        found => Err(Unwritable::new(format!(
            "the key of a flattened map: expected a string, found {}",
            excerpt(&String::from_utf8_lossy(found))
        ))),
    });
    out.truncate(start);
    checked
}
