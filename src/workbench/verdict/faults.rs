//! What the faults of a test did to files, and whether the nodes recovered from them.

use std::collections::BTreeMap;

use super::note::{Note, Topic};
use crate::time::Instant;
use crate::workbench::environment::nemesis::{DiskEffect, Window};
use crate::workbench::history::Invocation;
use crate::workbench::text::format::{Seconds, counted, list_at_most};
use crate::workbench::world::World;

/// Maximum losses of files in a report. The latest are listed.
const LOSSES_MAX: usize = 5;

/// Maximum errors of refused writes that a sentence quotes.
const ERRORS_MAX: usize = 5;

/// Describes each node that responded to the probes of a search, but served none.
pub(super) fn stuck_nodes(world: &World) -> Vec<String> {
    let describe = |&index: &usize| {
        let probe = &world.history()[index];
        let last = probe.outcome.reason().map(|error| format!(": {error}")).unwrap_or_default();
        format!(
            "n{} did not recover: it served no request from {} to {}, although no fault was active; its last {} \
             failed{last}",
            probe.node,
            Seconds(world.started() + world.run_time()),
            Seconds(probe.interval.completed),
            probe.operation.f,
        )
    };
    world.refusals().iter().map(describe).collect()
}

/// Describes the writes at the end of a search, if no node has accepted one.
pub(super) fn refused_writes(world: &World, has_served: bool) -> Option<String> {
    let writes = world.refused_writes();
    let (first, last) = (writes.first()?, writes.last()?);

    let until = Seconds(last.interval.completed);
    let finding = if has_served {
        format!(
            "no node accepted a write from {} to {until}, although no fault was active",
            Seconds(first.interval.invoked)
        )
    } else {
        format!("no node served a request in {until}, although no fault was active at the end")
    };

    let nodes = world.settings().nodes;
    let errors = describe_errors(&writes[writes.len().saturating_sub(nodes)..]);
    let hint = if nodes == 1 && !has_served { ". If the program needs peers, pass --node-count" } else { "" };
    Some(format!("{finding}; the last `{}` got {errors}{hint}", last.operation.f))
}

/// Lists the distinct errors with their nodes. The followers have one error, and the leader can have another one.
fn describe_errors(writes: &[Invocation]) -> String {
    let mut nodes_by_error = BTreeMap::<&str, Vec<String>>::new();
    for write in writes {
        let error = write.outcome.reason().map_or("no response", |error| error.trim_end_matches(": "));
        nodes_by_error.entry(error).or_default().push(format!("n{}", write.node));
    }
    let errors = nodes_by_error.iter().map(|(error, nodes)| format!("{error} ({})", nodes.join(", ")));
    list_at_most(errors, ERRORS_MAX)
}

/// Lists what files lost in the power losses up to this time. Later ones cannot explain the verdict.
pub(super) fn losses(world: &World, until: Instant) -> Vec<String> {
    let mut sentences = Vec::new();
    for (window, node, effect) in disk_effects(world).filter(|(window, ..)| window.from <= until) {
        let (name, at) = (window.fault.name(), Seconds(window.from));
        sentences.extend(effect.sentences().map(|loss| format!("{name} at {at}: on n{node}, {loss}")));
    }
    let mut latest = sentences.split_off(sentences.len().saturating_sub(LOSSES_MAX));
    if !sentences.is_empty() {
        let earlier = counted(sentences.len(), "earlier change");
        latest.push(format!("`messenger logs` shows {earlier} of files by power losses"));
    }
    latest
}

/// Describes the first power loss that could not be applied. A test with one cannot be valid.
pub(super) fn unapplied_power_loss(world: &World) -> Option<String> {
    let mut failures = disk_effects(world)
        .filter_map(|(window, node, effect)| Some((window, node, effect.failure.as_ref()?)));
    let (window, node, reason) = failures.next()?;
    let others = match failures.count() {
        0 => String::new(),
        count => format!(" (and {count} more)"),
    };
    Some(format!(
        "{} at {} could not be applied to n{node}{others}, so unsynced data may have survived: {reason}",
        window.fault.name(),
        Seconds(window.from),
    ))
}

/// Returns a note if no power loss found a file.
pub(super) fn empty_data_folders(world: &World) -> Option<Note> {
    let mut effects = disk_effects(world).map(|(.., effect)| effect).peekable();
    effects.peek()?;
    effects.all(|effect| !effect.has_files && effect.sentences().next().is_none()).then(|| {
        Note::about(
            Topic::EmptyDataFolders,
            "the power losses lost nothing: the data folders (MESSENGER_DATA) were empty, and files elsewhere are not \
             tested",
        )
    })
}

fn disk_effects(world: &World) -> impl Iterator<Item = (&Window, usize, &DiskEffect)> {
    world
        .faults()
        .iter()
        .flat_map(|window| window.disks.iter().map(move |(node, effect)| (window, *node, effect)))
}
