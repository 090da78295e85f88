//! Runs the tests of a job. Each one is judged, then written, and then printed.

mod real_time;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use std::{env, fs, io, mem, thread};

use super::in_order::{Order, run_in_order};
use super::interference::Disturbed;
use super::pending::{Judged, PendingTest};
use super::progress::Progress;
use super::{first_exception, seeds};
use crate::cli::interrupt::{catch_signals, check_signal};
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::plans::BY_CHANCE;
use crate::cli::job::recorded::RecordedTest;
use crate::cli::job::task::Exercise;
use crate::cli::job::test::{Job, TestSeeds};
use crate::cli::job::test_args::TestArgs;
use crate::cli::job::{further_tests, last};
use crate::cli::print::junit;
use crate::cli::print::screen::Screen;
use crate::cli::print::summary::Summary;
use crate::cli::print::terminal::{NO_VERDICT, print, print_error, print_note, print_styled, verdict_status};
use crate::cli::print::text::Text;
use crate::cli::store::Store;
use crate::workbench::checker::Verdict;
use crate::workbench::driver::confinement::Confinement;
use crate::workbench::driver::cores;
use crate::workbench::driver::subject::{Driver, Subject};
use crate::workbench::environment::journal::Logging;
use crate::workbench::explore::search::{NOT_REPEATED, Replay};
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::report::outcome::{Outcome, Status};
use crate::workbench::report::{self, Report, last_line};
use crate::workbench::verdict::Reason;
use crate::workbench::verdict::decision::Decision;
use crate::workbench::verdict::gap::{Gap, Gaps};
use crate::workbench::verdict::gap_kind::{GapKind, Place};
use crate::workbench::verdict::line::Kind;
use crate::workbench::verdict::note::Topic;
use crate::workbench::verdict::tally::Tally;
use crate::workbench::world::origin::Extent;
use crate::workbench::world::plan::Plan;

const INCOMPLETE: &str = "the report is incomplete";

/// The default of `--jobs` in real time. Each built-in task has fewer tests.
const TASK_JOBS_IN_REAL_TIME: usize = 32;

/// The tests of one command.
pub(super) struct Runner<'a> {
    pub(super) args: &'a TestArgs,
    pub(super) line: &'a CommandLine<'a>,
    store: &'a Store,
    /// `None` unless the nodes are those of a submission.
    pub(super) confinement: Option<Arc<Confinement>>,
    /// A case for each test that has ended.
    pub(super) cases: Vec<Case>,
    /// The verdict and the gaps of each test that has ended.
    pub(super) tally: Tally,
    /// The number of plans whose run has shown a gap.
    pub(super) weak_plans: usize,
    pub(super) scope: Scope,
    /// With `--last --json`: the passed repetition, whose line waits for the tests of its task.
    repetition: Option<Outcome>,
    /// The gaps of that repetition which the tests of its task cannot disprove.
    repetition_gaps: Gaps,
    so_far: SoFar,
}

/// What the tests of the running job are part of.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Each test stands for itself.
    Single,
    /// They are a task, which has one last line.
    Task,
    /// It repeats the last failure. If it passes, its task follows, so it has no case of its own.
    BeforeTask,
    /// It is one of several plans, so a later failure can replace the last one.
    Folder,
}

/// What the earlier tests of the running job have shown.
#[derive(Default)]
struct SoFar {
    /// The seeds of these tests.
    seeds: BTreeSet<u64>,
    /// The seeds that have to run again, each with its last run.
    disturbed: BTreeMap<u64, Disturbed>,
    /// The patterns of the reasons of the first runs that have a second one.
    confirmed_reasons: BTreeSet<String>,
    shown: Tally,
    /// Whether the last test was valid after a run that has failed.
    has_failed_run: bool,
    printed_gaps: Gaps,
    has_printed_notes: bool,
    /// The topics of the notes that each test has.
    common_topics: Option<Vec<Topic>>,
    /// Whether a node has used a socket or changed a file outside its data folder.
    has_reached_machine: bool,
}

/// A test that has ended.
struct Ended {
    outcome: Outcome,
    folder: PathBuf,
    /// Whether its report is complete.
    written: io::Result<()>,
    /// Whether a node has exited, or has failed before its response to `init`.
    has_crashed: bool,
}

