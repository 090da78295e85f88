//! Grades one task of one submission.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{self, Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use serde_json::Value;

use super::args::GradeArgs;
use super::failed;
use super::progress::Progress;
use super::stop::Stop;
use super::submission::Submission;
use super::suite::Checked;
use super::test::Test;
use crate::cli::interrupt::check_signal;
use crate::cli::job::command_line::{after_build, without_project};
use crate::cli::job::exercise::unmet_requirement;
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::{NOTE, PROGRESS};
use crate::workbench::grade::table::Graded;
use crate::workbench::report::junit::CaseOutcome;
use crate::workbench::text::format::with_path;

/// Programs whose first argument is a script, with the extensions of such scripts.
const INTERPRETERS: [(&str, &[&str]); 5] = [
    ("python", &["py"]),
    ("pypy", &["py"]),
    ("node", &["js", "cjs", "mjs"]),
    ("ruby", &["rb"]),
    ("java", &["java"]),
];

/// What all tasks of a grade share.
pub(super) struct Grader<'a> {
    pub(super) args: &'a GradeArgs,
    pub(super) stop: &'a Stop,
    pub(super) progress: Progress,
    /// The command that starts this program, for the user.
    pub(super) command: String,
}

/// A task and the submission that has to pass it.
struct Attempt<'a> {
    grader: &'a Grader<'a>,
    submission: &'a Submission,
    /// The program of `--bin` for this task.
    program: Option<String>,
}

impl Grader<'_> {
    /// Runs the conversations of a task and then its tests, up to the first failure.
    pub(super) fn grade<'a>(&self, submission: &Submission, checked: &Checked<'a>) -> Graded<'a> {
        let Checked { task, test } = checked;
        let workload = task.workload().unwrap_or_else(|| task.name.clone());
        let fill_in = |bin: &String| bin.replace("{name}", &task.name).replace("{workload}", &workload);
        let attempt = Attempt { grader: self, submission, program: self.args.bin.as_ref().map(fill_in) };

        let mut graded = Graded {
            task,
            program: attempt.program.clone().unwrap_or_else(|| self.command.clone()),
            took: Duration::ZERO,
            outcome: CaseOutcome::Passed,
            seeds: Vec::new(),
            report: None,
            command: None,
            details: Vec::new(),
            stderr: Vec::new(),
            diagnostic: None,
        };
        let started = Instant::now();
        graded.outcome = attempt
            .run(test.as_ref(), &mut graded)
            .unwrap_or_else(|error| CaseOutcome::Error(error.to_string()));
        graded.took = started.elapsed();
        // A task without a program is not begun, and must not hide the failure of another task.
        if check_signal().is_ok() && attempt.program_path().is_ok() {
            failed::record(self.args, &submission.store, &graded);
        }
        graded
    }
}

