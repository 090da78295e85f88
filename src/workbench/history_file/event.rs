//! Invocations and completions of operations, independent of the notation of the file.

use super::error::{Misfit, misfit};
use super::time::{BILLION, Time, decimal};
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Completion;
use crate::workbench::history::ErrorKind;
use crate::workbench::history::data::Data;
use crate::workbench::history::{NO_ANSWER, VERSION};

/// An invocation or a completion of an operation.
#[derive(Debug, Default)]
pub(super) struct Event {
    /// The number of the event's line in the file, from 1.
    pub line: u64,
    /// The member `:index`.
    pub index: Option<i64>,
    /// The result of the operation, or `None` for an invocation.
    pub end: Option<Completion>,
    pub process: Process,
    /// The kind of operation, if there is one.
    pub f: Option<Box<str>>,
    pub value: Data,
    pub time: Option<Time>,
    pub node: Option<usize>,
    pub error: Option<Box<str>>,
    pub is_final: bool,
    pub is_probe: bool,
    /// All other members.
    pub more: Members,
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

/// The members of a record in EDN or JSON.
pub(super) type Members = Vec<(Box<str>, Data)>;

impl Event {
    pub fn of(line: u64, members: Members) -> Result<Self, Misfit> {
        let mut event = Self { line, ..Self::default() };
        let mut has_type = false;
        for (name, value) in members {
            match (name.trim_start_matches(':'), value) {
                ("version", value) if value != Data::Int(VERSION) => {
                    return misfit(format!("version {VERSION} of history.jsonl"), &value);
                }
                ("type", value) => {
                    has_type = true;
                    event.end = match value.as_text().map(word).as_deref() {
                        Some("invoke") => None,
                        Some("ok") => Some(Completion::Ok),
                        Some("fail") => Some(Completion::Fail),
                        Some("info") => Some(Completion::Info),
                        _ => return misfit("type to be invoke, ok, fail or info", &value),
                    };
                }
                ("process", value) => event.process = process(&value)?,
                ("f" | "time", Data::Null) => {}
                ("f", Data::Text(text)) => event.f = Some(word(&text).into()),
                ("f", other) => event.f = Some(other.to_string().into()),
                ("value", value) => event.value = value,
                ("time", value) => {
                    event.time = Time::of(&value);
                    if event.time.is_none() {
                        let examples = "1500000000 or \"2026-01-31T12:00:00Z\"";
                        return misfit(format!("time to be a number or a date, such as {examples}"), &value);
                    }
                }
                ("node", Data::Text(name)) => {
                    event.node = name.strip_prefix('n').and_then(|of| of.parse().ok());
                }
                ("error", value) => event.error = Some(reason(value)),
                ("final" | "final?", value) => event.is_final = value == Data::Bool(true),
                ("probe" | "probe?", value) => event.is_probe = value == Data::Bool(true),
                ("index", value) => event.index = value.as_int(),
                (name, value) => event.more.push((name.into(), value)),
            }
        }
        if has_type { Ok(event) } else { misfit("an operation with a type", "one without") }
    }
}

/// Normalizes a type or a kind of operation: `:ok` and ` OK ` become `ok`.
fn word(text: &str) -> String {
    text.trim().trim_start_matches(':').to_lowercase()
}

fn process(value: &Data) -> Result<Process, Misfit> {
    let is_number =
        |text: &str| text.starts_with(|c: char| c == '-' || c.is_ascii_digit()) && decimal(text).is_some();
    match value {
        Data::Null => Ok(Process::Unknown),
        Data::Text(name) if name.trim_start_matches(':').starts_with("nemesis") => Ok(Process::Nemesis),
        Data::Text(name) if !name.is_empty() && !is_number(name) => Ok(Process::Named(name.clone())),
        value => match integer(value).map(usize::try_from) {
            Some(Ok(number)) => Ok(Process::Number(number)),
            _ => misfit("process to be a number from 0 on, or a name", value),
        },
    }
}

/// Converts a value to an integer. Accepts numbers in quotes, and floats without a fraction.
pub(super) fn integer(value: &Data) -> Option<i64> {
    match value {
        Data::Int(integer) => Some(*integer),
        Data::Text(text) | Data::Raw(text) => {
            decimal(text).filter(|of| of % BILLION == 0).and_then(|of| i64::try_from(of / BILLION).ok())
        }
        _ => None,
    }
}

/// Reads the kind of an error: a word of Jepsen, or the `error 11: ` with which `history.jsonl` begins a reason.
pub(super) fn error_kind(reason: &str) -> Option<ErrorKind> {
    if matches!(reason, "empty" | "exhausted") {
        return Some(ErrorKind::QueueEmpty);
    }
    let (code, _) = reason.strip_prefix("error ")?.split_once(": ")?;
    code.parse().ok().map(|code| ErrorKind::Code(ErrorCode(code)))
}

/// Converts an error to text. Jepsen writes words such as `:net-timeout`, or pairs such as `[:crash "it crashed"]`.
fn reason(value: Data) -> Box<str> {
    match value {
        Data::Text(text) if &*text == "net-timeout" => NO_ANSWER.into(),
        Data::Text(text) => text,
        Data::List(parts) if parts.iter().all(|part| part.as_text().is_some()) => {
            let parts: Vec<_> = parts.iter().filter_map(Data::as_text).collect();
            parts.join(": ").into()
        }
        other => other.to_string().into(),
    }
}
