//! Reduces a failed test to the few operations and faults that make it fail.
//!
//! First it removes faults and operations by delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating
//! Failure-Inducing Input", 2002). Then it tries fewer nodes, fewer clients, no latency, and a shorter test. It keeps
//! a change if the test still fails in the same way, and repeats all steps until none of them changes the test.
//!
//! The random decisions for a message depend only on its link and its number on that link. So if an operation is
//! removed, the network treats unrelated messages in the same way. But nodes that use random numbers themselves, for
//! example in elections, can behave differently. Then the test may fail only with another seed.

use crate::time::Duration;
use crate::workbench::environment::fault::{Action, Cut, Links};
use crate::workbench::environment::network::{Latency, mix};
use crate::workbench::environment::settings::Settings;
use crate::workbench::world::plan::{Plan, PlannedOperation};

/// The result of [`shrink`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Shrunk {
    /// The reduced plan, which fails in the same way.
    pub plan: Plan,
    /// Number of tests that were run.
    pub tries: usize,
    /// Whether no further reduction is possible. `false` if the time ended before all reductions were tried.
    pub is_minimal: bool,
}

/// Reduces a plan that fails and contains operations.
///
/// `still_fails` runs a plan and returns whether it fails in the same way. `may_go_on` returns `false` when the time
/// is over. A changed plan is tried with at most `seeds` seeds, because nodes that use random numbers may fail only
/// with some seeds.
pub fn shrink(
    mut plan: Plan,
    seeds: u64,
    mut still_fails: impl FnMut(&Plan) -> bool,
    mut may_go_on: impl FnMut() -> bool,
) -> Shrunk {
    let (mut tries, mut is_in_time) = (0, true);
    let levels: Vec<_> = LEVELS.into_iter().filter(|(_, needed)| *needed <= seeds).collect();
    let mut level = 0;
    while let Some(&(parts, seeds)) = levels.get(level) {
        let mut is_reduced = false;
        pass(&mut plan, parts, &mut |plan| {
            if plan.settings.check().is_err() {
                return false;
            }
            let first = plan.settings.seed;
            for other in 0..seeds {
                is_in_time = is_in_time && may_go_on();
                if !is_in_time {
                    break;
                }
                plan.settings.seed = if other == 0 { first } else { mix(first ^ mix(other)) };
                tries += 1;
                if still_fails(plan) {
                    is_reduced = true;
                    return true;
                }
            }
            false
        });
        if !is_in_time {
            break;
        }
        level = if is_reduced { 0 } else { level + 1 };
    }
    Shrunk { plan, tries, is_minimal: is_in_time }
}

/// Maximum number of pieces into which a pass divides a list, and maximum number of seeds for each changed plan. Small
/// pieces and many seeds need many runs. They come last, when the plan is small and a run takes little time.
const LEVELS: [(usize, u64); 6] =
    [(8, 1), (8, 10), (usize::MAX, 1), (32, 30), (usize::MAX, 10), (usize::MAX, 100)];

/// Tries each reduction once. `keeps` returns whether a plan still fails, and gives the plan a seed that makes it fail.
fn pass(plan: &mut Plan, parts: usize, keeps: &mut impl FnMut(&mut Plan) -> bool) {
    // Remove halves of the faults and operations before quarters, because a shorter test takes less time to run.
    let mut pieces = 1;
    while pieces <= parts
        && shrink_list(plan, pieces, |plan| Some(&mut plan.settings.planned_faults), keeps)
            | shrink_list(plan, pieces, |plan| plan.operations.as_mut(), keeps)
    {
        simplify(plan, &[earlier, shorter], keeps);
        pieces *= 2;
    }
    for fault in 0..plan.settings.planned_faults.len() {
        let mut pieces = 1;
        while shrink_list(plan, pieces, |plan| cuts(&mut plan.settings.planned_faults[fault].action), keeps)
            | shrink_list(plan, pieces, |plan| nodes(&mut plan.settings.planned_faults[fault].action), keeps)
        {
            pieces *= 2;
        }
    }
    for place in (0..plan.settings.nodes).rev() {
        try_change(plan, without_node(plan, place), keeps);
    }
    simplify(plan, &[denser, one_worker_a_node, fewer_workers, constant_latency, no_latency], keeps);
    simplify(plan, &[earlier, shorter, briefer_faults], keeps);
}

