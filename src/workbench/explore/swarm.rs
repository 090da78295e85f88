//! Draws the settings of each seed.

use fastrand::Rng;

use super::rotation::Behaviour;
use crate::time::Duration;
use crate::workbench::environment::draw::one_of;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::network::{Distribution, Latency, mix};
use crate::workbench::environment::scenario::Scenario;
use crate::workbench::environment::scenario::table::MIXED;
use crate::workbench::environment::settings::Settings;
use crate::workbench::workload::Workload;

/// Without a pause, a request can arrive before a node has loaded its state.
const PAUSES_AFTER_INIT: [Duration; 3] =
    [Duration::ZERO, Duration::from_micros(500), Settings::PAUSE_AFTER_INIT];

/// One of this many tests has short stalls, which are slow to run. Each test for races between threads has them.
const STALLS_ONE_IN: u8 = 4;

/// One in this many seeds lets requests wait for other messages. The others keep their purely random times.
const JOINS_ONE_IN: u8 = 3;

/// One of this many tests that can have long logs has them. The others find the bugs of several logs.
const LONG_LOGS_ONE_IN: u8 = 3;

/// Maximum messages of a long log.
const LONG_LOG: usize = 500;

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
    /// Operations per second: 3 to 150. If the time limit is drawn, too, a test has 2 to 600 operations.
    pub rate: bool,
    /// Mean latency, [local](Latency::LOCAL) to 100 ms, and its distribution.
    pub latency: bool,
    /// Kinds of faults, of which each test has some. If this list is empty, the kinds are those of the fixed settings.
    pub faults: &'static [Fault],
    /// Whether each test has only some of the kinds of faults in the fixed settings.
    pub subset_of_faults: bool,
    /// The lengths of faults, and the pauses between them.
    pub pace: bool,
    /// Time limit: 1 to 24 seconds.
    pub time_limit: bool,
    /// The pause between the responses to `init` and the first request: 0 to 10 ms.
    pub pause_after_init: bool,
    /// Whether some tests have hundreds of writes to one key.
    pub(crate) long_logs: bool,
    /// Whether the stalls of the fixed settings are short, and add to the other faults of a test.
    pub(crate) short_stalls: bool,
    /// Whether some seeds let requests reach their node together with other messages.
    pub(crate) joins: bool,
    /// Whether a drawn latency of sockets begins with the operations.
    pub(crate) quick_set_up: bool,
    /// Selects the scenarios.
    pub(crate) behaviour: Behaviour,
}

#[cfg(feature = "internals")]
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
        pause_after_init: true,
        long_logs: false,
        short_stalls: false,
        quick_set_up: false,
        joins: false,
        behaviour: Behaviour::UNKNOWN,
    };
}

impl Swarm {
    /// Returns the settings for a seed. Each setting has its own random numbers, so a fixed setting does not change the others.
    pub fn settings(&self, seed: u64) -> Settings {
        let mut settings = Settings { seed, has_all_partitions: true, ..self.fixed.clone() };
        let rng_for = |setting: u64| Rng::with_seed(mix(seed ^ mix(setting)));

        settings.faults.retain(|&kind| !(self.drawn.short_stalls && kind == Fault::Stall));
        let kinds =
            &if self.drawn.subset_of_faults { settings.faults.clone() } else { self.drawn.faults.to_vec() };
        let scenario = self.scenario(seed, kinds);

        if self.drawn.nodes {
            settings.nodes = one_of(&mut rng_for(1), scenario.nodes);
        }
        if self.drawn.workers {
            settings.workers = settings.nodes * one_of(&mut rng_for(2), scenario.clients_per_node);
        }
        if self.drawn.time_limit {
            settings.time_limit =
                Duration::from_secs(one_of(&mut rng_for(6), scenario.seconds)) * settings.search.time_scale.0;
        }
        if self.drawn.rate {
            // Each doubling of the rate is equally likely.
            let exponent = rng_for(3).f64();
            settings.rate = Some(if self.drawn.time_limit {
                let (min, max) = scenario.operations.clone().into_inner();
                min * (max / min).powf(exponent) / settings.time_limit.as_secs_f64()
            } else {
                3.0 * 50f64.powf(exponent)
            });
        }
        // With a low fixed rate, a scenario can have more clients than operations. Each gets only its first, such as an `assign`.
        let operations = settings.rate.unwrap_or(f64::INFINITY) * settings.time_limit.as_secs_f64();
        let has_idle_clients =
            u32::try_from(settings.workers).is_ok_and(|workers| f64::from(workers) > operations);
        if self.drawn.workers && !self.drawn.rate && *scenario != MIXED && has_idle_clients {
            settings.workers = settings.nodes;
        }
        if self.drawn.latency {
            settings.latency = draw_latency(scenario.latencies, &mut rng_for(4));
            settings.search.has_quick_set_up = self.drawn.quick_set_up && settings.latency != Latency::LOCAL;
        }
        if self.drawn.pause_after_init {
            settings.search.pause_after_init = one_of(&mut rng_for(8), &PAUSES_AFTER_INIT);
        }

        if self.drawn.joins && rng_for(11).u8(..JOINS_ONE_IN) == 0 {
            settings.search.joins_messages = true;
        }

        settings.search.scenario = scenario;
        if !kinds.is_empty() {
            settings.faults = scenario.kinds(kinds, &mut rng_for(5));
            settings.search.varies_faults = true;
            settings.search.varies_pace = self.drawn.pace;
        }
        if self.drawn.short_stalls && (scenario.always_stalls || rng_for(9).u8(..STALLS_ONE_IN) == 0) {
            settings.faults.push(Fault::Stall);
            settings.search.has_short_stalls = true;
            settings.search.varies_pace = self.drawn.pace;
        }
        if self.drawn.long_logs && scenario.allows_long_logs {
            self.draw_long_logs(&mut settings, &mut rng_for(10));
        }
        settings
    }

    /// Lets some tests send all messages to one or two logs.
    ///
    /// The usual solution makes a call for each polled message, so these tests need a short latency.
    fn draw_long_logs(&self, settings: &mut Settings, rng: &mut Rng) {
        let may_be_local = self.drawn.latency || settings.latency.mean <= Latency::LOCAL.mean;
        if !may_be_local || rng.u8(..LONG_LOGS_ONE_IN) > 0 {
            return;
        }
        settings.max_writes_per_key = LONG_LOG;
        settings.key_count.get_or_insert(rng.usize(1..=2));
        if self.drawn.latency {
            settings.latency = Latency::LOCAL;
        }
    }

    /// Draws a scenario whose settings the seed determines.
    fn scenario(&self, seed: u64, kinds: &[Fault]) -> &'static Scenario {
        let Drawn { rate, pace, time_limit, behaviour, .. } = self.drawn;
        if !pace {
            return &MIXED;
        }
        match behaviour.scenario(seed, self.workload.may_need_a_leader()).limited_to(kinds) {
            scenario if scenario.needs_drawn_operations && !(rate && time_limit) => &MIXED,
            // Two nodes have no bridge.
            scenario if scenario.has_bridge() && !self.drawn.nodes && self.fixed.nodes < 3 => &MIXED,
            scenario => scenario,
        }
    }
}

fn draw_latency(means: &[u64], rng: &mut Rng) -> Latency {
    let spreads = [Distribution::Constant, Distribution::Uniform, Distribution::Exponential];
    match one_of(rng, means) {
        0 => Latency::LOCAL,
        millis => Latency { mean: Duration::from_millis(millis), spread: one_of(rng, &spreads) },
    }
}
