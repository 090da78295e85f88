//! Reduces a failed test to the few operations and faults that make it fail.
//!
//! First it removes the time behind the failure, whole kinds of faults and nodes, which makes all later tests quick.
//! Then it removes faults and operations by delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating
//! Failure-Inducing Input", 2002), and tries simpler faults, fewer nodes, fewer clients, no latency, and a shorter test.
//! It keeps a change if the test still fails in the same way, and repeats these steps until none changes the test.
//!
//! The random decisions for a message depend only on its link and its number on that link. So if an operation is
//! removed, the network treats unrelated messages in the same way. But nodes that use random numbers themselves, for
//! example in elections, can behave differently. Then the test may fail only with another seed.

mod changes;
#[cfg(all(unix, feature = "cli"))]
pub(crate) mod hints;
pub(crate) mod trials;

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

pub(super) use self::changes::without_node;
use self::changes::{
    TIME_LIMIT_MIN, briefer_faults, constant_latency, cuts, denser, earlier, ended_at, fewer_workers,
    has_target, merged_node, no_idle_workers, no_latency, one_worker_per_node, shorter, simpler_crashes,
    without_kind,
};
use self::trials::Trials;
use crate::time::Duration;
use crate::workbench::environment::network::mix;
use crate::workbench::world::plan::Plan;

/// Maximum operations and faults of a plan that is tried with other seeds.
const SMALL_MAX: usize = 100;

/// Maximum nodes of a plan in which nodes are merged: as many as a search draws.
const MERGED_NODES_MAX: usize = 5;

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

/// What [`shrink`] may try.
pub struct Options {
    /// Maximum number of seeds for each changed plan. Nodes that use random numbers may fail only with some seeds.
    pub seeds: u64,
    /// Whether the plan has to keep all its nodes.
    pub has_fixed_nodes: bool,
    /// Whether a plan that has passed is not run again. This pays if tests are slow and repeat exactly.
    pub skips_passed: bool,
    /// Whether the times of operations and faults have to stay. In real time, a tighter plan fails less often.
    pub keeps_times: bool,
    /// Smaller plans that probably fail, the smallest first.
    pub hints: Vec<Plan>,
}

/// Reduces a plan that fails and contains operations. `trials` runs the changed plans.
pub fn shrink(plan: Plan, options: Options, trials: &mut dyn Trials) -> Shrunk {
    let Options { seeds, has_fixed_nodes, skips_passed, keeps_times, hints } = options;
    let mut shrinker = Shrinker {
        fixed_nodes: has_fixed_nodes.then_some(plan.settings.nodes),
        plan,
        trials,
        passed: skips_passed.then(BTreeSet::new),
        keeps_times,
        level: LEVELS[0],
        tries: 0,
        reductions: 0,
        is_in_time: true,
    };
    shrinker.keep_first(hints);
    if !keeps_times {
        shrinker.remove_end();
    }
    shrinker.remove_kinds_of_faults();
    shrinker.remove_nodes();

    let levels = levels(seeds);
    let mut index = 0;
    while shrinker.is_in_time
        && let Some(&level) = levels.get(index)
        && (level.seeds == 1 || shrinker.is_worth_other_seeds())
    {
        let is_reduced = shrinker.pass(level);
        index = if is_reduced { 0 } else { index + 1 };
    }
    Shrunk { plan: shrinker.plan, tries: shrinker.tries, is_minimal: shrinker.is_in_time }
}

/// The effort of a pass.
#[derive(Clone, Copy)]
struct Level {
    /// Minimum and maximum number of pieces into which a list is divided.
    pieces_min: usize,
    pieces_max: usize,
    /// Maximum number of seeds for each changed plan.
    seeds: u64,
}

/// Small pieces and many seeds need many runs. They come last, when the plan is small and a run takes little time.
const LEVELS: [Level; 6] = [
    Level { pieces_min: 1, pieces_max: 8, seeds: 1 },
    Level { pieces_min: 16, pieces_max: usize::MAX, seeds: 1 },
    Level { pieces_min: 1, pieces_max: 8, seeds: 3 },
    Level { pieces_min: 1, pieces_max: usize::MAX, seeds: 10 },
    Level { pieces_min: 1, pieces_max: 32, seeds: 30 },
    Level { pieces_min: 1, pieces_max: usize::MAX, seeds: 100 },
];

