//! Finds the purpose of a test of `messenger test`.

#[cfg(all(unix, feature = "cli"))]
use super::gap::Gap;
use super::gap::SHORT_PLAN_MAX;
use super::reason::Purpose;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Verdict;
use crate::workbench::history::{ErrorKind, Invocation};
use crate::workbench::world::World;

/// `planned_operations` is the number of operations of the test's plan, if it repeats one. `checked` is the checker's verdict.
pub(super) fn of_command(world: &World, planned_operations: Option<usize>, checked: Verdict) -> Purpose {
    if planned_operations.is_some_and(|operations| is_regression_test(world, operations, checked)) {
        Purpose::Regression
    } else if is_idle(world) {
        Purpose::Idle
    } else {
        Purpose::Find
    }
}

fn is_regression_test(world: &World, operations: usize, checked: Verdict) -> bool {
    // A reduction that reached its time limit leaves a longer plan. It has enough results for its checker.
    let is_partly_reduced = world.settings().search.requires_progress && checked == Verdict::Valid;
    let is_short = operations <= SHORT_PLAN_MAX || is_partly_reduced;
    let is_served = operations == 0 || world.history().iter().any(has_result);
    is_short && is_served && world.cut_short().is_none() && world.starved_nodes().is_empty()
}

/// Returns why a valid test of a short or saved plan does not show that its failure is mended.
#[cfg(all(unix, feature = "cli"))]
pub(crate) fn gap_of_plan(world: &World, planned_operations: usize) -> Option<Gap> {
    let is_short = planned_operations <= SHORT_PLAN_MAX;
    let started = || world.history().iter().filter(|invocation| !invocation.is_final);
    let is_from_search = world.settings().search.requires_progress;
    // A search reduces a crash at the start to a plan without operations. Nodes that start have passed it.
    if planned_operations == 0 && !is_from_search {
        return Some(Gap::EmptyPlan);
    }
    if is_short && started().count() < planned_operations {
        return Some(Gap::UnstartedOperation);
    }
    if is_short && planned_operations > 0 && !started().any(has_result) {
        return Some(Gap::NoSuccess);
    }

    let fault = super::effects::idle_kinds(world).next()?;
    // A long plan of a search can have faults that its failure does not need.
    let are_all_idle = super::effects::by_kind(world).all(|kind| kind.is_idle());
    (is_short || (is_from_search && are_all_idle)).then_some(Gap::IdleFault { fault, is_from_search })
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
    invocation.answer().is_some()
        || matches!(
            invocation.error,
            Some(ErrorKind::Code(ErrorCode::KEY_DOES_NOT_EXIST | ErrorCode::PRECONDITION_FAILED))
        )
}
