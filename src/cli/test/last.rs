//! `--last`: repeats the newest failure.

use std::ffi::OsStr;
use std::io;

use super::args::TestArgs;
use super::replay::Origin;
use super::runner::run_all;
use crate::cli::job::command_line::after_build;
use crate::cli::job::exercise;
use crate::cli::job::own_node::OwnNode;
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::{invalid, print_note};
use crate::cli::store::failure::{FailedTask, Failure, Repetition};
use crate::workbench::report::junit::Case;

/// Runs the test of the newest failure, and returns its exit status.
pub(super) fn run(args: &mut TestArgs, own: OwnNode<'_>, cases: &mut Vec<Case>) -> io::Result<u8> {
    select(args, own)?;
    let status = run_all(args, own, cases)?;
    if let Some(task) = args.exercise.as_ref().filter(|_| status == 0) {
        args.announce(&format!("this test meets the rules of task {}", task.name))?;
    }
    Ok(status)
}

/// Sets the plan and the task of the newest failure, and `--sim` if that test ran in virtual time.
fn select(args: &mut TestArgs, own: OwnNode<'_>) -> io::Result<()> {
    let report = match Failure::newest(&args.store)? {
        None => return Err(invalid(format!("--last: {} has no failed test", args.store.display()))),
        Some(Failure::Test(report)) => report,
        Some(Failure::Task(FailedTask { name, repetition: Repetition::Report(report), .. })) => {
            args.exercise = exercise::select(&[name])?.pop();
            args.store.join(report)
        }
        Some(Failure::Task(FailedTask { name, repetition: Repetition::Grade { args, reason }, .. })) => {
            let words: Vec<_> = args.iter().map(|word| quoted(OsStr::new(word))).collect();
            let command = after_build(format!("{} grade {}", own.command(), words.join(" ")));
            return Err(invalid(format!(
                "--last: the last failure is task {name} ({reason}). Only a grade repeats that check: {command}"
            )));
        }
    };

    let task = args.exercise.as_ref().map(|task| format!(", with the rules of task {}", task.name));
    args.announce(&format!("repeating {}{}", report.display(), task.unwrap_or_default()))?;

    // With the other kind of time, the test can pass although the node has the bug.
    let was_virtual = Origin::read(&report).is_some_and(|origin| origin.was_virtual());
    args.sim |= was_virtual && !args.no_sim;
    if args.sim && !was_virtual {
        print_note(&"the last failure was in real time, and may not occur in virtual time");
    }
    args.plan = Some(report);
    Ok(())
}
