//! Runs a reduced test without one of its faults, and finds where the two runs begin to differ.
//!
//! It compares the lines of `state!` of each node, and then the bodies that each node sent to each receiver. Times are not
//! compared. The printed time and received message are those of the earlier of the two outputs. The moment is the output of
//! the run with the fault, if that run has one.

use std::collections::BTreeMap;

use serde_json::Value;

use super::runner::{Run, Runner};
use crate::json::text::beginning;
use crate::time::{Duration, Instant};
use crate::workbench::checker::Verdict;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::events::state::Update;
use crate::workbench::events::{EventKind, events};
use crate::workbench::history::Invocation;
use crate::workbench::text::format::{printable, seconds};
use crate::workbench::verdict::calls::body::without_ids;
use crate::workbench::verdict::why::NO_DUPLICATES;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// Maximum faults that are tried. If the reduction was cut short, the last fault need not be necessary.
const FAULTS_MAX: usize = 3;

/// Maximum time from a message to an output that counts as its effect. A later output is usually that of a timer.
const REACTION_MAX: Duration = Duration::from_millis(1);

/// Maximum characters of a state or a body.
const TEXT_MAX: usize = 50;

/// Characters that a shortened text keeps before its first difference.
const CONTEXT: usize = 20;

/// Adds the experiment to the results of a failed run of `plan`, if the plan is valid without one of its last faults.
///
/// The runs of the plan have to be repeatable. Otherwise, a difference can be chance. There is no experiment unless it
/// ends while `has_time` is `true`: without a fault, nodes can flood the network.
pub(super) fn explain(runner: &Runner<'_>, plan: &Plan, failed: &mut Run, has_time: &dyn Fn() -> bool) {
    let faults = &plan.settings.planned_faults;
    let mut indices: Vec<_> = (0..faults.len()).collect();
    indices.sort_by_key(|&index| faults[index].at);

    let without = |index: usize| {
        let mut plan = plan.clone();
        plan.settings.planned_faults.remove(index);
        let run = runner.run_for_report(plan, has_time);
        (run.results.verdict == Verdict::Valid && !run.world.is_abandoned()).then_some((&faults[index], run))
    };
    let mut last = indices.into_iter().rev().take(FAULTS_MAX).take_while(|_| has_time());
    let Some((fault, valid)) = last.find_map(without) else { return };
    let (Some(with), Some(without)) = (Outputs::of(&failed.world), Outputs::of(&valid.world)) else { return };

    let in_states = Difference::first(&with.states, &without.states);
    let Some(difference) = in_states.or_else(|| Difference::first(&with.sent, &without.sent)) else { return };
    let history = failed.world.history();
    let wrong = failed.results.offending(history).first().and_then(|&index| history.get(index));
    let is_unexplained_duplicate = fault.action.fault() == Fault::Duplicate
        && failed.results.why.is_empty()
        && wrong.is_some_and(|wrong| has_phase_of(&valid.world, wrong));
    let remark = if is_unexplained_duplicate { format!(". {NO_DUPLICATES}") } else { String::new() };
    failed.results.experiment = vec![format!("without `{fault}` the test is valid{remark}")];

    // The wrong response differs in each experiment, and the finding already has it.
    let Difference { stream, outputs, .. } = difference;
    let at = outputs[0].unwrap_or(difference.earlier).at;
    let (time, wrong) =
        if stream.target == Target::Clients { (at, wrong) } else { (difference.earlier.at, None) };
    // The two runs need not have the same probes.
    let probes = history.iter().chain(valid.world.history()).filter(|invocation| invocation.is_probe);
    if probes.chain(wrong).all(|later| time < later.interval.invoked) {
        failed.results.difference = Some((stream.node, at));
        failed.results.experiment.extend(difference.describe());
    }
}

/// Whether a test has the phase of an operation. A fault can be necessary only because probes and reads follow it.
fn has_phase_of(world: &World, operation: &Invocation) -> bool {
    let phase = |invocation: &Invocation| (invocation.is_probe, invocation.is_final);
    world.history().iter().any(|other| phase(other) == phase(operation))
}

/// Outputs whose order does not depend on the timing of other outputs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Stream {
    node: usize,
    target: Target,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    State,
    Server(Address),
    /// A timeout changes the names of later clients.
    Clients,
}

/// A line of `state!`, or the body of a message without its ids.
struct Output<'a> {
    text: String,
    at: Instant,
    /// The message that the node had just received.
    after: Option<&'a Entry>,
}

type Streams<'a> = BTreeMap<Stream, Vec<Output<'a>>>;

#[derive(Default)]
struct Outputs<'a> {
    states: Streams<'a>,
    sent: Streams<'a>,
}

