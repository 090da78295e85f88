//! `messenger explore`: runs many seeds until one fails, and reduces the failed test.

mod build;
mod coverage;
mod interrupted;
mod lines;
pub(super) mod merge;
mod output;
mod preparation;
mod print;
mod reduction;
mod regressions;
mod steps;
mod summary;

use std::io;
use std::process::ExitCode;
use std::time::Instant as Clock;

use self::output::Output;
use self::print::{print_line, print_lines, print_text, screen};
use self::reduction::reduce_and_print;
use self::regressions::Saved;
use self::summary::{Stage, SummaryFile};
use super::interrupt::{HANDLER_TIME_MAX, catch_signals, check_signal, pass_on_signal, with_deadline};
use super::job::command_line::CommandLine;
use super::job::plans::without_links;
use super::job::search::{Search, complete_faults};
use super::job::search_args::ExploreArgs;
use super::print::junit;
use super::print::progress::with_progress_lines;
use super::print::terminal::exit_status;
use super::print::text::Text;
use super::store::{Store, clean};
use crate::reactor;
use crate::workbench::checker::Verdict;
use crate::workbench::driver::subject::Driver;
use crate::workbench::explore::search::{
    Coverage, DIFFERENCE, Findings, FirstRun, Found, PREPARATION_SEED, Runner, Seeds, search,
};
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::text::flag::{FAULT, NEMESIS, SUMMARY};
use crate::workbench::world::origin::Extent;
use crate::workbench::{interrupt, program};

const CUT_PLAN: &str =
    "no seed failed, but that shows nothing: --plan has only the first part of a test that ended early";

const ONLY_IN_REAL_TIME: &str = "the last failure was in real time, and did not occur in virtual time: run `test --last`, \
     or pass --real-time with --bin";

const SHORT_TEST_PASSED: &str = "the short test did not fail again: run `test --last` for the long one";

/// The sources of differences between two runs of a program.
const UNCONTROLLED: &str = "virtual time does not control: random numbers of the processor (RDRAND, RDSEED), the \
     path of the data folder, files outside that folder, threads that compute for long without a system call, and \
     memory addresses that a container keeps random";

pub(super) fn run(args: ExploreArgs, line: &CommandLine<'_>) -> io::Result<ExitCode> {
    reactor::log_to_stderr(log::LevelFilter::Info);
    let search = Search::resolve(args, line)?;
    let args = &search.args;
    if let Some(report) = args.job.plan.as_deref().filter(|_| search.last.is_some()) {
        print_line(args, &format!("reducing {}", report.display()))?;
    }
    if let Some(task) = &search.task
        && screen(args).is_none()
    {
        print_line(args, &format!("task {}: {}", task.name, task.about))?;
    }

    let store = Store::new(&args.output.store.path);
    let plan = args.job.plan.as_deref().map(without_links);
    let summary = SummaryFile::new(args, line);
    let mut findings = Findings::default();
    findings.tally.gaps = search.gaps(&line.flags, line);
    summary.write(&findings, Stage::Running)?;

    // The files are also written after an error.
    let started = Clock::now();
    let (mut workload, mut is_virtual) = (args.job.load.workload.0, false);
    let conclusion = search.seeds(line, |note| print_line(args, note)).and_then(|(program, seeds)| {
        (workload, is_virtual) = (seeds.swarm.workload, program.is_virtual);
        let extent = seeds.origin.extent;
        let output = Output::new(&search, line, &program, &store, &summary, &seeds)?;
        let mut conclusion = store.update_list_during(|| explore(&output, seeds, &mut findings))?;
        if extent == Extent::Cut && conclusion.verdict == Verdict::Valid {
            return Err(io::Error::other(CUT_PLAN));
        }
        let has_other_time = search.last.as_ref().is_some_and(|last| !last.was_virtual() && is_virtual);
        if has_other_time && conclusion.verdict == Verdict::Valid {
            return Err(io::Error::other(ONLY_IN_REAL_TIME));
        }
        if let Some(help) = output.help().filter(|_| conclusion.verdict == Verdict::Invalid) {
            conclusion.reason = format!("{}\n{help}", conclusion.reason);
        }
        if conclusion.verdict != Verdict::Invalid && check_signal().is_ok() {
            let gaps = lines::gaps(&findings, search.task.as_ref());
            print_lines(args, &gaps)?;
            conclusion.reason = [vec![conclusion.reason], gaps].concat().join("\n");
        }
        Ok(conclusion)
    });
    let conclusion = program::check().and(conclusion);
    // A failure is certain, also if a signal has ended the search.
    let failure =
        Some(junit_outcome(&conclusion)).filter(|outcome| matches!(outcome, CaseOutcome::Failed(_)));
    let conclusion = conclusion.and_then(|conclusion| check_signal().map(|()| conclusion));
    let written =
        summary.write(&findings, conclusion.as_ref().map_or_else(Stage::Failed, |_| Stage::Complete));
    clean::finish(&store, args.output.store_limit, plan.as_deref());
    if let Some(path) = &args.output.junit {
        let changes = (!search.changes.is_empty()).then(|| format!(" (changed by {})", search.changes));
        let name = format!("explore {}{}", workload.name(), changes.unwrap_or_default());
        let outcome = junit::with_gaps(
            failure.unwrap_or_else(|| junit_outcome(&conclusion)),
            &findings.tally.gaps,
            &[line.warnings(), lines::unchecked(&findings).collect()].concat(),
        );
        let mut cases = vec![Case { name, took: started.elapsed(), outcome }];
        cases.extend(written.as_ref().err().map(|error| junit::error(SUMMARY.name, error)));
        junit::write(path, workload.name(), &cases)?;
    }
    if let Err(error) = &conclusion {
        pass_on_signal(is_virtual, Some(error));
    }

    let verdict = conclusion?.verdict;
    args.output.browser.open();
    written.map(|()| exit_status(findings.decide(verdict), args.output.strict))
}

