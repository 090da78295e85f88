//! Changes that make a plan smaller or simpler. A change returns `None` if it does not apply.

use std::cmp::Ordering;

use crate::time::Duration;
use crate::workbench::environment::fault::{Action, Crash, Cut, Fault, Links, Loss};
use crate::workbench::environment::network::Latency;
use crate::workbench::environment::settings::Settings;
use crate::workbench::workload::properties;
use crate::workbench::world::plan::Plan;

/// A plan is not shortened to less than this.
pub(super) const TIME_LIMIT_MIN: Duration = Duration::from_millis(100);

/// Ends the test at this time, and removes the later operations and faults.
pub(super) fn ended_at(plan: &Plan, end: Duration) -> Plan {
    let mut plan = with_settings(plan, |settings| settings.time_limit = end);
    if let Some(operations) = &mut plan.operations {
        operations.retain(|operation| operation.at < end);
    }
    plan.settings.planned_faults.retain_mut(|fault| {
        fault.lasts = fault.lasts.filter(|&lasts| fault.at + lasts < end);
        fault.at < end
    });
    plan
}

pub(super) fn without_kind(plan: &Plan, kind: Fault) -> Plan {
    with_settings(plan, |settings| settings.planned_faults.retain(|fault| fault.action.fault() != kind))
}

/// Returns plans in which the fault with this index is a simpler crash, the simplest first.
pub(super) fn simpler_crashes(plan: &Plan, index: usize) -> Vec<Plan> {
    let Action::Crash(crash) = &plan.settings.planned_faults[index].action else { return Vec::new() };
    let losses: &[Loss] = match crash.loss {
        Loss::Memory => &[Loss::Memory],
        Loss::Data => &[Loss::Memory, Loss::Data],
        Loss::DataAndNames => &[Loss::Memory, Loss::Data, Loss::DataAndNames],
    };

    let mut plans = Vec::new();
    for &loss in losses {
        for after_writes in [None].into_iter().chain(crash.after_writes.map(Some)) {
            let action = Action::crash(Crash { nodes: crash.nodes.clone(), loss, after_writes });
            plans.push(with_settings(plan, |settings| settings.planned_faults[index].action = action));
        }
    }
    // The last one is the crash itself.
    plans.pop();
    plans
}

/// Returns the cuts of a fault that affects only some links.
pub(super) fn cuts(action: &mut Action) -> Option<&mut Vec<Cut>> {
    match action {
        Action::Partition(Links::Some(cuts))
        | Action::Loss(_, Links::Some(cuts))
        | Action::Duplicate(_, Links::Some(cuts))
        | Action::LateDuplicate(_, Links::Some(cuts), _)
        | Action::Slow(_, Links::Some(cuts))
        | Action::Reorder(_, Links::Some(cuts)) => Some(cuts),
        _ => None,
    }
}

/// Whether a fault affects a link, a node or the services. A fault without a target cannot be written to a plan.
pub(super) fn has_target(action: &Action) -> bool {
    match action.links() {
        Some(Links::Some(cuts)) => !cuts.is_empty(),
        Some(Links::All) => true,
        None => action.fault() == Fault::Service || !action.affected_nodes().is_empty(),
    }
}

/// Moves all operations of a node to one of its clients.
pub(super) fn one_worker_per_node(plan: &Plan) -> Option<Plan> {
    let nodes = plan.settings.nodes;
    if plan.operations.iter().flatten().all(|operation| operation.worker < nodes) {
        return None;
    }

    let mut plan = plan.clone();
    for operation in plan.operations.iter_mut().flatten() {
        operation.worker %= nodes;
    }
    Some(plan)
}

/// Removes the time before the first operation or fault.
pub(super) fn earlier(plan: &Plan) -> Option<Plan> {
    let operations = plan.operations.iter().flatten().map(|operation| operation.at);
    let first = operations.chain(plan.settings.planned_faults.iter().map(|fault| fault.at)).min()?;
    let first = first - plan.settings.search.pause_after_init;
    (first > Duration::ZERO).then(|| with_times(plan, |at| at - first))
}

