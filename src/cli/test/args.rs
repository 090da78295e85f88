//! The options of `messenger test`.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;

use clap::builder::PossibleValue;
use clap::{Args, Command, Id, value_parser};

use super::nodes::NodesArgs;
use crate::cli::faults::Driver;
use crate::cli::input::read_text;
use crate::cli::options::{LoadArgs, OneOf, count, count_to, program_parser};
use crate::cli::terminal::invalid;
use crate::workbench::checker::stats::Availability;
use crate::workbench::environment::journal::Logging;
use crate::workbench::environment::settings::{Settings, Topology};
use crate::workbench::text::format::with_path;
use crate::workbench::workload::Workload;
use crate::workbench::world::plan::Plan;

/// The plan of a report has up to a million operations.
const PLAN_MEBIBYTES_MAX: usize = 256;

#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are options")]
#[command(after_help = EXAMPLES, args_override_self = true,
    mut_arg("workload", |arg| arg.required(false).default_value("lin-kv")),
    mut_arg("concurrency", |arg| arg.default_value("1n")),
    mut_arg("rate", |arg| arg.default_value("5")),
    mut_arg("time_limit", |arg| arg.required(false).default_value("60")),
    mut_arg("latency", |arg| arg.default_value("0")),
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
    workload: WorkloadArgs,
    /// Show what the nodes write to stderr
    #[arg(long)]
    pub(super) log_stderr: bool,
    /// Log each message that is sent
    #[arg(long)]
    log_net_send: bool,
    /// Log each message that arrives
    #[arg(long)]
    log_net_recv: bool,
    /// Number of tests, each with the next seed; stops at the first that is not valid
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = value_parser!(u64).range(1..))]
    pub(super) test_count: u64,
    /// Seed of operations, latencies and faults, and with --sim of the nodes [default: random]
    #[arg(long, value_name = "NUMBER")]
    pub(super) seed: Option<u64>,
    /// Run the nodes in virtual time: a minute takes seconds, and the same seed gives the same test
    #[arg(long)]
    pub(super) sim: bool,
    /// With --sim: test an example node with a known bug
    #[arg(long, requires = "sim", conflicts_with = "bin")]
    pub(super) planted: bool,
    /// Repeat a test: the plan.json of its report, or a plan written by hand; at most 256 MiB
    #[arg(long, value_name = "FILE", conflicts_with_all = options_in_plan())]
    pub(super) plan: Option<PathBuf>,
    /// Print the results as JSON, one test per line
    #[arg(long)]
    pub(super) json: bool,
    /// Write the verdicts to this file as `JUnit` XML
    #[arg(long, value_name = "FILE")]
    pub(super) junit: Option<PathBuf>,
    /// Folder of the reports
    #[arg(long, value_name = "FOLDER", default_value = "store")]
    pub(super) store: PathBuf,
    /// Arguments for the nodes, as in Maelstrom
    #[arg(value_name = "ARGS", hide = true)]
    pub(super) positional: Vec<OsString>,
    /// Arguments for the nodes
    #[arg(last = true, value_name = "ARGS")]
    pub(super) args: Vec<OsString>,
}

#[derive(Args)]
struct WorkloadArgs {
    /// Neighbours that a broadcast test suggests to the nodes
    #[arg(long, default_value = "grid", value_parser = topologies())]
    topology: Topology,
    /// Operations that must succeed: total, or a fraction such as 0.99
    #[arg(long, value_name = "FRACTION", value_parser = availability)]
    availability: Option<Availability>,
    /// Number of keys in use at a time [default: depends on the workload]
    #[arg(long, value_name = "COUNT", value_parser = |text: &str| count_to(1_000_000, text))]
    key_count: Option<usize>,
    /// Maximum operations in a transaction
    #[arg(long, value_name = "COUNT", default_value_t = 4, value_parser = count)]
    max_txn_length: usize,
    /// Maximum writes to a key; then another key replaces it
    #[arg(long, value_name = "COUNT", default_value_t = 16, value_parser = |text: &str| count_to(usize::MAX, text))]
    max_writes_per_key: usize,
    /// Draw the maximum writes of each key from a Zipf distribution, up to 256
    #[arg(long)]
    zipf_writes: bool,
}

