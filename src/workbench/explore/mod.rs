//! Runs many tests in virtual time, each with another seed, to find one that fails.
//!
//! The seed also determines the settings that the user did not fix. So the tests include unusual combinations, such
//! as a single node with a high latency and pauses. [`shrink`](self::shrink) reduces a test that failed.

#[doc(hidden)]
pub mod shrink;
mod signature;

use std::collections::BTreeMap;

use fastrand::Rng;

use self::shrink::without_node;
use self::signature::Signature;
use crate::time::{Duration, Instant};
use crate::workbench::checker::Verdict;
use crate::workbench::environment::draw::one_of;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::environment::network::{Distribution, Latency, mix};
use crate::workbench::environment::settings::Settings;
use crate::workbench::text::format::{printable, seconds};
use crate::workbench::verdict::Results;
use crate::workbench::verdict::why::Why;
use crate::workbench::workload::Workload;
use crate::workbench::world::plan::Plan;
use crate::workbench::world::{Failure, World};

/// The tests to run: their fixed settings, and the settings that the seed determines.
#[derive(Clone, Debug)]
pub struct Swarm {
    /// The workload.
    pub workload: &'static dyn Workload,
    /// The fixed settings. The seed replaces the settings that `drawn` selects.
    pub fixed: Settings,
    /// The settings that the seed determines.
    pub drawn: Drawn,
}

/// Selects the settings that the seed determines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "each setting is drawn or not")]
#[non_exhaustive]
pub struct Drawn {
    /// Number of nodes: 1 to 5, most often 3 or 5.
    pub nodes: bool,
    /// Number of clients for each node: 1 to 6.
    pub workers: bool,
    /// Operations per second: 3 to 150. If the time limit is drawn, too, a test has 40 to 600 operations.
    pub rate: bool,
    /// Mean latency, 0 to 100 ms, and its distribution.
    pub latency: bool,
    /// Kinds of faults, of which each test has some. If this list is empty, the kinds are those of the fixed settings.
    pub faults: &'static [Fault],
    /// Whether each test has only some of the kinds of faults in the fixed settings.
    pub subset_of_faults: bool,
    /// The lengths of faults, and the pauses between them.
    pub pace: bool,
    /// Time limit: 1 to 24 seconds.
    pub time_limit: bool,
}

impl Drawn {
    /// All settings except the time limit, and all faults that a correct node without a disk can handle.
    pub const ALL: Self = Self {
        nodes: true,
        workers: true,
        rate: true,
        latency: true,
        faults: &[Fault::Partition, Fault::Pause, Fault::Loss, Fault::Duplicate],
        subset_of_faults: false,
        pace: true,
        time_limit: false,
    };
}

impl Swarm {
    /// Returns the settings for a seed. Each setting has its own random numbers, so a fixed setting does not change the others.
    pub fn settings(&self, seed: u64) -> Settings {
        let mut settings = Settings { seed, has_all_partitions: true, ..self.fixed.clone() };
        let rng_for = |setting: u64| Rng::with_seed(mix(seed ^ mix(setting)));

        if self.drawn.nodes {
            settings.nodes = one_of(&mut rng_for(1), &[1, 2, 3, 3, 3, 3, 4, 5, 5, 5]);
        }
        if self.drawn.workers {
            settings.workers = settings.nodes * one_of(&mut rng_for(2), &[1, 2, 3, 6]);
        }
        if self.drawn.time_limit {
            settings.time_limit = Duration::from_secs(one_of(&mut rng_for(6), &[1, 2, 4, 6, 6, 12, 12, 24]));
        }
        if self.drawn.rate {
            // Each doubling of the rate is equally likely.
            let exponent = rng_for(3).f64();
            settings.rate = Some(if self.drawn.time_limit {
                40.0 * 15f64.powf(exponent) / settings.time_limit.as_secs_f64()
            } else {
                3.0 * 50f64.powf(exponent)
            });
        }
        if self.drawn.latency {
            let mut rng = rng_for(4);
            settings.latency = Latency {
                mean: Duration::from_millis(one_of(&mut rng, &[0, 1, 10, 10, 30, 30, 100])),
                spread: one_of(
                    &mut rng,
                    &[Distribution::Constant, Distribution::Uniform, Distribution::Exponential],
                ),
            };
        }

        let kinds = if self.drawn.subset_of_faults { &self.fixed.faults } else { self.drawn.faults };
        if !kinds.is_empty() {
            settings.faults = some_kinds(kinds, &mut rng_for(5));
            settings.search.varies_faults = true;
            settings.search.varies_pace = self.drawn.pace;
        }
        settings
    }
}