/// Repeats each of these changes as long as the plan still fails.
fn simplify(plan: &mut Plan, ways: &[fn(&Plan) -> Option<Plan>], keeps: &mut impl FnMut(&mut Plan) -> bool) {
    for simpler in ways {
        while try_change(plan, simpler(plan), keeps) {}
    }
}

fn try_change(plan: &mut Plan, other: Option<Plan>, keeps: &mut impl FnMut(&mut Plan) -> bool) -> bool {
    let kept = other.and_then(|mut other| keeps(&mut other).then_some(other));
    kept.map(|kept| *plan = kept).is_some()
}

/// Returns the cuts of a fault that affects only some links.
fn cuts(action: &mut Action) -> Option<&mut Vec<Cut>> {
    match action {
        Action::Partition(Links::Some(cuts))
        | Action::Loss(_, Links::Some(cuts))
        | Action::Duplicate(_, Links::Some(cuts))
        | Action::Slow(_, Links::Some(cuts))
        | Action::Reorder(_, Links::Some(cuts)) => Some(cuts),
        _ => None,
    }
}

/// The nodes of a fault that kills or pauses nodes.
const fn nodes(action: &mut Action) -> Option<&mut Vec<usize>> {
    match action {
        Action::Kill(nodes) | Action::Pause(nodes) => Some(nodes),
        _ => None,
    }
}

/// Moves all operations of a node to one of its clients.
fn one_worker_a_node(plan: &Plan) -> Option<Plan> {
    let nodes = plan.settings.nodes;
    let mut plan = plan.clone();
    let mut is_changed = false;
    for operation in plan.operations.iter_mut().flatten() {
        is_changed |= operation.worker >= nodes;
        operation.worker %= nodes;
    }
    is_changed.then_some(plan)
}

/// Removes the time before the first operation or fault.
fn earlier(plan: &Plan) -> Option<Plan> {
    let operations = plan.operations.iter().flatten().map(|operation| operation.at);
    let first = operations.chain(plan.settings.planned_faults.iter().map(|fault| fault.at)).min()?;
    (first > Duration::ZERO).then(|| with_times(plan, |at| at - first))
}

/// Halves all times, unless the test would take less than 100 ms.
fn denser(plan: &Plan) -> Option<Plan> {
    let mut plan = with_times(plan, half);
    for fault in &mut plan.settings.planned_faults {
        fault.lasts = fault.lasts.map(half);
    }
    (plan.settings.time_limit >= Duration::from_millis(100)).then_some(plan)
}

const fn half(time: Duration) -> Duration {
    Duration::from_micros(time.as_micros() / 2)
}

/// Changes the time limit, and the start times of operations and faults.
fn with_times(plan: &Plan, change: impl Fn(Duration) -> Duration) -> Plan {
    let mut plan = plan.clone();
    let operations = plan.operations.iter_mut().flatten().map(|operation| &mut operation.at);
    let faults = plan.settings.planned_faults.iter_mut().map(|fault| &mut fault.at);
    operations.chain(faults).chain([&mut plan.settings.time_limit]).for_each(|at| *at = change(*at));
    plan
}

/// Divides a list into pieces, and removes each piece that the failure does not need. Returns `false` if the plan has no
/// such list, or if each single item was already tried.
fn shrink_list<T>(
    plan: &mut Plan,
    pieces: usize,
    list: impl Fn(&mut Plan) -> Option<&mut Vec<T>>,
    keeps: &mut impl FnMut(&mut Plan) -> bool,
) -> bool {
    let length = list(plan).map_or(0, |list| list.len());
    if length == 0 || pieces >= 2 * length {
        return false;
    }
    // Start at the end, because later items depend on earlier ones.
    let mut end = length;
    while end > 0 {
        let start = end.saturating_sub(length.div_ceil(pieces));
        let mut candidate = plan.clone();
        if let Some(list) = list(&mut candidate) {
            list.drain(start..end);
        }
        try_change(plan, Some(candidate), keeps);
        end = start;
    }
    true
}

