//! Grades one task of one submission.

use std::ffi::{OsStr, OsString};
use std::path::{self, Path, PathBuf};
use std::process::{Command, Output};
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use std::{fs, io, mem};

use super::args::GradeArgs;
use super::progress::Progress;
use super::stop::Stop;
use super::submission::{Submission, is_interpreter};
use super::suite::Checked;
use super::test::Test;
use crate::cli::interrupt::check_signal;
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::flags::Flags;
use crate::cli::job::interpreters::script_extensions;
use crate::cli::print::terminal::{NOTE, PROGRESS, print_note};
use crate::cli::store::failure::{Repetition, record_task};
use crate::workbench::grade::table::Graded;
use crate::workbench::grade::{Conversation, Mismatch};
use crate::workbench::report::junit::CaseOutcome;
use crate::workbench::report::outcome::{Outcome, Status};
use crate::workbench::text::flag::{
    BIN, CONVERSATION, DENY_READ, GAP_OF_LAST, GRADED, GRADED_GAP, HOSTS, ISOLATE, JSON, NO_PROJECT,
    NODE_ARGS, PATIENCE, POSITIONAL, RULES, Role, SEED, SEEDS, SIM, SOCKETS, STORE, SUBMISSION, SUBMISSIONS,
    TASK, TASK_TESTS, TEST_TIMEOUT,
};
use crate::workbench::verdict::decision::Decision;
use crate::workbench::verdict::gap::{Gap, Gaps};
use crate::workbench::verdict::tally::Tally;
use crate::workbench::workload::mistake::Mistake;

/// Time after which a conversation is stopped, unless `--test-timeout` is longer. A submission can stop its process.
const CONVERSATION_TIMEOUT: Duration = Duration::from_secs(600);

/// What all tasks of a grade share.
pub(super) struct Grader<'a> {
    pub(super) args: &'a GradeArgs,
    pub(super) stop: &'a Stop,
    pub(super) progress: Progress,
    pub(super) line: &'a CommandLine<'a>,
    pub(super) submissions: &'a [Submission],
    /// The first mistake of a workload program. It is the error of the whole grade, but the other tasks still run.
    pub(super) mistake: OnceLock<Mistake>,
}

/// A task and the submission that has to pass it.
struct Attempt<'a> {
    grader: &'a Grader<'a>,
    submission: &'a Submission,
    /// The program of `--bin` for this task.
    program: Option<String>,
    /// The gaps that are known before a test runs.
    gaps: Gaps,
    /// The arguments that the command line and the task give the program.
    words: Vec<&'a OsStr>,
    /// The flags that confine the submission, and its store. Empty until the task runs, and without `--submissions`.
    confinement: Flags,
}

