//! The jobs that a command line of `messenger test` selects.

use std::io;
use std::path::{Path, PathBuf};

use super::command_line::CommandLine;
use super::flags::Flags;
use super::last::Last;
use super::test::Job;
use super::test_args::TestArgs;
use super::{flag_warnings, last, plan_folder, recorded, task};
use crate::cli::print::terminal::invalid;
use crate::time::Duration;
use crate::workbench::environment::network::Distribution;
use crate::workbench::text::flag::{PLAN, TASK};
use crate::workbench::text::format::with_path;

/// The jobs of `messenger test`.
pub(in crate::cli) enum Jobs<'a> {
    /// One job for each task, or one without a task.
    Tests(Vec<Job<'a>>),
    /// The plans of a folder.
    Plans(Vec<(PathBuf, Job<'a>)>),
    Last(Box<Last<'a>>),
}

impl<'a> Jobs<'a> {
    /// Resolves a command line. All its mistakes are found before a test runs.
    pub(in crate::cli) fn resolve(args: &TestArgs, line: &CommandLine<'a>) -> io::Result<Self> {
        flag_warnings::check(&args.job, line)?;
        if args.last {
            return last::resolve(args, line).map(|last| Self::Last(Box::new(last)));
        }
        let spread = args.job.load.latency_dist.unwrap_or_default();
        let job = |flags: Flags| {
            let job = Job::new(flags, line)?;
            if let Some(plan) = job.flags.value(PLAN) {
                if job.is_saved {
                    job.program.check_for_saved(Path::new(plan))?;
                } else if job.earlier().is_none() && args.graded.is_none() {
                    job.program.check_for_plan(Path::new(plan), &job.flags)?;
                }
                recorded::check(Some(Path::new(plan)), job.earlier(), &job.program, line)?;
            }
            let has_latency =
                args.job.load.latency.is_some() || job.plan.settings.latency.mean >= Duration::from_millis(1);
            if spread != Distribution::Constant && !has_latency {
                line.note_warning("--latency-dist has no effect without --latency")?;
            }
            job.check(line).map(|()| job)
        };

        let tasks = task::select(&args.task)?;
        let of_task = |number: &str| line.flags.with(TASK, number);
        let flags = match (&tasks[..], &args.job.plan) {
            ([], _) => line.flags.clone(),
            ([task], _) => of_task(task.number()),
            (_, None) => {
                return tasks
                    .iter()
                    .map(|task| job(of_task(task.number())))
                    .collect::<io::Result<_>>()
                    .map(Self::Tests);
            }
            (_, Some(_)) => return Err(invalid("--plan: found several tasks, expected at most one")),
        };

        let Some(path) = &args.job.plan else { return Ok(Self::Tests(vec![job(flags)?])) };
        let Some(files) = plan_folder::files(path)? else {
            plan_folder::note_skipped(PLAN, path, &plan_folder::unused_beside(path), line);
            return Ok(Self::Tests(vec![job(flags)?]));
        };
        plan_folder::note_skipped(PLAN, path, &plan_folder::unused(path, &files), line);
        let of_file = |file: PathBuf| {
            let mut job = Job::new(flags.with(PLAN, &file), line)?;
            job.is_saved = true;
            job.check(line).map_err(with_path(&file)).map(|()| (file, job))
        };
        let jobs: Vec<_> = files.into_iter().map(of_file).collect::<io::Result<_>>()?;
        jobs.iter().try_for_each(|(_, job)| job.program.check_for_saved(path))?;
        Ok(Self::Plans(jobs))
    }
}
