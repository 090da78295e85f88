//! Reads the fields of a body in the journal.

use serde_json::{Map, Value};

use crate::wire::error::ErrorCode;
use crate::workbench::environment::journal::Entry;

/// The fields of a body, without `msg_id` and `in_reply_to`. Returns `None` if the body is no object.
pub(crate) fn without_ids(body: &str) -> Option<Map<String, Value>> {
    let mut fields: Map<_, _> = serde_json::from_str(body).ok()?;
    fields.retain(|name, _| name != "msg_id" && name != "in_reply_to");
    Some(fields)
}

/// The body without its ids, which a retry repeats.
pub(crate) fn content(entry: &Entry) -> String {
    Value::from(without_ids(&entry.body)).to_string()
}

pub(crate) fn code(error: &Entry) -> Option<ErrorCode> {
    field(error, "code")?.as_i64().map(ErrorCode)
}

/// A field of the body of a message.
pub(crate) fn field(entry: &Entry, name: &str) -> Option<Value> {
    serde_json::from_str::<Value>(&entry.body).ok()?.get_mut(name).map(Value::take)
}
