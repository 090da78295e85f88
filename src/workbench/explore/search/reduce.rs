//! Reduces the failed test of a search, and confirms that the smaller test fails.
//!
//! In real time, a test can fail by chance. So a smaller plan is accepted only if it fails in two of three runs.

use std::collections::BTreeSet;
use std::time::{Duration as RealDuration, Instant};
use std::{io, thread};

use super::experiment;
use super::recovery::run_with_long_recovery;
use super::runner::{Run, Runner};
use super::starts::start_seed_of_group;
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::cluster::FailureKind;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::shrink::hints::{until_failure, widened};
use crate::workbench::explore::shrink::trials::with_threads;
use crate::workbench::explore::shrink::{Options, Shrunk, hash_of, shrink};
use crate::workbench::explore::signature::{NEVER_SERVED, of_failure};
use crate::workbench::explore::{FoundFailure, explained, first_difference, signature};
use crate::workbench::interrupt;
use crate::workbench::verdict::Results;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// Maximum recovery phase while the test of a program is reduced. The test for the report has the full phase.
const RECOVERY_MAX: Duration = Duration::from_secs(1);

/// Maximum number of seeds for each plan in virtual time. A test of a program takes far longer than a simulated one.
const SIMULATED_SEEDS_MAX: u64 = 100;
const PROGRAM_SEEDS_MAX: u64 = 3;

/// Maximum runs of each reduced test in real time, until one fails.
const REAL_TIME_ATTEMPTS: usize = 3;

/// Time for the examination of a smaller test that has failed again, if the reduction has left less.
const EXAMINATION_MAX: RealDuration = RealDuration::from_secs(5);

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
    Reduced {
        run: Box<Run>,
        shrunk: Box<Shrunk>,
        took: RealDuration,
        unconfirmed: Option<Unconfirmed>,
        /// Whether a still smaller plan has not failed again.
        is_fallback: bool,
    },
    /// The smaller plan passes with a long recovery, so it does not show the bug. This is a run of the whole plan.
    OnlySlow(Box<Run>),
    /// The test did not fail again.
    NotRepeated,
    /// A signal has ended the reduction. This is the smallest plan so far, which has not run again.
    Interrupted(Box<Plan>),
}

/// Why a reduced test may not show the bug.
#[derive(Clone, Copy)]
pub(crate) enum Unconfirmed {
    /// A program in virtual time has sent other messages in a second run.
    NotRepeatable,
    /// The time ended during the runs with a long recovery, or before a second run had ended.
    NotExamined,
}

/// Reduces a failed test. The run in the result has a journal, for its report.
pub(crate) fn reduce(
    runner: &Runner<'_>,
    failure: &FoundFailure,
    limits: ReductionLimits,
) -> io::Result<Reduction> {
    let reducer = Reducer { runner, failure, limits, started: Instant::now() };
    let reduction = reducer.reduce()?;
    if matches!(reduction, Reduction::NotRepeated) && runner.sharing.has_copies() {
        // The copies may have caused the failure of the smaller test.
        runner.sharing.end_copies();
        return reducer.reduce();
    }
    Ok(reduction)
}

struct Reducer<'a> {
    runner: &'a Runner<'a>,
    failure: &'a FoundFailure,
    limits: ReductionLimits,
    started: Instant,
}

