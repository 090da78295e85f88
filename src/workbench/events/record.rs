//! The lines of `events.jsonl`. A line names a message by its `id` in `journal.jsonl`, which has the body.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::json::text::beginning;
use crate::workbench::environment::journal::{Address, Event, EventKind};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, NO_ANSWER, Names, Outcome};
use crate::workbench::text::format::counted;
use crate::workbench::world::World;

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

impl Record {
    pub(crate) fn new(event: Event<'_>, world: &World, names: &Names) -> Self {
        let node_name = |node| Address::Node(node).to_string();
        let of_message = |event, message| Self { event, message: Some(message), ..Self::default() };
        let of_text = |event, node: Option<usize>, text: &str| Self {
            event,
            node: node.map(node_name),
            text: Some(text.to_owned()),
            ..Self::default()
        };

        let record = match event.kind {
            EventKind::Invoke { operation } => {
                Self::invocation(operation, &world.history()[operation], names)
            }
            EventKind::Complete { operation } => {
                Self::completion(operation, &world.history()[operation], names)
            }
            EventKind::Send { message } => of_message(Kind::Send, message),
            EventKind::Receive { message } => of_message(Kind::Receive, message),
            EventKind::Drop { message, cause, fault } => {
                let cause =
                    fault.map_or_else(|| cause.name().to_owned(), |fault| describe(&world.faults()[fault]));
                Self { text: Some(cause), ..of_message(Kind::Drop, message) }
            }
            EventKind::FaultStart { fault } => Self::fault(Kind::Fault, &world.faults()[fault]),
            EventKind::FaultEnd { fault } => Self::fault(Kind::FaultEnd, &world.faults()[fault]),
            EventKind::Stderr { node, text } => of_text(Kind::Stderr, Some(node), text),
            EventKind::Note { node, text } => of_text(Kind::Note, node, text),
        };
        Self { time_us: Some(event.at.as_micros()), ..record }
    }

    fn invocation(index: usize, invocation: &Invocation, names: &Names) -> Self {
        let Invocation { process, node, operation, .. } = invocation;
        let text = match &operation.value {
            Data::Null => operation.f.to_owned(),
            value => format!("{} {}", operation.f, excerpt(value)),
        };
        Self {
            event: Kind::Invoke,
            node: Some(Address::Node(*node).to_string()),
            client: Some(names.client(*process)),
            operation: Some(index),
            name: Some(operation.f.into()),
            text: Some(text),
            ..Self::default()
        }
    }

    fn completion(index: usize, invocation: &Invocation, names: &Names) -> Self {
        let invoked = Self::invocation(index, invocation, names);
        let request = invoked.text.as_deref().unwrap_or_default();
        let with_error = |event, error: &str| (event, format!("{request}: {}", beginning(error, VALUE_MAX)));

        let (event, text) = match &invocation.outcome {
            Outcome::Ok(value) => (Kind::Ok, format!("{} {}", invocation.operation.f, excerpt(value))),
            Outcome::Fail(error) => with_error(Kind::Fail, error),
            Outcome::Info(error) => with_error(Kind::Info, error),
            Outcome::Silence { is_indefinite: false } => with_error(Kind::Fail, NO_ANSWER),
            Outcome::Silence { is_indefinite: true } => with_error(Kind::Info, NO_ANSWER),
        };
        Self { event, text: Some(text), ..invoked }
    }

    fn fault(event: Kind, window: &Window) -> Self {
        Self {
            event,
            nodes: window
                .action
                .affected_nodes()
                .iter()
                .map(|&node| Address::Node(node).to_string())
                .collect(),
            name: Some(window.fault.name().into()),
            text: Some(describe(window)),
            ..Self::default()
        }
    }
}

fn describe(window: &Window) -> String {
    format!("{} {}", window.fault.name(), window.target)
}

/// Returns the beginning of a value. Of a long list it returns only the size, because a test can have millions of values.
fn excerpt(value: &Data) -> String {
    match value.item_count() {
        // Each value takes at least two characters with its separator, so such a list cannot fit.
        Some(count) if count > VALUE_MAX / 2 => format!("({})", counted(count, "value")),
        _ => beginning(&value.to_string(), VALUE_MAX).into_owned(),
    }
}
