//! Options that several subcommands have.

use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, ArgAction, Args, Command, Id};

use crate::args::{millis, seconds};
use crate::cli::input::read_text;
use crate::cli::job::faults::{self, Nemesis};
use crate::cli::print::terminal::invalid;
use crate::time::Duration;
use crate::workbench::checker::models::Model;
use crate::workbench::checker::stats::Availability;
use crate::workbench::driver::subject::Driver;
use crate::workbench::environment::fault::PlannedFault;
use crate::workbench::environment::journal::Logging;
use crate::workbench::environment::network::{Distribution, Latency};
use crate::workbench::environment::settings::{Settings, Topology, TxnOptions};
use crate::workbench::text::format::with_path;
use crate::workbench::workload::{self, Workload};
use crate::workbench::world::plan::Plan;

/// The plan of a report has up to a million operations.
const PLAN_MEBIBYTES_MAX: usize = 256;

/// Maximum plans of a folder.
const PLANS_MAX: usize = 10_000;

/// The ids of the options that a program needs in each of its tests, so they also apply to a plan or a task.
const PROGRAM_OPTIONS: [&str; 2] = ["isolate", "init_timeout"];

// The settings that `test` and `explore` have in common. Each subcommand has its own defaults.
#[derive(Args)]
pub(in crate::cli) struct LoadArgs {
    /// Workload to run: its requests and its checker
    #[arg(short, long, display_order = 0, value_parser = workloads(&workload::ALL))]
    pub(in crate::cli) workload: &'static dyn Workload,
    /// Number of concurrent clients, or 4n for four per node
    #[arg(long, value_name = "COUNT", value_parser = concurrency)]
    pub(in crate::cli) concurrency: Option<Concurrency>,
    /// Operations per second of all clients together; 0: only final reads; max: clients do not pause
    #[arg(long, value_name = "RATE", value_parser = rate)]
    pub(in crate::cli) rate: Option<f64>,
    /// Duration of a test in seconds, without final reads
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub(in crate::cli) time_limit: Option<Duration>,
    /// Mean latency of messages between nodes, in milliseconds
    #[arg(long, value_name = "MILLIS", value_parser = millis)]
    pub(in crate::cli) latency: Option<Duration>,
    /// Distribution of the latencies around that mean
    #[arg(long, value_name = "DISTRIBUTION", value_parser = distributions())]
    pub(in crate::cli) latency_dist: Option<Distribution>,
    /// Deliver the messages of each link between nodes in order and at most once, as TCP does
    #[arg(long)]
    ordered_links: bool,
    /// Give each node its own address, and refuse all peers outside the test; for programs in virtual time
    #[arg(long)]
    pub(in crate::cli) isolate: bool,
    /// Time for a node to respond to init, also after a restart, in seconds [default: 10]
    #[arg(long, value_name = "SECONDS", value_parser = init_timeout)]
    init_timeout: Option<Duration>,
    /// Faults to inject at random times
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', action = ArgAction::Set, num_args = 1,
        value_parser = nemeses())]
    pub(in crate::cli) nemesis: Option<Vec<Nemesis>>,
    /// Mean time until a fault begins, and until it ends, in seconds
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub(in crate::cli) nemesis_interval: Option<Duration>,
    /// Fault to inject at a given time: 'partition n1|n2,n3 at 3s for 5s'. Repeatable
    #[arg(long, value_name = "FAULT")]
    pub(in crate::cli) fault: Vec<PlannedFault>,
    /// Consistency models that transactions must satisfy: read-committed,repeatable-read
    #[arg(long, value_name = "MODELS", default_value = "strict-serializable",
        value_parser = Model::parse_list)]
    // clap parses one model per value for a `Vec`, but a whole list for a `std::vec::Vec`.
    pub(in crate::cli) consistency_models: std::vec::Vec<Model>,
}

impl LoadArgs {
    /// Whether the clients do not pause between operations.
    pub(in crate::cli) fn has_maximum_rate(&self) -> bool {
        self.rate == Some(f64::INFINITY)
    }

