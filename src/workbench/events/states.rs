//! The state of the nodes at the [moment](super::moment) at which a test went wrong.

use std::collections::BTreeMap;

use super::moment::{Moment, Place};
use super::state::{self, State, for_each_update};
use super::{Event, EventKind, events};
use crate::time::Instant;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::text::format::{counted, seconds};
use crate::workbench::verdict::Results;
use crate::workbench::world::World;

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
    /// Number of nodes that are not shown.
    hidden: usize,
    /// A sentence for each limit that a node has reached in the whole test.
    pub(crate) notes: Vec<String>,
}

impl States {
    pub(crate) fn of(world: &World, results: &Results) -> Self {
        if !state::is_reported(world) {
            return Self::default();
        }

        let moment = Moment::of(world, results);
        let mut states = BTreeMap::<usize, State>::new();
        let mut at_moment = None;
        let mut first_nodes = BTreeMap::new();
        for event in events(world) {
            if at_moment.is_none() && moment.as_ref().is_some_and(|moment| is_past(event, moment.place)) {
                at_moment = Some(states.clone());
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
        // An operation can lack its last event, if the list has reached its limit.
        match moment.filter(|moment| at_moment.is_some() || moment.place.operation.is_none()) {
            Some(moment) => Self { notes, ..Self::at(world, &moment, &at_moment.unwrap_or(states)) },
            None => Self { notes, ..Self::default() },
        }
    }

    /// Returns a line for the nodes that are not shown, if there are any.
    pub(crate) fn hidden_nodes(&self) -> Option<String> {
        (self.hidden > 0).then(|| format!("… and {}", counted(self.hidden, "other node")))
    }

    /// Returns only the notes, for a test without a verdict.
    pub(crate) fn only_notes(self) -> Self {
        Self { notes: self.notes, ..Self::default() }
    }

    /// Returns the notes, the title and the lines, for an explanation without a report.
    pub(crate) fn into_sentences(self) -> Vec<String> {
        let title = (!self.lines.is_empty()).then(|| format!("{}:", self.title));
        let hidden = self.hidden_nodes();
        let lines = self.lines.into_iter().chain(hidden).map(|line| format!("  {line}"));
        self.notes.into_iter().chain(title).chain(lines).collect()
    }

    fn at(world: &World, moment: &Moment, states: &BTreeMap<usize, State>) -> Self {
        let time = seconds(moment.place.at() - Instant::START);
        let operation = moment.place.operation.map(|index| format!(", at the end of operation {index}"));
        let title = format!("state at {time} s{}", operation.unwrap_or_default());

        let nodes = shown_nodes(world, moment);
        let describe = |node: &usize| {
            format!("n{node} {}", states.get(node).unwrap_or(&State::default()).describe(VALUE_MAX))
        };
        let lines = nodes.iter().map(describe).collect();
        Self { title, lines, hidden: world.settings().nodes - nodes.len(), notes: Vec::new() }
    }
}

/// Whether an event ends the operation of a place, or is later than a place without an operation.
fn is_past(event: Event<'_>, place: Place) -> bool {
    match place.operation {
        Some(operation) => event.kind == EventKind::Complete { operation },
        None => event.at > place.at(),
    }
}

/// Returns all nodes of a small cluster, or else those of the moment and its evidence.
fn shown_nodes(world: &World, moment: &Moment) -> Vec<usize> {
    if world.settings().nodes <= NODES_MAX {
        return world.settings().node_numbers().collect();
    }

    let of_operations = moment.operations.iter().map(|&index| world.history()[index].node);
    let messages = world.journal().entries().iter().filter(|entry| moment.messages.contains(&entry.id));
    let of_messages = messages.flat_map(|entry| [entry.src.node(), entry.dest.node()]).flatten();

    let mut nodes = Vec::new();
    for node in moment.place.node.into_iter().chain(of_operations).chain(of_messages) {
        if nodes.len() < NODES_MAX && node != UNKNOWN_NODE && !nodes.contains(&node) {
            nodes.push(node);
        }
    }
    nodes.sort_unstable();
    nodes
}
