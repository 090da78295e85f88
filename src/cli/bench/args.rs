//! The options of `messenger bench`.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use super::requests;
use crate::args::{seconds, size, whole_number};
use crate::cli::job::options::{OneOf, program};
use crate::cli::job::test::Job;
use crate::cli::job::{self, task};
use crate::cli::print::terminal::invalid;
use crate::cli::store::StoreArgs;
use crate::workbench::bench::{ECHO_SIZES, Load, MaxSlowdown, Mix, Settings, Source};
use crate::workbench::environment::settings::Topology;

/// Maximum uses of `--against`. The chart has a colour for each program.
const AGAINST_MAX: usize = 9;

/// Maximum number of nodes. One thread routes all their messages.
const NODES_MAX: usize = 100;

/// Maximum number of loads. Each has a histogram for each program.
const LOADS_MAX: usize = 32;

#[derive(Args)]
#[command(after_help = EXAMPLES, args_override_self = true)]
#[expect(clippy::struct_excessive_bools, reason = "each one is a flag")]
pub(crate) struct BenchArgs {
    /// Node to measure: a file, or a program on PATH [default: this program's own node]
    #[arg(long, value_name = "FILE")]
    pub(super) bin: Option<PathBuf>,
    /// Workload of the requests
    #[arg(short, long, value_name = "NAME", default_value = "echo", value_parser = mixes())]
    workload: Mix,
    /// Number of nodes; Messenger routes their messages without delay
    #[arg(long, value_name = "COUNT", default_value = "1", value_parser = whole_number::<usize>(1..=NODES_MAX))]
    node_count: usize,
    /// Measure an exercise of gossip-glomers, such as 3e: its workload, its nodes and its share of reads
    #[arg(long, value_name = "NAME", conflicts_with_all = ["workload", "node_count", "requests"])]
    task: Option<String>,
    /// Send the bodies in this file of JSON lines in a loop, or the requests of a trace or a journal; "$unique" and "$1..5" become numbers
    #[arg(long, value_name = "FILE", conflicts_with_all = ["workload", "size"])]
    requests: Option<PathBuf>,
    /// Give each node an empty data folder, as a test does, so that the figures include the disk
    #[arg(long)]
    pub(super) disk: bool,
    /// Another node to measure in turns: a program, or a command in quotes; repeatable
    #[arg(long, value_name = "PROGRAM", value_parser = command_line)]
    pub(super) against: Vec<CommandLine>,
    /// Fail if the node needs this much more CPU time than a node of --against
    ///
    /// While the 95 % interval includes the limit, the measurement is repeated, up to five times --time-limit for each program.
    /// The default load is a flood.
    #[arg(long, value_name = "PERCENT", requires = "against", value_parser = max_slowdown)]
    pub(super) max_slowdown: Option<MaxSlowdown>,
    /// Send as many requests as the node can handle
    #[arg(long, help_heading = "Loads")]
    flood: bool,
    /// Closed loop: keep this number of requests pending; can be a list, such as 1,8,64
    #[arg(long, value_name = "COUNT", value_delimiter = ',', value_parser = concurrency, help_heading = "Loads")]
    concurrency: Vec<Load>,
    /// Open loop: send this number of requests per second, even if the node falls behind; can be a list
    #[arg(long, value_name = "RATE", value_delimiter = ',', value_parser = rate, help_heading = "Loads")]
    rate: Vec<Load>,
    /// Bytes of an echo request, from 100 to 1MiB [default: 100]
    #[arg(long, value_name = "SIZE", value_parser = echo_size)]
    size: Option<usize>,
    /// Time for all loads and rounds of one program
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = positive_seconds)]
    time_limit: Duration,
    /// Number of turns of each program, each with new processes [default: 1; with --against 20, with --max-slowdown 50, for a cluster 10, and for the default loads 5]
    #[arg(long, value_name = "COUNT", value_parser = whole_number::<u32>(1..=1000))]
    rounds: Option<u32>,
    /// Time after which the response to the oldest pending request is missing, and a busy cluster has a backlog
    #[arg(long, value_name = "SECONDS", default_value = "5", value_parser = positive_seconds)]
    timeout: Duration,
    /// Profile each node with Linux perf, and draw its flamegraph
    #[arg(long)]
    pub(super) flamegraph: bool,
    /// Show what the node writes to stderr
    #[arg(long)]
    pub(super) log_stderr: bool,
    /// Print the results as one line of JSON
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) store: StoreArgs,
    /// Arguments for the node; {data} is replaced by an empty folder
    #[arg(last = true, value_name = "ARGS")]
    pub(super) args: Vec<OsString>,
}

const EXAMPLES: &str = "The default loads are a flood, one request at a time, and five rates below the flood's throughput.

Examples:
  messenger bench
  messenger bench -w broadcast --bin ./node.py
  messenger bench --bin ./node --against 'python3 node.py' --flood
  messenger bench --bin ./new --against ./old --max-slowdown 5
  messenger bench -w broadcast --bin ./node --node-count 3 --flood
  messenger bench --bin ./node --task 3e
  messenger bench --bin ./node --requests requests.jsonl --disk
  messenger bench --bin ./node --rate 1000,10000 --json
  messenger bench --bin ./node --flood --flamegraph

Exit status: 0 with figures, 1 after a wrong or missing response or beyond --max-slowdown, 2 if that is unclear, 254 for invalid arguments, 255 for other errors.";

