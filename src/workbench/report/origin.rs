//! The origin of the plan in a report.

use super::outcome::{Outcome, Status};
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::lead::CUT_PLAN;
use crate::workbench::world::origin::{Extent, FailedTask, Origin};
use crate::workbench::world::plan::Plan;

/// A part of the name of a data race's finding, and of its saved plan.
pub(crate) const DATA_RACE: &str = "data-race";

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
        extent,
        was_unknown: outcome.verdict == Status::Unknown && extent != Extent::Cut && plan.may_be_reduced(),
        // A repetition that passed has no finding, only the gap.
        was_data_race: finding.contains(DATA_RACE) || outcome.gaps.contains(&Gap::NoRaceDetector),
        failed_task: outcome
            .task_failure
            .clone()
            .map(|reason| FailedTask { flags: outcome.flags.clone(), reason }),
    }
}
