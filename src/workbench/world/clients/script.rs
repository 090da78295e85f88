//! The operations of a plan during a test.

use std::collections::VecDeque;

use crate::time::{Duration, Instant};
use crate::workbench::history::Operation;
use crate::workbench::world::plan::PlannedOperation;

/// See the [module](self).
#[derive(Debug)]
pub(super) struct Script {
    /// Operations that are not due yet.
    operations: VecDeque<PlannedOperation>,
    workers: Vec<Queue>,
}

/// The due operations of a worker, and the time at which the worker became free.
#[derive(Clone, Debug, Default)]
struct Queue {
    due: VecDeque<PlannedOperation>,
    free_since: Option<Instant>,
}

impl Script {
    pub(super) fn new(operations: Vec<PlannedOperation>, workers: usize) -> Self {
        Self { operations: operations.into(), workers: vec![Queue::default(); workers] }
    }

    /// When the next operation is due, from the start of the operations.
    pub(super) fn next_at(&self) -> Option<Duration> {
        self.operations.front().map(|operation| operation.at)
    }

    /// Moves the next operation to the queue of its worker. Returns the worker.
    pub(super) fn take_due(&mut self) -> Option<usize> {
        let operation = self.operations.pop_front()?;
        let worker = operation.worker;
        self.workers[worker].due.push_back(operation);
        Some(worker)
    }

    pub(super) fn unstarted(&self) -> impl Iterator<Item = &PlannedOperation> {
        self.workers.iter().flat_map(|worker| &worker.due).chain(&self.operations)
    }

    /// Takes a worker's next operation, unless the worker's last operation ended in this microsecond.
    pub(super) fn start(&mut self, worker: usize, now: Instant) -> Option<Operation> {
        let Queue { due, free_since } = &mut self.workers[worker];
        if free_since.is_some_and(|since| since >= now) {
            return None;
        }
        due.pop_front().map(|planned| planned.operation)
    }

    /// Notes the end of a worker's operation. Returns whether another operation is due.
    pub(super) fn end(&mut self, worker: usize, now: Instant) -> bool {
        let Queue { due, free_since } = &mut self.workers[worker];
        *free_since = Some(now);
        !due.is_empty()
    }

    pub(super) fn is_due(&self, worker: usize) -> bool {
        !self.workers[worker].due.is_empty()
    }
}
