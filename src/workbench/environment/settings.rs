//! The settings of a test of any workload.

use std::fmt;
use std::ops::Range;

use thiserror::Error;

use super::fault::{Fault, PlannedFault};
use super::journal::{Address, Logging};
use super::limits::Limits;
use super::network::{Latency, mix};
use super::scenario::Scenario;
use crate::time::Duration;
use crate::workbench::checker::models::Model;
use crate::workbench::checker::requirement::Requirements;
use crate::workbench::checker::stats::Availability;

/// The settings of a test. [`check`](Self::check) returns the first invalid setting.
///
/// Later versions can have more fields: end a struct expression with `..Settings::default()`.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Number of nodes: 1 to [`NODES_MAX`](Self::NODES_MAX).
    pub nodes: usize,
    /// Number of the first node: with 1, the nodes are n1, n2 and so on.
    pub first_node: usize,
    /// Names of the nodes in messages. An empty list stands for `n0`, `n1` and so on, which are the names in reports.
    pub node_names: Vec<String>,
    /// Number of concurrent clients: 1 to [`WORKERS_MAX`](Self::WORKERS_MAX).
    pub workers: usize,
    /// Operations per second of all clients together: at most [`RATE_MAX`](Self::RATE_MAX). With 0, only the final
    /// phase has operations. With `None`, each client starts an operation after the response to its last one.
    pub rate: Option<f64>,
    /// Duration of the phase in which operations start: at most [`TIME_MAX`](Self::TIME_MAX).
    pub time_limit: Duration,
    /// One-way latency of messages between nodes: a mean of at most [`TIME_MAX`](Self::TIME_MAX). In virtual time, most
    /// races need one.
    pub latency: Latency,
    /// Kinds of faults with random times and targets.
    pub faults: Vec<Fault>,
    /// Whether partitions can have shapes that Maelstrom does not have: one direction only, or a node between the sides.
    pub has_all_partitions: bool,
    /// Mean time until a fault of `faults` begins, and until it ends: at most [`TIME_MAX`](Self::TIME_MAX), and at
    /// least a millisecond unless `faults` is empty.
    pub fault_interval: Duration,
    /// The settings that a search varies or adds.
    pub search: SearchOptions,
    /// Faults with fixed times and targets.
    pub planned_faults: Vec<PlannedFault>,
    /// Time for the nodes to recover, without faults, before the final operations. The test extends it if the mean latency
    /// is above a third of a second: with a latency of 2 s, the recovery is six times as long.
    pub recovery: Duration,
    /// The topology that a workload suggests to the nodes.
    pub topology: Topology,
    /// How many operations have to succeed.
    pub availability: Availability,
    /// Number of keys in use at a time: 1 to 1,000,000; `None` is the default of the workload.
    pub key_count: Option<usize>,
    /// Maximum micro-operations of a transaction: 1 to 1,000.
    pub max_txn_length: usize,
    /// Maximum writes to a key before a new key replaces it: at least 1.
    pub max_writes_per_key: usize,
    /// Options of transactions.
    pub transactions: TxnOptions,
    /// What the tested object holds before the first operation.
    pub initial: InitialState,
    /// Seed of the random number generators.
    pub seed: u64,
    /// Maximum messages in the journal. Later messages are only counted. Explanations need the journal.
    pub journal_size: usize,
    /// Which messages are logged.
    pub logging: Logging,
    /// Limits of the test.
    pub limits: Limits,
}

/// Five nodes with a client each, five operations a second for ten seconds, [`Latency::LOCAL`] and no faults.
impl Default for Settings {
    fn default() -> Self {
        Self {
            nodes: 5,
            first_node: 0,
            node_names: Vec::new(),
            workers: 5,
            rate: Some(5.0),
            time_limit: Duration::from_secs(10),
            latency: Latency::LOCAL,
            faults: Vec::new(),
            has_all_partitions: false,
            fault_interval: Duration::from_secs(10),
            search: SearchOptions::default(),
            planned_faults: Vec::new(),
            recovery: Duration::from_secs(10),
            topology: Topology::Grid,
            availability: Availability::None,
            key_count: None,
            max_txn_length: 4,
            max_writes_per_key: 16,
            transactions: TxnOptions::default(),
            initial: InitialState::default(),
            seed: 0,
            journal_size: 200_000,
            logging: Logging { sent: false, received: false },
            limits: Limits::DEFAULT,
        }
    }
}

