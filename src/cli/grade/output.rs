//! Grades as text for the terminal, as JSON and as cases of `JUnit`.

use serde_json::{Value, json};

use super::args::GradeArgs;
use super::suite::Checked;
use crate::cli::job::command_line::CommandLine;
use crate::cli::print::junit;
use crate::cli::print::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::grade::Task;
use crate::workbench::grade::table::{Graded, Row, Table};
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::text::format::counted;

/// The indentation of the lines below a task.
const BELOW: &str = "         ";

/// Returns the lines of `--list`.
pub(super) fn list(tasks: &[Checked<'_>]) -> Text {
    let mut text = Text::default();
    for Checked { task, test } in tasks {
        let mut parts = vec![format!("points: {}", task.points_max())];
        parts.extend(
            (!task.conversations.is_empty()).then(|| counted(task.conversations.len(), "conversation")),
        );
        parts.extend(test.as_ref().and_then(|test| seed_range(&test.seeds)));
        parts.extend(task.requirements.iter().map(|requirement| format!("requires {}", requirement.name())));

        text.push(format_args!("{:14}  {}", task.name, task.about));
        text.push(format_args!("  {}", parts.join("; ")));
        if let Some(flags) = &task.test {
            text.push(format_args!("  test {}", flags.trim()));
        }
        for limit in &task.limits {
            let bounds = [
                limit.min.map(|min| format!("at least {min}")),
                limit.max.map(|max| format!("at most {max}")),
            ];
            text.push(format_args!(
                "  {}: {}",
                limit.what,
                bounds.into_iter().flatten().collect::<Vec<_>>().join(", ")
            ));
        }
    }
    text
}

/// Returns `seed 1` or `seeds 1 to 3`.
fn seed_range(seeds: &[u64]) -> Option<String> {
    match seeds {
        [] => None,
        [seed] => Some(format!("seed {seed}")),
        [first, .., last] => Some(format!("seeds {first} to {last}")),
    }
}

/// Returns the colour and the word of a task's outcome.
pub(super) const fn verdict_word(graded: &Graded<'_>) -> (Verdict, &'static str) {
    match graded.outcome {
        CaseOutcome::Passed | CaseOutcome::Unverified(_) | CaseOutcome::Noted(_) => (Verdict::Valid, "pass"),
        CaseOutcome::Failed(_) => (Verdict::Invalid, "FAIL"),
        CaseOutcome::Error(_) => (Verdict::Unknown, "ERROR"),
    }
}

/// Returns the line of a task. After a failure, more lines give the reason.
pub(super) fn task_lines(graded: &Graded<'_>) -> Text {
    let Task { name, about, .. } = graded.task;
    let (verdict, word) = verdict_word(graded);
    let mut text = Text::from_verdict("  ", verdict, &format!("{word:5}"), &format!("  {name:14}  {about}"));
    text.append(&graded.note().map(|note| format!("{BELOW}note: {note}")).into_iter().collect());
    let Some(reason) = graded.reason() else { return text };

    text.push(format_args!("{BELOW}why: {reason}"));
    for line in graded.lines_after_reason() {
        text.push(format_args!("{BELOW}{line}"));
    }
    for line in graded.stderr() {
        text.push(format_args!("{BELOW}stderr: {line}"));
    }

    if let Some(hint) = graded.hint() {
        text.push(format_args!("{BELOW}look at: {hint}"));
    }
    if let Some(report) = &graded.report {
        text.push(format_args!("{BELOW}look at: {}", report.display()));
    }
    if let Some(command) = &graded.command {
        text.push(format_args!("{BELOW}repeat with: {command}"));
    }
    text
}

/// Returns the line of a submission. Its name is padded to `width`.
pub(super) fn submission_line(table: &Table<'_>, row: &Row<'_>, width: usize) -> Text {
    let mut line = format!("  {:width$}  {}", row.name, total(table, row));
    for (label, tasks) in [("failed", row.failures()), ("errors", row.errors())] {
        if !tasks.is_empty() {
            line = format!("{line}; {label}: {}", tasks.join(", "));
        }
    }
    Text::from_line(line)
}

/// Returns a line for each gap of a grade. It names the tasks, unless all have the gap.
pub(super) fn gap_lines(table: &Table<'_>) -> Text {
    let mut text = Text::default();
    for gap in table.tally().gaps {
        let has_gap = |column: &usize| table.rows.iter().any(|row| row.tasks[*column].gaps.contains(&gap));
        let names: Vec<_> =
            (0..table.tasks.len()).filter(has_gap).map(|column| &*table.tasks[column].name).collect();
        if names.len() == table.tasks.len() {
            text.push(gap.line());
        } else {
            text.push(format_args!("{} ({})", gap.line(), names.join(", ")));
        }
    }
    text
}

/// Returns `3 of 4 passed`, and the points if the suite sets them.
pub(super) fn total(table: &Table<'_>, row: &Row<'_>) -> String {
    let passed = format!("{} of {} passed", row.passed(), row.tasks.len());
    if table.tasks.iter().all(|task| task.points.is_none()) {
        return passed;
    }
    format!("{passed}, {} of {} points", row.points(), table.points_max())
}

pub(super) fn json(args: &GradeArgs, table: &Table<'_>) -> Value {
    let mut json = match &table.rows[..] {
        [row] if args.submissions.is_none() => row_json(table, row),
        rows => {
            let submission = |row: &Row<'_>| {
                let mut json = row_json(table, row);
                json["name"] = json!(row.name);
                json
            };
            let submissions: Value = rows.iter().map(submission).collect();
            json!({"submissions": submissions, "page": args.page().to_string_lossy()})
        }
    };
    json["suite"] = args.suite_name().into();
    json
}

