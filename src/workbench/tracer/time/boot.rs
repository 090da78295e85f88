//! The boots of a node's machine. A kill keeps the boot, and a power loss begins the next one.

use fastrand::Rng;

use super::epoch::Epochs;
use crate::workbench::tracer::ptrace::memory::{MILLISECOND, SECOND};

/// The time from a boot to the start of the node, in nanoseconds.
const BOOT_TIME: u64 = 10 * SECOND;

#[derive(Clone, Copy, Default)]
pub(crate) struct Boot {
    /// The random bits of `boot_id`.
    pub(crate) id: u128,
    /// The epoch of the monotonic clock. In their first boot, all nodes have that of the test.
    monotonic: Option<i64>,
    /// What the monotonic clock has gained by drifts since the boot, in nanoseconds.
    monotonic_gain: i64,
    /// The same for the date, since the start of the test. A machine keeps its date without power.
    date_gain: i64,
}

impl Boot {
    pub(crate) fn first(seed: u64) -> Self {
        // The generator of the node's faults has `seed` itself. The inverted seed gives other numbers.
        Self { id: Rng::with_seed(!seed).u128(..), ..Self::default() }
    }

    /// Returns the boot after this one, whose node starts at this time of the test.
    pub(crate) fn next(self, now: u64) -> Self {
        let mut rng = Rng::with_seed(self.id as u64);
        // Many programs seed a generator from the time, so no two boots take exactly as long.
        let uptime = BOOT_TIME + rng.u64(..MILLISECOND);
        Self {
            id: rng.u128(..),
            monotonic: Some(uptime.cast_signed() - now.cast_signed()),
            monotonic_gain: 0,
            ..self
        }
    }

    /// Returns the epochs of a node in this boot.
    pub(crate) fn epochs(self, of_test: Epochs) -> Epochs {
        Epochs {
            realtime: of_test.realtime.saturating_add_signed(self.date_gain),
            monotonic: self.monotonic.unwrap_or(of_test.monotonic) + self.monotonic_gain,
        }
    }

    /// Notes what the clocks have gained, so that the next processes find it.
    pub(super) const fn add_drift(&mut self, gain: i64) {
        self.monotonic_gain += gain;
        self.date_gain += gain;
    }
}