/// Options of transactions. Later versions can have more fields: end a struct expression with
/// `..TxnOptions::default()`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnOptions {
    /// The required consistency models. Anomalies that these models allow are reported, but do not change the verdict.
    pub models: Vec<Model>,
    /// If `true`, the maximum writes of each key are random, up to 256 by Zipf's law, instead of `max_writes_per_key`.
    pub zipf_writes: bool,
}

/// Strict serializability, as in Maelstrom.
impl Default for TxnOptions {
    fn default() -> Self {
        Self { models: vec![Model::StrictSerializable], zipf_writes: false }
    }
}

/// The settings that a search varies or adds. By default, all are off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
#[non_exhaustive]
pub struct SearchOptions {
    /// Random faults vary in strength, and half of them aim at the node that sends most. Clients avoid dead nodes.
    pub varies_faults: bool,
    /// Each kind of random fault has its own lengths and pauses, in place of `fault_interval`.
    pub varies_pace: bool,
    /// Half of the random kills fall between two writes. This needs a program in virtual time.
    pub kills_between_writes: bool,
    /// Each node has to serve requests again after the faults.
    pub requires_progress: bool,
    /// Messages from one node to another arrive in order and at most once, as over TCP. Faults can still drop them.
    pub orders_links: bool,
    /// The seed of all that a program in virtual time sees before its first input: random bytes, its ids and the date.
    ///
    /// Tests with one start seed can share the starts of their nodes. With `None`, `init` arrives during the start.
    /// With a seed, each node runs until it waits before `init` is sent, and Go's monitor thread runs less often during stalls.
    pub start_seed: Option<u64>,
    /// Time from the last response to `init` until the first request: at most [`Settings::TIME_MAX`].
    ///
    /// A fault that is planned within the pause begins at its end. It ends at its planned time, or keeps its duration if that
    /// time is in the pause too.
    pub pause_after_init: Duration,
    /// Each node starts at a random time within this span, so that the timers of the nodes do not fire together.
    pub(crate) start_spread: Duration,
    /// If the seed is a multiple of this number, the first random partition lasts nearly until the time limit.
    pub(crate) long_partition_step: Option<u64>,
    /// Some node has to accept a write at the end of the test.
    pub(crate) requires_write: bool,
    pub(crate) separation: Separation,
    /// Replaces the default of [`Settings::init_timeout`].
    pub(crate) init_timeout: Option<Duration>,
    pub(crate) scenario: &'static Scenario,
    pub(crate) time_scale: TimeScale,
    /// Random stalls of threads are no longer than on a machine with a usual load.
    pub(crate) has_short_stalls: bool,
    /// Some generated operations wait for another message to their node. A plan needs only their times.
    pub(crate) joins_messages: bool,
    /// The clients of `lin-kv` only read and write.
    pub(crate) omits_cas: bool,
    /// `lin-kv` sends no `cas` for a missing key. A plan that does not list its operations keeps them that way.
    pub(crate) omits_missing_keys: bool,
    /// `lin-kv` writes unique values and some keys only once, and reads all written keys at the end.
    pub(crate) keeps_evidence: bool,
    /// Sockets have at most the mean of [`Latency::LOCAL`] until the operations begin, as servers set up their cluster.
    pub(crate) has_quick_set_up: bool,
    /// What the history of a valid test has to show.
    pub(crate) requirements: Requirements,
    /// Whether the test belongs to a task, so that no node may refer its clients to a leader that the workload lacks.
    pub(crate) is_of_task: bool,
}

impl SearchOptions {
    /// Whether a search in virtual time has drawn the test. It is false if the rate is 0.
    ///
    /// Stored plans state that only with `requires_progress`.
    pub(crate) const fn is_drawn_in_virtual_time(&self) -> bool {
        self.requires_progress
    }
}

/// A factor for the times of a search, for nodes with slow timers.
///
/// It stretches tests, faults, the pauses between them, and the time that the nodes get to recover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeScale(pub(crate) u32);

impl TimeScale {
    pub(crate) const MAX: u32 = 100;

    pub(crate) fn millis(self, millis: u64) -> Duration {
        Duration::from_millis(millis) * self.0
    }
}

impl Default for TimeScale {
    fn default() -> Self {
        Self(1)
    }
}

