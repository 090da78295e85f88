//! Chooses the plan that a search saves, and measures how often it fails.
//!
//! A reduction keeps any plan that fails with one seed. An edit of the node changes its random numbers as another seed
//! does, so the saved plan has to fail with other seeds too.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::lengthen::with_long_faults;
use super::runner::Runner;
use crate::workbench::checker::stats::Availability;
use crate::workbench::explore::shrink::trials::with_threads;
use crate::workbench::explore::{FoundFailure, signature};
use crate::workbench::verdict::effects::idle_kinds;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;
use crate::workbench::world::seed_counts::{SeedCounts, rate};

/// Seeds that run between two comparisons of the plans. The number of threads does not change the choice.
const ROUND_SEEDS: u32 = 4;

/// A plan is measured well enough after this many failures.
const FAILURES_ENOUGH: u32 = 12;

/// Maximum seeds for one plan.
const TRIED_MAX: u32 = 100;

/// The start of a node costs about as much as this many messages.
const START_MESSAGES: u64 = 50;

/// A plan with long faults wins unless another one is this much better, because it also suits other timers.
const LONG_FAULTS_WEIGHT: f64 = 1.5;

/// The tests that measure a failure.
pub(crate) struct Measurement<'a> {
    runner: &'a Runner<'a>,
    failure: &'a FoundFailure,
    jobs: usize,
    started: Instant,
    time: Duration,
}

/// The plan to save.
pub(crate) struct Choice {
    pub(crate) plan: Plan,
    /// Whether the time limit or a signal has left faults short, although the failure needs no chance.
    pub(crate) has_short_faults: bool,
}

/// A plan, and its results with other seeds.
struct Candidate {
    plan: Plan,
    weight: f64,
    tried: u32,
    failed: u32,
    /// The work of all its tests. Unlike their time, it is the same on each machine.
    messages: u64,
}

impl<'a> Measurement<'a> {
    /// All tests end after `time`, at a signal, or at an error that stops the runner.
    pub(crate) fn new(
        runner: &'a Runner<'a>,
        failure: &'a FoundFailure,
        jobs: usize,
        time: Duration,
    ) -> Self {
        Self { runner, failure, jobs, started: Instant::now(), time }
    }

    /// Sets the seeds of a reduced plan that is not saved.
    pub(crate) fn set_seeds(&self, reduced: &mut Plan) {
        if self.can_vary(reduced) {
            let mut candidates = [Candidate::new(reduced.clone(), 1.0)];
            self.compare(&mut candidates);
            if candidates[0].tried > 0 {
                reduced.seed_counts = candidates[0].seed_counts();
            }
        }
    }

    /// Chooses among the reduced plan, that plan with long faults, and the whole test. Also sets the seeds of `reduced`.
    ///
    /// `world` is the test of `reduced`.
    pub(crate) fn choose(&self, reduced: &mut Plan, world: &World) -> Choice {
        let small = self.without_idle_faults(reduced, world).unwrap_or_else(|| reduced.clone());
        if !self.can_vary(&small) {
            return Choice { plan: small, has_short_faults: false };
        }

        // A failure that needs chance needs most of the time for its seeds. Any other one needs it for its timers.
        let mut smallest = Candidate::new(small.clone(), 1.0);
        self.run_round(&mut smallest, &|| self.is_before(0.25));
        let is_certain = smallest.has_always_failed();
        let has_time = || self.is_before(if is_certain { 0.9 } else { 0.3 });
        let long = with_long_faults(self.runner, &small, &self.failure.signature, &has_time);
        let has_short_faults = is_certain && !small.settings.planned_faults.is_empty() && !has_time();

        let mut candidates = vec![smallest];
        if !is_same_test(&long, &small) {
            candidates.push(Candidate::new(long, LONG_FAULTS_WEIGHT));
        }
        let mut best = candidates.len() - 1;
        while is_certain && candidates[best].has_always_failed() && self.needs_round(&candidates[best]) {
            self.run_round(&mut candidates[best], &|| self.is_before(1.0));
        }
        if candidates.iter().all(Candidate::has_always_failed) {
            // The longer faults can have taken all the time. They keep the order of events, so both plans count as one.
            let tried = candidates.iter().map(|candidate| candidate.tried).sum();
            (candidates[best].tried, candidates[best].failed) = (tried, tried);
        } else {
            if let Some(whole) = self.whole_test().filter(|whole| !is_same_test(whole, &small)) {
                candidates.push(Candidate::new(Plan { origin: small.origin.clone(), ..whole }, 1.0));
            }
            best = self.compare(&mut candidates);
        }

        reduced.seed_counts = candidates[0].seed_counts();
        let chosen = candidates.swap_remove(best);
        Choice { plan: Plan { seed_counts: chosen.seed_counts(), ..chosen.plan }, has_short_faults }
    }

