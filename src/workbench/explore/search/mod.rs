//! The search of `messenger explore`: runs seeds on several threads, and reduces the tests that fail.
//!
//! It returns values and prints nothing. An [`Observer`] writes the reports and shows the progress.

mod choose;
mod copy_check;
mod coverage;
mod experiment;
mod failures;
mod findings;
mod first_run;
mod lengthen;
mod recovery;
mod reduce;
mod references;
mod replay;
mod runner;
mod saved;
mod seeds;
mod shard;
mod short;
mod starts;
#[cfg(test)]
mod tests;
mod time_scale;
mod unknown;

use std::cell::Cell;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};
use std::{io, iter, thread};

pub(crate) use self::choose::Measurement;
pub(crate) use self::coverage::{Coverage, IdleNetwork};
pub(crate) use self::failures::{DIFFERENCE, FailureGroup, Failures};
pub(crate) use self::findings::{Findings, Sometimes};
pub(crate) use self::first_run::{DataFolder, FirstRun, PREPARATION_SEED, observe};
pub(crate) use self::recovery::LONG_RECOVERY;
use self::recovery::run_with_long_recovery;
pub(crate) use self::reduce::{Reduction, ReductionLimits, Unconfirmed, reduce};
pub(crate) use self::references::References;
pub(crate) use self::replay::{NOT_REPEATED, Replay};
use self::runner::Start;
pub(crate) use self::runner::{Run, Runner};
pub(crate) use self::saved::{fits, is_within_rules, run_saved};
pub(crate) use self::seeds::{NOTHING_DRAWN, Seeds, default_faults, nodes_in_faults};
pub(crate) use self::shard::Shard;
pub(crate) use self::short::short_failure;
use self::starts::COPY_DIFFERS;
pub(crate) use self::time_scale::Waits;
pub(crate) use self::unknown::{UnknownGroup, UnknownSeeds};
use super::shrink::trials::join_all;
use super::{FoundFailure, Swarm, Tried, difference, first_difference};
use crate::workbench::checker::Verdict;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::journal::Logging;
use crate::workbench::verdict::decision::Decision;
use crate::workbench::verdict::gap::Gaps;
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::verdict::tally::Tally;
use crate::workbench::workload::properties;
use crate::workbench::world::plan::Plan;

/// Maximum reports for each kind of failure if the search goes on after a failure. Most seeds of a night can fail.
const REPORTS_MAX: usize = 10;

/// Which seeds a search runs, and when it ends.
#[derive(Clone, Copy)]
#[allow(clippy::struct_excessive_bools, reason = "they are options")]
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
    /// Whether tests may use copies of a started program.
    pub(crate) shares_starts: bool,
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
    /// The verdict with the gaps of the seed.
    pub(crate) verdict: Verdict,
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
    /// The nodes of a seed send without end.
    Endless { seed: u64, summary: Option<S> },
}

/// Runs the seeds, and adds each to `findings`, which stay valid after an error.
///
/// A signal ends the search without an error. The seeds that it interrupts get a report, but are not counted.
/// `failed` is a test before the first seed. It becomes a gap, unless a seed shows a fault too.
pub(crate) fn search<O: Observer>(
    runner: &Runner<'_>,
    seeds: &Seeds,
    mut failed: Option<Run>,
    options: Options,
    observer: &O,
    findings: &mut Findings,
) -> io::Result<Vec<Found<O::Summary>>> {
    let started = Instant::now();
    if runner.driver() == Driver::Traced && options.shares_starts {
        failed = failed.or(copy_check::check(runner, &seeds.swarm, options.first_seed));
    }
    let state = Mutex::new(State { findings, found: Vec::new(), next: 0, reported: Gaps::default() });
    let search = Search { runner, seeds, options, observer, started, state };
    thread::scope(|scope| {
        let others: Vec<_> = (1..options.jobs).map(|_| scope.spawn(|| search.run_seeds())).collect();
        // This thread runs seeds too, to reuse the nodes that `copy_check` has started on it: only the
        // thread that traces a process can copy it.
        search.run_seeds();
        join_all(others);
    });
    runner.check_stopped()?;

    let State { findings, mut found, .. } = search.state.into_inner().expect("no thread panicked");
    if let Some(run) = failed.filter(|_| findings.verdict() == Verdict::Valid && findings.seeds > 0) {
        let (references, _) = observer.write_report(&run);
        findings.tally.gaps.add(first_run::gap(&run, references.report.as_deref()));
    }
    if !options.keeps_going {
        // Other threads can have found more before they saw the first failure.
        found.sort_by_key(|found| matches!(found, Found::Endless { .. }));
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
    state: Mutex<State<'a, O::Summary>>,
}

struct State<'a, S> {
    findings: &'a mut Findings,
    found: Vec<Found<S>>,
    /// The index in the shard of the first seed that no thread has taken.
    next: u64,
    /// The gaps for which a seed has got a report.
    reported: Gaps,
}

