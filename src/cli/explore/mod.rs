//! `messenger explore`: runs many seeds until one fails, and reduces the failed test.

mod args;
mod coverage;
mod interrupted;
mod lines;
pub(super) mod merge;
mod output;
mod reduction;
mod regressions;
mod seeds;
mod steps;
mod summary;
mod task;

use std::io;
use std::process::ExitCode;
use std::time::Instant as Clock;

pub(super) use self::args::ExploreArgs;
use self::args::{print_line, print_lines, print_text, screen};
use self::output::Output;
use self::reduction::reduce_and_print;
use self::regressions::Saved;
use self::summary::Stage;
use super::interrupt::{HANDLER_TIME_MAX, catch_signals, check_signal, pass_on_signal, with_deadline};
use super::outcome::write_junit;
use crate::cli::job::nodes::check_positional;
use crate::cli::job::options::read_plan;
use crate::cli::job::own_node::OwnNode;
use crate::cli::job::slips::note_slips;
use crate::cli::job::tested::Tested;
use crate::cli::print::progress::with_progress_lines;
use crate::cli::print::terminal::{invalid, verdict_status};
use crate::cli::print::text::Text;
use crate::reactor;
use crate::workbench::checker::Verdict;
use crate::workbench::driver::subject::Driver;
use crate::workbench::explore::search::{
    Coverage, DIFFERENCE, DataFolder, Findings, Found, Runner, Seeds, search,
};
use crate::workbench::interrupt;
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::traced;
use crate::workbench::world::plan::Plan;

/// The sources of differences between two runs of a program.
const UNCONTROLLED: &str = "virtual time does not control: random numbers of the processor (RDRAND, RDSEED), the \
     path of the data folder, files outside that folder, threads that compute for long without a system call, and \
     addresses in Docker";

pub(super) fn run(mut args: ExploreArgs, own: OwnNode<'_>) -> io::Result<ExitCode> {
    reactor::log_to_stderr(log::LevelFilter::Info);
    check_positional(&args.positional, args.bin.as_deref())?;
    args.args.splice(..0, args.positional.drain(..));
    let own = OwnNode { choice: args.nodes.choice(args.bin.is_some(), args.planted)?, ..own };
    note_slips(&args.nodes);

    task::apply(&mut args, own.workloads)?;
    let mut plan = args.plan.as_deref().map(|path| read_plan(path, own.workloads)).transpose()?;
    if let Some(plan) = &mut plan {
        args.load.apply_program_options(&mut plan.settings);
        args.load.workload = plan.workload;
    }

    let mut findings = Findings::default();
    summary::write(&args, &findings, Stage::Running)?;

    // The files are also written after an error.
    let started = Clock::now();
    let is_isolated = plan.as_ref().map_or(args.load.isolate, |plan| plan.settings.search.isolates_nodes);
    let tested = tested(&args, own, is_isolated);
    let driver = tested.as_ref().map(Tested::driver).ok();
    let conclusion = tested.and_then(|tested| explore(&args, tested, plan, &mut findings));
    // A failure is certain, also if a signal has ended the search.
    let failure =
        Some(junit_outcome(&conclusion)).filter(|outcome| matches!(outcome, CaseOutcome::Failed(_)));
    let conclusion = conclusion.and_then(|conclusion| check_signal().map(|()| conclusion));
    let written =
        summary::write(&args, &findings, conclusion.as_ref().map_or_else(Stage::Failed, |_| Stage::Complete));
    if let Some(path) = &args.junit {
        let workload = args.load.workload.name();
        let name = format!("explore {workload}");
        let outcome = failure.unwrap_or_else(|| junit_outcome(&conclusion));
        let case = Case { name, took: started.elapsed(), outcome };
        write_junit(path, workload, &[case])?;
    }
    args.limit.apply(&args.store, args.plan.as_deref());
    if let (Some(driver), Err(error)) = (driver, &conclusion) {
        pass_on_signal(driver, Some(error));
    }
    let verdict = conclusion?.verdict;
    args.browser.open();
    written.map(|()| ExitCode::from(verdict_status(verdict)))
}

/// The verdict of a search, and its reason.
struct Conclusion {
    verdict: Verdict,
    reason: String,
}

fn tested<'a>(args: &'a ExploreArgs, own: OwnNode<'a>, is_isolated: bool) -> io::Result<Tested<'a>> {
    let tested = Tested {
        bin: args.bin.as_deref(),
        own,
        args: &args.args,
        workload: args.load.workload,
        is_virtual: args.bin.is_none() || is_virtual(args, is_isolated)?,
        shows_stderr: args.logging.log_stderr,
    };
    tested.check().map(|()| tested)
}

