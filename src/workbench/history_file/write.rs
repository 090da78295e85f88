//! Writes histories as Jepsen does.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::mem;

use super::pairing::Recorded;
use crate::json::write::WriteJson as _;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::history::address::Address;
use crate::workbench::history::data::Data;
use crate::workbench::history::{self, Event, Invocation, Outcome};
use crate::workbench::workload::Workload;

/// Writes a history in Jepsen's format, one event per line.
///
/// `clients` has the number of the client of each process.
///
/// # Errors
/// If the writer fails.
pub fn write_edn(
    history: &[Invocation],
    workload: &dyn Workload,
    clients: &BTreeMap<usize, usize>,
    out: &mut impl Write,
) -> io::Result<()> {
    let mut line = Vec::new();
    for (index, event) in history::events(history).enumerate() {
        line.clear();
        write_event(index, &event, workload, &mut line)?;
        if let Some(&client) = clients.get(&event.invocation.process) {
            line.extend_from_slice(b", :client ");
            Address::Client(client).write_json(&mut line);
        }
        line.extend_from_slice(b"}\n");
        out.write_all(&line)?;
    }
    Ok(())
}

impl Recorded {
    /// Writes all histories as one, with the values of the file. Several sets or counters have values `[key value]`.
    pub(crate) fn write_edn(self, workload: &dyn Workload, out: &mut impl Write) -> io::Result<()> {
        let mut merged = Vec::new();
        for (key, mut history) in self.histories {
            if let Some(key) = key {
                add_key(key, &mut history);
            }
            merged.append(&mut history);
        }

        // Two operations of a process can begin in the same microsecond.
        merged.sort_by_cached_key(|invocation| (invocation.interval.invoked, invocation.interval.completed));
        write_edn(&self.names.history(&merged), workload, self.names.clients(), out)
    }
}

/// Replaces each value by `[key value]`.
fn add_key(key: i64, history: &mut [Invocation]) {
    let wrap = |value: &mut Data| *value = Data::list([Data::Int(key), mem::take(value)]);
    for Invocation { operation, outcome, .. } in history {
        wrap(&mut operation.value);
        if let Outcome::Ok(value) = outcome {
            wrap(value);
        }
    }
}

/// Writes an event without the closing brace.
fn write_event(
    index: usize,
    event: &Event<'_>,
    workload: &dyn Workload,
    line: &mut Vec<u8>,
) -> io::Result<()> {
    let Event { kind, invocation, .. } = event;
    let f = invocation.operation.f;
    line.extend_from_slice(b"{:index ");
    index.write_json(line);
    line.extend_from_slice(b", :time ");
    (1_000 * event.at.as_micros()).write_json(line);
    line.extend_from_slice(b", :type :");
    line.extend_from_slice(kind.as_bytes());
    line.extend_from_slice(b", :process ");
    invocation.process.write_json(line);
    line.extend_from_slice(b", :f ");
    // The operations of a workload program can have any name.
    if !f.is_empty() && f.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_?!./".contains(&byte)) {
        line.push(b':');
        line.extend_from_slice(f.as_bytes());
    } else {
        write_text(f, line);
    }
    line.extend_from_slice(b", :value ");

    let micro_operations = if matches!(f, "txn" | "send" | "poll") { &MICRO_OPERATIONS[..] } else { &[] };
    let (value, more) = workload.export(f, event.value);
    write_value(&value, 0, micro_operations, line);
    for (name, value) in more {
        write!(line, ", :{name} ")?;
        write_value(&value, 0, &[], line);
    }

    if event.is_timeout() {
        line.extend_from_slice(b", :error :net-timeout");
    } else if let Some(error) = event.error {
        line.extend_from_slice(b", :error ");
        write_text(error, line);
    }
    if invocation.node != UNKNOWN_NODE {
        line.extend_from_slice(b", :node ");
        Address::Node(invocation.node).write_json(line);
    }
    if invocation.is_final {
        line.extend_from_slice(b", :final? true");
    }
    if invocation.is_probe {
        line.extend_from_slice(b", :probe? true");
    }
    Ok(())
}

const MICRO_OPERATIONS: [&str; 5] = ["r", "w", "append", "send", "poll"];

/// Writes a value. The first item of a micro-operation becomes a keyword. All other strings stay strings.
fn write_value(value: &Data, depth: usize, micro_operations: &[&str], out: &mut Vec<u8>) {
    match value {
        Data::Null => out.extend_from_slice(b"nil"),
        Data::Int(integer) => integer.write_json(out),
        Data::Text(text) => write_text(text, out),
        Data::Map(members) => {
            out.push(b'{');
            for (index, (key, value)) in members.iter().enumerate() {
                if index > 0 {
                    out.extend_from_slice(b", ");
                }
                write_value(key, depth + 2, micro_operations, out);
                out.push(b' ');
                write_value(value, depth + 2, micro_operations, out);
            }
            out.push(b'}');
        }
        // Lists of integers differ from JSON only in their commas.
        Data::Ints(_) | Data::Beginning(..) | Data::Pairs(_) => {
            let start = out.len();
            value.write_json(out);
            for byte in &mut out[start..] {
                *byte = if *byte == b',' { b' ' } else { *byte };
            }
        }
        list if list.item_count().is_some() => {
            out.push(b'[');
            for (index, item) in list.items().enumerate() {
                if index > 0 {
                    out.push(b' ');
                }
                match item.as_text() {
                    Some(word) if depth == 1 && index == 0 && micro_operations.contains(&word) => {
                        out.push(b':');
                        out.extend_from_slice(word.as_bytes());
                    }
                    _ => write_value(&item, depth + 1, micro_operations, out),
                }
            }
            out.push(b']');
        }
        other => out.extend_from_slice(other.to_string().as_bytes()),
    }
}

/// Writes a string with the escapes that Clojure needs. Clojure does not read all escapes of JSON.
fn write_text(text: &str, out: &mut Vec<u8>) {
    // Most texts need no escape, and are then the same as in JSON.
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\') {
        return text.write_json(out);
    }

    out.push(b'"');
    for c in text.chars() {
        match c {
            '"' => out.extend_from_slice(b"\\\""),
            '\\' => out.extend_from_slice(b"\\\\"),
            '\n' => out.extend_from_slice(b"\\n"),
            '\r' => out.extend_from_slice(b"\\r"),
            '\t' => out.extend_from_slice(b"\\t"),
            c if c.is_control() => out.extend_from_slice(format!("\\u{:04x}", u32::from(c)).as_bytes()),
            c => out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    out.push(b'"');
}