impl<'a> Outputs<'a> {
    /// Returns `None` if the test has not recorded all outputs.
    fn of(world: &'a World) -> Option<Self> {
        let journal = world.journal();
        let entries = journal.entries();
        if !journal.is_complete() {
            return None;
        }

        let mut outputs = Self::default();
        let mut received = BTreeMap::new();
        for event in events(world) {
            let (streams, node, target, text) = match event.kind {
                EventKind::Receive { message } => {
                    received.insert(entries[message].dest, (event.at, &entries[message]));
                    continue;
                }
                EventKind::Note { text, .. } if matches!(Update::of_note(text), Some(Update::Gap)) => {
                    return None;
                }
                EventKind::Stderr { node, text } => {
                    let Some(Update::Fields(fields)) = Update::of_stderr(text) else { continue };
                    (&mut outputs.states, node, Target::State, fields.trim().to_owned())
                }
                EventKind::Send { message } => {
                    let Entry { src, dest, body, .. } = &entries[message];
                    let (Some(node), Some(text)) = (src.node(), content(body)) else { continue };
                    let target = if dest.is_client() { Target::Clients } else { Target::Server(*dest) };
                    (&mut outputs.sent, node, target, text)
                }
                _ => continue,
            };
            let last = received.get(&Address::Node(node));
            let after = last.filter(|(at, _)| event.at <= *at + REACTION_MAX).map(|(_, entry)| *entry);
            streams.entry(Stream { node, target }).or_default().push(Output { text, at: event.at, after });
        }
        Some(outputs)
    }
}

/// Returns the type and the other fields of a body, without ids. Each restart repeats `init_ok`, so that has no content.
fn content(body: &str) -> Option<String> {
    let mut fields = without_ids(body)?;
    let kind = fields.remove("type").unwrap_or_default();
    let kind = kind.as_str().unwrap_or_default();
    (kind != "init_ok").then(|| format!("{kind} {}", Value::Object(fields)))
}

/// The first outputs of a stream that differ.
struct Difference<'a> {
    stream: Stream,
    /// The outputs with and without the fault. A run can have no further output.
    outputs: [Option<&'a Output<'a>>; 2],
    /// The output from which on the runs differ.
    earlier: &'a Output<'a>,
}

impl<'a> Difference<'a> {
    fn first(with: &'a Streams<'a>, without: &'a Streams<'a>) -> Option<Self> {
        let of_stream = |&stream: &Stream| {
            let both = [with, without].map(|streams| streams.get(&stream).map_or(&[][..], Vec::as_slice));
            let same = both[0].iter().zip(both[1]).take_while(|(one, other)| one.text == other.text).count();
            let outputs = both.map(|outputs| outputs.get(same));
            let earlier = outputs.into_iter().flatten().min_by_key(|output| output.at)?;
            Some(Self { stream, outputs, earlier })
        };
        with.keys().chain(without.keys()).filter_map(of_stream).min_by_key(|difference| difference.earlier.at)
    }

    fn describe(&self) -> [String; 3] {
        let Stream { node, target } = self.stream;
        let (what, absent) = match target {
            Target::State => (format!("the state of n{node}"), "no further change"),
            Target::Server(dest) => (format!("the messages from n{node} to {dest}"), "no further message"),
            Target::Clients => (format!("the responses of n{node}"), "no further response"),
        };
        let time = seconds(self.earlier.at - Instant::START);
        let is_with_fault = self.outputs[0].is_some_and(|output| output.at == self.earlier.at);
        let run = if is_with_fault { "" } else { " without the fault" };
        let after = self.earlier.after.map(|entry| {
            let kind = entry.parse_header().kind;
            format!(", after {} from {}", printable(&beginning(&kind, TEXT_MAX)), entry.src)
        });

        let texts = self.outputs.map(|output| output.map(|output| &*output.text));
        let [with, without] = shortened(texts).map(|text| text.unwrap_or_else(|| absent.to_owned()));
        [
            format!(
                "first difference in {what} (it need not be the bug), at {time} s{run}{}:",
                after.unwrap_or_default()
            ),
            format!("  with the fault:    {with}"),
            format!("  without the fault: {without}"),
        ]
    }
}

/// Cuts two long texts to the part in which they begin to differ.
fn shortened(texts: [Option<&str>; 2]) -> [Option<String>; 2] {
    let [one, other] = texts.map(|text| text.unwrap_or_default().chars());
    let same = one.zip(other).take_while(|(one, other)| one == other).count();
    let skipped = if same < TEXT_MAX - CONTEXT { 0 } else { same - CONTEXT };
    texts.map(|text| {
        let rest: String =
            (skipped > 0).then_some('…').into_iter().chain(text?.chars().skip(skipped)).collect();
        Some(printable(&beginning(&rest, TEXT_MAX)).into_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_and_the_order_of_fields_are_no_content() {
        let expected = Some(r#"ack {"n":1}"#);
        assert_eq!(content(r#"{"type":"ack","n":1,"msg_id":7}"#).as_deref(), expected);
        assert_eq!(content(r#"{"in_reply_to": 2, "n": 1, "type": "ack"}"#).as_deref(), expected);
        assert_eq!(content(r#"{"type":"init_ok"}"#), None);
    }

    #[test]
    fn long_texts_are_cut_around_their_difference() {
        let [one, other] = ["1", "2"].map(|end| "é".repeat(100) + end);
        let expected = ["1", "2"].map(|end| Some(format!("…{}{end}", "é".repeat(CONTEXT))));
        assert_eq!(shortened([Some(&one), Some(&other)]), expected);
        assert_eq!(shortened([None, Some("a=1")]), [None, Some("a=1".to_owned())]);
    }
}
