//! Reduces a failed test to the few operations and faults that make it fail.
//!
//! First it removes faults and operations by delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating
//! Failure-Inducing Input", 2002). Then it tries fewer nodes, fewer clients, no latency, and a shorter test. It keeps
//! a change if the test still fails in the same way, and repeats all steps until none of them changes the test.
//!
//! The random decisions for a message depend only on its link and its number on that link. So if an operation is
//! removed, the network treats unrelated messages in the same way. But nodes that use random numbers themselves, for
//! example in elections, can behave differently. Then the test may fail only with another seed.

use std::cmp::Ordering;

use crate::time::Duration;
use crate::workbench::environment::fault::{Action, Cut, Links};
use crate::workbench::environment::network::{Latency, mix};
use crate::workbench::environment::settings::Settings;
use crate::workbench::world::plan::Plan;

/// A plan is not shortened to less than this.
const TIME_LIMIT_MIN: Duration = Duration::from_millis(100);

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
    plan: Plan,
    seeds: u64,
    mut still_fails: impl FnMut(&Plan) -> bool,
    mut may_go_on: impl FnMut() -> bool,
) -> Shrunk {
    let levels: Vec<Level> = LEVELS.into_iter().filter(|level| level.seeds <= seeds).collect();
    let mut shrinker = Shrinker {
        plan,
        still_fails: &mut still_fails,
        may_go_on: &mut may_go_on,
        level: LEVELS[0],
        tries: 0,
        is_reduced: false,
        is_in_time: true,
    };

    let mut index = 0;
    while index < levels.len() && shrinker.is_in_time {
        let is_reduced = shrinker.pass(levels[index]);
        index = if is_reduced { 0 } else { index + 1 };
    }
    Shrunk { plan: shrinker.plan, tries: shrinker.tries, is_minimal: shrinker.is_in_time }
}

/// The effort of a pass.
#[derive(Clone, Copy)]
struct Level {
    /// Maximum number of pieces into which a list is divided.
    pieces: usize,
    /// Maximum number of seeds for each changed plan.
    seeds: u64,
}

/// Small pieces and many seeds need many runs. They come last, when the plan is small and a run takes little time.
const LEVELS: [Level; 6] = [
    Level { pieces: 8, seeds: 1 },
    Level { pieces: 8, seeds: 10 },
    Level { pieces: usize::MAX, seeds: 1 },
    Level { pieces: 32, seeds: 30 },
    Level { pieces: usize::MAX, seeds: 10 },
    Level { pieces: usize::MAX, seeds: 100 },
];

/// Returns a simpler plan, or `None` if the change does not apply.
type Change = fn(&Plan) -> Option<Plan>;

/// The state of [`shrink`].
struct Shrinker<'a> {
    /// The smallest plan that is known to fail.
    plan: Plan,
    still_fails: &'a mut dyn FnMut(&Plan) -> bool,
    may_go_on: &'a mut dyn FnMut() -> bool,
    /// The level of the present pass.
    level: Level,
    tries: usize,
    /// Whether the present pass has changed the plan.
    is_reduced: bool,
    is_in_time: bool,
}

impl Shrinker<'_> {
    /// Tries each reduction once. Returns whether the plan has changed.
    fn pass(&mut self, level: Level) -> bool {
        self.level = level;
        self.is_reduced = false;

        self.remove_faults_and_operations();
        for fault in 0..self.plan.settings.planned_faults.len() {
            self.narrow_fault(fault);
        }
        for node in (0..self.plan.settings.nodes).rev() {
            if let Some(candidate) = without_node(&self.plan, node) {
                self.try_plan(candidate);
            }
        }
        self.simplify(&[denser, one_worker_per_node, fewer_workers, constant_latency, no_latency]);
        self.simplify(&[earlier, shorter, briefer_faults]);

        self.is_reduced
    }

    /// Removes halves of the faults and operations before quarters, because a shorter test takes less time to run.
    fn remove_faults_and_operations(&mut self) {
        let mut pieces = 1;
        while pieces <= self.level.pieces {
            let tried_faults = self.shrink_list(pieces, |plan| Some(&mut plan.settings.planned_faults));
            let tried_operations = self.shrink_list(pieces, |plan| plan.operations.as_mut());
            if !tried_faults && !tried_operations {
                return;
            }
            self.simplify(&[earlier, shorter]);
            pieces *= 2;
        }
    }

    /// Removes links and nodes from the fault with this index.
    fn narrow_fault(&mut self, fault: usize) {
        let mut pieces = 1;
        loop {
            let tried_cuts =
                self.shrink_list(pieces, |plan| cuts(&mut plan.settings.planned_faults[fault].action));
            let tried_nodes = self
                .shrink_list(pieces, |plan| plan.settings.planned_faults[fault].action.affected_nodes_mut());
            if !tried_cuts && !tried_nodes {
                return;
            }
            pieces *= 2;
        }
    }

    /// Divides a list into pieces, and removes each piece that the failure does not need. Returns `false` if the plan has no
    /// such list, or if each single item was already tried.
    fn shrink_list<T>(&mut self, pieces: usize, list: impl Fn(&mut Plan) -> Option<&mut Vec<T>>) -> bool {
        let length = list(&mut self.plan).map_or(0, |list| list.len());
        if length == 0 || pieces >= 2 * length {
            return false;
        }

        // Start at the end, because later items depend on earlier ones.
        let mut end = length;
        while end > 0 {
            let start = end.saturating_sub(length.div_ceil(pieces));
            let mut candidate = self.plan.clone();
            if let Some(list) = list(&mut candidate) {
                list.drain(start..end);
            }
            self.try_plan(candidate);
            end = start;
        }
        true
    }

    /// Repeats each of these changes as long as the plan still fails.
    fn simplify(&mut self, changes: &[Change]) {
        for change in changes {
            while let Some(candidate) = change(&self.plan) {
                if !self.try_plan(candidate) {
                    break;
                }
            }
        }
    }

    /// Keeps a changed plan if it fails with its own seed or another one. Returns whether the plan was kept.
    fn try_plan(&mut self, mut candidate: Plan) -> bool {
        if !self.is_in_time || candidate.settings.check().is_err() {
            return false;
        }

        let first_seed = candidate.settings.seed;
        for attempt in 0..self.level.seeds {
            if !(self.may_go_on)() {
                self.is_in_time = false;
                return false;
            }

            candidate.settings.seed = if attempt == 0 { first_seed } else { mix(first_seed ^ mix(attempt)) };
            self.tries += 1;
            if (self.still_fails)(&candidate) {
                self.plan = candidate;
                self.is_reduced = true;
                return true;
            }
        }
        false
    }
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

