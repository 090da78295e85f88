//! The counters of one load.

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
    /// Responses that are errors which the workload allows.
    pub errors: u64,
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
    /// If a flood is sent in bursts: the responses per second that the driver can handle without them.
    pub rate_without_bursts: Option<f64>,
    pub peak_bytes: Option<u64>,
    pub latency_nanos: Histogram<u64>,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Round {
    pub responses: u64,
    pub elapsed: Duration,
    pub node_cpu: Option<Duration>,
    pub driver_cpu: Duration,
}

impl Measurement {
    pub(super) fn new(load: Load) -> Self {
        Self {
            load,
            rounds: Vec::new(),
            current: Round::default(),
            errors: 0,
            unfinished: 0,
            late: 0,
            blocked: 0,
            is_throttled: false,
            stderr_lines: 0,
            rate_without_bursts: None,
            peak_bytes: None,
            latency_nanos: Histogram::new_with_max(LATENCY_NANOS_MAX, 3).expect("the bounds are valid"),
        }
    }

    pub(super) fn record_response(&mut self, response: Response) {
        self.current.responses += 1;
        self.errors += u64::from(response.error.is_some());
        self.record_latency(response.latency, 1);
    }

    /// Records requests without a response. The percentiles would be too low without the time that they have waited.
    pub(super) fn record_unfinished(&mut self, waited: Duration, count: u64) {
        self.unfinished += count;
        self.record_latency(waited, count);
    }

    pub(super) fn finish_round(&mut self) {
        self.rounds.push(std::mem::take(&mut self.current));
    }

    fn record_latency(&mut self, latency: Duration, count: u64) {
        let nanos = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
        self.latency_nanos.saturating_record_n(nanos, count);
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts are below 2^53")]
impl Round {
    /// Returns the responses per second.
    pub(super) fn throughput(&self) -> f64 {
        self.responses as f64 / self.elapsed.as_secs_f64()
    }

    /// Returns the part of one core that the driver has used.
    pub(super) fn driver_utilisation(&self) -> f64 {
        self.driver_cpu.div_duration_f64(self.elapsed)
    }

    pub(super) fn micros_per_response(&self, time: Duration) -> f64 {
        time.as_secs_f64() * 1e6 / self.responses as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_latency_above_the_limit_is_recorded_as_the_limit() {
        let mut measurement = Measurement::new(Load::Flood);
        measurement.record_unfinished(Duration::MAX, 1);
        let histogram = measurement.latency_nanos;
        assert!(histogram.equivalent(histogram.max(), LATENCY_NANOS_MAX));
    }
}
