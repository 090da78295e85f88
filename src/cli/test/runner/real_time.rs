//! Runs the tests of a task side by side in real time.
//!
//! A test that does not pass beside others runs again. If its first run shows a fault, both runs count.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io, mem};

use super::{Runner, page};
use crate::cli::interrupt::check_signal;
use crate::cli::job::test::Job;
use crate::cli::print::terminal::{print_note, verdict_status};
use crate::cli::store::FIRST_RUN;
use crate::cli::test::first_exception;
use crate::cli::test::in_order::{Order, run_in_order};
use crate::cli::test::interference::{self, Disturbed};
use crate::cli::test::pending::{Judged, PendingTest};
use crate::cli::test::progress::{Overview, Progress};
use crate::workbench::checker::Verdict;
use crate::workbench::driver::admission::has_any_started;
use crate::workbench::driver::subject::Subject;
use crate::workbench::interrupt;
use crate::workbench::text::format::{counted, with_path};
use crate::workbench::text::pattern::pattern;
use crate::workbench::world::plan::Plan;

/// Maximum failed tests that run again alone. With a shared file, each test can fail beside others and pass alone.
const SECOND_RUNS_MAX: usize = 2;

/// The tests that run side by side. After a run that shows a fault, no further test starts.
struct Round<'a> {
    overview: &'a Overview,
    has_fault: &'a AtomicBool,
    /// The report of the last test that counts.
    last_report: Option<PathBuf>,
}

