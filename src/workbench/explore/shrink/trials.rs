//! Runs the candidates for a smaller plan, one after the other or on several threads.

use std::panic::{self, AssertUnwindSafe};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, ScopedJoinHandle};

use crate::workbench::world::plan::Plan;

/// Plans in the order of preference. An iterator makes each plan only when it is needed.
pub type Candidates<'a> = dyn Iterator<Item = Plan> + 'a;

/// A way to run candidates.
pub trait Trials {
    /// Runs candidates until one fails in the wanted way, or the time is over.
    fn run(&mut self, candidates: &mut Candidates<'_>) -> Round;
}

/// The result of [`Trials::run`].
#[derive(Default)]
pub struct Round {
    /// The first candidate that failed, with its index.
    pub failed: Option<(usize, Plan)>,
    /// Number of tests that were run.
    pub tries: usize,
    /// Whether a candidate was not run because the time was over.
    pub is_late: bool,
}

/// Runs candidates on the calling thread.
pub struct OneThread<'a> {
    /// Runs a plan, and returns whether it fails in the wanted way.
    pub still_fails: &'a mut dyn FnMut(&Plan) -> bool,
    /// Returns `false` when the time is over.
    pub has_time: &'a mut dyn FnMut() -> bool,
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

/// Calls `reduce` with trials that run on this number of threads.
///
/// The threads last for all rounds, because each keeps the nodes that it has started.
pub(crate) fn with_threads<T>(
    jobs: usize,
    still_fails: &(dyn Fn(&Plan) -> bool + Sync),
    mut has_time: &dyn Fn() -> bool,
    reduce: impl FnOnce(&mut dyn Trials) -> T,
) -> T {
    if jobs == 1 {
        return reduce(&mut OneThread {
            still_fails: &mut |plan| still_fails(plan),
            has_time: &mut has_time,
        });
    }

    let (queue, queued) = channel();
    let queued = Mutex::new(queued);
    let next = || queued.lock().expect("no thread panicked").recv().ok();
    let (report, results) = channel();
    thread::scope(|scope| {
        let job = || {
            while let Some((index, plan)) = next() {
                let fails = panic::catch_unwind(AssertUnwindSafe(|| still_fails(&plan)));
                let _ = report.send(fails.map(|fails| fails.then_some((index, plan))));
            }
        };
        let threads = (0..jobs).map(|_| scope.spawn(job)).collect();
        // The threads end when the queue is dropped.
        let reduced = reduce(&mut Parallel { jobs, has_time, queue, results });
        join_all(threads);
        reduced
    })
}

/// Waits for threads. Unlike the end of a scope, this also waits until they have removed the nodes that they keep.
pub(crate) fn join_all(threads: Vec<ScopedJoinHandle<'_, ()>>) {
    for thread in threads {
        thread.join().unwrap_or_else(|panic| panic::resume_unwind(panic));
    }
}

/// Runs candidates on several threads.
///
/// The threads take the candidates in their order and complete each one. So the first that fails is the same for any
/// number and speed of threads.
struct Parallel<'a> {
    jobs: usize,
    has_time: &'a dyn Fn() -> bool,
    queue: Sender<(usize, Plan)>,
    /// For each candidate: the candidate if it has failed, or the panic of its test.
    results: Receiver<thread::Result<Option<(usize, Plan)>>>,
}

impl Trials for Parallel<'_> {
    fn run(&mut self, candidates: &mut Candidates<'_>) -> Round {
        let mut round = Round::default();
        let mut running = 0;
        for candidate in candidates.enumerate() {
            if running == self.jobs {
                self.await_result(&mut round);
                running -= 1;
            }
            if round.failed.is_some() {
                break;
            }
            if !(self.has_time)() {
                round.is_late = true;
                break;
            }

            self.queue.send(candidate).expect("the threads wait for candidates");
            round.tries += 1;
            running += 1;
        }

        for _ in 0..running {
            self.await_result(&mut round);
        }
        round
    }
}

impl Parallel<'_> {
    fn await_result(&self, round: &mut Round) {
        let result = self.results.recv().expect("each candidate has a result");
        let failed = result.unwrap_or_else(|panic| panic::resume_unwind(panic));
        round.failed = round.failed.take().into_iter().chain(failed).min_by_key(|(index, _)| *index);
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
        let plan = |seed| Plan::new(&Echo, Settings { seed, ..Settings::default() }, None);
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
            let round = with_threads(3, &still_fails, &|| true, |trials| trials.run(&mut (0..100).map(plan)));
            assert_eq!((round.failed.unwrap().0, round.tries), (4, 7));
        }
    }
}