fn with(plan: &Plan, change: impl FnOnce(&mut Settings)) -> Plan {
    let mut plan = plan.clone();
    change(&mut plan.settings);
    plan
}

/// Removes a node and its operations. The numbers of later nodes decrease by one.
pub(crate) fn without_node(plan: &Plan, place: usize) -> Option<Plan> {
    let Settings { nodes: before, workers, first_node, .. } = plan.settings;
    let nodes = before.checked_sub(1).filter(|nodes| *nodes > 0)?;
    let removed = first_node + place;
    let renumber = |numbers: &mut Vec<usize>| {
        numbers.retain(|number| *number != removed);
        for number in &mut *numbers {
            *number -= usize::from(*number > removed);
        }
        !numbers.is_empty()
    };
    let mut plan = plan.clone();
    plan.settings.planned_faults.retain_mut(|fault| match &mut fault.action {
        Action::Kill(nodes) | Action::Pause(nodes) => renumber(nodes),
        action => cuts(action).is_none_or(|cuts| {
            cuts.retain_mut(|cut| match cut {
                Cut::Between(groups) => {
                    groups.retain_mut(renumber);
                    groups.len() > 1
                }
                Cut::OneWay(senders, receivers) => renumber(senders) & renumber(receivers),
            });
            !cuts.is_empty()
        }),
    });
    // A client's number modulo the number of nodes is the place of its node.
    let renumbered = |worker: usize| {
        let node = worker % before;
        (node != place).then(|| worker / before * nodes + node - usize::from(node > place))
    };
    let operations = plan.operations.iter_mut().flatten();
    let kept = operations.filter_map(|operation| {
        Some(PlannedOperation { worker: renumbered(operation.worker)?, ..operation.clone() })
    });
    plan.operations = Some(kept.collect());
    plan.settings.workers = (0..workers).filter_map(renumbered).count().max(1);
    plan.settings.nodes = nodes;
    Some(plan)
}

/// Removes the last client, if it has no operations.
fn fewer_workers(plan: &Plan) -> Option<Plan> {
    let workers = plan.settings.workers.checked_sub(1).filter(|workers| *workers > 0)?;
    let is_idle = plan.operations.iter().flatten().all(|operation| operation.worker < workers);
    is_idle.then(|| with(plan, |settings| settings.workers = workers))
}

fn constant_latency(plan: &Plan) -> Option<Plan> {
    with_latency(plan, plan.settings.latency.mean)
}

fn no_latency(plan: &Plan) -> Option<Plan> {
    with_latency(plan, Duration::ZERO)
}

fn with_latency(plan: &Plan, mean: Duration) -> Option<Plan> {
    let latency = Latency::constant(mean);
    (plan.settings.latency != latency).then(|| with(plan, |settings| settings.latency = latency))
}

/// Ends the test after the last operation or fault.
fn shorter(plan: &Plan) -> Option<Plan> {
    let operations = plan.operations.iter().flatten().map(|operation| operation.at);
    let faults = plan.settings.planned_faults.iter();
    let faults = faults.map(|fault| fault.lasts.map_or(fault.at, |lasts| fault.at + lasts));
    let last = operations.chain(faults).max().unwrap_or(Duration::ZERO) + Duration::from_millis(1);
    (last < plan.settings.time_limit).then(|| with(plan, |settings| settings.time_limit = last))
}

/// Halves the duration of the longest fault.
fn briefer_faults(plan: &Plan) -> Option<Plan> {
    const BRIEF: Duration = Duration::from_millis(10);
    let faults = plan.settings.planned_faults.iter().enumerate();
    let (place, lasts) =
        faults.filter_map(|(place, fault)| Some((place, fault.lasts?))).max_by_key(|(_, lasts)| *lasts)?;
    (lasts > BRIEF).then(|| with(plan, |settings| settings.planned_faults[place].lasts = Some(half(lasts))))
}
