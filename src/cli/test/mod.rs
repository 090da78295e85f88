//! `messenger test`: runs a workload against a cluster and reports the verdict.

mod args;
mod nodes;
mod progress;
mod runner;

use std::cell::RefCell;
use std::ffi::OsStr;
use std::io;
use std::process::ExitCode;

pub(super) use self::args::TestArgs;
use self::nodes::unused_options;
use self::runner::Runner;
use super::interrupt::Interrupts;
use super::outcome::write_junit;
use super::own_node::OwnNode;
use super::shell::{program_name, quoted};
use super::terminal::{invalid, print_note};
use crate::reactor;
use crate::workbench::workload;

/// Runs the tests. Stops after the first test that is not valid.
pub(super) fn run(mut args: TestArgs, own: OwnNode<'_>) -> io::Result<ExitCode> {
    reactor::log_to_stderr(log::LevelFilter::Info);
    check_positional(&args)?;
    args.args.splice(..0, args.positional.drain(..));

    let runner = Runner {
        args: &args,
        own: OwnNode { other: args.nodes.own(), ..own },
        interrupts: Interrupts::new()?,
        starts: RefCell::default(),
    };
    let unused = unused_options().join(", ");
    if !unused.is_empty() {
        print_note(&format_args!(
            "these options have no effect, because the nodes are local processes: {unused}"
        ));
    }

    // The JUnit file is also written after an error.
    let mut cases = Vec::new();
    let status = runner.run_all(&mut cases);
    if let Some(path) = &args.junit {
        let suite = if args.plan.is_some() { "plan" } else { args.load.workload.name() };
        write_junit(path, suite, &cases)?;
    }
    status.map(ExitCode::from)
}

/// Without `--bin`, refuses arguments for nodes and suggests the missing option.
fn check_positional(args: &TestArgs) -> io::Result<()> {
    let Some(first) = args.positional.first() else {
        if program_name() == "maelstrom" && args.bin.is_none() && !args.sim {
            return Err(invalid("--bin is missing: expected the node to test, such as ./node.py"));
        }
        return Ok(());
    };
    if args.bin.is_none() {
        return Err(unexpected_argument(first));
    }

    if first.to_string_lossy().starts_with(['–', '—']) {
        let word = quoted(first);
        print_note(&format_args!(
            "{word} starts with a dash, not with two hyphens, so it is an argument for the nodes"
        ));
    }
    Ok(())
}

/// Returns an error that suggests the command with `-w` or `--bin` before this argument.
fn unexpected_argument(argument: &OsStr) -> io::Error {
    let argument = quoted(argument);
    let option = if workload::by_name(&argument).is_some() { "-w" } else { "--bin" };

    let mut words = vec![program_name()];
    words.extend(std::env::args_os().skip(1).map(|word| quoted(&word)));
    let index = words.iter().rposition(|word| *word == argument).unwrap_or(words.len());
    words.insert(index, option.to_owned());

    invalid(format!("unexpected argument {argument}: did you mean `{}`?", words.join(" ")))
}
