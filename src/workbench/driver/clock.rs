//! The clocks of a simulated machine, which faults can make wrong.

use crate::time::{Duration, Instant};
use crate::workbench::environment::fault::{Action, FIRST_DATE, Skew};

/// The rate of an exact clock. Rates are integers, so that a deadline converts exactly in both directions.
const EXACT: u64 = 1_000_000_000;

/// Converts between the time of the test and the time of a node, which starts at 0 with each process.
#[derive(Debug)]
pub(super) struct Clock {
    /// The time of the test at the last start or change of the rate.
    since: Instant,
    /// The time of the node at that moment.
    shown: Instant,
    rate: u64,
    /// The time of the machine from the start of the test to the start of the process.
    uptime: Duration,
    /// The error of the date in microseconds, without the drift.
    offset: i64,
}

impl Clock {
    pub(super) const fn new() -> Self {
        Self { since: Instant::START, shown: Instant::START, rate: EXACT, uptime: Duration::ZERO, offset: 0 }
    }

    /// Sets the node's time to 0. The date goes on.
    pub(super) fn restart(&mut self, now: Instant) {
        self.uptime += self.read(now) - Instant::START;
        self.since = now;
        self.shown = Instant::START;
    }

    /// Replaces the active faults. The time that a drift has gained or lost stays.
    pub(super) fn activate<'a>(&mut self, now: Instant, actions: impl Iterator<Item = &'a Action>) {
        self.shown = self.read(now);
        self.since = now;
        self.rate = EXACT;
        self.offset = 0;
        for action in actions {
            match *action {
                Action::Clock(Skew::Offset { micros }, _) => self.offset = self.offset.saturating_add(micros),
                Action::Clock(Skew::Drift { percent }, _) => self.rate = rate(percent),
                _ => {}
            }
        }
    }

    /// The time of the node at a time of the test.
    #[inline]
    pub(super) fn read(&self, now: Instant) -> Instant {
        let span = now - self.since;
        if self.rate == EXACT {
            return self.shown + span;
        }
        self.shown + saturated(u128::from(span.as_micros()) * u128::from(self.rate) / u128::from(EXACT))
    }

    /// The first time of the test at which the node has reached a deadline, unless the rate changes.
    #[inline]
    pub(super) fn reaches(&self, deadline: Instant) -> Instant {
        let span = deadline - self.shown;
        if self.rate == EXACT {
            return self.since + span;
        }
        self.since + saturated((u128::from(span.as_micros()) * u128::from(EXACT)).div_ceil(self.rate.into()))
    }

    /// The date at the node's time 0, as Unix time in microseconds.
    pub(super) fn start_date(&self) -> u64 {
        (FIRST_DATE + self.uptime).as_micros().saturating_add_signed(self.offset)
    }
}

#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the conversion saturates")]
fn rate(drift_percent: f64) -> u64 {
    (((100.0 + drift_percent) * 1e7).round() as u64).max(1)
}

fn saturated(micros: u128) -> Duration {
    u64::try_from(micros).map_or(Duration::MAX, Duration::from_micros)
}

#[cfg(test)]
mod tests {
    use fastrand::Rng;

    use super::*;

    const fn at(micros: u64) -> Instant {
        Instant::from_micros(micros)
    }

    #[test]
    fn a_deadline_is_reached_at_the_first_time_that_shows_it() {
        let mut rng = Rng::with_seed(1);
        let (mut clock, mut now) = (Clock::new(), 0);
        for _ in 0..10_000 {
            now += rng.u64(..1_000_000);
            let before = clock.read(at(now));
            let drift = Action::Clock(Skew::Drift { percent: 100.0 * rng.f64() - 50.0 }, vec![0]);
            clock.activate(at(now), [&drift].into_iter().filter(|_| rng.bool()));
            assert_eq!(clock.read(at(now)), before, "a monotonic clock does not jump");

            let deadline = before + Duration::from_micros(rng.u64(1..1_000_000));
            let due = clock.reaches(deadline);
            assert!(clock.read(due) >= deadline && clock.read(at(due.as_micros() - 1)) < deadline);
        }
    }
}