fn levels(seeds: u64) -> Vec<Level> {
    LEVELS.into_iter().filter(|level| level.seeds <= seeds).collect()
}

/// Returns a simpler plan, or `None` if the change does not apply.
type Change = fn(&Plan) -> Option<Plan>;

/// The state of [`shrink`].
struct Shrinker<'a> {
    /// The smallest plan that is known to fail.
    plan: Plan,
    trials: &'a mut dyn Trials,
    /// The number of nodes, if it must not change.
    fixed_nodes: Option<usize>,
    /// The hashes of the candidates that have passed, if these are skipped. There is at most one for each test.
    passed: Option<BTreeSet<u64>>,
    keeps_times: bool,
    /// The level of the present pass.
    level: Level,
    tries: usize,
    /// How often the plan has changed.
    reductions: usize,
    is_in_time: bool,
}

impl Shrinker<'_> {
    /// Whether the plan is quick to run, but has more than an operation and a fault between two nodes or the fixed nodes.
    fn is_worth_other_seeds(&self) -> bool {
        let size = self.plan.operations.as_ref().map_or(0, Vec::len) + self.fault_count();
        size <= SMALL_MAX && (size > 2 || self.plan.settings.nodes > self.fixed_nodes.unwrap_or(2))
    }

    const fn fault_count(&self) -> usize {
        self.plan.settings.planned_faults.len()
    }

    /// Ends the test after one, two or three quarters of its time, as long as it still fails.
    fn remove_end(&mut self) {
        loop {
            let plan = self.plan.clone();
            let quarter = plan.settings.time_limit.as_micros() / 4;
            let ends = [1, 2, 3].map(|quarters| Duration::from_micros(quarters * quarter));
            let ends = ends.into_iter().filter(|&end| end >= TIME_LIMIT_MIN);
            if self.keep_first(ends.map(|end| ended_at(&plan, end))).is_none() {
                return;
            }
        }
    }

    fn remove_kinds_of_faults(&mut self) {
        let faults = &self.plan.settings.planned_faults;
        let kinds: BTreeSet<_> = faults.iter().map(|fault| fault.action.fault()).collect();
        self.keep_each(&Vec::from_iter(kinds), |plan, &kind| Some(without_kind(plan, kind)));
    }

    fn remove_nodes(&mut self) {
        let nodes: Vec<_> = (0..self.plan.settings.nodes).rev().collect();
        self.keep_each(&nodes, |plan, &node| without_node(plan, node));
    }

    /// Removes one node whose operations another node can run. This takes a test for each pair of nodes.
    fn merge_nodes(&mut self) {
        let nodes = 0..self.plan.settings.nodes;
        if nodes.len() <= MERGED_NODES_MAX {
            let pairs: Vec<_> =
                nodes.clone().rev().flat_map(|node| nodes.clone().map(move |heir| (node, heir))).collect();
            self.keep_first_change(&pairs, |plan, &(node, heir)| merged_node(plan, node, heir));
        }
    }

    /// Tries each reduction. Returns whether the plan has changed.
    fn pass(&mut self, level: Level) -> bool {
        self.level = level;
        let reductions = self.reductions;

        // The other changes need several tests for each fault, so they wait until no piece can be removed.
        self.remove_faults_and_operations();
        if self.reductions > reductions {
            return true;
        }

        self.remove_nodes();
        if self.fault_count() <= level.pieces_max {
            for fault in 0..self.fault_count() {
                self.keep_first(simpler_crashes(&self.plan, fault));
                self.narrow_fault(fault);
            }
        }
        if self.keeps_times {
            self.simplify(&[
                one_worker_per_node,
                no_idle_workers,
                fewer_workers,
                constant_latency,
                no_latency,
            ]);
        } else {
            self.simplify(&[denser, one_worker_per_node, no_idle_workers, fewer_workers]);
            self.simplify(&[constant_latency, no_latency, earlier, shorter, briefer_faults]);
        }
        if self.reductions == reductions {
            self.merge_nodes();
        }

        self.reductions > reductions
    }

    /// Removes halves of the faults and operations before quarters, because a shorter test takes less time to run.
    fn remove_faults_and_operations(&mut self) {
        let mut pieces = self.level.pieces_min;
        while pieces <= self.level.pieces_max {
            let reductions = self.reductions;
            let tried_operations = self.shrink_list(pieces, |plan| plan.operations.as_mut());
            let tried_faults = self.shrink_list(pieces, |plan| Some(&mut plan.settings.planned_faults));
            if !tried_faults && !tried_operations {
                return;
            }

            if self.reductions > reductions && !self.keeps_times {
                self.simplify(&[earlier, shorter]);
            }
            pieces *= 2;
        }
    }

    /// Removes links and nodes from the fault with this index. The fault keeps at least one.
    fn narrow_fault(&mut self, fault: usize) {
        let mut pieces = 2;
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
        let size = length.div_ceil(pieces);
        let ranges: Vec<_> =
            (1..=length).rev().step_by(size).map(|end| end.saturating_sub(size)..end).collect();
        self.keep_each(&ranges, |plan, range| {
            let mut candidate = plan.clone();
            let list = list(&mut candidate)?;
            list.drain(range.clone());
            Some(candidate)
        });
        true
    }

    /// Repeats each of these changes as long as the plan still fails.
    fn simplify(&mut self, mut changes: &[Change]) {
        while let Some(index) = self.keep_first_change(changes, |plan, change| change(plan)) {
            changes = &changes[index..];
        }
    }

    /// Makes the change for each item in turn, and keeps it if the plan still fails.
    fn keep_each<T>(&mut self, mut items: &[T], change: impl Fn(&Plan, &T) -> Option<Plan>) {
        while let Some(index) = self.keep_first_change(items, &change) {
            items = &items[index + 1..];
        }
    }

    /// Keeps the first of these plans that fails. Returns its index.
    fn keep_first(&mut self, plans: impl IntoIterator<Item = Plan>) -> Option<usize> {
        self.keep_first_change(&Vec::from_iter(plans), |_, plan| Some(plan.clone()))
    }

    /// Keeps the first change with which the plan fails, with its own seed or another one. Returns the index of its item.
    fn keep_first_change<T>(
        &mut self,
        items: &[T],
        change: impl Fn(&Plan, &T) -> Option<Plan>,
    ) -> Option<usize> {
        if !self.is_in_time {
            return None;
        }

        let Self { plan, fixed_nodes, level, passed, .. } = self;
        let is_allowed = |plan: &Plan| {
            plan.settings.check().is_ok()
                && plan.settings.planned_faults.iter().all(|fault| has_target(&fault.action))
                && fixed_nodes.is_none_or(|nodes| nodes == plan.settings.nodes)
        };
        let mut item_of_candidate = Vec::new();
        let mut hashes = Vec::new();
        let mut candidates = items
            .iter()
            .enumerate()
            .filter_map(|(index, item)| Some((index, change(plan, item).filter(is_allowed)?)))
            .flat_map(|(index, plan)| (0..level.seeds).map(move |attempt| (index, reseeded(&plan, attempt))))
            .filter_map(|(index, plan)| {
                let hash = passed.as_ref().map(|_| hash_of(&plan));
                if passed.as_ref().zip(hash).is_some_and(|(passed, hash)| passed.contains(&hash)) {
                    return None;
                }
                item_of_candidate.push(index);
                hashes.extend(hash);
                Some(plan)
            });

        let round = self.trials.run(&mut candidates);
        drop(candidates);
        self.tries += round.tries;
        self.is_in_time = !round.is_late;
        if let Some(passed) = &mut self.passed {
            // Later candidates do not count, because they run only with some numbers of threads.
            passed.extend(
                hashes.into_iter().take(round.failed.as_ref().map_or(usize::MAX, |(index, _)| *index)),
            );
        }

        let (candidate, plan) = round.failed?;
        self.plan = plan;
        self.reductions += 1;
        Some(item_of_candidate[candidate])
    }
}

