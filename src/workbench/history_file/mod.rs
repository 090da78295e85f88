//! Reads recorded histories of this crate and of other programs.
//!
//! | file | from |
//! | --- | --- |
//! | `history.jsonl` | `messenger test`; [`history`](crate::workbench::history) describes it |
//! | `history.edn` | Jepsen, Maelstrom, Elle, Knossos |
//! | JSON, one event per line or all events in an array | elle-cli |
//! | lines `3 :invoke :read nil`, with or without a prefix `… - ` | Jepsen's `history.txt` and log, Porcupine |
//!
//! Each operation has an event when a client invokes it, and another when it completes.
//!
//! - The file can be compressed with gzip, encoded in UTF-16, or begin with a byte order mark.
//! - Events of a process called `nemesis` are skipped. Other processes are numbers or names. In a file without processes, a
//!   completion belongs to the only open operation that can have this result. If several can have it, the file is refused.
//! - Keys and values can be strings where the workload has integers. [`Names`] stores the strings. A file can have one register
//!   without a key, or several sets or counters with values `[key, value]`.
//! - An operation without a completion is indeterminate. A file can also have only completions. Then each operation can have
//!   been invoked at any time before its completion.
//! - Times are nanoseconds, seconds with a decimal point, or dates, with or without quotes. They are rounded down to
//!   microseconds, but later events stay later. If there are no times, or all times are equal, events are in the order of their
//!   `index`. If they have no `index` either, they are in the order of the file.
//! - Any other input is an error with its line. Examples are a completion without its invocation, an invocation while the
//!   process is busy or after an `info`, and events with and without times in one file.
//!
//! A file is read record by record. [`Limits`] bounds the memory.

mod clock;
mod edn;
mod error;
mod event;
mod pairing;
mod records;
mod released;
mod shape;
mod time;
mod write;

use std::io::BufRead;

pub use self::error::ReadError;
use self::event::{Event, Members};
use self::pairing::Pairing;
pub use self::pairing::Recorded;
use self::records::Records;
pub use self::write::write_edn;
use crate::json::parser::Parser;
use crate::workbench::history::Invocation;
pub use crate::workbench::history::Names;
use crate::workbench::history::data::Data;
use crate::workbench::text::text_file;
use crate::workbench::workload::Workload;

/// Limits of a file. A larger file is refused.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Maximum length of a record, in bytes.
    pub record_bytes: usize,
    /// Maximum memory of all operations, in bytes. Their size is estimated.
    pub memory_bytes: usize,
}

/// Allows records of 64 MiB, and 4 GiB for all operations: about four million transactions of lists.
impl Default for Limits {
    fn default() -> Self {
        Self { record_bytes: 64 << 20, memory_bytes: 4 << 30 }
    }
}

/// Reads the history of a workload. Returns the operations in the order of their invocations.
///
/// # Errors
/// The first error in the file, with its line. For a file with several sets or counters, use [`read_all`].
pub fn read(
    file: impl BufRead,
    workload: &dyn Workload,
    limits: Limits,
) -> Result<Vec<Invocation>, ReadError> {
    let mut histories = read_all(file, workload, limits)?.histories;
    match histories.pop() {
        Some((_, history)) if histories.is_empty() => Ok(history),
        _ => Err(ReadError::malformed(1, "the history of one object", "several keys")),
    }
}

/// Reads all histories of a file, and the names in the file.
///
/// # Errors
/// The first error in the file, with its line.
pub fn read_all(file: impl BufRead, workload: &dyn Workload, limits: Limits) -> Result<Recorded, ReadError> {
    let mut parser = Parser::new();
    let mut records = Records::new(text_file::decoded(file)?, limits.record_bytes);
    let mut pairing = Pairing::new(workload);

    while let Some((line, text)) = records.next()? {
        let members = if !text.starts_with(b"{") {
            let Some(members) = log_members(line, text)? else { continue };
            members
        } else if is_json(text) {
            json_members(&mut parser, line, text)?
        } else {
            edn::members(line, text)?
        };

        let event = Event::parse(line, members).map_err(|error| error.at_line(line))?;
        pairing.add(event).map_err(|error| error.at_line(line))?;
        if pairing.memory_bytes > limits.memory_bytes {
            return Err(ReadError::TooLarge { line, what: "the history", limit: limits.memory_bytes });
        }
    }
    pairing.finish()
}

/// Whether the first key of a map is a string with a colon after it.
fn is_json(record: &[u8]) -> bool {
    let Some(key) = record[1..].trim_ascii_start().strip_prefix(b"\"") else { return false };
    let end = key.iter().position(|byte| *byte == b'"').map_or(key.len(), |end| end + 1);
    key[end..].trim_ascii_start().starts_with(b":")
}

fn json_members(parser: &mut Parser, line: u64, text: &[u8]) -> Result<Members, ReadError> {
    let value = parser.value(text).map_err(|error| {
        ReadError::malformed(line, "an operation in JSON", format!("invalid JSON ({error})"))
    })?;
    let members = value.as_object().into_iter().flatten();
    Ok(members.map(|(key, value)| (key.as_str().unwrap_or_default().into(), Data::from(value))).collect())
}

/// Returns the members of a log line such as `INFO  jepsen.util - 3 :invoke :write 5`, or `None` for any other line.
fn log_members(line: u64, text: &[u8]) -> Result<Option<Members>, ReadError> {
    let prefix_end = text.windows(3).position(|part| part == b" - ").map(|index| index + 3);
    match edn::forms(line, &text[prefix_end.unwrap_or(0)..]) {
        Ok(forms) if is_event(&forms) => {
            let names = ["process", "type", "f", "value", "error"].map(Into::into);
            Ok(Some(names.into_iter().zip(forms).collect()))
        }
        // A log also has other messages.
        _ if prefix_end.is_some() => Ok(None),
        Ok(_) => Err(ReadError::malformed(line, "a process, a type, f and a value", "something else")),
        Err(error) => Err(error),
    }
}

/// Whether the values of a log line begin with a process, a type and `f`.
fn is_event(forms: &[Data]) -> bool {
    let [_, kind, _, ..] = forms else { return false };
    matches!(kind.as_text(), Some("invoke" | "ok" | "fail" | "info"))
}

#[cfg(test)]
mod tests;