impl Grader<'_> {
    /// Runs the conversations of a task and then its tests, up to the first failure.
    pub(super) fn grade<'a>(&self, submission: &Submission, checked: &Checked<'a>) -> Graded<'a> {
        let Checked { task, test } = checked;
        let workload = task.workload().unwrap_or_else(|| task.name.clone());
        let fill_in = |bin: &String| {
            bin.replace("{name}", &task.name)
                .replace("{workload}", workload.rsplit('/').next().unwrap_or_default())
        };
        let own_program = self.line.programs().of(&workload).map(|path| path.to_string_lossy().into_owned());
        let program = own_program.or_else(|| self.args.bin.as_ref().map(fill_in));
        let of_conversations = task.conversations.iter().flat_map(|conversation| &conversation.args);
        let of_test = test.iter().flat_map(|test| test.flags.iter()).filter(|flag| flag.is(POSITIONAL));
        let words = (self.args.args.iter().map(OsString::as_os_str))
            .chain(of_conversations.map(OsStr::new))
            .chain(of_test.filter_map(|flag| flag.value.as_deref()))
            .collect();
        let mut gaps = self.line.gaps(&self.line.flags);
        gaps.extend(checked.gaps());
        let mut attempt =
            Attempt { grader: self, submission, program, gaps, words, confinement: Flags::default() };

        let mut graded = Graded {
            task,
            program: attempt.program.clone().unwrap_or_else(|| self.line.own.command()),
            took: Duration::ZERO,
            outcome: CaseOutcome::Passed,
            mismatch: None,
            seeds: Vec::new(),
            report: None,
            command: None,
            test: None,
            gaps: attempt.gaps.clone(),
        };
        let started = Instant::now();
        let ran = attempt.run(test.as_ref(), &mut graded);
        let mistake = ran.as_ref().err().and_then(Mistake::of).cloned();
        graded.outcome = ran.unwrap_or_else(|error| CaseOutcome::Error(error.to_string()));
        graded.took = started.elapsed();
        if !graded.is_passed() {
            graded.gaps = Gaps::default();
        }
        if let Some(seeds) = graded.test.as_ref().and_then(|test| test.seeds.as_ref()) {
            self.progress.suspend(|| print_note(&format_args!("task {}: {seeds}", task.name)));
        }
        if let Some(note) = graded.test.as_ref().and_then(|test| self.line.programs().fallback_note(test)) {
            self.progress.suspend(|| print_note(&format_args!("task {}: {note}", task.name)));
        }
        // A mistake of the workload program ends the grade, and is no failure of the submission.
        if let Some(Mistake { problem, evidence }) = mistake {
            let problem = format!("{problem}, in a test of {}", submission.name);
            self.mistake.get_or_init(|| Mistake { problem, evidence });
            return graded;
        }
        // `test --last` finds a failure by its report. The store has to record a failure without one.
        let has_own_report =
            graded.test.as_ref().is_some_and(|test| test.verdict != Status::Incomplete && !test.is_passed());
        // A task that is interrupted or has no program has not failed, and must not hide the failure of another task.
        if has_own_report || check_signal().is_err() || attempt.program_path().is_err() {
            return graded;
        }
        if let Some(reason) = graded.reason() {
            let words = self.flags(&task.name).words();
            let args = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
            let reason = reason.lines().next().unwrap_or_default().to_owned();
            record_task(&submission.store, &task.name, Repetition::Grade { args, reason });
        }
        graded
    }

    /// Returns the flags that grade one task with the same program and seeds.
    fn flags(&self, task: &str) -> Flags {
        let given = &self.line.flags;
        let kept =
            [SEED, SEEDS, SUBMISSIONS, BIN, SIM, HOSTS, ISOLATE, PATIENCE, TEST_TIMEOUT, STORE, NODE_ARGS];
        let confinement = given.only(&Role::OfSubmission.flags());
        given.only(&[POSITIONAL]).with(TASK, task).chain(&confinement).chain(&given.only(&kept))
    }
}

