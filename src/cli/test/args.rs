//! The options of `messenger test`.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;

use clap::Args;

use crate::args::whole_number;
use crate::cli::browser::Browser;
use crate::cli::job::command_line::ProjectArgs;
use crate::cli::job::nodes::{NodesArgs, check_fault_nodes};
use crate::cli::job::options::{
    LoadArgs, LoggingArgs, WorkloadArgs, options_in_plan, program_parser, read_plan,
};
use crate::cli::print::terminal::{print_note, print_styled};
use crate::cli::print::text::Text;
use crate::cli::store::clean::StoreLimit;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::network::Distribution;
use crate::workbench::environment::settings::Settings;
use crate::workbench::grade::Task;
use crate::workbench::workload::Workload;
use crate::workbench::world::plan::Plan;

#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are options")]
#[command(after_help = EXAMPLES, args_override_self = true,
    mut_arg("workload", |arg| arg.required(false).default_value("lin-kv")),
    mut_arg("concurrency", |arg| arg.default_value("1n")),
    mut_arg("rate", |arg| arg.default_value("5")),
    mut_arg("time_limit", |arg| arg.required(false).default_value("60")),
    mut_arg("latency", |arg| arg.help(LATENCY_HELP)),
    mut_arg("latency_dist", |arg| arg.default_value("constant")),
    mut_arg("nemesis_interval", |arg| arg.required(false).default_value("10")))]
pub(crate) struct TestArgs {
    /// Node to test: a file, or a program on PATH [default: messenger's own node]
    #[arg(long, value_name = "FILE", value_parser = program_parser())]
    pub(super) bin: Option<PathBuf>,
    #[command(flatten)]
    pub(super) nodes: NodesArgs,
    #[command(flatten)]
    pub(super) load: LoadArgs,
    #[command(flatten)]
    pub(super) workload: WorkloadArgs,
    #[command(flatten)]
    pub(super) logging: LoggingArgs,
    /// Number of tests, each with the next seed; stops at the first that is not valid
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = whole_number(1..=u64::MAX))]
    pub(super) test_count: u64,
    /// Seed of operations, latencies and faults, and with --sim of the nodes [default: random]
    #[arg(long, value_name = "NUMBER", value_parser = whole_number(0..=u64::MAX))]
    pub(super) seed: Option<u64>,
    /// Run the nodes in virtual time: a minute takes seconds, and the same seed gives the same test
    #[arg(long)]
    pub(super) sim: bool,
    /// Run in real time, although messenger.toml has `sim = true`
    #[arg(long = "no-sim", conflicts_with = "sim")]
    pub(super) no_sim: bool,
    /// Exercises of gossip-glomers, such as 3c, 3 or 1,3c: runs their tests as `grade` does; other options win
    #[arg(long, value_name = "NAMES", conflicts_with_all = ["workload", "plan", "last"])]
    pub(super) task: Vec<String>,
    /// The task that these options are for.
    #[arg(skip)]
    pub(super) exercise: Option<Task>,
    /// With --sim: test an example node with a known bug
    #[arg(long, requires = "sim", conflicts_with = "bin")]
    pub(super) planted: bool,
    /// Repeat a test: the folder of its report, a plan.json of at most 256 MiB, or each *.json of a folder
    #[arg(long, value_name = "PATH", conflicts_with_all = options_in_plan())]
    pub(super) plan: Option<PathBuf>,
    /// Whether `plan` is a file of the folder that `--plan` names.
    #[arg(skip)]
    pub(super) is_one_of_many: bool,
    /// Repeat the newest failure of the store, reduced if it was, and in virtual time if it was
    #[arg(long, conflicts_with_all = options_in_plan(), conflicts_with_all = ["plan", "task"])]
    pub(super) last: bool,
    /// Print the results as JSON, one test per line
    #[arg(long)]
    pub(super) json: bool,
    /// Add the field `diagnostic`, which `grade` reads
    #[arg(long, hide = true, requires = "json")]
    pub(super) json_diagnostic: bool,
    /// Write the verdicts to this file as JUnit XML
    #[expect(clippy::doc_markdown, reason = "the comment is the text of --help")]
    #[arg(long, value_name = "FILE")]
    pub(super) junit: Option<PathBuf>,
    /// Leave the seeds out of the names in that file, so that a build server keeps their history
    #[arg(long, requires = "junit")]
    pub(super) junit_stable_names: bool,
    #[command(flatten)]
    pub(super) browser: Browser,
    /// Folder of the reports
    #[arg(long, value_name = "FOLDER", default_value = "store")]
    pub(super) store: PathBuf,
    #[command(flatten)]
    pub(super) limit: StoreLimit,
    #[command(flatten)]
    _project: ProjectArgs,
    /// Arguments for the nodes, as in Maelstrom
    #[arg(value_name = "ARGS", hide = true)]
    pub(super) positional: Vec<OsString>,
    /// Arguments for the nodes
    #[arg(last = true, value_name = "ARGS")]
    pub(super) args: Vec<OsString>,
}