/// How far the addresses of nodes are separate. All but `Shared` need a program in virtual time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Separation {
    /// The nodes share all loopback addresses, as the processes of one machine do.
    #[default]
    Shared,
    /// `--isolate`: each node is a host with its own address, and reaches no other program.
    Isolate,
    /// `--hosts`: as `--isolate`, and the localhost of a node never leads to another node.
    Hosts,
}

impl Separation {
    /// Returns the stricter one of two flags, or of two fields of a plan.
    pub(crate) const fn of(isolate: bool, hosts: bool) -> Self {
        match (isolate, hosts) {
            (_, true) => Self::Hosts,
            (true, false) => Self::Isolate,
            (false, false) => Self::Shared,
        }
    }

    /// Whether each node is a host with its own address.
    pub(crate) const fn has_hosts(self) -> bool {
        !matches!(self, Self::Shared)
    }
}

/// What the tested object holds before the first operation. Checks of recorded histories need it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct InitialState {
    /// The value of each register. With `None`, a register does not exist until it is written.
    pub register: Option<i64>,
    /// The sum of all balances of a bank. With `None`, the first read of a recorded history gives it.
    pub total: Option<i64>,
    /// The number of accounts of a bank. With `None`, the first read of a recorded history gives it.
    pub accounts: Option<usize>,
}

/// An invalid setting.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{setting}: expected {expected}, found {found}")]
#[non_exhaustive]
pub struct InvalidSetting {
    /// The field of [`Settings`].
    pub setting: &'static str,
    /// The valid values of the setting.
    pub expected: String,
    /// The value that was found.
    pub found: String,
}

