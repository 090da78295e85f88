//! Lists the faults that a search has tried, and those that it has not.

use std::collections::BTreeSet;

use super::counts::Counts;
use super::data_folder::DataFolder;
use super::seeds::Seeds;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::fault::{Fault, Group};
use crate::workbench::verdict::effects::{NO_MESSAGES_NOTE, SOCKETS_NOTE};

/// Returns the last lines of a search that found nothing.
pub(super) fn lines(seeds: &Seeds, counts: &Counts) -> Vec<String> {
    // A power loss is also a kill.
    let has_killed =
        Fault::EVERY.iter().any(|fault| fault.kills() && counts.faults.contains_key(fault.name()));
    let is_kill = |fault: &Fault| has_killed && *fault == Fault::Kill;
    let (injected, untried): (Vec<Fault>, Vec<_>) =
        Fault::EVERY.iter().partition(|fault| is_kill(fault) || counts.faults.contains_key(fault.name()));
    let (tried, mut ineffective): (Vec<Fault>, Vec<_>) =
        injected.iter().partition(|fault| is_kill(fault) || counts.effective.contains(fault.name()));
    let (missed, disabled): (Vec<_>, Vec<_>) =
        untried.into_iter().partition(|&kind| seeds.fixed().has_fault(|fault| fault == kind));

    let names = if tried.is_empty() { "no faults".to_owned() } else { join(&tried, ", ") };
    let mut lines = vec![format!("  tried: {names}")];
    let is_of_network = |fault: &Fault| fault.kind().group == Group::Network;
    if injected.iter().any(is_of_network) {
        if counts.has_connected_nodes {
            lines.push(format!("  {SOCKETS_NOTE}"));
        } else if !counts.has_messages_between_nodes {
            lines.push(format!("  {NO_MESSAGES_NOTE}"));
            ineffective.retain(|fault| !is_of_network(fault));
        }
    }
    for fault in ineffective {
        lines.push(format!("  in all seeds, {} had {}", fault.name(), fault.describe_effect(0)));
    }
    if seeds.data_folder == DataFolder::Empty && injected.iter().copied().any(Fault::needs_files) {
        let line = "  power and disk faults had nothing to act on: the data folder (MESSENGER_DATA) stayed empty in a \
                    test without faults";
        lines.push(line.to_owned());
    }
    if !missed.is_empty() {
        lines.push(format!("  enabled, but in no seed: {}", join(&missed, ", ")));
    }

    for group in disabled.iter().map(|fault| fault.kind().group).collect::<BTreeSet<_>>() {
        let about = group.title();
        let kinds: Vec<_> = group.faults().filter(|kind| disabled.contains(kind)).collect();
        let Some(&first) = kinds.first() else { continue };
        let other = if kinds.len() < group.faults().count() { "other " } else { "" };
        let needs = match seeds.driver {
            driver if driver.can_inject(first) => "",
            Driver::RealTime => ", in virtual time",
            _ => ", with --bin",
        };
        lines.push(format!("  not tried: {other}{about} (--nemesis {}{needs})", join(&kinds, ",")));
    }
    lines
}

fn join(faults: &[Fault], separator: &str) -> String {
    faults.iter().map(|fault| fault.name()).collect::<Vec<_>>().join(separator)
}