/// Moves all operations of a node to one of its clients.
fn one_worker_per_node(plan: &Plan) -> Option<Plan> {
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
fn earlier(plan: &Plan) -> Option<Plan> {
    let operations = plan.operations.iter().flatten().map(|operation| operation.at);
    let first = operations.chain(plan.settings.planned_faults.iter().map(|fault| fault.at)).min()?;
    (first > Duration::ZERO).then(|| with_times(plan, |at| at - first))
}

/// Halves all times, unless the test would become too short.
fn denser(plan: &Plan) -> Option<Plan> {
    let mut plan = with_times(plan, half);
    for fault in &mut plan.settings.planned_faults {
        fault.lasts = fault.lasts.map(half);
    }
    (plan.settings.time_limit >= TIME_LIMIT_MIN).then_some(plan)
}

const fn half(time: Duration) -> Duration {
    Duration::from_micros(time.as_micros() / 2)
}

/// Changes the time limit, and the start times of operations and faults.
fn with_times(plan: &Plan, change: impl Fn(Duration) -> Duration) -> Plan {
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
pub(super) fn without_node(plan: &Plan, index: usize) -> Option<Plan> {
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
    Some(plan)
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

/// Removes the last client, if it has no operations.
fn fewer_workers(plan: &Plan) -> Option<Plan> {
    let workers = plan.settings.workers.checked_sub(1).filter(|workers| *workers > 0)?;
    let is_idle = plan.operations.iter().flatten().all(|operation| operation.worker < workers);
    is_idle.then(|| with_settings(plan, |settings| settings.workers = workers))
}

fn constant_latency(plan: &Plan) -> Option<Plan> {
    with_latency(plan, plan.settings.latency.mean)
}

fn no_latency(plan: &Plan) -> Option<Plan> {
    with_latency(plan, Duration::ZERO)
}

fn with_latency(plan: &Plan, mean: Duration) -> Option<Plan> {
    let latency = Latency::constant(mean);
    (plan.settings.latency != latency).then(|| with_settings(plan, |settings| settings.latency = latency))
}

/// Ends the test after the last operation or fault.
fn shorter(plan: &Plan) -> Option<Plan> {
    let operations = plan.operations.iter().flatten().map(|operation| operation.at);
    let faults = plan.settings.planned_faults.iter();
    let faults = faults.map(|fault| fault.lasts.map_or(fault.at, |lasts| fault.at + lasts));
    let last = operations.chain(faults).max().unwrap_or(Duration::ZERO) + Duration::from_millis(1);
    (last < plan.settings.time_limit).then(|| with_settings(plan, |settings| settings.time_limit = last))
}

/// Halves the duration of the longest fault.
fn briefer_faults(plan: &Plan) -> Option<Plan> {
    const BRIEF: Duration = Duration::from_millis(10);
    let faults = plan.settings.planned_faults.iter().enumerate();
    let (index, lasts) =
        faults.filter_map(|(index, fault)| Some((index, fault.lasts?))).max_by_key(|(_, lasts)| *lasts)?;
    (lasts > BRIEF)
        .then(|| with_settings(plan, |settings| settings.planned_faults[index].lasts = Some(half(lasts))))
}
