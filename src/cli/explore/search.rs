//! Runs seeds on several threads until one fails.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::Instant as Clock;
use std::{io, thread};

use serde_json::json;

use super::args::print_text;
use super::counts::Counts;
use super::coverage;
use super::recovery::{SlowSeeds, run_with_long_recovery};
use super::seeds::Seeds;
use super::tested::{Run, Tested};
use crate::cli::outcome::REPORT_LABEL;
use crate::cli::progress::with_progress_lines;
use crate::cli::terminal::print;
use crate::cli::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::journal::Logging;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::{FoundFailure, Tried, difference};
use crate::workbench::world::World;

pub(super) enum Found {
    /// A failed test, with the summary of its report if it has one.
    Failure { failure: Box<FoundFailure>, summary: Option<Text> },
    /// Two runs of a seed differ.
    Difference(String),
    /// No seed failed.
    Nothing { verdict: Verdict, reason: String },
}

/// The search for a seed that fails.
pub(super) struct Search<'a> {
    tested: &'a Tested<'a>,
    seeds: Seeds,
    started: Clock,
    /// The index of the next seed in the shard.
    next: AtomicU64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    counts: Counts,
    slow: SlowSeeds,
    found: Option<Found>,
}

impl<'a> Search<'a> {
    pub(super) fn new(tested: &'a Tested<'a>, seeds: Seeds) -> Self {
        Self { tested, seeds, started: Clock::now(), next: AtomicU64::new(0), state: Mutex::default() }
    }

    /// Runs the seeds and prints the counts.
    pub(super) fn run(self) -> io::Result<Found> {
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

        let State { counts, slow, found } = std::mem::take(&mut *self.state());
        let mut lines = vec![counts.line(self.started.elapsed())];
        lines.extend(counts.sometimes_lines());
        let found = found.unwrap_or_else(|| {
            let (verdict, reason) = counts.unknown.conclude(counts.seeds);
            lines.extend(counts.unknown.lines());
            lines.extend(slow.line());
            lines.push(reason.clone());
            lines.extend(coverage::lines(&self.seeds, &counts.faults));
            Found::Nothing { verdict, reason }
        });
        print_text(args, &Text::from_iter(lines))?;
        Ok(found)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread panicked")
    }

    /// Takes the next seed. Returns `None` if the search is over.
    fn next_seed(&self) -> Option<u64> {
        if self.state().found.is_some() || self.tested.is_stopped() {
            return None;
        }

        // A search without a test has no result, so the first seed runs in any case.
        let args = self.tested.args;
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
        let Run { world, results, .. } = &run;

        // A program can keep files and may not fail again, so its first failure gets a report.
        let has_new_reason = self.state().counts.unknown.add(world, results);
        let needs_report = results.verdict == Verdict::Invalid && (args.bin.is_some() || args.json);
        let summary = (needs_report || has_new_reason).then(|| self.report(&run));
        if let Some(summary) = summary.as_ref().filter(|_| has_new_reason) {
            self.state().counts.unknown.set_report(seed, summary);
        }

        let mut tried = Tried::of(world, results);
        if args.json {
            let report = summary.as_ref().and_then(|summary| summary.after(REPORT_LABEL));
            let line = format!("{}\n", json(&tried, difference.as_deref(), report));
            if let Err(error) = print(line.as_bytes()) {
                self.tested.stop(error);
            }
        }

        let found = if let Some(difference) = difference {
            Some(Found::Difference(format!("seed {seed}: two runs differ: {difference}")))
        } else if let Some(mut failure) = tried.failure.take() {
            failure.plan.settings.logging = Logging { sent: false, received: false };
            Some(Found::Failure { failure: Box::new(failure), summary })
        } else {
            None
        };
        self.record(tried, found);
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

    fn record(&self, tried: Tried, found: Option<Found>) {
        let mut state = self.state();
        state.counts.add(tried);
        state.found = state.found.take().or(found);
        self.tested.progress.set_message(state.counts.line(self.started.elapsed()));
    }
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
        "sometimes": tried.sometimes,
    })
}