impl<S> State<'_, S> {
    fn has_failed(&self) -> bool {
        self.findings.failures.count() > 0 || !self.found.is_empty()
    }
}

impl<'a, O: Observer> Search<'a, O> {
    fn state(&self) -> MutexGuard<'_, State<'a, O::Summary>> {
        self.state.lock().expect("no thread panicked")
    }

    /// Takes the indices of the next seeds: those that share a start, but at most a thread's part of all seeds.
    fn take_indices(&self) -> Range<u64> {
        let Options { first_seed, shard, seeds_max, jobs, .. } = self.options;
        let next = &mut self.state().next;
        let in_group = self.runner.sharing.rest_of_group(shard.seed(first_seed, *next)).div_ceil(shard.parts);
        let first = *next;
        *next += in_group.min(seeds_max.div_ceil(jobs as u64));
        first..*next
    }

    /// Returns the seed with this index in the shard; `None` if the search is over.
    fn seed(&self, index: u64) -> Option<u64> {
        let Options { first_seed, shard, seeds_max, time_max, keeps_going, .. } = self.options;
        let has_failed = self.state().has_failed();
        if (has_failed && !keeps_going)
            || self.runner.is_stopped()
            || self.state().findings.unknown.ends_search()
        {
            return None;
        }

        // A search without a test has no result, so the first seed runs in any case.
        let is_late = index > 0 && time_max.is_some_and(|time| self.started.elapsed() >= time);
        if index >= seeds_max || is_late { None } else { Some(shard.seed(first_seed, index)) }
    }

    fn plan(&self, seed: u64) -> Plan {
        let is_traced = self.runner.driver() == Driver::Traced;
        // Only traced processes can be copied, so that several seeds share one start.
        self.seeds.plan(seed, if is_traced { self.runner.sharing.start_seed(seed) } else { None })
    }

    fn run_seeds(&self) {
        let indices = iter::repeat_with(|| self.take_indices()).flatten();
        for seed in indices.map_while(|index| self.seed(index)) {
            self.run_seed(seed);
        }
    }

    fn run_seed(&self, seed: u64) {
        let plan = self.plan(seed);
        let is_shared = plan.settings.search.start_seed == Some(starts::start_seed_of_group(seed));
        let difference = if self.options.checks_determinism { self.difference(&plan) } else { None };
        let mut run = self.run_confirmed(&plan);
        self.runner.report_if_interrupted(&run);
        let recovered = run_with_long_recovery(self.runner, &run, &|| !self.runner.is_stopped());
        if self.runner.is_stopped() || run.world.is_abandoned() {
            return;
        }
        // A test that uses the machine's sockets or files ends the groups (`Sharing::note_reach`), so
        // `self.plan` then returns another start seed. If that was another seed's test, it can have
        // disturbed this one, which runs again. Groups never resume, so this recurses at most once.
        let has_stale_start = self.plan(seed).settings.search.start_seed != plan.settings.search.start_seed;
        if has_stale_start && self.runner.sharing.is_disturbed(seed) {
            return self.run_seed(seed);
        }

        if let Some(recovered) = recovered {
            self.state().findings.add_slow_seed(run.world.settings());
            run = recovered;
        }
        // Only the journal shows the failed calls of a request.
        if run.results.gaps.iter().any(|gap| matches!(gap.kind(), GapKind::Stopped | GapKind::UnclearFailure))
        {
            let settings = run.world.settings().clone();
            run = self.runner.simulate_for_report(Plan { settings, ..plan.clone() }).unwrap_or(run);
        }
        self.state().findings.shared_starts += u64::from(is_shared);
        self.state().findings.tally.gaps.extend(Gaps::of_settings(&plan));
        self.record(&plan, &run, difference);
    }

    /// Runs a test, with copies of started nodes if seeds share their starts.
    ///
    /// Copies can differ from new starts. So a failed or sampled test of copies runs again with new starts,
    /// and the second run counts.
    fn run_confirmed(&self, plan: &Plan) -> Run {
        if self.runner.driver() == Driver::RealTime {
            // The reduction would wait for the slowest seed.
            let is_needed = || self.options.keeps_going || !self.state().has_failed();
            return self.runner.run_anew_while(plan.clone(), &is_needed);
        }
        if !self.runner.sharing.has_groups() {
            return self.runner.run_anew(plan.clone());
        }

        let run = self.runner.run(plan.clone());
        let has_failed = run.results.verdict == Verdict::Invalid || run.results.failure.is_some();
        // A test that has changed the machine is not repeated: the second run would find the files of the
        // first. The reduction still repeats a failure with new starts.
        let can_repeat = run.has_copies() && !run.world.waits().reaches_machine && !self.runner.is_stopped();
        if !can_repeat || !(has_failed || starts::is_sampled(plan.settings.seed)) {
            return run;
        }
        let anew = self.runner.run_anew(plan.clone());
        if !anew.world.is_abandoned() && first_difference(&run.world, &anew.world).is_some() {
            self.runner.end_copies(COPY_DIFFERS);
        }
        anew
    }

