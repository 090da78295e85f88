//! `messenger logs --at`: the state of each node at one time.

use std::collections::BTreeMap;
use std::io::{self, Write};

use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

use super::print::Bodies;
use crate::cli::print::terminal::{invalid, print_note};
use crate::time::Duration;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::journal::Address;
use crate::workbench::events::log::Log;
use crate::workbench::events::record::{self, Kind, Record};
use crate::workbench::events::state::{State, Update, fields};
use crate::workbench::text::format::{printable, seconds};

/// Maximum characters of a short value.
const VALUE_MAX: usize = 300;

/// Returns each node by its number, after all events up to `time`.
pub(super) fn at(log: &Log, time: Duration) -> io::Result<BTreeMap<usize, State>> {
    check(log, time)?;

    let names = log.records.iter().filter_map(|record| record.node.as_deref());
    let mut nodes: BTreeMap<_, _> = names.filter_map(number).map(|node| (node, State::default())).collect();
    for record in log.records.iter().filter(|record| record.time_us <= Some(time.as_micros())) {
        let Some(update) = update(record) else { continue };
        for number in record.node.iter().chain(&record.nodes).filter_map(|name| number(name)) {
            nodes.entry(number).or_default().apply(update, |_, _| {});
        }
    }
    Ok(nodes)
}

/// Refuses a report without times. Prints a note if the result is not what the user may expect.
fn check(log: &Log, time: Duration) -> io::Result<()> {
    if log.records.iter().any(|record| record.time_us.is_none()) {
        return Err(invalid(format!(
            "--at: this report has no {}, so its stderr has no times",
            record::FILE
        )));
    }

    if !log.records.iter().any(is_state) {
        print_note(
            &"no node has reported its state: write lines such as `state! role=leader term=3` to stderr",
        );
    }
    let end = Duration::from_micros(log.records.last().and_then(|record| record.time_us).unwrap_or(0));
    if time > end {
        print_note(&format_args!("the last event of the test is at {} s", seconds(end)));
    }
    Ok(())
}

/// Whether an event is a line of `state!`.
pub(super) fn is_state(record: &Record) -> bool {
    record.event == Kind::Stderr && record.text.as_deref().and_then(fields).is_some()
}

fn number(name: &str) -> Option<usize> {
    Address::parse(name)?.node()
}

fn update(record: &Record) -> Option<Update<'_>> {
    match record.event {
        Kind::Stderr => Update::of_stderr(record.text.as_deref()?),
        Kind::Note => Update::of_note(record.text.as_deref()?),
        Kind::Fault | Kind::FaultEnd => {
            let fault = Fault::EVERY.iter().find(|fault| Some(fault.name()) == record.name.as_deref())?;
            fault.kills().then_some(if record.event == Kind::Fault { Update::Kill } else { Update::Restart })
        }
        _ => None,
    }
}

pub(super) fn print_text(
    nodes: &BTreeMap<usize, State>,
    bodies: Bodies,
    mut out: impl Write,
) -> io::Result<()> {
    let width = nodes.keys().last().map_or(0, |number| number.to_string().len());
    let value_max = match bodies {
        Bodies::Short => VALUE_MAX,
        Bodies::Whole => usize::MAX,
    };
    for (number, state) in nodes {
        writeln!(out, "n{number:<width$} {}", printable(&state.describe(value_max)))?;
    }
    out.flush()
}

/// A line of `--json`.
#[derive(Serialize)]
struct JsonLine<'a> {
    node: String,
    killed: bool,
    state: BTreeMap<&'a str, Box<RawValue>>,
    notes: Vec<&'static str>,
}

pub(super) fn print_json(states: &BTreeMap<usize, State>, mut out: impl Write) -> io::Result<()> {
    for (number, state) in states {
        let mut values = BTreeMap::new();
        for (key, value) in state.fields() {
            // A value that is not JSON becomes a string.
            values.insert(key, RawValue::from_string(value.to_owned()).or_else(|_| to_raw_value(value))?);
        }

        let notes = state.omissions.iter().map(|omission| omission.note()).collect();
        let line = JsonLine { node: format!("n{number}"), killed: state.is_killed, state: values, notes };
        serde_json::to_writer(&mut out, &line)?;
        out.write_all(b"\n")?;
    }
    out.flush()
}
