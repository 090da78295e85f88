//! `messenger grade`: grades programs in any language with a suite of tasks.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fmt::Write as _;
use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Output, Stdio};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use clap::builder::{PathBufValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Args, value_parser};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::interrupt::Interrupts;
use super::options;
use super::outcome::write_junit;
use super::own_node::OwnNode;
use super::terminal::{NO_VERDICT, coloured, invalid, print, print_error, print_styled, replace_controls};
use crate::args::seconds;
use crate::workbench::checker::Verdict;
use crate::workbench::grade::{BUILT_IN, Suite, Task};
use crate::workbench::processes::interrupted;
use crate::workbench::report::junit::{Case, CaseOutcome};

#[derive(Args)]
#[command(after_help = EXAMPLES, args_override_self = true)]
pub(super) struct GradeArgs {
    /// Suite of tasks: gossip-glomers, the-messenger, or your own TOML file
    #[arg(value_name = "SUITE", value_parser = SuiteParser, hide_possible_values = true)]
    suite: PathBuf,
    /// Program to grade; {name} and {workload} are replaced by the name and workload of each task [default: messenger's own
    /// nodes]
    #[arg(long, value_name = "FILE")]
    bin: Option<String>,
    /// Grade only this task; repeatable
    #[arg(long = "task", value_name = "NAME")]
    tasks: Vec<String>,
    /// Tasks to grade at the same time; more than one can make tests in real time with latency limits fail [default: 1, with
    /// --sim the number of processors]
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u8).range(1..=64))]
    jobs: Option<u8>,
    /// Run the tests in virtual time
    #[arg(long)]
    sim: bool,
    /// Maximum time for an expected response in a conversation
    #[arg(long = "patience", value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    timeout: crate::time::Duration,
    /// Print the grade as JSON
    #[arg(long)]
    json: bool,
    /// Write the grade to this file as `JUnit` XML
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Folder of the reports
    #[arg(long, value_name = "FOLDER", default_value = "store")]
    store: PathBuf,
    /// Arguments for the program
    #[arg(last = true, value_name = "ARGS")]
    args: Vec<OsString>,
}

const EXAMPLES: &str = "Examples:
  Gossip Glomers with one program per exercise, ./1-echo to ./6c-txn:
    messenger grade gossip-glomers --bin './{name}'
  The fifteen tasks of the course on a build server:
    messenger grade the-messenger --bin ./node.py --jobs 4 --junit grade.xml

Exit status: 0 all tasks passed, 1 a task failed, 254 invalid arguments, 255 the grade is incomplete.";

/// Accepts any path as a suite. Shell completions suggest the built-in suites.
#[derive(Clone)]
struct SuiteParser;

impl TypedValueParser for SuiteParser {
    type Value = PathBuf;

    fn parse_ref(
        &self,
        command: &clap::Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<PathBuf, clap::Error> {
        PathBufValueParser::new().parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(BUILT_IN.into_iter().map(|(name, _)| PossibleValue::new(name))))
    }
}

struct Graded<'a> {
    task: &'a Task,
    took: Duration,
    outcome: CaseOutcome,
    /// The path of the test's report.
    report: Option<String>,
}

/// Ends the running tests when a signal arrives.
#[derive(Default)]
struct Stop {
    is_stopped: AtomicBool,
    /// The processes of running tests. Each process terminates its own nodes.
    tests: Mutex<Vec<Pid>>,
}

impl Stop {
    fn stop(&self, signal: i32) {
        let tests = self.tests.lock().expect(NO_PANIC);
        print_error(&format_args!("{} before the grade was complete", interrupted(signal)));
        self.is_stopped.store(true, Ordering::SeqCst);
        for &test in &*tests {
            let _ = kill_process(test, Signal::TERM);
        }
    }

    fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::SeqCst)
    }

    /// Runs a test, and returns its output when it has ended.
    fn run(&self, command: &mut Command) -> io::Result<Output> {
        let mut tests = self.tests.lock().expect(NO_PANIC);
        if self.is_stopped() {
            return Err(ErrorKind::Interrupted.into());
        }

        let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let id = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
        tests.extend(id);
        drop(tests);

        let output = child.wait_with_output();
        self.tests.lock().expect(NO_PANIC).retain(|&test| Some(test) != id);
        output
    }
}

const NO_PANIC: &str = "no thread panics while it has the lock";

pub(super) fn run(args: &GradeArgs, own: OwnNode<'_>) -> io::Result<ExitCode> {
    let (name, suite) = load_suite(&args.suite)?;
    let tasks = select_tasks(&suite, &args.tasks)?;
    if !args.json {
        let program = match &args.bin {
            Some(bin) => bin.clone(),
            None if own.only.is_some() => own.command(),
            None => "messenger's own nodes (use --bin to grade yours)".to_owned(),
        };
        let _ = writeln!(io::stdout(), "{}\ngrading {program}", suite.about);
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

    let text = fs::read_to_string(path).map_err(|error| {
        let names = BUILT_IN.map(|(name, _)| name).join(", ");
        invalid(format!("{name}: {error}; expected a TOML file, or one of {names}"))
    })?;
    let suite = Suite::parse(&text).map_err(|error| invalid(format!("{name}: {error}")))?;
    Ok((name, suite))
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

/// Runs the conversations of a task, and then its test.
fn grade_task<'a>(args: &GradeArgs, task: &'a Task, stop: &Stop) -> Graded<'a> {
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
        let first_line = stderr.lines().map(str::trim).find(|line| !line.is_empty());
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
    fn lines(&self) -> String {
        let Task { name, about, hint, .. } = self.task;
        let (word, verdict, reason) = self.outcome();
        let word = coloured(verdict, &format!("{word:5}"));
        let mut text = format!("  {word}  {name:14}  {about}\n");
        let Some(reason) = reason else { return text };

        let _ = writeln!(text, "         why: {}", replace_controls(reason));
        if !hint.is_empty() {
            let _ = writeln!(text, "         look at: {hint}");
        }
        if let Some(report) = &self.report {
            let _ = writeln!(text, "         look at: {report}");
        }
        text
    }

    fn junit_case(&self) -> Case {
        let name = format!("{}: {}", self.task.name, self.task.about);
        Case { name, took: self.took, outcome: self.outcome.clone() }
    }

    fn json(&self) -> Value {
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