fn row_json(table: &Table<'_>, row: &Row<'_>) -> Value {
    json!({
        "passed": row.passed(),
        "of": row.tasks.len(),
        "points": row.points().json(),
        "points_max": table.points_max().json(),
        "tasks": row.tasks.iter().map(task_json).collect::<Value>(),
    })
}

fn task_json(graded: &Graded<'_>) -> Value {
    let Task { name, about, hint, .. } = graded.task;
    json!({
        "name": name,
        "about": about,
        "program": graded.program,
        "seeds": graded.seeds,
        "outcome": graded.word(),
        "points": graded.points().json(),
        "points_max": graded.task.points_max().json(),
        "reason": graded.reason(),
        "details": graded.details(),
        "lines": graded.lines(),
        "gaps": graded.gaps.sentences(),
        "note": graded.note(),
        "stderr": graded.stderr(),
        "hint": hint,
        "report": graded.report.as_ref().map(|report| report.to_string_lossy()),
        "command": graded.command,
        "took_ms": u64::try_from(graded.took.as_millis()).unwrap_or(u64::MAX),
    })
}

/// Returns a case for each task of each program. Build servers track a case by its name, which no outcome changes.
pub(super) fn junit_cases(
    args: &GradeArgs,
    line: &CommandLine<'_>,
    table: &Table<'_>,
    tasks: &[Checked<'_>],
) -> Vec<Case> {
    let warnings = line.warnings();
    let mut cases = Vec::new();
    for row in &table.rows {
        for (graded, checked) in row.tasks.iter().zip(tasks) {
            let notes = [&warnings, checked.flag_warnings()].concat();
            cases.push(Case {
                name: case_name(args, &row.name, checked, &graded.program),
                took: graded.took,
                outcome: junit::with_gaps(with_command(graded), &graded.gaps, &notes),
            });
        }
    }
    cases
}

fn case_name(args: &GradeArgs, submission: &str, checked: &Checked<'_>, program: &str) -> String {
    let Checked { task, test } = checked;
    let submission = if args.submissions.is_some() { format!("{submission}: ") } else { String::new() };
    let name = format!("{submission}{}: {}", task.name, task.about);
    if args.output.junit_stable_names {
        return name;
    }
    match test.as_ref().and_then(|test| seed_range(&test.seeds)) {
        Some(seeds) => format!("{name} ({program}, {seeds})"),
        None => format!("{name} ({program})"),
    }
}

/// Returns the outcome of a task, with the details and the command of its failed test after the reason.
fn with_command(graded: &Graded<'_>) -> CaseOutcome {
    let mut outcome = graded.outcome.clone();
    if let (CaseOutcome::Failed(reason) | CaseOutcome::Error(reason), Some(command)) =
        (&mut outcome, &graded.command)
    {
        let lines = [vec![reason.clone()], graded.lines_after_reason()].concat();
        *reason = format!("{}\nrepeat with: {command}", lines.join("\n"));
    }
    outcome
}
