//! The options of `messenger grade`.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use clap::builder::{PathBufValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Args, value_parser};

use crate::args::seconds;
use crate::time::Duration;
use crate::workbench::grade::BUILT_IN;

#[derive(Args)]
#[command(after_help = EXAMPLES, args_override_self = true)]
pub(crate) struct GradeArgs {
    /// Suite of tasks: gossip-glomers, the-messenger, or your own TOML file of at most 4 MiB
    #[arg(value_name = "SUITE", value_parser = SuiteParser, hide_possible_values = true)]
    pub(super) suite: PathBuf,
    /// Program to grade; {name} and {workload} are replaced by the name and workload of each task [default: messenger's own
    /// nodes]
    #[arg(long, value_name = "FILE")]
    pub(super) bin: Option<String>,
    /// Grade only this task; repeatable
    #[arg(long = "task", value_name = "NAME")]
    pub(super) tasks: Vec<String>,
    /// Tasks to grade at the same time; more than one can make tests in real time with latency limits fail [default: 1, with
    /// --sim the number of processors]
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u8).range(1..=64))]
    pub(super) jobs: Option<u8>,
    /// Run the tests in virtual time
    #[arg(long)]
    pub(super) sim: bool,
    /// Maximum time for an expected response in a conversation
    #[arg(long = "patience", value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    pub(super) timeout: Duration,
    /// Print the grade as JSON
    #[arg(long)]
    pub(super) json: bool,
    /// Write the grade to this file as `JUnit` XML
    #[arg(long, value_name = "FILE")]
    pub(super) junit: Option<PathBuf>,
    /// Folder of the reports
    #[arg(long, value_name = "FOLDER", default_value = "store")]
    pub(super) store: PathBuf,
    /// Arguments for the program
    #[arg(last = true, value_name = "ARGS")]
    pub(super) args: Vec<OsString>,
}

const EXAMPLES: &str = "Examples:
  Gossip Glomers with one program per exercise, ./1-echo to ./6c-txn:
    messenger grade gossip-glomers --bin './{name}'
  The fifteen tasks of the course on a build server:
    messenger grade the-messenger --bin ./node.py --jobs 4 --junit grade.xml

Exit status: 0 all tasks passed, 1 a task failed, 254 invalid arguments, 255 the grade is incomplete.";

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
