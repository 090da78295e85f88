//! `messenger grade`: grades programs in any language with a suite of tasks.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fmt::Write as _;
use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::workbench::checker::Verdict;
use crate::workbench::grade::{BUILT_IN, Suite, Task};
use crate::workbench::processes::interrupted;
use crate::workbench::report::junit::{self, Case, CaseOutcome};
use crate::workbench::text::format::with_path;
use clap::builder::{PathBufValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Args, value_parser};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::interrupt::Interrupts;
use super::options;
use super::own_node::OwnNode;
use super::terminal::{NOT_ENDED, coloured, complain, harmless, invalid, print, show};
use crate::args::seconds;

#[derive(Args)]
#[command(after_help = EXAMPLES, args_override_self = true)]
pub struct GradeArgs {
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
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    patience: crate::time::Duration,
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
        complain(&format_args!("{} before the grade was complete", interrupted(signal)));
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

pub fn run(args: &GradeArgs, own: OwnNode<'_>) -> io::Result<ExitCode> {
    let (name, suite) = suite(&args.suite)?;
    let unknown = args.tasks.iter().find(|name| suite.tasks.iter().all(|task| task.name != **name));
    if let Some(unknown) = unknown {
        let names: Vec<_> = suite.tasks.iter().map(|task| &*task.name).collect();
        return Err(invalid(format!("--task {unknown}: expected one of {}", names.join(", "))));
    }
    let is_wanted = |task: &&Task| args.tasks.is_empty() || args.tasks.contains(&task.name);
    let tasks: Vec<&Task> = suite.tasks.iter().filter(is_wanted).collect();
    if !args.json {
        let program = match &args.bin {
            Some(bin) => bin.clone(),
            None if own.only.is_some() => own.command(),
            None => "messenger's own nodes (use --bin to grade yours)".to_owned(),
        };
        let _ = writeln!(io::stdout(), "{}\ngrading {program}", suite.about);
    }
    let (interrupts, stop) = (Interrupts::new()?, Arc::new(Stop::default()));
    let stopped = Arc::clone(&stop);
    let _guard = interrupts.on_first(move |signal| stopped.stop(signal))?;
    let graded = in_parallel(args, &tasks, &stop);
    if stop.is_stopped() {
        return Ok(ExitCode::from(NOT_ENDED));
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
        let case = |Graded { task, took, outcome, .. }: &Graded<'_>| Case {
            name: format!("{}: {}", task.name, task.about),
            took: *took,
            outcome: outcome.clone(),
        };
        write_junit(path, &name, &graded.iter().map(case).collect::<Vec<_>>())?;
    }
    Ok(ExitCode::from(u8::from(passed < graded.len())))
}

pub fn write_junit(path: &Path, suite: &str, cases: &[Case]) -> io::Result<()> {
    fs::write(path, junit::junit(suite, cases)?).map_err(with_path(path))
}

fn suite(path: &Path) -> io::Result<(String, Suite)> {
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
fn in_parallel<'a>(args: &GradeArgs, tasks: &[&'a Task], stop: &Stop) -> Vec<Graded<'a>> {
    let processors = || thread::available_parallelism().map_or(1, usize::from);
    let jobs = args.jobs.map_or_else(|| if args.sim { processors() } else { 1 }, usize::from);
    let next = Mutex::new(tasks.iter().copied().enumerate());
    let next = || next.lock().expect(NO_PANIC).next().filter(|_| !stop.is_stopped());
    let (sender, finished) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..jobs {
            let sender = sender.clone();
            scope.spawn(move || {
                while let Some((place, task)) = next() {
                    let _ = sender.send((place, grade_one(args, task, stop)));
                }
            });
        }
        drop(sender);
        let (mut graded, mut printed) = (BTreeMap::new(), 0);
        for (place, task) in finished {
            graded.insert(place, task);
            while let Some(task) = graded.get(&printed).filter(|_| !stop.is_stopped()) {
                if !args.json {
                    // Errors are ignored here: if stdout cannot be written, `run` fails when it prints the total.
                    let _ = show(&task.lines());
                }
                printed += 1;
            }
        }
        graded.into_values().collect()
    })
}

fn grade_one<'a>(args: &GradeArgs, task: &'a Task, stop: &Stop) -> Graded<'a> {
    let began = Instant::now();
    let mut report = None;
    let outcome = converse(args, task, stop).unwrap_or_else(|| match &task.test {
        Some(_) => test(args, task, stop, &mut report),
        None => CaseOutcome::Passed,
    });
    Graded { task, took: began.elapsed(), outcome, report }
}

/// Runs the conversations of a task, and returns the first failure.
fn converse(args: &GradeArgs, task: &Task, stop: &Stop) -> Option<CaseOutcome> {
    let program = match program(args, task) {
        Some(program) => options::program(program.into()),
        None => std::env::current_exe().unwrap_or_else(|_| "messenger".into()),
    };
    let mut talks = task.conversations.iter();
    talks
        .find_map(|talk| talk.lead(&program, &args.args, args.patience.into(), &stop.is_stopped).err())
        .map(CaseOutcome::Failed)
}

/// Returns the program for a task, if `--bin` is set.
fn program(args: &GradeArgs, task: &Task) -> Option<String> {
    let workload = task.workload().unwrap_or_else(|| task.name.clone());
    args.bin.as_ref().map(|bin| bin.replace("{name}", &task.name).replace("{workload}", &workload))
}

/// Runs the test of a task in another process.
fn test(args: &GradeArgs, task: &Task, stop: &Stop, report: &mut Option<String>) -> CaseOutcome {
    let tested = std::env::current_exe().and_then(|messenger| {
        let mut command = Command::new(messenger);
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
        stop.run(&mut command)
    });
    let output = match tested {
        Ok(output) => output,
        Err(error) => return CaseOutcome::Error(format!("the test could not run: {error}")),
    };
    let Ok(results) = serde_json::from_slice::<Value>(&output.stdout) else {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let reason = stderr.lines().map(str::trim).find(|line| !line.is_empty());
        return CaseOutcome::Error(format!("the test could not run: {}", reason.unwrap_or("no output")));
    };
    *report = results["report"].as_str().map(str::to_owned);
    match task.judge(&results) {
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
        if let Some(reason) = reason {
            let _ = writeln!(text, "         why: {}", harmless(reason));
            let hint = Some(hint).filter(|hint| !hint.is_empty());
            for look_at in hint.into_iter().chain(&self.report) {
                let _ = writeln!(text, "         look at: {look_at}");
            }
        }
        text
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
