//! Decides when the reactor reads stdin in a short loop before it polls.
//!
//! A client that sends one request at a time can send the next one within microseconds. Then sleeping and waking take
//! longer than the request. Other nodes and clients are slower, and cause no spin.

use crate::time::Duration;

/// Maximum reads of one spin. They take about 15 µs.
pub(super) const READS_MAX: u32 = 64;

/// A spin follows only a request that arrived within this time after the previous turn.
const SOON: Duration = Duration::from_micros(50);

/// Maximum time without a poll. Only a poll reports signals.
const UNPOLLED_MAX: Duration = Duration::from_millis(1);

/// Maximum number of spins that are skipped after a spin without input.
const PENALTY_MAX: u32 = 4096;

/// See the [module](self).
#[derive(Debug, Default)]
pub(super) struct Spin {
    /// Number of spins to skip.
    skips: u32,
    /// The value of `skips` after the last failure. It grows if spins fail, as when the client needs this processor.
    penalty: u32,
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

    /// Records whether a spin found input.
    pub(super) fn record(&mut self, has_input: bool) {
        if has_input {
            self.penalty -= self.penalty.div_ceil(4);
        } else {
            self.penalty = (2 * self.penalty).clamp(1, PENALTY_MAX);
            self.skips = self.penalty;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts the spins of 100,000 turns.
    fn spins(spin: &mut Spin, waited: Duration, unpolled: Duration, has_input: bool) -> u32 {
        let mut spins = 0;
        for _ in 0..100_000 {
            if spin.is_due(waited, unpolled) {
                spin.record(has_input);
                spins += 1;
            }
        }
        spins
    }

    #[test]
    fn only_successful_spins_are_frequent() {
        let (spin, tick) = (&mut Spin::default(), Duration::from_micros(1));
        assert_eq!(spins(spin, SOON + tick, UNPOLLED_MAX, true), 0);
        assert_eq!(spins(spin, SOON, UNPOLLED_MAX + tick, true), 0);
        assert!(spins(spin, SOON, UNPOLLED_MAX, false) < 40);
        assert!(spins(spin, SOON, UNPOLLED_MAX, true) >= 100_000 - PENALTY_MAX);
    }
}