impl Reducer<'_> {
    fn is_before(&self, time: RealDuration) -> bool {
        self.started.elapsed() < time && !self.runner.is_stopped()
    }

    fn reduce(&self) -> io::Result<Reduction> {
        let Self { runner, failure, .. } = *self;
        let (mut candidates, attempts) = if runner.driver().is_virtual() {
            (vec![self.shrink()], 1)
        } else {
            (self.shrink_in_real_time(), REAL_TIME_ATTEMPTS)
        };
        for Shrunk { plan, .. } in &mut candidates {
            plan.origin.was_emptied =
                plan.operations.as_ref().is_some_and(Vec::is_empty) && !plan.origin.is_from_search();
            plan.origin.was_data_race = failure.signature == of_failure(&FailureKind::DataRace);
        }
        let took = self.started.elapsed();
        runner.check_stopped()?;

        let smallest = Box::new(candidates[0].plan.clone());
        let failed = candidates.into_iter().find_map(|shrunk| {
            let mut runs = (0..attempts).map(|_| runner.run_for_report(with_journal(&shrunk.plan), &|| true));
            Some((runs.find(|run| fails_with(run, &failure.signature))?, Box::new(shrunk)))
        });
        let deadline = self.limits.time.max(self.started.elapsed() + EXAMINATION_MAX);
        let has_time = &|| self.is_before(deadline);
        let reduction = match failed {
            None => Reduction::NotRepeated,
            Some((run, _)) if run_with_long_recovery(runner, &run, has_time).is_some() => {
                Reduction::OnlySlow(Box::new(runner.run_for_report(with_journal(&failure.plan), &|| true)))
            }
            Some((mut run, shrunk)) => {
                let is_fallback = hash_of(&shrunk.plan) != hash_of(&smallest);
                let repeats = runner
                    .driver()
                    .is_virtual()
                    .then(|| self.repeats(&shrunk.plan, &run, has_time))
                    .flatten();
                if repeats == Some(true) {
                    experiment::explain(runner, &with_journal(&shrunk.plan), &mut run, has_time);
                }
                let unconfirmed = match (runner.driver(), repeats) {
                    (Driver::Traced, Some(false)) => Some(Unconfirmed::NotRepeatable),
                    (Driver::Traced, None) => Some(Unconfirmed::NotExamined),
                    _ => None,
                };
                Reduction::Reduced { run: Box::new(run), shrunk, took, unconfirmed, is_fallback }
            }
        };
        runner.check_stopped()?;
        Ok(if interrupt::signal().is_some() { Reduction::Interrupted(smallest) } else { reduction })
    }

    /// Whether a second run of a plan gives the same test; `None` if the time ends first.
    ///
    /// A run of copies is quicker, but can differ by itself.
    fn repeats(&self, plan: &Plan, first: &Run, has_time: &dyn Fn() -> bool) -> Option<bool> {
        let is_same = |second: &Run| first_difference(&first.world, &second.world).is_none();
        if self.runner.can_copy(&plan.settings)
            && is_same(&self.runner.run_while(with_journal(plan), has_time)?)
        {
            return Some(true);
        }
        let second = self.runner.run_for_report(with_journal(plan), has_time);
        (!second.world.is_abandoned()).then(|| is_same(&second))
    }

    /// Most of a small test of a program is the start of its nodes and the recovery. So this tries to save both first.
    fn shrink(&self) -> Shrunk {
        let plan = &self.failure.plan;
        let mut forms = Vec::from_iter(self.with_shared_start(plan));
        forms.push(plan.clone());

        let quick = forms.iter().find_map(|form| self.shrink_with_short_recovery(form));
        let quick_tries = quick.as_ref().map_or(0, |quick| quick.tries);
        // The work so far depends on this test, so it has no time limit.
        let holds = |quick: &Shrunk| self.fails_while(&quick.plan, &|| true) || self.runner.is_stopped();
        let mut shrunk = match quick.filter(holds) {
            Some(quick) if quick.is_minimal => return quick,
            Some(quick) => self.shrink_from(quick.plan, Vec::new(), self.limits.time),
            None => {
                let failing = |form: Plan| Some((self.hints_if_failing(&form, self.limits.time)?, form));
                let found = forms.into_iter().find_map(failing);
                let (hints, form) = found.unwrap_or_else(|| (Vec::new(), plan.clone()));
                self.shrink_from(form, hints, self.limits.time)
            }
        };
        shrunk.tries += quick_tries;
        shrunk
    }

    /// Returns the reduced plan, and then the larger ones from which it comes. They take its place if it does not fail again.
    fn shrink_in_real_time(&self) -> Vec<Shrunk> {
        let FoundFailure { plan, hints, .. } = self.failure;
        let (time, recovery) = (self.limits.time, plan.settings.recovery);
        let has_time = || self.is_before(time);
        let fails = |plan: &Plan| has_time() && self.fails_while(plan, &has_time);
        let with_short_recovery = |plan: &Plan| with_recovery(plan, recovery.min(RECOVERY_MAX));
        let mut seen = BTreeSet::new();
        let hints =
            hints.iter().filter(|hint| !self.has_fixed_nodes() || hint.settings.nodes == plan.settings.nodes);
        let hints: Vec<_> = hints.filter(|hint| seen.insert(hash_of(hint))).cloned().collect();

        let wide = hints.iter().filter_map(widened).map(|wide| with_short_recovery(&wide)).find(fails);
        let short = with_short_recovery(plan);
        let reduced = match &wide {
            Some(wide) => self.shrink_with_times(wide.clone(), Vec::new(), time, true),
            None if recovery <= RECOVERY_MAX || fails(&short) => {
                self.shrink_from(short, hints.iter().map(with_short_recovery).collect(), time)
            }
            None => self.shrink_from(plan.clone(), hints, time),
        };

        let tries = reduced.tries;
        let larger =
            wide.into_iter().chain([plan.clone()]).map(|plan| Shrunk { plan, tries, is_minimal: false });
        let mut candidates: Vec<_> = [reduced].into_iter().chain(larger).collect();
        for candidate in &mut candidates {
            candidate.plan.settings.recovery = recovery;
        }
        candidates.dedup_by_key(|candidate| hash_of(&candidate.plan));
        candidates
    }

    /// Returns the plan with a start seed, if it has none and the program can be copied.
    fn with_shared_start(&self, plan: &Plan) -> Option<Plan> {
        let mut shared = plan.clone();
        shared.settings.search.start_seed = Some(start_seed_of_group(plan.settings.seed));
        (self.runner.sharing.has_copies() && plan.settings.search.start_seed.is_none()).then_some(shared)
    }

    /// Reduces a plan with a short recovery, if it fails so. The result has the full recovery, with which it may pass.
    fn shrink_with_short_recovery(&self, plan: &Plan) -> Option<Shrunk> {
        let recovery = plan.settings.recovery;
        if !self.runner.driver().has_processes() || recovery <= RECOVERY_MAX {
            return None;
        }

        // A slow node can lose values only because of the short recovery, and then half of the time is left to begin
        // again.
        let time = self.limits.time / 2;
        let short = with_recovery(plan, RECOVERY_MAX);
        let hints = self.hints_if_failing(&short, time)?;
        let mut shrunk = self.shrink_from(short, hints, time);
        shrunk.plan.settings.recovery = recovery;
        Some(shrunk)
    }

    /// Reduces a plan until this time since the beginning of the reduction.
    fn shrink_from(&self, plan: Plan, hints: Vec<Plan>, time: RealDuration) -> Shrunk {
        self.shrink_with_times(plan, hints, time, false)
    }

    /// A mended node can still need peers to serve a request.
    fn has_fixed_nodes(&self) -> bool {
        self.limits.keeps_nodes || self.failure.signature == NEVER_SERVED
    }

    fn shrink_with_times(
        &self,
        plan: Plan,
        hints: Vec<Plan>,
        time: RealDuration,
        keeps_times: bool,
    ) -> Shrunk {
        let (seeds, jobs) = match self.runner.driver() {
            Driver::Simulated => (SIMULATED_SEEDS_MAX, self.limits.jobs),
            Driver::Traced => (PROGRAM_SEEDS_MAX, self.limits.jobs),
            // Each plan runs twice at once.
            Driver::RealTime => (1, self.limits.jobs.div_ceil(2)),
        };
        let skips_passed = self.runner.driver() == Driver::Traced;
        let options =
            Options { seeds, has_fixed_nodes: self.has_fixed_nodes(), skips_passed, keeps_times, hints };
        let has_time = || self.is_before(time);
        let still_fails = |plan: &Plan| self.fails_while(plan, &has_time);
        let mut shrunk = with_threads(jobs, &still_fails, &has_time, |trials| shrink(plan, options, trials));
        // The last test may have been abandoned, and then proves nothing.
        shrunk.is_minimal &= has_time();
        shrunk
    }

    /// Whether a plan fails in the wanted way before `has_time` is `false`.
    fn fails_while(&self, plan: &Plan, has_time: &(dyn Fn() -> bool + Sync)) -> bool {
        let signature = &self.failure.signature;
        if !self.runner.driver().is_virtual() {
            let run = || self.runner.run_while(plan.clone(), has_time);
            return is_true_in_two_of_three(|| run().is_some_and(|run| fails_with(&run, signature)));
        }

        let Some(run) = self.runner.run_while(plan.clone(), has_time) else { return false };
        if fails_with(&run, signature) {
            return true;
        }
        // A short recovery can cause another failure, which hides the wanted one.
        let recovery = self.failure.plan.settings.recovery;
        run.results.verdict == Verdict::Invalid
            && plan.settings.recovery < recovery
            && self.fails_while(&with_recovery(plan, recovery), has_time)
    }

    /// Returns the [`suggested_plans`] of a plan that fails in virtual time.
    fn hints_if_failing(&self, plan: &Plan, time: RealDuration) -> Option<Vec<Plan>> {
        let has_time = || self.is_before(time);
        if !has_time() {
            return None;
        }

        // The explanation needs a journal.
        let run = self.runner.run_while(with_journal(plan), &has_time);
        let Run { world, results, .. } = run.filter(|run| fails_with(run, &self.failure.signature))?;
        let mut hints = suggested_plans(&world, &results);
        for hint in &mut hints {
            hint.settings.journal_size = plan.settings.journal_size;
        }
        Some(hints)
    }
}

/// Returns the smaller plans that the explanation and the time of a failure suggest, the smallest first.
pub(super) fn suggested_plans(world: &World, results: &Results) -> Vec<Plan> {
    [explained(world, results), until_failure(world, results)].concat()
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

fn with_recovery(plan: &Plan, recovery: Duration) -> Plan {
    let mut plan = plan.clone();
    plan.settings.recovery = recovery;
    plan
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
