//! The figures of a benchmark. The names of the fields are those of `--json`.
//!
//! # Notes about the driver
//!
//! The driver *was the limit* if it used over 90 % of a core, or over 10 % and more than each node. It is often that busy in
//! an open loop, so there the throughput must also be below 90 % of the rate, or below 99 % if requests were late. At any
//! throughput, it was the limit if it used over 90 % of a core and more than each node, and sent most requests over 1 ms late.
//!
//! The machine *was busy* if over 1 % of the requests of an open loop were over 1 ms late, although the node could accept
//! them and the driver was not the limit.

use std::collections::BTreeMap;

use hdrhistogram::Histogram;
use serde::Serialize;

use super::measurement::{Measurement, Round, TypeMeasurement};
use super::settings::{Candidate, Load};
use super::usage::is_in_memory;

#[derive(Serialize)]
pub(crate) struct ProgramFigures {
    pub program: String,
    /// The messages per second of one core: one divided by the lowest CPU time per message of a load.
    pub capacity_per_second: Option<f64>,
    pub peak_memory_bytes: Option<u64>,
    pub stderr_lines_per_request: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignored_options: Option<String>,
    pub disk: Disk,
    /// Whether the program is in the folder of Cargo's debug builds.
    pub debug_build: bool,
    pub loads: Vec<LoadFigures>,
    pub flamegraph: Option<Flamegraph>,
}

/// Whether the figures include writes to the disk.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Disk {
    NoFolder,
    /// The nodes have left their data folders empty.
    Unused,
    /// The data folders are on a file system in memory.
    InMemory,
    Included,
}

#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent notes")]
pub(crate) struct LoadFigures {
    #[serde(flatten)]
    pub load: Load,
    pub responses: u64,
    pub errors: u64,
    pub unfinished: u64,
    /// The measured time of all rounds.
    pub time_ms: f64,
    pub types: Vec<TypeFigures>,
    pub messages_per_second: Spread,
    pub cpu_us_per_message: Option<Spread>,
    pub driver_cpu_us_per_message: Spread,
    pub latency_us: Percentiles,
    /// Whether an open loop's throughput is below nine tenths of its rate.
    pub below_rate: bool,
    /// Whether the node could have better figures with a faster driver.
    pub driver_limited: bool,
    /// Whether requests were late although the driver was fast enough. The usual cause is a lack of idle cores.
    pub machine_busy: bool,
    /// Whether the driver held requests back, because the pending ones competed for one key of a service.
    pub throttled: bool,
    /// `None` for a single node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterFigures>,
    #[cfg(feature = "cli")]
    #[serde(skip)]
    pub rounds: Vec<Round>,
    /// The CPU time per message in one further round that is longer, in microseconds.
    #[serde(skip)]
    pub long_round_cpu_us: Option<f64>,
    #[cfg(feature = "cli")]
    #[serde(skip)]
    pub latency_nanos: Histogram<u64>,
}

/// The responses to one type of request under one load.
#[derive(Serialize)]
pub(crate) struct TypeFigures {
    #[serde(rename = "type")]
    pub kind: &'static str,
    pub responses: u64,
    /// The number of errors with each code.
    pub errors: BTreeMap<i64, u64>,
    pub latency_us: Percentiles,
}

/// The work of a cluster for each operation of any client.
///
/// The figures are means over the rounds. Each round can have another leader, whose work a median would hide.
#[derive(Serialize)]
pub(crate) struct ClusterFigures {
    /// Messages between nodes.
    pub messages_per_operation: f64,
    pub nodes: Vec<NodeFigures>,
    /// The longest time after the load until the cluster was quiet, or was stopped.
    pub quiet_after_us: f64,
    /// Whether the cluster was stopped before it was quiet.
    pub backlog: bool,
}

#[derive(Serialize)]
pub(crate) struct NodeFigures {
    pub node: String,
    /// The messages that the node sent to other nodes.
    pub messages_per_operation: f64,
    pub cpu_us_per_operation: Option<f64>,
}

/// The result of profiling one program.
#[derive(Default, Serialize)]
pub(crate) struct Flamegraph {
    /// The name of the picture in the folder of the report. `None` without samples.
    pub file: Option<String>,
    /// The name of the file with its folded stacks.
    pub folded_file: Option<String>,
    /// For a program of `--against`: the name of the picture that compares the first program with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub differential_file: Option<String>,
    pub samples: usize,
    /// What the picture lacks, and the remedies.
    pub notes: Vec<String>,
    pub owners: Owners,
    /// The functions with the most samples of their own, from the highest down.
    pub hottest: Vec<Function>,
    /// For a program of `--against`: the functions for which the first program clearly needs more or less CPU time.
    pub changed: Vec<Function>,
}

