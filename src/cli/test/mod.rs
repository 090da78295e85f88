//! `messenger test`: runs a workload against a cluster and reports the verdict.

mod conversation;
mod first_exception;
mod in_order;
mod interference;
mod pending;
mod progress;
mod runner;
mod seeds;

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use self::runner::{Runner, Scope};
use super::interrupt::{check_signal, pass_on_signal};
use super::job::command_line::CommandLine;
use super::job::last::Last;
use super::job::plans;
use super::job::selection::Jobs;
use super::job::task::{Exercise, SUITE, test_count};
use super::job::test::Job;
use super::job::test_args::TestArgs;
use super::print::junit;
use super::print::terminal::{NO_VERDICT, exit_status, print};
use super::print::text::Text;
use super::store::{Store, clean};
use crate::reactor;
use crate::workbench::checker::Verdict;
use crate::workbench::report::outcome::Outcome;
use crate::workbench::text::format::counted;
use crate::workbench::verdict::gap::{Gap, NOT_VERIFIED};
use crate::workbench::workload::mistake::Mistake;

/// Runs the tests. Stops after the first test that does not pass, except in a folder of plans.
pub(super) fn run(args: &TestArgs, line: &CommandLine<'_>) -> io::Result<ExitCode> {
    reactor::log_to_stderr(log::LevelFilter::Info);
    let store = Store::new(&args.output.store.path);
    let confinement = args.submission.confine(&args.job, &store.path, &line.flags)?;
    if let (Some(timeout), Some(confinement)) = (args.conversation, &confinement) {
        return conversation::run(&args.job, timeout.into(), confinement).map(|()| ExitCode::SUCCESS);
    }
    let mut runner = Runner::new(args, line, &store);
    runner.confinement = confinement.map(Arc::new);
    let plan = args.job.plan.as_deref().map(plans::without_links);

    let mut is_virtual = args.job.sim;
    let status = Jobs::resolve(args, line).and_then(|jobs| match jobs {
        Jobs::Tests(jobs) => run_tests(&mut runner, &jobs),
        Jobs::Plans(jobs) => run_plans(&mut runner, &jobs),
        Jobs::Last(last) => {
            is_virtual = last.failed_test.program.is_virtual;
            run_last(&mut runner, &last)
        }
    });

    // A signal ends this process without destructors.
    runner.confinement = None;

    if let Some(mistake) = status.as_ref().err().and_then(Mistake::of)
        && args.json
    {
        print(format!("{}\n", Outcome::of_mistake(mistake).json()).as_bytes())?;
    }

    // The files are also written after an error. A grade cleans its store itself, after its last test.
    if args.graded.is_none() {
        clean::finish(&store, args.output.store_limit, plan.as_deref());
    }
    if let Some(path) = &args.output.junit {
        let suite = match (plan.is_some() || args.last, args.task.is_empty()) {
            (true, _) => "plan",
            (false, false) => SUITE,
            (false, true) => args.job.load.workload.0.name(),
        };
        runner.cases.extend(status.as_ref().err().map(|error| junit::error(suite, error)));
        junit::write(path, suite, &runner.cases)?;
    }
    pass_on_signal(is_virtual, status.as_ref().err());
    if status.is_ok() {
        args.output.browser.open();
    }
    Ok(if status? == NO_VERDICT {
        NO_VERDICT.into()
    } else {
        exit_status(runner.tally.decide(), args.output.strict)
    })
}

/// Runs jobs until one fails, and returns the last exit status.
fn run_tests(runner: &mut Runner<'_>, jobs: &[Job<'_>]) -> io::Result<u8> {
    let mut weak_tasks = Vec::new();
    for job in jobs {
        let exercise = match &job.task {
            Some(exercise) if !runner.args.task.is_empty() => exercise,
            // Only `--task` selects several jobs, so this job is the only one. It can still have a task, from
            // a plan or `--rules`, but then it is only one test of that task.
            _ => return run_one(runner, job),
        };
        let status = run_task(runner, job, exercise)?;
        if status != 0 {
            return Ok(status);
        }
        if runner.gaps_of_job().is_some() {
            weak_tasks.push(&*exercise.task.name);
        }
    }

    // The last line must not hide the gap of an earlier task.
    if !weak_tasks.is_empty() && runner.gaps_of_job().is_none() {
        runner.show(&Text::from_line(format_args!("{NOT_VERIFIED}: task {}", weak_tasks.join(", "))))?;
    }
    Ok(0)
}

/// Runs the tests of a task until one fails, and returns the last exit status.
fn run_task(runner: &mut Runner<'_>, job: &Job<'_>, exercise: &Exercise) -> io::Result<u8> {
    let task = &exercise.task;
    if runner.screen().is_none() && !task.about.is_empty() {
        runner.show(&Text::from_line(format_args!("task {}: {}", task.name, task.about)))?;
    }

    runner.scope = Scope::Task;
    let status = runner.run(job)?;
    if status == 0 {
        runner
            .show(&job.gaps(runner.line).after_tests(runner.screen().is_some()).map(Gap::line).collect())?;
        runner.show(&conclusion(job, exercise, runner))?;
    }
    Ok(status)
}

