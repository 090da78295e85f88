//! The state of the nodes at the first error of a test.

use std::collections::BTreeMap;

use super::finished::Report;
use super::focus::Focus;
use crate::time::Instant;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::events::state::{self, State, for_each_update};
use crate::workbench::events::{EventKind, events};
use crate::workbench::text::format::{counted, seconds};

/// Maximum nodes that are shown.
const NODES_MAX: usize = 5;

/// Maximum characters of a value.
const VALUE_MAX: usize = 60;

/// What the nodes of a test have reported with `state!`.
#[derive(Default)]
pub(crate) struct States {
    /// The moment of `lines`, such as `state at 3.000112 s, at the end of operation 7`.
    pub(crate) title: String,
    /// The name and the state of each node that is shown. A valid test has none.
    pub(crate) lines: Vec<String>,
    /// A sentence for each limit that a node has reached in the whole test.
    pub(crate) notes: Vec<String>,
}

impl States {
    pub(crate) fn of(report: &Report<'_>) -> Self {
        let Report { world, results, .. } = *report;
        if !state::is_reported(world) {
            return Self::default();
        }

        let focus = Focus::of(world, results).filter(|_| report.cut_short.is_none());
        let focus = focus.map(|focus| focus.at_end_of_anomaly(world, results));
        let mut states = BTreeMap::<usize, State>::new();
        let mut at_focus = None;
        let mut first_nodes = BTreeMap::new();
        for event in events(world) {
            if at_focus.is_none()
                && let Some(at) = focus.as_ref().and_then(|focus| end_of_focus(focus, event.at, event.kind))
            {
                at_focus = Some((at, states.clone()));
            }
            for_each_update(event.kind, world, |node, update| {
                let state = states.entry(node).or_default();
                state.apply(update, |_, _| {});
                for &omission in &state.omissions {
                    first_nodes.entry(omission).or_insert(node);
                }
            });
        }

        let notes =
            first_nodes.iter().map(|(omission, node)| format!("n{node}: {}", omission.note())).collect();
        match (focus, at_focus) {
            (Some(focus), Some((at, states))) => Self { notes, ..Self::at(report, &focus, at, &states) },
            (Some(focus @ Focus { operation: None, at, .. }), None) => {
                Self { notes, ..Self::at(report, &focus, at, &states) }
            }
            _ => Self { notes, ..Self::default() },
        }
    }

    fn at(report: &Report<'_>, focus: &Focus, at: Instant, states: &BTreeMap<usize, State>) -> Self {
        let operation = focus.operation.map(|index| format!(", at the end of operation {index}"));
        let title = format!("state at {} s{}", seconds(at - Instant::START), operation.unwrap_or_default());

        let nodes = shown_nodes(report, focus);
        let describe = |node: &usize| {
            format!("n{node} {}", states.get(node).unwrap_or(&State::default()).describe(VALUE_MAX))
        };
        let mut lines: Vec<_> = nodes.iter().map(describe).collect();
        let others = report.world.settings().nodes - nodes.len();
        if others > 0 {
            lines.push(format!("… and {}: see `logs --at`", counted(others, "other node")));
        }
        Self { title, lines, notes: Vec::new() }
    }
}

/// Returns the time of the focus, if this event ends its operation or is later than its error.
fn end_of_focus(focus: &Focus, at: Instant, event: EventKind<'_>) -> Option<Instant> {
    match focus.operation {
        Some(operation) => (event == EventKind::Complete { operation }).then_some(at),
        None => (at > focus.at).then_some(focus.at),
    }
}

/// Returns all nodes of a small cluster, or else those of the first error and its first cause.
fn shown_nodes(report: &Report<'_>, focus: &Focus) -> Vec<usize> {
    let Report { world, results, .. } = *report;
    if world.settings().nodes <= NODES_MAX {
        return world.settings().node_numbers().collect();
    }

    let why = results.why.first();
    let operations = why.map_or_else(|| results.offending(world.history()), |why| why.operations.clone());
    let of_operations = operations.iter().filter_map(|&index| Some(world.history().get(index)?.node));
    let messages = world.journal().entries().iter();
    let messages = messages.filter(|entry| why.is_some_and(|why| why.messages.contains(&entry.id)));
    let of_messages = messages.flat_map(|entry| [entry.src.node(), entry.dest.node()]).flatten();

    let mut nodes = Vec::new();
    for node in focus.node.into_iter().chain(of_operations).chain(of_messages) {
        if nodes.len() < NODES_MAX && node != UNKNOWN_NODE && !nodes.contains(&node) {
            nodes.push(node);
        }
    }
    nodes.sort_unstable();
    nodes
}
