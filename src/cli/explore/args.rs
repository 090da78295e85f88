//! Options of `messenger explore`.

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::{ArgAction, Args, value_parser};

use crate::args::seconds;
use crate::cli::faults::Driver;
use crate::cli::options::{LoadArgs, count, nodes, program_parser};
use crate::cli::terminal::{ignore_broken_pipe, invalid, print_styled};
use crate::cli::text::Text;
use crate::nodes::own::{self, OtherNode};
use crate::time::Duration;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::{Drawn, Swarm};

#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are options")]
#[command(after_help = EXAMPLES, args_override_self = true,
    mut_arg("nemesis", |arg| arg.action(ArgAction::Append)))]
pub(crate) struct ExploreArgs {
    /// Node to test: a file, or a program on PATH [default: messenger's own node]
    #[arg(long, value_name = "FILE", value_parser = program_parser())]
    pub(super) bin: Option<PathBuf>,
    /// Fail if virtual time is not available for --bin [default: run its tests in real time]
    #[arg(long)]
    pub(super) sim: bool,
    /// Run the tests of --bin in real time
    #[arg(long, requires = "bin", conflicts_with_all = ["sim", "check_determinism"])]
    pub(super) real_time: bool,
    /// Another of messenger's nodes: raft for lin-kv, g-counter-over-seq-kv for g-counter
    #[arg(long, value_name = "NAME", conflicts_with_all = ["bin", "planted"], value_parser = nodes(&own::OTHERS))]
    pub(super) node: Option<OtherNode>,
    /// Run a node that has a bug on purpose: broadcast and lin-kv have one
    #[arg(long, conflicts_with = "bin")]
    pub(super) planted: bool,
    /// Maximum number of seeds
    #[arg(long, value_name = "COUNT", default_value_t = 1_000, value_parser = value_parser!(u64).range(1..))]
    pub(super) seeds: u64,
    /// First seed
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    pub(super) first_seed: u64,
    /// Stop after this time, in seconds
    #[arg(long = "for", value_name = "SECONDS", value_parser = seconds)]
    pub(super) time: Option<Duration>,
    /// Maximum time for removing operations and faults from a failed test, in seconds
    #[arg(long, value_name = "SECONDS", default_value = "30", value_parser = seconds)]
    pub(super) shrink: Duration,
    /// Run one part of the seeds: 3/16 is the third of sixteen disjoint parts
    #[arg(long, value_name = "PART/PARTS", default_value = "1/1", value_parser = Shard::parse)]
    pub(super) shard: Shard,
    /// Number of tests that run in parallel [default: the number of processors]
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u16).range(1..=1024))]
    pub(super) jobs: Option<u16>,
    /// Print the result of each seed as JSON, one seed per line
    #[arg(long)]
    pub(super) json: bool,
    /// Run each seed twice and print the first difference
    #[arg(long)]
    pub(super) check_determinism: bool,
    /// Number of nodes
    #[arg(long, value_name = "COUNT", value_parser = count)]
    node_count: Option<usize>,
    #[command(flatten)]
    pub(super) load: LoadArgs,
    /// Folder of the reports
    #[arg(long, value_name = "FOLDER", default_value = "store")]
    pub(super) store: PathBuf,
    /// Arguments for the nodes
    #[arg(last = true, value_name = "ARGS", requires = "bin")]
    pub(super) args: Vec<OsString>,
}

const EXAMPLES: &str = "Examples:
  Find and explain a deliberate bug:
    messenger explore -w broadcast --planted
  Test messenger's own node for a minute:
    messenger explore -w lin-kv --seeds 1000000 --for 60
  Test a node in any language:
    messenger explore -w broadcast --bin ./my-node --seeds 100

Each seed draws the settings that no option sets: 1 to 5 nodes, 1n to 3n clients, 1 to 100 operations per second, a \
latency of up to 100 ms, and some of the faults partition, pause, loss and duplicate.

