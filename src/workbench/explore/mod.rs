//! Runs many tests in virtual time, each with another seed, to find one that fails.
//!
//! The seed also determines the settings that the user did not fix. So the tests include unusual combinations, such
//! as a single node with a high latency and pauses. [`shrink`](self::shrink) reduces a test that failed.

#[doc(hidden)]
pub mod shrink;

use std::collections::BTreeMap;

use fastrand::Rng;

use self::shrink::without_node;
use crate::time::{Duration, Instant};
use crate::workbench::checker::Verdict;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::environment::network::{Distribution, Latency, mix};
use crate::workbench::environment::settings::Settings;
use crate::workbench::text::format::seconds;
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
    /// Number of nodes: 1 to 5.
    pub nodes: bool,
    /// Number of clients for each node: 1 to 3.
    pub workers: bool,
    /// Operations per second: 1 to 100.
    pub rate: bool,
    /// Mean latency, 0 to 100 ms, and its distribution.
    pub latency: bool,
    /// Kinds of faults. Each kind occurs in half of the tests, with a random interval.
    pub faults: &'static [Fault],
}

impl Drawn {
    /// All settings, and all faults that a correct node without a disk can handle.
    pub const ALL: Self = Self {
        nodes: true,
        workers: true,
        rate: true,
        latency: true,
        faults: &[Fault::Partition, Fault::Pause, Fault::Loss, Fault::Duplicate],
    };
}

impl Swarm {
    /// Returns the settings for a seed. Each setting has its own random numbers, so a fixed setting does not change the others.
    pub fn settings(&self, seed: u64) -> Settings {
        let mut settings = Settings { seed, has_all_partitions: true, ..self.fixed.clone() };
        let die = |number: u64| Rng::with_seed(mix(seed ^ mix(number)));
        if self.drawn.nodes {
            settings.nodes = die(1).usize(1..=5);
        }
        if self.drawn.workers {
            settings.workers = settings.nodes * die(2).usize(1..=3);
        }
        if self.drawn.rate {
            // A rate from 1 to 10 is as likely as a rate from 10 to 100.
            settings.rate = Some(10f64.powf(2.0 * die(3).f64()));
        }
        if self.drawn.latency {
            let mut rng = die(4);
            let means = [0, 1, 10, 30, 100];
            let spreads = [Distribution::Constant, Distribution::Uniform, Distribution::Exponential];
            settings.latency = Latency {
                mean: Duration::from_millis(means[rng.usize(0..means.len())]),
                spread: spreads[rng.usize(0..spreads.len())],
            };
        }
        if !self.drawn.faults.is_empty() {
            let mut rng = die(5);
            settings.faults = self.drawn.faults.iter().copied().filter(|_| rng.bool()).collect();
            settings.fault_interval = Duration::from_millis(rng.u64(300..3_000));
        }
        settings
    }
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
    /// The kind of failure: see [`signature`].
    pub signature: String,
}

/// Returns smaller plans of a failed test, the smallest first. They have only operations and faults that the explanation names.
pub fn explained(world: &World, results: &Results) -> Vec<Plan> {
    let plan = |(reasons, is_narrow)| explained_by(world, &results.why[..reasons], is_narrow);
    let all = results.why.len();
    [(all.min(1), true), (all.min(1), false), (all, false)].into_iter().filter_map(plan).collect()
}

/// Returns the plan of a failed test with only the operations that these reasons name, and the faults that were active when the
/// named messages were sent. A narrow plan has only the faults that dropped these messages, and only the nodes of these
/// operations and messages. `None` if the reasons name no operation.
fn explained_by(world: &World, reasons: &[Why], is_narrow: bool) -> Option<Plan> {
    let is_named = |place| reasons.iter().any(|why| why.operations.contains(&place));
    let messages: Vec<_> = reasons.iter().flat_map(|why| &why.messages).collect();
    let entries: Vec<_> =
        world.journal().entries().iter().filter(|entry| messages.contains(&&entry.id)).collect();
    let mut plan = Plan::of(world);
    let mut places =
        (0..).zip(world.history()).filter(|(_, of)| !of.is_final && !of.is_probe).map(|(place, _)| place);
    plan.operations.iter_mut().for_each(|all| all.retain(|_| places.next().is_some_and(is_named)));
    let mut windows = world.faults().iter().enumerate();
    plan.settings.planned_faults.retain(|_| {
        let Some((place, Window { from, to, .. })) = windows.next() else { return false };
        entries.iter().any(|entry| {
            let is_active = *from <= entry.sent && to.is_none_or(|to| entry.sent <= to);
            if is_narrow { entry.fault == Some(place) } else { is_active }
        })
    });
    let operations = plan.operations.as_ref().filter(|operations| !operations.is_empty())?;
    let Settings { nodes, first_node, .. } = plan.settings;
    let asked: Vec<_> = operations.iter().map(|operation| operation.worker % nodes).collect();
    for place in (0..nodes).rev().filter(|place| is_narrow && !asked.contains(place)) {
        let address = Address::Node(first_node + place);
        if !entries.iter().any(|entry| [entry.src, entry.dest].contains(&address)) {
            plan = without_node(&plan, place)?;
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
/// The kind is the first words of the explanation, without numbers. If a node ended the test or violated the protocol, the
/// kind is the reason up to the first semicolon. The state of a failed assertion comes after the semicolon.
pub fn signature(results: &Results) -> Option<String> {
    const WORDS: usize = 4;
    const WORDS_OF_REASON: usize = 30;
    if results.verdict != Verdict::Invalid {
        return None;
    }
    let (sentence, words) = match results.failure.as_ref().or(results.breaches.first()) {
        Some(failure) => {
            let reason = failure.reason.split_once("; ").map_or(&*failure.reason, |(reason, _)| reason);
            (reason.to_owned(), WORDS_OF_REASON)
        }
        None => (results.explain().into_iter().next().unwrap_or_default(), WORDS),
    };
    let plain: String = sentence.chars().filter(|c| !c.is_ascii_digit()).collect();
    Some(plain.split_whitespace().take(words).collect::<Vec<_>>().join(" "))
}

/// Runs a test twice and returns the first difference, if there is one.
///
/// The runs differ if nodes read the real time, or if they depend on the random order of a `HashMap`.
pub fn difference(swarm: &Swarm, seed: u64, run: impl Fn(&mut World)) -> Option<String> {
    let settings = Settings { journal_size: Settings::default().journal_size, ..swarm.settings(seed) };
    let plan = Plan { workload: swarm.workload, settings, operations: None };
    let [first, second] = [plan.clone(), plan].map(|plan| run_plan(plan, &run).0);
    let is_same = |(one, other): &(&Entry, &Entry)| {
        (one.sent, one.src, one.dest, &one.body) == (other.sent, other.src, other.dest, &other.body)
    };
    let entries = first.journal().entries().iter().zip(second.journal().entries());
    let same = entries.take_while(is_same).count();
    let next = |world: &World| match (world.journal().entries().get(same), world.failure()) {
        (Some(Entry { sent, src, dest, body, .. }), _) => {
            format!("{src} sent {body} to {dest} at {} s", seconds(*sent - Instant::START))
        }
        (None, Some(Failure { node, at, reason, .. })) => {
            format!("n{node} ended the test at {} s: {reason}", seconds(*at - Instant::START))
        }
        (None, None) => format!("the test was completed; sometimes!: {:?}", world.sometimes()),
    };
    let (one, other) = (next(&first), next(&second));
    let text = format!("{same} messages are the same, then\n  first run:  {one}\n  second run: {other}");
    (one != other).then_some(text)
}
