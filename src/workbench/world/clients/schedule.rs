//! Chooses the worker and the time of the next operation: a random time that matches the rate, or the planned time.

use std::collections::VecDeque;

use fastrand::Rng;

use super::script::Script;
use crate::time::{Duration, Instant};

/// The shortest pause. A process starts no operation in the microsecond in which its last operation ended, because the
/// checkers would treat the two operations as concurrent.
pub(super) const TICK: Duration = Duration::from_micros(1);

/// Operations that are overdue by more than this are skipped.
const BEHIND_MAX: Duration = Duration::from_secs(1);

/// See the [module](self).
#[derive(Debug)]
pub(super) struct Schedule {
    /// The operations of a plan.
    pub(super) script: Option<Script>,
    rng: Rng,
    free: VecDeque<FreeWorker>,
    /// When the next operation is due.
    next_at: Instant,
    /// Whether an operation became due while no worker was free.
    is_operation_waiting: bool,
}

#[derive(Debug)]
struct FreeWorker {
    worker: usize,
    since: Instant,
}

/// The worker for an operation that is due.
#[derive(Clone, Copy, Debug)]
pub(super) enum Free {
    Worker(usize),
    /// The worker became free in this microsecond and can start in the next one.
    NextTick,
    NoWorker,
}

impl Schedule {
    pub(super) const fn new(rng: Rng, script: Option<Script>) -> Self {
        Self { script, rng, free: VecDeque::new(), next_at: Instant::START, is_operation_waiting: false }
    }

    /// Makes this many workers free and the first operation due.
    pub(super) fn start(&mut self, workers: usize, now: Instant) {
        self.free = (0..workers).map(|worker| FreeWorker { worker, since: now }).collect();
        self.next_at = now;
    }

    /// Takes a free worker. If no worker is free, the next worker that becomes free starts the operation.
    pub(super) fn take_free(&mut self, now: Instant) -> Free {
        match self.free.front() {
            None => {
                self.is_operation_waiting = true;
                Free::NoWorker
            }
            Some(free) if free.since >= now => Free::NextTick,
            Some(&FreeWorker { worker, .. }) => {
                self.free.pop_front();
                Free::Worker(worker)
            }
        }
    }

    /// Makes a worker free. Returns whether an operation waits for a worker.
    pub(super) fn release(&mut self, worker: usize, now: Instant) -> bool {
        self.free.push_back(FreeWorker { worker, since: now });
        std::mem::take(&mut self.is_operation_waiting)
    }

    /// Chooses the random time at which the next operation is due. `rate` is in operations per second.
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "intervals are positive and not long"
    )]
    pub(super) fn draw_next(&mut self, rate: f64, now: Instant) -> Instant {
        let pause = Duration::from_micros((self.rng.f64() * 2e6 / rate) as u64).max(TICK);
        let last = if now - self.next_at > BEHIND_MAX { now } else { self.next_at };
        self.next_at = last + pause;
        self.next_at
    }
}