fn explore(
    args: &ExploreArgs,
    tested: Tested<'_>,
    plan: Option<Plan>,
    findings: &mut Findings,
) -> io::Result<Conclusion> {
    let driver = tested.driver();
    // With `--plan`, the search is about that plan only.
    let folder = args.regressions.as_deref().filter(|_| plan.is_none());
    let saved = folder.map_or(Ok(Vec::new()), |folder| regressions::read(folder, tested.own.workloads))?;
    let mut seeds = seeds::from_options(args, driver, plan)?;
    let tested = Tested { own: tested.own.for_test(tested.workload.name(), &seeds.swarm.fixed), ..tested };
    let subject = tested.subject(&seeds.swarm.fixed)?;

    catch_signals(|_| {})?;
    let first_seed = args.shard.seed(args.search_options(seeds.swarm.fixed.seed).first_seed, 0);
    print_line(args, &format!("testing {}; seeds from {first_seed}", tested.describe()))?;
    let runner = Runner::new(&subject, &args.store);
    let data_folder = match seeds::complete_faults(args, &runner, &mut seeds.swarm) {
        Err(_) if interrupt::signal().is_some() => DataFolder::Unchecked,
        checked => checked?,
    };

    let output = Output::new(args, tested, &subject);
    let give_up = || {
        let seed = interrupt::running_seeds().pop().filter(|_| driver == Driver::Simulated)?;
        let progress = output.progress.message();
        Some(format!("while a handler of a node does not return in seed {seed}; so far: {progress}"))
    };
    let search = || search_and_print(&runner, &output, saved, &seeds, data_folder, findings);
    with_deadline(driver, HANDLER_TIME_MAX, give_up, search)
}

fn search_and_print(
    runner: &Runner<'_>,
    output: &Output<'_>,
    saved: Saved,
    seeds: &Seeds,
    data_folder: DataFolder,
    findings: &mut Findings,
) -> io::Result<Conclusion> {
    let args = output.args;
    let still_failing = regressions::run(runner, output, saved, seeds, findings)?;
    if !still_failing.is_empty() && !args.keep_going {
        output.progress.finish_and_clear();
        return Ok(Conclusion { verdict: Verdict::Invalid, reason: still_failing.join("\n") });
    }

    let options = args.search_options(seeds.swarm.fixed.seed);
    let found = with_progress_lines(&output.progress, || search(runner, seeds, options, output, findings));
    output.progress.finish_and_clear();
    let found = found?;

    let mut text = vec![lines::counts(findings, output.started.elapsed())];
    text.extend(lines::sometimes(findings));
    text.extend(lines::outside_peers(findings));
    if found.is_empty() || args.keep_going {
        text.extend(lines::unknown(&findings.unknown));
        text.extend(lines::slow(&findings.slow));
    }
    if !found.is_empty() || !still_failing.is_empty() {
        print_lines(args, &text)?;
        return reduce_all(runner, output, found, still_failing, findings);
    }

    let is_interrupted = interrupt::signal().is_some();
    let reason = if is_interrupted { lines::interrupted(findings) } else { lines::no_failure(findings) };
    if args.check_determinism && !is_interrupted && findings.verdict() == Verdict::Valid {
        text.push(lines::COMPARED.to_owned());
    }
    text.push(reason.clone());
    if findings.seeds > 0 {
        let coverage = Coverage::new(&seeds.swarm.fixed, findings);
        text.extend(coverage::lines(&coverage, runner.driver(), data_folder, screen(args).is_some()));
    }
    text.extend(coverage::shared_starts(findings.shared_starts));
    print_lines(args, &text)?;
    Ok(Conclusion { verdict: findings.verdict(), reason })
}

/// Prints each difference, and reduces each failed test. The verdict is unknown if no test fails again.
///
/// `reasons` are those of the saved plans that have failed.
fn reduce_all(
    runner: &Runner<'_>,
    output: &Output<'_>,
    found: Vec<Found<Text>>,
    mut reasons: Vec<String>,
    findings: &mut Findings,
) -> io::Result<Conclusion> {
    let args = output.args;
    let mut verdict = if reasons.is_empty() { Verdict::Unknown } else { Verdict::Invalid };
    for found in found {
        match found {
            Found::Difference { seed, difference } => {
                let reason = format!("seed {seed}: {DIFFERENCE}: {difference}");
                print_text(args, &reason.lines().collect())?;
                if runner.driver().has_processes() {
                    print_line(args, UNCONTROLLED)?;
                }
                verdict = Verdict::Invalid;
                reasons.push(reason);
            }
            Found::Failure { failure, summary } => {
                verdict =
                    verdict.max(reduce_and_print(runner, output, &failure, summary, &mut findings.failures)?);
                reasons.push(format!("seed {} failed: {}", failure.plan.settings.seed, failure.signature));
            }
        }
    }

    if args.keep_going {
        print_lines(args, &lines::failures(findings))?;
    }
    Ok(Conclusion { verdict, reason: reasons.join("\n") })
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
fn is_virtual(args: &ExploreArgs, is_isolated: bool) -> io::Result<bool> {
    if args.real_time || (args.load.has_maximum_rate() && !args.sim) {
        return Ok(false);
    }

    match traced::check() {
        Ok(()) => Ok(true),
        Err(reason) if is_isolated => {
            Err(invalid(format!("--isolate needs virtual time, which is not available: {reason}")))
        }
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
