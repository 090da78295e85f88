//! Finds the purpose of a test of `messenger test`.

use super::gap::Gap;
use super::gap_kind::GapKind;
use super::reason::Purpose;
use crate::workbench::checker::Verdict;
use crate::workbench::history::{Invocation, never_sent};
use crate::workbench::world::World;
use crate::workbench::world::origin::Extent;
use crate::workbench::world::plan::Plan;

/// `checked` is the checker's verdict.
pub(super) fn of_plan(world: &World, plan: &Plan, checked: Verdict) -> Purpose {
    if plan.origin.extent == Extent::Cut {
        Purpose::Find
    } else if is_regression_test(world, plan, checked) {
        Purpose::Regression
    } else if is_idle(world) {
        Purpose::Idle
    } else {
        Purpose::Find
    }
}

fn is_regression_test(world: &World, plan: &Plan, checked: Verdict) -> bool {
    // The repetition of an unknown test keeps its verdict.
    let (Some(operations), false) = (&plan.operations, plan.origin.was_unknown) else { return false };
    // A long plan has enough results for its checker.
    let is_short = plan.is_short() || (plan.may_be_reduced() && checked == Verdict::Valid);
    let is_served = operations.is_empty() || world.history().iter().any(has_result);
    is_short && is_served && world.cut_short().is_none() && world.starved_nodes().is_empty()
}

/// Returns why a valid test of a short or saved plan does not show that its failure is mended.
pub(crate) fn gap_of_run(world: &World, plan: &Plan) -> Option<Gap> {
    let planned_operations = plan.operations.as_ref()?.len();
    let (is_short, is_from_search) = (plan.is_short(), plan.origin.is_from_search());
    let started = || world.history().iter().filter(|invocation| !invocation.is_final);
    // The plan itself has a gap for this, which says more.
    if planned_operations == 0 && plan.origin.needs_operation() {
        return None;
    }
    // A right fix can refuse the request whose response had the value of a `"$field"`.
    let follows_result = |unsent: &&Invocation| {
        let mut sent = started().filter(|other| other.process == unsent.process && other.was_sent());
        sent.rfind(|other| other.interval.invoked <= unsent.interval.invoked).is_some_and(has_result)
    };
    if (is_short && started().count() < planned_operations)
        || !never_sent(world.history()).values().all(follows_result)
    {
        return Some(Gap::from(GapKind::UnstartedOperation));
    }
    if is_short && planned_operations > 0 && !started().any(has_result) {
        return Some(Gap::from(GapKind::NoSuccess));
    }

    let fault = super::effects::idle_kinds(world).next()?;
    // A long plan of a search can have faults that its failure does not need.
    let are_all_idle = super::effects::by_kind(world).all(|kind| kind.is_idle());
    (is_short || (is_from_search && are_all_idle)).then_some(Gap::of_idle_fault(fault, is_from_search))
}

/// Whether a test with `--rate 0` had only final reads, which all succeeded.
fn is_idle(world: &World) -> bool {
    let has_succeeded = |invocation: &Invocation| {
        invocation.answer().is_some()
            || invocation.is_probe
            || !world.workload().counts(invocation.operation.f)
    };
    world.settings().rate == Some(0.0)
        && world.history().iter().all(|invocation| invocation.is_final && has_succeeded(invocation))
}

/// Whether an operation succeeded, or failed because of the value of its key.
fn has_result(invocation: &Invocation) -> bool {
    invocation.answer().is_some() || invocation.is_mismatch()
}
