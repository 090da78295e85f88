//! The events of a report, with the messages that they name.

use serde::Deserialize;
use serde_json::value::RawValue;

use super::moment::Moment;
use super::record::{Kind, Record};
use crate::json::value::Value;

pub(crate) struct Log {
    pub(crate) records: Vec<Record>,
    messages: Vec<Message>,
    /// The numbers of the operations that the verdict is about.
    pub(crate) wrong: Vec<usize>,
    pub(crate) moment: Option<Moment>,
}

/// A line of `journal.jsonl`.
#[derive(Deserialize)]
pub(crate) struct Message {
    pub(crate) sent_us: u64,
    pub(crate) received_us: Vec<u64>,
    /// The cause, if the message or a copy was dropped.
    pub(crate) dropped: Option<String>,
    pub(crate) src: String,
    pub(crate) dest: String,
    pub(crate) body: Box<RawValue>,
}

impl Log {
    /// Gives each event of a message its node and its type. The messages must exist.
    pub(crate) fn new(
        mut records: Vec<Record>,
        messages: Vec<Message>,
        wrong: Vec<usize>,
        moment: Option<Moment>,
    ) -> Self {
        for record in &mut records {
            record.version = None;
            if let Some(message) = record.message.map(|id| &messages[id]) {
                let node = if record.event == Kind::Send { &message.src } else { &message.dest };
                record.node = Some(node.clone());
                record.name = message.kind().map(Into::into);
            }
        }
        Self { records, messages, wrong, moment }
    }

    pub(crate) fn message(&self, record: &Record) -> Option<&Message> {
        self.messages.get(record.message?)
    }

    /// Whether an event is the completion of an operation that the verdict is about.
    pub(crate) fn is_wrong(&self, record: &Record) -> bool {
        record.event != Kind::Invoke && record.operation.is_some_and(|number| self.wrong.contains(&number))
    }
}

impl Message {
    /// The `type` of the body, if it is a string.
    pub(crate) fn kind(&self) -> Option<String> {
        let mut fields = Value::of_checked(self.body.get()).as_object()?;
        let (_, kind) = fields.find(|(key, _)| key.as_str().as_deref() == Some("type"))?;
        Some(kind.as_str()?.into_owned())
    }
}

pub(crate) fn is_client(name: &str) -> bool {
    name.starts_with('c')
}
