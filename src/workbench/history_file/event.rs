//! Invocations and completions of operations, independent of the notation of the file.

use super::error::InvalidEvent;
use super::time::{BILLION, Time, decimal};
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Completion;
use crate::workbench::history::data::Data;
use crate::workbench::history::{ErrorKind, NO_ANSWER, NOT_SENT};

/// An invocation or a completion of an operation.
#[derive(Debug, Default)]
pub(super) struct Event {
    /// The number of the event's line in the file, from 1.
    pub(super) line: u64,
    /// The member `:index`.
    pub(super) index: Option<i64>,
    /// The result of the operation, or `None` for an invocation.
    pub(super) completion: Option<Completion>,
    pub(super) process: Process,
    /// The kind of operation, if there is one.
    pub(super) f: Option<Box<str>>,
    /// The same with the case of its letters, and without an alias.
    pub(super) written_f: Option<Box<str>>,
    pub(super) value: Data,
    pub(super) time: Option<Time>,
    pub(super) node: Option<usize>,
    pub(super) error: Option<Reason>,
    pub(super) is_final: bool,
    pub(super) is_probe: bool,
    /// All other members.
    pub(super) more: Members,
}

/// The process of an event.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) enum Process {
    Number(usize),
    /// A client with a name, such as `reader`.
    Named(Box<str>),
    /// The file does not name the process.
    #[default]
    Unknown,
    /// The process that injects faults.
    Nemesis,
}

/// Why an operation is not `ok`.
#[derive(Debug)]
pub(super) enum Reason {
    /// The client got no response in time.
    Timeout,
    Error {
        text: Box<str>,
        kind: Option<ErrorKind>,
    },
}

/// The members of a record in EDN or JSON.
pub(super) type Members = Vec<(Box<str>, Data)>;

impl Event {
    pub(super) fn parse(line: u64, members: Members) -> Result<Self, InvalidEvent> {
        let mut event = Self { line, ..Self::default() };
        let mut has_type = false;
        for (name, value) in members {
            match (name.trim_start_matches(':'), value) {
                ("type", value) => {
                    has_type = true;
                    event.completion = completion(&value)?;
                }
                ("process", value) => event.process = process(&value)?,
                ("f" | "time" | "error", Data::Null) => {}
                ("f", Data::Text(text)) => {
                    (event.f, event.written_f) = (Some(word(&text).into()), Some(text));
                }
                ("f", other) => event.f = Some(other.to_string().into()),
                ("value", value) => event.value = value,
                ("time", value) => event.time = Some(time(&value)?),
                ("node", Data::Text(name)) if node_number(&name).is_some() => event.node = node_number(&name),
                ("error", value) => event.error = Some(reason(value)),
                ("final" | "final?", value) => event.is_final = value == Data::Bool(true),
                ("probe" | "probe?", value) => event.is_probe = value == Data::Bool(true),
                ("index", value) => event.index = value.as_int(),
                (name, value) => event.more.push((name.into(), value)),
            }
        }

        if !has_type {
            return Err(InvalidEvent::new("an operation with a type", "one without"));
        }
        // Many tests of Jepsen name their last reads so.
        if matches!(event.f.as_deref(), Some("final-read" | "final_read")) {
            event.f = Some("read".into());
            event.is_final = true;
        }
        Ok(event)
    }

    /// The kind of operation as a workload program gets it.
    pub(super) fn exact_f(&self) -> Option<&str> {
        let written = self.written_f.as_deref().map(|f| f.trim().trim_start_matches(':'));
        written.or(self.f.as_deref())
    }

    /// The number of the client, which the history of a workload program has beside the process.
    pub(super) fn client(&self) -> Option<usize> {
        let (_, name) = self.more.iter().find(|(field, _)| &**field == "client")?;
        name.as_text()?.strip_prefix('c')?.parse().ok()
    }

    /// The field `key`, unless it is missing or nil.
    pub(super) fn key(&self) -> Option<&Data> {
        self.more.iter().find(|(name, key)| &**name == "key" && *key != Data::Null).map(|(_, key)| key)
    }
}