const EXAMPLES: &str = "Examples:
  Test a node in Python:
    messenger test -w echo --bin ./node.py --time-limit 5
  Test 25 nodes in a slow network with partitions:
    messenger test -w broadcast --bin ./my-node --node-count 25 --rate 100 --latency 100 --time-limit 60 \
      --nemesis partition
  Simulate a minute of messenger's own nodes in about a second:
    messenger test -w broadcast --sim --time-limit 60 --rate 100 --latency 100 --nemesis partition,loss

Faults for --fault:
  partition LINKS at TIME for TIME           drop all messages on LINKS
  loss RATE [LINKS] at TIME for TIME         drop this fraction of the messages, from 0 to 1
  duplicate RATE [LINKS] at TIME for TIME    deliver this fraction of the messages twice, from 0 to 1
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

        let text = read_text(path, PLAN_MEBIBYTES_MAX).map_err(with_path(path))?;
        let mut plan = Plan::of_workloads(workloads, &text)
            .map_err(|error| invalid(format!("{}: {error}", path.display())))?;

        plan.settings.logging = self.logging();
        if let Some(seed) = self.seed {
            plan.settings.seed = seed;
        }
        Ok(plan)
    }

    fn settings(&self, seed: u64) -> io::Result<Settings> {
        let Self { load, workload, .. } = self;
        let mut settings = Settings {
            topology: workload.topology,
            availability: workload.availability.unwrap_or_default(),
            key_count: workload.key_count,
            max_txn_length: workload.max_txn_length,
            max_writes_per_key: workload.max_writes_per_key,
            seed,
            logging: self.logging(),
            ..load.settings(self.driver())?
        };
        settings.transactions.zipf_writes = workload.zipf_writes;

        self.nodes.apply(&load.fault, &mut settings)?;
        settings.workers = match load.concurrency {
            Some(concurrency) => concurrency.clients(settings.nodes),
            None => settings.nodes,
        };

        check_fault_nodes(&settings)?;
        Ok(settings)
    }

    pub(super) const fn driver(&self) -> Driver {
        Driver::new(self.sim, self.bin.is_some())
    }

    const fn logging(&self) -> Logging {
        Logging { sent: self.log_net_send, received: self.log_net_recv }
    }
}

/// Checks that each `--fault` names only nodes of the test.
fn check_fault_nodes(settings: &Settings) -> io::Result<()> {
    let numbers = settings.node_numbers();
    for fault in &settings.planned_faults {
        if let Some(node) = fault.node_outside(&numbers) {
            let first = numbers.start;
            let last = numbers.end - 1;
            let text = format!("--fault '{fault}': no node n{node}; this test has n{first} to n{last}");
            return Err(invalid(text));
        }
    }
    Ok(())
}

/// Returns the options that conflict with `--plan`, because a plan contains their values.
fn options_in_plan() -> Vec<Id> {
    let command = WorkloadArgs::augment_args(LoadArgs::augment_args(Command::new("")));
    let nodes = ["node_count", "nodes", "names", "nodes_file"].map(Id::from);
    command.get_arguments().map(|arg| arg.get_id().clone()).chain(nodes).collect()
}

fn topologies() -> OneOf<Topology> {
    let trees = [2, 3, 4].map(Topology::Tree);
    let mut choices = Vec::new();
    for topology in [Topology::Grid, Topology::Line, Topology::Total].into_iter().chain(trees) {
        let mut name = PossibleValue::new(topology.to_string());
        if topology == Topology::Tree(2) {
            name = name.alias("tree");
        }
        choices.push((name, topology));
    }
    OneOf(choices)
}

fn availability(text: &str) -> Result<Availability, &'static str> {
    match text.parse() {
        Ok(fraction @ 0.0..=1.0) => Ok(Availability::AtLeast(fraction)),
        _ if text == "total" => Ok(Availability::Total),
        _ => Err("expected total, or a fraction from 0 to 1"),
    }
}
