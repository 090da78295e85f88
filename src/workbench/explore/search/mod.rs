//! The search of `messenger explore`: runs seeds on several threads, and reduces the tests that fail.
//!
//! It returns values and prints nothing. An [`Observer`] writes the reports and shows the progress.

mod coverage;
mod data_folder;
mod failures;
mod findings;
mod recovery;
mod reduce;
mod references;
mod runner;
mod seeds;
mod shard;
#[cfg(test)]
mod tests;
mod unknown;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};
use std::{io, thread};

pub(crate) use self::coverage::{Coverage, IdleNetwork};
pub(crate) use self::data_folder::DataFolder;
pub(crate) use self::failures::{DIFFERENCE, FailureGroup, Failures};
pub(crate) use self::findings::{Findings, Sometimes};
use self::recovery::run_with_long_recovery;
pub(crate) use self::recovery::{LONG_RECOVERY, SlowSeeds};
pub(crate) use self::reduce::{Reduction, ReductionLimits, reduce};
pub(crate) use self::references::References;
pub(crate) use self::runner::{Run, Runner};
pub(crate) use self::seeds::{NOTHING_DRAWN, Seeds, default_faults, nodes_in_faults};
pub(crate) use self::shard::Shard;
pub(crate) use self::unknown::{UnknownGroup, UnknownSeeds};
use super::{FoundFailure, Tried, difference};
use crate::workbench::environment::journal::Logging;
use crate::workbench::environment::settings::Settings;

/// Maximum reports for each kind of failure if the search goes on after a failure. Most seeds of a night can fail.
const REPORTS_MAX: usize = 10;

/// Which seeds a search runs, and when it ends.
#[derive(Clone, Copy)]
pub(crate) struct Options {
    pub(crate) first_seed: u64,
    pub(crate) shard: Shard,
    pub(crate) seeds_max: u64,
    /// No seed starts after this time, except the first.
    pub(crate) time_max: Option<Duration>,
    /// The number of threads.
    pub(crate) jobs: usize,
    /// Whether the search goes on after a failure.
    pub(crate) keeps_going: bool,
    /// Whether each seed runs twice, and fails if the runs differ.
    pub(crate) checks_determinism: bool,
    /// Whether failed seeds of simulated nodes get a report before they are reduced. Those of processes always do.
    pub(crate) reports_simulated_failures: bool,
}

/// Receives the results of a running search, on all its threads.
pub(crate) trait Observer: Sync {
    /// The text that shows a report to the user.
    type Summary: Send;

    /// Writes the report of a test. If that fails, there are no references, and the summary says why.
    fn write_report(&self, run: &Run) -> (References, Self::Summary);

    /// Handles a seed that has been added to `findings`. Other threads wait meanwhile. An error stops the search.
    fn on_seed(&self, seed: &EndedSeed<'_>, findings: &Findings) -> io::Result<()>;
}

/// A seed whose test has ended.
pub(crate) struct EndedSeed<'a> {
    pub(crate) tried: &'a Tried,
    /// The first difference between two runs of the seed.
    pub(crate) difference: Option<&'a str>,
    pub(crate) references: &'a References,
    /// Whether no earlier seed had this kind of failure.
    pub(crate) is_new_failure: bool,
}

/// The first seed of a kind of failure.
pub(crate) enum Found<S> {
    /// A failed test, with the summary of its report if it has one.
    Failure { failure: Box<FoundFailure>, summary: Option<S> },
    /// Two runs of a seed differ.
    Difference { seed: u64, difference: String },
}

/// Runs the seeds, and adds each to `findings`, which stay valid after an error. Returns the failures to reduce.
pub(crate) fn search<O: Observer>(
    runner: &Runner<'_>,
    seeds: &Seeds,
    options: Options,
    observer: &O,
    findings: &mut Findings,
) -> io::Result<Vec<Found<O::Summary>>> {
    let state = Mutex::new(State { findings, found: Vec::new() });
    let search =
        Search { runner, seeds, options, observer, started: Instant::now(), next: AtomicU64::new(0), state };
    thread::scope(|scope| {
        for _ in 0..options.jobs {
            scope.spawn(|| {
                while let Some(seed) = search.next_seed() {
                    search.run_seed(seed);
                }
            });
        }
    });
    runner.check_stopped()?;

    let mut found = search.state.into_inner().expect("no thread panicked").found;
    if !options.keeps_going {
        // Other threads can have found more before they saw the first failure.
        found.truncate(1);
    }
    Ok(found)
}

struct Search<'a, O: Observer> {
    runner: &'a Runner<'a>,
    seeds: &'a Seeds,
    options: Options,
    observer: &'a O,
    started: Instant,
    /// The index of the next seed in the shard.
    next: AtomicU64,
    state: Mutex<State<'a, O::Summary>>,
}

