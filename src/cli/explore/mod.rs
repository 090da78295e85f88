//! `messenger explore`: runs many seeds until one fails, and reduces the failed test.

mod args;
mod counts;
mod coverage;
mod data_folder;
mod failures;
pub(super) mod merge;
mod recovery;
mod reduce;
mod references;
mod search;
mod seeds;
mod shard;
mod summary;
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
use self::failures::Findings;
use self::reduce::{Reduced, reduce};
use self::references::References;
use self::search::{Found, Search};
use self::seeds::Seeds;
use self::summary::Stage;
use self::tested::Tested;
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
    let own = OwnNode { choice: args.nodes.choice(args.bin.is_some(), args.planted)?, ..own };
    note_unused_options();

    task::apply(&mut args, own.workloads)?;
    let plan = args.plan.as_deref().map(|path| read_plan(path, own.workloads)).transpose()?;
    if let Some(plan) = &plan {
        args.load.workload = plan.workload;
    }

    let mut findings = Findings::default();
    summary::write(&args, &findings, Stage::Running)?;

    // The files are also written after an error.
    let started = Clock::now();
    let conclusion = explore(&args, own, plan, &mut findings);
    let written =
        summary::write(&args, &findings, conclusion.as_ref().map_or_else(Stage::Failed, |_| Stage::Complete));
    if let Some(path) = &args.junit {
        let workload = args.load.workload.name();
        let name = format!("explore {workload}");
        let case = Case { name, took: started.elapsed(), outcome: junit_outcome(&conclusion) };
        write_junit(path, workload, &[case])?;
    }
    let verdict = conclusion?.verdict;
    written.map(|()| ExitCode::from(verdict_status(verdict)))
}

/// The verdict of a search, and its reason.
struct Conclusion {
    verdict: Verdict,
    reason: String,
}

fn explore(
    args: &ExploreArgs,
    own: OwnNode<'_>,
    plan: Option<Plan>,
    findings: &mut Findings,
) -> io::Result<Conclusion> {
    let mut nodes = super::tested::Tested {
        bin: args.bin.as_deref(),
        own,
        args: &args.args,
        workload: args.load.workload,
        is_virtual: args.bin.is_none() || is_virtual(args)?,
        shows_stderr: args.logging.log_stderr,
    };
    nodes.check()?;
    let mut seeds = Seeds::new(args, nodes.driver(), plan)?;
    nodes.own = own.for_test(args.load.workload.name(), seeds.fixed());
    let subject = nodes.subject(seeds.fixed())?;
    seeds.complete_faults(args, &subject)?;

    let style = ProgressStyle::with_template("{msg}").expect("the template is well formed");
    let progress = ProgressBar::new_spinner().with_style(style).with_message("running the first seeds");
    let tested =
        Tested { args, nodes, subject, is_virtual: nodes.is_virtual, stopped: Mutex::default(), progress };
    let found = Search::new(&tested, seeds, findings).run()?;
    if found.is_empty() {
        let (verdict, reason) = findings.counts.unknown.conclude(findings.counts.seeds);
        return Ok(Conclusion { verdict, reason });
    }

    let mut verdict = Verdict::Unknown;
    let mut reasons = Vec::new();
    for found in found {
        let conclusion = explain(&tested, found, findings)?;
        if conclusion.verdict == Verdict::Invalid {
            verdict = Verdict::Invalid;
        }
        reasons.push(conclusion.reason);
    }

    if args.keep_going {
        print_text(args, &findings.failures.lines(findings.counts.seeds).into_iter().collect())?;
    }
    Ok(Conclusion { verdict, reason: reasons.join("\n") })
}

/// Prints a difference, or reduces a failed test and prints its summary.
fn explain(tested: &Tested<'_>, found: Found, findings: &mut Findings) -> io::Result<Conclusion> {
    let args = tested.args;
    match found {
        Found::Difference(reason) => {
            print_text(args, &reason.lines().collect())?;
            if args.bin.is_some() {
                print_line(args, UNCONTROLLED)?;
            }
            Ok(Conclusion { verdict: Verdict::Invalid, reason })
        }
        Found::Failure { failure, summary } => {
            let kind = failure.signature.clone();
            let reason = format!("seed {} failed: {kind}", failure.plan.settings.seed);
            let Reduced { verdict, summary } = reduce(tested, *failure, summary)?;

            findings.failures.set_references(&kind, References::of(&summary));
            if verdict == Verdict::Unknown {
                findings.failures.set_unconfirmed(&kind);
            }
            print_text(args, &summary)?;
            Ok(Conclusion { verdict, reason })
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
