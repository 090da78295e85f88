//! Runs seeds on several threads: until one fails, or with `--keep-going` all of them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::Instant as Clock;
use std::{io, thread};

use serde_json::json;

use super::args::print_text;
use super::counts::sometimes_lines;
use super::coverage;
use super::failures::{DIFFERENCE, Findings};
use super::recovery::{SlowSeeds, run_with_long_recovery};
use super::references::References;
use super::seeds::Seeds;
use super::summary::{self, Stage};
use super::tested::{Run, Tested};
use crate::cli::progress::with_progress_lines;
use crate::cli::terminal::print;
use crate::cli::text::Text;
use crate::workbench::environment::journal::Logging;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::{FoundFailure, Tried, difference};
use crate::workbench::world::World;

/// Maximum reports for each kind of failure with `--keep-going`. Most seeds of a night can fail.
const REPORTS_MAX: usize = 10;

/// The first seed of a kind of failure.
pub(super) enum Found {
    /// A failed test, with the summary of its report if it has one.
    Failure { failure: Box<FoundFailure>, summary: Option<Text> },
    /// Two runs of a seed differ.
    Difference(String),
}

/// The search for seeds that fail.
pub(super) struct Search<'a> {
    tested: &'a Tested<'a>,
    seeds: Seeds,
    started: Clock,
    /// The index of the next seed in the shard.
    next: AtomicU64,
    state: Mutex<State<'a>>,
}

struct State<'a> {
    findings: &'a mut Findings,
    slow: SlowSeeds,
    found: Vec<Found>,
}

impl<'a> Search<'a> {
    /// Creates a search that adds each seed to `findings`. They stay valid if an error ends the search.
    pub(super) fn new(tested: &'a Tested<'a>, seeds: Seeds, findings: &'a mut Findings) -> Self {
        let state = Mutex::new(State { findings, slow: SlowSeeds::default(), found: Vec::new() });
        Self { tested, seeds, started: Clock::now(), next: AtomicU64::new(0), state }
    }

    /// Runs the seeds and prints the counts. Returns the failures to explain.
    pub(super) fn run(self) -> io::Result<Vec<Found>> {
        let args = self.tested.args;
        let jobs = match args.jobs {
            Some(jobs) => usize::from(jobs),
            None => thread::available_parallelism().map_or(1, usize::from),
        };
        with_progress_lines(&self.tested.progress, || {
            thread::scope(|scope| {
                for _ in 0..jobs {
                    scope.spawn(|| {
                        while let Some(seed) = self.next_seed() {
                            self.run_seed(seed);
                        }
                    });
                }
            });
        });
        self.tested.progress.finish_and_clear();
        self.tested.check_stopped()?;

        let State { findings, slow, mut found } = self.state.into_inner().expect("no thread panicked");
        let counts = &findings.counts;
        let mut lines = vec![counts.line(self.started.elapsed())];
        lines.extend(sometimes_lines(&counts.sometimes));
        if found.is_empty() || args.keep_going {
            lines.extend(counts.unknown.lines());
            lines.extend(slow.line());
        }
        if found.is_empty() {
            lines.push(counts.unknown.conclude(counts.seeds).1);
            lines.extend(coverage::lines(&self.seeds, counts));
        }
        print_text(args, &Text::from_iter(lines))?;

        if !args.keep_going {
            found.truncate(1);
        }
        Ok(found)
    }

    fn state(&self) -> MutexGuard<'_, State<'a>> {
        self.state.lock().expect("no thread panicked")
    }

    /// Takes the next seed. Returns `None` if the search is over.
    fn next_seed(&self) -> Option<u64> {
        let args = self.tested.args;
        let has_failed = self.state().findings.failures.count() > 0;
        if (has_failed && !args.keep_going) || self.tested.is_stopped() {
            return None;
        }

        // A search without a test has no result, so the first seed runs in any case.
        let index = self.next.fetch_add(1, Ordering::Relaxed);
        let is_late = index > 0 && args.time.is_some_and(|time| self.started.elapsed() >= time.into());
        (index < args.seeds_max() && !is_late).then(|| args.shard.seed(self.seeds.first, index))
    }

