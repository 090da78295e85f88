//! Decides whether the first program needs too much more CPU time than the others.

use super::comparison::Comparison;
use crate::workbench::checker::Verdict;
use crate::workbench::text::format::counted;

/// An unclear comparison is measured at most this many times in total.
const MEASUREMENTS_MAX: usize = 5;

/// The risk of each of these looks, with which all of them together have one of 5 %: Pocock's boundary.
const RISK_OF_LOOK: f64 = 0.0158;

/// Fewer rounds decide nothing, because they can be close together by chance.
const ROUNDS_MIN: usize = 5;

/// The value of `--max-slowdown`.
#[derive(Clone, Copy)]
pub(crate) struct MaxSlowdown {
    pub percent: f64,
}

impl MaxSlowdown {
    /// Invalid if one comparison is beyond the limit. Valid if all are within it.
    pub(super) fn verdict(self, comparisons: &[Comparison]) -> Verdict {
        comparisons
            .iter()
            .map(|comparison| self.verdict_of(comparison, comparisons.len()))
            .max()
            .unwrap_or(Verdict::Unknown)
    }

    /// Whether further rounds can decide, and are allowed. One measurement has `rounds`.
    pub(super) fn needs_more(self, comparisons: &[Comparison], rounds: u32) -> bool {
        let can_decide = |comparison: &Comparison| {
            self.verdict_of(comparison, comparisons.len()) == Verdict::Unknown
                && self.obstacle(comparison).is_none()
                && comparison.cpu_us_per_message.is_some()
                && comparison.rounds < MEASUREMENTS_MAX * rounds as usize
        };
        self.verdict(comparisons) == Verdict::Unknown && comparisons.iter().any(can_decide)
    }

    /// Explains the verdict of one of `count` comparisons. `first` is the name of the first program.
    pub(super) fn sentence(self, first: &str, comparison: &Comparison, count: usize) -> String {
        let Comparison { load, program, rounds, .. } = comparison;
        let Some((mean, [low, high])) = slowdown(comparison, count) else {
            return format!(
                "{load}: unknown: the CPU time of {first} or {program} was not measured in each round"
            );
        };
        let result = match self.verdict_of(comparison, count) {
            Verdict::Valid => "within the limit".to_owned(),
            Verdict::Invalid => "TOO SLOW".to_owned(),
            Verdict::Unknown => self.obstacle(comparison).map_or_else(
                || {
                    format!(
                        "unknown after {}; raise --time-limit, or use an idle machine",
                        counted(*rounds, "round")
                    )
                },
                |obstacle| format!("unknown, because {obstacle}"),
            ),
        };
        format!(
            "{load}: {first} needs {mean:+.1} % CPU time compared with {program} \
             (95 % interval over all looks: {low:+.1} to {high:+.1} %): {result}"
        )
    }

    fn verdict_of(self, comparison: &Comparison, count: usize) -> Verdict {
        match slowdown(comparison, count).filter(|_| comparison.rounds >= ROUNDS_MIN && !comparison.backlog) {
            Some((_, [low, _]))
                if low > self.percent && self.is_long_round_slow(comparison) != Some(false) =>
            {
                Verdict::Invalid
            }
            Some((_, [_, high])) if high <= self.percent && self.obstacle(comparison).is_none() => {
                Verdict::Valid
            }
            _ => Verdict::Unknown,
        }
    }

    /// Returns why the CPU times cannot show that the first program is fast enough.
    fn obstacle(self, comparison: &Comparison) -> Option<&'static str> {
        let is_slow = self.is_long_round_slow(comparison) == Some(true);
        comparison.unequal_work().or_else(|| is_slow.then_some("it was too slow in a longer round"))
    }

    /// Returns `None` if the long round agrees with the short ones.
    fn is_long_round_slow(self, comparison: &Comparison) -> Option<bool> {
        comparison.long_round_cpu_ratio.map(|ratio| percent(ratio) > self.percent)
    }
}

/// Returns the percentage by which the first program needs more CPU time, from the ratio of the other one.
fn percent(ratio: f64) -> f64 {
    100.0 * (ratio.recip() - 1.0)
}

