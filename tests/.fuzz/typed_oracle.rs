//! Checks that typed reads of a body return the same as `serde_json`.

use std::collections::BTreeMap;
use std::fmt::Debug;

use messenger::wire::Body;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

#[derive(Debug, Deserialize, PartialEq)]
struct Fields {
    echo: Option<Value>,
    k: Option<Variant>,
}

/// A reserved field makes the reader take another path.
#[derive(Debug, Deserialize, PartialEq)]
struct FieldsWithId {
    echo: Option<Value>,
    msg_id: Option<u64>,
}

#[derive(Debug, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
enum Variant {
    N,
    K(i64, bool),
    Echo(Vec<Fields>),
}

pub fn check_typed(body: &Body<'_>) {
    agree(body.parse::<Fields>().ok().as_ref(), body.value().raw());
    agree(body.parse::<FieldsWithId>().ok().as_ref(), body.value().raw());

    for name in ["echo", "k"] {
        check_field::<Value>(body, name);
        check_field::<Option<i64>>(body, name);
        check_field::<Vec<u64>>(body, name);
        check_field::<Vec<i64>>(body, name);
        check_field::<Vec<Option<i8>>>(body, name);
        check_field::<Vec<f64>>(body, name);
        check_field::<(u8, u32)>(body, name);
        check_field::<Vec<(String, i32, Option<bool>)>>(body, name);
        check_field::<BTreeMap<i64, Value>>(body, name);
    }
}

/// Reads a field by the tape of its line, and by its text alone.
fn check_field<T: DeserializeOwned + Debug + PartialEq>(body: &Body<'_>, name: &str) {
    let Some(value) = body.get(name) else { return };
    let by_tape = body.field::<T>(name);
    assert_eq!(by_tape, value.parse(name), "{value:?}");
    agree(by_tape.ok().as_ref(), value.raw());
}

fn agree<T: DeserializeOwned + Debug + PartialEq>(ours: Option<&T>, text: &str) {
    // `serde_json` reads -0 as a float, and gives some keys a special meaning.
    let has_negative_zero = text.split("-0").skip(1).any(|rest| !rest.starts_with('.'));
    if has_negative_zero || text.contains("serde_json") {
        return;
    }
    match serde_json::from_str::<T>(text) {
        Ok(theirs) => assert_eq!(ours, Some(&theirs), "{text}"),
        Err(error) if ours.is_some() => {
            let is_too_deep = error.to_string().starts_with("recursion limit");
            assert!(
                is_too_deep || repeats_a_key(text.parse::<messenger::OwnedValue>().unwrap().value()),
                "{text}: read as {ours:?}, but {error}"
            );
        }
        Err(_) => {}
    }
}

/// Only `serde_json` reads the earlier values of a repeated key.
fn repeats_a_key(value: messenger::Value<'_>) -> bool {
    let mut keys = std::collections::BTreeSet::new();
    let mut members = value.as_object().into_iter().flatten();
    members.any(|(key, value)| !keys.insert(key.as_str()) || repeats_a_key(value))
        || value.as_array().into_iter().flatten().any(repeats_a_key)
}