const LATENCY_HELP: &str =
    "Mean latency of messages between nodes, in milliseconds [default: 0; with --sim, a varying 0.3]";

const EXAMPLES: &str = "Examples:
  Test a node in Python:
    messenger test -w echo --bin ./node.py --time-limit 5
  Test the node of messenger.toml with an exercise of Gossip Glomers:
    messenger test --task 3c
  Test 25 nodes in a slow network with partitions:
    messenger test -w broadcast --bin ./my-node --node-count 25 --rate 100 --latency 100 --time-limit 60 \
      --nemesis partition
  Simulate a minute of messenger's own nodes in about a second:
    messenger test -w broadcast --sim --time-limit 60 --rate 100 --latency 100 --nemesis partition,loss

Faults for --fault:
  partition LINKS at TIME for TIME           drop all messages on LINKS
  loss RATE [LINKS] at TIME for TIME         drop this fraction of the messages, from 0 to 1
  duplicate RATE [LINKS] at TIME for TIME    deliver this fraction of the messages twice, from 0 to 1
  duplicate RATE [LINKS] TIME at ...         delay each second copy by a random time up to this one
  slow [LINKS] TIME at TIME for TIME         delay messages by a fixed time
  reorder [LINKS] TIME at TIME for TIME      delay each message by a random time up to this one
  kill NODES at TIME for TIME                kill nodes, and start them again with their data folders
  pause NODES at TIME for TIME               stop nodes, and let them continue
  service RATE [TIME] at TIME for TIME       drop this fraction of the responses of services, or delay them
  With --sim:
  power-loss NODES at TIME for TIME          kill nodes, and lose or tear data that was not synced
  strict-power-loss NODES at TIME for TIME   also undo new names, renames and removals whose folder was not synced
  kill NODE after N writes at TIME for TIME  kill a node between two calls that change files; also for power losses
  disk-error RATE NODES at TIME for TIME     fail this fraction of the writes and syncs in the data folder
  clock NODES SKEW at TIME for TIME          move the date by -1.5s or +200ms, or let all clocks drift by +1%
  stall NODES TIME at TIME for TIME          hold threads at some of their system calls, each up to this time
  NODES is n1 or n1,n2. LINKS is n1,n2|n3 (both ways), n1->n2 (one way), or several of these; without LINKS the fault
  applies to all links between nodes. TIME is 3s, 0.5s or 200ms, from the first operation; without `for` a fault
  lasts until the time limit.

Exit status: 0 valid, 1 invalid, 2 unknown, 254 invalid arguments, 255 the test could not finish or a node crashed.";

impl TestArgs {
    /// Returns the plan from `--plan`, or a plan from the other options. `default_seed` applies if no option sets a seed.
    pub(super) fn to_plan(&self, workloads: &[&'static dyn Workload], default_seed: u64) -> io::Result<Plan> {
        let Some(path) = &self.plan else {
            let settings = self.settings(self.seed.unwrap_or(default_seed))?;
            return Ok(Plan { workload: self.load.workload, settings, operations: None });
        };

        let mut plan = read_plan(path, workloads)?;
        plan.settings.logging = self.logging.messages();
        self.load.apply_program_options(&mut plan.settings);
        if let Some(seed) = self.seed {
            plan.settings.set_seed(seed);
        }
        Ok(plan)
    }

    fn settings(&self, seed: u64) -> io::Result<Settings> {
        let load = &self.load;
        if load.latency.is_none() && load.latency_dist != Some(Distribution::Constant) {
            print_note(&"--latency-dist has no effect without --latency");
        }

        let mut settings =
            Settings { seed, logging: self.logging.messages(), ..load.settings(self.driver())? };
        self.workload.apply(&mut settings);
        settings.search.requirements =
            self.exercise.as_ref().map(|task| task.requirements).unwrap_or_default();

        self.nodes.apply(&load.fault, &mut settings)?;
        settings.workers = match load.concurrency {
            Some(concurrency) => concurrency.clients(settings.nodes),
            None => settings.nodes,
        };

        check_fault_nodes(&settings)?;
        Ok(settings)
    }

    /// Prints a line about the selection of tests. With `--json`, it is a note on stderr.
    pub(super) fn announce(&self, line: &str) -> io::Result<()> {
        if self.json {
            print_note(&line);
            return Ok(());
        }
        print_styled(&Text::from_line(line))
    }

    pub(super) const fn driver(&self) -> Driver {
        Driver::new(self.sim, self.bin.is_some())
    }
}
