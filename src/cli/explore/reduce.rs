//! Reduces the failed test of a search, and prints what remains.

use std::time::Instant as Clock;
use std::{io, thread};

use super::args::{print_line, print_text};
use super::recovery::run_with_long_recovery;
use super::tested::Tested;
use crate::cli::progress::with_progress_lines;
use crate::cli::text::Text;
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::shrink::hints::until_failure;
use crate::workbench::explore::shrink::trials::Parallel;
use crate::workbench::explore::shrink::{Options, Shrunk, shrink_with};
use crate::workbench::explore::{FoundFailure, explained, run_plan, signature};
use crate::workbench::text::format::counted;
use crate::workbench::world::plan::Plan;

/// Maximum recovery phase while a test in real time is reduced. The test for the report has the full phase.
const RECOVERY_MAX: Duration = Duration::from_secs(1);

/// Maximum number of seeds for each plan in virtual time. A test of a program takes far longer than a simulated one.
const SIMULATED_SEEDS_MAX: u64 = 100;
const PROGRAM_SEEDS_MAX: u64 = 3;

/// Maximum number of remaining faults that are listed.
const LISTED_MAX: usize = 10;

/// The verdict of a failure, and the summary of the report that shows it.
pub(super) struct Reduced {
    pub(super) verdict: Verdict,
    pub(super) summary: Text,
}

/// Reduces a failed test and writes its report. If the reduced test does not fail again, returns `summary`, the summary of the
/// first failure, and the verdict unknown.
pub(super) fn reduce(
    tested: &Tested<'_>,
    failure: FoundFailure,
    summary: Option<Text>,
) -> io::Result<Reduced> {
    let args = tested.args;
    let FoundFailure { plan, signature } = failure;
    let seed = plan.settings.seed;
    let before = size(&plan);

    let started = Clock::now();
    let has_time = || started.elapsed() < args.shrink.into();
    tested.progress.set_message(format!("seed {seed} fails; reducing its test"));
    let shrunk =
        with_progress_lines(&tested.progress, || shrink(tested, plan.clone(), &signature, &has_time));
    let took = started.elapsed().as_secs_f64();
    let after = size(&shrunk.plan);
    tested.check_stopped()?;

    // The report needs a journal, so the reduced test runs again.
    let attempts = if tested.is_virtual { 1 } else { 3 };
    let failing = tested.reproduce(&with_journal(&shrunk.plan), &signature, attempts);
    tested.check_stopped()?;
    let Some(run) = failing else {
        print_line(
            args,
            &format!("seed {seed} failed once and did not fail again. The report shows that failure."),
        )?;
        return Ok(Reduced { verdict: Verdict::Unknown, summary: summary.unwrap_or_default() });
    };

    if run_with_long_recovery(tested, &run).is_some() {
        print_line(
            args,
            &format!("seed {seed} fails. It is not reduced: in the smaller test, the nodes are only slow"),
        )?;
        let summary = tested.report(&tested.run_for_report(with_journal(&plan)))?;
        return Ok(Reduced { verdict: Verdict::Invalid, summary });
    }

    let Shrunk { tries, is_minimal, .. } = shrunk;
    let remark = match (is_minimal, before == after) {
        (true, _) => "",
        (false, true) => "; --shrink reached its time limit before it could remove anything",
        (false, false) => "; stopped at the time limit of --shrink",
    };
    print_line(args, &format!("seed {seed} fails; reduced in {took:.1} s and {tries} tests{remark}"))?;
    print_line(args, &format!("  before: {before}"))?;
    print_line(args, &format!("  after:  {after}"))?;
    print_text(args, &remaining_faults(&shrunk))?;
    Ok(Reduced { verdict: Verdict::Invalid, summary: tested.report(&run)? })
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

/// Lists the faults of a reduced plan, as `--fault` takes them.
fn remaining_faults(shrunk: &Shrunk) -> Text {
    let faults = &shrunk.plan.settings.planned_faults;
    if faults.is_empty() {
        return Text::from_line("  the test fails without a fault");
    }

    let mut text = Text::from_line(if shrunk.is_minimal {
        "  each of these faults is necessary for this test to fail:"
    } else {
        "  these faults remain, and the test may fail with fewer:"
    });
    for fault in faults.iter().take(LISTED_MAX) {
        text.push(format_args!("    {fault}"));
    }
    if faults.len() > LISTED_MAX {
        text.push(format_args!("    and {} more in plan.json", faults.len() - LISTED_MAX));
    }
    text
}

/// Reduces a plan that fails with the signature `expected`.
fn shrink(tested: &Tested<'_>, plan: Plan, expected: &str, has_time: &(dyn Fn() -> bool + Sync)) -> Shrunk {
    let args = tested.args;
    let jobs = args.jobs.map_or_else(|| thread::available_parallelism().map_or(1, usize::from), usize::from);
    let still_fails = |plan: &Plan| fails(tested, plan, expected);
    let has_time = || has_time() && !tested.is_stopped();
    let mut trials = Parallel { jobs, still_fails: &still_fails, has_time: &has_time };
    let options = |seeds, hints| Options { seeds, has_fixed_nodes: args.has_fixed_nodes(), hints };

    if tested.is_virtual {
        let seeds = if args.bin.is_some() { PROGRAM_SEEDS_MAX } else { SIMULATED_SEEDS_MAX };
        let hints = hints(tested, &plan);
        return shrink_with(plan, options(seeds, hints), &mut trials);
    }

    // Each plan runs twice at the same time.
    trials.jobs = jobs.div_ceil(2);
    let recovery = plan.settings.recovery;
    let mut short = plan.clone();
    short.settings.recovery = recovery.min(RECOVERY_MAX);
    if still_fails(&short) {
        let mut shrunk = shrink_with(short, options(1, Vec::new()), &mut trials);
        shrunk.plan.settings.recovery = recovery;
        // With the full recovery phase, the reduced plan may not fail.
        if still_fails(&shrunk.plan) {
            return shrunk;
        }
    }
    shrink_with(plan, options(1, Vec::new()), &mut trials)
}

/// Whether a plan fails with the signature `expected`. In real time, two of three runs must fail.
fn fails(tested: &Tested<'_>, plan: &Plan, expected: &str) -> bool {
    let try_once = || signature(&tested.run_with_logs(plan.clone()).results).as_deref() == Some(expected);
    if tested.is_virtual {
        return try_once();
    }

    // Run two tests in parallel, because a test in real time mostly waits.
    let (first, second) = thread::scope(|scope| {
        let second = scope.spawn(try_once);
        let first = try_once();
        (first, second.join().expect("a test does not panic"))
    });
    if first == second { first } else { try_once() }
}

/// Returns the smaller plans that the explanation and the time of the failure suggest, the smallest first.
fn hints(tested: &Tested<'_>, plan: &Plan) -> Vec<Plan> {
    // The explanation needs a journal.
    let (world, results) = run_plan(with_journal(plan), |world| tested.run(world));

    let mut hints = explained(&world, &results);
    hints.extend(until_failure(&world, &results));
    for hint in &mut hints {
        hint.settings.journal_size = plan.settings.journal_size;
    }
    hints
}

fn with_journal(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.settings.journal_size = Settings::default().journal_size;
    plan
}
