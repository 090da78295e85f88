//! Keeps `check` within the memory that the process may use. A failed allocation would abort the process.
//!
//! The memory of a history is estimated while it is read. That of a search for an order does not follow from the size of
//! the history, so it is measured while the search runs.

use std::{fmt, fs};

use rustix::process::{Resource, getrlimit};

use crate::workbench::history_file::Limits;

/// Memory that does not grow with the history. Most of it is the address space that glibc reserves for a second thread.
const RESERVE_BYTES: u64 = 96 << 20;

/// The field of a process's status with the size of its writable memory.
const DATA: &str = "VmData:";

/// A limit of the process's memory.
#[derive(Clone, Copy)]
pub(super) struct MemoryLimit {
    /// The option of `ulimit` that sets it.
    option: &'static str,
    bytes: u64,
    /// The part that is free, without the reserve.
    usable_bytes: u64,
}

impl MemoryLimit {
    /// Returns the limit that leaves the least memory now, if the process has one.
    pub(super) fn current() -> Option<Self> {
        let limits = [(Resource::As, "-v", "VmSize:"), (Resource::Data, "-d", DATA)];
        let limits = limits.into_iter().filter_map(|(resource, option, field)| {
            let bytes = getrlimit(resource).current?;
            let free = bytes.saturating_sub(used_bytes(field));
            Some(Self { option, bytes, usable_bytes: free.saturating_sub(RESERVE_BYTES).max(free / 4) })
        });
        limits.min_by_key(|limit| limit.usable_bytes)
    }

    /// Returns the limits of a history. It gets half of the memory: the spare capacity of vectors and a report need the rest.
    pub(super) fn of_history(self) -> Limits {
        let Limits { record_bytes, memory_bytes } = Limits::default();
        let half = usize::try_from(self.usable_bytes / 2).unwrap_or(usize::MAX);
        Limits { record_bytes: record_bytes.min(half), memory_bytes: memory_bytes.min(half) }
    }

    /// Returns a function that finds whether the process has since grown so much that a table may be unable to double.
    pub(super) fn watch(self) -> impl Fn() -> bool {
        let bytes_max = used_bytes(DATA) + self.usable_bytes / 5 * 3;
        move || used_bytes(DATA) > bytes_max
    }
}

impl fmt::Display for MemoryLimit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (option, kibibytes) = (self.option, self.bytes >> 10);
        write!(formatter, "`ulimit {option} {kibibytes}` limits the memory of this process; raise that limit")
    }
}

/// Reads a size from the status of the process. Returns 0 on systems other than Linux.
fn used_bytes(field: &str) -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let size = status.lines().find_map(|line| line.strip_prefix(field)?.trim().strip_suffix(" kB"));
    size.and_then(|kibibytes| kibibytes.parse::<u64>().ok()).unwrap_or_default() << 10
}
