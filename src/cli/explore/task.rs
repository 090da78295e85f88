//! `--task`: the rules of an exercise of Gossip Glomers.

use std::{io, slice};

use clap::Parser;

use super::args::{ExploreArgs, print_line};
use crate::cli::job::exercise;
use crate::cli::job::faults::Nemesis;
use crate::cli::job::nodes::NodesArgs;
use crate::cli::job::options::{LoadArgs, WorkloadArgs};
use crate::cli::print::terminal::invalid;
use crate::workbench::grade::Task;
use crate::workbench::workload::Workload;

/// The options of a task's test.
#[derive(Parser)]
#[command(no_binary_name = true)]
struct Rules {
    #[command(flatten)]
    load: LoadArgs,
    #[command(flatten)]
    nodes: NodesArgs,
    #[command(flatten)]
    workload: WorkloadArgs,
}

/// Sets the options that `--task` stands for, unless the command line has them.
pub(super) fn apply(args: &mut ExploreArgs, workloads: &[&'static dyn Workload]) -> io::Result<()> {
    let Some(name) = &args.task else { return Ok(()) };
    let tasks = exercise::select(slice::from_ref(name))?;
    let [task] = &tasks[..] else {
        let numbers = tasks.iter().map(Task::number).collect::<Vec<_>>().join(", ");
        return Err(invalid(format!("--task {name}: a search has one task; expected one of {numbers}")));
    };
    let rules = Rules::try_parse_from(task.flags()).expect("the tasks of the suite have valid options");

    let workload = rules.load.workload.name();
    let Some(&workload) = workloads.iter().find(|known| known.name() == workload) else {
        return Err(invalid(format!("--task {name}: this program has no workload {workload}")));
    };
    args.load.workload = workload;
    args.load.consistency_models = rules.load.consistency_models;
    args.load.latency = args.load.latency.or(rules.load.latency);
    args.requirements = task.requirements;
    args.workload.availability = args.workload.availability.or(rules.workload.availability);
    args.load.nemesis.get_or_insert(rules.load.nemesis.unwrap_or_else(|| vec![Nemesis::None]));
    if !args.has_fixed_nodes() {
        args.nodes.node_count = rules.nodes.node_count;
    }
    print_line(args, &format!("task {}: {}", task.name, task.about))
}
