//! Runs the candidates for a smaller plan, one after the other or on several threads.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use crate::workbench::world::plan::Plan;

/// Plans in the order of preference. An iterator makes each plan only when it is needed.
pub(crate) type Candidates<'a> = dyn Iterator<Item = Plan> + Send + 'a;

/// A way to run candidates.
pub(crate) trait Trials {
    /// Runs candidates until one fails in the wanted way, or the time is over.
    fn run(&mut self, candidates: &mut Candidates<'_>) -> Round;
}

/// The result of [`Trials::run`].
#[derive(Default)]
pub(crate) struct Round {
    /// The first candidate that failed, with its index.
    pub(crate) failed: Option<(usize, Plan)>,
    /// Number of tests that were run.
    pub(crate) tries: usize,
    /// Whether a candidate was not run because the time was over.
    pub(crate) is_late: bool,
}

/// Runs candidates on the calling thread.
pub(super) struct OneThread<'a> {
    pub(super) still_fails: &'a mut dyn FnMut(&Plan) -> bool,
    pub(super) has_time: &'a mut dyn FnMut() -> bool,
}

impl Trials for OneThread<'_> {
    fn run(&mut self, candidates: &mut Candidates<'_>) -> Round {
        let mut round = Round::default();
        for (index, plan) in candidates.enumerate() {
            if !(self.has_time)() {
                round.is_late = true;
                break;
            }

            round.tries += 1;
            if (self.still_fails)(&plan) {
                round.failed = Some((index, plan));
                break;
            }
        }
        round
    }
}

/// Runs candidates on several threads.
///
/// The threads take the candidates in their order and complete each one. So the first that fails is the same for any
/// number and speed of threads.
pub(crate) struct Parallel<'a> {
    pub(crate) jobs: usize,
    pub(crate) still_fails: &'a (dyn Fn(&Plan) -> bool + Sync),
    pub(crate) has_time: &'a (dyn Fn() -> bool + Sync),
}

impl Trials for Parallel<'_> {
    fn run(&mut self, candidates: &mut Candidates<'_>) -> Round {
        let queue = Mutex::new(candidates.enumerate());
        let has_failed = AtomicBool::new(false);
        let is_late = AtomicBool::new(false);
        let tries = AtomicUsize::new(0);

        let next = || {
            let mut queue = queue.lock().expect("no thread panicked");
            let candidate = queue.next().filter(|_| !has_failed.load(Ordering::Relaxed))?;
            if !(self.has_time)() {
                is_late.store(true, Ordering::Relaxed);
                return None;
            }
            tries.fetch_add(1, Ordering::Relaxed);
            Some(candidate)
        };
        let job = || {
            let failed = std::iter::from_fn(next).find(|(_, plan)| (self.still_fails)(plan))?;
            has_failed.store(true, Ordering::Relaxed);
            Some(failed)
        };

        let failed = thread::scope(|scope| {
            let jobs: Vec<_> = (0..self.jobs).map(|_| scope.spawn(job)).collect();
            let failed = jobs.into_iter().filter_map(|job| job.join().expect("a test does not panic"));
            failed.min_by_key(|(index, _)| *index)
        });
        Round { failed, tries: tries.into_inner(), is_late: is_late.into_inner() }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;
    use crate::workbench::environment::settings::Settings;
    use crate::workbench::workload::echo::Echo;

    #[test]
    fn the_first_candidate_that_fails_is_chosen_if_later_ones_fail_too() {
        let plan = |seed| Plan {
            workload: &Echo,
            settings: Settings { seed, ..Settings::default() },
            operations: None,
        };
        // Each of the threads has a failing candidate before any of them ends.
        let barrier = Barrier::new(3);
        let still_fails = |plan: &Plan| {
            let fails = plan.settings.seed >= 4;
            if fails {
                barrier.wait();
            }
            fails
        };

        for _ in 0..20 {
            let mut trials = Parallel { jobs: 3, still_fails: &still_fails, has_time: &|| true };
            let round = trials.run(&mut (0..100).map(plan));
            assert_eq!((round.failed.unwrap().0, round.tries), (4, 7));
        }
    }
}
