//! The origin of the plan in a report.

use std::io;
use std::path::Path;

use super::files::write_buffered;
use super::outcome::{Outcome, Status};
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::verdict::reason::CUT_PLAN;
use crate::workbench::world::World;
use crate::workbench::world::origin::{Extent, FailedTask, Origin};
use crate::workbench::world::plan::Plan;

/// The name of a data race's finding. The name of its saved plan contains it.
pub(crate) const DATA_RACE: &str = "data-race";

/// Writes the plan of a report again, if the verdict gives it an origin. `given` is the plan that the test has run.
pub(crate) fn record(
    world: &World,
    outcome: &Outcome,
    given: Option<&Plan>,
    folder: &Path,
) -> io::Result<()> {
    let file = folder.join("plan.json");
    let has_origin = given.is_some_and(Plan::has_origin_or_seeds);
    // A very long test has no plan.
    if !file.exists() || (outcome.is_passed() && !has_origin) {
        return Ok(());
    }

    let mut plan = Plan::of(world);
    let shown = of_outcome(outcome, &plan);
    plan.origin = shown.clone();
    if let Some(given) = given.filter(|given| given.operations.is_some()) {
        // A crash after the last planned step cuts nothing off. With only probes, the whole test is left to do.
        let has_operation = world.history().iter().any(|invocation| !invocation.is_probe);
        let is_complete = size(&plan) == size(given) && has_operation;
        if is_complete && outcome.verdict == Status::Invalid {
            plan.origin.extent = Extent::Whole;
        }
        inherit(&mut plan.origin, &given.origin);
        if plan.origin.extent != Extent::Cut {
            plan.seed_counts = given.seed_counts;
        }
    }
    plan.origin.overrides_report = plan.origin != shown;
    if plan.has_origin_or_seeds() { write_buffered(&file, |file| plan.write(file)) } else { Ok(()) }
}

/// Returns the numbers of operations and faults.
fn size(plan: &Plan) -> (Option<usize>, usize) {
    (plan.operations.as_ref().map(Vec::len), plan.settings.planned_faults.len())
}

/// Makes the plan of a repetition the same test as the plan that it has repeated.
fn inherit(origin: &mut Origin, given: &Origin) {
    origin.extent = origin.extent.max(given.extent);
    origin.was_emptied |= given.was_emptied;
    origin.was_unknown |= given.was_unknown;
    origin.was_data_race |= given.was_data_race;
    origin.failed_task = given.failed_task.clone().or_else(|| origin.failed_task.take());
}

/// Returns what the outcome of a test shows about the plan of its report.
pub(crate) fn of_outcome(outcome: &Outcome, plan: &Plan) -> Origin {
    let finding = outcome.finding.as_deref().unwrap_or_default();
    let has_ended_early = outcome.failure.is_some() || outcome.verdict == Status::Incomplete;
    // A reduced test with operations is whole, although it ends at its crash.
    let is_small_test =
        outcome.reduced && plan.operations.as_ref().is_some_and(|operations| !operations.is_empty());
    let extent = if (has_ended_early && !is_small_test) || finding == CUT_PLAN {
        Extent::Cut
    } else if outcome.is_shortened {
        Extent::Shortened
    } else {
        Extent::Whole
    };

    Origin {
        writer: plan.origin.writer,
        overrides_report: false,
        extent,
        was_emptied: false,
        is_saved: false,
        was_unknown: outcome.verdict == Status::Unknown && extent != Extent::Cut && plan.may_be_reduced(),
        // A repetition that passed has no finding, only the gap.
        was_data_race: finding == DATA_RACE || outcome.gaps.has_kind(GapKind::NoRaceDetector),
        failed_task: outcome
            .task_failure
            .clone()
            .map(|reason| FailedTask { flags: outcome.flags.clone(), reason }),
    }
}
