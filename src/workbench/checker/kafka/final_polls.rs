//! The polls of the final phase, which begin at offset 0.

use std::collections::{BTreeMap, HashSet};

use super::history::{Action, History, Key, OperationId, Start};
use crate::time::Instant;
use crate::workbench::checker::Completion;

/// The polls of a process after its first rewind.
struct FinalPolls {
    process: u64,
    node: Option<usize>,
    rewound_at: Instant,
    keys: HashSet<Key>,
    has_success: bool,
}

/// Returns the processes whose final polls all failed.
///
/// A process is left out if a later process of the same node polled its keys successfully.
pub(super) fn failed_processes(history: &History, processes: &BTreeMap<u64, Vec<OperationId>>) -> Vec<u64> {
    let (successful, mut failed): (Vec<_>, Vec<_>) = processes
        .values()
        .filter_map(|operations| FinalPolls::find(history, operations))
        .partition(|polls| polls.has_success);

    failed.retain(|polls| !successful.iter().any(|other| other.replaces(polls)));
    failed.iter().map(|polls| polls.process).collect()
}

impl FinalPolls {
    /// Returns `None` if the process did not poll after a rewind.
    fn find(history: &History, operations: &[OperationId]) -> Option<Self> {
        let mut operations = operations.iter().map(|&id| history.operation(id));
        let (rewind, keys) = operations.find_map(|operation| match &operation.action {
            Action::Assign { start: Start::Rewind, keys, .. } => Some((operation, keys)),
            _ => None,
        })?;

        let mut polls =
            operations.filter(|operation| matches!(operation.action, Action::Poll { .. })).peekable();
        polls.peek()?;
        Some(Self {
            process: rewind.process,
            node: rewind.node,
            rewound_at: rewind.interval.invoked,
            keys: keys.iter().copied().collect(),
            has_success: polls.any(|poll| poll.completion == Completion::Ok),
        })
    }

    fn replaces(&self, failed: &Self) -> bool {
        self.node.is_some()
            && self.node == failed.node
            && self.rewound_at > failed.rewound_at
            && self.keys.is_superset(&failed.keys)
    }
}