/// Halves all times, unless the test would become too short.
pub(super) fn denser(plan: &Plan) -> Option<Plan> {
    let mut plan = with_times(plan, half);
    for fault in &mut plan.settings.planned_faults {
        fault.lasts = fault.lasts.map(half);
    }
    (plan.settings.time_limit >= TIME_LIMIT_MIN).then_some(plan)
}

const fn half(time: Duration) -> Duration {
    Duration::from_micros(time.as_micros() / 2)
}

/// Changes the time limit, and the start times of operations and faults. `change` gets the time since the pause after `init`.
fn with_times(plan: &Plan, change: impl Fn(Duration) -> Duration) -> Plan {
    let pause = plan.settings.search.pause_after_init;
    let change = |time: Duration| pause + change(time - pause);
    let mut plan = plan.clone();
    for operation in plan.operations.iter_mut().flatten() {
        operation.at = change(operation.at);
    }
    for fault in &mut plan.settings.planned_faults {
        fault.at = change(fault.at);
    }
    plan.settings.time_limit = change(plan.settings.time_limit);
    plan
}

fn with_settings(plan: &Plan, change: impl FnOnce(&mut Settings)) -> Plan {
    let mut plan = plan.clone();
    change(&mut plan.settings);
    plan
}

/// Removes a node and its operations. The numbers of later nodes decrease by one.
pub(crate) fn without_node(plan: &Plan, index: usize) -> Option<Plan> {
    let Settings { nodes, workers, first_node, .. } = plan.settings;
    if nodes <= 1 {
        return None;
    }

    let mut plan = plan.clone();
    plan.settings.nodes = nodes - 1;
    plan.settings
        .planned_faults
        .retain_mut(|fault| remove_from_action(&mut fault.action, first_node + index));

    let remaining = (0..workers).filter_map(|worker| renumber_worker(worker, nodes, index));
    plan.settings.workers = remaining.count().max(1);

    plan.operations.get_or_insert_default().retain_mut(|operation| {
        let Some(worker) = renumber_worker(operation.worker, nodes, index) else { return false };
        operation.worker = worker;
        true
    });

    // A name of a node in a request has to keep its meaning.
    let moved: Vec<_> =
        (index..nodes).map(|moved| format!("\"{}\"", plan.settings.node_name(first_node + moved))).collect();
    let mut requests = plan.operations.iter().flatten().map(|planned| planned.operation.value.to_string());
    if properties(plan.workload).may_name_nodes
        && requests.any(|request| moved.iter().any(|name| request.contains(name)))
    {
        return None;
    }
    Some(plan)
}

/// Removes a node, and gives its operations to the clients of the node with the index `heir`.
pub(super) fn merged_node(plan: &Plan, index: usize, heir: usize) -> Option<Plan> {
    let Settings { nodes, workers, .. } = plan.settings;
    let mut plan = plan.clone();
    let mut own =
        plan.operations.as_mut()?.iter_mut().filter(|operation| operation.worker % nodes == index).peekable();
    own.peek().filter(|_| heir != index && heir < workers)?;
    for operation in own {
        operation.worker =
            Some(operation.worker - index + heir).filter(|&worker| worker < workers).unwrap_or(heir);
    }
    without_node(&plan, index)
}

/// The number of a worker after the node with the index `removed` is removed from `nodes` nodes. `None` if the worker
/// belongs to that node.
fn renumber_worker(worker: usize, nodes: usize, removed: usize) -> Option<usize> {
    // A worker's number modulo the number of nodes is the index of its node.
    let round = worker / nodes;
    let node = renumber_node(worker % nodes, removed)?;
    Some(round * (nodes - 1) + node)
}

