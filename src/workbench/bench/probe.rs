//! Decides whether a flood continues in [bursts](super::burst).

use std::time::Duration;

use rustix::process::Pid;

use super::pacer::WINDOW_MAX;
use super::usage::{Usage, driver_cpu};

/// The time between two decisions.
const PERIOD: Duration = Duration::from_millis(50);

/// A node with a slower response gets no bursts, because it would be idle while a burst waits for that response.
const LATENCY_MAX: Duration = Duration::from_millis(20);

/// Watches a flood without bursts.
pub(super) struct Probe<'a> {
    pids: &'a [Pid],
    start: Times,
    responses: u32,
    period: Period,
    /// Set when bursts should start: the responses that the driver handles in a second of its CPU time.
    pub(super) driver_rate: Option<f64>,
}

#[derive(Clone, Copy)]
struct Times {
    driver: Duration,
    /// The CPU time of the node, or the real time if the system cannot measure it.
    node: Duration,
}

/// The responses since the last decision.
struct Period {
    end: Duration,
    responses: usize,
    latency_max: Duration,
}

impl<'a> Probe<'a> {
    pub(super) fn new(pids: &'a [Pid], now: Duration) -> Self {
        Self {
            pids,
            start: Times::read(pids, now),
            responses: 0,
            period: Period::new(now),
            driver_rate: None,
        }
    }

    pub(super) fn on_response(&mut self, latency: Duration) {
        self.responses = self.responses.saturating_add(1);
        self.period.responses += 1;
        self.period.latency_max = self.period.latency_max.max(latency);
    }

    /// Returns `true` once, when bursts should start.
    pub(super) fn starts_bursts(&mut self, now: Duration) -> bool {
        let pids = self.pids;
        self.decide(now, || Times::read(pids, now))
    }

    fn decide(&mut self, now: Duration, read_times: impl FnOnce() -> Times) -> bool {
        if now < self.period.end || self.driver_rate.is_some() {
            return false;
        }
        let period = std::mem::replace(&mut self.period, Period::new(now));
        if period.responses < WINDOW_MAX || period.latency_max > LATENCY_MAX {
            return false;
        }

        let times = read_times();
        let driver = times.driver.saturating_sub(self.start.driver);
        let is_significant = 2 * driver > times.node.saturating_sub(self.start.node);
        self.driver_rate = is_significant.then(|| f64::from(self.responses) / driver.as_secs_f64());
        is_significant
    }
}

impl Times {
    fn read(pids: &[Pid], now: Duration) -> Self {
        let node = Usage::of_processes(pids.iter().copied()).map_or(now, |usage| usage.cpu);
        Self { driver: driver_cpu(), node }
    }
}

impl Period {
    fn new(start: Duration) -> Self {
        Self { end: start + PERIOD, responses: 0, latency_max: Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the decision at the end of a period in which the driver took a second.
    fn decide(probe: &mut Probe<'_>, responses: usize, latency: Duration, node_millis: u64) -> bool {
        for index in 0..responses {
            probe.on_response(if index == 0 { latency } else { Duration::ZERO });
        }
        let Times { driver, node } = probe.start;
        let times = || Times {
            driver: driver + Duration::from_secs(1),
            node: node + Duration::from_millis(node_millis),
        };
        assert!(!probe.decide(probe.period.end.saturating_sub(Duration::from_nanos(1)), times));
        probe.decide(probe.period.end, times)
    }

    #[test]
    fn bursts_need_many_fast_responses_and_a_driver_with_over_half_of_the_nodes_time() {
        for (responses, latency, node_millis, rate) in [
            (WINDOW_MAX, LATENCY_MAX, 1999, Some(8192.0)),
            (WINDOW_MAX - 1, LATENCY_MAX, 1999, None),
            (WINDOW_MAX, LATENCY_MAX + Duration::from_nanos(1), 1999, None),
            (WINDOW_MAX, LATENCY_MAX, 2000, None),
        ] {
            let mut probe = Probe::new(&[], Duration::ZERO);
            assert_eq!(decide(&mut probe, responses, latency, node_millis), rate.is_some());
            assert_eq!(probe.driver_rate, rate);
        }
    }

    #[test]
    fn a_slow_response_counts_only_in_its_period() {
        let mut probe = Probe::new(&[], Duration::ZERO);
        let decisions = [PERIOD, Duration::ZERO, Duration::ZERO]
            .map(|latency| decide(&mut probe, WINDOW_MAX, latency, 1));
        assert_eq!(decisions, [false, true, false]);
    }
}
