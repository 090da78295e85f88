//! `messenger explore`: runs many seeds until one fails, and reduces the failed test.

mod args;
mod counts;
mod coverage;
mod data_folder;
mod recovery;
mod reduce;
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
use self::reduce::reduce;
use self::search::{Found, Search};
use self::seeds::Seeds;
use self::tested::Tested;
use super::faults::Driver;
use super::nodes::{check_positional, note_unused_options};
use super::options::read_plan;
use super::outcome::write_junit;
use super::own_node::OwnNode;
use super::terminal::{invalid, verdict_status};
use crate::reactor;
use crate::workbench::checker::Verdict;
use crate::workbench::report::junit::{Case, CaseOutcome};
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
