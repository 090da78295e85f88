//! The shell commands that run further tests with the nodes of the present command.

use std::ffi::OsStr;
use std::io;
use std::path::Path;

use super::command_line::CommandLine;
use super::flags::{Flags, NODE_ARGS, POSITIONAL};
use super::nodes::is_own_node;
use super::program::Program;
use super::task;
use crate::workbench::workload::is_program;

/// All tests of a task in virtual time.
pub(super) struct WholeTask {
    pub(super) tests: u64,
    /// The shell command that runs them.
    pub(super) command: String,
}

impl WholeTask {
    /// Returns the task of a failed test with the `recorded` flags.
    pub(super) fn of(
        recorded: &Flags,
        program: &Program<'_>,
        line: &CommandLine<'_>,
    ) -> io::Result<Option<Self>> {
        let flags = recorded.only(&["--task"]);
        let Some(task) = task::of(&flags)? else { return Ok(None) };
        let flags = flags
            .chain(&task::changes(&task, &recorded.without(&["--plan"]), line)?)
            .with_switch("--sim", true);
        Ok(Some(Self {
            tests: task::test_count(&task, true),
            command: line.command("test", &flags.chain(&flags_of_nodes(program, line))),
        }))
    }
}

/// Returns the command that runs a plan with the nodes of a search.
pub(in crate::cli) fn command_for(
    plan: &Path,
    is_virtual: bool,
    program: &Program<'_>,
    line: &CommandLine<'_>,
) -> String {
    let test = Flags::default().with("--plan", plan).with_switch("--sim", is_virtual);
    line.command("test", &test.chain(&flags_of_nodes(program, line)))
}

/// Returns the flags of `messenger test` for the same nodes, workload program and store as this command has.
fn flags_of_nodes(program: &Program<'_>, line: &CommandLine<'_>) -> Flags {
    let mut nodes = line
        .flags
        .filter(|flag| is_own_node(flag) || ["--bin", POSITIONAL, NODE_ARGS].contains(&&*flag.name));
    for flag in nodes.iter_mut() {
        match &*flag.name {
            POSITIONAL => NODE_ARGS.clone_into(&mut flag.name),
            "--bin" => flag.value = program.bin.as_ref().map(|path| OsStr::new(path).to_owned()),
            _ => {}
        }
    }
    let kept: &[&str] = if is_program(program.workload) { &["-w", "--store"] } else { &["--store"] };
    line.flags.only(kept).chain(&nodes)
}