impl Settings {
    /// Changes the seed. A test with another seed has its own start.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) const fn set_seed(&mut self, seed: u64) {
        if seed != self.seed {
            self.seed = seed;
            self.search.start_seed = None;
        }
    }

    /// Whether the test can have a fault of a kind that matches.
    pub(crate) fn has_fault(&self, matches: impl Fn(Fault) -> bool) -> bool {
        let planned = self.planned_faults.iter().map(|planned| planned.action.fault());
        self.faults.iter().copied().chain(planned).any(matches)
    }

    /// Whether the rate keeps the clients from starting operations. It does not apply to a list of planned operations.
    pub(crate) fn has_idle_clients(&self, has_planned_operations: bool) -> bool {
        !has_planned_operations && self.rate == Some(0.0)
    }

    /// About the time that Maelstrom leaves between `init_ok` and the first request.
    pub(crate) const PAUSE_AFTER_INIT: Duration = Duration::from_millis(10);

    /// Time for the response to each `init`. The default is that of Maelstrom.
    pub(crate) fn init_timeout(&self) -> Duration {
        self.search.init_timeout.unwrap_or(Duration::from_secs(10))
    }

    /// Time after which a node starts.
    pub(crate) fn start_delay(&self, node: usize) -> Duration {
        let random = mix(mix(self.seed) ^ node as u64);
        Duration::from_micros(random.checked_rem(self.search.start_spread.as_micros()).unwrap_or(0))
    }

    /// Maximum nodes of a test.
    pub const NODES_MAX: usize = 1_000;

    /// Maximum concurrent clients.
    pub const WORKERS_MAX: usize = 100_000;

    /// Maximum operations per second: one per microsecond.
    pub const RATE_MAX: f64 = 1e6;

    /// Maximum time of a test: a day.
    pub const TIME_MAX: Duration = Duration::from_secs(86_400);

    /// Extends a time if the mean latency is above a third of a second, so that ten seconds are enough for a chain of
    /// 30 messages. A value needs 24 messages to pass through 25 nodes in a line.
    pub(crate) fn stretched(&self, span: Duration) -> Duration {
        const THIRD_OF_A_SECOND: u64 = 1_000_000 / 3;
        let mean = self.latency.mean.as_micros().max(THIRD_OF_A_SECOND);
        let stretched = u128::from(span.as_micros()) * u128::from(mean) / u128::from(THIRD_OF_A_SECOND);
        Duration::from_micros(u64::try_from(stretched).unwrap_or(u64::MAX))
    }

    /// Returns the first kind of fault that the test has and that matches.
    pub(crate) fn find_fault(&self, matches: impl Fn(Fault) -> bool) -> Option<Fault> {
        Fault::EVERY.iter().copied().find(|&kind| matches(kind) && self.has_fault(|fault| fault == kind))
    }

    /// Whether the links of the test can have this kind of fault.
    pub(crate) const fn allows(&self, fault: Fault) -> bool {
        !(self.search.orders_links && matches!(fault, Fault::Duplicate | Fault::Reorder))
    }

    /// The numbers of the nodes.
    pub const fn node_numbers(&self) -> Range<usize> {
        self.first_node..self.first_node + self.nodes
    }

    /// The name of a node in messages.
    pub fn node_name(&self, number: usize) -> String {
        let given = number.checked_sub(self.first_node).and_then(|index| self.node_names.get(index));
        given.cloned().unwrap_or_else(|| Address::Node(number).to_string())
    }

    /// Checks the settings.
    ///
    /// # Errors
    /// The first invalid setting.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        require_count("nodes", self.nodes, Self::NODES_MAX)?;
        require(self.first_node <= Self::NODES_MAX, "first_node", "0 to 1000", self.first_node)?;
        self.check_names()?;

        require_count("workers", self.workers, Self::WORKERS_MAX)?;
        if let Some(rate) = self.rate {
            let max = Self::RATE_MAX;
            require((0.0..=max).contains(&rate), "rate", format_args!("0 to {max}"), rate)?;
        }
        require_duration("time_limit", self.time_limit, Duration::ZERO)?;
        require_duration("latency.mean", self.latency.mean, Duration::ZERO)?;
        require_duration("pause_after_init", self.search.pause_after_init, Duration::ZERO)?;
        require_duration("start_spread", self.search.start_spread, Duration::ZERO)?;
        require_duration("init_timeout", self.init_timeout(), Duration::from_millis(1))?;
        self.check_faults()?;
        if let Some(fault) = self.find_fault(|kind| !self.allows(kind)) {
            require(false, "faults", "no duplicate and no reorder on ordered links", fault.name())?;
        }

        if let Topology::Tree(children) = self.topology {
            require_count("topology", children, usize::MAX)?;
        }
        if let Availability::AtLeast(fraction) = self.availability {
            let is_valid = (0.0..=1.0).contains(&fraction);
            require(is_valid, "availability", "a fraction from 0 to 1", fraction)?;
        }

        if let Some(keys) = self.key_count {
            require_count("key_count", keys, 1_000_000)?;
        }
        require_count("max_txn_length", self.max_txn_length, 1_000)?;
        require_count("max_writes_per_key", self.max_writes_per_key, usize::MAX)
    }

    fn check_names(&self) -> Result<(), InvalidSetting> {
        let names = &self.node_names;
        let is_complete = names.is_empty() || names.len() == self.nodes;
        require(is_complete, "node_names", format_args!("{} names", self.nodes), names.len())?;

        for (index, name) in names.iter().enumerate() {
            let is_reserved = matches!(Address::parse(name), Some(Address::Client(_) | Address::Service(_)));
            let is_valid = !name.is_empty() && !is_reserved && !names[..index].contains(name);
            let expected = "different names, none of them a client's or a service's";
            require(is_valid, "node_names", expected, format_args!("{name:?}"))?;
        }
        Ok(())
    }

    fn check_faults(&self) -> Result<(), InvalidSetting> {
        let interval_min = if self.faults.is_empty() { Duration::ZERO } else { Duration::from_millis(1) };
        require_duration("fault_interval", self.fault_interval, interval_min)?;

        let nodes = self.node_numbers();
        for fault in &self.planned_faults {
            if let Some(node) = fault.node_outside(&nodes) {
                return Err(InvalidSetting {
                    setting: "planned_faults",
                    expected: format!("nodes from n{} to n{}", nodes.start, nodes.end - 1),
                    found: format!("n{node} in {fault}"),
                });
            }
        }
        Ok(())
    }
}

/// Requires a number from 1 to `max`.
fn require_count(setting: &'static str, found: usize, max: usize) -> Result<(), InvalidSetting> {
    require((1..=max).contains(&found), setting, format_args!("1 to {max}"), found)
}

/// Requires a duration from `min` to [`Settings::TIME_MAX`].
fn require_duration(setting: &'static str, found: Duration, min: Duration) -> Result<(), InvalidSetting> {
    let max = Settings::TIME_MAX;
    require(
        (min..=max).contains(&found),
        setting,
        format_args!("{min:?} to {max:?}"),
        format_args!("{found:?}"),
    )
}