/// The samples in each kind of code. The standard library counts for its caller.
#[derive(Clone, Copy, Default, Serialize)]
pub(crate) struct Owners {
    pub program: usize,
    pub library: usize,
    pub kernel: usize,
}

#[derive(Serialize)]
pub(crate) struct Function {
    pub name: String,
    /// Its share of the program's CPU time, or the change of its time as a share of that.
    pub percent: f64,
}

/// A figure over all rounds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Spread {
    pub min: f64,
    pub median: f64,
    pub max: f64,
}

#[derive(Clone, Copy, Serialize)]
pub(crate) struct Percentiles {
    pub p50: f64,
    pub p90: f64,
    pub p99: f64,
    pub p999: f64,
    pub max: f64,
    /// The number of latencies.
    #[serde(skip)]
    count: u64,
}

impl Disk {
    /// `has_written` is whether a node has written a file in its data folder.
    pub(super) fn of(candidate: &Candidate, has_written: bool) -> Self {
        match (has_written, candidate.has_disk) {
            (true, _) if is_in_memory(&candidate.program.data) => Self::InMemory,
            (true, _) => Self::Included,
            (false, true) => Self::Unused,
            (false, false) => Self::NoFolder,
        }
    }
}

impl TypeFigures {
    fn new(TypeMeasurement { kind, errors, latency_nanos }: &TypeMeasurement) -> Self {
        Self {
            kind,
            responses: latency_nanos.len(),
            errors: errors.clone(),
            latency_us: Percentiles::new(latency_nanos),
        }
    }
}

impl ProgramFigures {
    #[expect(clippy::cast_precision_loss, reason = "counts are below 2^53")]
    pub(super) fn new(program: &str, measurements: &[Measurement]) -> Self {
        let loads: Vec<_> = measurements.iter().map(LoadFigures::new).collect();
        let cpu_us = loads.iter().filter_map(|load| load.cpu_us_per_message).map(|cpu| cpu.median);
        let responses: u64 = loads.iter().map(|load| load.responses).sum();
        let stderr_lines: u64 = measurements.iter().map(|measurement| measurement.stderr_lines).sum();
        Self {
            program: program.to_owned(),
            capacity_per_second: cpu_us.filter(|&us| us > 0.0).min_by(f64::total_cmp).map(|us| 1e6 / us),
            peak_memory_bytes: measurements.iter().filter_map(|measurement| measurement.peak_bytes).max(),
            stderr_lines_per_request: stderr_lines as f64 / responses as f64,
            ignored_options: measurements.iter().find_map(|measurement| measurement.ignored_options.clone()),
            disk: Disk::NoFolder,
            debug_build: false,
            loads,
            flamegraph: None,
        }
    }

    /// The word for a request of a client with its response. In a cluster, nodes also send messages to each other.
    pub(super) fn unit(&self) -> &'static str {
        if self.loads.iter().any(|figures| figures.cluster.is_some()) { "operation" } else { "message" }
    }

    pub(super) fn responses(&self) -> u64 {
        self.loads.iter().map(|figures| figures.responses).sum()
    }
}

