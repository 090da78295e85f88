//! `messenger explore`: runs many seeds until one fails, and reduces the failed test.

mod args;
mod search;
mod tested;

use std::io;
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Instant as Clock;

use indicatif::{ProgressBar, ProgressStyle};

pub(super) use self::args::ExploreArgs;
use self::args::{print_line, print_text, swarm};
use self::search::{Found, Search};
use self::tested::Tested;
use super::own_node::OwnNode;
use super::progress::with_progress_lines;
use super::terminal::{invalid, verdict_status};
use super::text::Text;
use crate::reactor;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::FoundFailure;
use crate::workbench::explore::shrink::Shrunk;
use crate::workbench::text::format::counted;
use crate::workbench::traced;
use crate::workbench::world::plan::Plan;

/// The sources of differences between two runs of a program.
const UNCONTROLLED: &str = "virtual time does not control: random numbers of the processor (std::random_device, RDRAND, \
     RDSEED), the path of the data folder, files outside that folder, threads that compute for long without a system \
     call, and addresses in Docker";

pub(super) fn run(args: &ExploreArgs, own: OwnNode<'_>) -> io::Result<ExitCode> {
    reactor::log_to_stderr(log::LevelFilter::Info);

    let own = OwnNode { other: args.node, ..own };
    let is_virtual = args.bin.is_none() || is_virtual(args)?;
    let swarm = swarm(args, is_virtual)?;
    if args.bin.is_none() {
        own.check(args.load.workload.name(), args.planted)?;
    }

    let own = own.for_test(args.load.workload.name(), &swarm.fixed);
    let style = ProgressStyle::with_template("{msg}").expect("the template is well formed");
    let progress = ProgressBar::new_spinner().with_style(style).with_message("running the first seeds");
    let tested =
        Tested { args, own, is_virtual, stopped: Mutex::default(), starts: Mutex::default(), progress };
    let verdict = match Search::new(&tested, swarm).run()? {
        Found::Nothing(verdict) => verdict,
        Found::Difference(text) => {
            print_text(args, &text)?;
            if args.bin.is_some() {
                print_line(args, UNCONTROLLED)?;
            }
            Verdict::Invalid
        }
        Found::Failure { failure, summary } => reduce(&tested, *failure, summary)?,
    };
    Ok(ExitCode::from(verdict_status(verdict)))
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
