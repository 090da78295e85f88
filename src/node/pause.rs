//! After a pause, timers wait for the unread input, which can have the responses that cancel them.
//!
//! A *pause* is any long time between two turns: the process was stopped, its output was full, or a handler was slow.

use std::mem;

use crate::time::{Duration, Instant};

/// This much of the time between two turns is usual in a backlog, and is no pause.
const TURN: Duration = Duration::from_millis(5);

/// A sleep that ends this near to the next deadline can have been a stop of the process. One that ends later was a stop.
const NEAR: Duration = Duration::from_millis(50);

/// Minimum wait after a stop in a sleep, which is no part of a backlog.
const STOP_WAIT: Duration = Duration::from_secs(1);

/// Maximum wait after a pause, because the input may never end.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The pause for which timers wait.
pub(super) struct Pause {
    last_turn: Instant,
    /// The end of the last turn, if the event loop reports it.
    pub(super) turn_end: Instant,
    /// Whether the last turn has left input. Otherwise the node has slept since its end.
    is_busy: bool,
    /// Timers with an earlier deadline have had their wait. So slow turns in a row cannot starve them.
    start: Instant,
    /// Further pauses can prolong a wait. Its timers run at this time at the latest.
    wait_limit: Instant,
    wait_end: Instant,
}

impl Pause {
    pub(super) const fn new() -> Self {
        let never = Instant::START;
        Self {
            last_turn: never,
            turn_end: never,
            is_busy: false,
            start: never,
            wait_limit: never,
            wait_end: never,
        }
    }

    /// Records the turn at `now`, with the next deadline `due`.
    ///
    /// Timers wait until no input is left, but only as long as the pause has lasted: in a backlog, pauses follow each other.
    #[inline(always)]
    pub(super) fn add_turn(&mut self, now: Instant, due: Instant, has_input: bool) {
        let last_turn = mem::replace(&mut self.last_turn, now);
        let was_busy = mem::replace(&mut self.is_busy, has_input);
        if !has_input {
            self.wait_end = Instant::START;
            return;
        }

        let sleep_start = if was_busy { now } else { self.turn_end.max(last_turn) };
        let pause_end = if due <= now + NEAR { now } else { sleep_start };
        let mut wait = pause_end - (last_turn + TURN);
        if now - due.max(sleep_start) > NEAR {
            wait = wait.max(STOP_WAIT);
        }

        if self.wait_end.min(self.wait_limit) <= now {
            self.start = last_turn;
            self.wait_limit = now + WAIT_MAX;
        }
        self.wait_end = self.wait_end.max(now + wait.min(WAIT_MAX));
    }

    /// Returns the latest deadline whose timers may run in the last turn. `read_clock` returns the time after its lines.
    pub(super) fn latest_deadline(&self, read_clock: impl FnOnce() -> Instant) -> Instant {
        let waits = self.last_turn < self.wait_end && read_clock() < self.wait_end;
        if waits { self.start } else { self.last_turn }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(millis: u64) -> Instant {
        Instant::from_micros(millis * 1_000)
    }

    /// Returns the first of these turns in which a timer with this deadline runs, although input is always left.
    fn first_run(deadline: u64, turns: impl IntoIterator<Item = u64>) -> Option<u64> {
        let mut pause = Pause::new();
        turns.into_iter().find(|&now| {
            pause.add_turn(at(now), at(deadline), true);
            at(deadline) <= pause.latest_deadline(|| at(now))
        })
    }

    #[test]
    fn timers_wait_as_long_as_the_pause_up_to_a_limit() {
        assert_eq!(first_run(3, 5..), Some(5));
        assert_eq!(first_run(1_000, [1].into_iter().chain(1_206..)), Some(2_406));
        assert_eq!(first_run(1_000, [1].into_iter().chain(60_000..)), Some(62_000));
    }

    #[test]
    fn a_short_stop_in_a_sleep_gets_a_longer_wait() {
        assert_eq!(first_run(10, 60..), Some(115));
        assert_eq!(first_run(10, 61..), Some(1_061));
    }

    #[test]
    fn a_slow_handler_before_a_sleep_is_a_pause_of_its_own_length() {
        for due in [10, 160] {
            let mut pause = Pause::new();
            pause.turn_end = at(105);
            pause.add_turn(at(105), at(due), true);
            assert_eq!([204, 205].map(|now| pause.latest_deadline(|| at(now))), [at(0), at(105)]);
        }
    }

    #[test]
    fn only_a_sleep_that_ends_near_a_deadline_is_a_pause() {
        assert_eq!(first_run(1_000, 949..), Some(1_000));
        assert_eq!(first_run(1_000, 950..), Some(1_895));
        // With input that is left, the node has not slept.
        assert_eq!(first_run(1_000, [1].into_iter().chain(906..)), Some(1_806));
    }

    #[test]
    fn each_timer_waits_for_the_pause_of_its_deadline() {
        let turns = || [1, 600].into_iter().chain(1_305..);
        assert_eq!(first_run(10, turns()), Some(1_305));
        assert_eq!(first_run(1_000, turns()), Some(2_005));
    }

    #[test]
    fn slow_turns_in_a_row_delay_a_timer_by_one_turn() {
        for gap in [10, 500, 5_000] {
            assert_eq!(first_run(3 * gap - 1, (1..).map(|turn| turn * gap)), Some(4 * gap));
        }
    }

    #[test]
    fn further_pauses_do_not_raise_the_limit() {
        assert_eq!(first_run(1_000, [1, 3_000, 4_900, 6_700, 8_400]), Some(6_700));
    }

    #[test]
    fn the_wait_ends_with_the_input_or_with_slow_lines() {
        let mut pause = Pause::new();
        pause.add_turn(at(105), at(100), true);
        assert_eq!([204, 205].map(|now| pause.latest_deadline(|| at(now))), [at(0), at(105)]);
        pause.add_turn(at(106), at(100), false);
        assert_eq!(pause.latest_deadline(|| at(106)), at(106));
    }
}