impl<'a> Runner<'a> {
    pub(super) fn new(args: &'a TestArgs, line: &'a CommandLine<'a>, store: &'a Store) -> Self {
        Self {
            args,
            line,
            store,
            confinement: None,
            cases: Vec::new(),
            tally: Tally::default(),
            weak_plans: 0,
            scope: Scope::Single,
            repetition: None,
            repetition_gaps: Gaps::default(),
            so_far: SoFar::default(),
        }
    }

    /// Runs tests until one does not pass, and returns the last exit status.
    pub(super) fn run(&mut self, job: &Job<'_>) -> io::Result<u8> {
        let confinement = self.confinement.clone();
        let subject = job.program.subject(&job.plan.settings, confinement.as_deref())?;
        catch_signals()?;
        self.so_far = SoFar::default();
        first_exception::reset();
        if self.is_quiet() {
            self.show(&self.heading(job, job.plan.settings.seed, job.count()))?;
        }

        let status = match self.threads_for(job) {
            threads @ 2.. if job.program.driver() == Driver::RealTime => {
                self.run_in_real_time(job, &subject, threads)
            }
            _ => self.run_from_first(job, &subject),
        }?;
        if status == 0 && job.may_pass_by_chance && self.args.graded.is_none() {
            print_note(&BY_CHANCE);
        }
        Ok(status)
    }

    fn run_from_first(&mut self, job: &Job<'_>, subject: &Subject<'_>) -> io::Result<u8> {
        let mut plans = job.plans();
        while let Some(plan) = plans.next() {
            let status = self.run_alone(job, subject, plan)?;
            if status != 0 {
                return Ok(status);
            }
            // The first test runs alone, because it shows whether the nodes use sockets or shared files.
            if let threads @ 2.. = self.threads_for(job) {
                return self.run_side_by_side(job, subject, plans, threads);
            }
        }
        Ok(0)
    }

    /// Whether passed tests share one heading and print no summary: in a task, on a terminal.
    fn is_quiet(&self) -> bool {
        self.scope == Scope::Task && self.screen().is_some()
    }

    /// Returns how many of the remaining tests can run at a time.
    ///
    /// Only the tests of a task run in parallel. The seeds of a plain `--test-count` run one by one.
    fn threads_for(&self, job: &Job<'_>) -> usize {
        let logging = &self.args.job.logging;
        let prints_events = logging.log_stderr || logging.messages() != Logging::default();
        // A failure has to stop the later tests. Only processes allow that: a simulated handler can
        // loop. Parallel tests would also mix their printed events, and share the machine's ports and files.
        if self.scope != Scope::Task
            || job.program.driver() == Driver::Simulated
            || prints_events
            || self.so_far.has_reached_machine
        {
            return 1;
        }
        let jobs = match self.args.jobs {
            Some(jobs) => jobs.into(),
            None if job.program.is_virtual => cores::count(),
            // The tests of another suite can share anything, such as a database.
            None if job.task.as_ref().is_some_and(|exercise| exercise.is_of_course) => TASK_JOBS_IN_REAL_TIME,
            None => 1,
        };
        jobs.min(usize::try_from(job.count() - self.ended_tests()).unwrap_or(usize::MAX))
    }

    fn ended_tests(&self) -> u64 {
        self.so_far.seeds.len() as u64
    }

