//! The subcommands that `messenger` and every program made with `messenger::main` have.

use std::io;
use std::process::ExitCode;

use clap::Subcommand;

use super::interrupt::end_as_other_processes;
use super::job::command_line::CommandLine;
use super::job::search_args::ExploreArgs;
use super::job::test_args::TestArgs;
use super::store::clean;
use super::{bench, check, explore, grade, logs, test, trace};
use crate::workbench::{open_files, program};

#[derive(Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process has only one value of this type")]
pub(super) enum WorkbenchCommand {
    /// Run a workload against a cluster, inject faults and check the results
    Test(TestArgs),
    /// Run tests with many seeds, and reduce the first failure to a small test that explains it
    Explore(ExploreArgs),
    /// Print the operations, messages, faults and stderr of a test in one order
    Logs(logs::LogsArgs),
    /// Combine the results of the shards of a search
    Merge(explore::merge::MergeArgs),
    /// Measure the throughput, CPU time, memory and latency of one node
    Bench(bench::BenchArgs),
    /// Grade programs with a suite of tests: Gossip Glomers, a course, or your own
    Grade(grade::GradeArgs),
    /// Check a recorded history (Maelstrom, Jepsen, elle-cli)
    Check(check::CheckArgs),
    /// Print and draw the messages between nodes from their trace files
    Trace(trace::TraceArgs),
    /// Remove old reports
    Clean(clean::CleanArgs),
}

impl WorkbenchCommand {
    pub(super) fn run(self, line: &CommandLine<'_>) -> io::Result<ExitCode> {
        end_as_other_processes();
        let result = self.dispatch(line).map_err(open_files::explain);
        program::stop();
        program::check().and(result)
    }

    fn dispatch(self, line: &CommandLine<'_>) -> io::Result<ExitCode> {
        match self {
            Self::Test(args) => test::run(&args, line),
            Self::Explore(args) => explore::run(args, line),
            Self::Logs(args) => logs::run(&args).map(|()| ExitCode::SUCCESS),
            Self::Merge(args) => explore::merge::run(&args, line),
            Self::Bench(args) => bench::run(&args, line),
            Self::Grade(args) => grade::run(&args, line),
            Self::Clean(args) => clean::run(&args).map(|()| ExitCode::SUCCESS),
            Self::Check(args) => check::run(&args),
            Self::Trace(args) => trace::run(args).map(|()| ExitCode::SUCCESS),
        }
    }
}
