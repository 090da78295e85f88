//! Lets some requests reach their node together with another message.
//!
//! A handler takes no virtual time, so it otherwise ends before the next one begins, and a race detector sees no race.
//! Only the start of an operation moves. No message is delayed.

use super::{ClientEvent, Clients, Cluster};
use crate::time::Duration;

/// One in this many operations waits, at first. The slowest exercise has only 200 operations.
const EARLY_STEP: usize = 3;
const EARLY_OPERATIONS: usize = 300;

/// The same for later operations. It is rare, so that the measured latencies remain those of random requests.
const LATE_STEP: usize = 31;

impl Clients {
    /// Starts the due operation of a worker, or lets it wait. `rate` is in operations per second.
    pub(super) fn start_or_wait(&mut self, cluster: &mut Cluster, worker: usize, rate: f64) {
        self.due += 1;
        let node = self.workers[worker].node;
        let step = if self.due <= EARLY_OPERATIONS { EARLY_STEP } else { LATE_STEP };

        if let Some((&number, _)) = self.joining.iter().find(|(_, other)| self.workers[**other].node == node)
        {
            self.end_wait(cluster, number);
        } else if self.due.is_multiple_of(step) && self.workers.len() > 1 {
            self.joining.insert(self.due, worker);
            cluster.after_arrival.insert(node, ClientEvent::Join(self.due));
            cluster.schedule_last(cluster.now + self.round(rate), ClientEvent::Join(self.due));
            return;
        }
        self.start_operation(cluster, worker);
    }

    /// Starts an operation, if it still waits.
    pub(super) fn end_wait(&mut self, cluster: &mut Cluster, number: usize) {
        if let Some(worker) = self.joining.remove(&number) {
            self.start_operation(cluster, worker);
        }
    }

    /// Returns the mean time between two operations of one worker. A longer wait would lower the rate.
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        clippy::cast_precision_loss,
        reason = "it is an estimate"
    )]
    fn round(&self, rate: f64) -> Duration {
        Duration::from_micros((self.workers.len() as f64 * 1e6 / rate) as u64).min(self.timeout)
    }
}