    /// Creates the folder of each test when a thread takes it.
    fn announced_tests<'j, P: Iterator<Item = Plan> + Send>(
        &self,
        job: &'j Job<'j>,
        subject: &'j Subject<'j>,
        plans: P,
    ) -> impl Iterator<Item = io::Result<PendingTest<'j>>> + Send + use<'a, 'j, P> {
        let store = self.store;
        // The name of a report is its millisecond, and the names have to sort as the starts do.
        let tests =
            plans.inspect(|_| thread::sleep(Duration::from_millis(1))).map(self.test_creator(job, subject));
        tests.inspect(move |test| test.iter().for_each(|test| store.announce(&test.folder)))
    }

    fn run_alone(&mut self, job: &Job<'_>, subject: &Subject<'_>, plan: Plan) -> io::Result<u8> {
        let started = Instant::now();
        let (job, plan, replay) = match &job.seeds {
            TestSeeds::Fixed { .. } => (job, plan, None),
            TestSeeds::OfPlan { saved } => {
                self.store.create()?;
                seeds::select(job, saved.as_deref(), subject, &self.store.path)?
            }
        };
        let test = PendingTest { started, ..self.test_creator(job, subject)(plan)? };
        let judged = self.run_announced(&test)?;
        self.finish(test, judged, replay.as_ref())
    }

    fn run_announced(&self, test: &PendingTest<'_>) -> io::Result<Judged> {
        self.store.announce(&test.folder);
        self.introduce(test)?;
        let progress = || Progress::new(test.plan.settings.time_limit, test.number(), test.job.count());
        test.run(progress, &AtomicBool::new(false))
    }

    /// Runs the tests after the first one. The output and the reports are those of one test at a time.
    fn run_side_by_side(
        &mut self,
        job: &Job<'_>,
        subject: &Subject<'_>,
        plans: impl Iterator<Item = Plan> + Send,
        jobs: usize,
    ) -> io::Result<u8> {
        let tests = self.announced_tests(job, subject, plans);
        let (store, mut progress) = (self.store, Progress::new(job.plan.settings.time_limit, 2, job.count()));
        let (mut status, mut last) = (Ok(0), None);

        progress.with_lines(|progress| {
            run_in_order(
                jobs,
                Order::OfItems,
                tests,
                |test, is_needless| test.map(|test| (test.run(Progress::hidden, is_needless), test)),
                |ran| {
                    status = ran.and_then(|(judged, test)| {
                        last = Some(test.folder.clone());
                        progress.end_test(test.number(), job.count(), || {
                            self.introduce(&test)?;
                            self.finish(test, judged?, None)
                        })
                    });
                    matches!(status, Ok(0))
                },
                |ran| drop(ran.and_then(|(_, test)| fs::remove_dir_all(test.folder))),
            );
        });
        // `current` can link to the deleted folder of a later test.
        if let Some(folder) = last {
            store.announce(&folder);
        }
        status
    }

    /// Returns the function that creates the folder for a test of a job.
    fn test_creator<'j>(
        &self,
        job: &'j Job<'j>,
        subject: &'j Subject<'j>,
    ) -> impl Fn(Plan) -> io::Result<PendingTest<'j>> + use<'a, 'j> {
        let Self { args, line, store, .. } = *self;
        move |plan| {
            let (command, short_command) = match &args.graded {
                Some(command) => (command.clone(), None),
                None => line.typed_commands(&job.flags_to_repeat(plan.settings.seed)),
            };
            let folder = store.create_report(plan.workload.name())?;
            Ok(PendingTest { job, subject, plan, folder, command, short_command, started: Instant::now() })
        }
    }

    fn introduce(&self, test: &PendingTest<'_>) -> io::Result<()> {
        if self.is_quiet() {
            return Ok(());
        }
        self.show(&self.heading(test.job, test.plan.settings.seed, 1))
    }

    /// Writes and prints a test, and returns its exit status.
    fn finish(&mut self, test: PendingTest<'_>, judged: Judged, replay: Option<&Replay>) -> io::Result<u8> {
        let (job, seed, took) = (test.job, test.plan.settings.seed, judged.took);
        for hint in test.subject.take_speed_hints() {
            print_note(&hint);
        }
        self.so_far.has_reached_machine |= judged.world.waits().reaches_machine;
        self.so_far.seeds.insert(seed);
        let is_last = self.ended_tests() == job.count();
        let mut ended = self.write_report(test, judged, replay);
        if self.is_quiet() && ended.outcome.is_passed() {
            ended.outcome.lines.hide_lacks_of_one_test(&mut self.so_far.common_topics, is_last);
        }
        if self.scope == Scope::BeforeTask && ended.outcome.is_passed() && ended.written.is_ok() {
            return self.pass_repetition(job, ended);
        }
        self.cases.push(self.case(job, &ended, took));

        let gaps = &ended.outcome.gaps;
        self.tally.add(ended.outcome.checked_verdict(), gaps.clone());
        self.weak_plans += usize::from(gaps.iter().any(Gap::is_of_run));
        self.so_far.has_failed_run = gaps.has_kind(GapKind::FailedRun);
        let mut new = gaps.clone();
        new.retain(|gap| self.scope != Scope::Task || !self.so_far.printed_gaps.contains(gap));
        // A new gap that only this run has shown needs the full summary, also for a quiet pass.
        let has_new_gap = new.iter().any(Gap::is_of_run);
        self.so_far.printed_gaps.extend(gaps.clone());
        if self.is_quiet() && ended.outcome.is_passed() && ended.written.is_ok() && !has_new_gap {
            self.show_notes(&ended.outcome)?;
            self.show(&ended.outcome.seeds.iter().collect())?;
            return check_signal().map(|()| 0);
        }

        // The shared heading names a range of seeds, so a later test names its own before its summary.
        if self.is_quiet() && (seed != job.plan.settings.seed || job.repeated_seed.is_some()) {
            self.show(&self.heading(job, seed, 1))?;
        }
        self.conclude(job, ended, &new)
    }

    /// Completes the outcome of a test, and writes its report.
    ///
    /// The steps depend on each other in this order:
    /// 1. A signal or a failed replay turns the checkers' valid verdict into incomplete.
    /// 2. A test that is still valid is checked against the limits and rules of its task.
    /// 3. A test that also meets those gets its gaps, which decide whether it has passed.
    fn write_report(&mut self, test: PendingTest<'_>, judged: Judged, replay: Option<&Replay>) -> Ended {
        let seed = test.plan.settings.seed;
        let PendingTest { job, plan, folder, command, short_command, .. } = test;
        let Judged { world, mut results, mut ending, recorded, has_only_plan, .. } = judged;
        if let Err(error) = check_signal()
            && results.verdict == Verdict::Valid
        {
            ending.cut_short = Some(error.to_string());
        }
        // A seed of the plan has failed, but has passed in this second run for its report.
        if results.verdict == Verdict::Valid && replay.is_some_and(Replay::has_failed) {
            ending.cut_short = Some(NOT_REPEATED.to_owned());
        }

        let description = job.program.describe();
        results.is_of_task = job.task.as_ref().is_some_and(|exercise| exercise.changes.is_empty());
        if let Some(exercise) = &job.task
            && results.verdict == Verdict::Valid
            && ending.cut_short.is_none()
        {
            results.excess = exercise.task.excess(&Report::new(&world, &results, &description));
        }
        let report = Report {
            cut_short: ending.cut_short.as_deref(),
            hints: &ending.hints,
            last_words: &ending.last_words,
            metrics: &ending.metrics,
            command: Some(&command),
            ..Report::new(&world, &results, &description)
        };
        let mut outcome = Outcome::of(&report);
        outcome.short_command = short_command;
        outcome.subject = Some(job.program.record());
        outcome.submission = self.confinement.as_ref().map(|confinement| confinement.name.clone());
        outcome.flags = job.description(seed);
        outcome.task = job.task.as_ref().map(Exercise::label);
        outcome.is_repetition =
            self.args.last && (self.scope != Scope::Task || job.repeated_seed == Some(seed));
        outcome.is_shortened |= plan.origin.extent == Extent::Shortened;
        if outcome.verdict == Status::Valid
            && let Some(exercise) = &job.task
        {
            exercise.task.check_rules(&report, &mut outcome);
        }
        let first_run = self.take_first_run(seed, &folder);
        if outcome.checked_verdict() == Verdict::Valid {
            // A second run with its own evidence has confirmed the first one.
            let unconfirmed = first_run.as_ref().filter(|_| outcome.is_passed());
            outcome.gaps.extend(unconfirmed.and_then(|first| first.gap(seed)));
            outcome.seeds = replay.map(Replay::to_string);
            outcome.gaps.extend(replay.and_then(Replay::gap));
            outcome.gaps.extend(job.gaps(self.line));
            outcome.gaps.extend(self.args.graded_gap.clone().unwrap_or_default());
            outcome.gaps.extend(job.gaps_of_run(&world));
            outcome.gaps.extend(mem::take(&mut self.repetition_gaps));
            let mut shown = Tally::shown_by(&world, &results, &plan);
            if job.short_limit_of(seed).is_some() {
                // A short test can show an effect, but need not.
                shown.unobserved.clear();
            }
            if let Some(replay) = replay {
                shown.handling.clone_from(&replay.handling);
            }
            self.combine(job, shown, &mut outcome);
            outcome.lines.hide_gaps(&outcome.gaps);
            if job.is_intended_task() {
                outcome.lines.hide_choices_of_task();
            }
            if job.has_drawn_settings() {
                outcome.lines.hide_choices_of_plan();
            }
        } else {
            outcome.gaps = Gaps::default();
        }
        outcome.first_run = first_run.map(|first| first.run);
        if !outcome.is_passed() {
            // The report stores what a later pass of `--last` needs.
            outcome.searched_task = job
                .earlier()
                .filter(|_| job.task.is_none())
                .and_then(RecordedTest::searched_task)
                .map(str::to_owned);
            outcome.task_tests.clone_from(&job.task_tests);
            outcome.gap_of_last.clone_from(&job.gap_of_last);
        }

        // Each file is written, also after an error in an earlier one. The first error counts.
        let recorded = recorded.and(report::origin::record(&world, &outcome, Some(&plan), &folder));
        // A grade can still fail for the types that this test has not handled.
        let is_suspect = results.handling.gaps().iter().any(Gap::blocks_pass);
        let written = recorded.and(if has_only_plan && outcome.is_passed() && !is_suspect {
            report.write_short(&folder, &outcome, &self.command_for_full_report(job, &folder))
        } else {
            let rest = if has_only_plan { report::write_history_and_events(&world, &folder) } else { Ok(()) };
            rest.and(report.write_in_store(&folder, &outcome))
        });
        if written.is_ok() {
            self.store.publish(&folder);
            self.args.output.browser.offer(outcome.decision().verdict(), &folder.join("index.html"));
        }
        // Maelstrom gives no verdict for a node that exits or does not start, so both get its status for an error.
        let failure = results.failure.as_ref().filter(|failure| failure.verdict == Verdict::Invalid);
        let is_excused = matches!(results.main_reason(), Some(Reason::EarlierFile(_)));
        let has_crashed = (ending.has_exited && !is_excused)
            || failure.is_some_and(|failure| world.awaits_init(failure.node));
        Ended { outcome, folder, written, has_crashed }
    }

    /// Returns the command that runs the plan of a report.
    fn command_for_full_report(&self, job: &Job<'_>, folder: &Path) -> String {
        let flags = further_tests::flags_for(&folder.join("plan.json"), &job.program, self.line);
        // A grade can have started this process in another folder than the user's.
        match env::current_dir().ok().filter(|_| self.args.graded.is_some() || self.confinement.is_some()) {
            Some(current) => self.line.submission_command(&current, &flags),
            None => self.line.command("test", &flags),
        }
    }

    /// Adds the gaps that only all tests of a job can show to the test that has just passed.
    fn combine(&mut self, job: &Job<'_>, mut shown: Tally, outcome: &mut Outcome) {
        let is_graded = self.args.graded.is_some();
        // Without a task, each test has the gaps of its own unhandled types.
        let own = (job.task.is_none() && !is_graded).then(|| mem::take(&mut shown.handling));
        if self.ended_tests() == job.count() {
            let mut tally = mem::take(&mut self.so_far.shown);
            tally.merge(Tally { gaps: mem::take(&mut outcome.gaps), ..shown });
            outcome.gaps = mem::take(&mut tally.gaps);
            // Other processes of a grade can run the tests that disprove this gap.
            outcome.gaps.retain(|gap| !is_graded || gap.kind() != GapKind::Unhandled);
            outcome.shown = is_graded.then_some(tally);
        } else {
            self.so_far.shown.merge(shown);
        }
        outcome.gaps.extend(own.unwrap_or_default().gaps());
    }

    /// The number of distinct gaps of the last job, if its last line has to mention them.
    pub(super) fn gaps_of_job(&self) -> Option<usize> {
        let gaps = &self.so_far.printed_gaps;
        gaps.qualify_pass(self.args.output.strict).then(|| gaps.iter().count())
    }

    /// Prints a repetition that has passed before its task, or keeps it for `--json`.
    fn pass_repetition(&mut self, job: &Job<'_>, Ended { mut outcome, folder, .. }: Ended) -> io::Result<u8> {
        // The task does not have the faults of a search, so it cannot disprove the gaps of that test.
        let lasting = outcome.gaps.iter().filter(|gap| gap.needs_one_test() || job.task.is_none());
        self.repetition_gaps.extend(lasting.map(|gap| gap.in_seed(job.plan.settings.seed, None)));
        if self.args.json {
            outcome.report = Some(page(&folder));
            outcome.gaps = Gaps::default();
            self.repetition = Some(outcome);
        } else if self.screen().is_none() {
            print_styled(&self.summary(job, &outcome, Some(&folder), &[]))?;
        }
        check_signal().map(|()| 0)
    }

    /// Prints the only line of `--last --json` after the tests of a task, unless a failure has taken its place.
    pub(super) fn print_repetition(&mut self) -> io::Result<()> {
        self.repetition.take().map_or(Ok(()), |outcome| print(format!("{}\n", outcome.json()).as_bytes()))
    }

    fn print_json(&mut self, outcome: &mut Outcome, folder: &Path) -> io::Result<()> {
        if let Some(repetition) = self.repetition.as_mut().filter(|_| outcome.is_passed()) {
            repetition.gaps.extend(outcome.gaps.clone());
            return Ok(());
        }
        outcome.is_repetition |= self.repetition.take().is_some();
        outcome.report = Some(page(folder));
        print(format!("{}\n", outcome.json()).as_bytes())
    }

    /// Prints a test with the gaps that are `new`, and returns its exit status.
    fn conclude(&mut self, job: &Job<'_>, ended: Ended, new: &Gaps) -> io::Result<u8> {
        let Ended { mut outcome, folder, written, has_crashed } = ended;
        let is_complete = outcome.verdict != Status::Incomplete;
        if let Some(note) = self.line.programs().fallback_note(&outcome) {
            print_note(&note);
        }
        // A signal that arrives after the verdict is not in the report. It becomes the command's error after
        // the summary, which then must not end with the line of a success.
        let late_signal = if is_complete { check_signal() } else { Ok(()) };

        // `--last --json` prints this test after the others of its task.
        let is_kept =
            self.args.json && self.scope == Scope::Task && outcome.is_repetition && outcome.is_passed();
        if self.args.json {
            if !is_kept {
                self.print_json(&mut outcome, &folder)?;
            }
            for gap in new.iter().filter(|gap| gap.is_of_run()) {
                print_note(&gap.line());
            }
        } else {
            let has_last_line =
                is_complete && written.is_ok() && (late_signal.is_ok() || !outcome.is_passed());
            let last_lines = if has_last_line { self.last_lines(job, &outcome, new) } else { Vec::new() };
            let report = if written.is_ok() { Some(folder.as_path()) } else { None };
            print_styled(&self.summary(job, &outcome, report, &last_lines))?;
        }
        if let Err(error) = written {
            print_error(&format_args!("{INCOMPLETE}: {error}"));
            return Ok(NO_VERDICT);
        }
        late_signal?;
        if self.args.last
            && self.scope == Scope::Single
            && outcome.is_passed()
            && let Some(earlier) = job.earlier()
        {
            if earlier.is_reduced() {
                print_note(&"only the reduced test has passed: search again for other failures");
            } else if earlier.has_repeated_a_plan() {
                print_note(&"only one plan has passed: search again for other failures");
            }
        }
        if is_kept {
            outcome.report = Some(page(&folder));
            self.repetition = Some(outcome);
            return Ok(0);
        }
        // A crash makes the test invalid, but has exit status 255, as in Maelstrom.
        Ok(if is_complete && !has_crashed {
            verdict_status(outcome.decision().verdict())
        } else {
            NO_VERDICT
        })
    }

    /// Returns the gaps of a test, and Maelstrom's last line, which scripts read.
    fn last_lines(&self, job: &Job<'_>, outcome: &Outcome, new: &Gaps) -> Vec<String> {
        // In a task, the gaps of all tests follow the last one.
        let gaps = new.iter().filter(|gap| gap.is_of_run() || self.scope != Scope::Task);
        let mut lines: Vec<_> = outcome.seeds.iter().cloned().chain(gaps.map(Gap::line)).collect();
        lines.extend(outcome.gaps.help());
        // Scripts read Maelstrom's last line as a success, so a gap of `Place::LastLine` replaces it even in
        // a pipe. With `--strict` or on a terminal, every gap does.
        let gap_replaces_line = outcome.decision() == Decision::Warned
            && (outcome.gaps.iter().any(|gap| gap.place() == Place::LastLine)
                || self.args.output.strict
                || self.screen().is_some());
        // A task can require more than a valid test, and has its own last line.
        if job.task.is_none() && !gap_replaces_line {
            lines.push(last_line(outcome.decision().verdict()).to_owned());
        }
        lines
    }

    fn summary(
        &self,
        job: &Job<'_>,
        outcome: &Outcome,
        folder: Option<&Path>,
        last_lines: &[String],
    ) -> Text {
        let program = job.program.own.command();
        let is_last_failure = folder.is_some_and(|folder| self.is_last_failure(outcome, folder));
        let summary = Summary { outcome, folder, program: &program, is_last_failure };

        let mut text = if let Some(mut screen) = self.screen() {
            summary.add_to(&mut screen);
            if !last_lines.is_empty() {
                screen.line("");
            }
            for line in last_lines {
                screen.line(line);
            }
            screen.finish()
        } else {
            let mut text = summary.full();
            if !last_lines.is_empty() {
                text.push("");
            }
            text.append(&last_lines.iter().collect());
            text
        };
        if let Some((exercise, reason)) = job.task.as_ref().zip(outcome.task_failure.as_ref()) {
            let [before, after] = [format!("task {}: ", exercise.task.name), format!(": {reason}")];
            if let Some(mut screen) = self.screen() {
                screen.verdict(&before, Verdict::Invalid, "FAILED", "");
                screen.paragraph("", reason);
                text.append(&screen.finish());
            } else {
                text.append(&Text::from_verdict(&before, Verdict::Invalid, "FAILED", &after));
            }
            // Only a whole task prints the hint.
            if self.scope == Scope::Task
                && let Some(hint) = exercise.task.hint_for(outcome)
            {
                text.push(format!("hint: {hint}"));
            }
        }
        text
    }

    /// Whether the short summary of a test can name `test --last`.
    fn is_last_failure(&self, outcome: &Outcome, folder: &Path) -> bool {
        self.screen().is_some()
            && !outcome.is_passed()
            && self.scope != Scope::Folder
            && last::repeats(folder, self.store, self.line)
    }

    /// Returns the lines that are printed before `count` tests.
    fn heading(&self, job: &Job<'_>, seed: u64, count: u64) -> Text {
        let settings = &job.plan.settings;
        let seeds = if count == 1 {
            format!("seed {seed}")
        } else {
            format!("seeds {seed}-{}", seed.wrapping_add(count - 1))
        };
        let task = job.task.as_ref().map(|exercise| &exercise.task);
        let mut screen = self.screen().unwrap_or_else(Screen::unlimited);
        screen.line(&format!("{}; {seeds}", job.program.heading(task, self.line, self.screen().is_some())));
        for (number, name) in settings.node_numbers().zip(&settings.node_names) {
            screen.line(&format!("  n{number} is {name}"));
        }
        screen.finish()
    }

    /// Prints the notes of a passed test that hold for the whole task. Only the first test with other notes prints them.
    fn show_notes(&mut self, outcome: &Outcome) -> io::Result<()> {
        let mut screen = self.screen().unwrap_or_else(Screen::unlimited);
        let is_first = !self.so_far.has_printed_notes;
        for note in outcome.lines.of_kind(Kind::Note) {
            let is_of_task = note.topic.as_ref().is_some_and(Topic::is_lack);
            if is_first || is_of_task {
                screen.paragraph("note", note.short());
            }
            self.so_far.has_printed_notes |= !is_of_task;
        }
        self.show(&screen.finish())
    }

    fn case(&self, job: &Job<'_>, ended: &Ended, took: Duration) -> Case {
        let outcome = &ended.outcome;
        let subject = outcome.task.as_deref().unwrap_or(job.plan.workload.name());
        let seed = outcome.seed.unwrap_or_default();
        let (name, footer) = if self.args.output.junit_stable_names {
            // In real time, the tests of a job end in any order.
            let of_earlier_jobs = self.cases.len() as u64 + 1 - self.ended_tests();
            (
                format!("{subject}, test {}", of_earlier_jobs + job.number_of(seed)),
                Some(format!("seed {seed}")),
            )
        } else {
            (format!("{subject} with seed {seed}"), None)
        };
        let result = match &ended.written {
            Err(error) if outcome.is_passed() => CaseOutcome::Error(format!("{INCOMPLETE}: {error}")),
            _ => junit::outcome(outcome, footer),
        };
        Case { name, took, outcome: junit::with_gaps(result, &outcome.gaps, &self.line.warnings()) }
    }

    /// Returns `None` if the output has its full form.
    pub(super) fn screen(&self) -> Option<Screen> {
        Screen::of_stdout(self.args.job.logging.verbose || self.args.json)
    }

    /// Prints a text, except with `--json`.
    pub(super) fn show(&self, text: &Text) -> io::Result<()> {
        if self.args.json { Ok(()) } else { print_styled(text) }
    }

    /// Prints a line about the selection of tests. With `--json`, it is a note on stderr.
    pub(super) fn announce(&self, line: &str) -> io::Result<()> {
        if self.args.json {
            print_note(&line);
        }
        self.show(&Text::from_line(line))
    }
}

fn page(folder: &Path) -> String {
    folder.join("index.html").to_string_lossy().into_owned()
}