struct State<'a, S> {
    findings: &'a mut Findings,
    found: Vec<Found<S>>,
}

impl<'a, O: Observer> Search<'a, O> {
    fn state(&self) -> MutexGuard<'_, State<'a, O::Summary>> {
        self.state.lock().expect("no thread panicked")
    }

    /// Takes the next seed. Returns `None` if the search is over.
    fn next_seed(&self) -> Option<u64> {
        let Options { first_seed, shard, seeds_max, time_max, keeps_going, .. } = self.options;
        let has_failed = self.state().findings.failures.count() > 0;
        if (has_failed && !keeps_going) || self.runner.is_stopped() {
            return None;
        }

        // A search without a test has no result, so the first seed runs in any case.
        let index = self.next.fetch_add(1, Ordering::Relaxed);
        let is_late = index > 0 && time_max.is_some_and(|time| self.started.elapsed() >= time);
        (index < seeds_max && !is_late).then(|| shard.seed(first_seed, index))
    }

    fn run_seed(&self, seed: u64) {
        let compare = || difference(&self.seeds.swarm_of(seed), seed, |world| self.runner.drive(world));
        let difference = self.options.checks_determinism.then(compare).flatten();

        let mut run = self.runner.run(self.seeds.plan(seed));
        let recovered = run_with_long_recovery(self.runner, &run);
        if self.runner.is_stopped() {
            return;
        }
        if let Some(recovered) = recovered {
            self.state().findings.slow.add(run.world.settings());
            run = recovered;
        }
        self.record(&run, difference);
    }

    /// Adds a seed to the findings, with its report if it needs one.
    fn record(&self, run: &Run, difference: Option<String>) {
        let tried = Tried::of(&run.world, &run.results);
        let seed = tried.seed;
        let signature = tried.failure.as_ref().map(|failure| failure.signature.clone());
        let kind = if difference.is_some() { Some(DIFFERENCE.to_owned()) } else { signature };

        // The report is written without the lock, so the seed takes its place in its group first.
        let rank = kind.as_deref().and_then(|kind| self.state().findings.failures.add(kind, seed));
        let is_new_unknown = self.state().findings.unknown.add(&run.world, &run.results);
        let needs_report = is_new_unknown || (tried.failure.is_some() && self.reports_failure(rank));
        let (references, summary) = needs_report.then(|| self.report(run)).unzip();
        let references = references.unwrap_or_default();

        let mut state = self.state();
        state.findings.add_counts(&tried);
        if is_new_unknown {
            state.findings.unknown.set_references(seed, references.clone());
        }
        let new_kind = kind.filter(|_| rank == Some(1));
        if let Some(kind) = &new_kind {
            state.findings.failures.set_references(kind, references.clone());
        }

        let is_new_failure = new_kind.is_some();
        let ended = EndedSeed {
            tried: &tried,
            difference: difference.as_deref(),
            references: &references,
            is_new_failure,
        };
        self.observer.on_seed(&ended, state.findings).unwrap_or_else(|error| self.runner.stop(error));
        if is_new_failure {
            state.found.extend(Found::new(tried, difference, summary));
        }
    }

    /// Whether a failed seed gets a report. `rank` is 1 for the first seed of its kind of failure.
    fn reports_failure(&self, rank: Option<usize>) -> bool {
        // A program can keep files and may not fail again, so its first failure gets a report.
        let is_wanted = self.runner.driver().has_processes() || self.options.reports_simulated_failures;
        is_wanted && (!self.options.keeps_going || rank.is_some_and(|rank| rank <= REPORTS_MAX))
    }

    /// Writes the report of a test. A test without a journal runs again for it.
    fn report(&self, run: &Run) -> (References, O::Summary) {
        let settings = run.world.settings();
        if settings.journal_size > 0 {
            return self.observer.write_report(run);
        }

        let mut plan = self.seeds.plan(settings.seed);
        plan.settings = Settings { journal_size: Settings::default().journal_size, ..settings.clone() };
        self.observer.write_report(&self.runner.run(plan))
    }
}

impl<S> Found<S> {
    /// Returns `None` if the seed has not failed.
    fn new(tried: Tried, difference: Option<String>, summary: Option<S>) -> Option<Self> {
        if let Some(difference) = difference {
            return Some(Self::Difference { seed: tried.seed, difference });
        }

        let mut failure = Box::new(tried.failure?);
        // A reduction runs hundreds of tests, whose messages would flood the log.
        failure.plan.settings.logging = Logging { sent: false, received: false };
        Some(Self::Failure { failure, summary })
    }
}