    /// Returns the settings. The caller sets the numbers of nodes and clients.
    pub(in crate::cli) fn settings(&self, driver: Driver) -> io::Result<Settings> {
        if driver != Driver::RealTime && self.has_maximum_rate() {
            return Err(invalid("--rate max needs real time: expected a number"));
        }

        let mut default = Settings::default();
        default.search.orders_links = self.ordered_links;
        self.apply_program_options(&mut default);
        default.search.pause_after_init = Settings::PAUSE_AFTER_INIT;
        let is_possible = |fault| driver.can_inject(fault) && default.allows(fault);
        Ok(Settings {
            rate: self.rate.filter(|rate| rate.is_finite()),
            time_limit: self.time_limit.unwrap_or(default.time_limit),
            latency: self.latency(driver),
            faults: faults::kinds(self.nemesis.as_deref().unwrap_or_default(), is_possible)?,
            fault_interval: self
                .nemesis_interval
                .unwrap_or(default.fault_interval)
                .max(Duration::from_millis(1)),
            planned_faults: self.fault.clone(),
            transactions: TxnOptions { models: self.consistency_models.clone(), ..TxnOptions::default() },
            ..default
        })
    }

    /// Applies the [`PROGRAM_OPTIONS`] that are given.
    pub(in crate::cli) fn apply_program_options(&self, settings: &mut Settings) {
        settings.search.isolates_nodes |= self.isolate;
        settings.search.init_timeout = self.init_timeout.max(settings.search.init_timeout);
    }

    fn latency(&self, driver: Driver) -> Latency {
        match self.latency {
            None if driver.is_virtual() => Latency::LOCAL,
            mean => Latency { mean: mean.unwrap_or_default(), spread: self.latency_dist.unwrap_or_default() },
        }
    }
}

#[derive(Args)]
pub(in crate::cli) struct WorkloadArgs {
    /// Neighbours that a broadcast test suggests to the nodes
    #[arg(long, default_value = "grid", value_parser = topologies())]
    topology: Topology,
    /// Operations that must succeed: total, or a fraction such as 0.99
    #[arg(long, value_name = "FRACTION", value_parser = availability)]
    pub(in crate::cli) availability: Option<Availability>,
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

impl WorkloadArgs {
    pub(in crate::cli) fn apply(&self, settings: &mut Settings) {
        settings.topology = self.topology;
        settings.availability = self.availability.unwrap_or_default();
        settings.key_count = self.key_count;
        settings.max_txn_length = self.max_txn_length;
        settings.max_writes_per_key = self.max_writes_per_key;
        settings.transactions.zipf_writes = self.zipf_writes;
    }
}

#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are options")]
pub(in crate::cli) struct LoggingArgs {
    /// Show what the nodes write to stderr
    #[arg(long)]
    pub(in crate::cli) log_stderr: bool,
    /// Print the full summary on a terminal too
    #[arg(long)]
    pub(in crate::cli) verbose: bool,
    /// Log each message that is sent
    #[arg(long)]
    log_net_send: bool,
    /// Log each message that arrives
    #[arg(long)]
    log_net_recv: bool,
}

impl LoggingArgs {
    pub(in crate::cli) const fn messages(&self) -> Logging {
        Logging { sent: self.log_net_send, received: self.log_net_recv }
    }
}

/// Returns the options that conflict with `--plan`, because a plan contains their values.
pub(in crate::cli) fn options_in_plan() -> Vec<Id> {
    let command = WorkloadArgs::augment_args(LoadArgs::augment_args(Command::new("")));
    let nodes = ["node_count", "nodes", "names", "nodes_file"].map(Id::from);
    let ids = command.get_arguments().map(|arg| arg.get_id().clone());
    ids.filter(|id| !PROGRAM_OPTIONS.contains(&id.as_str())).chain(nodes).collect()
}

/// Returns the file that `--plan` names: the plan itself, or the folder or page of its report.
pub(in crate::cli) fn plan_file(path: &Path) -> PathBuf {
    if path.is_dir() {
        path.join("plan.json")
    } else if path.ends_with("index.html") {
        path.with_file_name("plan.json")
    } else {
        path.to_owned()
    }
}

/// Returns the files `*.json` of a folder in the order of their names, without hidden files.
pub(in crate::cli) fn plan_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in folder.read_dir().map_err(with_path(folder))? {
        let name = entry.map_err(with_path(folder))?.file_name();
        if name.as_encoded_bytes().ends_with(b".json") && !name.as_encoded_bytes().starts_with(b".") {
            files.push(folder.join(name));
        }
        if files.len() > PLANS_MAX {
            return Err(invalid(format!(
                "{}: too many plans: expected at most {PLANS_MAX}",
                folder.display()
            )));
        }
    }
    files.sort();
    Ok(files)
}

