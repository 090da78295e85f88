//! Runs seeds on several threads and counts the results.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration as RealDuration, Instant as Clock};

use serde_json::json;

use super::args::print_line;
use super::tested::Tested;
use crate::cli::progress::with_progress_lines;
use crate::cli::terminal::print;
use crate::cli::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::{FoundFailure, Swarm, Tried, difference, run_plan};
use crate::workbench::text::format::counted;
use crate::workbench::verdict::Results;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

pub(super) enum Found {
    /// A failed test. Only a test of `--bin` has a `summary` of its report.
    Failure { failure: Box<FoundFailure>, summary: Option<Text> },
    /// Two runs of a seed differ.
    Difference(Text),
    /// No seed failed.
    Nothing(Verdict),
}

/// The search for a seed that fails.
pub(super) struct Search<'a> {
    tested: &'a Tested<'a>,
    swarm: Swarm,
    started: Clock,
    /// The index of the next seed in the shard.
    next: AtomicU64,
    has_found: AtomicBool,
    counts: Mutex<Counts>,
}

#[derive(Default)]
struct Counts {
    seeds: usize,
    /// The seeds whose verdict is unknown.
    unknown: BTreeSet<u64>,
    /// The lowest of these seeds that has a reason, and this reason. Only tests of `--bin` have one.
    first_unknown: Option<(u64, String)>,
    messages: u64,
    simulated: RealDuration,
    faults: BTreeMap<&'static str, usize>,
    /// The counts for each text of `sometimes!`.
    sometimes: BTreeMap<String, Sometimes>,
    found: Option<Found>,
}

/// The number of seeds that checked a condition, and the number of seeds in which it was true.
#[derive(Default)]
struct Sometimes {
    checked: u64,
    occurred: u64,
}

impl<'a> Search<'a> {
    pub(super) fn new(tested: &'a Tested<'a>, swarm: Swarm) -> Self {
        Self {
            tested,
            swarm,
            started: Clock::now(),
            next: AtomicU64::new(0),
            has_found: AtomicBool::new(false),
            counts: Mutex::default(),
        }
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
            })
        });
        self.tested.progress.finish_and_clear();
        self.tested.check_stopped()?;

        let mut counts = self.counts.lock().expect("no thread panicked");
        self.print_counts(&counts)?;

        let is_unknown = counts.seeds > 0 && counts.unknown.len() == counts.seeds;
        let verdict = if is_unknown { Verdict::Unknown } else { Verdict::Valid };
        Ok(counts.found.take().unwrap_or(Found::Nothing(verdict)))
    }

    /// Takes the next seed. Returns `None` if the search is over.
    fn next_seed(&self) -> Option<u64> {
        let args = self.tested.args;
        let is_late = args.time.is_some_and(|time| self.started.elapsed() >= time.into());
        if self.has_found.load(Ordering::Relaxed) || is_late || self.tested.is_stopped() {
            return None;
        }

        let index = self.next.fetch_add(1, Ordering::Relaxed);
        (index < args.seeds).then(|| args.shard.seed(args.first_seed, index))
    }

    fn run_seed(&self, seed: u64) {
        let args = self.tested.args;
        let run = |world: &mut World| self.tested.run(world);
        let difference = if args.check_determinism { difference(&self.swarm, seed, run) } else { None };

        let plan =
            Plan { workload: self.swarm.workload, settings: self.swarm.settings(seed), operations: None };
        let (world, results) = run_plan(plan, run);
        if self.tested.is_stopped() {
            return;
        }

        let mut tried = Tried::of(&world, &results);
        if args.json {
            let line = format!("{}\n", json(&tried, difference.as_deref()));
            if let Err(error) = print(line.as_bytes()) {
                self.tested.stop(error);
            }
        }

        let found = if let Some(difference) = difference {
            let description = format!("seed {seed}: two runs differ: {difference}");
            Some(Found::Difference(description.lines().collect()))
        } else if let Some(failure) = tried.failure.take() {
            // The report shows this run, because a program can keep files and may not fail again.
            let summary = args.bin.is_some().then(|| self.report(&world, &results));
            Some(Found::Failure { failure: Box::new(failure), summary })
        } else {
            None
        };
        if args.bin.is_some() && results.verdict == Verdict::Unknown {
            self.note_unknown(seed, &results);
        }
        self.record(tried, found);
    }

    fn note_unknown(&self, seed: u64, results: &Results) {
        let mut counts = self.counts.lock().expect("no thread panicked");
        let new = results.explain().into_iter().next().map(|reason| (seed, reason));
        counts.first_unknown = counts.first_unknown.take().into_iter().chain(new).min();
    }

    /// Writes the report of a failed test. Returns its summary, or the error that prevented the report.
    fn report(&self, world: &World, results: &Results) -> Text {
        self.tested.report(world, results).unwrap_or_else(Text::from_line)
    }

    fn record(&self, tried: Tried, found: Option<Found>) {
        let mut counts = self.counts.lock().expect("no thread panicked");
        counts.add(tried);
        if let Some(found) = found {
            self.has_found.store(true, Ordering::Relaxed);
            counts.found.get_or_insert(found);
        }
        self.tested.progress.set_message(counts.line(self.started.elapsed()));
    }

    fn print_counts(&self, counts: &Counts) -> io::Result<()> {
        let args = self.tested.args;
        print_line(args, &counts.line(self.started.elapsed()))?;
        if let Some((seed, reason)) = &counts.first_unknown {
            print_line(args, &format!("  seed {seed} is unknown: {reason}"))?;
        }
        for (text, Sometimes { checked, occurred }) in &counts.sometimes {
            let line = match occurred {
                0 => format!("  NEVER: {text} (checked in {checked} seeds)"),
                _ => format!("  sometimes: {text} (in {occurred} of {checked} seeds)"),
            };
            print_line(args, &line)?;
        }
        Ok(())
    }
}