/// Repeats the last failure. If it passes, its task decides the result.
fn run_last(runner: &mut Runner<'_>, last: &Last<'_>) -> io::Result<u8> {
    runner.announce(&last.heading)?;
    let Some(task @ Job { task: Some(exercise), .. }) = &last.task else {
        return run_one(runner, &last.failed_test);
    };

    let count = usize::try_from(task.count()).unwrap_or(usize::MAX);
    if task.repeated_seed.is_some() {
        runner
            .announce(&format!("if it passes, the task goes on with {}", counted(count - 1, "other test")))?;
    } else {
        runner.scope = Scope::BeforeTask;
        let status = runner.run(&last.failed_test)?;
        if status != 0 {
            return Ok(status);
        }
        let label = exercise.label();
        runner.announce(&match last.failed_test.task {
            Some(_) => format!("this test meets the rules of task {label}; its {count} tests follow"),
            None => format!("this test has passed; task {label} follows, with {}", counted(count, "test")),
        })?;
    }
    let status = run_task(runner, task, exercise)?;
    runner.print_repetition().map(|()| status)
}

/// Returns the last line of a task whose tests have passed. It says what was tested.
fn conclusion(job: &Job<'_>, exercise: &Exercise, runner: &Runner<'_>) -> Text {
    let label = format!("task {}: ", exercise.task.name);
    let tests = counted(usize::try_from(job.count()).unwrap_or(usize::MAX), "test") + whose(job);
    let left_out = left_out(job, exercise).unwrap_or_default();
    let doubt = match (exercise.gap(), runner.gaps_of_job()) {
        (Some(gap), _) => gap.to_string(),
        // The lines above have these gaps.
        (None, Some(gaps)) => format!("has {}", counted(gaps, "gap")),
        _ => return Text::from_verdict(&label, Verdict::Valid, "passed", &format!(" {tests}{left_out}")),
    };
    Text::from_verdict(
        &label,
        Verdict::Unknown,
        NOT_VERIFIED,
        &format!(": passed {tests}, but {doubt}{left_out}"),
    )
}

/// Returns the end of the last line of an exercise in real time, if flags have left out some of its tests.
fn left_out(job: &Job<'_>, exercise: &Exercise) -> Option<String> {
    let (ran, all, number) = (job.count(), test_count(&exercise.task), exercise.task.number());
    (exercise.is_of_course && !job.program.is_virtual && ran < all)
        .then(|| format!("; {ran} of {all} tests ran, `test --task {number}` runs them all"))
}

/// Returns the words after `passed` if the nodes are not the user's.
const fn whose(job: &Job<'_>) -> &'static str {
    if job.program.is_built_in() { " with messenger's own node; use --bin to test yours" } else { "" }
}

/// Runs a job that can have the rules of a task, but is not all of it.
fn run_one(runner: &mut Runner<'_>, job: &Job<'_>) -> io::Result<u8> {
    let status = runner.run(job)?;
    let is_verified = status == 0 && runner.weak_plans == 0;
    if is_verified && let Some(exercise) = &job.task {
        let left_out = left_out(job, exercise).unwrap_or_default();
        runner.announce(&format!("this test meets the rules of task {}{left_out}", exercise.label()))?;
    }
    Ok(status)
}

/// Runs each plan, also after a failure, and returns the highest exit status.
fn run_plans(runner: &mut Runner<'_>, jobs: &[(PathBuf, Job<'_>)]) -> io::Result<u8> {
    if jobs.len() > 1 {
        runner.scope = Scope::Folder;
    }
    let mut statuses = Vec::new();
    let mut failed = Vec::new();
    for (file, job) in jobs {
        runner.announce(&format!("plan {}", file.display()))?;
        let first = runner.cases.len();
        let status = runner.run(job)?;

        let name = file.file_name().unwrap_or_default().to_string_lossy();
        for (number, case) in (1..).zip(&mut runner.cases[first..]) {
            case.name = if job.count() == 1 { name.to_string() } else { format!("{name}, test {number}") };
        }
        check_signal()?;
        statuses.push(status);
        if status != 0 {
            failed.push(format!("  not valid: {}", file.display()));
        }
    }

    let whose = jobs.first().map_or("", |(_, job)| whose(job));
    let mut total = format!("{} of {} passed{whose}", jobs.len() - failed.len(), counted(jobs.len(), "plan"));
    if failed.is_empty() && runner.weak_plans > 0 {
        total = format!("{total}; {NOT_VERIFIED}: {}", counted(runner.weak_plans, "test"));
    }
    runner.announce(&total)?;
    failed.iter().try_for_each(|line| runner.announce(line))?;
    Ok(statuses.into_iter().max().unwrap_or(0))
}