pub(crate) fn hash_of(plan: &Plan) -> u64 {
    let mut text = Vec::new();
    plan.write(&mut text).expect("a vector takes all bytes");
    BuildHasherDefault::<DefaultHasher>::default().hash_one(text)
}

/// Returns the plan with the seed of this attempt. The first attempt has the plan's own seed.
fn reseeded(plan: &Plan, attempt: u64) -> Plan {
    let mut plan = plan.clone();
    if attempt > 0 {
        plan.settings.seed = mix(plan.settings.seed ^ mix(attempt));
        // Many programs seed their generator during the start. But another start is slow, so the second attempt has none.
        if let Some(start_seed) = plan.settings.search.start_seed.as_mut().filter(|_| attempt > 1) {
            *start_seed = mix(*start_seed ^ mix(attempt)) >> u32::BITS;
        }
    }
    plan
}

#[cfg(test)]
mod tests {
    use super::trials::with_threads;
    use super::*;
    use crate::workbench::environment::settings::Settings;
    use crate::workbench::workload::echo::Echo;

    const OPTIONS: Options = Options {
        seeds: 1,
        has_fixed_nodes: true,
        skips_passed: true,
        keeps_times: false,
        hints: Vec::new(),
    };

    fn plan(faults: impl IntoIterator<Item = String>) -> Plan {
        let planned_faults = faults.into_iter().map(|fault| fault.parse().unwrap()).collect();
        let time_limit = Duration::from_secs(24);
        let settings = Settings { nodes: 3, planned_faults, time_limit, ..Settings::default() };
        Plan::new(&Echo, settings, Some(Vec::new()))
    }

