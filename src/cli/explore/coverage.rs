//! Lists the faults that a search has tried, and those that it has not.

use std::collections::BTreeMap;

use super::data_folder::DataFolder;
use super::seeds::Seeds;
use crate::cli::faults::{Driver, NETWORK_FAULTS, needs_files};
use crate::workbench::environment::fault::Fault;

/// All kinds of faults, in groups that get one line each.
const GROUPS: [(&str, &[Fault]); 8] = [
    ("network faults", &NETWORK_FAULTS),
    ("pauses", &[Fault::Pause]),
    ("stalled threads", &[Fault::Stall]),
    ("kills and restarts", &[Fault::Kill]),
    ("power losses with unsynced data", &[Fault::PowerLoss, Fault::StrictPowerLoss]),
    ("disk errors", &[Fault::DiskError]),
    ("clocks that jump or drift", &[Fault::Clock]),
    ("late or lost responses of services", &[Fault::Service]),
];

/// Returns the last lines of a search that found nothing. `injected` has the names of the faults that occurred.
pub(super) fn lines(seeds: &Seeds, injected: &BTreeMap<&'static str, usize>) -> Vec<String> {
    let (tried, untried): (Vec<_>, Vec<_>) =
        Fault::EVERY.iter().partition(|fault| injected.contains_key(fault.name()));
    let (missed, disabled): (Vec<_>, Vec<_>) =
        untried.into_iter().partition(|&kind| seeds.fixed().has_fault(|fault| fault == kind));

    let names = if tried.is_empty() { "no faults".to_owned() } else { join(&tried, ", ") };
    let mut lines = vec![format!("  tried: {names}")];
    if seeds.data_folder == DataFolder::Empty && tried.iter().copied().any(needs_files) {
        let line = "  power and disk faults had nothing to act on: the data folder (MESSENGER_DATA) stayed empty in a \
                    test without faults";
        lines.push(line.to_owned());
    }
    if !missed.is_empty() {
        lines.push(format!("  enabled, but in no seed: {}", join(&missed, ", ")));
    }

    for (about, group) in GROUPS {
        let kinds: Vec<_> = group.iter().copied().filter(|kind| disabled.contains(kind)).collect();
        let Some(&first) = kinds.first() else { continue };
        let other = if kinds.len() < group.len() { "other " } else { "" };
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_is_in_one_group() {
        for fault in Fault::EVERY {
            assert_eq!(GROUPS.iter().filter(|(_, group)| group.contains(fault)).count(), 1, "{fault:?}");
        }
    }
}