/// The verdict of a search, and its reason.
struct Conclusion {
    verdict: Verdict,
    reason: String,
}

fn explore(output: &Output<'_>, mut seeds: Seeds, findings: &mut Findings) -> io::Result<Conclusion> {
    let Output { args, program, store, .. } = *output;
    // With `--plan`, the search is about that plan only.
    let folder = args.regressions.as_deref().filter(|_| args.job.plan.is_none());
    let saved = folder
        .map_or(Ok(Vec::new()), |folder| regressions::read(folder, seeds.swarm.workload, output.line))?;
    findings.tally.gaps.extend(output.line.gaps(&output.line.flags));
    if program.driver().has_processes() {
        store.create()?;
    }

    catch_signals()?;
    let first_seed =
        args.shard.seed(args.search_options(seeds.swarm.fixed.seed, program.driver()).first_seed, 0);
    let heading = program.heading(output.search.task.as_ref(), output.line, screen(args).is_some());
    print_line(args, &format!("{heading}; seeds from {first_seed}"))?;
    let mut runner = Runner::new(&output.subject, &store.path);
    runner.on_long_test = Box::new(|world| output.show_long_test(world));
    runner.on_interrupted = Box::new(|run| interrupted::print_test(output, run));

    let give_up = || {
        let seed = interrupt::running_seeds().pop().filter(|_| program.driver() == Driver::Simulated)?;
        if seed == PREPARATION_SEED {
            return Some(format!(
                "while a handler of a node does not return in a test before seed {first_seed}"
            ));
        }
        let progress = output.progress.message();
        Some(format!("while a handler of a node does not return in seed {seed}; so far: {progress}"))
    };
    let search = || {
        let first_run = match complete_faults(args, &runner, &mut seeds.swarm) {
            Err(_) if interrupt::signal().is_some() => FirstRun::default(),
            checked => checked?,
        };
        let is_shortened =
            with_progress_lines(&output.progress, || preparation::prepare(&runner, output, &mut seeds))?;
        match search_and_print(&runner, output, saved, &seeds, first_run, findings)? {
            Conclusion { verdict: Verdict::Valid, .. } if is_shortened => {
                Err(io::Error::other(SHORT_TEST_PASSED))
            }
            conclusion => Ok(conclusion),
        }
    };
    with_deadline(program.is_virtual, HANDLER_TIME_MAX, give_up, search)
}

fn search_and_print(
    runner: &Runner<'_>,
    output: &Output<'_>,
    saved: Saved,
    seeds: &Seeds,
    FirstRun { data_folder, failed }: FirstRun,
    findings: &mut Findings,
) -> io::Result<Conclusion> {
    let args = output.args;
    let still_failing = regressions::run(runner, output, saved, seeds, findings)?;
    if !still_failing.is_empty() && !args.keep_going {
        output.progress.finish_and_clear();
        return Ok(Conclusion { verdict: Verdict::Invalid, reason: still_failing.join("\n") });
    }

    let mut options = args.search_options(seeds.swarm.fixed.seed, runner.driver());
    // The first report shows whether this is still the last failure.
    options.reports_simulated_failures |= output.last.is_some();
    let found =
        with_progress_lines(&output.progress, || search(runner, seeds, failed, options, output, findings));
    output.progress.finish_and_clear();
    let found = found?;

    let mut text = vec![lines::counts(findings, output.started.elapsed())];
    text.extend(lines::sometimes(findings));
    text.extend(lines::outside_peers(findings));
    text.extend(lines::crossing(findings));
    if found.is_empty() || args.keep_going {
        text.extend(lines::unknown(&findings.unknown));
        text.extend(lines::slow(findings.slow_seeds));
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
    let is_brief = screen(args).is_some();
    if !is_brief || seeds.operations.is_none() {
        text.extend(lines::without_clients(findings));
    }
    text.extend(lines::steps(findings));
    text.extend(lines::unchecked(findings).map(|note| format!("  {note}")));
    if findings.seeds > 0 {
        let mut coverage = Coverage::new(&seeds.swarm.fixed, findings);
        if is_brief
            && output.search.task.is_some()
            && output.search.changes.only(&[NEMESIS, FAULT]).is_empty()
        {
            coverage.hide_idle_faults();
        }
        text.extend(coverage::lines(&coverage, runner.driver(), data_folder, is_brief));
        text.extend(output.line.key_of_real_time().map(|key| format!("  {key} turns virtual time off")));
    }
    if output.program.has_race_detector() == Some(false) {
        text.push(coverage::DATA_RACES.to_owned());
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
            Found::Endless { seed, summary } => {
                print_line(args, &format!("seed {seed}: nodes send without end"))?;
                summary.map_or(Ok(()), |summary| print_text(args, &summary))?;
                reasons.push(format!("seed {seed}: nodes send without end"));
            }
            Found::Failure { failure, summary } => {
                verdict =
                    verdict.max(reduce_and_print(runner, output, &failure, summary, &mut findings.failures)?);
                reasons.push(format!("seed {} failed: {}", failure.plan.settings.seed, failure.signature));
            }
        }
    }

    if findings.failures.count() == 0 && verdict == Verdict::Unknown {
        print_line(args, &lines::no_failure(findings))?;
    } else if args.keep_going {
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
