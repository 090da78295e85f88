//! Selects the seed of a saved failure that gets the report.

use std::io;
use std::path::Path;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use crate::cli::interrupt::{HANDLER_TIME_MAX, check_signal, with_deadline};
use crate::cli::job::test::Job;
use crate::cli::print::progress::with_progress_lines;
use crate::workbench::checker::Verdict;
use crate::workbench::driver::cores;
use crate::workbench::driver::subject::{Driver, Subject};
use crate::workbench::explore::search::{Replay, Runner, run_saved};
use crate::workbench::interrupt;
use crate::workbench::world::plan::Plan;

/// Runs the seeds that the job's plan needs, on all cores. Returns the job and the test that stand for them, and their results.
pub(super) fn select<'j, 'a>(
    job: &'j Job<'a>,
    saved: Option<&'j Job<'a>>,
    subject: &Subject<'_>,
    store: &Path,
) -> io::Result<(&'j Job<'a>, Plan, Option<Replay>)> {
    let runner = Runner::new(subject, store);
    let jobs = cores::count();
    let style = ProgressStyle::with_template("{msg}").expect("the template is well formed");
    let bar = ProgressBar::new_spinner()
        .with_style(style)
        .with_finish(ProgressFinish::AndClear)
        .with_message("running");

    let run = || {
        // The reduced test is easier to read, as long as it fails.
        if saved.is_some()
            && run_saved(&runner, &job.plan)?.is_none_or(|run| run.results.verdict == Verdict::Invalid)
        {
            return Ok((job, job.plan.clone(), Some(Replay::failed_at_once())));
        }
        let job = saved.unwrap_or(job);
        let plan = &job.plan;
        let replay = Replay::run(&runner, plan, jobs, &|text| bar.set_message(text))?;
        Ok((job, replay.as_ref().map_or_else(|| plan.clone(), |replay| replay.shown(plan)), replay))
    };
    let give_up = || {
        let seed = interrupt::running_seeds().pop()?;
        (subject.driver() == Driver::Simulated)
            .then(|| format!("while a handler of a node does not return in seed {seed}"))
    };
    let selected = with_deadline(true, HANDLER_TIME_MAX, give_up, || with_progress_lines(&bar, run));
    check_signal().and(selected)
}
