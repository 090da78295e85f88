//! Finds a short test with the settings and the finding of a long one. Each step of a long test's reduction takes long.

use std::time::{Duration as RealDuration, Instant};

use super::recovery::run_with_long_recovery;
use super::runner::Runner;
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::world::plan::Plan;

/// The operations of the short tests, in turns. The list has an odd length, so each size gets both forms.
const SIZES: [u32; 5] = [50, 100, 200, 400, 800];

/// A plan with at most this many operations is short enough for a reduction.
const SHORT_MAX: u32 = 1_000;

/// The findings that a correct node can have in a short test, for example in one that ends during the first election.
const OF_SHORT_TESTS: [&str; 2] = ["unavailable", "no-success"];

/// Maximum number of short tests.
const TESTS_MAX: u64 = 200;

/// Returns the plan of a short test that is invalid, with this finding if there is one. Gives up after `time`.
pub(crate) fn short_failure(
    runner: &Runner<'_>,
    long: &Plan,
    finding: Option<&str>,
    time: RealDuration,
) -> Option<Plan> {
    let operations =
        u32::try_from(long.operations.as_ref()?.len()).ok().filter(|&count| count > SHORT_MAX)?;
    if finding.is_some_and(|name| OF_SHORT_TESTS.contains(&name)) {
        return None;
    }
    let started = Instant::now();
    let has_time = || started.elapsed() < time && !runner.is_stopped();
    let if_failing = |plan: Plan| {
        let run = runner.run_while(plan, &has_time).filter(|run| run.results.verdict == Verdict::Invalid)?;
        let name = run.results.main_finding(&run.world)?.name;
        let is_same = finding.map_or(!OF_SHORT_TESTS.contains(&name), |finding| finding == name);
        (is_same && run_with_long_recovery(runner, &run, &has_time).is_none()).then(|| Plan::of(&run.world))
    };

    let tests = (0..TESTS_MAX).zip(SIZES.into_iter().cycle()).take_while(|_| has_time());
    // The recorded operations can give another test than their seed did, so they run too.
    tests.into_iter().find_map(|(number, size)| {
        if_failing(short_test(long, number, size, operations)).and_then(if_failing)
    })
}

/// Returns a test with `size` in place of `operations` operations.
///
/// Races need the rate of the long test, and timeouts need the lengths of its faults. So the tests keep these in turns.
fn short_test(long: &Plan, number: u64, size: u32, operations: u32) -> Plan {
    let mut settings = long.settings.clone();
    settings.set_seed(settings.seed.wrapping_add(number + 1));
    settings.search.omits_cas = !long.has_operation("cas");
    if number.is_multiple_of(2) {
        let pause = settings.search.pause_after_init;
        let shortened = |time: Duration| time * size / operations;
        settings.time_limit = pause + shortened(settings.time_limit);
        for fault in &mut settings.planned_faults {
            (fault.at, fault.lasts) = (pause + shortened(fault.at), fault.lasts.map(shortened));
        }
    }
    let seconds = settings.time_limit.max(Duration::from_millis(1)).as_secs_f64();
    settings.rate = Some(f64::from(size) / seconds);
    Plan::new(long.workload, settings, None)
}
