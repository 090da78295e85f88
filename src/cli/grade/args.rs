//! The options of `messenger grade`.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use clap::builder::{PathBufValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Args};

use crate::args::{seconds, whole_number};
use crate::cli::job::confinement::{AllowanceArgs, is_of_submission};
use crate::cli::job::options::OutputArgs;
use crate::cli::job::task::{FIRST_SEED, SUITE};
use crate::time::Duration;
use crate::workbench::driver::cores;
use crate::workbench::grade::BUILT_IN;
use crate::workbench::report::html::GRADES_PAGE;

/// Maximum tests of a task.
pub(super) const SEEDS_MAX: u64 = 1_000;

#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are options")]
#[command(after_help = EXAMPLES, args_override_self = true,
    mut_arg("junit", |arg| arg.help("Write the grade to this file as JUnit XML")),
    mut_arg("junit_stable_names", |arg| arg.help(STABLE_NAMES_HELP)),
    mut_args(|arg| if is_of_submission(&arg) { arg.requires("submissions") } else { arg }))]
pub(crate) struct GradeArgs {
    /// Suite of tasks: gossip-glomers, the-messenger, or your own TOML file of at most 4 MiB
    #[arg(value_name = "SUITE", default_value = SUITE, value_parser = SuiteParser, hide_possible_values = true)]
    pub(super) suite: PathBuf,
    /// Program to grade; {name} and {workload} are replaced by the name and workload of each task [default: messenger's own
    /// nodes]
    #[arg(long, value_name = "FILE")]
    pub(super) bin: Option<String>,
    /// Grade each subfolder of this folder; the program of --bin runs in the subfolder
    #[arg(long, value_name = "FOLDER", requires = "bin")]
    pub(super) submissions: Option<PathBuf>,
    #[command(flatten)]
    pub(super) allowance: AllowanceArgs,
    /// Grade only these tasks, such as 3b-broadcast, 3b, 3 or 1,3b; repeatable
    #[arg(long = "task", value_name = "NAMES")]
    pub(super) tasks: Vec<String>,
    /// Check the suite and print its tasks, without grading
    #[arg(long, conflicts_with_all = ["json", "junit", "csv"])]
    pub(super) list: bool,
    /// Tasks to grade at the same time; more than one can make tests in real time with latency limits fail, and --jobs 1 also
    /// runs the tests of an exercise one by one [default: 1, with --sim the number of cores]
    #[arg(long, value_name = "COUNT", value_parser = whole_number::<u8>(1..=64))]
    pub(super) jobs: Option<u8>,
    /// Run the tests in virtual time
    #[arg(long)]
    pub(super) sim: bool,
    /// Run in real time, although the key `sim` of messenger.toml selects virtual time
    #[arg(long = "no-sim", conflicts_with = "sim")]
    _no_sim: bool,
    /// Give each node its own address and localhost, and refuse all peers outside the test; needs virtual time
    #[arg(long)]
    pub(super) hosts: bool,
    /// As --hosts, but localhost can lead to another node that has the port
    #[arg(long)]
    pub(super) isolate: bool,
    /// First seed of each task, unless the task has its own
    #[arg(long, value_name = "NUMBER", default_value_t = FIRST_SEED, value_parser = whole_number(0..=u64::MAX))]
    pub(super) seed: u64,
    /// Tests that each task has to pass, each with the next seed [default: the task's number, or 3]
    #[arg(long, visible_alias = "test-count", value_name = "COUNT", value_parser = whole_number::<u64>(1..=SEEDS_MAX))]
    pub(super) seeds: Option<u64>,
    /// Maximum real time for one test [default: 600 plus 30 times its time limit and --init-timeout]
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub(super) test_timeout: Option<Duration>,
    /// Maximum time for an expected response in a conversation
    #[arg(long = "patience", value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    pub(super) timeout: Duration,
    /// Print the grade as JSON
    #[arg(long)]
    pub(super) json: bool,
    /// Print each task with its full reason on a terminal too
    #[arg(long, visible_short_alias = 'v')]
    pub(super) verbose: bool,
    /// Write the points to this file as CSV, with a row for each submission
    #[arg(long, value_name = "FILE")]
    pub(super) csv: Option<PathBuf>,
    /// Write the CSV with a byte order mark and CRLF, which Excel needs for names such as Zoë
    #[arg(long, requires = "csv")]
    pub(super) csv_excel: bool,
    #[command(flatten)]
    pub(super) output: OutputArgs,
    /// Arguments for the program
    #[arg(last = true, value_name = "ARGS")]
    pub(super) args: Vec<OsString>,
}

impl GradeArgs {
    pub(super) fn suite_name(&self) -> String {
        self.suite.to_string_lossy().into_owned()
    }

    pub(super) fn jobs(&self) -> usize {
        match self.jobs {
            Some(jobs) => usize::from(jobs),
            None if self.sim => cores::count(),
            None => 1,
        }
    }

    /// The page with the table of all submissions.
    pub(super) fn page(&self) -> PathBuf {
        self.output.store.path.join(GRADES_PAGE)
    }
}

const STABLE_NAMES_HELP: &str = "Leave the program and the seeds out of the names in that file, so that a build server keeps their history";

const EXAMPLES: &str = "Examples:
  Gossip Glomers with one program per exercise, ./1-echo to ./6c-txn:
    messenger grade gossip-glomers --bin './{name}'
  The fifteen tasks of the course on a build server:
    messenger grade the-messenger --bin ./node.py --jobs 4 --junit grade.xml
  A class, with a subfolder for each student, in one table:
    messenger grade lab.toml --sim --submissions class --bin ./node --csv grades.csv

Exit status: 0 all tasks passed, 1 a task failed, 2 a task is unknown, or has a gap with --strict, 254 invalid arguments or suite, 255 the grade is incomplete.";

/// Accepts any path as a suite. Shell completions suggest the built-in suites.
#[derive(Clone)]
struct SuiteParser;

impl TypedValueParser for SuiteParser {
    type Value = PathBuf;

    fn parse_ref(
        &self,
        command: &clap::Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<PathBuf, clap::Error> {
        PathBufValueParser::new().parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(BUILT_IN.into_iter().map(|(name, _)| PossibleValue::new(name))))
    }
}
