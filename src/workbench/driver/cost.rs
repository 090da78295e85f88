//! The virtual time that the messages of nodes take.
//!
//! Computing takes no time, so nodes that retry without a pause would stop the clock. For this reason each message has a
//! cost. Time in which the nodes wait pays for it, so most tests never see it. The rest delays the next event.

use std::collections::VecDeque;

use crate::time::{Duration, Instant};

pub(super) const TIME_PER_MESSAGE: Duration = Duration::from_micros(100);

/// Maximum messages that delay one event, and that delay. Further messages are free, so no debt remains.
const CHARGED_MAX: u32 = 100;
const DELAY_MAX: Duration = Duration::from_micros(TIME_PER_MESSAGE.as_micros() * CHARGED_MAX as u64);

/// The time that pays for messages at the start of a test, and the maximum that waits can save up.
const CREDIT_AT_START: Duration = Duration::from_millis(100);
const CREDIT_MAX: Duration = Duration::from_secs(1);

/// See the [module](self).
pub(super) struct Cost {
    credit: Duration,
}

impl Default for Cost {
    fn default() -> Self {
        Self { credit: CREDIT_AT_START }
    }
}

impl Cost {
    /// Returns how long these messages delay an event that is due after `wait`.
    pub(super) fn charge(&mut self, messages: u32, wait: Duration) -> Duration {
        let (cost, credit) = (TIME_PER_MESSAGE * messages, self.credit + wait);
        // Both differences saturate at zero.
        self.credit = (credit - cost).min(CREDIT_MAX);
        (cost - credit).min(DELAY_MAX)
    }
}

/// The recent delays, each with its time. There is at most one for each [`TIME_PER_MESSAGE`].
#[derive(Default)]
pub(super) struct Delays {
    list: VecDeque<(Instant, Duration)>,
    sum: Duration,
}

impl Delays {
    pub(super) fn add(&mut self, at: Instant, delay: Duration) {
        self.list.push_back((at, delay));
        self.sum += delay;
    }

    /// Forgets the delays that are older than `span`.
    pub(super) fn keep_last(&mut self, span: Duration, now: Instant) {
        while let Some(&(at, delay)) = self.list.front()
            && at + span < now
        {
            self.list.pop_front();
            self.sum -= delay;
        }
    }

    pub(super) fn since(&self, start: Instant) -> Duration {
        let later = self.list.iter().rev().take_while(|(at, _)| *at > start);
        later.fold(Duration::ZERO, |sum, &(_, delay)| sum + delay)
    }

    pub(super) const fn sum(&self) -> Duration {
        self.sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_delays_one_event_and_leaves_no_debt() {
        let mut cost = Cost::default();
        let delays = [1_000, 1, 30_000, 0].map(|messages| cost.charge(messages, Duration::ZERO));
        assert_eq!(delays, [Duration::ZERO, TIME_PER_MESSAGE, DELAY_MAX, Duration::ZERO]);
    }

    #[test]
    fn a_long_wait_pays_for_a_limited_number_of_messages() {
        let mut cost = Cost::default();
        cost.charge(0, Duration::from_secs(60));
        assert_eq!(cost.charge(10_001, Duration::ZERO), TIME_PER_MESSAGE);
    }
}