    fn actions(plan: &Plan) -> Vec<String> {
        plan.settings.planned_faults.iter().map(|fault| fault.action.to_string()).collect()
    }

    /// Reduces a plan with fixed nodes that fails as long as one of its faults has this text.
    fn shrunk(plan: Plan, needed: &str, jobs: usize) -> Shrunk {
        let still_fails = |plan: &Plan| actions(plan).iter().any(|action| action.contains(needed));
        with_threads(jobs, &still_fails, &|| true, |trials| shrink(plan, OPTIONS, trials))
    }

    #[test]
    fn a_crash_becomes_as_simple_as_the_failure_allows() {
        let crash = plan(["strict-power-loss n1 after 2 writes at 1s for 1s".to_owned()]);
        for (needed, left) in [
            ("n1", "kill n1"),
            ("writes", "kill n1 after 2 writes"),
            ("power", "power-loss n1"),
            ("strict", "strict-power-loss n1"),
        ] {
            assert_eq!(actions(&shrunk(crash.clone(), needed, 1).plan), [left]);
        }
    }

    #[test]
    fn a_node_is_removed_if_another_one_can_run_its_operations() {
        let row = |worker| format!(r#"{{"at": "0s", "worker": {worker}, "f": "echo", "value": {worker}}}"#);
        let rows = [0, 1, 2, 3].map(row).join(",");
        let plan = Plan::from_json(&format!(r#"{{"workload": "echo", "nodes": 4, "operations": [{rows}]}}"#))
            .unwrap();
        let still_fails = |plan: &Plan| {
            let nodes =
                plan.operations.iter().flatten().map(|operation| operation.worker % plan.settings.nodes);
            nodes.clone().count() == 4 && nodes.collect::<BTreeSet<_>>().len() > 1
        };
        let options = Options { seeds: 1, has_fixed_nodes: false, skips_passed: false, ..OPTIONS };
        let shrunk = with_threads(1, &still_fails, &|| true, |trials| shrink(plan, options, trials));
        assert_eq!(shrunk.plan.settings.nodes, 2);
    }

    #[test]
    fn no_plan_runs_twice() {
        let tried = std::sync::Mutex::new(BTreeSet::new());
        let still_fails = |plan: &Plan| {
            assert!(tried.lock().unwrap().insert(format!("{plan:?}")), "{plan:?}");
            actions(plan) == ["pause n0,n1"]
        };
        let pause = plan(["pause n0,n1 at 1s for 1s".to_owned()]);
        let shrunk = with_threads(1, &still_fails, &|| true, |trials| shrink(pause, OPTIONS, trials));
        assert_eq!(shrunk.tries, tried.into_inner().unwrap().len());
    }

    #[test]
    fn many_faults_need_few_tests_and_any_number_of_jobs_gives_the_same_plan() {
        let kinds = ["pause n0,n1", "loss 0.5", "kill n1,n2", "stall n0 5ms"].iter().cycle();
        let many = plan((0..200).zip(kinds).map(|(index, kind)| format!("{kind} at {index}00ms for 50ms")));

        let one = shrunk(many.clone(), "n2", 1);
        assert!(one.is_minimal && one.tries < 40, "{}", one.tries);
        assert_eq!((actions(&one.plan), one.plan.settings.nodes), (vec!["kill n2".to_owned()], 3));
        assert_eq!(format!("{:?}", shrunk(many, "n2", 4).plan), format!("{:?}", one.plan));
    }
}
