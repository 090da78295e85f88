//! Runs seeds on several threads and counts the results.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration as RealDuration, Instant as Clock};

use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;

use super::args::say;
use super::tested::Tested;
use crate::cli::terminal::print;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::{FoundFailure, Swarm, Tried, difference, run_plan};
use crate::workbench::text::format::counted;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

pub enum Found {
    /// A failed test. For a test of `--bin`, the text is the summary of its report.
    Failure(Box<FoundFailure>, Option<String>),
    /// Two runs of a seed differ.
    Difference(String),
    /// No seed failed.
    Nothing(Verdict),
}

/// The search for a seed that fails.
pub struct Search<'a> {
    pub tested: &'a Tested<'a>,
    pub swarm: Swarm,
    started: Clock,
    next: AtomicU64,
    is_over: AtomicBool,
    counts: Mutex<Counts>,
    progress: ProgressBar,
}

#[derive(Default)]
struct Counts {
    seeds: usize,
    /// The seeds whose verdict is unknown.
    unknown: BTreeSet<u64>,
    messages: u64,
    simulated: RealDuration,
    faults: BTreeMap<&'static str, usize>,
    /// For each text of `sometimes!`: the number of seeds that checked it, and the number of seeds in which it was true.
    sometimes: BTreeMap<String, (u64, u64)>,
    found: Option<Found>,
}

impl<'a> Search<'a> {
    pub fn new(tested: &'a Tested<'a>, swarm: Swarm) -> Self {
        let style = ProgressStyle::with_template("{msg}").expect("the template is well formed");
        Self {
            tested,
            swarm,
            started: Clock::now(),
            next: AtomicU64::new(0),
            is_over: AtomicBool::new(false),
            counts: Mutex::default(),
            progress: ProgressBar::new_spinner().with_style(style),
        }
    }

    /// Runs the seeds and prints the counts.
    pub fn run(self) -> io::Result<Found> {
        let args = self.tested.args;
        let processors = || thread::available_parallelism().map_or(1, std::num::NonZero::get);
        thread::scope(|scope| {
            for _ in 0..args.jobs.map_or_else(processors, usize::from) {
                scope.spawn(|| self.work());
            }
        });
        self.progress.finish_and_clear();
        self.tested.check_stopped()?;
        let mut counts = self.counts.lock().expect("no thread panicked");
        say(args, &self.line(&counts))?;
        for (text, (looked, occurrences)) in &counts.sometimes {
            let line = match occurrences {
                0 => format!("  NEVER: {text} (checked in {looked} seeds)"),
                _ => format!("  sometimes: {text} (in {occurrences} of {looked} seeds)"),
            };
            say(args, &line)?;
        }
        let is_unknown = counts.seeds > 0 && counts.unknown.len() == counts.seeds;
        let verdict = if is_unknown { Verdict::Unknown } else { Verdict::Valid };
        Ok(counts.found.take().unwrap_or(Found::Nothing(verdict)))
    }

    fn work(&self) {
        let args = self.tested.args;
        let (part, parts) = args.shard;
        let is_in_time = || args.time.is_none_or(|time| self.started.elapsed() < time.into());
        while !self.is_over.load(Ordering::Relaxed) && is_in_time() && !self.tested.is_stopped() {
            let number = self.next.fetch_add(1, Ordering::Relaxed);
            if number >= args.seeds {
                return;
            }
            // Part 3 of 16 has seeds 2, 18, 34 and so on.
            let seed = args.first_seed.wrapping_add(number.wrapping_mul(parts)).wrapping_add(part - 1);
            let run = |world: &mut World| self.tested.run(world);
            let difference = args.check_determinism.then(|| difference(&self.swarm, seed, run)).flatten();
            let settings = self.swarm.settings(seed);
            let plan = Plan { workload: self.swarm.workload, settings, operations: None };
            let (world, results) = run_plan(plan, run);
            if self.tested.is_stopped() {
                return;
            }
            let mut tried = Tried::of(&world, &results);
            if args.json
                && let Err(error) = print(format!("{}\n", json(&tried, difference.as_deref())).as_bytes())
            {
                self.tested.stop(error);
            }
            let found = match (difference, tried.failure.take()) {
                (Some(text), _) => Some(Found::Difference(format!("seed {seed}: two runs differ: {text}"))),
                (None, Some(failure)) => {
                    // The report shows this run, because a program can keep files and may not fail again.
                    let report =
                        || self.tested.report(&world, &results).unwrap_or_else(|error| error.to_string());
                    Some(Found::Failure(Box::new(failure), args.bin.is_some().then(report)))
                }
                (None, None) => None,
            };
            self.take(tried, found);
        }
    }

    fn take(&self, tried: Tried, found: Option<Found>) {
        let mut counts = self.counts.lock().expect("no thread panicked");
        counts.seeds += 1;
        if tried.verdict == Verdict::Unknown {
            counts.unknown.insert(tried.seed);
        }
        counts.messages += tried.messages;
        counts.simulated += RealDuration::from(tried.simulated);
        for (fault, count) in tried.faults {
            *counts.faults.entry(fault).or_default() += count;
        }
        for (text, occurred) in tried.sometimes {
            let (looked, occurrences) = counts.sometimes.entry(text).or_default();
            *looked += 1;
            *occurrences += u64::from(occurred);
        }
        if let Some(found) = found {
            self.is_over.store(true, Ordering::Relaxed);
            counts.found.get_or_insert(found);
        }
        self.progress.set_message(self.line(&counts));
    }

    fn line(&self, counts: &Counts) -> String {
        let Counts { seeds, unknown, messages, simulated, faults, .. } = counts;
        let elapsed = self.started.elapsed().as_secs_f64();
        #[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
        let rate = *seeds as f64 / elapsed.max(0.001);
        let faults: Vec<_> = faults.iter().map(|(fault, count)| format!("{count} {fault}")).collect();
        let unknown = unknown.first().map_or_else(String::new, |seed| {
            let first = if unknown.len() == 1 { "seed" } else { "the first is seed" };
            format!(", {} unknown ({first} {seed})", unknown.len())
        });
        format!(
            "{}{unknown}, {rate:.0} a second, {:.0} s simulated in {elapsed:.1} s, {messages} messages; faults: {}",
            counted(*seeds, "seed"),
            simulated.as_secs_f64(),
            if faults.is_empty() { "none".to_owned() } else { faults.join(", ") }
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