/// Draws at least one of these kinds. A fault can hide the effect of another, so most tests lack most kinds.
fn some_kinds(kinds: &[Fault], rng: &mut Rng) -> Vec<Fault> {
    // The kinds of crashes count as one.
    let (crashes, mut kinds): (Vec<_>, Vec<_>) = kinds.iter().partition(|kind| kind.kills());
    kinds.extend(rng.choice(crashes));

    let chance = one_of(rng, &[0.2, 0.4]);
    // Most bugs of protocols need a partition or a crash. Duplicates and stalls hide no other fault.
    let weight = |kind: Fault| match kind {
        Fault::Partition => 2.2,
        Fault::Duplicate | Fault::Stall => 1.6,
        kind if kind.kills() => 1.6,
        _ => 1.0,
    };
    let some: Vec<Fault> = kinds.iter().copied().filter(|&kind| rng.f64() < chance * weight(kind)).collect();
    if some.is_empty() { vec![one_of(rng, &kinds)] } else { some }
}

/// The result of the test of a seed.
#[derive(Debug)]
#[non_exhaustive]
pub struct Tried {
    /// The seed.
    pub seed: u64,
    /// The settings of the test.
    pub settings: Settings,
    /// The verdict.
    pub verdict: Verdict,
    /// The failure, if the test is invalid.
    pub failure: Option<FoundFailure>,
    /// Duration of the test in virtual time.
    pub simulated: Duration,
    /// Number of operations.
    pub operations: usize,
    /// Number of messages.
    pub messages: u64,
    /// Number of faults of each kind.
    pub faults: BTreeMap<&'static str, usize>,
    /// The texts of [`sometimes!`](crate::sometimes), and whether each condition was ever true.
    pub sometimes: BTreeMap<String, bool>,
}

/// A failed test that can be run again.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FoundFailure {
    /// The plan that repeats the test.
    pub plan: Plan,
    /// The kind of failure. Failures of one kind have the same text.
    pub signature: String,
}

/// Returns smaller plans of a failed test, the smallest first. They have only operations and faults that the explanation names.
pub fn explained(world: &World, results: &Results) -> Vec<Plan> {
    let all = &results.why[..];
    let first = all.get(..1).unwrap_or_default();
    let plans = [
        explained_by(world, first, Scope::Narrow),
        explained_by(world, first, Scope::Wide),
        explained_by(world, all, Scope::Wide),
    ];
    plans.into_iter().flatten().collect()
}

/// The faults and nodes that a plan keeps for the messages that an explanation names.
#[derive(Clone, Copy)]
enum Scope {
    /// The faults that dropped these messages, and the nodes of these messages and of the named operations.
    Narrow,
    /// The faults that were active when these messages were sent, and all nodes.
    Wide,
}

/// Returns the plan of a failed test with only the operations that these reasons name. `None` if they name none.
fn explained_by(world: &World, reasons: &[Why], scope: Scope) -> Option<Plan> {
    let ids: Vec<u64> = reasons.iter().flat_map(|why| &why.messages).copied().collect();
    let messages: Vec<&Entry> =
        world.journal().entries().iter().filter(|entry| ids.contains(&entry.id)).collect();
    let mut plan = Plan::of(world);

    // The plan has the operations of the history in their order, without the final phase.
    let operations = plan.operations.as_mut()?;
    let history = world.history().iter().enumerate();
    let planned = history.filter(|(_, invocation)| !invocation.is_final && !invocation.is_probe);
    let mut is_named = planned.map(|(index, _)| reasons.iter().any(|why| why.operations.contains(&index)));
    operations.retain(|_| is_named.next() == Some(true));
    if operations.is_empty() {
        return None;
    }

    let windows = world.faults().iter().enumerate();
    let mut is_needed = windows.map(|(index, window)| match scope {
        Scope::Narrow => messages.iter().any(|entry| entry.fault == Some(index)),
        Scope::Wide => messages.iter().any(|entry| is_active(window, entry.sent)),
    });
    plan.settings.planned_faults.retain(|_| is_needed.next() == Some(true));

    match scope {
        Scope::Narrow => without_unused_nodes(plan, &messages),
        Scope::Wide => Some(plan),
    }
}

fn is_active(window: &Window, at: Instant) -> bool {
    window.from <= at && window.to.is_none_or(|to| at <= to)
}