    /// Returns the first difference between two runs of a test, unless only copies cause it.
    fn difference(&self, plan: &Plan) -> Option<String> {
        let swarm = Swarm { workload: plan.workload, fixed: plan.settings.clone(), drawn: NOTHING_DRAWN };
        let compare = |second: Start| {
            // The first run has new starts, and the next one starts as `second` specifies.
            let start = Cell::new(Start::New);
            difference(&swarm, plan.settings.seed, |world| self.runner.drive(world, start.replace(second)))
        };
        if self.runner.can_copy(&plan.settings) {
            // Equal runs end the check. A difference can come from the copy, so two new starts must confirm it.
            compare(Start::Copied)?;
            self.runner.end_copies(COPY_DIFFERS);
        }
        compare(Start::New)
    }

    /// Adds a seed to the findings, with its report if it needs one.
    fn record(&self, plan: &Plan, run: &Run, difference: Option<String>) {
        let mut tried = Tried::of(&run.world, &run.results);
        if let Some(failure) = tried.failure.as_mut().filter(|_| self.runner.driver() == Driver::RealTime) {
            // Each hint costs seconds here, so the most probable one is first.
            failure.hints.extend(super::with_first_cause(&run.world, &run.results));
            failure.hints.extend(reduce::suggested_plans(&run.world, &run.results));
        }
        let seed = tried.seed;
        let signature = tried.failure.as_ref().map(|failure| failure.signature.clone());
        let kind = if difference.is_some() { Some(DIFFERENCE.to_owned()) } else { signature };

        // The report is written without the lock, so the rank that decides on it is reserved first.
        let rank = kind.as_deref().and_then(|kind| self.state().findings.failures.add(kind, seed));
        let is_new_unknown = self.state().findings.unknown.add(&run.world, &run.results);
        let gaps = self.new_gaps(run);
        let needs_report =
            is_new_unknown || !gaps.is_empty() || (tried.failure.is_some() && self.reports_failure(rank));
        let (references, summary) = needs_report.then(|| self.report(run)).unzip();
        let references = references.unwrap_or_default();
        let shown = Tally::shown_by(&run.world, &run.results, plan);

        let mut state = self.state();
        let is_endless = gaps.iter().any(|gap| gap.kind() == GapKind::Endless);
        state
            .findings
            .tally
            .gaps
            .extend(gaps.iter().map(|gap| gap.in_seed(seed, references.report.as_deref())));
        state.findings.add_seed(&tried, shown);
        if properties(plan.workload).has_unknown_kinds {
            state.findings.add_requests(run.world.history());
        }
        state.findings.add_outside_peers(run.world.waits().outside_peers.iter().cloned());
        state.findings.crossing =
            state.findings.crossing.take().or_else(|| run.world.waits().crossing.clone());
        if is_new_unknown {
            let latency =
                if self.seeds.swarm.drawn.latency { tried.settings.latency.describe_drawn() } else { None };
            state.findings.unknown.describe(seed, references.clone(), latency);
        }
        // The first seed of a kind of failure stands for all later ones.
        let is_new_failure = rank == Some(1);
        if is_new_failure && let Some(kind) = &kind {
            state.findings.failures.set_references(kind, references.clone());
        }

        let ended = EndedSeed {
            tried: &tried,
            verdict: Decision::of(tried.verdict, &run.results.gaps).verdict(),
            difference: difference.as_deref(),
            references: &references,
            is_new_failure,
        };
        self.observer.on_seed(&ended, state.findings).unwrap_or_else(|error| self.runner.stop(error));
        if is_new_failure {
            state.found.extend(Found::new(tried, difference, summary));
        } else if is_endless {
            state.found.push(Found::Endless { seed, summary });
        }
    }

    /// Returns the gaps of a test whose kind no earlier seed had. After a failure, they need no report.
    fn new_gaps(&self, Run { world, results, .. }: &Run) -> Gaps {
        let mut gaps = Gaps::default();
        gaps.extend(
            results.endless_gap(world.settings().seed).into_iter().chain(results.gaps.iter().cloned()),
        );
        let mut state = self.state();
        gaps.retain(|gap| !state.reported.contains(gap) && state.findings.failures.count() == 0);
        state.reported.extend(gaps.clone());
        gaps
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

        let mut plan = self.plan(settings.seed);
        plan.settings = settings.clone();
        self.observer.write_report(self.runner.simulate_for_report(plan).as_ref().unwrap_or(run))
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