/// Reads the plan of `--plan`.
pub(in crate::cli) fn read_plan(path: &Path, workloads: &[&'static dyn Workload]) -> io::Result<Plan> {
    if path.is_dir() && !plan_file(path).exists() {
        return Err(invalid(format!(
            "--plan {}: the folder has no plan.json; expected the folder of a report, such as store/latest",
            path.display()
        )));
    }

    let path = &plan_file(path);
    let text = read_text(path, PLAN_MEBIBYTES_MAX).map_err(with_path(path))?;
    Plan::of_workloads(workloads, &text).map_err(|error| invalid(format!("{}: {error}", path.display())))
}

#[derive(Clone, Copy)]
pub(in crate::cli) struct Concurrency {
    clients: usize,
    is_per_node: bool,
}

impl Concurrency {
    /// The number of clients for this number of nodes.
    pub(in crate::cli) const fn clients(self, nodes: usize) -> usize {
        if self.is_per_node { self.clients * nodes } else { self.clients }
    }

    /// The number of clients for each node, if the number of clients depends on the nodes.
    pub(in crate::cli) fn per_node(self) -> Option<usize> {
        self.is_per_node.then_some(self.clients)
    }
}

/// Parses a name from a list. `--help` and shell completions show the list.
#[derive(Clone)]
pub(in crate::cli) struct OneOf<T>(pub Vec<(PossibleValue, T)>);

impl<T: Clone + Send + Sync + 'static> TypedValueParser for OneOf<T> {
    type Value = T;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<T, clap::Error> {
        // Remove spaces, because a list can have spaces after its commas.
        let value = value.to_str().map_or(value, |text| OsStr::new(text.trim()));

        let names = PossibleValuesParser::new(self.0.iter().map(|(name, _)| name.clone()));
        let given = names.parse_ref(command, arg, value)?;

        let found = self.0.iter().find(|(name, _)| name.matches(&given, false));
        let (_, value) = found.expect("the parser accepts no other name");
        Ok(value.clone())
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(self.0.iter().map(|(name, _)| name.clone())))
    }
}

pub(in crate::cli) fn workloads(all: &[&'static dyn Workload]) -> OneOf<&'static dyn Workload> {
    let choices = all.iter().map(|&workload| {
        let name = PossibleValue::new(workload.name()).aliases(workload.aliases());
        (name, workload)
    });
    OneOf(choices.collect())
}

fn distributions() -> OneOf<Distribution> {
    let all = [Distribution::Constant, Distribution::Uniform, Distribution::Exponential];
    OneOf(all.map(|distribution| (distribution.name().into(), distribution)).into())
}

fn nemeses() -> OneOf<Nemesis> {
    OneOf(Nemesis::all().map(|nemesis| (nemesis.value(), nemesis)).collect())
}

/// Parses `--bin`.
pub(in crate::cli) fn program_parser() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().map(program)
}

/// Returns the path of a program. A file in the current folder takes precedence over a program on `PATH`.
pub(in crate::cli) fn program(name: PathBuf) -> PathBuf {
    let is_bare = name.components().count() == 1 && !name.starts_with(".");
    if is_bare && name.is_file() { Path::new(".").join(name) } else { name }
}

/// Sets the workloads that `-w` accepts in each subcommand.
pub(in crate::cli) fn with_workloads(mut command: Command, all: &[&'static dyn Workload]) -> Command {
    for name in ["test", "explore", "check"] {
        let accepted = if name == "check" { workload::checkable(all) } else { all.to_vec() };
        command = command.mut_subcommand(name, |subcommand| {
            subcommand.mut_arg("workload", |arg| arg.value_parser(workloads(&accepted)))
        });
    }
    command
}

pub(in crate::cli) fn count(text: &str) -> Result<usize, String> {
    count_to(1_000, text)
}

pub(in crate::cli) fn count_to(max: usize, text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(count) if (1..=max).contains(&count) => Ok(count),
        _ => Err(format!("expected 1 to {max}")),
    }
}

fn concurrency(text: &str) -> Result<Concurrency, &'static str> {
    let number = text.strip_suffix('n').unwrap_or(text);
    match number.parse() {
        Ok(clients @ 1..=10_000) => Ok(Concurrency { clients, is_per_node: text.ends_with('n') }),
        _ => Err("expected a number of clients such as 10, or 4n for four per node"),
    }
}

fn init_timeout(text: &str) -> Result<Duration, &'static str> {
    match seconds(text) {
        Ok(time) if (Duration::from_millis(1)..=Settings::TIME_MAX).contains(&time) => Ok(time),
        _ => Err("expected seconds from 0.001 to 86400"),
    }
}

/// Parses a rate. `max` is infinity.
fn rate(text: &str) -> Result<f64, &'static str> {
    match text.parse() {
        Ok(rate) if (0.0..=Settings::RATE_MAX).contains(&rate) => Ok(rate),
        _ if text == "max" => Ok(f64::INFINITY),
        _ => Err("expected operations per second from 0 to 1000000, or max"),
    }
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
