//! Searches the bodies of messages for the keys and values of operations.

use serde_json::Value;

use crate::workbench::checker::question::Mark;
use crate::workbench::environment::journal::Entry;
use crate::workbench::relay::body::is_socket_body;

/// The meaning of an array such as `[3, 4]` in the messages of a workload.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NumberPair {
    KeyAndValue,
    /// The keys are strings, so only `["3", 4]` begins with a key.
    OffsetAndMessage,
}

impl Mark {
    /// The path of the field that has this value, such as `messages` or `log.op`. `msg_id` and `in_reply_to` are
    /// ignored.
    pub(super) fn field(&self, body: &str, pair: NumberPair) -> Option<String> {
        if !body.contains(&*self.value) || self.key.as_ref().is_some_and(|key| !body.contains(&**key)) {
            return None;
        }

        // The numbers in such a body are not those of the node.
        let body = serde_json::from_str(body).ok().filter(|_| !is_socket_body(body))?;
        match &self.key {
            Some(key) => path_to_pair(&body, key, &self.value, pair),
            None => path_to_value(&body, &self.value),
        }
    }

    /// Whether a `write` or a `cas` stores this value. The key of the service can be a name for the key, such as `log-3`.
    pub(super) fn is_stored_by(&self, request: &Entry, pair: NumberPair) -> bool {
        let Ok(body) = serde_json::from_str::<Value>(&request.body) else { return false };
        let stored = &body[if body["type"] == "cas" { "to" } else { "value" }];
        match &self.key {
            Some(key) if !is_name_for(&body["key"], key) => {
                path_to_pair(stored, key, &self.value, pair).is_some()
            }
            _ => path_to_value(stored, &self.value).is_some(),
        }
    }
}

/// Whether the key of a service is `key`, or has it as its only number.
fn is_name_for(name: &Value, key: &str) -> bool {
    let numbers = name.as_str().unwrap_or_default().split(|c: char| !c.is_ascii_digit());
    is_scalar(name, key) || numbers.filter(|number| !number.is_empty()).eq([key])
}

/// Whether a body contains a key, as in `{"key": 3}` or `{"offsets": {"3": 0}}`.
pub(super) fn has_key(body: &str, key: &str) -> bool {
    body.contains(key) && serde_json::from_str(body).is_ok_and(|body| contains_key(&body, key))
}

fn contains_key(json: &Value, key: &str) -> bool {
    match json {
        Value::Object(members) => {
            members.iter().any(|(name, member)| is_key(name, member, key) || contains_key(member, key))
        }
        Value::Array(items) => items.iter().any(|item| is_scalar(item, key) || contains_key(item, key)),
        _ => false,
    }
}

/// Whether a value is in a body.
pub(super) fn has_value(body: &str, value: &str) -> bool {
    body.contains(value) && serde_json::from_str(body).is_ok_and(|body| path_to_value(&body, value).is_some())
}

/// Returns the path of the field that has a value. The path is empty if the value is not in a field.
fn path_to_value(json: &Value, value: &str) -> Option<String> {
    match json {
        Value::Array(items) => items.iter().find_map(|item| path_to_value(item, value)),
        Value::Object(members) => {
            members.iter().filter(|(name, _)| !is_message_id(name)).find_map(|(name, member)| {
                if name == value {
                    Some(String::new())
                } else {
                    Some(join_path(name, &path_to_value(member, value)?))
                }
            })
        }
        scalar => is_scalar(scalar, value).then(String::new),
    }
}