impl Runner<'_> {
    /// Runs the tests, at first `jobs` at a time. Returns the last exit status.
    pub(super) fn run_in_real_time(
        &mut self,
        job: &Job<'_>,
        subject: &Subject<'_>,
        jobs: usize,
    ) -> io::Result<u8> {
        let status = self.run_rounds(job, subject, jobs);
        // A run without a second one keeps its report if it shows a fault that no other report has.
        let mut reasons = mem::take(&mut self.so_far.confirmed_reasons);
        for (seed, run) in mem::take(&mut self.so_far.disturbed) {
            match &run.folder {
                Some(folder) if run.shows_fault && reasons.insert(pattern(&run.run.reason)) => {
                    print_note(&format_args!("{}; report: {}", run.describe(seed), page(folder)));
                }
                Some(folder) => drop(fs::remove_dir_all(folder)),
                None => {}
            }
        }
        status
    }

    fn run_rounds(&mut self, job: &Job<'_>, subject: &Subject<'_>, mut jobs: usize) -> io::Result<u8> {
        while self.ended_tests() < job.count() {
            let status = self.run_round(job, subject, jobs)?;
            if status != 0 {
                return Ok(status);
            }
            if self.so_far.disturbed.values().any(|run| run.shows_fault) {
                return self.confirm(job, subject);
            }
            // Tests that disturb each other end up running one after another.
            jobs = jobs.min(self.threads_for(job)).div_ceil(2);
        }
        Ok(0)
    }

    /// Runs failed tests alone, until one fails again. Their first runs count too, so the status is not 0.
    fn confirm(&mut self, job: &Job<'_>, subject: &Subject<'_>) -> io::Result<u8> {
        let mut failed: Vec<_> = self.so_far.disturbed.iter().filter(|(_, run)| run.shows_fault).collect();
        failed.sort_by_key(|(_, run)| Reverse(run.weight));
        let seeds: Vec<_> = failed.into_iter().map(|(&seed, _)| seed).collect();
        if seeds.len() > 1 {
            print_note(&format_args!("{} did not pass beside other tests", counted(seeds.len(), "test")));
        }

        let unknown = verdict_status(Verdict::Unknown);
        let plan_of = |seed: &u64| job.whole_plans_first().find(|plan| plan.settings.seed == *seed);
        for plan in seeds.iter().take(SECOND_RUNS_MAX).filter_map(plan_of) {
            let first = self.so_far.disturbed[&plan.settings.seed].describe(plan.settings.seed);
            print_note(&format_args!("{first}; it runs again alone, and both runs count"));
            first_exception::reset();
            let test = self.test_creator(job, subject)(plan)?;
            let judged = self.run_announced(&test)?;
            let status = self.finish(test, judged, None)?;
            if status != unknown || !self.so_far.has_failed_run {
                return Ok(status);
            }
        }
        Ok(unknown)
    }

    /// Runs the remaining tests. A run that does not count yet stops no other, because that one can show a fault.
    fn run_round(&mut self, job: &Job<'_>, subject: &Subject<'_>, jobs: usize) -> io::Result<u8> {
        let (store, settings) = (self.store, &job.plan.settings);
        store.create()?;
        let overview =
            Overview::new(self.ended_tests(), job.count(), settings.time_limit + settings.recovery);
        let has_fault = AtomicBool::new(false);
        let mut round = Round { overview: &overview, has_fault: &has_fault, last_report: None };

        let ended = self.so_far.seeds.clone();
        let plans = job.whole_plans_first().filter(|plan| !ended.contains(&plan.settings.seed));
        let goes_on = |_: &Plan| check_signal().is_ok() && !has_fault.load(Ordering::Relaxed);
        let tests = self.announced_tests(job, subject, plans.take_while(goes_on));
        let mut status = Ok(0);
        overview.show_during(|notes| {
            run_in_order(
                jobs,
                Order::OfResults,
                tests,
                |test, is_needless| {
                    test.map(|test| (test.run(|| Progress::within(&notes), is_needless), test))
                },
                |ran| {
                    status = ran.and_then(|(judged, test)| self.end_in_round(&mut round, test, judged));
                    matches!(status, Ok(0))
                },
                |ran| drop(ran.and_then(|(_, test)| fs::remove_dir_all(test.folder))),
            );
        });

        if let Some(folder) = round.last_report {
            store.announce(&folder);
        }
        if matches!(status, Ok(0)) {
            check_signal()?;
        }
        status
    }

    /// Writes and prints a test of a round, unless it has to run again.
    fn end_in_round(
        &mut self,
        round: &mut Round<'_>,
        test: PendingTest<'_>,
        judged: io::Result<Judged>,
    ) -> io::Result<u8> {
        if check_signal().is_err() {
            // After a signal, the report is that of a whole test with operations.
            let is_short = test.job.short_limit_of(test.plan.settings.seed).is_some();
            if judged.as_ref().is_ok_and(|judged| is_short || judged.world.history().is_empty()) {
                return fs::remove_dir_all(test.folder).map(|()| 0);
            }
        } else if let Some(disturbed) = self.disturbed(&test, &judged)? {
            return self.postpone(round, test.plan.settings.seed, disturbed).map(|()| 0);
        }

        round.last_report = Some(test.folder.clone());
        round.overview.end_test(|| {
            let judged = self.introduce(&test).and(judged)?;
            self.finish(test, judged, None)
        })
    }

    /// Writes the report of a run that other tests can have disturbed. Returns `None` for any other run.
    fn disturbed(
        &self,
        test: &PendingTest<'_>,
        judged: &io::Result<Judged>,
    ) -> io::Result<Option<Disturbed>> {
        match judged {
            Ok(judged) => {
                let description = test.job.program.describe();
                let report = judged.report(&description);
                let task = test.job.task.as_ref().map(|exercise| &exercise.task);
                let is_first = !self.so_far.disturbed.contains_key(&test.plan.settings.seed);
                let warning = interference::warning_of_load(judged)
                    .filter(|gap| is_first && !self.so_far.printed_gaps.contains(gap));
                let Some(disturbed) = Disturbed::of(judged, &report, task, warning) else {
                    return Ok(None);
                };
                report.write(&test.folder)?;
                Ok(Some(Disturbed { folder: Some(test.folder.clone()), ..disturbed }))
            }
            Err(error) if has_any_started() && !interrupt::running_seeds().is_empty() => {
                fs::remove_dir_all(&test.folder)?;
                Ok(Some(Disturbed::without_start(error.to_string())))
            }
            Err(_) => Ok(None),
        }
    }

    /// Keeps a run until its test runs again.
    fn postpone(&mut self, round: &Round<'_>, seed: u64, disturbed: Disturbed) -> io::Result<()> {
        if disturbed.shows_fault {
            if !round.has_fault.swap(true, Ordering::Relaxed) {
                round.overview.note(&format!("seed {seed} did not pass: the running tests end first"));
            }
        } else {
            round
                .overview
                .note(&format!("{}; that shows no fault, so it runs again", disturbed.describe(seed)));
        }
        let earlier = self.so_far.disturbed.insert(seed, disturbed).and_then(|earlier| earlier.folder);
        earlier.map_or(Ok(()), |folder| fs::remove_dir_all(&folder).map_err(with_path(&folder)))
    }

    /// Returns the earlier run of a seed, whose report it moves into the `folder` of the last one.
    pub(super) fn take_first_run(&mut self, seed: u64, folder: &Path) -> Option<Disturbed> {
        let mut first = self.so_far.disturbed.remove(&seed)?;
        self.so_far.confirmed_reasons.insert(pattern(&first.run.reason));
        let kept = folder.join(FIRST_RUN);
        // `messenger clean` may have removed it.
        first.run.report =
            first.folder.take().and_then(|report| fs::rename(report, &kept).ok()).map(|()| page(&kept));
        Some(first)
    }
}
