//! Runs the seeds of a saved plan without reports, and selects the one seed that gets a report.

use std::sync::Mutex;
use std::{fmt, io};

use super::runner::{Run, Runner};
use super::saved::run_and_judge;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::journal::Logging;
use crate::workbench::explore::shrink::trials::with_threads;
use crate::workbench::text::format::counted;
use crate::workbench::verdict::Reason;
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::verdict::handling::Handling;
use crate::workbench::verdict::purpose::gap_of_run;
use crate::workbench::world::plan::Plan;
use crate::workbench::world::seed_counts::SeedCounts;

/// The error if the failed seed passes in the run for its report.
pub(crate) const NOT_REPEATED: &str =
    "a seed failed once, and passed when it ran again: see `explore --check-determinism`";

/// The results of the seeds of a plan. It is displayed as what a pass shows.
pub(crate) struct Replay {
    /// The result of the seed that stands for all, and its distance from the plan's own seed.
    shown: (Rank, u64),
    passed: usize,
    unknown: usize,
    /// The first seed that the checker could not decide.
    undecided: Option<u64>,
    seed_counts: SeedCounts,
    /// The unhandled types of all seeds.
    pub(crate) handling: Handling,
}

/// The result of a seed. The first seed of the first rank stands for all.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Failed,
    /// A node has reached a limit of the test, or has refused a request wrongly. No other seed excuses that.
    Suspect,
    /// Valid with a warning about what a node did.
    Warned,
    Passed,
    /// Valid with a gap, such as a fault without an effect.
    Weak,
    /// Unknown, or valid only with a long recovery.
    Undecided,
}

impl Replay {
    /// Runs the plan's own seed, and then the others up to the first failure. Returns `None` if one run tests the plan.
    ///
    /// `show` gets the progress. After a signal, the result is incomplete.
    pub(crate) fn run(
        runner: &Runner<'_>,
        plan: &Plan,
        jobs: usize,
        show: &(dyn Fn(String) + Sync),
    ) -> io::Result<Option<Self>> {
        let (Some(seed_counts), true) = (plan.seed_counts, runner.driver().is_virtual()) else {
            return Ok(None);
        };
        let mut quiet = plan.clone();
        quiet.settings.logging = Logging { sent: false, received: false };

        let replay = Mutex::new(Self {
            shown: (Rank::Undecided, 0),
            passed: 0,
            unknown: 0,
            undecided: None,
            seed_counts,
            handling: Handling::default(),
        });
        let fails = |seeded: &Plan| {
            let offset = seeded.settings.seed.wrapping_sub(plan.settings.seed);
            show(format!("seed {} of {}", offset + 1, seed_counts.needed));
            let run = run_and_judge(runner, seeded);
            let rank = Rank::of(&run, seeded);

            let mut replay = replay.lock().expect("no thread panicked");
            replay.shown = replay.shown.min((rank, offset));
            replay.passed += usize::from(rank != Rank::Undecided);
            replay.unknown += usize::from(rank == Rank::Undecided);
            if run.results.reasons == [Reason::Undecided] {
                replay.undecided = replay.undecided.into_iter().chain([seeded.settings.seed]).min();
            }
            replay.handling.merge(&run.results.handling);
            rank == Rank::Failed
        };
        if !fails(&quiet) {
            // Tests that share files or ports would disturb each other.
            let jobs = if runner.sharing.has_reached_machine() { 1 } else { jobs };
            let mut others = (1..seed_counts.needed).map(|offset| quiet.with_later_seed(offset.into()));
            with_threads(jobs, &fails, &|| !runner.is_stopped(), |trials| trials.run(&mut others));
        }
        runner.check_stopped()?;
        Ok(Some(replay.into_inner().expect("no thread panicked")))
    }

    /// The results of a plan whose own seed has failed.
    pub(crate) fn failed_at_once() -> Self {
        Self {
            shown: (Rank::Failed, 0),
            passed: 0,
            unknown: 0,
            undecided: None,
            seed_counts: SeedCounts { needed: 1, tried: 0, failed: 0 },
            handling: Handling::default(),
        }
    }

    /// Returns the plan with the seed that stands for all.
    pub(crate) fn shown(&self, plan: &Plan) -> Plan {
        plan.with_later_seed(self.shown.1)
    }

    /// Returns the gap of a pass for which most seeds were unknown, or the checker could not decide one.
    pub(crate) fn gap(&self) -> Option<Gap> {
        let lacks_verdicts = || (self.unknown > self.passed).then(|| GapKind::UnknownSeeds.into());
        self.undecided.map(Gap::of_undecided).or_else(lacks_verdicts)
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.shown.0 == Rank::Failed
    }
}

impl fmt::Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "passed {}", counted(self.passed, "seed"))?;
        if self.unknown > 0 {
            write!(f, " ({} more unknown)", self.unknown)?;
        }
        let SeedCounts { tried, failed, .. } = self.seed_counts;
        if tried > 0 {
            let passed =
                SeedCounts { needed: u32::try_from(self.passed).unwrap_or(u32::MAX), ..self.seed_counts };
            let doubt = if passed.is_enough() { "" } else { ", so it can remain: also search again" };
            write!(f, "; with the bug, {failed} of {tried} failed{doubt}")?;
        }
        Ok(())
    }
}

impl Rank {
    fn of(Run { world, results, .. }: &Run, plan: &Plan) -> Self {
        match results.verdict {
            Verdict::Invalid => Self::Failed,
            _ if world.settings().recovery != plan.settings.recovery => Self::Undecided,
            _ if results.failure.is_some() || results.gaps.iter().any(Gap::blocks_pass) => Self::Suspect,
            Verdict::Valid if results.gaps.iter().any(Gap::needs_one_test) => Self::Warned,
            Verdict::Unknown => Self::Undecided,
            Verdict::Valid if !results.gaps.is_empty() || gap_of_run(world, plan).is_some() => Self::Weak,
            Verdict::Valid => Self::Passed,
        }
    }
}