impl Counts {
    fn add(&mut self, tried: Tried) {
        self.seeds += 1;
        if tried.verdict == Verdict::Unknown {
            self.unknown.insert(tried.seed);
        }
        self.messages += tried.messages;
        self.simulated += RealDuration::from(tried.simulated);

        for (fault, count) in tried.faults {
            *self.faults.entry(fault).or_default() += count;
        }
        for (text, occurred) in tried.sometimes {
            let sometimes = self.sometimes.entry(text).or_default();
            sometimes.checked += 1;
            sometimes.occurred += u64::from(occurred);
        }
    }

    fn line(&self, elapsed: RealDuration) -> String {
        let Self { seeds, unknown, messages, simulated, faults, .. } = self;
        let elapsed = elapsed.as_secs_f64();
        #[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
        let rate = *seeds as f64 / elapsed.max(0.001);

        let unknown = match unknown.first() {
            None => String::new(),
            Some(seed) if unknown.len() == 1 => format!(", 1 unknown (seed {seed})"),
            Some(seed) => format!(", {} unknown (the first is seed {seed})", unknown.len()),
        };
        let faults: Vec<_> = faults.iter().map(|(fault, count)| format!("{count} {fault}")).collect();
        let faults = if faults.is_empty() { "none".to_owned() } else { faults.join(", ") };

        format!(
            "{}{unknown}, {rate:.0} a second, {:.0} s simulated in {elapsed:.1} s, {messages} messages; faults: {faults}",
            counted(*seeds, "seed"),
            simulated.as_secs_f64(),
        )
    }
}

/// Returns the object that `--json` prints for a seed.
fn json(tried: &Tried, difference: Option<&str>) -> serde_json::Value {
    let Settings { nodes, workers, rate, latency, faults, fault_interval, .. } = &tried.settings;
    json!({
        "seed": tried.seed,
        "verdict": tried.verdict.name(),
        "failure": tried.failure.as_ref().map(|failure| &failure.signature),
        "difference": difference,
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