impl LoadFigures {
    fn new(measurement: &Measurement) -> Self {
        let Measurement { load, unfinished, late, blocked, .. } = *measurement;
        let mut types: Vec<_> = measurement.types.iter().map(TypeFigures::new).collect();
        types.sort_by_key(|figures| figures.kind);
        let rounds = || measurement.rounds.iter();
        let responses = rounds().map(|round| round.responses).sum();
        let throughput = Spread::new(rounds().map(Round::throughput).collect());
        let node_cpu = rounds().map(Round::cpu_micros);
        let driver_cpu = rounds().map(|round| round.micros_per_response(round.driver_cpu));

        let below_rate = load.rate().is_some_and(|rate| throughput.median < 0.9 * rate);
        let mostly =
            |holds: fn(&Round) -> bool| 2 * rounds().filter(|round| holds(round)).count() >= rounds().len();
        let is_busy = mostly(is_driver_busy);
        // An open loop spins, so the driver is often busy. Late requests matter once they can change p99.
        let is_too_slow = is_busy && (below_rate || load.rate().is_none());
        let keeps_rate = load.rate().is_some_and(|rate| throughput.median >= 0.99 * rate);
        let is_late = load.rate().is_some() && 100 * late > responses + unfinished;
        // A node also stops reading if its output is read too slowly, so a saturated driver causes blocked requests too.
        let is_overloaded = mostly(is_driver_saturated) && 2 * (late + blocked) > responses;

        Self {
            load,
            responses,
            errors: types.iter().flat_map(|figures| figures.errors.values()).sum(),
            unfinished,
            time_ms: rounds().map(|round| round.elapsed.as_secs_f64() * 1e3).sum(),
            types,
            messages_per_second: throughput,
            cpu_us_per_message: node_cpu.collect::<Option<_>>().map(Spread::new),
            driver_cpu_us_per_message: Spread::new(driver_cpu.collect()),
            latency_us: Percentiles::new(&measurement.latency_nanos),
            below_rate,
            driver_limited: is_too_slow || is_late || is_overloaded,
            machine_busy: is_late && !is_overloaded && (keeps_rate || !is_busy),
            throttled: measurement.is_throttled,
            cluster: ClusterFigures::new(measurement),
            #[cfg(feature = "cli")]
            rounds: measurement.rounds.clone(),
            long_round_cpu_us: None,
            #[cfg(feature = "cli")]
            latency_nanos: measurement.latency_nanos.clone(),
        }
    }

    pub(super) fn has_backlog(&self) -> bool {
        self.cluster.as_ref().is_some_and(|cluster| cluster.backlog)
    }
}

impl ClusterFigures {
    fn new(measurement: &Measurement) -> Option<Self> {
        let rounds = || measurement.rounds.iter();
        #[expect(clippy::cast_precision_loss, reason = "there are few rounds")]
        let mean = |values: Vec<f64>| values.iter().sum::<f64>() / values.len() as f64;
        let node = |node: usize| {
            let cpu = rounds().map(|round| Some(round.micros_per_response(*round.node_cpu.get(node)?)));
            NodeFigures {
                node: format!("n{node}"),
                messages_per_operation: mean(
                    rounds().map(|round| round.per_response(round.sent[node])).collect(),
                ),
                cpu_us_per_operation: cpu.collect::<Option<_>>().map(mean),
            }
        };

        let node_count = measurement.rounds[0].sent.len();
        (node_count > 0).then(|| Self {
            messages_per_operation: mean(
                rounds().map(|round| round.per_response(round.sent.iter().sum())).collect(),
            ),
            nodes: (0..node_count).map(node).collect(),
            quiet_after_us: measurement.quiet_after.as_secs_f64() * 1e6,
            backlog: measurement.has_backlog,
        })
    }
}

/// Whether the driver used a whole core, or a part of a shared core and more than each node.
fn is_driver_busy(round: &Round) -> bool {
    uses_whole_core(round) || (round.is_driver_slowest() == Some(true) && round.driver_utilisation() > 0.1)
}

/// Whether the driver used a whole core, and each node less.
fn is_driver_saturated(round: &Round) -> bool {
    uses_whole_core(round) && round.is_driver_slowest() != Some(false)
}

fn uses_whole_core(round: &Round) -> bool {
    round.driver_utilisation() > 0.9
}

impl Spread {
    fn new(mut values: Vec<f64>) -> Self {
        values.sort_by(f64::total_cmp);
        let last = values.len() - 1;
        let median = f64::midpoint(values[last / 2], values[last.div_ceil(2)]);
        Self { min: values[0], median, max: values[last] }
    }
}

impl Percentiles {
    #[expect(clippy::cast_precision_loss, reason = "latencies are below 2^53 nanoseconds")]
    fn new(nanos: &Histogram<u64>) -> Self {
        let micros = |quantile| nanos.value_at_quantile(quantile) as f64 / 1e3;
        let [p50, p90, p99, p999, max] = [0.5, 0.9, 0.99, 0.999, 1.0].map(micros);
        Self { p50, p90, p99, p999, max, count: nanos.len() }
    }

