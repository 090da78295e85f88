//! Runs the tests of a job. Each one is judged, then written, and then printed.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io, mem};

use super::progress::Progress;
use super::seeds;
use crate::cli::interrupt::{HANDLER_TIME_MAX, catch_signals, check_signal, with_deadline};
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::task::Exercise;
use crate::cli::job::test::Job;
use crate::cli::job::test_args::TestArgs;
use crate::cli::print::junit;
use crate::cli::print::screen::{Rank, Screen};
use crate::cli::print::summary::Summary;
use crate::cli::print::terminal::{
    NO_VERDICT, invalid, print, print_error, print_note, print_styled, verdict_status,
};
use crate::cli::print::text::Text;
use crate::cli::store::Store;
use crate::workbench::checker::Verdict;
use crate::workbench::driver::subject::{Driver, Subject};
use crate::workbench::explore::search::{NOT_REPEATED, Replay};
use crate::workbench::processes::Ending;
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::report::outcome::{Outcome, Status};
use crate::workbench::report::{self, Report, last_line};
use crate::workbench::text::format::with_path;
use crate::workbench::verdict::gap::{Gap, Gaps, Place};
use crate::workbench::verdict::line::Kind;
use crate::workbench::verdict::{Results, certain};
use crate::workbench::world::World;
use crate::workbench::world::origin::Extent;
use crate::workbench::world::plan::Plan;

/// Time after a signal in which the check of a test has to end.
const CHECK_TIME_MAX: Duration = Duration::from_secs(10);

const INCOMPLETE: &str = "the report is incomplete";

