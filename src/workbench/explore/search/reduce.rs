//! Reduces the failed test of a search, and confirms that the smaller test fails.

use std::time::{Duration as RealDuration, Instant};
use std::{io, thread};

use super::recovery::run_with_long_recovery;
use super::runner::{Run, Runner};
use crate::time::Duration;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::shrink::hints::until_failure;
use crate::workbench::explore::shrink::trials::Parallel;
use crate::workbench::explore::shrink::{Options, Shrunk, shrink_with};
use crate::workbench::explore::{FoundFailure, explained, first_difference, signature};
use crate::workbench::world::plan::Plan;

/// Maximum recovery phase while a test in real time is reduced. The test for the report has the full phase.
const RECOVERY_MAX: Duration = Duration::from_secs(1);

/// Maximum number of seeds for each plan in virtual time. A test of a program takes far longer than a simulated one.
const SIMULATED_SEEDS_MAX: u64 = 100;
const PROGRAM_SEEDS_MAX: u64 = 3;

/// Maximum runs of the reduced test in real time, until one fails.
const REAL_TIME_ATTEMPTS: usize = 3;

#[derive(Clone, Copy)]
pub(crate) struct ReductionLimits {
    /// The search for a smaller plan ends after this time, also in the middle of a test.
    pub(crate) time: RealDuration,
    /// Maximum tests that run in parallel.
    pub(crate) jobs: usize,
    /// Whether the reduced test has to keep all nodes.
    pub(crate) keeps_nodes: bool,
}

pub(crate) enum Reduction {
    /// The smaller plan has failed again, in `run`. `took` is the time that it took to find it.
    ///
    /// `is_repeatable` is `false` if a program in virtual time has sent other messages in a second run.
    Reduced { run: Box<Run>, shrunk: Box<Shrunk>, took: RealDuration, is_repeatable: bool },
    /// The smaller plan passes with a long recovery, so it does not show the bug. This is a run of the whole plan.
    OnlySlow(Box<Run>),
    /// The test did not fail again.
    NotRepeated,
}

/// Reduces a failed test. The run in the result has a journal, for its report.
pub(crate) fn reduce(
    runner: &Runner<'_>,
    failure: &FoundFailure,
    limits: ReductionLimits,
) -> io::Result<Reduction> {
    let started = Instant::now();
    let shrunk = Box::new(shrink(runner, failure, limits));
    let took = started.elapsed();
    runner.check_stopped()?;

    let attempts = if runner.driver().is_virtual() { 1 } else { REAL_TIME_ATTEMPTS };
    let mut runs = (0..attempts).map(|_| runner.run_for_report(with_journal(&shrunk.plan)));
    let reduction = match runs.find(|run| fails_with(run, &failure.signature)) {
        None => Reduction::NotRepeated,
        Some(run) if run_with_long_recovery(runner, &run).is_some() => {
            Reduction::OnlySlow(Box::new(runner.run_for_report(with_journal(&failure.plan))))
        }
        Some(run) => {
            let is_repeatable = runner.driver() != Driver::Traced
                || first_difference(&run.world, &runner.run_for_report(with_journal(&shrunk.plan)).world)
                    .is_none();
            Reduction::Reduced { run: Box::new(run), shrunk, took, is_repeatable }
        }
    };
    runner.check_stopped().map(|()| reduction)
}

fn shrink(runner: &Runner<'_>, failure: &FoundFailure, limits: ReductionLimits) -> Shrunk {
    let started = Instant::now();
    let has_time = || started.elapsed() < limits.time && !runner.is_stopped();
    let mut shrunk = shrink_while(runner, failure, limits, &has_time);
    // The last test may have been abandoned, and then proves nothing.
    shrunk.is_minimal &= has_time();
    shrunk
}

fn shrink_while(
    runner: &Runner<'_>,
    failure: &FoundFailure,
    limits: ReductionLimits,
    has_time: &(dyn Fn() -> bool + Sync),
) -> Shrunk {
    let fails_while = |plan: &Plan, has_time: &(dyn Fn() -> bool + Sync)| {
        let fails = || {
            runner.run_while(plan.clone(), has_time).is_some_and(|run| fails_with(&run, &failure.signature))
        };
        if runner.driver().is_virtual() { fails() } else { is_true_in_two_of_three(fails) }
    };
    let still_fails = |plan: &Plan| fails_while(plan, has_time);
    let mut trials = Parallel { jobs: limits.jobs, still_fails: &still_fails, has_time };
    let options = |seeds, hints| Options { seeds, has_fixed_nodes: limits.keeps_nodes, hints };
    let plan = failure.plan.clone();

    if runner.driver().is_virtual() {
        let seeds = if runner.driver().has_processes() { PROGRAM_SEEDS_MAX } else { SIMULATED_SEEDS_MAX };
        let hints = hints(runner, &plan, has_time);
        return shrink_with(plan, options(seeds, hints), &mut trials);
    }

    // In real time each plan runs twice at once, and most of a small test is its recovery: try a short one first.
    trials.jobs = limits.jobs.div_ceil(2);
    let recovery = plan.settings.recovery;
    let mut short = plan.clone();
    short.settings.recovery = recovery.min(RECOVERY_MAX);
    if still_fails(&short) {
        let mut shrunk = shrink_with(short, options(1, Vec::new()), &mut trials);
        shrunk.plan.settings.recovery = recovery;
        // With the full recovery phase, the reduced plan may not fail. The work so far depends on this test, so it has
        // no time limit.
        if fails_while(&shrunk.plan, &|| true) {
            return shrunk;
        }
    }
    shrink_with(plan, options(1, Vec::new()), &mut trials)
}

fn fails_with(run: &Run, expected: &str) -> bool {
    signature(&run.results).as_deref() == Some(expected)
}

/// Returns the result of the majority of three calls. The third call is made only if the first two differ.
fn is_true_in_two_of_three(test: impl Fn() -> bool + Sync) -> bool {
    // The first two run in parallel, because a test in real time mostly waits.
    let (first, second) = thread::scope(|scope| {
        let second = scope.spawn(&test);
        (test(), second.join().expect("a test does not panic"))
    });
    if first == second { first } else { test() }
}

/// Returns the smaller plans that the explanation and the time of the failure suggest, the smallest first.
fn hints(runner: &Runner<'_>, plan: &Plan, has_time: &dyn Fn() -> bool) -> Vec<Plan> {
    // The explanation needs a journal.
    let Some(Run { world, results, .. }) = runner.run_while(with_journal(plan), has_time) else {
        return Vec::new();
    };

    let mut hints = explained(&world, &results);
    hints.extend(until_failure(&world, &results));
    for hint in &mut hints {
        hint.settings.journal_size = plan.settings.journal_size;
    }
    hints
}

fn with_journal(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.settings.journal_size = Settings::default().journal_size;
    plan
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[test]
    fn a_third_run_decides_only_if_the_first_two_differ() {
        let majority = |results: &[bool]| {
            let left = Mutex::new(results.iter());
            let majority = is_true_in_two_of_three(|| *left.lock().unwrap().next().unwrap());
            assert_eq!(left.lock().unwrap().len(), 0);
            majority
        };
        assert!(majority(&[true, true]));
        assert!(!majority(&[false, false]));
        assert!(majority(&[false, true, true]));
        assert!(!majority(&[true, false, false]));
    }
}
