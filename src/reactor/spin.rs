//! Decides when the reactor reads stdin in a short loop before it polls.
//!
//! A client that sends one request at a time can send the next one within microseconds. Then sleeping and waking take
//! longer than the request. Other nodes and clients are slower, and cause no spin.

use crate::time::Duration;

/// Maximum duration of a spin.
pub(super) const TIME_MAX: Duration = Duration::from_micros(20);

/// Maximum reads of a spin. In virtual time, the clock does not end a spin.
pub(super) const READS_MAX: u32 = 128;

/// A spin follows only a request that arrived within this time after the previous turn.
const SOON: Duration = Duration::from_micros(30);

/// Maximum time without a poll. Only a poll reports signals.
const UNPOLLED_MAX: Duration = Duration::from_millis(1);

/// Number of useful spins that pay for a spin without input.
const FAILURE_COST: u32 = 8;

/// At this debt, [`SKIPS`] spins are skipped.
const DEBT_MAX: u32 = 8 * FAILURE_COST;

const SKIPS: u32 = 4096;

/// See the [module](self).
#[derive(Debug, Default)]
pub(super) struct Spin {
    /// Number of spins to skip.
    skips: u32,
    /// The unpaid cost of spins without input.
    debt: u32,
}

impl Spin {
    /// Whether to spin after a turn with one line. The line came after `waited`, and the last poll was `unpolled` ago.
    pub(super) fn is_due(&mut self, waited: Duration, unpolled: Duration) -> bool {
        if waited > SOON || unpolled > UNPOLLED_MAX {
            return false;
        }
        let is_due = self.skips == 0;
        self.skips = self.skips.saturating_sub(1);
        is_due
    }

    /// Records a spin that found input after this number of empty reads.
    pub(super) fn succeeded(&mut self, empty_reads: u32) {
        // Only an empty read shows that the client does not need this processor.
        self.debt = self.debt.saturating_sub(empty_reads.min(1));
    }

    /// Records a spin without input.
    pub(super) const fn failed(&mut self) {
        self.debt += FAILURE_COST;
        if self.debt >= DEBT_MAX {
            self.skips = SKIPS;
            self.debt = DEBT_MAX / 2;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_useful_spins_are_frequent() {
        let mut spin = Spin::default();
        let tick = Duration::from_micros(1);
        assert!(!spin.is_due(SOON + tick, UNPOLLED_MAX));
        assert!(!spin.is_due(SOON, UNPOLLED_MAX + tick));

        for (fails_each, empty_reads, expected) in
            [(1, 0, 0..200), (10, 0, 0..2_000), (10, 5, 95_000..100_001)]
        {
            let mut spins = 0;
            for _ in 0..100_000 {
                if spin.is_due(SOON, UNPOLLED_MAX) {
                    spins += 1;
                    if spins % fails_each == 0 { spin.failed() } else { spin.succeeded(empty_reads) }
                }
            }
            assert!(expected.contains(&spins), "{spins} spins, expected {expected:?}");
        }
    }
}
