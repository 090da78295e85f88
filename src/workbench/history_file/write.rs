//! Writes histories as Jepsen does.

use std::io::{self, Write};

use crate::json::write::WriteJson as _;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::history::data::Data;
use crate::workbench::history::{self, Event, Invocation};
use crate::workbench::workload::Workload;

/// Writes a history in Jepsen's format, one event per line.
///
/// # Errors
/// If the writer fails.
pub fn write_edn(history: &[Invocation], workload: &dyn Workload, out: &mut impl Write) -> io::Result<()> {
    let mut line = Vec::new();
    for (index, event) in history::events(history).enumerate() {
        let Event { at, kind, invocation, value, error } = event;
        let has_micro_operations = ["txn", "send", "poll"].contains(&invocation.operation.f);
        let micro_operations = if has_micro_operations { &MICRO_OPERATIONS[..] } else { &[] };
        let (value, more) = workload.export(invocation.operation.f, value);
        line.clear();
        write!(
            line,
            "{{:index {index}, :time {}, :type :{kind}, :process {}, :f :{}, :value ",
            1_000 * at.as_micros(),
            invocation.process,
            invocation.operation.f
        )?;
        write_value(&value, 0, micro_operations, &mut line);
        for (name, value) in more {
            write!(line, ", :{name} ")?;
            write_value(&value, 0, &[], &mut line);
        }
        if let Some(error) = error {
            line.extend_from_slice(b", :error ");
            if error == history::NO_ANSWER {
                line.extend_from_slice(b":net-timeout");
            } else {
                write_text(error, &mut line);
            }
        }
        if invocation.node != UNKNOWN_NODE {
            write!(line, ", :node \"n{}\"", invocation.node)?;
        }
        for (is_so, name) in [(invocation.is_final, "final?"), (invocation.is_probe, "probe?")] {
            if is_so {
                write!(line, ", :{name} true")?;
            }
        }
        line.extend_from_slice(b"}\n");
        out.write_all(&line)?;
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
            for (place, (key, value)) in members.iter().enumerate() {
                out.extend_from_slice(if place > 0 { b", " } else { b"" });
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
            out[start..].iter_mut().for_each(|byte| *byte = if *byte == b',' { b' ' } else { *byte });
        }
        list if list.item_count().is_some() => {
            out.push(b'[');
            for (place, item) in list.items().enumerate() {
                out.extend_from_slice(if place > 0 { b" " } else { b"" });
                match item.as_text() {
                    Some(word) if depth == 1 && place == 0 && micro_operations.contains(&word) => {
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
    out.push(b'"');
    for byte in text.bytes() {
        let escaped = match byte {
            b'"' | b'\\' => byte,
            b'\n' => b'n',
            b'\r' => b'r',
            b'\t' => b't',
            other => {
                out.push(other);
                continue;
            }
        };
        out.extend_from_slice(&[b'\\', escaped]);
    }
    out.push(b'"');
}
