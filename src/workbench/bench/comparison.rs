//! Compares each further program with the first one. The names of the fields are those of `--json`.
//!
//! The two turns of a round are close in time, so their ratio cancels a drift of the machine. The result is the geometric mean
//! of these ratios. Its interval is Student's t interval of their logarithms.
//!
//! The JSON divides the other program by the first one. Each sentence and picture describes the first one, so it has the inverse.

use serde::Serialize;
use statrs::distribution::{ContinuousCDF as _, StudentsT};
use statrs::statistics::Statistics as _;

use super::figures::{LoadFigures, ProgramFigures};
use super::measurement::Round;
use super::settings::Load;
use crate::workbench::text::format::{counted, list, significant};

/// The chance that an interval of 95 % misses the true ratio.
pub(super) const RISK: f64 = 0.05;

/// The shares of errors of equal programs differ by less than this.
const ERROR_SHARE_MARGIN: f64 = 0.05;

/// A long round differs if its ratio is beyond those of all short rounds by this factor.
const LONG_ROUND_MARGIN: f64 = 1.1;

/// The figures of a program under one load, divided by those of the first program.
#[derive(Serialize)]
pub(super) struct Comparison {
    pub program: String,
    /// The position of that program among all.
    #[serde(skip)]
    pub number: usize,
    #[serde(flatten)]
    pub load: Load,
    pub rounds: usize,
    pub messages_per_second: Option<Ratio>,
    pub cpu_us_per_message: Option<Ratio>,
    /// `None` for a flood, whose latency depends on the length of the driver's queue.
    pub median_latency: Option<Ratio>,
    /// Whether one of the two clusters was stopped before it was quiet.
    pub backlog: bool,
    /// The ratio of the CPU times in the long round, if it differs from the short rounds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub long_round_cpu_ratio: Option<f64>,
    /// Whether the first program had clearly more errors, which can be cheaper than successes.
    #[serde(skip)]
    pub has_more_errors: bool,
}

#[derive(Serialize)]
pub(super) struct Ratio {
    #[serde(rename = "ratio")]
    pub mean: f64,
    /// The bounds of the 95 % interval. `None` after one round.
    pub interval: Option<[f64; 2]>,
    /// The ratio of each round.
    pub rounds: Vec<f64>,
}

/// Returns a comparison for each further program, and each load that it shares with the first one.
pub(super) fn compare(programs: &[ProgramFigures]) -> Vec<Comparison> {
    let Some((first, others)) = programs.split_first() else { return Vec::new() };
    let mut comparisons = Vec::new();
    for (number, other) in (1..).zip(others) {
        let shared = other.loads.iter().zip(&first.loads).filter(|(figures, base)| figures.load == base.load);
        comparisons
            .extend(shared.map(|(figures, base)| Comparison::new(&other.program, number, figures, base)));
    }
    comparisons
}

/// Returns the one conclusion of a run, which is about CPU time. `first` is the name of the first program.
///
/// The comparisons share the [`RISK`], so that equal programs differ in one of 20 runs with any number of loads.
#[expect(clippy::cast_precision_loss, reason = "there are few loads")]
pub(super) fn conclusion(first: &str, comparisons: &[Comparison]) -> String {
    let risk = RISK / comparisons.len() as f64;
    let measured: Vec<_> = comparisons
        .iter()
        .filter_map(|one| Some((one, one.cpu_us_per_message.as_ref()?.interval_with(risk)?)))
        .collect();
    if measured.is_empty() {
        return "unknown: it needs two rounds, and the CPU time, which only Linux shows".to_owned();
    }
    if let Some((load, obstacle)) = measured.iter().find_map(|(one, _)| Some((one.load, one.unequal_work()?)))
    {
        return format!("unknown, because {obstacle} ({load})");
    }

    let different = measured.into_iter().filter(|(_, [low, high])| !(low..=high).contains(&&1.0));
    let differences = list(different.map(|(Comparison { program, load, .. }, [_, high])| {
        format!("{} CPU time than {program} ({load})", if high < 1.0 { "more" } else { "less" })
    }));
    if differences.is_empty() {
        return "no difference was measured in CPU time".to_owned();
    }
    format!("{first} needs {differences}")
}

