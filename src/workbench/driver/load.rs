//! The load of a node's processes. It distinguishes an idle node from a node that lacks processor time.

use std::fs;
use std::path::Path;
use std::time::Duration;

/// Time of the processes of a node, in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Load {
    /// Time on a processor.
    pub(super) ran: u64,
    /// Time spent waiting for a processor.
    pub(super) waited: u64,
}

impl Load {
    /// Whether a node of this age has waited for a processor for a third of its time, and for at least a second.
    pub(super) fn is_starved(self, age: Duration) -> bool {
        Duration::from_nanos(self.waited) >= (age / 3).max(Duration::from_secs(1))
    }
}

/// Returns the loads of these process groups, in the same order. Without `/proc`, all loads are 0.
pub(super) fn of_groups(groups: &[u32]) -> Vec<Load> {
    let mut loads = vec![Load::default(); groups.len()];
    for process in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let path = process.path();
        let Some(process_group) = group(&path) else { continue };
        let Some(index) = groups.iter().position(|&group| group == process_group) else { continue };

        for thread in fs::read_dir(path.join("task")).into_iter().flatten().flatten() {
            let text = fs::read_to_string(thread.path().join("schedstat")).unwrap_or_default();
            let mut times = text.split(' ').map(|time| time.parse().unwrap_or(0));
            loads[index].ran += times.next().unwrap_or(0);
            loads[index].waited += times.next().unwrap_or(0);
        }
    }
    loads
}

/// The group of a process: the third field after its name, which is in parentheses.
pub(super) fn group(process: &Path) -> Option<u32> {
    let stat = fs::read_to_string(process.join("stat")).ok()?;
    let (_, after_name) = stat.rsplit_once(')')?;
    after_name.split_whitespace().nth(2)?.parse().ok()
}
