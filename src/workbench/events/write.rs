//! Writes `events.jsonl`.
//!
//! Each line has the fields of a [`Record`](super::record::Record). They are written directly, because a test can have
//! millions of events.

use std::io::{self, Write};

use super::record::{VALUE_MAX, VERSION};
use crate::json::text::beginning;
use crate::json::write::{WriteJson as _, write_field};
use crate::workbench::environment::journal::{Address, Event, EventKind};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::history::data::Data;
use crate::workbench::history::{NO_ANSWER, Operation, Outcome};
use crate::workbench::text::format::counted;
use crate::workbench::world::World;

pub(crate) fn write_events(events: &[Event<'_>], world: &World, file: &mut impl Write) -> io::Result<()> {
    let mut writer = Writer { world, line: Vec::new(), text: Vec::new() };
    for (index, event) in events.iter().enumerate() {
        writer.line.clear();
        writer.line.extend_from_slice(br#"{"time_us":"#);
        event.at.as_micros().write_json(&mut writer.line);
        writer.fields(event.kind);
        if index == 0 {
            write_field("version", &VERSION, &mut writer.line);
        }
        writer.line.extend_from_slice(b"}\n");
        file.write_all(&writer.line)?;
    }
    Ok(())
}

struct Writer<'a> {
    world: &'a World,
    line: Vec<u8>,
    /// The field `text` of an operation, before it is escaped.
    text: Vec<u8>,
}

impl Writer<'_> {
    /// Appends the fields after the time.
    fn fields(&mut self, kind: EventKind<'_>) {
        let faults = self.world.faults();
        match kind {
            EventKind::Invoke { operation } => self.operation(operation, None),
            EventKind::Complete { operation } => {
                self.operation(operation, Some(&self.world.history()[operation].outcome));
            }
            EventKind::Send { message } => self.message("send", message),
            EventKind::Receive { message } => self.message("receive", message),
            EventKind::Drop { message, cause, fault } => {
                self.message("drop", message);
                let cause = fault.map_or_else(|| cause.name().to_owned(), |fault| describe(&faults[fault]));
                write_field("text", &cause, &mut self.line);
            }
            EventKind::FaultStart { fault } => self.fault("fault", &faults[fault]),
            EventKind::FaultEnd { fault } => self.fault("fault-end", &faults[fault]),
            EventKind::Stderr { node, text } => self.text_event("stderr", Some(node), text),
            EventKind::Note { node, text } => self.text_event("note", node, text),
        }
    }

    fn message(&mut self, event: &str, message: usize) {
        write_field("event", event, &mut self.line);
        write_field("message", &message, &mut self.line);
    }

    /// Writes the invocation of an operation, or with its `outcome` the completion.
    fn operation(&mut self, index: usize, outcome: Option<&Outcome>) {
        let invocation = &self.world.history()[index];
        let Operation { f, value } = &invocation.operation;
        let request = Some(value).filter(|value| !matches!(value, Data::Null));
        let (event, value, error) = match outcome {
            None => ("invoke", request, None),
            Some(Outcome::Ok(result)) => ("ok", Some(result), None),
            Some(Outcome::Fail(error)) => ("fail", request, Some(&**error)),
            Some(Outcome::Info(error)) => ("info", request, Some(&**error)),
            Some(Outcome::Silence { is_indefinite: false }) => ("fail", request, Some(NO_ANSWER)),
            Some(Outcome::Silence { is_indefinite: true }) => ("info", request, Some(NO_ANSWER)),
        };

        self.text.clear();
        self.text.extend_from_slice(f.as_bytes());
        if let Some(value) = value {
            self.text.push(b' ');
            write_excerpt(value, &mut self.text);
        }
        if let Some(error) = error {
            self.text.extend_from_slice(b": ");
            self.text.extend_from_slice(beginning(error, VALUE_MAX).as_bytes());
        }

        let client = self.world.clients().get(&invocation.process).unwrap_or(&invocation.process);
        let line = &mut self.line;
        write_field("event", event, line);
        write_field("node", &Address::Node(invocation.node), line);
        write_field("client", &Address::Client(*client), line);
        write_field("operation", &index, line);
        write_field("type", *f, line);
        write_field("text", str::from_utf8(&self.text).unwrap_or_default(), line);
    }

    fn fault(&mut self, event: &str, window: &Window) {
        write_field("event", event, &mut self.line);
        let nodes: Vec<_> = window.action.affected_nodes().iter().copied().map(Address::Node).collect();
        if !nodes.is_empty() {
            write_field("nodes", &nodes, &mut self.line);
        }
        write_field("type", window.fault.name(), &mut self.line);
        write_field("text", &describe(window), &mut self.line);
    }

    fn text_event(&mut self, event: &str, node: Option<usize>, text: &str) {
        write_field("event", event, &mut self.line);
        if let Some(node) = node {
            write_field("node", &Address::Node(node), &mut self.line);
        }
        write_field("text", text, &mut self.line);
    }
}

fn describe(window: &Window) -> String {
    format!("{} {}", window.fault.name(), window.target)
}

/// Appends the beginning of a value. Of a long list it appends only the size, because a test can have millions of values.
fn write_excerpt(value: &Data, out: &mut Vec<u8>) {
    // Each value takes at least two characters with its separator, so such a list cannot fit.
    if let Some(count) = value.item_count().filter(|&count| count > VALUE_MAX / 2) {
        return out.extend_from_slice(format!("({})", counted(count, "value")).as_bytes());
    }

    let start = out.len();
    value.write_json(out);
    if out.len() - start > VALUE_MAX {
        let whole = out.split_off(start);
        out.extend_from_slice(beginning(str::from_utf8(&whole).unwrap_or_default(), VALUE_MAX).as_bytes());
    }
}