    /// Returns p50, p90, p99, p99.9 and the maximum. A percentile needs enough latencies for one of them to be above it.
    pub(super) fn measured(self) -> [Option<f64>; 5] {
        [(self.p50, 2), (self.p90, 10), (self.p99, 100), (self.p999, 1000), (self.max, 1)]
            .map(|(micros, count_min)| (self.count >= count_min).then_some(micros))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// One second with 1,000 responses.
    fn measurement(load: Load, node_millis: u64, driver_millis: u64, late: u64) -> Measurement {
        let round = Round {
            responses: 1000,
            elapsed: Duration::from_secs(1),
            node_cpu: vec![Duration::from_millis(node_millis)],
            driver_cpu: Duration::from_millis(driver_millis),
            ..Round::default()
        };
        Measurement { rounds: vec![round], late, ..Measurement::new(load) }
    }

    fn is_limited(load: Load, node_millis: u64, driver_millis: u64, late: u64) -> bool {
        LoadFigures::new(&measurement(load, node_millis, driver_millis, late)).driver_limited
    }

    #[test]
    fn late_requests_mean_a_busy_machine_unless_the_driver_is_too_slow() {
        for (rate, late, is_busy) in [(1000.0, 10, false), (1000.0, 11, true), (1050.0, 500, false)] {
            let figures = LoadFigures::new(&measurement(Load::Open { rate }, 100, 1000, late));
            assert_eq!(figures.machine_busy, is_busy, "{rate} {late}");
        }

        let idle_driver = measurement(Load::Open { rate: 1050.0 }, 100, 50, 500);
        assert!(LoadFigures::new(&idle_driver).machine_busy);
    }

    #[test]
    fn the_capacity_comes_from_the_lowest_cpu_time_that_was_measured() {
        let capacity = |millis: &[u64]| {
            let loads: Vec<_> = millis.iter().map(|&node| measurement(Load::Flood, node, 0, 0)).collect();
            ProgramFigures::new("node", &loads).capacity_per_second
        };
        assert_eq!(capacity(&[500, 250, 0]), Some(4000.0));
        assert_eq!(capacity(&[0]), None);
    }

    #[test]
    fn a_busy_driver_limits_a_flood() {
        assert!(is_limited(Load::Flood, 2000, 950, 0));
        assert!(is_limited(Load::Flood, 400, 600, 0));
        assert!(!is_limited(Load::Flood, 1000, 600, 0));
        assert!(!is_limited(Load::Flood, 1, 2, 0));
    }

    #[test]
    fn the_router_is_compared_with_the_busiest_node() {
        for (busiest_millis, is_limit) in [(500, true), (700, false)] {
            let mut measurement = measurement(Load::Flood, busiest_millis, 600, 0);
            measurement.rounds[0].node_cpu.push(Duration::from_millis(400));
            assert_eq!(LoadFigures::new(&measurement).driver_limited, is_limit);
        }
    }

    #[test]
    fn a_driver_limits_an_open_loop_only_if_it_misses_the_schedule() {
        assert!(!is_limited(Load::Open { rate: 1000.0 }, 100, 1000, 10));
        assert!(is_limited(Load::Open { rate: 1000.0 }, 100, 100, 11));
        assert!(is_limited(Load::Open { rate: 2000.0 }, 100, 1000, 0));
        assert!(!is_limited(Load::Open { rate: 2000.0 }, 1000, 100, 0));
    }

    #[test]
    fn a_saturated_driver_is_the_limit_if_most_requests_are_late_for_any_reason() {
        for (driver_millis, late, blocked, is_limit) in
            [(1000, 0, 501, true), (1000, 300, 201, true), (1000, 0, 500, false), (800, 0, 1000, false)]
        {
            let load = Load::Open { rate: 1005.0 };
            let figures =
                LoadFigures::new(&Measurement { blocked, ..measurement(load, 100, driver_millis, late) });
            assert_eq!((figures.driver_limited, figures.machine_busy), (is_limit, false), "{late} {blocked}");
        }
    }

    #[test]
    fn blocked_requests_do_not_make_the_driver_the_limit_if_the_node_uses_more_cpu_time() {
        let measurement = measurement(Load::Open { rate: 1050.0 }, 1000, 950, 0);
        assert!(!LoadFigures::new(&Measurement { blocked: 1000, ..measurement }).driver_limited);
    }

    #[test]
    fn the_median_of_an_even_count_is_between_the_middle_values() {
        assert_eq!(Spread::new(vec![9.0, 1.0, 4.0, 2.0]), Spread { min: 1.0, median: 3.0, max: 9.0 });
    }
}
