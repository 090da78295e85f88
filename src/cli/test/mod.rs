//! `messenger test`: runs a workload against a cluster and reports the verdict.

mod args;
mod folder;
mod last;
mod progress;
mod replay;
mod runner;
mod task;

use std::io;
use std::process::ExitCode;
use std::time::Duration;

pub(super) use self::args::TestArgs;
use super::interrupt::pass_on_signal;
use super::outcome::write_junit;
use crate::cli::job::exercise;
use crate::cli::job::nodes::check_positional;
use crate::cli::job::own_node::OwnNode;
use crate::cli::job::slips::note_slips;
use crate::cli::print::shell::program_name;
use crate::cli::print::terminal::invalid;
use crate::reactor;
use crate::workbench::report::junit::{Case, CaseOutcome};

/// Runs the tests. Stops after the first test that is not valid, except in a folder of plans.
pub(super) fn run(mut args: TestArgs, own: OwnNode<'_>) -> io::Result<ExitCode> {
    reactor::log_to_stderr(log::LevelFilter::Info);
    check_positional(&args.positional, args.bin.as_deref())?;
    if program_name() == "maelstrom" && args.bin.is_none() && !args.sim {
        return Err(invalid("--bin is missing: expected the node to test, such as ./node.py"));
    }
    args.args.splice(..0, args.positional.drain(..));

    note_slips(&args.nodes);

    // The JUnit file is also written after an error.
    let mut cases = Vec::new();
    let status = run_selected(&mut args, own, &mut cases);
    args.limit.apply(&args.store, args.plan.as_deref());
    if let Some(path) = &args.junit {
        let suite = if args.plan.is_some() {
            "plan"
        } else if !args.task.is_empty() {
            exercise::SUITE
        } else {
            args.load.workload.name()
        };
        if let Err(error) = &status {
            let outcome = CaseOutcome::Error(error.to_string());
            cases.push(Case { name: suite.to_owned(), took: Duration::ZERO, outcome });
        }
        write_junit(path, suite, &cases)?;
    }
    pass_on_signal(args.driver(), status.as_ref().err());
    if status.is_ok() {
        args.browser.open();
    }
    status.map(ExitCode::from)
}

fn run_selected(args: &mut TestArgs, own: OwnNode<'_>, cases: &mut Vec<Case>) -> io::Result<u8> {
    if args.last {
        return last::run(args, own, cases);
    }
    match args.plan.clone().filter(|path| folder::has_plans(path)) {
        Some(plans) => folder::run(&plans, args, own, cases),
        None if args.task.is_empty() => runner::run_all(args, own, cases),
        None => task::run_all(args, own, cases),
    }
}
