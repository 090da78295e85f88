//! The file of `--junit`.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use crate::workbench::report::junit::{self, Case, CaseOutcome};
use crate::workbench::report::outcome::{FirstRun, Outcome};
use crate::workbench::text::format::with_path;
use crate::workbench::verdict::decision::Decision;
use crate::workbench::verdict::gap::Gaps;
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::verdict::line::Line;

pub(in crate::cli) fn write(path: &Path, suite: &str, cases: &[Case]) -> io::Result<()> {
    fs::write(path, junit::junit(suite, cases)?).map_err(with_path(path))
}

/// Returns the case of something that could not run.
pub(in crate::cli) fn error(name: &str, error: &impl ToString) -> Case {
    Case { name: name.to_owned(), took: Duration::ZERO, outcome: CaseOutcome::Error(error.to_string()) }
}

/// Adds to a pass the reasons why it shows little about the user's program, and then notes.
pub(in crate::cli) fn with_gaps(outcome: CaseOutcome, gaps: &Gaps, notes: &[String]) -> CaseOutcome {
    let lines: Vec<_> = gaps.lines().chain(notes.iter().map(|note| format!("note: {note}"))).collect();
    if !outcome.is_passed() || lines.is_empty() {
        outcome
    } else if gaps.is_empty() {
        CaseOutcome::Noted(lines.join("\n"))
    } else {
        CaseOutcome::Unverified(lines.join("\n"))
    }
}

/// Returns the result of a test, with its first reason and its next step. `footer` follows them.
pub(in crate::cli) fn outcome(ended: &Outcome, footer: Option<String>) -> CaseOutcome {
    // An error on stderr stands before the reason of the verdict.
    let reasons = ended.explanations.iter().take(1 + usize::from(ended.stderr_cause.is_some()));
    let reasons: Vec<_> = ended.task_failure.clone().map_or_else(
        || reasons.cloned().collect(),
        |reason| [reason].into_iter().chain(ended.lines.of_limits().map(Line::full)).collect(),
    );
    let reasons = match ended.blocking_gap() {
        Some(_) => ended.gaps.lines().chain(ended.gaps.help()).collect(),
        None => reasons,
    };
    let second = if ended.gaps.has_kind(GapKind::FailedRun) { ended.verdict } else { ended.status() };
    let first_run = ended.first_run.iter().flat_map(|FirstRun { verdict, reason, .. }| {
        [
            format!("first run, beside other tests: {}: {reason}", verdict.name()),
            format!("second run: {}", second.name()),
        ]
    });
    let lines = reasons.into_iter().chain(ended.lines.leads()).chain(first_run).chain(footer);
    let text = lines.collect::<Vec<_>>().join("\n");
    match ended.decision() {
        Decision::Passed | Decision::Warned => CaseOutcome::Passed,
        Decision::Failed => CaseOutcome::Failed(text),
        Decision::Unknown => CaseOutcome::Error(format!("{}: {text}", ended.status().name())),
    }
}
