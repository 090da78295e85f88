//! Loads a suite, and checks its tasks before any of them runs.

use std::io;

use super::args::GradeArgs;
use super::test::Test;
use crate::cli::input::{line_at, read_text};
use crate::cli::job::command_line::CommandLine;
use crate::cli::print::terminal::invalid;
use crate::workbench::grade::{BUILT_IN, Conversation, Suite, SuiteError, Task};
use crate::workbench::text::file_error::toml_error;
use crate::workbench::verdict::gap::Gaps;
use crate::workbench::verdict::gap_kind::GapKind;

const SUITE_MEBIBYTES_MAX: usize = 4;

/// A task without a mistake.
pub(super) struct Checked<'a> {
    pub(super) task: &'a Task,
    pub(super) test: Option<Test>,
}

impl Checked<'_> {
    /// Returns the gaps that the task has with each program.
    pub(super) fn gaps(&self) -> Gaps {
        let mut gaps = self.test.as_ref().map(|test| test.gaps.clone()).unwrap_or_default();
        if !self.task.conversations.iter().all(Conversation::checks_output) {
            gaps.add(GapKind::UncheckedConversation);
        }
        gaps
    }

    pub(super) fn flag_warnings(&self) -> &[String] {
        self.test.as_ref().map_or(&[], |test| &test.flag_warnings)
    }
}

/// Returns a built-in suite, or the suite in a file.
pub(super) fn load(args: &GradeArgs) -> io::Result<Suite> {
    let name = args.suite_name();
    if let Some(suite) = Suite::built_in(&name) {
        return Ok(suite);
    }

    let text = read_text(&args.suite, SUITE_MEBIBYTES_MAX).map_err(|error| {
        let names = BUILT_IN.map(|(name, _)| name).join(", ");
        invalid(format!("{name}: {error}; expected a TOML file, or one of {names}"))
    })?;
    Suite::parse(&text).map_err(|error| invalid(format!("{name}: {}", describe(&error, &text))))
}

/// Describes an error in the text of a suite in one line. The parser's own description has several lines.
fn describe(error: &SuiteError, text: &str) -> String {
    let SuiteError::Toml(error) = error else { return error.to_string() };
    let line = line_at(text, error.span().map_or(0, |span| span.start));
    format!("line {line}: {}", toml_error(error.message()))
}

/// Checks all tasks. Returns those of `--task` in the order of the suite, or all without this option.
pub(super) fn select<'a>(
    suite: &'a Suite,
    args: &GradeArgs,
    line: &CommandLine<'_>,
) -> io::Result<Vec<Checked<'a>>> {
    let named = suite.select(&args.tasks).map_err(|name| {
        let known: Vec<&str> = suite.tasks.iter().map(|task| &*task.name).collect();
        invalid(format!("--task {name}: expected one of {}", known.join(", ")))
    })?;

    let mut selected = Vec::new();
    for task in &suite.tasks {
        let in_task = |error| invalid(format!("{}: task {:?}: {error}", args.suite_name(), task.name));
        let test = check(task, args, line).map_err(in_task)?;
        if !named.is_empty() && !named.iter().any(|other| other.name == task.name) {
            continue;
        }

        if let Some(test) = test.as_ref().filter(|_| !args.list) {
            test.check_nodes(line).map_err(in_task)?;
        }
        if (args.hosts || args.isolate) && !args.list && !task.conversations.is_empty() {
            return Err(in_task(invalid(
                "--hosts or --isolate, also in messenger.toml, needs virtual time, but a conversation runs in real time",
            )));
        }
        selected.push(Checked { task, test });
    }
    Ok(selected)
}

/// Checks a task, and returns its test if it has one.
fn check(task: &Task, args: &GradeArgs, line: &CommandLine<'_>) -> io::Result<Option<Test>> {
    for (number, conversation) in (1..).zip(&task.conversations) {
        conversation.script.check().map_err(|error| invalid(format!("conversation {number}: {error}")))?;
    }

    if task.test.is_none() && (task.seeds.is_some() || !task.requirements.is_empty()) {
        return Err(invalid("seeds and require apply to a test, and the task has none"));
    }
    task.test.is_some().then(|| Test::new(task, args, line)).transpose()
}