/// The number of a node after a node is removed. `None` for the removed node.
fn renumber_node(node: usize, removed: usize) -> Option<usize> {
    match node.cmp(&removed) {
        Ordering::Less => Some(node),
        Ordering::Equal => None,
        Ordering::Greater => Some(node - 1),
    }
}

/// Removes a node from a fault. Returns whether the fault still affects a node or a link.
fn remove_from_action(action: &mut Action, node: usize) -> bool {
    if let Some(nodes) = action.affected_nodes_mut() {
        return remove_from_group(nodes, node);
    }
    let Some(cuts) = cuts(action) else { return true };
    cuts.retain_mut(|cut| remove_from_cut(cut, node));
    !cuts.is_empty()
}

/// Removes a node from a cut. Returns whether the cut still has a link.
fn remove_from_cut(cut: &mut Cut, node: usize) -> bool {
    match cut {
        Cut::Between(groups) => {
            groups.retain_mut(|group| remove_from_group(group, node));
            groups.len() > 1
        }
        Cut::OneWay(senders, receivers) => {
            remove_from_group(senders, node) && remove_from_group(receivers, node)
        }
    }
}

/// Removes a node from a group. Returns whether the group still has a node.
fn remove_from_group(group: &mut Vec<usize>, removed: usize) -> bool {
    *group = group.iter().filter_map(|&node| renumber_node(node, removed)).collect();
    !group.is_empty()
}

/// Removes all clients behind the last one that has an operation.
pub(super) fn no_idle_workers(plan: &Plan) -> Option<Plan> {
    let workers = plan.operations.iter().flatten().map(|operation| operation.worker + 1).max()?;
    // Each node keeps a client for its final reads.
    let workers = workers.max(plan.settings.nodes);
    (workers < plan.settings.workers).then(|| with_settings(plan, |settings| settings.workers = workers))
}

/// Removes the last client, if it has no operations.
pub(super) fn fewer_workers(plan: &Plan) -> Option<Plan> {
    let workers = plan.settings.workers.checked_sub(1).filter(|workers| *workers > 0)?;
    let is_idle = plan.operations.iter().flatten().all(|operation| operation.worker < workers);
    is_idle.then(|| with_settings(plan, |settings| settings.workers = workers))
}

pub(super) fn constant_latency(plan: &Plan) -> Option<Plan> {
    with_latency(plan, plan.settings.latency.mean)
}

pub(super) fn no_latency(plan: &Plan) -> Option<Plan> {
    with_latency(plan, Duration::ZERO)
}

fn with_latency(plan: &Plan, mean: Duration) -> Option<Plan> {
    let latency = Latency::constant(mean);
    (plan.settings.latency != latency).then(|| with_settings(plan, |settings| settings.latency = latency))
}

/// Ends the test after the last operation or fault.
pub(super) fn shorter(plan: &Plan) -> Option<Plan> {
    let operations = plan.operations.iter().flatten().map(|operation| operation.at);
    let faults = plan.settings.planned_faults.iter();
    let faults = faults.map(|fault| fault.lasts.map_or(fault.at, |lasts| fault.at + lasts));
    let last = operations.chain(faults).fold(plan.settings.search.pause_after_init, Duration::max)
        + Duration::from_millis(1);
    (last < plan.settings.time_limit).then(|| with_settings(plan, |settings| settings.time_limit = last))
}

/// Halves the duration of the longest fault.
pub(super) fn briefer_faults(plan: &Plan) -> Option<Plan> {
    const BRIEF: Duration = Duration::from_millis(10);
    let faults = plan.settings.planned_faults.iter().enumerate();
    let (index, lasts) =
        faults.filter_map(|(index, fault)| Some((index, fault.lasts?))).max_by_key(|(_, lasts)| *lasts)?;
    (lasts > BRIEF)
        .then(|| with_settings(plan, |settings| settings.planned_faults[index].lasts = Some(half(lasts))))
}
