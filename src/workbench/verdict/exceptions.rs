//! The exceptions on stderr. They explain failed requests, and by themselves are at most a warning.
//!
//! A correct node can log one that it has handled: while it starts, during a fault, for a refusal or after a failed call.
//! Only the time of an exception decides that, and neither its type nor its message.

use std::collections::BTreeMap;
use std::ops::Range;

use super::calls::{CallIndex, LazyIndex};
use super::excuses::{reaction_time, times_of_setbacks};
use super::logged::{self, Error, errors, group, stderr_by_node};
use super::spans::Spans;
use crate::time::Duration;
use crate::workbench::environment::fault::Group;
use crate::workbench::environment::journal::EventKind;
use crate::workbench::environment::nemesis::Window;
use crate::workbench::history::Names;
use crate::workbench::world::{EndedRequest, World};

/// Describes the first exception that nothing explains.
pub(crate) fn describe(world: &World, names: &Names) -> Option<String> {
    let index = std::cell::LazyCell::new(|| CallIndex::of(world));
    Exceptions::of(world, &|| &index).describe_unexplained(names)
}

/// The exceptions of a test, in the order of their nodes and times.
pub(super) struct Exceptions {
    all: Vec<Error>,
    /// The indexes of those that a correct node does not write.
    unexplained: Vec<usize>,
    reaction: Duration,
}

impl Exceptions {
    pub(super) fn of(world: &World, index: LazyIndex<'_>) -> Self {
        let all: Vec<_> = errors(&stderr_by_node(world)).filter(|error| error.is_certain).collect();
        let mut unexplained = Vec::new();
        if !all.is_empty() {
            let (starts, setbacks) = (lines_of_starts(world), times_of_setbacks(world, index()));
            let disk_faults: BTreeMap<_, _> =
                world.settings().node_numbers().map(|node| (node, disk_fault_times(world, node))).collect();
            let is_explained = |&Error { node, at, line, is_uncaught, .. }: &Error| {
                let is_starting =
                    || starts.iter().any(|(other, lines)| *other == node && lines.contains(&line));
                // A node may exit after an error of its disk.
                disk_faults[&node].contain(at)
                    || (!is_uncaught && (setbacks[&node].contain(at) || is_starting()))
            };
            unexplained.extend((0..all.len()).filter(|&index| !is_explained(&all[index])));
        }
        Self { all, unexplained, reaction: reaction_time(world) }
    }

    /// Whether the node of a request has written an unexplained exception during it.
    pub(super) fn confirm(&self, request: &EndedRequest) -> bool {
        let during = self.during(request);
        let first = self.unexplained.partition_point(|&index| index < during.start);
        self.unexplained.get(first).is_some_and(|index| during.contains(index))
    }

    /// Describes an exception during the first of these requests that has one. An unexplained one comes first.
    pub(super) fn describe_during(&self, requests: &[&EndedRequest], names: &Names) -> Option<String> {
        let mut during = requests.iter().flat_map(|request| self.during(request));
        let unexplained = during.clone().find(|index| self.unexplained.binary_search(index).is_ok());
        let identity = self.all[unexplained.or_else(|| during.next())?].identity();
        let alike = self.all.iter().filter(|error| error.identity() == identity);
        Some(logged::describe(&group(alike.cloned())[0], names))
    }

    /// Describes the first unexplained exception. An uncaught one comes first.
    pub(super) fn describe_unexplained(&self, names: &Names) -> Option<String> {
        let groups = group(self.unexplained.iter().map(|&index| self.all[index].clone()));
        let first = groups.iter().min_by_key(|group| (!group[0].is_uncaught, group[0].at))?;
        Some(logged::describe(first, names))
    }

    fn during(&self, &EndedRequest { node, interval, .. }: &EndedRequest) -> Range<usize> {
        let first = self.all.partition_point(|error| (error.node, error.at) < (node, interval.invoked));
        first
            ..self
                .all
                .partition_point(|error| (error.node, error.at) <= (node, interval.completed + self.reaction))
    }
}

fn disk_fault_times(world: &World, node: usize) -> Spans {
    let faults = world.faults().iter().filter(|window| window.fault.kind().group == Group::Disks);
    faults.filter(|window| window.action.affected_nodes().contains(&node)).map(Window::span).collect()
}

/// Returns the node and the lines of its stderr for each start, which ends with `init_ok`.
fn lines_of_starts(world: &World) -> Vec<(usize, Range<usize>)> {
    let mut starts = Vec::new();
    // For each node, the lines since its last response to a client.
    let mut recent = BTreeMap::<usize, Range<usize>>::new();
    for event in world.journal().events.iter() {
        match event.kind {
            EventKind::Stderr { node, .. } => recent.entry(node).or_default().end += 1,
            EventKind::Send { message } => {
                let entry = &world.journal().entries()[message];
                let Some(node) = entry.src.node().filter(|_| entry.dest.is_client()) else { continue };
                let lines = recent.entry(node).or_default();
                if entry.parse_header().kind == "init_ok" {
                    starts.push((node, lines.clone()));
                }
                lines.start = lines.end;
            }
            _ => {}
        }
    }
    starts
}
