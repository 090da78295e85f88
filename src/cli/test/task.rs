//! `--task`: the tests that `grade` runs for exercises of Gossip Glomers.

use std::ffi::OsString;
use std::io;

use clap::builder::Resettable;
use clap::parser::ValueSource;
use clap::{Args as _, Command, FromArgMatches as _};

use super::args::TestArgs;
use super::runner;
use crate::cli::interrupt::check_signal;
use crate::cli::job::command_line::{self, one_line};
use crate::cli::job::exercise::{self, DEFAULT_SEEDS, FIRST_SEED};
use crate::cli::job::options::workloads;
use crate::cli::job::own_node::OwnNode;
use crate::cli::print::terminal::{invalid, print_styled};
use crate::cli::print::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::grade::Task;
use crate::workbench::report::junit::Case;
use crate::workbench::text::format::counted;

const OWN_NODE: &str = " with messenger's own node; use --bin to test yours";

/// Runs the tasks until one fails, and returns the last exit status.
pub(super) fn run_all(args: &mut TestArgs, own: OwnNode<'_>, cases: &mut Vec<Case>) -> io::Result<u8> {
    let has_nodes = args.nodes.is_given();
    let is_json = args.json;
    let show = |text: Text| if is_json { Ok(()) } else { print_styled(&text) };
    let whose = if args.bin.is_none() && own.only.is_none() { OWN_NODE } else { "" };
    for task in exercise::select(&args.task)? {
        set_options(args, &task, has_nodes, own)?;
        let label = format!("task {}: ", task.name);
        show(Text::from_line(format_args!("{label}{}", task.about)))?;

        let earlier = cases.len();
        let status = runner::run_all(args, own, cases)?;
        if status != 0 {
            if check_signal().is_ok() {
                show(Text::from_line(format_args!("hint: {}", task.hint)))?;
            }
            return Ok(status);
        }
        let tests = format!(" {}{whose}", counted(cases.len() - earlier, "test"));
        show(Text::from_verdict(&label, Verdict::Valid, "passed", &tests))?;
    }
    Ok(0)
}

/// Sets the options of a task's tests, unless the command line has them.
fn set_options(args: &mut TestArgs, task: &Task, has_nodes: bool, own: OwnNode<'_>) -> io::Result<()> {
    let command = TestArgs::augment_args(Command::new("test").no_binary_name(true))
        .mut_arg("workload", |arg| arg.value_parser(workloads(own.workloads)))
        .mut_arg("task", |arg| arg.conflicts_with(Resettable::Reset));
    // The last use of an option wins.
    let words = task.flags().into_iter().map(OsString::from).chain(command_line::words().into_iter().skip(2));
    let in_task = |error| invalid(format!("--task {}: {}", task.name, one_line(&error)));
    let matches = command.try_get_matches_from(words).map_err(in_task)?;
    let parsed = TestArgs::from_arg_matches(&matches).map_err(in_task)?;

    let has_count = matches.value_source("test_count") == Some(ValueSource::CommandLine);
    if args.sim && parsed.seed.is_none() && !has_count {
        args.test_count = task.seeds.unwrap_or(DEFAULT_SEEDS);
    }
    if !has_nodes {
        args.nodes = parsed.nodes;
    }
    args.seed = parsed.seed.or(Some(FIRST_SEED));
    args.load = parsed.load;
    args.workload = parsed.workload;
    args.exercise = Some(task.clone());
    Ok(())
}