    fn run_seed(&self, seed: u64) {
        let args = self.tested.args;
        let run = |world: &mut World| self.tested.run(world);
        let difference =
            args.check_determinism.then(|| difference(&self.seeds.swarm(seed), seed, run)).flatten();

        let mut run = self.tested.run_with_logs(self.seeds.plan(seed));
        let recovered = run_with_long_recovery(self.tested, &run);
        if self.tested.is_stopped() {
            return;
        }
        if let Some(recovered) = recovered {
            self.state().slow.add(run.world.settings());
            run = recovered;
        }
        self.judge(&run, difference);
    }

    /// Counts a seed, and writes its report and its JSON if they are needed.
    fn judge(&self, run: &Run, difference: Option<String>) {
        let args = self.tested.args;
        let mut tried = Tried::of(&run.world, &run.results);
        let seed = tried.seed;
        let signature = tried.failure.as_ref().map(|failure| failure.signature.clone());
        let kind = if difference.is_some() { Some(DIFFERENCE.to_owned()) } else { signature };
        let rank = kind.as_deref().and_then(|kind| self.state().findings.failures.add(kind, seed));
        let has_new_reason = self.state().findings.counts.unknown.add(&run.world, &run.results);

        // A program can keep files and may not fail again, so its first failure gets a report.
        let is_named = args.bin.is_some() || args.json || args.summary.is_some();
        let is_early = !args.keep_going || rank.is_some_and(|rank| rank <= REPORTS_MAX);
        let needs_report = tried.failure.is_some() && is_named && is_early;
        let summary = (needs_report || has_new_reason).then(|| self.report(run));
        if let Some(summary) = summary.as_ref().filter(|_| has_new_reason) {
            self.state().findings.counts.unknown.set_report(seed, summary);
        }

        let references = summary.as_ref().map(References::of).unwrap_or_default();
        if args.json {
            let line = format!("{}\n", json(&tried, difference.as_deref(), references.report.as_deref()));
            print(line.as_bytes()).unwrap_or_else(|error| self.tested.stop(error));
        }

        let failure = tried.failure.take();
        let mut state = self.state();
        state.findings.counts.add(tried);
        self.tested.progress.set_message(state.findings.line(self.started.elapsed()));

        if let Some(kind) = kind.filter(|_| rank == Some(1)) {
            state.findings.failures.set_references(&kind, references);
            state.found.extend(found(seed, difference, failure, summary));
            // A scheduler can kill a long search, and its failures must not be lost then.
            summary::write(args, state.findings, Stage::Running)
                .unwrap_or_else(|error| self.tested.stop(error));
        }
    }

    /// Writes the report of a test. Returns its summary, or the error that prevented the report.
    fn report(&self, run: &Run) -> Text {
        let settings = run.world.settings();
        let summary = if settings.journal_size > 0 {
            self.tested.report(run)
        } else {
            let mut plan = self.seeds.plan(settings.seed);
            plan.settings = Settings { journal_size: Settings::default().journal_size, ..settings.clone() };
            self.tested.report(&self.tested.run_with_logs(plan))
        };
        summary.unwrap_or_else(Text::from_line)
    }
}

fn found(
    seed: u64,
    difference: Option<String>,
    failure: Option<FoundFailure>,
    summary: Option<Text>,
) -> Option<Found> {
    if let Some(difference) = difference {
        return Some(Found::Difference(format!("seed {seed}: {DIFFERENCE}: {difference}")));
    }

    let mut failure = Box::new(failure?);
    failure.plan.settings.logging = Logging { sent: false, received: false };
    Some(Found::Failure { failure, summary })
}

/// Returns the object that `--json` prints for a seed.
fn json(tried: &Tried, difference: Option<&str>, report: Option<&str>) -> serde_json::Value {
    let Settings { nodes, workers, rate, latency, faults, fault_interval, .. } = &tried.settings;
    json!({
        "seed": tried.seed,
        "verdict": tried.verdict.name(),
        "failure": tried.failure.as_ref().map(|failure| &failure.signature),
        "difference": difference,
        "report": report,
        "settings": {
            "nodes": nodes,
            "workers": workers,
            "rate": rate,
            "latency_us": latency.mean.as_micros(),
            "latency_dist": latency.spread.name(),
            "nemesis": faults.iter().map(|fault| fault.name()).collect::<Vec<_>>(),
            "nemesis_interval_us": fault_interval.as_micros(),
        },
        "simulated_us": tried.simulated.as_micros(),
        "operations": tried.operations,
        "messages": tried.messages,
        "faults": tried.faults,
        "effects": tried.effects,
        "sometimes": tried.sometimes,
    })
}