impl Comparison {
    fn new(program: &str, number: usize, figures: &LoadFigures, base: &LoadFigures) -> Self {
        let ratio = |figure: fn(&Round) -> Option<f64>| {
            let pairs = figures.rounds.iter().zip(&base.rounds);
            Ratio::new(
                pairs.map(|(round, base)| Some(figure(round)? / figure(base)?)).collect::<Option<_>>()?,
            )
        };
        let cpu = ratio(Round::cpu_micros);
        let long_round = figures.long_round_cpu_us.zip(base.long_round_cpu_us).map(|(own, base)| own / base);
        Self {
            program: program.to_owned(),
            number,
            load: figures.load,
            rounds: figures.rounds.len(),
            messages_per_second: ratio(|round| Some(round.throughput())),
            long_round_cpu_ratio: long_round
                .filter(|&long| cpu.as_ref().is_some_and(|cpu| cpu.excludes(long))),
            cpu_us_per_message: cpu,
            median_latency: ratio(|round| Some(round.median_latency.as_secs_f64()))
                .filter(|_| figures.load != Load::Flood),
            backlog: figures.has_backlog() || base.has_backlog(),
            has_more_errors: error_share(base) > error_share(figures) + ERROR_SHARE_MARGIN,
        }
    }

    /// Returns why the first program may have done less work than the other one.
    pub(super) const fn unequal_work(&self) -> Option<&'static str> {
        if self.backlog {
            Some("a backlog remained")
        } else if self.has_more_errors {
            Some("it responded with more errors, which can be cheaper")
        } else {
            None
        }
    }

    /// Returns a sentence about the `first` program for each ratio. `unit` is that of [`ProgramFigures::unit`].
    pub(super) fn sentences(&self, first: &str, unit: &str) -> Vec<String> {
        let ratios = [
            (&self.messages_per_second, format!("{unit}s/s")),
            (&self.cpu_us_per_message, format!("CPU/{unit}")),
            (&self.median_latency, "median latency".to_owned()),
        ];
        let sentence = |(ratio, name): (&Option<Ratio>, String)| {
            let ratio = ratio.as_ref()?;
            let start = format!("{}: {} has {} × the {name}", self.load, first, factor(ratio.mean.recip()));
            let Some([low, high]) = ratio.interval else {
                return Some(format!("{start} (an interval needs two rounds or more)"));
            };
            let rounds = counted(self.rounds, "round");
            Some(format!(
                "{start} (95 % interval: {} to {}, {rounds})",
                factor(high.recip()),
                factor(low.recip())
            ))
        };
        let caveat =
            self.backlog.then(|| format!("{}: a backlog remained, so these ratios can mislead", self.load));
        let long_round = self.long_round_cpu_ratio.map(|ratio| {
            format!(
                "{}: in one longer round, {} has {} × the CPU/{unit}, so the short rounds can mislead; use fewer --rounds, or \
                 a longer --time-limit",
                self.load,
                first,
                factor(ratio.recip())
            )
        });
        ratios.into_iter().filter_map(sentence).chain(caveat).chain(long_round).collect()
    }
}

/// Formats a ratio. One near 1 needs more digits to show its side.
fn factor(ratio: f64) -> String {
    if (ratio - 1.0).abs() < 0.01 { format!("{ratio:.4}") } else { significant(ratio) }
}

#[expect(clippy::cast_precision_loss, reason = "counts are below 2^53")]
fn error_share(figures: &LoadFigures) -> f64 {
    figures.errors as f64 / figures.responses as f64
}

impl Ratio {
    /// Returns `None` if a figure of a round is zero.
    pub(super) fn new(rounds: Vec<f64>) -> Option<Self> {
        if !rounds.iter().all(|ratio| ratio.is_normal()) {
            return None;
        }
        let ratio = Self { mean: rounds.iter().geometric_mean(), interval: None, rounds };
        Some(Self { interval: ratio.interval_with(RISK), ..ratio })
    }