fn require(
    is_valid: bool,
    setting: &'static str,
    expected: impl fmt::Display,
    found: impl fmt::Display,
) -> Result<(), InvalidSetting> {
    if is_valid {
        return Ok(());
    }
    Err(InvalidSetting { setting, expected: expected.to_string(), found: found.to_string() })
}

/// The neighbours that a broadcast test suggests to the nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Topology {
    /// A grid. Each row has about the square root of the number of nodes.
    #[default]
    Grid,
    /// A line.
    Line,
    /// Every node is a neighbour of every other node.
    Total,
    /// A tree with this many children per node, at least one.
    Tree(usize),
}

/// The name on the command line: `grid`, `tree3`.
impl fmt::Display for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Grid => f.write_str("grid"),
            Self::Line => f.write_str("line"),
            Self::Total => f.write_str("total"),
            Self::Tree(children) => write!(f, "tree{children}"),
        }
    }
}

impl Topology {
    /// The neighbours of a node in a cluster of this size.
    pub fn neighbours(self, node: usize, nodes: usize) -> Vec<usize> {
        let grid_width = (1..=nodes).find(|width| width * width >= nodes).unwrap_or(1);
        (0..nodes)
            .filter(|&other| other != node && self.is_linked(node.min(other), node.max(other), grid_width))
            .collect()
    }

    /// Whether two nodes are neighbours. `lower` is less than `higher`.
    const fn is_linked(self, lower: usize, higher: usize, grid_width: usize) -> bool {
        match self {
            Self::Grid => {
                let is_below = higher == lower + grid_width;
                let is_next_in_row = higher == lower + 1 && !higher.is_multiple_of(grid_width);
                is_below || is_next_in_row
            }
            Self::Line => higher == lower + 1,
            Self::Total => true,
            Self::Tree(children) => (higher - 1) / children == lower,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_settings_are_refused() {
        assert_eq!(Settings::default().check(), Ok(()));
        let planned_faults = vec!["kill n5 at 1s".parse().unwrap()];
        let availability = Availability::AtLeast(1.5);
        let default = Settings::default;
        for (settings, expected) in [
            (Settings { nodes: 0, ..default() }, "nodes: expected 1 to 1000, found 0"),
            (Settings { nodes: 1001, ..default() }, "nodes: expected 1 to 1000, found 1001"),
            (Settings { workers: 0, ..default() }, "workers: expected 1 to 100000, found 0"),
            (Settings { rate: Some(-1.0), ..default() }, "rate: expected 0 to 1000000, found -1"),
            (Settings { rate: Some(f64::NAN), ..default() }, "rate: expected 0 to 1000000, found NaN"),
            (Settings { time_limit: Duration::MAX, ..default() }, "time_limit: expected "),
            (
                Settings { fault_interval: Duration::ZERO, faults: vec![Fault::Loss], ..default() },
                "fault_interval: ",
            ),
            (
                Settings { planned_faults, ..default() },
                "planned_faults: expected nodes from n0 to n4, found n5 in kill n5 at 1s",
            ),
            (Settings { topology: Topology::Tree(0), ..default() }, "topology: expected 1 to "),
            (
                Settings { availability, ..default() },
                "availability: expected a fraction from 0 to 1, found 1.5",
            ),
        ] {
            let error = settings.check().unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn neighbours_match_the_topology() {
        for (topology, expected) in [
            (Topology::Line, [vec![1], vec![0, 2], vec![1, 3], vec![2, 4], vec![3]]),
            // Rows of three: 0 1 2, then 3 4.
            (Topology::Grid, [vec![1, 3], vec![0, 2, 4], vec![1], vec![0, 4], vec![1, 3]]),
            (Topology::Tree(2), [vec![1, 2], vec![0, 3, 4], vec![0], vec![1], vec![1]]),
        ] {
            assert_eq!([0, 1, 2, 3, 4].map(|node| topology.neighbours(node, 5)), expected);
        }
        assert_eq!([0, 1, 2].map(|node| Topology::Total.neighbours(node, 3)), [[1, 2], [0, 2], [0, 1]]);
        assert!(Topology::Line.neighbours(0, 1).is_empty());
    }
}