Exit status: 0 no seed failed, 1 a seed failed, 2 all seeds are unknown, 254 invalid arguments, 255 the search ended early.";

/// The faults that every correct node can handle, also without a data folder.
const DEFAULT_FAULTS: [Fault; 7] = [
    Fault::Partition,
    Fault::Pause,
    Fault::Loss,
    Fault::Duplicate,
    Fault::Slow,
    Fault::Reorder,
    Fault::Stall,
];

/// The time limit of tests in real time, which are too slow for longer ones.
const REAL_TIME_LIMIT: Duration = Duration::from_secs(5);

/// Returns the settings that all seeds share, and marks the settings that each seed draws.
pub(super) fn swarm(args: &ExploreArgs, is_virtual: bool) -> io::Result<Swarm> {
    let load = &args.load;
    let driver = Driver::new(is_virtual, args.bin.is_some());
    let mut fixed = load.settings(driver)?;
    driver.check(&fixed)?;
    fixed.search.requires_progress = is_virtual;
    fixed.search.kills_between_writes = driver == Driver::Traced;
    if load.nemesis.is_none() && load.fault.is_empty() {
        fixed.faults = DEFAULT_FAULTS.into_iter().filter(|&fault| driver.can_inject(fault)).collect();
    }
    if load.time_limit.is_none() && !is_virtual {
        fixed.time_limit = REAL_TIME_LIMIT;
    }

    // The search needs no journal for this program's own nodes: a failed test runs again for its report.
    fixed.journal_size = if args.bin.is_none() { 0 } else { Settings::default().journal_size };
    if let Some(count) = args.node_count {
        fixed.nodes = count;
    }
    if let Some(concurrency) = load.concurrency {
        if concurrency.is_per_node && args.node_count.is_none() {
            let text =
                "--concurrency per node needs --node-count: without it, the node count differs by seed";
            return Err(invalid(text));
        }
        fixed.workers = concurrency.clients(fixed.nodes);
    }

    let drawn = Drawn {
        nodes: args.node_count.is_none(),
        workers: load.concurrency.is_none(),
        rate: load.rate.is_none(),
        latency: load.latency.is_none(),
        faults: &[],
        subset_of_faults: true,
        pace: load.nemesis_interval.is_none(),
        time_limit: load.time_limit.is_none() && is_virtual && load.fault.is_empty(),
    };

    let swarm = Swarm { workload: load.workload, fixed, drawn };
    swarm.settings(args.first_seed).check().map_err(|error| invalid(error.to_string()))?;
    Ok(swarm)
}

/// Prints a line as [`print_text`] does.
pub(super) fn print_line(args: &ExploreArgs, line: &str) -> io::Result<()> {
    print_text(args, &Text::from_line(line))
}

/// Prints to stdout, or with `--json` to stderr.
pub(super) fn print_text(args: &ExploreArgs, text: &Text) -> io::Result<()> {
    if args.json {
        ignore_broken_pipe(anstream::stderr().write_all(text.as_bytes()))
    } else {
        print_styled(text)
    }
}

/// One of several disjoint parts of the seeds.
#[derive(Clone, Copy)]
pub(super) struct Shard {
    /// From 1 to `parts`.
    part: u64,
    parts: u64,
}

impl Shard {
    fn parse(text: &str) -> Result<Self, &'static str> {
        const EXPECTED: &str = "expected PART/PARTS, such as 3/16";

        let (part, parts) = text.split_once('/').ok_or(EXPECTED)?;
        match (part.parse(), parts.parse()) {
            (Ok(part), Ok(parts)) if (1..=parts).contains(&part) => Ok(Self { part, parts }),
            _ => Err(EXPECTED),
        }
    }

    /// Returns the seed with this index in the part. From seed 0, part 3 of 16 has the seeds 2, 18, 34 and so on.
    pub(super) const fn seed(self, first_seed: u64, index: u64) -> u64 {
        first_seed.wrapping_add(index.wrapping_mul(self.parts)).wrapping_add(self.part - 1)
    }
}