#[derive(Clone)]
pub(super) struct CommandLine {
    pub(super) path: PathBuf,
    pub(super) args: Vec<OsString>,
}

impl BenchArgs {
    pub(super) fn settings(&self, line: &job::command_line::CommandLine<'_>) -> io::Result<Settings> {
        let (mix, count, source) = match (&self.task, &self.requests) {
            (Some(name), _) => of_task(name, line)?,
            (_, Some(file)) => (self.workload, self.node_count, Source::File(requests::read(file)?.into())),
            (None, None) => (self.workload, self.node_count, Source::Mix),
        };
        if self.size.is_some() && mix != Mix::Echo {
            return Err(invalid("--size: only the workload echo supports it"));
        }
        if self.flamegraph && !cfg!(target_os = "linux") {
            return Err(invalid(
                "--flamegraph: only Linux supports it; on this system, attach a profiler to the node's process, \
                 such as Instruments on macOS",
            ));
        }
        if self.max_slowdown.is_some() && !cfg!(target_os = "linux") {
            return Err(invalid(
                "--max-slowdown: only Linux supports it, because it needs the CPU time of the nodes",
            ));
        }
        let others = self.against.len();
        if others > AGAINST_MAX {
            return Err(invalid(format!(
                "--against: found {others} programs, expected at most {AGAINST_MAX}"
            )));
        }

        let loads = self.loads()?;
        let default_rounds = match (others, count) {
            (0, _) => 1,
            // Seven loads share each turn.
            _ if loads.is_empty() => 5,
            // The noise of a round hardly depends on its length, so only more rounds narrow the interval.
            (_, 1) if self.max_slowdown.is_some() => 50,
            (_, 1) => 20,
            _ => 10,
        };
        Ok(Settings {
            mix,
            source,
            rpcs: mix.workload().rpcs(),
            echo_size: self.size.unwrap_or(*ECHO_SIZES.start()),
            neighbours: (0..count).map(|node| Topology::default().neighbours(node, count)).collect(),
            loads,
            time_limit: self.time_limit,
            rounds: self.rounds.unwrap_or(default_rounds),
            timeout: self.timeout,
        })
    }

    fn loads(&self) -> io::Result<Vec<Load>> {
        // The default rates differ between programs.
        let needs_flood = self.max_slowdown.is_some() && self.concurrency.is_empty() && self.rate.is_empty();
        let flood = (self.flood || needs_flood).then_some(Load::Flood);
        let loads = [flood.as_slice(), &self.concurrency, &self.rate].concat();
        if loads.len() > LOADS_MAX {
            return Err(invalid(format!(
                "too many loads: found {}, expected at most {LOADS_MAX}",
                loads.len()
            )));
        }
        Ok(loads)
    }
}

/// Returns the workload and the number of nodes of an exercise.
fn of_task(name: &str, line: &job::command_line::CommandLine<'_>) -> io::Result<(Mix, usize, Source)> {
    let [task] = task::select(&[name.to_owned()])?[..] else {
        return Err(invalid(format!("--task {name}: found several tasks, expected one such as 3e")));
    };
    let plan = Job::new(task::flags(task, line)?, line)?.plan;
    let mix = Mix::ALL.into_iter().find(|mix| mix.workload().name() == plan.workload.name());
    Ok((mix.expect("each exercise has a mix"), plan.settings.nodes, Source::Task))
}

fn mixes() -> OneOf<Mix> {
    OneOf(Mix::ALL.map(|mix| (mix.workload().name().into(), mix)).into())
}

/// Splits a command as a shell does, unless it is the path of a file.
fn command_line(text: &str) -> Result<CommandLine, &'static str> {
    if Path::new(text).is_file() {
        return Ok(CommandLine { path: program(text.into()), args: Vec::new() });
    }

    let mut words = shlex::split(text).ok_or("expected a closing quote")?.into_iter();
    let path = words.next().ok_or("expected a program, such as ./node.py")?;
    Ok(CommandLine { path: program(path.into()), args: words.map(OsString::from).collect() })
}

fn concurrency(text: &str) -> Result<Load, String> {
    whole_number(1..=100_000)(text).map(|concurrency| Load::Closed { concurrency })
}

/// Parses a rate. `max`, which `messenger test` also accepts, is a flood.
fn rate(text: &str) -> Result<Load, &'static str> {
    match text.parse() {
        Ok(rate @ 0.1..=1e8) => Ok(Load::Open { rate }),
        _ if text == "max" => Ok(Load::Flood),
        _ => Err("expected requests per second from 0.1 to 100000000, or max"),
    }
}

fn max_slowdown(text: &str) -> Result<MaxSlowdown, &'static str> {
    match text.strip_suffix('%').unwrap_or(text).trim_end().parse() {
        Ok(percent @ 0.0..=1e4) => Ok(MaxSlowdown { percent }),
        _ => Err("expected a percentage from 0 to 10000"),
    }
}

fn echo_size(text: &str) -> Result<usize, &'static str> {
    match size(text) {
        Ok(size) if ECHO_SIZES.contains(&size) => Ok(size),
        _ => Err("expected 100 bytes to 1MiB"),
    }
}

fn positive_seconds(text: &str) -> Result<Duration, &'static str> {
    match seconds(text).map(Duration::from) {
        Ok(duration) if !duration.is_zero() => Ok(duration),
        _ => Err("expected more than 0 and at most 86400 seconds"),
    }
}
