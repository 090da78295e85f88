//! Turns the events of a file into the bodies that a workload program gets.

use std::borrow::Cow;
use std::mem;

use super::error::InvalidEvent;
use super::event::Event;
use super::shape;
use crate::workbench::checker::Completion;
use crate::workbench::history::data::Data;

/// The form of the values of a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Values {
    /// The workload determines the form.
    Any,
    /// Each is `[key value]`, as `jepsen.independent` writes it. The built-in workloads recognise such pairs themselves.
    Independent,
}

/// Returns the fields of an event's value, followed by the other fields of the event.
///
/// In a file that `is_own`, `node` is no field of the workload.
pub(super) fn body(value: Data, event: &Event, is_own: bool) -> Data {
    let mut body = shape::fields(value, event.key().filter(|_| event.completion.is_none()));

    let has_own_client = event.client().is_some();
    for (name, value) in &event.more {
        match (&**name, value) {
            ("exception", _) | ("key", Data::Null) => {}
            ("client", _) if has_own_client => {}
            _ => add_field(&mut body, name, value),
        }
    }
    if let Some(node) = event.node.filter(|_| !is_own && !has_own_client) {
        add_field(&mut body, "node", &format!("n{node}").as_str().into());
    }
    body
}

/// A field of the value wins over one beside it.
fn add_field(body: &mut Data, name: &str, value: &Data) {
    if body.get(name).is_none()
        && let Data::Map(fields) = body
    {
        fields.push((name.into(), value.clone()));
    }
}

/// Whether the value of an event can be `[key value]`. That of a `fail` or an `info` is not used.
pub(super) fn may_be_pair(event: &Event) -> bool {
    event.value.item_count() == Some(2)
        || matches!(event.completion, Some(Completion::Fail | Completion::Info))
}

pub(super) fn check_pair(event: &Event) -> Result<(), InvalidEvent> {
    if may_be_pair(event) {
        return Ok(());
    }
    Err(InvalidEvent::new("the value to be [key value], because of --independent", &event.value))
}

/// Moves the key of a value `[key value]` beside that value.
///
/// A request that has a key of its own gets both as its key, so that they both divide the history.
pub(super) fn split_pair(event: &mut Event) {
    let pair = mem::take(&mut event.value);
    let [Some(mut key), Some(value)] = [0, 1].map(|index| pair.item(index).map(Cow::into_owned)) else {
        return;
    };
    event.value = value;
    if let Some(inner) = event.value.get("key").or(event.key()).filter(|_| event.completion.is_none()) {
        key = Data::list([key, inner.clone()]);
        if let Data::Map(fields) = &mut event.value {
            fields.retain(|(name, _)| name.as_text() != Some("key"));
        }
    }
    event.more.retain(|(name, _)| &**name != "key");
    event.more.push(("key".into(), key));
}

/// Refuses an `ok` whose pair had another key than that of its `request`.
pub(super) fn check_key(event: &Event, request: &Data) -> Result<(), InvalidEvent> {
    let (Some(own), Some(expected), Some(Completion::Ok)) =
        (event.key(), request.get("key"), event.completion)
    else {
        return Ok(());
    };
    let is_own = |key: &Data| key.with_sorted_maps() == own.with_sorted_maps();
    if is_own(expected) || expected.item(0).is_some_and(|outer| is_own(&outer)) {
        return Ok(());
    }
    Err(InvalidEvent::new(format!("the key of the invocation, {expected}"), own))
}
