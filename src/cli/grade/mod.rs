//! `messenger grade`: grades programs in any language with a suite of tasks.

mod args;
mod stop;
mod task;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver};
use std::thread;

use serde_json::{Value, json};

pub(super) use self::args::GradeArgs;
use self::stop::Stop;
use self::task::{Graded, grade_task};
use super::input::read_text;
use super::interrupt::Interrupts;
use super::outcome::write_junit;
use super::own_node::OwnNode;
use super::terminal::{NO_VERDICT, invalid, print, print_styled};
use super::text::Text;
use crate::workbench::grade::{BUILT_IN, Suite, SuiteError, Task};
use crate::workbench::report::junit::{Case, CaseOutcome};

const SUITE_MEBIBYTES_MAX: usize = 4;

pub(super) fn run(args: &GradeArgs, own: OwnNode<'_>) -> io::Result<ExitCode> {
    let (name, suite) = load_suite(&args.suite)?;
    let tasks = select_tasks(&suite, &args.tasks)?;
    if !args.json {
        let program = match &args.bin {
            Some(bin) => bin.clone(),
            None if own.only.is_some() => own.command(),
            None => "messenger's own nodes (use --bin to grade yours)".to_owned(),
        };
        let _ = print_styled(&Text::from_iter([suite.about.trim_end(), &format!("grading {program}")]));
    }

    let interrupts = Interrupts::new()?;
    let stop = Arc::new(Stop::default());
    let _guard = interrupts.on_first_signal({
        let stop = Arc::clone(&stop);
        move |signal| stop.stop(signal)
    })?;

    let graded = grade_all(args, &tasks, &stop);
    if stop.is_stopped() {
        return Ok(ExitCode::from(NO_VERDICT));
    }

    let passed = graded.iter().filter(|graded| graded.outcome == CaseOutcome::Passed).count();
    let text = if args.json {
        let tasks: Vec<Value> = graded.iter().map(Graded::json).collect();
        let grade = json!({"suite": name, "passed": passed, "of": graded.len(), "tasks": tasks});
        format!("{grade:#}\n")
    } else {
        format!("{passed} of {} passed\n", graded.len())
    };
    print(text.as_bytes())?;

    if let Some(path) = &args.junit {
        let cases: Vec<Case> = graded.iter().map(Graded::junit_case).collect();
        write_junit(path, &name, &cases)?;
    }
    Ok(if passed == graded.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the tasks with these names in the order of the suite. Without names, returns all tasks.
fn select_tasks<'a>(suite: &'a Suite, names: &[String]) -> io::Result<Vec<&'a Task>> {
    let known: Vec<&str> = suite.tasks.iter().map(|task| &*task.name).collect();
    if let Some(unknown) = names.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(invalid(format!("--task {unknown}: expected one of {}", known.join(", "))));
    }
    Ok(suite.tasks.iter().filter(|task| names.is_empty() || names.contains(&task.name)).collect())
}

/// Returns the name and the tasks of a built-in suite or a file.
fn load_suite(path: &Path) -> io::Result<(String, Suite)> {
    let name = path.to_string_lossy().into_owned();
    if let Some(suite) = Suite::built_in(&name) {
        return Ok((name, suite));
    }

    let text = read_text(path, SUITE_MEBIBYTES_MAX).map_err(|error| {
        let names = BUILT_IN.map(|(name, _)| name).join(", ");
        invalid(format!("{name}: {error}; expected a TOML file, or one of {names}"))
    })?;
    let suite =
        Suite::parse(&text).map_err(|error| invalid(format!("{name}: {}", describe(&error, &text))))?;
    Ok((name, suite))
}

/// Describes an error in the text of a suite in one line. The parser's own description has several lines.
fn describe(error: &SuiteError, text: &str) -> String {
    let SuiteError::Toml(error) = error else { return error.to_string() };
    let start = error.span().map_or(0, |span| span.start);
    let line = 1 + text.bytes().take(start).filter(|&byte| byte == b'\n').count();
    format!("line {line}: {}", error.message())
}

/// Grades several tasks at a time, and prints their results in the order of the suite.
fn grade_all<'a>(args: &GradeArgs, tasks: &[&'a Task], stop: &Stop) -> Vec<Graded<'a>> {
    let jobs = match args.jobs {
        Some(jobs) => usize::from(jobs),
        None if args.sim => thread::available_parallelism().map_or(1, usize::from),
        None => 1,
    };

    let next = &AtomicUsize::new(0);
    let (sender, finished) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..jobs {
            let sender = sender.clone();
            scope.spawn(move || {
                while !stop.is_stopped() {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    let Some(task) = tasks.get(index) else { break };
                    let _ = sender.send((index, grade_task(args, task, stop)));
                }
            });
        }
        drop(sender);
        collect_in_order(args, finished, stop)
    })
}

/// Collects graded tasks by their index. Prints each task as soon as all earlier tasks are printed.
fn collect_in_order<'a>(
    args: &GradeArgs,
    finished: Receiver<(usize, Graded<'a>)>,
    stop: &Stop,
) -> Vec<Graded<'a>> {
    let mut graded = BTreeMap::new();
    let mut printed = 0;
    for (index, task) in finished {
        graded.insert(index, task);
        while !args.json
            && !stop.is_stopped()
            && let Some(task) = graded.get(&printed)
        {
            // Errors are ignored here: if stdout cannot be written, `run` fails when it prints the total.
            let _ = print_styled(&task.lines());
            printed += 1;
        }
    }
    graded.into_values().collect()
}