/// Returns the percentage by which the first program needs more CPU time, and its interval.
///
/// The interval holds for all looks at all `count` comparisons.
#[expect(clippy::cast_precision_loss, reason = "there are few loads")]
fn slowdown(comparison: &Comparison, count: usize) -> Option<(f64, [f64; 2])> {
    let ratio = comparison.cpu_us_per_message.as_ref()?;
    let [low, high] = ratio.interval_with(RISK_OF_LOOK / count as f64)?;
    Some((percent(ratio.mean), [percent(high), percent(low)]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: MaxSlowdown = MaxSlowdown { percent: 5.0 };

    /// The first program needs these two multiples of the other's CPU time, in turns.
    fn comparison(multiples: [f64; 2], rounds: usize) -> Comparison {
        Comparison::of_cpu(multiples.map(f64::recip).into_iter().cycle().take(rounds).collect())
    }

    #[test]
    fn at_the_limit_each_wrong_side_has_a_chance_of_one_in_40() {
        let mut rng = fastrand::Rng::with_seed(1);
        let mut run = || {
            let mut ratios = Vec::new();
            loop {
                ratios.extend((0..20).map(|_| (0.1 * (rng.f64() - rng.f64())).exp() / 1.05));
                let comparisons = [Comparison::of_cpu(ratios.clone())];
                if !LIMIT.needs_more(&comparisons, 20) {
                    return LIMIT.verdict(&comparisons);
                }
            }
        };
        let verdicts: Vec<_> = (0..1000).map(|_| run()).collect();
        for side in [Verdict::Valid, Verdict::Invalid] {
            let count = verdicts.iter().filter(|&&verdict| verdict == side).count();
            assert!((12..40).contains(&count), "{side:?}: {count}");
        }
    }

    #[test]
    fn only_a_whole_interval_decides() {
        for (multiples, rounds, verdict) in [
            ([0.5, 0.6], 10, Verdict::Valid),
            ([1.03, 1.04], 10, Verdict::Valid),
            ([1.06, 1.07], 10, Verdict::Invalid),
            ([0.9, 1.15], 10, Verdict::Unknown),
            ([1.0, 1.2], 10, Verdict::Unknown),
            ([1.0, 1.0], ROUNDS_MIN - 1, Verdict::Unknown),
        ] {
            assert_eq!(LIMIT.verdict(&[comparison(multiples, rounds)]), verdict, "{multiples:?}");
        }
    }

    #[test]
    fn the_worst_comparison_decides_and_unequal_work_is_no_pass() {
        let (fast, unclear, slow) = ([1.0, 1.01], [0.8, 1.3], [1.5, 1.6]);
        let verdict = |all: [[f64; 2]; 2]| LIMIT.verdict(&all.map(|multiples| comparison(multiples, 10)));
        assert_eq!(
            [verdict([fast, unclear]), verdict([unclear, slow])],
            [Verdict::Unknown, Verdict::Invalid]
        );

        let with_backlog = [Comparison { backlog: true, ..comparison(fast, 10) }];
        assert_eq!(LIMIT.verdict(&with_backlog), Verdict::Unknown);
        assert!(!LIMIT.needs_more(&with_backlog, 10));
        assert_eq!(
            LIMIT.verdict(&[Comparison { has_more_errors: true, ..comparison(fast, 10) }]),
            Verdict::Unknown
        );
    }

    #[test]
    fn a_long_round_on_the_other_side_of_the_limit_prevents_a_decision() {
        let verdict = |short, long: f64| {
            LIMIT.verdict(&[Comparison { long_round_cpu_ratio: Some(long.recip()), ..comparison(short, 10) }])
        };
        let (fast, slow) = ([1.0, 1.01], [1.5, 1.6]);
        assert_eq!([verdict(fast, 2.0), verdict(slow, 1.0)], [Verdict::Unknown; 2]);
        assert_eq!([verdict(fast, 0.5), verdict(slow, 2.0)], [Verdict::Valid, Verdict::Invalid]);
    }

    #[test]
    fn an_unclear_comparison_is_measured_five_times() {
        let needs_more = |rounds| LIMIT.needs_more(&[comparison([0.8, 1.35], rounds)], 10);
        assert_eq!([10, 40, 50].map(needs_more), [true, true, false]);
    }
}