fn node_number(name: &str) -> Option<usize> {
    name.strip_prefix('n')?.parse().ok()
}

/// Reads the type of an event. Returns `None` for an invocation.
fn completion(value: &Data) -> Result<Option<Completion>, InvalidEvent> {
    match value.as_text().map(word).as_deref() {
        Some("invoke") => Ok(None),
        Some("ok") => Ok(Some(Completion::Ok)),
        Some("fail") => Ok(Some(Completion::Fail)),
        Some("info") => Ok(Some(Completion::Info)),
        _ => Err(InvalidEvent::new("type to be invoke, ok, fail or info", value)),
    }
}

fn time(value: &Data) -> Result<Time, InvalidEvent> {
    let expected = "time to be a number or a date, such as 1500000000 or \"2026-01-31T12:00:00Z\"";
    Time::parse(value).ok_or_else(|| InvalidEvent::new(expected, value))
}

/// Normalizes a type or a kind of operation: `:ok` and ` OK ` become `ok`.
fn word(text: &str) -> String {
    text.trim().trim_start_matches(':').to_lowercase()
}

fn process(value: &Data) -> Result<Process, InvalidEvent> {
    let number = match value {
        Data::Null => return Ok(Process::Unknown),
        Data::Text(name) if name.trim_start_matches(':').starts_with("nemesis") => {
            return Ok(Process::Nemesis);
        }
        // Names such as `012` and `1e1` are not the processes 12 and 10.
        Data::Text(name) if !name.is_empty() => match name.parse::<i64>() {
            Ok(number) if number.to_string() == **name => Some(number),
            _ => return Ok(Process::Named(name.clone())),
        },
        Data::Raw(number) => whole_number(number),
        other => other.as_int(),
    };
    match number.map(usize::try_from) {
        Some(Ok(number)) => Ok(Process::Number(number)),
        _ => Err(InvalidEvent::new("process to be a number from 0 on, or a name", value)),
    }
}

/// Reads a number without a fraction, such as `3.0` or `1e3`.
pub(super) fn whole_number(text: &str) -> Option<i64> {
    let billionths = decimal(text)?;
    if billionths % BILLION == 0 { i64::try_from(billionths / BILLION).ok() } else { None }
}

/// Reads the reason of a failure from its value, in which Jepsen's clients can report an empty queue.
pub(super) fn reason_in_value(value: &Data) -> Option<Reason> {
    let without_key = value.item(1).filter(|_| value.item_count() == Some(2));
    let text = without_key.as_deref().unwrap_or(value).as_text()?;
    let kind = error_kind(text).filter(|kind| *kind == ErrorKind::QueueEmpty)?;
    Some(Reason::Error { text: text.into(), kind: Some(kind) })
}

/// Reads the kind of an error: a word of Jepsen, or the `error 11: ` with which `history.jsonl` begins a reason.
fn error_kind(reason: &str) -> Option<ErrorKind> {
    if matches!(reason, "empty" | "exhausted") {
        return Some(ErrorKind::QueueEmpty);
    }
    if reason.strip_prefix(NOT_SENT).is_some_and(|rest| rest.starts_with("\"$")) {
        return Some(ErrorKind::NotSent);
    }
    let (code, _) = reason.strip_prefix("error ")?.split_once(": ")?;
    code.parse().ok().map(|code| ErrorKind::Code(ErrorCode(code)))
}

/// Reads an error. Jepsen writes words such as `:net-timeout`, or pairs such as `[:crash "it crashed"]`.
fn reason(value: Data) -> Reason {
    let text: Box<str> = match value {
        Data::Text(text) if &*text == "net-timeout" => return Reason::Timeout,
        Data::Text(text) => text,
        Data::List(parts) if parts.iter().all(|part| part.as_text().is_some()) => {
            let parts: Vec<_> = parts.iter().filter_map(Data::as_text).collect();
            parts.join(": ").into()
        }
        other => other.to_string().into(),
    };

    // `history.jsonl` has this text for a timeout.
    if &*text == NO_ANSWER {
        return Reason::Timeout;
    }
    Reason::Error { kind: error_kind(&text), text }
}
