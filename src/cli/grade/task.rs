//! Grades one task, and describes its result.

use std::io;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::args::GradeArgs;
use super::stop::Stop;
use crate::cli::options;
use crate::cli::terminal::PROGRESS;
use crate::cli::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::grade::Task;
use crate::workbench::report::junit::{Case, CaseOutcome};

pub(super) struct Graded<'a> {
    task: &'a Task,
    took: Duration,
    pub(super) outcome: CaseOutcome,
    /// The path of the test's report.
    report: Option<String>,
}

/// Runs the conversations of a task, and then its test.
pub(super) fn grade_task<'a>(args: &GradeArgs, task: &'a Task, stop: &Stop) -> Graded<'a> {
    let started = Instant::now();
    let mut report = None;
    let outcome = if let Err(reason) = run_conversations(args, task, stop) {
        CaseOutcome::Failed(reason)
    } else if task.test.is_none() {
        CaseOutcome::Passed
    } else {
        match run_test(args, task, stop) {
            Ok(results) => {
                report = results["report"].as_str().map(str::to_owned);
                judge(task, &results)
            }
            Err(reason) => CaseOutcome::Error(format!("the test could not run: {reason}")),
        }
    };
    Graded { task, took: started.elapsed(), outcome, report }
}

/// Runs the conversations of a task, up to the first failure.
fn run_conversations(args: &GradeArgs, task: &Task, stop: &Stop) -> Result<(), String> {
    let program = match program(args, task) {
        Some(program) => options::program(program.into()),
        None => std::env::current_exe().unwrap_or_else(|_| "messenger".into()),
    };
    for conversation in &task.conversations {
        conversation.lead(&program, &args.args, args.timeout.into(), &stop.is_stopped)?;
    }
    Ok(())
}

/// Returns the program for a task, if `--bin` is set.
fn program(args: &GradeArgs, task: &Task) -> Option<String> {
    let workload = task.workload().unwrap_or_else(|| task.name.clone());
    args.bin.as_ref().map(|bin| bin.replace("{name}", &task.name).replace("{workload}", &workload))
}

/// Runs the test of a task in another process. Returns its results, or the reason why it could not run.
fn run_test(args: &GradeArgs, task: &Task, stop: &Stop) -> Result<Value, String> {
    let mut command = test_command(args, task).map_err(|error| error.to_string())?;
    let output = stop.run(&mut command).map_err(|error| error.to_string())?;

    serde_json::from_slice(&output.stdout).map_err(|_| {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let first_line =
            stderr.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with(PROGRESS));
        first_line.unwrap_or("no output").to_owned()
    })
}

fn test_command(args: &GradeArgs, task: &Task) -> io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("test").args(task.flags()).arg("--json").arg("--store").arg(&args.store);
    if let Some(program) = program(args, task) {
        command.arg("--bin").arg(program);
    }
    if args.sim {
        command.arg("--sim");
    }
    if !args.args.is_empty() {
        command.arg("--").args(&args.args);
    }
    Ok(command)
}

fn judge(task: &Task, results: &Value) -> CaseOutcome {
    match task.judge(results) {
        None => CaseOutcome::Passed,
        Some(reason) if results["valid"] == "unknown" => CaseOutcome::Error(reason),
        Some(reason) => CaseOutcome::Failed(reason),
    }
}

impl Graded<'_> {
    /// Returns the word for the outcome, the verdict that sets its colour, and the reason for a failure.
    fn outcome(&self) -> (&'static str, Verdict, Option<&str>) {
        match &self.outcome {
            CaseOutcome::Passed => ("pass", Verdict::Valid, None),
            CaseOutcome::Failed(reason) => ("FAIL", Verdict::Invalid, Some(reason)),
            CaseOutcome::Error(reason) => ("ERROR", Verdict::Unknown, Some(reason)),
        }
    }

    /// Returns the task's line in the table. After a failure, more lines give the reason.
    pub(super) fn lines(&self) -> Text {
        let Task { name, about, hint, .. } = self.task;
        let (word, verdict, reason) = self.outcome();
        let mut text =
            Text::from_verdict("  ", verdict, &format!("{word:5}"), &format!("  {name:14}  {about}"));
        let Some(reason) = reason else { return text };

        text.push(format_args!("         why: {reason}"));
        if !hint.is_empty() {
            text.push(format_args!("         look at: {hint}"));
        }
        if let Some(report) = &self.report {
            text.push(format_args!("         look at: {report}"));
        }
        text
    }

    pub(super) fn junit_case(&self) -> Case {
        let name = format!("{}: {}", self.task.name, self.task.about);
        Case { name, took: self.took, outcome: self.outcome.clone() }
    }

    pub(super) fn json(&self) -> Value {
        let Task { name, about, hint, .. } = self.task;
        let (word, _, reason) = self.outcome();
        json!({
            "name": name,
            "about": about,
            "outcome": word.to_lowercase(),
            "reason": reason,
            "hint": hint,
            "report": self.report,
            "took_ms": u64::try_from(self.took.as_millis()).unwrap_or(u64::MAX),
        })
    }
}
