//! Smaller plans that the results of a failed test suggest.

use super::changes::ended_at;
use crate::time::{Duration, Instant};
use crate::workbench::verdict::Results;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// Returns plans that end with the failure: one with only the operations of its first cause, then one with all.
pub(crate) fn until_failure(world: &World, results: &Results) -> Vec<Plan> {
    let whole = Plan::of(world);
    let named = results.why.first().map_or(&[][..], |why| &why.operations);
    let mut plans = Vec::from_iter(with_operations(&whole, world, named));

    let Some(at) = failure_time(world, results, named) else { return plans };
    let end = at.max(world.started()) - world.started() + Duration::from_millis(1);
    if end >= whole.settings.time_limit {
        return plans;
    }
    plans.push(whole);
    plans.iter().map(|plan| ended_at(plan, end)).collect()
}

/// When a node failed, or else when the last of the named operations completed.
fn failure_time(world: &World, results: &Results, named: &[usize]) -> Option<Instant> {
    match results.failure.as_ref().or(results.breaches.first()) {
        Some(failure) => Some(failure.at),
        None => named.iter().map(|&index| world.history()[index].interval.completed).max(),
    }
}

/// Returns the plan of a test with only the operations that have these indexes in its history.
fn with_operations(plan: &Plan, world: &World, indexes: &[usize]) -> Option<Plan> {
    let history = world.history().iter().enumerate();
    let planned = history.filter(|(_, invocation)| !invocation.is_final && !invocation.is_probe);
    let mut is_kept = planned.map(|(index, _)| indexes.contains(&index));

    let mut plan = plan.clone();
    let operations = plan.operations.as_mut()?;
    operations.retain(|_| is_kept.next() == Some(true));
    (!operations.is_empty()).then_some(plan)
}
