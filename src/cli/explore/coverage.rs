//! Lists the faults that a search has tried, and those that it has not.

use std::collections::BTreeSet;

use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::fault::{Fault, Group};
use crate::workbench::explore::search::{Coverage, DataFolder, IdleNetwork};
use crate::workbench::verdict::effects::{NO_MESSAGES_NOTE, SOCKETS_NOTE};

pub(super) const DATA_RACES: &str = "  not tried: data races (build with `go build -race`)";

/// Returns the lines that name the injected kinds with and without an effect.
pub(super) fn effects(coverage: &Coverage) -> Vec<String> {
    let Coverage { tried, ineffective, idle_network, .. } = coverage;
    let none = if coverage.has_injected { "no faults that had an effect" } else { "no faults" };
    let names = if tried.is_empty() { none.to_owned() } else { join(tried, ", ") };
    let mut lines = vec![format!("  tried: {names}")];

    let (explained, others): (Vec<Fault>, Vec<Fault>) = ineffective.iter().partition(|fault| {
        *idle_network == Some(IdleNetwork::NoMessages) && fault.kind().group == Group::Network
    });
    if !explained.is_empty() {
        lines.push(format!("  no effect: {}", join(&explained, ", ")));
    }
    lines.extend(idle_network.map(|idle| match idle {
        IdleNetwork::Sockets => format!("  {SOCKETS_NOTE}"),
        IdleNetwork::NoMessages => format!("  {NO_MESSAGES_NOTE}"),
    }));
    for fault in others {
        lines.push(format!("  in all seeds, {} had {}", fault.name(), fault.describe_effect(0, 0)));
    }
    lines
}

/// Returns the last lines of a search that found nothing. With `is_brief`, one line has all disabled kinds.
pub(super) fn lines(
    coverage: &Coverage,
    driver: Driver,
    data_folder: DataFolder,
    is_brief: bool,
) -> Vec<String> {
    let Coverage { tried, ineffective, missed, disabled, has_calls_to_services, .. } = coverage;
    let mut lines = effects(coverage);
    if data_folder == DataFolder::Empty && tried.iter().chain(ineffective).any(|fault| fault.needs_files()) {
        let line = "  power and disk faults had nothing to act on: the data folder (MESSENGER_DATA) stayed empty in a \
                    test without faults";
        lines.push(line.to_owned());
    }
    if !missed.is_empty() {
        lines.push(format!("  requested, but did not occur in any seed: {}", join(missed, ", ")));
    }

    let mut groups: BTreeSet<_> = disabled.iter().map(|fault| fault.kind().group).collect();
    let are_services_first = *has_calls_to_services && groups.remove(&Group::Services);
    if are_services_first {
        lines.push(
            not_tried(Group::Services, disabled, driver) + "; try them first: the nodes call a service",
        );
    }
    if !is_brief {
        lines.extend(groups.into_iter().map(|group| not_tried(group, disabled, driver)));
    } else if !groups.is_empty() {
        let kinds = groups.into_iter().flat_map(Group::faults).filter(|kind| disabled.contains(kind));
        let also = if are_services_first { "also " } else { "" };
        lines.push(format!("  {also}not tried: {}", join(&kinds.collect::<Vec<_>>(), ", ")));
    }
    lines
}

/// Returns a line about the seeds that shared a start, if there are several.
pub(super) fn shared_starts(seeds: u64) -> Option<String> {
    (seeds > 1).then(|| {
        format!("  {seeds} seeds shared starts: their nodes drew the same random numbers before init (--new-starts prevents that)")
    })
}

/// Returns the line that names the disabled kinds of a group, and the options that enable them.
fn not_tried(group: Group, disabled: &[Fault], driver: Driver) -> String {
    let kinds: Vec<_> = group.faults().filter(|kind| disabled.contains(kind)).collect();
    let other = if kinds.len() < group.faults().count() { "other " } else { "" };
    let needs = match driver {
        _ if kinds.iter().all(|&kind| driver.can_inject(kind)) => "",
        Driver::RealTime => ", in virtual time",
        Driver::Simulated | Driver::Traced => ", with --bin",
    };
    format!("  not tried: {other}{} (--nemesis {}{needs})", group.title(), join(&kinds, ","))
}

fn join(faults: &[Fault], separator: &str) -> String {
    faults.iter().map(|fault| fault.name()).collect::<Vec<_>>().join(separator)
}
