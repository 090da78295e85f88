//! Options of `messenger explore`.

use std::path::PathBuf;

use clap::{ArgAction, Args};

use super::options::{JobArgs, OutputArgs, options_in_plan};
use crate::args::{seconds, whole_number};
use crate::time::Duration;
use crate::workbench::driver::cores;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::settings::TimeScale;
use crate::workbench::explore::search::{Options, Shard};

/// The number of seeds if no option limits the search.
const DEFAULT_SEEDS: u64 = 1_000;

/// A test in real time mostly waits, so the number of cores does not matter.
const SEARCH_JOBS_IN_REAL_TIME: usize = 16;

#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are options")]
#[command(after_help = EXAMPLES, args_override_self = true,
    mut_arg("workload", |arg| arg.required(false).default_value("lin-kv")),
    mut_arg("node_count", |arg| arg.help("Number of nodes, named n0, n1 and so on; also of the reduced test")),
    mut_arg("nemesis", |arg| arg.action(ArgAction::Append).help("Faults of which each seed has some")),
    mut_arg("sim", |arg| arg.help("Fail if virtual time is not available for --bin [default: run its tests in real time]")),
    mut_arg("planted", |arg| arg.help("Run a node that has a bug on purpose: broadcast and lin-kv have one")),
    mut_arg("plan", |arg| arg.value_name("FILE").conflicts_with("check_determinism").help(PLAN_HELP)),
    mut_arg("bin", |arg| arg.display_order(0)),
    mut_arg("args", |arg| arg.requires("bin")),
    mut_arg("junit", |arg| arg.help("Write the result of the search to this file as JUnit XML")),
    mut_arg("junit_stable_names", |arg| arg.help("No effect: the name of a search in that file has no seed")))]
pub(in crate::cli) struct ExploreArgs {
    /// Run the tests of --bin in real time
    #[arg(long, visible_alias = "no-sim", requires = "bin", conflicts_with_all = ["sim", "check_determinism"])]
    pub(in crate::cli) real_time: bool,
    /// Exercise of gossip-glomers, such as 3c: sets the workload, nodes, latency, faults and what is checked
    #[arg(long, value_name = "NAME", conflicts_with_all = ["workload", "consistency_models", "plan"])]
    pub(in crate::cli) task: Option<String>,
    /// Make a small test from the newest failure of the store, also from that of a task or a grade
    #[arg(long, conflicts_with_all = options_in_plan(),
        conflicts_with_all = ["plan", "task", "seeds", "first_seed", "shard", "check_determinism", "time_scale"])]
    pub(super) last: bool,
    /// Multiply the random times of each seed by this factor, for nodes with slow timers [default: measured]
    #[arg(long, value_name = "FACTOR", conflicts_with_all = ["plan", "real_time"],
        value_parser = whole_number(1..=TimeScale::MAX))]
    pub(in crate::cli) time_scale: Option<u32>,
    /// Save each reduced plan in this folder, and first run its plans that fit this search
    #[arg(long, value_name = "FOLDER")]
    pub(in crate::cli) regressions: Option<PathBuf>,
    /// Maximum number of seeds [default: 1000; with --for, no limit]
    #[arg(long, visible_alias = "test-count", value_name = "COUNT", value_parser = whole_number(1..=u64::MAX))]
    seeds: Option<u64>,
    /// First seed [default: 0, or the seed of --plan]
    #[arg(long, visible_alias = "seed", value_name = "NUMBER", value_parser = whole_number(0..=u64::MAX))]
    pub(in crate::cli) first_seed: Option<u64>,
    /// Start no new seed after this time, in seconds
    #[arg(long = "for", value_name = "SECONDS", value_parser = seconds)]
    pub(in crate::cli) time: Option<Duration>,
    /// Go on after a failure, and reduce one test of each kind of failure at the end
    #[arg(long)]
    pub(in crate::cli) keep_going: bool,
    /// Maximum time for removing operations and faults from a failed test, in seconds
    #[arg(long, value_name = "SECONDS", default_value = "30", value_parser = seconds)]
    pub(in crate::cli) shrink: Duration,
    /// Run one part of the seeds: 3/16 is the third of sixteen disjoint parts; --seeds counts for each part
    #[arg(long, value_name = "PART/PARTS", default_value = "1/1", value_parser = Shard::parse)]
    pub(in crate::cli) shard: Shard,
    /// Number of tests that run in parallel [default: the number of cores; in real time, 16]
    #[arg(long, value_name = "COUNT", value_parser = whole_number::<u16>(1..=1024))]
    jobs: Option<u16>,
    /// Print the result of each seed as JSON, one seed per line
    #[arg(long)]
    pub(in crate::cli) json: bool,
    /// Write the result of the search to this file as one JSON object; `messenger merge` combines those of shards
    #[arg(long, value_name = "FILE")]
    pub(in crate::cli) summary: Option<PathBuf>,
    /// Run each seed twice and print the first difference
    #[arg(long)]
    pub(in crate::cli) check_determinism: bool,
    /// Start the program of --bin anew for each test [default: most tests copy a program that starts slowly]
    #[arg(long, requires = "bin")]
    pub(super) new_starts: bool,
    #[command(flatten)]
    pub(in crate::cli) job: JobArgs,
    #[command(flatten)]
    pub(in crate::cli) output: OutputArgs,
}

