//! `messenger explore`: runs many seeds until one fails, and reduces the failed test.

mod args;
mod counts;
mod coverage;
mod data_folder;
mod recovery;
mod search;
mod seeds;
mod task;
mod tested;
mod unknown;

use std::io;
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Instant as Clock;

use indicatif::{ProgressBar, ProgressStyle};

pub(super) use self::args::ExploreArgs;
use self::args::{print_line, print_text};
use self::search::{Found, Search};
use self::seeds::Seeds;
use self::tested::Tested;
use super::faults::Driver;
use super::nodes::{check_positional, note_unused_options};
use super::options::read_plan;
use super::outcome::write_junit;
use super::own_node::OwnNode;
use super::progress::with_progress_lines;
use super::terminal::{invalid, verdict_status};
use super::text::Text;
use crate::reactor;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::FoundFailure;
use crate::workbench::explore::shrink::Shrunk;
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::text::format::counted;
use crate::workbench::traced;
use crate::workbench::world::plan::Plan;

/// The sources of differences between two runs of a program.
const UNCONTROLLED: &str = "virtual time does not control: random numbers of the processor (std::random_device, RDRAND, \
     RDSEED), the path of the data folder, files outside that folder, threads that compute for long without a system \
     call, and addresses in Docker";

pub(super) fn run(mut args: ExploreArgs, own: OwnNode<'_>) -> io::Result<ExitCode> {
    reactor::log_to_stderr(log::LevelFilter::Info);
    check_positional(&args.positional, args.bin.as_deref())?;
    args.args.splice(..0, args.positional.drain(..));
    args.nodes.check_own(args.bin.is_some() || args.planted)?;
    args.node = args.nodes.own();
    note_unused_options();

    task::apply(&mut args, own.workloads)?;
    let plan = args.plan.as_deref().map(|path| read_plan(path, own.workloads)).transpose()?;
    if let Some(plan) = &plan {
        args.load.workload = plan.workload;
    }

    // The JUnit file is also written after an error.
    let started = Clock::now();
    let conclusion = explore(&args, OwnNode { other: args.node, ..own }, plan);
    if let Some(path) = &args.junit {
        let workload = args.load.workload.name();
        let name = format!("explore {workload}");
        let case = Case { name, took: started.elapsed(), outcome: junit_outcome(&conclusion) };
        write_junit(path, workload, &[case])?;
    }
    Ok(ExitCode::from(verdict_status(conclusion?.verdict)))
}

/// The verdict of a search, and its reason in one line.
struct Conclusion {
    verdict: Verdict,
    reason: String,
}

fn explore(args: &ExploreArgs, own: OwnNode<'_>, plan: Option<Plan>) -> io::Result<Conclusion> {
    if args.bin.is_none() {
        own.check(args.load.workload.name(), args.planted)?;
    }
    let is_virtual = args.bin.is_none() || is_virtual(args)?;
    let seeds = Seeds::new(args, Driver::new(is_virtual, args.bin.is_some()), plan)?;

    let own = own.for_test(args.load.workload.name(), seeds.fixed());
    let style = ProgressStyle::with_template("{msg}").expect("the template is well formed");
    let progress = ProgressBar::new_spinner().with_style(style).with_message("running the first seeds");
    let tested =
        Tested { args, own, is_virtual, stopped: Mutex::default(), starts: Mutex::default(), progress };
    match Search::new(&tested, seeds).run()? {
        Found::Nothing { verdict, reason } => Ok(Conclusion { verdict, reason }),
        Found::Difference(reason) => {
            print_text(args, &reason.lines().collect())?;
            if args.bin.is_some() {
                print_line(args, UNCONTROLLED)?;
            }
            Ok(Conclusion { verdict: Verdict::Invalid, reason })
        }
        Found::Failure { failure, summary } => {
            let reason = format!("seed {} failed: {}", failure.plan.settings.seed, failure.signature);
            Ok(Conclusion { verdict: reduce(&tested, *failure, summary)?, reason })
        }
    }
}

fn junit_outcome(conclusion: &io::Result<Conclusion>) -> CaseOutcome {
    match conclusion {
        Ok(Conclusion { verdict: Verdict::Valid, .. }) => CaseOutcome::Passed,
        Ok(Conclusion { verdict: Verdict::Invalid, reason }) => CaseOutcome::Failed(reason.clone()),
        Ok(Conclusion { verdict: Verdict::Unknown, reason }) => CaseOutcome::Error(reason.clone()),
        Err(error) => CaseOutcome::Error(error.to_string()),
    }
}

/// Decides whether tests of a program run in virtual time.
fn is_virtual(args: &ExploreArgs) -> io::Result<bool> {
    if args.real_time || (args.load.has_maximum_rate() && !args.sim) {
        return Ok(false);
    }

    match traced::check() {
        Ok(()) => Ok(true),
        Err(reason) if args.sim || args.check_determinism => {
            Err(invalid(format!("virtual time is not available: {reason}")))
        }
        Err(reason) => {
            print_line(
                args,
                &format!("tests run in real time, since virtual time is not available: {reason}"),
            )?;
            Ok(false)
        }
    }
}

/// Reduces a failed test and writes its report. If the reduced test does not fail again, prints `summary`, the summary of the
/// first failure, and returns the verdict unknown.
fn reduce(tested: &Tested<'_>, failure: FoundFailure, summary: Option<Text>) -> io::Result<Verdict> {
    let args = tested.args;
    let FoundFailure { plan, signature } = failure;
    let seed = plan.settings.seed;
    let before = size(&plan);

    let started = Clock::now();
    let has_time = || started.elapsed() < args.shrink.into();
    tested.progress.set_message(format!("seed {seed} fails; reducing its test"));
    let Shrunk { mut plan, tries, is_minimal } =
        with_progress_lines(&tested.progress, || tested.reduce(plan, &signature, has_time));
    let took = started.elapsed().as_secs_f64();
    let after = size(&plan);
    tested.check_stopped()?;

    // The report needs a journal, so the reduced test runs again.
    plan.settings.journal_size = Settings::default().journal_size;
    let attempts = if tested.is_virtual { 1 } else { 3 };
    let failing = tested.reproduce(&plan, &signature, attempts);
    tested.check_stopped()?;
    let Some((world, results)) = failing else {
        print_line(
            args,
            &format!("seed {seed} failed once and did not fail again. The report shows that failure."),
        )?;
        print_text(args, &summary.unwrap_or_default())?;
        return Ok(Verdict::Unknown);
    };

    let remark = match (is_minimal, before == after) {
        (true, _) => "",
        (false, true) => "; --shrink reached its time limit before it could remove anything",
        (false, false) => "; stopped at the time limit of --shrink",
    };
    print_line(args, &format!("seed {seed} fails; reduced in {took:.1} s and {tries} tests{remark}"))?;
    print_line(args, &format!("  before: {before}"))?;
    print_line(args, &format!("  after:  {after}"))?;
    print_text(args, &tested.report(&world, &results)?)?;
    Ok(Verdict::Invalid)
}

/// Returns a text such as `3 nodes, 3 clients, 4 operations, 1 fault, 1.200 s`.
fn size(plan: &Plan) -> String {
    let Settings { nodes, workers, planned_faults, time_limit, .. } = &plan.settings;
    let operations = plan.operations.as_ref().map_or(0, Vec::len);

    let counts =
        [(*nodes, "node"), (*workers, "client"), (operations, "operation"), (planned_faults.len(), "fault")];
    let counts = counts.map(|(count, noun)| counted(count, noun)).join(", ");
    format!("{counts}, {:.3} s", time_limit.as_secs_f64())
}
