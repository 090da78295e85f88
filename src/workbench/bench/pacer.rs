//! Decides when requests are due.

use std::ops::Range;
use std::time::Duration;

use super::settings::Load;

/// Maximum pending requests of a flood. Short requests and their responses then fill both pipes.
pub(super) const WINDOW_MAX: usize = 8192;

/// Time that the requests of a flood may wait in queues.
const QUEUE_TIME: Duration = Duration::from_millis(100);

/// The schedule of one load on one process. It has at least one request, unless its limit is 0.
pub(super) struct Pacer {
    load: Load,
    span: Range<Duration>,
    sent: u64,
    requests_max: u64,
    window: Window,
}

/// When the next request is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Due {
    /// At this time, which can be in the past.
    At(Duration),
    AfterResponse,
    Never,
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    reason = "counts and nanoseconds are positive and below 2^53"
)]
impl Pacer {
    pub(super) fn new(load: Load, span: Range<Duration>, mut requests_max: u64) -> Self {
        if let Load::Open { rate } = load {
            let seconds = span.end.saturating_sub(span.start).as_secs_f64();
            let scheduled = (rate * seconds).round() as u64;
            requests_max = scheduled.clamp(1, requests_max);
        }
        Self { load, span, sent: 0, requests_max, window: Window::new() }
    }

    pub(super) const fn sent(&self) -> u64 {
        self.sent
    }

    #[inline]
    pub(super) fn next_due(&self, now: Duration, pending: usize) -> Due {
        if self.sent == self.requests_max {
            return Due::Never;
        }
        let pending_max = match self.load {
            Load::Open { rate } => return Due::At(self.scheduled_time(self.sent, rate)),
            Load::Closed { concurrency } => concurrency,
            Load::Flood => self.window.size(),
        };

        if now >= self.span.end && self.sent > 0 {
            Due::Never
        } else if pending < pending_max {
            Due::At(now)
        } else {
            Due::AfterResponse
        }
    }

    pub(super) const fn on_request(&mut self) {
        self.sent += 1;
    }

    /// Makes room in a flood's window for requests that were sent before this schedule.
    pub(super) fn include(&mut self, pending: usize) {
        self.window.half_requests = (2 * (pending + 1)).min(2 * WINDOW_MAX);
    }

    /// Ends the schedule after the requests that were sent.
    pub(super) const fn stop(&mut self) {
        self.requests_max = self.sent;
    }

    pub(super) fn on_response(&mut self, latency: Duration) {
        self.window.adapt(latency);
    }

    /// Returns the time at which an open loop's last interval ends.
    pub(super) fn end_of_schedule(&self) -> Option<Duration> {
        Some(self.scheduled_time(self.requests_max, self.load.rate()?))
    }

    /// Returns the unsent requests of an open loop in at most 1,000 groups: the due time and size of each.
    pub(super) fn unsent(&self) -> Vec<(Duration, u64)> {
        let Load::Open { rate } = self.load else { return Vec::new() };
        let size = (self.requests_max - self.sent) / 1000 + 1;
        let starts = (self.sent..self.requests_max).step_by(size as usize);
        starts.map(|start| (self.scheduled_time(start, rate), size.min(self.requests_max - start))).collect()
    }

    fn scheduled_time(&self, index: u64, rate: f64) -> Duration {
        self.span.start + Duration::from_nanos((index as f64 * 1e9 / rate) as u64)
    }
}

/// The limit of a flood's pending requests. A slow node would need minutes for a full pipe.
///
/// In each round trip, the window doubles if queues are short, and halves otherwise.
struct Window {
    half_requests: usize,
    latency_min: Duration,
    /// A higher latency means that queues are long.
    threshold: Duration,
}

impl Window {
    const fn new() -> Self {
        Self { half_requests: 2, latency_min: Duration::MAX, threshold: Duration::MAX }
    }

    const fn size(&self) -> usize {
        self.half_requests / 2
    }

    fn adapt(&mut self, latency: Duration) {
        if latency < self.latency_min {
            self.latency_min = latency;
            self.threshold = latency + QUEUE_TIME;
        }

        let adapted = if latency <= self.threshold { self.half_requests + 2 } else { self.half_requests - 1 };
        self.half_requests = adapted.clamp(2, 2 * WINDOW_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Duration = Duration::ZERO;
    const END: Duration = Duration::from_secs(1);

    #[test]
    fn a_stall_does_not_move_the_schedule_of_an_open_loop() {
        let mut pacer = Pacer::new(Load::Open { rate: 4.0 }, START..END, u64::MAX);
        for millis in [0, 250, 500, 750] {
            assert_eq!(pacer.next_due(2 * END, 1_000_000), Due::At(Duration::from_millis(millis)));
            pacer.on_request();
        }
        assert_eq!(pacer.next_due(2 * END, 0), Due::Never);
    }

    #[test]
    fn unsent_requests_are_counted_in_few_groups() {
        let mut pacer = Pacer::new(Load::Open { rate: 1e8 }, START..END, u64::MAX);
        pacer.on_request();
        assert_eq!(pacer.unsent().len(), 1000);
        assert_eq!(pacer.unsent().iter().map(|(_, size)| size).sum::<u64>(), 99_999_999);
    }

    #[test]
    fn a_closed_loop_keeps_its_concurrency_until_its_end() {
        let mut pacer = Pacer::new(Load::Closed { concurrency: 3 }, START..END, u64::MAX);
        pacer.on_request();
        assert_eq!(pacer.next_due(START, 2), Due::At(START));
        assert_eq!(pacer.next_due(START, 3), Due::AfterResponse);
        assert_eq!(pacer.next_due(END, 0), Due::Never);
    }

    #[test]
    fn earlier_requests_do_not_stop_a_flood() {
        for (pending, due) in [(0, Due::At(START)), (100, Due::At(START)), (WINDOW_MAX, Due::AfterResponse)] {
            let mut pacer = Pacer::new(Load::Flood, START..END, u64::MAX);
            pacer.include(pending);
            assert_eq!(pacer.next_due(START, pending), due);
            assert_eq!(pacer.next_due(START, pending + 1), Due::AfterResponse);
        }
    }

    #[test]
    fn a_load_has_at_least_one_request_and_at_most_the_limit() {
        for load in [Load::Flood, Load::Open { rate: 10.0 }] {
            for mut pacer in [Pacer::new(load, START..START, 100), Pacer::new(load, START..END, 1)] {
                assert_eq!(pacer.next_due(START, 0), Due::At(START));
                pacer.on_request();
                assert_eq!(pacer.next_due(START, 0), Due::Never);
            }
        }
    }

    #[test]
    fn the_window_follows_the_time_in_queues_within_its_limits() {
        let mut window = Window::new();
        for (latency, expected) in [(END, WINDOW_MAX), (END + 2 * QUEUE_TIME, 1)] {
            for _ in 0..3 * WINDOW_MAX {
                window.adapt(latency);
            }
            assert_eq!(window.size(), expected);
        }
    }
}
