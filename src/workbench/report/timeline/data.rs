//! The data of the timeline as JSON. Times are in microseconds.
//!
//! Each operation and each message is an array in a line of its own. The script parses a message when it is needed,
//! because there may be hundreds of thousands.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use smallvec::SmallVec;

use super::lanes::Lanes;
use super::opening::opening;
use crate::json::text::beginning;
use crate::json::value::Value;
use crate::json::write::{Raw, WriteJson};
use crate::time::Instant;
use crate::workbench::checker::{Completion, Verdict};
use crate::workbench::environment::fault::{Action, Cut, Links};
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::events::calls::Calls;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Outcome};
use crate::workbench::report::finished::Report;
use crate::workbench::text::format::counted;
use crate::workbench::world::World;

/// Maximum number of operations in the timeline.
pub(super) const OPERATIONS_MAX: usize = 200_000;

/// Maximum characters of one result in the timeline.
const RESULT_MAX: usize = 2_000;

/// Maximum characters of all results together.
const RESULTS_MAX: usize = 32 << 20;

/// If all messages together have more bytes, long messages are cut, because a larger page takes seconds to open.
/// `journal.jsonl` has the complete messages.
const BODIES_MAX: usize = 32 << 20;

/// Maximum characters of a message that is cut.
const BODY_MAX: usize = 500;

/// Returns an object with all data but the operations, the messages and the events.
pub(super) fn overview(report: &Report<'_>, calls: &[Calls], lanes: &Lanes) -> String {
    let world = report.world;
    let history = world.history();
    let nodes: Vec<_> = lanes.nodes.iter().map(|&node| Address::Node(node).to_string()).collect();
    let first_node = world.settings().first_node;
    let faults: Vec<_> = world.faults().iter().map(|window| fault(window, first_node)).collect();

    let is_valid = report.results.verdict == Verdict::Valid;
    let mut offending = if is_valid { Vec::new() } else { report.results.all_offending(history) };
    offending.retain(|index| *index < OPERATIONS_MAX);

    let mut written_once: BTreeSet<_> = history.iter().map(|invocation| invocation.operation.f).collect();
    written_once.retain(|f| world.workload().writes_once(f));

    json!({
        "nodes": nodes,
        "workers": lanes.count,
        "services": services(world),
        "faults": faults,
        "offending": offending,
        "once": written_once,
        "from": 0,
        "to": lanes.end.as_micros(),
        "opening": opening(report, calls, lanes.end),
        "lines": line_numbers(&report.results.names),
        "operations": history.len(),
    })
    .to_string()
}

/// Returns the names of the services that received a message.
fn services(world: &World) -> BTreeSet<&'static str> {
    let mut names = BTreeSet::new();
    for entry in world.journal().entries() {
        if let Address::Service(service) = entry.dest {
            names.insert(service.name());
        }
    }
    names
}

fn fault(window: &Window, first_node: usize) -> Json {
    let lanes = |nodes: &[usize]| nodes.iter().map(|node| node - first_node).collect::<Vec<_>>();
    let cuts = match &window.action {
        Action::Partition(Links::Some(cuts)) => &cuts[..],
        _ => &[],
    };
    let cuts =
        cuts.iter().flat_map(Cut::sides).map(|(senders, receivers)| [lanes(senders), lanes(receivers)]);
    json!({
        "kind": window.fault.name(),
        "target": window.target,
        "nodes": lanes(&window.nodes),
        "cuts": cuts.collect::<Vec<_>>(),
        "from": window.from.as_micros(),
        "to": window.to.map(Instant::as_micros),
    })
}

/// Returns the line of each event if the history has no times. The script then shows lines in place of times.
fn line_numbers(names: &Names) -> Option<Vec<u64>> {
    if names.events.is_empty() {
        return None;
    }
    Some(names.events.iter().map(|(line, _)| *line).collect())
}

fn dropping_fault<'a>(world: &'a World, entry: &Entry) -> Option<&'a Window> {
    world.faults().get(entry.fault?)
}

/// Appends a line for each operation.
pub(super) fn write_operations(world: &World, lanes: &Lanes, out: &mut Vec<u8>) {
    let count = world.history().len().clamp(1, OPERATIONS_MAX);
    let length_max = (RESULTS_MAX / count).min(RESULT_MAX);
    for invocation in world.history().iter().take(count) {
        write_operation(invocation, lanes, length_max, out);
    }
}