/// Removes the nodes that have no operation and none of these messages.
fn without_unused_nodes(mut plan: Plan, messages: &[&Entry]) -> Option<Plan> {
    let Settings { nodes, first_node, .. } = plan.settings;
    let with_operations: Vec<usize> =
        plan.operations.iter().flatten().map(|operation| operation.worker % nodes).collect();

    // Start at the end, because a removal changes the numbers of later nodes.
    for index in (0..nodes).rev() {
        let address = Address::Node(first_node + index);
        let has_message = messages.iter().any(|entry| entry.src == address || entry.dest == address);
        if !has_message && !with_operations.contains(&index) {
            plan = without_node(&plan, index)?;
        }
    }
    Some(plan)
}

/// Runs the test of a seed. `run` drives the world until the test is over.
pub fn try_seed(swarm: &Swarm, seed: u64, run: impl Fn(&mut World)) -> Tried {
    try_settings(swarm.workload, swarm.settings(seed), run)
}

/// Runs the test of these settings.
pub fn try_settings(workload: &'static dyn Workload, settings: Settings, run: impl Fn(&mut World)) -> Tried {
    let (world, results) = run_plan(Plan { workload, settings, operations: None }, run);
    Tried::of(&world, &results)
}

impl Tried {
    /// Summarizes a completed test.
    pub fn of(world: &World, results: &Results) -> Self {
        let mut faults = BTreeMap::new();
        for window in world.faults() {
            *faults.entry(window.fault.name()).or_default() += 1;
        }

        let settings = world.settings().clone();
        Self {
            seed: settings.seed,
            settings,
            verdict: results.verdict,
            failure: signature(results).map(|signature| FoundFailure { plan: Plan::of(world), signature }),
            simulated: world.now() - Instant::START,
            operations: world.history().len(),
            messages: world.journal().clients.sent + world.journal().servers.sent,
            faults,
            sometimes: world.sometimes().clone(),
        }
    }
}

/// Runs a plan. Returns the world at the end of the test, and the results.
///
/// # Panics
/// If the settings are invalid. The settings of a parsed or generated plan are valid.
pub fn run_plan(plan: Plan, run: impl Fn(&mut World)) -> (World, Results) {
    let mut world = World::of_plan(plan).expect("the settings are valid");
    run(&mut world);
    let results = Results::of(&world);
    (world, results)
}

/// Returns the kind of failure of a test, to recognize the same failure in another test. `None` if the test is not invalid.
///
/// The kind is the most important reason for the verdict, such as a kind of protocol error, an unresponsive node, or the
/// first [anomaly](crate::workbench::workload::Finding::anomalies). It has no nodes, times or values. A failed assertion is
/// identified by its text without the state, and a panic by its place in the source code.
pub fn signature(results: &Results) -> Option<String> {
    Signature::new(results).map(|signature| signature.to_string())
}

/// Runs a test twice and returns the first difference, if there is one.
///
/// The runs differ if nodes read the real time, or if they depend on the random order of a `HashMap`.
pub fn difference(swarm: &Swarm, seed: u64, run: impl Fn(&mut World)) -> Option<String> {
    let settings = Settings { journal_size: Settings::default().journal_size, ..swarm.settings(seed) };
    let plan = Plan { workload: swarm.workload, settings, operations: None };
    let [first, second] = [plan.clone(), plan].map(|plan| run_plan(plan, &run).0);

    let pairs = first.journal().entries().iter().zip(second.journal().entries());
    let same = pairs.take_while(|(one, other)| is_same_message(one, other)).count();
    let one = describe_event_after(&first, same);
    let other = describe_event_after(&second, same);
    if one == other {
        return None;
    }
    let [one, other] = [&*one, &*other].map(printable);
    Some(format!("{same} messages are the same, then\n  first run:  {one}\n  second run: {other}"))
}

fn is_same_message(one: &Entry, other: &Entry) -> bool {
    one.sent == other.sent && one.src == other.src && one.dest == other.dest && one.body == other.body
}

/// Describes what followed this many messages: another message, a failure, or the end of the test.
fn describe_event_after(world: &World, messages: usize) -> String {
    if let Some(Entry { sent, src, dest, body, .. }) = world.journal().entries().get(messages) {
        return format!("{src} sent {body} to {dest} at {} s", seconds(*sent - Instant::START));
    }
    match world.failure() {
        Some(Failure { node, at, reason, .. }) => {
            format!("n{node} ended the test at {} s: {reason}", seconds(*at - Instant::START))
        }
        None => format!("the test was completed; sometimes!: {:?}", world.sometimes()),
    }
}
