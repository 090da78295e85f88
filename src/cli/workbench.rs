//! The subcommands that `messenger` and every program made with `messenger::main` have.

use std::io;
use std::process::ExitCode;

use clap::Subcommand;

use super::store::clean;
use super::{bench, check, explore, grade, logs, test, trace};
use crate::cli::job::own_node::OwnNode;

#[derive(Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process has only one value of this type")]
pub(super) enum WorkbenchCommand {
    /// Run a workload against a cluster, inject faults and check the results
    Test(test::TestArgs),
    /// Run tests with many seeds, and reduce the first failure to a small test that explains it
    Explore(explore::ExploreArgs),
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
    pub(super) fn run(self, own: OwnNode<'_>) -> io::Result<ExitCode> {
        match self {
            Self::Test(args) => test::run(args, own),
            Self::Explore(args) => explore::run(args, own),
            Self::Logs(args) => logs::run(&args).map(|()| ExitCode::SUCCESS),
            Self::Merge(args) => explore::merge::run(&args),
            Self::Bench(args) => bench::run(&args, own),
            Self::Grade(args) => grade::run(&args, own),
            Self::Clean(args) => clean::run(&args).map(|()| ExitCode::SUCCESS),
            Self::Check(args) => check::run(&args),
            Self::Trace(args) => trace::run(args).map(|()| ExitCode::SUCCESS),
        }
    }
}
