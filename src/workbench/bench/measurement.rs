//! The counters of one load.

use std::collections::BTreeMap;
use std::ops::AddAssign;
use std::ptr;
use std::time::Duration;

use hdrhistogram::Histogram;

use super::clients::Response;
use super::settings::Load;

/// Longer latencies are recorded as this value, which is two days.
const LATENCY_NANOS_MAX: u64 = 2 * 86_400 * 1_000_000_000;

/// What was measured for one program under one load, in all rounds.
pub(super) struct Measurement {
    pub load: Load,
    /// The finished rounds.
    pub rounds: Vec<Round>,
    /// The round that is running.
    pub current: Round,
    /// The responses of all rounds, by the type of their request.
    pub types: Vec<TypeMeasurement>,
    /// Requests that were still queued when an overloaded node was stopped.
    pub unfinished: u64,
    /// Requests that the driver sent late, although the node had room for them.
    pub late: u64,
    /// Requests that the driver sent late, because the inbox was full or too many were pending.
    pub blocked: u64,
    /// Whether a due request has waited because others competed for one key of a service.
    pub is_throttled: bool,
    /// Lines that the node wrote to stderr.
    pub stderr_lines: u64,
    /// A node's line about options that it does not read.
    pub ignored_options: Option<String>,
    /// If a flood is sent in bursts: the responses per second that the driver can handle without them.
    pub rate_without_bursts: Option<f64>,
    pub peak_bytes: Option<u64>,
    /// The longest time after a load until the cluster was quiet.
    pub quiet_after: Duration,
    /// Whether a cluster was stopped before it was quiet.
    pub has_backlog: bool,
    /// The latencies of the finished rounds.
    pub latency_nanos: Histogram<u64>,
    pub current_latency_nanos: Histogram<u64>,
}

pub(super) struct TypeMeasurement {
    pub kind: &'static str,
    /// The number of allowed errors with each code.
    pub errors: BTreeMap<i64, u64>,
    pub latency_nanos: Histogram<u64>,
}

#[derive(Clone, Default)]
pub(crate) struct Round {
    pub responses: u64,
    pub elapsed: Duration,
    /// The time after `elapsed` until a cluster was quiet.
    pub waited: Duration,
    /// The CPU time of each node. Empty if the system cannot measure it.
    pub node_cpu: Vec<Duration>,
    pub driver_cpu: Duration,
    /// For each node of a cluster, its messages to other nodes. Empty for a single node.
    pub sent: Vec<u64>,
    pub median_latency: Duration,
}

impl Measurement {
    pub(super) fn new(load: Load) -> Self {
        Self {
            load,
            rounds: Vec::new(),
            current: Round::default(),
            types: Vec::new(),
            unfinished: 0,
            late: 0,
            blocked: 0,
            is_throttled: false,
            stderr_lines: 0,
            ignored_options: None,
            rate_without_bursts: None,
            peak_bytes: None,
            quiet_after: Duration::ZERO,
            has_backlog: false,
            latency_nanos: histogram(),
            current_latency_nanos: histogram(),
        }
    }

    pub(super) fn record_response(&mut self, response: Response) {
        self.current.responses += 1;
        self.record_latency(response.latency, 1);

        // Each type has one `Rpc`, so its address finds it.
        let index =
            self.types.iter().position(|known| ptr::eq(known.kind, response.kind)).unwrap_or_else(|| {
                self.types.push(TypeMeasurement {
                    kind: response.kind,
                    errors: BTreeMap::new(),
                    latency_nanos: histogram(),
                });
                self.types.len() - 1
            });
        self.types[index].latency_nanos.saturating_record(nanos(response.latency));
        if let Some(code) = response.error {
            *self.types[index].errors.entry(code.0).or_default() += 1;
        }
    }

    /// Records requests without a response. The percentiles would be too low without the time that they have waited.
    pub(super) fn record_unfinished(&mut self, waited: Duration, count: u64) {
        self.unfinished += count;
        self.record_latency(waited, count);
    }

    pub(super) fn finish_round(&mut self) {
        self.current.median_latency = Duration::from_nanos(self.current_latency_nanos.value_at_quantile(0.5));
        self.latency_nanos += &self.current_latency_nanos;
        self.current_latency_nanos.reset();
        self.rounds.push(std::mem::take(&mut self.current));
    }

    fn record_latency(&mut self, latency: Duration, count: u64) {
        self.current_latency_nanos.saturating_record_n(nanos(latency), count);
    }
}

fn histogram() -> Histogram<u64> {
    Histogram::new_with_max(LATENCY_NANOS_MAX, 3).expect("the bounds are valid")
}

fn nanos(latency: Duration) -> u64 {
    u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX)
}

#[expect(clippy::cast_precision_loss, reason = "counts are below 2^53")]
impl Round {
    /// Returns the responses per second.
    pub(super) fn throughput(&self) -> f64 {
        self.responses as f64 / (self.elapsed + self.waited).as_secs_f64()
    }

    /// Returns the part of one core that the driver has used.
    pub(super) fn driver_utilisation(&self) -> f64 {
        self.driver_cpu.div_duration_f64(self.elapsed)
    }

    pub(super) fn micros_per_response(&self, time: Duration) -> f64 {
        time.as_secs_f64() * 1e6 / self.responses as f64
    }

    pub(super) fn per_response(&self, count: u64) -> f64 {
        count as f64 / self.responses as f64
    }

    /// Returns the microseconds of CPU time of all nodes for one response.
    pub(super) fn cpu_micros(&self) -> Option<f64> {
        (!self.node_cpu.is_empty()).then(|| self.micros_per_response(self.node_cpu.iter().sum()))
    }

    /// Whether the driver used more CPU time than each node.
    pub(super) fn is_driver_slowest(&self) -> Option<bool> {
        self.node_cpu.iter().max().map(|&busiest| self.driver_cpu > busiest)
    }
}

/// Adds a figure of each node to its total. The totals are empty at first.
pub(super) fn add_each<T: AddAssign + Copy + Default>(
    totals: &mut Vec<T>,
    figures: impl ExactSizeIterator<Item = T>,
) {
    totals.resize(totals.len().max(figures.len()), T::default());
    for (total, figure) in totals.iter_mut().zip(figures) {
        *total += figure;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_latency_above_the_limit_is_recorded_as_the_limit() {
        let mut measurement = Measurement::new(Load::Flood);
        measurement.record_unfinished(Duration::MAX, 1);
        measurement.finish_round();
        let histogram = measurement.latency_nanos;
        assert!(histogram.equivalent(histogram.max(), LATENCY_NANOS_MAX));
    }
}
