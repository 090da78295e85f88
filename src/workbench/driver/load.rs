//! The load of a node's processes. It distinguishes an idle node from a node that lacks CPU time.

use std::fs;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

/// The state of the processes of a node, and their times in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Load {
    /// Time on a processor.
    pub(super) ran: u64,
    /// Time spent waiting for a processor.
    pub(super) waited: u64,
    /// Whether a thread runs or waits for a processor.
    pub(super) is_runnable: bool,
    /// Whether a signal has stopped a process.
    pub(super) is_stopped: bool,
}

impl Load {
    /// Returns this load without the times of an earlier one.
    pub(super) const fn since(self, earlier: Self) -> Self {
        Self {
            ran: self.ran.saturating_sub(earlier.ran),
            waited: self.waited.saturating_sub(earlier.waited),
            ..self
        }
    }

    /// Whether a node of this age has waited for a processor for a third of its time, and for at least a second.
    ///
    /// A node that ran for half of its time had enough. Its threads have then waited for each other.
    pub(super) fn is_starved(self, age: Duration) -> bool {
        Duration::from_nanos(self.waited) >= (age / 3).max(Duration::from_secs(1))
            && Duration::from_nanos(self.ran) < age / 2
    }

    /// The time in which it did not sleep.
    pub(super) const fn awake(self) -> Duration {
        Duration::from_nanos(self.ran + self.waited)
    }

    fn add_process(&mut self, folder: &Path) {
        for thread in fs::read_dir(folder.join("task")).into_iter().flatten().flatten() {
            self.add_thread(&thread.path());
        }
    }

    fn add_thread(&mut self, folder: &Path) {
        let text = fs::read_to_string(folder.join("schedstat")).unwrap_or_default();
        let mut times = text.split(' ').map(|time| time.parse().unwrap_or(0));
        self.ran += times.next().unwrap_or(0);
        self.waited += times.next().unwrap_or(0);

        let state = stat_field::<char>(folder, 0);
        self.is_runnable |= state == Some('R');
        self.is_stopped |= state == Some('T');
    }
}

/// Returns the loads of these process groups, in the same order. Without `/proc`, all loads are 0.
pub(super) fn of_groups(groups: &[u32]) -> Vec<Load> {
    let mut loads = vec![Load::default(); groups.len()];
    for (index, path) in members(groups) {
        loads[index].add_process(&path);
    }
    loads
}

/// Whether a thread of a process runs or waits for a processor. `false` without `/proc`.
pub(crate) fn is_runnable(pid: i32) -> bool {
    let mut load = Load::default();
    load.add_process(Path::new(&format!("/proc/{pid}")));
    load.is_runnable
}

pub(super) fn of_this_thread() -> Load {
    let mut load = Load::default();
    load.add_thread(Path::new("/proc/thread-self"));
    load
}

/// The processes of these groups: the index of its group and the folder in `/proc` of each one.
pub(super) fn members(groups: &[u32]) -> impl Iterator<Item = (usize, PathBuf)> {
    fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|process| {
        let path = process.path();
        let process_group = group(&path)?;
        Some((groups.iter().position(|&group| group == process_group)?, path))
    })
}

/// Returns the ids of the processes of each group.
pub(super) fn member_ids(groups: &[u32]) -> Vec<Vec<i32>> {
    let mut ids = vec![Vec::new(); groups.len()];
    for (index, path) in members(groups) {
        ids[index].extend(path.file_name().and_then(|id| id.to_str()?.parse::<i32>().ok()));
    }
    ids
}

/// Returns the ids of all processes by the id of their parent.
#[cfg(all(feature = "cli", target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
pub(super) fn children_by_parent() -> std::collections::BTreeMap<u32, Vec<u32>> {
    let mut children = std::collections::BTreeMap::<_, Vec<_>>::new();
    for process in fs::read_dir("/proc").into_iter().flatten().flatten() {
        if let Some(id) = process.file_name().to_str().and_then(|id| id.parse().ok())
            && let Some(parent) = stat_field(&process.path(), 1)
        {
            children.entry(parent).or_default().push(id);
        }
    }
    children
}

/// The group of a process.
pub(super) fn group(process: &Path) -> Option<u32> {
    stat_field(process, 2)
}

/// A field of the file `stat` of a process or thread. The index counts from the end of the name, which is in parentheses.
fn stat_field<T: FromStr>(folder: &Path, index: usize) -> Option<T> {
    // The name can have any bytes.
    let bytes = fs::read(folder.join("stat")).ok()?;
    let stat = String::from_utf8_lossy(&bytes);
    let (_, after_name) = stat.rsplit_once(')')?;
    after_name.split_whitespace().nth(index)?.parse().ok()
}