impl Attempt<'_> {
    fn run(&self, test: Option<&Test>, graded: &mut Graded<'_>) -> io::Result<CaseOutcome> {
        let Grader { args, stop, progress, .. } = self.grader;
        let program = self.program_path()?;
        let task = graded.task;
        let name = match self.submission.folder {
            Some(_) => format!("{} of {}", task.name, self.submission.name),
            None => task.name.clone(),
        };

        for (number, conversation) in (1..).zip(&task.conversations) {
            let command = self.command(&program);
            let step = format!("{name}: conversation {number} of {}", task.conversations.len());
            let run = || conversation.run(command, &args.args, args.timeout.into(), &stop.is_stopped);
            let outcome = progress.step(&step, run);
            if outcome != CaseOutcome::Passed {
                // A signal ends the wait for a line, which is no failure of the program.
                check_signal()?;
                return Ok(outcome);
            }
        }

        let Some(test) = test else { return Ok(CaseOutcome::Passed) };
        for (number, &seed) in (1..).zip(&test.seeds) {
            // A report can have tens of megabytes, so only that of the last seed is kept.
            if let Some(folder) = graded.report.take().as_deref().and_then(Path::parent) {
                fs::remove_dir_all(folder).map_err(with_path(folder))?;
            }

            // If stderr is a terminal, it shows the running step of each task.
            let step = format!("{name}: test {number} of {}, seed {seed}", test.seeds.len());
            let outcome = progress.step(&step, || self.run_seed(test, seed, graded))?;
            if outcome != CaseOutcome::Passed {
                return Ok(outcome);
            }
        }
        Ok(CaseOutcome::Passed)
    }

    /// Returns the file of the program, or its name on `PATH`. A file in the submission's folder takes precedence.
    fn program_path(&self) -> io::Result<PathBuf> {
        let Some(program) = &self.program else { return std::env::current_exe() };
        let folder = self.submission.folder.as_deref().unwrap_or(Path::new(""));
        let file = folder.join(program);

        if file.is_file() {
            path::absolute(file)
        } else if program.contains('/') {
            Err(io::Error::other(format!("no program {program}: there is no such file")))
        } else if let Some(script) = self.script().filter(|script| !folder.join(script).exists()) {
            Err(io::Error::other(format!("no script {}: there is no such file", script.display())))
        } else {
            Ok(program.into())
        }
    }

    /// Returns the script in `--bin python3 -- node.py`.
    fn script(&self) -> Option<&Path> {
        let name = self.program.as_ref()?.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
        let first = Path::new(self.grader.args.args.first()?);
        let is_option = first.as_os_str().as_encoded_bytes().starts_with(b"-");
        let extensions = INTERPRETERS.iter().find(|(known, _)| *known == name)?.1;
        (!is_option && extensions.contains(&first.extension()?.to_str()?)).then_some(first)
    }

    /// Returns a command that runs in the submission's folder.
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        if let Some(folder) = &self.submission.folder {
            command.current_dir(folder);
        }
        command
    }

    fn run_seed(&self, test: &Test, seed: u64, graded: &mut Graded<'_>) -> io::Result<CaseOutcome> {
        let words = self.test_words(test, seed);
        graded.seeds.push(seed);
        graded.command = Some(self.shell_command(&words));

        let results = self.run_test(&words, test.timeout)?;
        let folder = self.report_folder(test, &results)?;
        graded.report = Some(folder.join("index.html"));
        let stderr = results["failure"]["last_words"].as_array().into_iter().flatten();
        graded.stderr = stderr.filter_map(Value::as_str).map(str::to_owned).collect();

        graded.details = details(&results);
        graded.diagnostic = serde_json::from_value(results["diagnostic"].clone())?;

        Ok(match graded.task.judge(&results) {
            Some(reason) if results["valid"] == "unknown" => CaseOutcome::Error(reason),
            Some(reason) => CaseOutcome::Failed(reason),
            None => unmet_requirement(graded.task, test.workload, &folder, &results)?
                .map_or(CaseOutcome::Passed, CaseOutcome::Failed),
        })
    }

    /// Returns the arguments of `messenger test` that describe the test and the program.
    fn test_words(&self, test: &Test, seed: u64) -> Vec<OsString> {
        let mut words: Vec<_> = test.flags(seed).collect();
        if let Some(program) = &self.program {
            words.extend(["--bin".into(), program.into()]);
        }

        let node_args = &self.grader.args.args;
        if !node_args.is_empty() {
            words.push("--".into());
            words.extend_from_slice(node_args);
        }
        words
    }

    fn shell_command(&self, words: &[OsString]) -> String {
        let flag = without_project(self.submission.folder.as_deref().unwrap_or(Path::new("")));
        let words: Vec<_> =
            flag.map(str::to_owned).into_iter().chain(words.iter().map(|word| quoted(word))).collect();
        let command = format!("{} test {}", self.grader.command, words.join(" "));
        match &self.submission.folder {
            Some(folder) => format!("cd {} && {command}", quoted(folder.as_os_str())),
            None => after_build(command),
        }
    }

    /// Runs a test in another process, and returns its results.
    fn run_test(&self, words: &[OsString], timeout: Duration) -> io::Result<Value> {
        let Submission { folder, store, .. } = self.submission;
        let store = if folder.is_some() { path::absolute(store)? } else { store.clone() };
        let mut command = self.command(&std::env::current_exe()?);
        command
            .args(["test", "--no-project", "--json", "--json-diagnostic", "--store"])
            .arg(store)
            .args(words);

        let output = self.grader.stop.run(&mut command, timeout)?;
        serde_json::from_slice(&output.stdout)
            .map_err(|_| io::Error::other(format!("the test could not run: {}", first_error(&output))))
    }

    /// Returns the folder of a test's report. The path in the results lacks any bytes of the store's name that are not UTF-8.
    fn report_folder(&self, test: &Test, results: &Value) -> io::Result<PathBuf> {
        let name = results["report"].as_str().and_then(|page| Path::new(page).parent()?.file_name());
        let name = name.ok_or_else(|| io::Error::other("the results of the test name no report"))?;
        Ok(self.submission.store.join(test.workload.name()).join(name))
    }
}

/// Returns the sentences that belong to the first reason of a test.
///
/// They are the consequence of an error on stderr, the first finding of an incomplete test, and the first cause.
fn details(results: &Value) -> Vec<String> {
    let sentences = &results["explanations"];
    let consequence = sentences[1].as_str().filter(|_| sentences[0] == results["stderr_cause"]);
    let so_far = sentences[1].as_str().filter(|_| results["verdict"] == "incomplete");
    let lines = [("then", consequence), ("so far", so_far), ("cause", results["causes"][0].as_str())];
    lines.into_iter().filter_map(|(label, sentence)| Some(format!("{label}: {}", sentence?))).collect()
}

/// Returns why a test has printed no results.
fn first_error(output: &Output) -> String {
    let stderr = String::from_utf8_lossy(&output.stderr);
    let is_error = |line: &&str| !line.is_empty() && !line.starts_with(PROGRESS) && !line.starts_with(NOTE);
    let line = stderr.lines().map(str::trim).find(is_error);
    line.map_or_else(|| format!("it ended with {}", output.status), str::to_owned)
}
