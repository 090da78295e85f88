//! The exceptions on stderr that a correct node does not write.
//!
//! It can write one that it has handled: after a [setback](super::setbacks), for an error of its disk, or for a missing
//! file while it starts. The journal and the type of an exception decide that, and not the words of its message.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::calls::CallIndex;
use super::gap::Gap;
use super::gap_kind::GapKind;
use super::logged::{Error, Origin, errors, group, stderr_by_node};
use super::setbacks::Setbacks;
use super::spans::Spans;
use crate::services::Service;
use crate::time::Instant;
use crate::workbench::environment::fault::Group;
use crate::workbench::environment::journal::{Address, EventKind};
use crate::workbench::history::Names;
use crate::workbench::world::World;

/// Returns the node and the time of each exception.
pub(super) fn times(world: &World) -> BTreeSet<(usize, Instant)> {
    Unexplained::of(world).certain.into_iter().map(|error| (error.node, error.at)).collect()
}

/// Describes the first exception.
pub(crate) fn describe(world: &World, names: &Names) -> Option<String> {
    describe_first(Unexplained::of(world).certain, names)
}

/// Returns the gap of the first exception. It only warns if an unseen failure can explain each exception.
pub(super) fn gap(world: &World, names: &Names) -> Option<Gap> {
    let Unexplained { certain, unclear } = Unexplained::of(world);
    describe_first(certain, names).map(|text| Gap::new(GapKind::Exception, text)).or_else(|| {
        let text = describe_first(unclear, names)?;
        Some(Gap::new(
            GapKind::UnclearException,
            format!("{text}; a call over a socket or without a response can explain it"),
        ))
    })
}

fn describe_first(errors: Vec<Error>, names: &Names) -> Option<String> {
    Some(group(errors).iter().min_by_key(|group| group.first.at)?.describe(names))
}

/// The exceptions that the journal does not explain.
struct Unexplained {
    certain: Vec<Error>,
    /// The exceptions that an [unseen failure](Setbacks::may_be_unseen) can explain.
    unclear: Vec<Error>,
}

impl Unexplained {
    fn of(world: &World) -> Self {
        let exceptions = candidates(world);
        if exceptions.iter().all(|error| error.origin == Some(Origin::Program)) {
            return Self { certain: exceptions, unclear: Vec::new() };
        }

        let index = CallIndex::of(world);
        let (mut by_node, mut used_calls) = (BTreeMap::new(), BTreeMap::new());
        let (explained, mut others): (Vec<_>, Vec<_>) = exceptions.into_iter().partition(|error| {
            let setbacks =
                by_node.entry(error.node).or_insert_with(|| Setbacks::of(world, &index, error.node));
            let used_calls = used_calls.entry((error.node, error.identity())).or_default();
            setbacks.explain(error, used_calls)
        });

        // After its limit, the journal shows no setbacks. An exception can repeat a handled one, or follow a call of its node.
        if let Some(last) = world.journal().entries().last().filter(|_| !world.journal().is_complete()) {
            let handled: BTreeSet<_> = explained.iter().map(Error::identity).collect();
            others.retain(|error| {
                let may_be_of_call =
                    error.origin == Some(Origin::ProgramOrCall) && has_calls(world, error.node);
                let repeats =
                    error.at + world.answer_within() >= last.sent && handled.contains(&error.identity());
                !(repeats || (may_be_of_call && error.at >= last.sent))
            });
        }

        let (unclear, certain) = others.into_iter().partition(|error| {
            error.origin.is_some_and(|origin| by_node[&error.node].may_be_unseen(origin, error.at))
        });
        Self { certain, unclear }
    }
}

/// Returns the exceptions that neither their type, a fault of the disk nor the start of their node explains.
fn candidates(world: &World) -> Vec<Error> {
    let lines = stderr_by_node(world);
    let disk_faults: BTreeMap<_, _> =
        world.settings().node_numbers().map(|node| (node, disk_fault_times(world, node))).collect();
    let has_disk_fault =
        |error: &Error| disk_faults.get(&error.node).is_some_and(|times| times.contain(error.at));
    let mut exceptions: Vec<_> =
        errors(&lines).filter(|error| error.origin.is_some() && !has_disk_fault(error)).collect();
    if !exceptions.is_empty() {
        let starts = lines_of_starts(world);
        exceptions.retain(|error| {
            !starts.iter().any(|(node, lines)| *node == error.node && lines.contains(&error.line))
        });
    }
    exceptions
}

fn has_calls(world: &World, node: usize) -> bool {
    let peers = world.settings().node_numbers().map(Address::Node);
    peers.chain(Service::ALL.iter().copied().map(Address::Service)).any(|dest| world.has_called(node, dest))
}

fn disk_fault_times(world: &World, node: usize) -> Spans {
    let faults = world.faults().iter().filter(|window| window.fault.kind().group == Group::Disks);
    faults
        .filter(|window| window.action.affected_nodes().contains(&node))
        .map(|window| (window.from, window.to.unwrap_or(Instant::END)))
        .collect()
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
