//! The lines of `events.jsonl`. A line names a message by its `id` in `journal.jsonl`, which has the body.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

pub(crate) const FILE: &str = "events.jsonl";

pub(crate) const VERSION: u32 = 1;

/// Maximum characters of the argument or the result of an operation. Its messages have the whole value.
pub(crate) const VALUE_MAX: usize = 200;

/// An event, with the names that a user sees.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Record {
    /// `None` for the stderr in a report without this file.
    pub(crate) time_us: Option<u64>,
    pub(crate) event: Kind,
    /// The node or service at which the event happened. For an operation, it is the node that got the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<String>,
    /// The nodes of a fault. A fault of the network has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) nodes: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) client: Option<String>,
    /// The index of an operation, in the order of the invocations.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) operation: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) message: Option<usize>,
    /// The kind of an operation or a fault, or the type of a message.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<Cow<'static, str>>,
    /// An operation with its result, a fault with its target, the cause of a drop, a line of stderr or a note.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) text: Option<String>,
    /// Only the first line of the file has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) version: Option<u32>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    Invoke,
    Ok,
    Fail,
    Info,
    Send,
    Receive,
    Drop,
    Fault,
    FaultEnd,
    Stderr,
    #[default]
    Note,
}