/// Appends `[client, lane, node, invoked, completed, type, f, request, final, result]`.
///
/// A result that is equal to the request is left out.
fn write_operation(invocation: &Invocation, lanes: &Lanes, length_max: usize, out: &mut Vec<u8>) {
    let Invocation { process, node, operation, interval, outcome, is_final, .. } = invocation;
    let client = &lanes.clients[process];
    let node = lanes.nodes.binary_search(node).ok();
    let completion = match outcome.completion() {
        Completion::Ok => 0,
        Completion::Fail => 1,
        Completion::Info => 2,
    };

    out.push(b'[');
    client.name.write_json(out);
    write_item(&client.lane, out);
    write_item(&node, out);
    write_item(&interval.invoked.as_micros(), out);
    write_item(&interval.completed.min(lanes.end).as_micros(), out);
    write_item(&completion, out);
    write_item(operation.f, out);
    write_shortened(&operation.value, length_max, out);
    write_item(is_final, out);
    match outcome {
        Outcome::Ok(value) if *value == operation.value => {}
        Outcome::Ok(value) => write_shortened(value, length_max, out),
        Outcome::Fail(reason) | Outcome::Info(reason) => write_item(&**reason, out),
        Outcome::Silence { .. } => write_item("no response in time", out),
    }
    out.extend_from_slice(b"]\n");
}

/// Appends a value as the next item. For a long value, appends a string with the beginning of its JSON.
fn write_shortened(value: &Data, length_max: usize, out: &mut Vec<u8>) {
    out.push(b',');
    let start = out.len();
    let size = match value.as_ints() {
        // An integer and its comma take at least two bytes, so these integers are too long.
        Some(integers) if integers.len() > length_max / 2 => {
            integers[..=count_fitting(integers, length_max)].write_json(out);
            counted(integers.len(), "value")
        }
        _ => {
            value.write_json(out);
            if out.len() - start <= length_max {
                return;
            }
            counted(out.len() - start, "byte")
        }
    };

    let json = str::from_utf8(&out[start..]).unwrap_or_default();
    let excerpt = [&beginning(json, length_max), " (", &size, ")"].concat();
    out.truncate(start);
    excerpt.write_json(out);
}

/// Returns how many integers fit into `length_max` bytes, each with a comma.
fn count_fitting(integers: &[i64], length_max: usize) -> usize {
    let mut length = 0;
    let fitting = integers.iter().take_while(|integer| {
        length += 2 + integer.checked_ilog10().unwrap_or(0) as usize;
        length <= length_max
    });
    fitting.count()
}

/// Appends a line for each message.
pub(super) fn write_messages(world: &World, out: &mut Vec<u8>) {
    // The journal of a recorded history has only `init` messages, which are not part of the history.
    let entries = if world.is_recorded() { &[] } else { world.journal().entries() };
    let is_large = entries.iter().map(|entry| entry.body.len()).sum::<usize>() > BODIES_MAX;
    for entry in entries {
        write_message(world, entry, is_large, out);
    }
}

/// Appends `[id, sent, [received], why it was dropped, src, dest, body]`.
fn write_message(world: &World, entry: &Entry, is_large: bool, out: &mut Vec<u8>) {
    let Entry { id, sent, src, dest, body, .. } = entry;
    let received: SmallVec<[u64; 2]> = entry.received.iter().map(|at| at.as_micros()).collect();
    let dropped = entry.dropped.map(|cause| match dropping_fault(world, entry) {
        Some(window) => format!("dropped by {} {}", window.fault.name(), window.target),
        None => format!("dropped: {}", cause.name()),
    });
    let body = if is_large && body.len() > BODY_MAX { short_body(body).into() } else { Cow::from(&**body) };

    out.push(b'[');
    id.write_json(out);
    write_item(&sent.as_micros(), out);
    write_item(&*received, out);
    write_item(&dropped, out);
    write_item(src, out);
    write_item(dest, out);
    write_item(&Raw(body.as_bytes()), out);
    out.extend_from_slice(b"]\n");
}

/// Returns a shortened body: its type, its `msg_id` and `in_reply_to`, and the beginning of its text.
fn short_body(body: &str) -> String {
    let start = format!("{} ({} bytes)", beginning(body, BODY_MAX), body.len());
    let mut short = json!({"type": "", "…": start});
    for (key, value) in Value::of_checked(body).as_object().into_iter().flatten() {
        match (key.as_str().as_deref(), value.as_i64()) {
            (Some("type"), _) => short["type"] = value.as_str().unwrap_or_default().into(),
            (Some(name @ ("msg_id" | "in_reply_to")), Some(number)) => short[name] = number.into(),
            _ => {}
        }
    }
    short.to_string()
}

/// Appends a comma and an item of an array.
fn write_item(item: &(impl WriteJson + ?Sized), out: &mut Vec<u8>) {
    out.push(b',');
    item.write_json(out);
}