/// The tests of one command.
pub(super) struct Runner<'a> {
    pub(super) args: &'a TestArgs,
    pub(super) line: &'a CommandLine<'a>,
    pub(super) store: Store,
    /// A case for each test that has ended.
    pub(super) cases: Vec<Case>,
    /// The gaps of each passed test that has some.
    pub(super) gaps: Vec<Gaps>,
    /// The effects that no test of the running job has shown so far.
    unobserved: Gaps,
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
    pub(super) fn new(args: &'a TestArgs, line: &'a CommandLine<'a>) -> Self {
        Self {
            args,
            line,
            store: Store::new(&args.output.store.path),
            cases: Vec::new(),
            gaps: Vec::new(),
            unobserved: Gaps::default(),
        }
    }

    /// Runs tests until one does not pass, and returns the last exit status.
    pub(super) fn run(&mut self, job: &Job<'_>) -> io::Result<u8> {
        let subject = job.program.subject(&job.plan.settings)?;
        catch_signals()?;

        // On a terminal, the passed tests of a task have one line in all, and the first notes.
        let is_quiet = !self.args.task.is_empty() && self.screen().is_some();
        if is_quiet {
            self.show(&self.heading(job, job.plan.settings.seed, job.count))?;
        }
        let mut has_shown_notes = false;
        let mut shown_gaps = Gaps::default();
        for plan in job.plans() {
            let started = Instant::now();
            let (job, plan, replay) = if job.has_seeds_of_plan() {
                self.store.create()?;
                seeds::select(job, &subject, &self.store.path)?
            } else {
                (job, plan, None)
            };
            let seed = plan.settings.seed;
            let heading = self.heading(job, seed, 1);
            if !is_quiet {
                self.show(&heading)?;
            }

            let ended = self.run_test(job, &subject, &plan, replay.as_ref(), job.can_end_early())?;
            self.cases.push(self.case(job, &ended, started.elapsed()));
            if !ended.outcome.gaps.is_empty() {
                self.gaps.push(ended.outcome.gaps.clone());
            }
            let has_own_gap =
                ended.outcome.gaps.iter().any(|gap| gap.is_of_run() && !shown_gaps.contains(gap));
            shown_gaps.extend(ended.outcome.gaps.clone());
            if is_quiet && ended.outcome.is_passed() && ended.written.is_ok() && !has_own_gap {
                has_shown_notes = has_shown_notes || self.show_notes(&ended.outcome)?;
                self.show(&ended.outcome.seeds.iter().collect())?;
                check_signal()?;
                continue;
            }

            if is_quiet && seed != job.plan.settings.seed {
                self.show(&heading)?;
            }
            let status = self.conclude(job, ended)?;
            if status != 0 {
                return Ok(status);
            }
        }
        Ok(0)
    }

    /// Runs a test, judges it, and writes its report.
    fn run_test(
        &mut self,
        job: &Job<'_>,
        subject: &Subject<'_>,
        plan: &Plan,
        replay: Option<&Replay>,
        can_end_early: bool,
    ) -> io::Result<Ended> {
        let seed = plan.settings.seed;
        let mut world = World::of_plan(plan.clone()).map_err(|error| invalid(error.to_string()))?;
        if can_end_early {
            world.end_early_if(certain::has_failed);
        }
        let folder = self.store.create_report(world.workload())?;
        self.store.announce(&folder);
        let command =
            self.args.graded.clone().unwrap_or_else(|| self.line.typed_command("test", &job.flags(seed)));
        let number = seed.wrapping_sub(job.plan.settings.seed).min(job.count - 1) + 1;
        let mut progress = Progress::new(plan.settings.time_limit, number, job.count);
        let mut ending = run_nodes(subject, &mut world, &folder, &command, &mut progress)?;

        // The recordings are written first, so that they exist if a signal interrupts a long check.
        let recorded = report::write_recordings(&world, &folder);
        let give_up = || Some(format!("before the verdict: the recordings are in {}", folder.display()));
        let check = || progress.check(&world, || Results::of_plan(&world, plan));
        let mut results = with_deadline(job.program.is_virtual, CHECK_TIME_MAX, give_up, check);
        drop(progress);

        // The end of a shortened test can show that its nodes were only slow. Then only the whole test has a verdict.
        let is_confirmed = || {
            results.verdict == Verdict::Invalid && (results.failure.is_some() || certain::has_failed(&world))
        };
        if world.is_shortened() && ending.cut_short.is_none() && !is_confirmed() {
            fs::remove_dir_all(&folder).map_err(with_path(&folder))?;
            return self.run_test(job, subject, plan, replay, false);
        }
        if let Err(error) = check_signal()
            && results.verdict == Verdict::Valid
        {
            ending.cut_short = Some(error.to_string());
        }
        if results.verdict == Verdict::Valid && replay.is_some_and(Replay::has_failed) {
            ending.cut_short = Some(NOT_REPEATED.to_owned());
        }

        let description = job.program.describe();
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
            command: Some(&command),
            ..Report::new(&world, &results, &description)
        };
        let mut outcome = Outcome::of(&report);
        outcome.subject = Some(job.program.record());
        outcome.flags = job.description(seed);
        outcome.task = job.task.as_ref().map(Exercise::label);
        outcome.is_repetition = self.args.last;
        outcome.is_shortened |= plan.origin.extent == Extent::Shortened;
        if let Some(exercise) = job.task.as_ref().filter(|_| outcome.verdict == Status::Valid) {
            outcome.task_failure = exercise.task.check_rules(&report, &outcome);
        }
        if outcome.is_passed() {
            outcome.seeds = replay.map(Replay::to_string);
            outcome.gaps.extend(replay.and_then(Replay::gap));
            outcome.gaps.extend(job.gaps(self.line));
            outcome.gaps.extend(self.args.graded_gap.iter().cloned().map(Gap::Recorded));
            outcome.gaps.extend(job.gaps_of_run(&world));
            // A later test can still show an effect, so only the last one gets these gaps.
            self.unobserved.add_test(&job.unobserved(&world), seed, number == 1);
            if number == job.count {
                outcome.gaps.extend(mem::take(&mut self.unobserved));
            }
            outcome.lines.hide_gaps(&outcome.gaps);
            if job.is_intended_task() {
                outcome.lines.hide_choices_of_task();
            }
            if job.has_drawn_settings() {
                outcome.lines.hide_choices_of_plan(&results);
            }
        } else {
            outcome.gaps = Gaps::default();
        }

        let recorded = recorded.and(report::origin::record(&world, &outcome, Some(plan), &folder));
        let written = recorded.and(report.write_in_store(&folder, &outcome));
        if written.is_ok() {
            self.store.publish(&folder);
            self.args.output.browser.offer(outcome.task_verdict(), &folder.join("index.html"));
        }
        let failure = results.failure.as_ref().filter(|failure| failure.verdict == Verdict::Invalid);
        let has_crashed = ending.has_exited || failure.is_some_and(|failure| world.awaits_init(failure.node));
        Ok(Ended { outcome, folder, written, has_crashed })
    }

    /// Prints a test, and returns its exit status.
    fn conclude(&self, job: &Job<'_>, ended: Ended) -> io::Result<u8> {
        let Ended { mut outcome, folder, written, has_crashed } = ended;
        let is_complete = outcome.verdict != Status::Incomplete;
        // A signal that the report does not name is an error. The last line must not state a success then.
        let late_signal = if is_complete { check_signal() } else { Ok(()) };

        if self.args.json {
            outcome.report = Some(folder.join("index.html").to_string_lossy().into_owned());
            print(format!("{}\n", outcome.json()).as_bytes())?;
            for gap in outcome.gaps.iter().filter(|gap| gap.is_of_run()) {
                print_note(&gap.line());
            }
        } else {
            let has_last_line =
                is_complete && written.is_ok() && (late_signal.is_ok() || !outcome.is_passed());
            let last_lines = if has_last_line { self.last_lines(job, &outcome) } else { Vec::new() };
            print_styled(&self.summary(job, &outcome, written.is_ok().then_some(&folder), &last_lines))?;
        }
        if let Err(error) = written {
            print_error(&format_args!("{INCOMPLETE}: {error}"));
            return Ok(NO_VERDICT);
        }
        late_signal?;
        if let Some(earlier) = job.earlier.as_ref().filter(|_| self.args.last && outcome.is_passed()) {
            if earlier.is_reduced() {
                print_note(&"only the reduced test has passed: search again for other failures");
            } else if earlier.has_repeated_a_plan() {
                print_note(&"only one plan has passed: search again for other failures");
            }
        }
        Ok(if is_complete && !has_crashed { verdict_status(outcome.task_verdict()) } else { NO_VERDICT })
    }

    /// Returns the gaps of a test, and Maelstrom's last line, which scripts read.
    fn last_lines(&self, job: &Job<'_>, outcome: &Outcome) -> Vec<String> {
        // With `--task`, the gaps of all tests follow the last one.
        let gaps = outcome.gaps.iter().filter(|gap| gap.is_of_run() || self.args.task.is_empty());
        let mut lines: Vec<_> = outcome.seeds.iter().cloned().chain(gaps.map(Gap::line)).collect();
        // A task can require more than a valid test, and has its own last line.
        if job.task.is_none()
            && !outcome.gaps.iter().any(|gap| {
                gap.place() == Place::LastLine || self.args.output.strict || self.screen().is_some()
            })
        {
            lines.push(last_line(outcome.verdict.verdict()).to_owned());
        }
        lines
    }

    /// Returns the number of passed plans whose run has shown a gap.
    pub(super) fn weak_plans(&self) -> usize {
        self.gaps.iter().filter(|gaps| gaps.iter().any(Gap::is_of_run)).count()
    }

    fn summary(
        &self,
        job: &Job<'_>,
        outcome: &Outcome,
        folder: Option<&Path>,
        last_lines: &[String],
    ) -> Text {
        let program = job.program.own.command();
        let summary = Summary { outcome, folder, program: &program, is_repeatable: job.program.is_virtual };

        let mut text = if let Some(mut screen) = self.screen() {
            summary.add_to(&mut screen);
            if !last_lines.is_empty() {
                screen.blank_line(Rank::Always);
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
            let hint = exercise.task.hint_for(outcome).filter(|_| !self.args.task.is_empty());
            text.append(&hint.iter().map(|hint| format!("hint: {hint}")).collect());
        }
        text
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

    /// Prints the notes of a passed test. Returns whether it has any.
    fn show_notes(&self, outcome: &Outcome) -> io::Result<bool> {
        let mut screen = self.screen().unwrap_or_else(Screen::unlimited);
        outcome.lines.of_kind(Kind::Note).for_each(|note| screen.paragraph("note", note.short()));
        self.show(&screen.finish()).map(|()| screen.height() > 0)
    }

    fn case(&self, job: &Job<'_>, ended: &Ended, took: Duration) -> Case {
        let outcome = &ended.outcome;
        let subject = outcome.task.as_deref().unwrap_or(job.plan.workload.name());
        let seed = outcome.seed.unwrap_or_default();
        let (name, footer) = if self.args.output.junit_stable_names {
            (format!("{subject}, test {}", self.cases.len() + 1), Some(format!("seed {seed}")))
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

/// Runs the nodes of a test. Shows the progress of processes. `command` repeats the test.
fn run_nodes(
    subject: &Subject<'_>,
    world: &mut World,
    folder: &Path,
    command: &str,
    progress: &mut Progress,
) -> io::Result<Ending> {
    let [data, logs] = ["data", "node-logs"].map(|name| folder.join(name));
    let run = |world: &mut World, progress: &mut Progress| {
        subject.run(world, &data, &logs, None, |world, now| progress.update(world, now))
    };

    let ending = match subject.driver() {
        Driver::Simulated => {
            let give_up =
                || Some(format!("while a handler of a node does not return; repeat with: {command}"));
            with_deadline(true, HANDLER_TIME_MAX, give_up, || {
                subject.run(world, &data, &logs, None, |_, _| {})
            })
        }
        Driver::Traced => {
            world.event_log().is_exact = true;
            progress.with_lines(|progress| run(world, progress))
        }
        Driver::RealTime => run(world, progress),
    };
    for hint in subject.take_speed_hints() {
        progress.print_note(&hint);
    }
    #[cfg(target_os = "linux")]
    crate::workbench::driver::sparse::make_sparse(&data);
    ending
}