/// Returns the path to a value that belongs to a key, as in `{"key": 3, "value": 4}`, `{"3": [4]}`, `[3, 4]` or
/// `["cas", 3, 1, 4]`. A key and a value at unrelated places are no proof: small numbers occur in many fields.
fn path_to_pair(json: &Value, key: &str, value: &str, pair: NumberPair) -> Option<String> {
    match json {
        Value::Array(items) => {
            let is_pair = items.iter().enumerate().any(|(index, item)| {
                let mut following = items[index + 1..].iter().take(2);
                let may_be_key = item.is_string() || pair == NumberPair::KeyAndValue;
                may_be_key
                    && is_scalar(item, key)
                    && following.any(|item| path_to_value(item, value).is_some())
            });
            if is_pair {
                return Some(String::new());
            }
            items.iter().find_map(|item| path_to_pair(item, key, value, pair))
        }
        Value::Object(members) => members.iter().find_map(|(name, member)| {
            if name == key {
                Some(join_path(name, &path_to_value(member, value)?))
            } else if is_key(name, member, key) {
                let others = members.iter().filter(|(other, _)| *other != name && !is_message_id(other));
                let paths = others
                    .filter_map(|(other, member)| Some(join_path(other, &path_to_value(member, value)?)));
                // A struct with the fields of all operations has the value 0 in each unused field.
                paths.min_by_key(|path| (path != "value", path == "from"))
            } else {
                Some(join_path(name, &path_to_pair(member, key, value, pair)?))
            }
        }),
        _ => None,
    }
}

fn join_path(name: &str, path: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{name}.{path}") }
}

fn is_key(name: &str, member: &Value, key: &str) -> bool {
    name == key || (matches!(name, "key" | "k") && is_scalar(member, key))
}

/// Whether a field has the number of a message. Message numbers can be equal to a value by chance.
fn is_message_id(name: &str) -> bool {
    matches!(name, "msg_id" | "in_reply_to")
}

fn is_scalar(json: &Value, text: &str) -> bool {
    match json {
        Value::Number(number) => number.to_string() == text,
        Value::String(string) => string == text,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_found_anywhere_but_in_the_numbers_of_a_message() {
        let seven = Mark::value(&7);
        for (body, field) in [
            (r#"{"v":7}"#, "v"),
            (r#"{"v":[1,{"a":[7]}]}"#, "v.a"),
            (r#"{"v":"7"}"#, "v"),
            (r#"{"v":{"7":true}}"#, "v"),
        ] {
            assert_eq!(seven.field(body, NumberPair::KeyAndValue).as_deref(), Some(field), "{body}");
        }
        for body in [r#"{"v":77}"#, r#"{"msg_id":7,"in_reply_to":7}"#, r#"{"v":7.5}"#, "7 is not JSON"] {
            assert_eq!(seven.field(body, NumberPair::KeyAndValue), None, "{body}");
        }
    }

    #[test]
    fn a_value_of_a_key_is_found_beside_the_key() {
        let mark = Mark::of(&3, &4);
        for (body, field) in [
            (r#"{"key":3,"value":4}"#, "value"),
            (r#"{"key":"3","msg":4}"#, "msg"),
            (r#"{"key":3,"from":1,"to":4}"#, "to"),
            (r#"{"key":3,"from":4,"to":4,"value":4}"#, "value"),
            (r#"{"msgs":{"3":[[0,1],[1,4]]}}"#, "msgs.3"),
            (r#"{"txn":[["r",1,null],["append",3,4]]}"#, "txn"),
            (r#"{"log":[{"term":9,"op":{"type":"cas","key":3,"from":1,"to":4}}]}"#, "log.op.to"),
        ] {
            assert_eq!(mark.field(body, NumberPair::KeyAndValue).as_deref(), Some(field), "{body}");
        }
        for body in [
            r#"{"term":3,"value":4}"#,
            r#"{"key":4,"value":3}"#,
            r#"{"key":3,"value":5,"msg_id":4}"#,
            r#"{"pairs":[[3,5],[6,4]]}"#,
            r#"{"txn":[["append",3,5],["append",6,4]]}"#,
        ] {
            assert_eq!(mark.field(body, NumberPair::KeyAndValue), None, "{body}");
        }
    }

    #[test]
    fn an_offset_is_not_taken_for_a_key() {
        let field = |body| Mark::of(&3, &4).field(body, NumberPair::OffsetAndMessage);
        assert_eq!(field(r#"{"msgs":[[2,9],[3,4]]}"#), None);
        assert_eq!(field(r#"{"msgs":{"5":[[3,4]]}}"#), None);
        assert_eq!(field(r#"{"log":[["3",0,4]]}"#).as_deref(), Some("log"));
    }
}
