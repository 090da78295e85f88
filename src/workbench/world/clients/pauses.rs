//! Random pauses for the requests that Maelstrom lacks: probes, and the final reads of transactions and registers.
//!
//! All clients have the same timeout. Without these pauses, requests that abort each other once would do so in each round.

use fastrand::Rng;

use super::schedule::TICK;
use crate::time::Duration;
use crate::workbench::environment::network::mix;

/// See the [module](self). It has its own random numbers, so the pauses change no operation.
#[derive(Debug)]
pub(super) struct Pauses(Rng);

impl Pauses {
    pub(super) fn new(seed: u64) -> Self {
        Self(Rng::with_seed(mix(mix(seed))))
    }

    /// Draws a pause from half of `mean` to one and a half times as much.
    pub(super) fn around(&mut self, mean: Duration) -> Duration {
        (mean / 2 + Duration::from_micros(self.0.u64(0..=mean.as_micros()))).max(TICK)
    }

    /// Draws different start times for `count` clients, within about `span`. The first one is zero.
    pub(super) fn starts(&mut self, count: usize, span: Duration) -> Vec<Duration> {
        let distance = Duration::from_micros(span.as_micros() / count.max(1) as u64);
        let mut next = Duration::ZERO;
        let mut starts = Vec::with_capacity(count);
        for _ in 0..count {
            starts.push(next);
            next += self.around(distance);
        }
        starts
    }
}
