//! Decides how long late timers wait for unread input, which can have the responses that cancel them.
//!
//! After a pause of the process, they wait for all input that has arrived meanwhile. A busy node always has unread input, so
//! any further wait is limited to half of the timers' delay.

use crate::time::{Duration, Instant};

/// A timer with a longer delay is late, and a poll that returns this much too late was paused.
const LATE: Duration = Duration::from_millis(50);

/// The state of a node that has timers and a backlog of input.
pub(super) struct CatchUp {
    /// When timers last ran during a backlog. Those that did not fit into that turn count their delay from here.
    timers_ran: Instant,
    wait: Option<Wait>,
}

/// Timers wait until both ends are reached.
#[derive(Clone, Copy)]
struct Wait {
    time: Instant,
    /// A number of bytes since the start of stdin.
    input: u64,
}

/// A turn that has left input for later turns.
#[derive(Clone, Copy)]
pub(super) struct Turn {
    /// The earliest deadline at its start.
    pub(super) due: Instant,
    /// The end of the turn before it.
    pub(super) idle_since: Instant,
    pub(super) start: Instant,
    /// Bytes that were read from stdin, without the complete lines that are still in the buffer.
    pub(super) input_handled: u64,
}

impl CatchUp {
    pub(super) const fn new() -> Self {
        Self { timers_ran: Instant::START, wait: None }
    }

    /// Whether timers wait for a later turn. `input_arrived` returns the bytes that were written to stdin so far.
    pub(super) fn postpones_timers(&mut self, turn: Turn, input_arrived: impl FnOnce() -> u64) -> bool {
        let Turn { due, idle_since, start, input_handled } = turn;
        let due = due.max(self.timers_ran);
        if due + LATE < start {
            let wait = self.wait.get_or_insert_with(|| {
                let was_paused = idle_since + LATE < start;
                Wait { time: start + (start - due) / 2, input: if was_paused { input_arrived() } else { 0 } }
            });
            if start < wait.time || input_handled < wait.input {
                return true;
            }
        }

        *self = Self { timers_ran: start, wait: None };
        false
    }

    /// Ends the wait, because no input or no timer is left.
    #[inline]
    pub(super) const fn end(&mut self) {
        self.wait = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the numbers of the first 12 turns in which timers run. A timer is always due, and 5 turns of input always wait.
    fn turns_with_timers(pause_millis: u64, turn_millis: u64) -> Vec<u64> {
        let mut catch_up = CatchUp::new();
        let runs_timers = |&number: &u64| {
            let start = Instant::START + Duration::from_millis(pause_millis + number * turn_millis);
            let idle_since = if number == 0 { Instant::START } else { start };
            let turn = Turn { due: Instant::START, idle_since, start, input_handled: number };
            !catch_up.postpones_timers(turn, || number + 5)
        };
        (0..12).filter(runs_timers).collect()
    }

    #[test]
    fn timers_that_are_not_late_run_in_each_turn() {
        assert_eq!(turns_with_timers(50, 50).len(), 12);
    }

    #[test]
    fn with_slow_turns_timers_run_in_each_second_one() {
        for turn_millis in [51, 5000] {
            assert_eq!(turns_with_timers(0, turn_millis), [0, 2, 4, 6, 8, 10]);
        }
    }

    #[test]
    fn after_a_pause_timers_wait_for_the_input_that_has_arrived() {
        assert_eq!(turns_with_timers(51, 5000), [5, 7, 9, 11]);
    }

    #[test]
    fn input_that_did_not_fit_into_the_pipe_gets_half_of_the_delay() {
        assert_eq!(turns_with_timers(180, 10), [9, 10, 11]);
    }
}