    /// Returns the plan before its reduction, [without idle faults](Self::without_idle_faults).
    fn whole_test(&self) -> Option<Plan> {
        let plan = &self.failure.plan;
        self.without_idle_faults(plan, &self.runner.run_while(plan.clone(), &|| self.is_before(1.0))?.world)
    }

    /// Removes each kind of fault that had no effect in `world`, the test of the plan. After a fix, it would be a gap.
    ///
    /// Returns `None` if the plan then does not fail.
    fn without_idle_faults(&self, plan: &Plan, world: &World) -> Option<Plan> {
        let idle: Vec<_> = idle_kinds(world).collect();
        let mut plan = plan.clone();
        if idle.is_empty() {
            return Some(plan);
        }
        plan.settings.faults.retain(|fault| !idle.contains(fault));
        plan.settings.planned_faults.retain(|fault| !idle.contains(&fault.action.fault()));
        let run = self.runner.run_while(plan.clone(), &|| !self.runner.is_stopped())?;
        (signature(&run.results).as_ref() == Some(&self.failure.signature)).then_some(plan)
    }

    /// In real time, a test takes many seconds. With a required fraction of successes, a correct node can fail another test.
    fn can_vary(&self, plan: &Plan) -> bool {
        self.runner.driver().is_virtual() && !matches!(plan.settings.availability, Availability::AtLeast(_))
    }

    /// Whether less than this part of the time has passed.
    fn is_before(&self, part: f64) -> bool {
        self.started.elapsed() < self.time.mul_f64(part) && !self.runner.is_stopped()
    }

    fn needs_round(&self, candidate: &Candidate) -> bool {
        candidate.failed < FAILURES_ENOUGH && candidate.tried < TRIED_MAX && self.is_before(1.0)
    }

    /// Gives each round of seeds to the plan that seems best so far. Returns the index of the best one.
    fn compare(&self, candidates: &mut [Candidate]) -> usize {
        loop {
            let untried = candidates.iter().position(|candidate| candidate.tried == 0);
            let next = untried.unwrap_or_else(|| best_of(candidates, Candidate::score));
            if !self.needs_round(&candidates[next]) {
                // A plan that has never failed is worth further seeds, but loses against any that has.
                let has_failure = candidates.iter().any(|candidate| candidate.failed > 0);
                return best_of(candidates, |candidate| {
                    if has_failure && candidate.failed == 0 { 0.0 } else { candidate.score() }
                });
            }
            self.run_round(&mut candidates[next], &|| self.is_before(1.0));
        }
    }

    fn run_round(&self, candidate: &mut Candidate, has_time: &(dyn Fn() -> bool + Sync)) {
        let offsets = candidate.tried + 1..=candidate.tried + ROUND_SEEDS;
        let plans: Vec<_> = offsets.map(|offset| candidate.plan.with_later_seed(offset.into())).collect();
        let candidate = Mutex::new(candidate);
        let count = |plan: &Plan| {
            if let Some(run) = self.runner.run_while(plan.clone(), has_time)
                && !self.runner.is_stopped()
            {
                let journal = run.world.journal();
                let mut candidate = candidate.lock().expect("no thread panicked");
                candidate.tried += 1;
                candidate.failed +=
                    u32::from(signature(&run.results).as_ref() == Some(&self.failure.signature));
                candidate.messages +=
                    journal.clients.sent + journal.servers.sent + START_MESSAGES * plan.settings.nodes as u64;
            }
            // No result ends the round.
            false
        };
        with_threads(self.jobs.min(plans.len()), &count, has_time, |trials| {
            trials.run(&mut plans.into_iter())
        });
    }
}

impl Candidate {
    const fn new(plan: Plan, weight: f64) -> Self {
        Self { plan, weight, tried: 0, failed: 0, messages: 0 }
    }

    const fn has_always_failed(&self) -> bool {
        self.failed == self.tried
    }

    fn seed_counts(&self) -> Option<SeedCounts> {
        let is_certain = self.has_always_failed() && self.tried >= ROUND_SEEDS;
        (!is_certain).then(|| SeedCounts::new(self.tried, self.failed))
    }

    /// The work counts less than the rate, because the number of seeds is limited.
    #[allow(clippy::cast_precision_loss, reason = "it is an estimate")]
    fn score(&self) -> f64 {
        if self.tried == 0 {
            return 0.0;
        }
        let work = self.messages as f64 / f64::from(self.tried);
        self.weight * rate(self.tried, self.failed) / work.sqrt()
    }
}

fn best_of(candidates: &[Candidate], score: impl Fn(&Candidate) -> f64) -> usize {
    let scores = candidates.iter().map(score).enumerate();
    scores.max_by(|(_, one), (_, other)| one.total_cmp(other)).map_or(0, |(index, _)| index)
}

fn is_same_test(one: &Plan, other: &Plan) -> bool {
    one.operations == other.operations
        && one.settings.planned_faults == other.settings.planned_faults
        && one.settings.time_limit == other.settings.time_limit
}
