//! Decides whether a flood continues in [bursts](super::burst).

use std::time::Duration;

use super::pacer::WINDOW_MAX;

/// The time between two decisions.
const PERIOD: Duration = Duration::from_millis(50);

/// A node with a slower response gets no bursts, because it would be idle while a burst waits for that response.
pub(super) const LATENCY_MAX: Duration = Duration::from_millis(20);

/// Watches a flood without bursts.
pub(super) struct Probe {
    start: Times,
    responses: u32,
    period: Period,
    /// Set when bursts should start: the responses that the driver handles in a second of its CPU time.
    pub(super) driver_rate: Option<f64>,
}

/// The clocks of CPU time at one moment.
#[derive(Clone, Copy, Default)]
pub(super) struct Times {
    pub driver: Duration,
    /// The CPU time of the node, or the real time if the system cannot measure it.
    pub node: Duration,
}

/// The responses since the last decision.
struct Period {
    end: Duration,
    responses: usize,
    latency_max: Duration,
}

impl Probe {
    pub(super) fn new(start: Times, now: Duration) -> Self {
        Self { start, responses: 0, period: Period::new(now), driver_rate: None }
    }

    pub(super) fn on_response(&mut self, latency: Duration) {
        self.responses = self.responses.saturating_add(1);
        self.period.responses += 1;
        self.period.latency_max = self.period.latency_max.max(latency);
    }

    /// Returns `true` once, when bursts should start. `waited` is the latency of the oldest pending request so far.
    pub(super) fn starts_bursts(
        &mut self,
        now: Duration,
        waited: Duration,
        read_times: impl FnOnce() -> Times,
    ) -> bool {
        self.period.latency_max = self.period.latency_max.max(waited);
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

impl Period {
    fn new(start: Duration) -> Self {
        Self { end: start + PERIOD, responses: 0, latency_max: Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the decision at the end of a period in which the driver took a second.
    fn decide(probe: &mut Probe, responses: usize, latency: Duration, node_millis: u64) -> bool {
        for index in 0..responses {
            probe.on_response(if index == 0 { latency } else { Duration::ZERO });
        }
        let times = || Times { driver: Duration::from_secs(1), node: Duration::from_millis(node_millis) };
        assert!(!probe.starts_bursts(
            probe.period.end.saturating_sub(Duration::from_nanos(1)),
            Duration::ZERO,
            times
        ));
        probe.starts_bursts(probe.period.end, Duration::ZERO, times)
    }

    #[test]
    fn bursts_need_many_fast_responses_and_a_driver_with_over_half_of_the_nodes_time() {
        for (responses, latency, node_millis, rate) in [
            (WINDOW_MAX, LATENCY_MAX, 1999, Some(8192.0)),
            (WINDOW_MAX - 1, LATENCY_MAX, 1999, None),
            (WINDOW_MAX, LATENCY_MAX + Duration::from_nanos(1), 1999, None),
            (WINDOW_MAX, LATENCY_MAX, 2000, None),
        ] {
            let mut probe = Probe::new(Times::default(), Duration::ZERO);
            assert_eq!(decide(&mut probe, responses, latency, node_millis), rate.is_some());
            assert_eq!(probe.driver_rate, rate);
        }
    }

    #[test]
    fn a_request_that_is_still_pending_counts_as_a_slow_response() {
        let mut probe = Probe::new(Times::default(), Duration::ZERO);
        assert!(!probe.starts_bursts(Duration::ZERO, 2 * LATENCY_MAX, Times::default));
        assert!(!decide(&mut probe, WINDOW_MAX, Duration::ZERO, 1));
    }

    #[test]
    fn a_slow_response_counts_only_in_its_period() {
        let mut probe = Probe::new(Times::default(), Duration::ZERO);
        let decisions = [PERIOD, Duration::ZERO, Duration::ZERO]
            .map(|latency| decide(&mut probe, WINDOW_MAX, latency, 1));
        assert_eq!(decisions, [false, true, false]);
    }
}
