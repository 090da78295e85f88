//! The shell commands that run further tests with the nodes of the present command.

use std::ffi::OsStr;
use std::io;
use std::path::Path;

use super::command_line::CommandLine;
use super::flags::Flags;
use super::nodes::is_own_node;
use super::program::Program;
use super::recorded::RecordedTest;
use super::task;
use crate::workbench::text::flag::{
    BIN, Flag, NODE_ARGS, PLAN, POSITIONAL, Role, SIM, STORE, TASK, TEST_COUNT, WORKLOAD,
};
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::workload::is_program;
use crate::workbench::world::plan::Plan;

/// Returns the gap of a repetition that runs only one of several tests of a task. `flags` are those of that test.
pub(super) fn gap_of_task(
    failure: &RecordedTest,
    flags: &Flags,
    program: &Program<'_>,
    line: &CommandLine<'_>,
) -> io::Result<Option<Gap>> {
    let name = flags.only(&[TASK]);
    let Some(task) = task::of(&name)? else {
        return Ok(failure.outcome.gap_of_last.clone().map(|sentence| Gap::new(GapKind::FewSeeds, sentence)));
    };
    let changes = task::changes(&task, &flags.without(&[PLAN]), line)?;
    let count = task::test_count(&task);
    let test = || with_all_seeds(name.chain(&changes), count, program).chain(&flags_of_nodes(program, line));
    // Other seeds of one test do not have the faults of the task's other tests, so `--test-count` does not count.
    Ok(Gap::of_seeds(1, count, || line.command("test", &test())))
}

/// Returns the gap of one run of the plan in `file`, if its failure needs more seeds.
pub(in crate::cli) fn gap_of_plan(
    file: &Path,
    plan: &Plan,
    program: &Program<'_>,
    line: &CommandLine<'_>,
) -> Option<Gap> {
    Gap::of_seeds(1, plan.needed_seeds(), || {
        let test = with_all_seeds(Flags::default().with(PLAN, file), plan.needed_seeds(), program);
        line.command("test", &test.chain(&flags_of_nodes(program, line)))
    })
}

/// Adds the flag with which a task or a plan runs all of its `count` seeds on this system.
pub(super) fn with_all_seeds(flags: Flags, count: u64, program: &Program<'_>) -> Flags {
    if program.can_be_virtual() {
        flags.with_switch(SIM, true)
    } else {
        flags.with(TEST_COUNT, count.to_string())
    }
}

/// Returns the command that runs a plan with the nodes of a search.
pub(in crate::cli) fn command_for(plan: &Path, program: &Program<'_>, line: &CommandLine<'_>) -> String {
    line.command("test", &flags_for(plan, program, line))
}

/// Returns the flags of `messenger test` that run a plan with the nodes of this command.
pub(in crate::cli) fn flags_for(plan: &Path, program: &Program<'_>, line: &CommandLine<'_>) -> Flags {
    Flags::default()
        .with(PLAN, plan)
        .with_switch(SIM, program.is_virtual)
        .chain(&flags_of_nodes(program, line))
}

/// Returns the flags of `messenger test` for the same nodes, workload program and store as this command has.
fn flags_of_nodes(program: &Program<'_>, line: &CommandLine<'_>) -> Flags {
    let mut nodes = line.flags.filter(|flag| is_own_node(flag) || flag.is_any(&[BIN, POSITIONAL, NODE_ARGS]));
    for flag in nodes.iter_mut() {
        match Flag::named(&flag.name) {
            Some(POSITIONAL) => NODE_ARGS.name.clone_into(&mut flag.name),
            Some(BIN) => flag.value = program.bin.as_ref().map(|path| OsStr::new(path).to_owned()),
            _ => {}
        }
    }
    let kept: &[Flag] = if is_program(program.workload) { &[WORKLOAD, STORE] } else { &[STORE] };
    line.flags.only(kept).chain(&line.flags.only(&Role::OfSubmission.flags())).chain(&nodes)
}