impl Attempt<'_> {
    fn run(&mut self, test: Option<&Test>, graded: &mut Graded<'_>) -> io::Result<CaseOutcome> {
        let Grader { args, progress, .. } = self.grader;
        let program = self.program_path()?;
        let task = graded.task;
        if let Some(folder) = &self.submission.folder {
            let has_sockets =
                task.sockets || args.hosts || args.isolate || test.is_some_and(|test| test.has_hosts);
            self.confinement = self.confinement_flags(folder)?.with_switch(SOCKETS, has_sockets);
        }
        let name = match self.submission.folder {
            Some(_) => format!("{} of {}", task.name, self.submission.name),
            None => task.name.clone(),
        };

        for (number, conversation) in (1..).zip(&task.conversations) {
            let step = format!("{name}: conversation {number} of {}", task.conversations.len());
            if let Some(mismatch) = progress.step(&step, || self.converse(conversation, &program))? {
                // A signal ends the wait for a line, which is no failure of the program.
                check_signal()?;
                return Ok(CaseOutcome::Failed(graded.mismatch.insert(mismatch).to_string()));
            }
        }

        let Some(test) = test else { return Ok(CaseOutcome::Passed) };
        let mut tally = Tally { gaps: mem::take(&mut graded.gaps), ..Tally::default() };
        for (number, (seeds, flags)) in (1..).zip(test.batches(args)) {
            // If stderr is a terminal, it shows the running step of each task.
            let step = match seeds {
                [seed] => format!("{name}: test {number} of {}, seed {seed}", test.seeds.len()),
                _ => format!("{name}: {} tests", seeds.len()),
            };
            for outcome in progress.step(&step, || self.run_batch(test, seeds, flags, graded))? {
                tally.add_seed(outcome.checked_verdict(), &outcome.gaps, outcome.seed.unwrap_or_default());
                let outcome = self.record(test, outcome, graded)?;
                if !outcome.is_passed() {
                    // Tests side by side end in any order, and the failure has ended the others.
                    if seeds.len() > 1 {
                        graded.seeds = Vec::from_iter(graded.test.as_ref().and_then(|test| test.seed));
                    }
                    return Ok(outcome);
                }
                tally.merge(graded.test.as_mut().and_then(|test| test.shown.take()).unwrap_or_default());
            }
        }
        graded.gaps = tally.gaps;
        let unknown = |gap: &Gap| CaseOutcome::Error(format!("{}: {}", Status::Unknown.name(), gap.line()));
        Ok(graded.gaps.first_blocking().map_or(CaseOutcome::Passed, unknown))
    }

    /// Returns the file of the program, or its name on `PATH`. A file in the submission's folder takes precedence.
    fn program_path(&self) -> io::Result<PathBuf> {
        let Some(program) = &self.program else { return std::env::current_exe() };
        let folder = self.submission.folder.as_deref().unwrap_or(Path::new(""));
        let file = folder.join(program);

        if file.is_file() {
            // Without links above it, the confinement sees that the program is the submission's.
            Ok(Path::new(".").join(folder).canonicalize()?.join(program))
        } else if program.contains('/') {
            Err(io::Error::other(format!("no program {program}: there is no such file")))
        } else if let Some(script) = self.script().filter(|script| !folder.join(script).exists()) {
            Err(io::Error::other(format!("no script {}: there is no such file", script.display())))
        } else if self.submission.folder.is_some()
            && !is_interpreter(program, self.words.iter().copied(), folder, self.grader.submissions)
        {
            Err(io::Error::other(format!(
                "no program {program}: the submission has no such file, and only an interpreter for one of its files is \
                 taken from PATH"
            )))
        } else {
            Ok(program.into())
        }
    }

    /// Returns the script in `--bin python3 -- node.py`.
    fn script(&self) -> Option<&Path> {
        let extensions = script_extensions(self.program.as_ref()?)?;
        let first = Path::new(self.grader.args.args.first()?);
        let is_option = first.as_os_str().as_encoded_bytes().starts_with(b"-");
        let is_script = extensions.contains(&first.extension()?.to_str()?);
        if is_script && !is_option { Some(first) } else { None }
    }

    fn confinement_flags(&self, folder: &Path) -> io::Result<Flags> {
        let Grader { args, line, .. } = self.grader;
        // The submission keeps its name, also if its folder is a link.
        let class = folder.parent().unwrap_or(folder).canonicalize()?;
        let own = Flags::default().with(SUBMISSION, class.join(folder.file_name().unwrap_or_default()));
        let mut flags = own.chain(&args.allowance.flags(&line.flags));
        for file in [&args.csv, &args.output.junit].into_iter().flatten().filter(|file| file.is_file()) {
            flags = flags.chain(&Flags::default().with(DENY_READ, path::absolute(file)?));
        }
        // The test runs in the submission's folder, where a relative path would name another store.
        Ok(flags.with(STORE, path::absolute(&self.submission.store.path)?))
    }

    fn converse(&self, conversation: &Conversation, program: &Path) -> io::Result<Option<Mismatch>> {
        let Grader { args, stop, line, .. } = self.grader;
        if self.submission.folder.is_none() {
            return conversation.run(
                Command::new(program),
                &args.args,
                args.timeout.into(),
                &stop.is_stopped,
            );
        }
        let flags =
            self.confinement.with(CONVERSATION, args.timeout.as_secs_f64().to_string()).with(BIN, program);
        let flags = flags.chain(&line.flags.only(&[NODE_ARGS]));
        let script = serde_json::to_vec(conversation)?;
        let timeout =
            args.test_timeout.map_or(CONVERSATION_TIMEOUT, Duration::from).max(CONVERSATION_TIMEOUT);
        let output = self.run_process(&flags, &script, timeout)?;
        let result = serde_json::from_slice(&output.stdout);
        result.unwrap_or_else(|_| Err(first_error(&output))).map_err(io::Error::other::<String>)
    }

    /// Runs `messenger test` in the submission's folder.
    fn run_process(&self, flags: &Flags, input: &[u8], timeout: Duration) -> io::Result<Output> {
        let mut command = Command::new(std::env::current_exe()?);
        if let Some(folder) = &self.submission.folder {
            command.current_dir(folder);
        }
        command.args(["test", NO_PROJECT.name, JSON.name]).args(flags.words());
        self.grader.stop.run(&mut command, input, timeout)
    }

    /// Runs tests in one process, and returns their outcomes: the passes, and then the worst other one.
    fn run_batch(
        &self,
        test: &Test,
        seeds: &[u64],
        mut flags: Flags,
        graded: &mut Graded<'_>,
    ) -> io::Result<Vec<Outcome>> {
        if let Some(program) = &self.program {
            flags = flags.with(BIN, program);
        }
        let flags = flags.chain(&self.confinement).chain(&self.grader.line.flags.only(&[NODE_ARGS]));
        graded.seeds.extend(seeds);
        let command = graded.command.insert(self.shell_command(&graded.task.name, seeds[0], &flags));
        let mut flags = flags.with(GRADED, &*command).with(GRADED_GAP, serde_json::to_string(&self.gaps)?);
        let all_seeds = self.grader.flags(&graded.task.name).without(&[SEED, SEEDS]);
        // `--last` does not read the suite, so the report has to describe the other tests.
        if !flags.has(TASK)
            && let Some(gap) =
                Gap::of_seeds(1, test.whole.count, || self.grader.line.command("grade", &all_seeds))
        {
            flags = flags.with(GAP_OF_LAST, gap.to_string());
            // Only a grade runs conversations, so `--last` cannot finish their task.
            if graded.task.conversations.is_empty() {
                flags = flags.with(TASK_TESTS, serde_json::to_string(&test.whole)?);
            }
        }
        graded.test = None;
        remove_report(graded);

        self.submission.store.note_change();
        self.run_tests(&flags, test.timeout, seeds.len())
    }

    /// Makes an outcome that of the task's last test.
    fn record(&self, test: &Test, outcome: Outcome, graded: &mut Graded<'_>) -> io::Result<CaseOutcome> {
        remove_report(graded);
        if test.has_seeds_of_plan {
            graded.seeds = Vec::from_iter(outcome.seed);
        }
        let outcome = graded.test.insert(outcome);
        // The path in the outcome lacks any bytes of the store's name that are not UTF-8.
        let name = outcome.report.as_ref().and_then(|page| Path::new(page).parent()?.file_name());
        let name = name.ok_or_else(|| io::Error::other("the results of the test name no report"))?;
        graded.report =
            Some(self.submission.store.path.join(test.workload.name()).join(name).join("index.html"));

        let first = outcome.explanations.first().map_or("no reason given", String::as_str);
        let reason = format!("{}: {first}", outcome.verdict.name());
        Ok(match outcome.verdict {
            Status::Valid => outcome.task_failure.clone().map_or(CaseOutcome::Passed, CaseOutcome::Failed),
            Status::Invalid => CaseOutcome::Failed(reason),
            Status::Unknown | Status::Incomplete => CaseOutcome::Error(reason),
        })
    }

    /// Returns the command that repeats one seed of a task.
    ///
    /// For a task with `--rules`, it is a `grade` command if possible, so that it follows edits of the suite.
    fn shell_command(&self, task: &str, seed: u64, flags: &Flags) -> String {
        let Grader { line, .. } = self.grader;
        match &self.submission.folder {
            Some(folder) => line.submission_command(folder, flags),
            None if flags.has(RULES) => {
                line.command("grade", &self.grader.flags(task).with(SEED, seed.to_string()).with(SEEDS, "1"))
            }
            None => line.command("test", &flags.chain(&line.flags.only(&[STORE]))),
        }
    }

    /// Runs `count` tests in another process, up to the first failure. `timeout` is that of one test.
    fn run_tests(&self, flags: &Flags, timeout: Duration, count: usize) -> io::Result<Vec<Outcome>> {
        let flags =
            if flags.has(STORE) { flags.clone() } else { flags.with(STORE, &self.submission.store.path) };
        let timeout = timeout.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX));
        let output = self.run_process(&flags, &[], timeout)?;
        let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
        let mut outcomes: Vec<Outcome> = lines.map_while(Result::ok).collect();
        if let Some(mistake) = outcomes.iter_mut().find_map(|outcome| outcome.program_error.take()) {
            return Err(mistake.into());
        }
        // After an unknown test, a second one can have run again alone and failed.
        outcomes.sort_by_key(|outcome| (!outcome.is_passed(), outcome.decision() != Decision::Failed));
        if outcomes.len() < count && outcomes.iter().all(Outcome::is_passed) {
            return Err(io::Error::other(format!("the test could not run: {}", first_error(&output))));
        }
        Ok(outcomes)
    }
}

/// Removes the report of a task's previous test. A report can have tens of megabytes, so only the last one is kept.
fn remove_report(graded: &mut Graded<'_>) {
    if let Some(folder) = graded.report.take().as_deref().and_then(Path::parent) {
        // `messenger clean` may have removed it.
        let _ = fs::remove_dir_all(folder);
    }
}

/// Returns why a test has printed no results.
fn first_error(output: &Output) -> String {
    let stderr = String::from_utf8_lossy(&output.stderr);
    let is_error = |line: &&str| !line.is_empty() && !line.starts_with(PROGRESS) && !line.starts_with(NOTE);
    let line = stderr.lines().map(str::trim).find(is_error);
    line.map_or_else(|| format!("it ended with {}", output.status), str::to_owned)
}