const PLAN_HELP: &str = "Run the operations and faults of this plan with each seed; at most 256 MiB";

const EXAMPLES: &str = "Examples:
  Find and explain a deliberate bug:
    messenger explore -w broadcast --planted
  Test a solution of Gossip Glomers for a minute, within the rules of its exercise:
    messenger explore --task 3c --bin ./my-node --for 60
  Make a small test from the failure of a test or a grade:
    messenger explore --last --bin ./my-node
  Test a node in any language with all faults:
    messenger explore -w lin-kv --bin ./my-node --nemesis all
  Run the third of sixteen parts of a night's search, for `messenger merge`:
    messenger explore -w lin-kv --bin ./my-node --for 8h --keep-going --shard 3/16 --summary 3.json

The options of `messenger test` work here, too. Each seed makes random choices for the settings that no option sets: \
nodes, clients, rate, time limit, latency, the pause after init_ok, and the kinds and lengths of faults.

Without --nemesis and --fault, the faults are those of the network, pauses, stalled threads, and kills if the program of \
--bin writes to its data folder. With --availability, they are only those of the network. A task adds short stalls.

Exit status: 0 no seed failed, 1 a seed failed, 2 unknown (most seeds are unknown, a failure does not repeat, or a gap shows a \
fault), 254 invalid arguments, 255 the search ended early.";

impl ExploreArgs {
    /// Whether an option, the task or the plan sets the nodes. Then a reduced test has to keep them all.
    pub(in crate::cli) fn has_fixed_nodes(&self) -> bool {
        self.job.nodes.is_given() || self.job.plan.is_some()
    }

    /// The number of tests that run in parallel.
    pub(in crate::cli) fn jobs(&self, driver: Driver) -> usize {
        match self.jobs {
            Some(jobs) => jobs.into(),
            None if driver.is_virtual() => cores::count(),
            None => SEARCH_JOBS_IN_REAL_TIME,
        }
    }

    /// `default_seed` is the first seed if no option sets one.
    pub(in crate::cli) fn search_options(&self, default_seed: u64, driver: Driver) -> Options {
        Options {
            first_seed: self.first_seed.unwrap_or(default_seed),
            shard: self.shard,
            seeds_max: self.seeds.unwrap_or(if self.time.is_some() { u64::MAX } else { DEFAULT_SEEDS }),
            time_max: self.time.map(Into::into),
            jobs: self.jobs(driver),
            keeps_going: self.keep_going,
            checks_determinism: self.check_determinism,
            shares_starts: !self.new_starts,
            // These outputs name the report of each failure.
            reports_simulated_failures: self.json || self.summary.is_some(),
        }
    }
}
