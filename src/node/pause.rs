//! After a pause, timers wait for the unread input, which can have the responses that cancel them.
//!
//! A *pause* is any long time between two turns: the process was stopped, its output was full, or a handler was slow.

use std::mem;

use crate::time::{Duration, Instant};

/// This much of the time between two turns is usual in a backlog, and is no pause.
const TURN: Duration = Duration::from_millis(5);

/// Maximum wait after a pause, because the input may never end.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The pause for which timers wait.
pub(super) struct Pause {
    last_turn: Instant,
    /// Zero if timers do not wait.
    length: Duration,
    end: Instant,
}

impl Pause {
    pub(super) const fn new() -> Self {
        Self { last_turn: Instant::START, length: Duration::ZERO, end: Instant::START }
    }

    /// Whether timers wait in the turn at `now`. They do so until no input is left, but no longer than the pause has lasted.
    ///
    /// `due` is the next deadline.
    #[inline(always)]
    pub(super) fn holds_timers(&mut self, now: Instant, due: Instant, has_input: bool) -> bool {
        let length = now - (mem::replace(&mut self.last_turn, now) + TURN);
        // Slow turns in a row must not extend the wait, and a sleep without a near timer needs none.
        if has_input && length > self.length * 2 && due <= now + length {
            (self.length, self.end) = (length, now);
        }

        let holds = has_input && now < self.end + self.length.min(WAIT_MAX);
        if !holds {
            self.length = Duration::ZERO;
        }
        holds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the numbers of the first 12 turns in which timers run, although input is always left.
    ///
    /// The times before the turns are milliseconds, and the last one repeats.
    fn turns_with_timers(gaps: &[u64]) -> Vec<usize> {
        let (mut pause, mut now) = (Pause::new(), Instant::START);
        let runs_timers = |&number: &usize| {
            now += Duration::from_millis(gaps[number.min(gaps.len() - 1)]);
            !pause.holds_timers(now, now, true)
        };
        (0..12).filter(runs_timers).collect()
    }

    #[test]
    fn slow_turns_delay_timers_by_one_turn() {
        assert_eq!(turns_with_timers(&[5]).len(), 12);
        for gap in [6, 500, 5000] {
            assert_eq!(turns_with_timers(&[gap]), [1, 3, 5, 7, 9, 11]);
        }
    }

    #[test]
    fn timers_wait_as_long_as_the_pause_up_to_a_limit() {
        assert_eq!(turns_with_timers(&[1005, 200]), [5, 7, 9, 11]);
        assert_eq!(turns_with_timers(&[60_000, 250]), [8, 10]);
    }

    #[test]
    fn a_much_longer_pause_renews_the_wait() {
        assert_eq!(turns_with_timers(&[200, 1005, 200]), [6, 8, 10]);
        assert_eq!(turns_with_timers(&[1500, 60_000, 250])[0], 9);
    }

    #[test]
    fn timers_wait_only_for_input_and_only_near_a_deadline() {
        let second = |number: u64| Instant::from_micros(number * 1_000_000);
        assert!(Pause::new().holds_timers(second(10), second(11), true));
        assert!(!Pause::new().holds_timers(second(10), second(11), false));
        assert!(!Pause::new().holds_timers(second(10), Instant::END, true));
    }
}