    /// Returns the bounds of the interval that misses the true ratio with this chance. `None` after one round.
    #[expect(clippy::cast_precision_loss, reason = "there are few rounds")]
    pub(super) fn interval_with(&self, risk: f64) -> Option<[f64; 2]> {
        let count = self.rounds.len() as f64;
        let quantile = StudentsT::new(0.0, 1.0, count - 1.0).ok()?.inverse_cdf(1.0 - risk / 2.0);
        let margin = (quantile * self.rounds.iter().map(|ratio| ratio.ln()).std_dev() / count.sqrt()).exp();
        Some([self.mean / margin, self.mean * margin])
    }

    /// Whether another ratio is clearly above or below those of all rounds.
    fn excludes(&self, other: f64) -> bool {
        let is_above = self.rounds.iter().all(|round| other > round * LONG_ROUND_MARGIN);
        let is_below = self.rounds.iter().all(|round| other < round / LONG_ROUND_MARGIN);
        other.is_normal() && (is_above || is_below)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Comparison {
        pub(in crate::workbench::bench) fn of_cpu(ratios: Vec<f64>) -> Self {
            Self {
                program: "other".to_owned(),
                number: 1,
                load: Load::Flood,
                rounds: ratios.len(),
                messages_per_second: None,
                cpu_us_per_message: Ratio::new(ratios),
                median_latency: None,
                backlog: false,
                long_round_cpu_ratio: None,
                has_more_errors: false,
            }
        }
    }

    /// The logarithms are 1, 2 and 3, so the deviation is 1. Tables of Student's t have 4.303 for two degrees of freedom.
    #[test]
    fn the_interval_agrees_with_a_table() {
        let ratio = Ratio::new([1.0, 2.0, 3.0].map(f64::exp).into()).unwrap();
        let [low, high] = ratio.interval.unwrap().map(f64::ln);
        let margin = 4.303 / 3_f64.sqrt();
        for (found, expected) in [(ratio.mean.ln(), 2.0), (low, 2.0 - margin), (high, 2.0 + margin)] {
            assert!((found - expected).abs() < 1e-3, "{found} is not {expected}");
        }
    }

    #[test]
    fn about_95_of_100_intervals_contain_the_true_ratio() {
        let mut rng = fastrand::Rng::with_seed(1);
        let mut figure = || 1.0 + 0.3 * rng.f64();
        let mut contains = || {
            let ratio = Ratio::new((0..20).map(|_| 1.2 * figure() / figure()).collect()).unwrap();
            ratio.interval.is_some_and(|[low, high]| (low..high).contains(&1.2))
        };
        let count = (0..2000).filter(|_| contains()).count();
        assert!((1870..1930).contains(&count), "{count}");
    }

    #[test]
    fn equal_programs_differ_in_about_one_of_20_runs_with_many_loads() {
        let mut rng = fastrand::Rng::with_seed(1);
        let mut load = || Comparison::of_cpu((0..5).map(|_| (rng.f64() - rng.f64()).exp()).collect());
        let differs = |_: &usize| conclusion("a", &[(); 7].map(|()| load())).contains("needs");
        let count = (0..400).filter(differs).count();
        assert!((10..36).contains(&count), "{count}");

        let slower = [Comparison::of_cpu(vec![0.5, 0.51, 0.52])];
        assert_eq!(conclusion("a", &slower), "a needs more CPU time than other (flood)");
        assert!(slower[0].sentences("a", "message")[0].starts_with("flood: a has 1.96 × the CPU/message"));
    }

    #[test]
    fn one_round_has_no_interval_and_a_zero_has_no_ratio() {
        assert_eq!(Ratio::new(vec![2.0]).unwrap().interval, None);
        for broken in [0.0, f64::INFINITY, f64::NAN] {
            assert!(Ratio::new(vec![1.0, broken]).is_none());
        }
    }
}
