//! Distinguishes nodes that lose values from nodes that are only slow to spread them.

use super::tested::{Run, Tested};
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::fault::Time;
use crate::workbench::environment::settings::Settings;
use crate::workbench::text::format::counted;
use crate::workbench::world::plan::Plan;

const LONG_RECOVERY: Duration = Duration::from_secs(120);

/// Repeats a test whose final reads lack values, with a long recovery. Returns the new test if it is not invalid.
///
/// Returns `None` in real time, where a second run can pass by chance.
pub(super) fn run_with_long_recovery(tested: &Tested<'_>, failed: &Run) -> Option<Run> {
    let Run { world, results, .. } = failed;
    if !tested.is_virtual || world.settings().recovery >= LONG_RECOVERY || !results.lacks_values(world) {
        return None;
    }

    let run = |recovery| {
        let mut plan = Plan::of(world);
        plan.settings.recovery = recovery;
        tested.run_with_logs(plan)
    };
    let long = run(LONG_RECOVERY);
    // The long run proves nothing if the plan also passes with the short recovery.
    let is_slow = long.results.verdict != Verdict::Invalid
        && run(world.settings().recovery).results.verdict == Verdict::Invalid;
    is_slow.then_some(long)
}

/// The seeds that passed only with the long recovery.
#[derive(Default)]
pub(super) struct SlowSeeds {
    count: usize,
    /// One of the seeds, and the recovery that was too short for it.
    example: Option<(u64, Duration)>,
}

impl SlowSeeds {
    pub(super) fn add(&mut self, settings: &Settings) {
        self.count += 1;
        self.example.get_or_insert((settings.seed, settings.recovery));
    }

    pub(super) fn line(&self) -> Option<String> {
        let (seed, recovery) = self.example?;
        Some(format!(
            "  slow to recover: {} (such as seed {seed}) lacked values {} after the faults, which `test` fails, but \
             passed with {}",
            counted(self.count, "seed"),
            Time(recovery),
            Time(LONG_RECOVERY),
        ))
    }
}
