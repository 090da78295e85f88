//! How often a saved plan failed with its bug, and how many seeds therefore test a fix.

use serde::{Deserialize, Serialize};

/// Maximum seeds that a search gives a plan.
pub(crate) const SEEDS_MAX: u32 = 40;

/// The accepted probability that all seeds pass although the bug remains.
const MISSES_MAX: f64 = 0.05;

/// The rate is measured before the edit, and other timers can lower it. This factor allows for half the rate.
const MARGIN: u32 = 2;

/// The field `seeds` of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, expecting = "an object with the field `needed`")]
pub(crate) struct SeedCounts {
    /// The number of seeds to run, from the plan's own seed on.
    pub(crate) needed: u32,
    /// The other seeds that ran with the bug.
    #[serde(default)]
    pub(crate) tried: u32,
    /// Those of them that showed the bug.
    #[serde(default)]
    pub(crate) failed: u32,
}

impl SeedCounts {
    pub(crate) fn new(tried: u32, failed: u32) -> Self {
        let with = |needed| Self { needed, tried, failed };
        let enough = (1..SEEDS_MAX).find(|&seeds| with(seeds).is_enough()).unwrap_or(SEEDS_MAX);
        with((enough * MARGIN).min(SEEDS_MAX))
    }

    /// Whether the seeds miss a remaining bug in at most one run of twenty.
    ///
    /// The measured rate is uncertain, so each passed seed lowers the estimate for the next one.
    pub(crate) fn is_enough(self) -> bool {
        let passes = |earlier: u32| 1.0 - rate(self.tried + earlier, self.failed);
        (0..self.needed).map(passes).product::<f64>() <= MISSES_MAX
    }
}

/// Estimates the probability that the next seed fails. This is the Krichevsky-Trofimov estimator.
pub(crate) fn rate(tried: u32, failed: u32) -> f64 {
    (f64::from(failed) + 0.5) / (f64::from(tried) + 1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remaining_bug_is_missed_in_at_most_one_run_of_twenty() {
        let mut rng = fastrand::Rng::with_seed(1);
        for rate in [0.1, 0.2, 0.5, 0.8] {
            let mut failures = |seeds: u32| (0..seeds).map(|_| u32::from(rng.f64() < rate)).sum::<u32>();
            let is_missed = |_: &u32| {
                let seed_counts = SeedCounts::new(20, failures(20));
                failures(seed_counts.needed) == 0
            };
            let misses = (0..2000).filter(is_missed).count();
            assert!(misses <= 100, "{misses} of 2000 at the rate {rate}");
        }
    }

    #[test]
    fn a_rare_failure_gets_the_maximum() {
        let rare = SeedCounts::new(100, 1);
        assert_eq!((rare.needed, rare.is_enough()), (SEEDS_MAX, false));
    }
}
