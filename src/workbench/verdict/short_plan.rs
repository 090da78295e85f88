//! The verdict of a short plan, such as a reduced one. It is a regression test: it passes if no result is wrong.

use super::Results;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Verdict;
use crate::workbench::history::{ErrorKind, Invocation};
use crate::workbench::text::format::counted;
use crate::workbench::workload::UnknownCause;
use crate::workbench::world::World;

/// Maximum operations of a short plan.
const OPERATIONS_MAX: usize = 20;

impl Results {
    /// Makes the test of a plan valid if it is unknown only because the plan lists few operations.
    pub(crate) fn accept_short_plan(&mut self, world: &World, operations: usize) {
        // A reduction that reached its time limit leaves a longer plan. It has enough results for its checker.
        let is_partly_reduced =
            world.settings().search.requires_progress && self.finding.verdict() == Verdict::Valid;
        let is_short = operations <= OPERATIONS_MAX || is_partly_reduced;
        let is_served = operations == 0 || world.history().iter().any(has_result);
        if !is_short || !is_served || !self.lacks_only_operations(world) {
            return;
        }

        self.verdict = Verdict::Valid;
        self.stats.verdict = Verdict::Valid;
        let unobserved = std::mem::take(&mut self.stats.without_success).into_keys();
        self.notes.extend(unobserved.map(|kind| format!("never observed: a successful {kind}")));
        self.notes.push(format!(
            "no result is wrong, but a plan with {} tests little: search again with `explore`",
            counted(operations, "operation")
        ));
    }

    fn lacks_only_operations(&self, world: &World) -> bool {
        let is_checked = self.finding.verdict() == Verdict::Valid
            || self.finding.unknown_cause() == UnknownCause::NothingToCheck;
        let has_run = self.failure.is_none() && self.cut_short.is_none() && self.unapplied.is_none();
        let has_responded =
            self.unread.is_empty() && self.excuse.is_none() && world.starved_nodes().is_empty();
        self.verdict == Verdict::Unknown && is_checked && has_run && has_responded
    }
}

/// Whether an operation succeeded, or failed because of the value of its key.
fn has_result(invocation: &Invocation) -> bool {
    invocation.answer().is_some()
        || matches!(
            invocation.error,
            Some(ErrorKind::Code(ErrorCode::KEY_DOES_NOT_EXIST | ErrorCode::PRECONDITION_FAILED))
        )
}
