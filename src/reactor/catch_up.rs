//! Decides how long late timers wait for unread input, which can have the responses that cancel them.
//!
//! A busy node always has unread input, so timers usually wait only for half of their delay. After a pause, they also wait
//! for the input that has arrived meanwhile.

use crate::time::{Duration, Instant};

/// A timer with a longer delay is late.
const LATE: Duration = Duration::from_millis(50);

/// A longer time between the starts of two turns is a pause: the process was stopped, or a handler has blocked it.
const PAUSE: Duration = Duration::from_millis(500);

/// The state of a node that has timers and a backlog of input.
pub(super) struct CatchUp {
    /// When timers last ran during a backlog. Those that did not fit into that turn count their delay from here.
    timers_ran: Instant,
    wait: Option<Wait>,
}

struct Wait {
    /// Until this time, timers wait for any input.
    until: Instant,
    after_pause: Option<WaitingInput>,
}

/// The input that has arrived until the end of a pause.
#[derive(Clone, Copy)]
struct WaitingInput {
    /// Bytes since the start of stdin.
    end: u64,
    /// The length of the pause, at least [`PAUSE`]. Timers wait for at most twice as long, because that input can be slow to handle.
    pause: Duration,
    deadline: Instant,
}

/// A turn that has left input for later turns.
#[derive(Clone, Copy)]
pub(super) struct Turn {
    /// The earliest deadline at its start.
    pub(super) due: Instant,
    pub(super) start: Instant,
    /// The time since the start of the turn before it.
    pub(super) gap: Duration,
    /// The part of `gap` after the end of that turn.
    pub(super) waited: Duration,
    /// Bytes that were read from stdin, without the complete lines that are still in the buffer.
    pub(super) input_handled: u64,
}

impl CatchUp {
    pub(super) const fn new() -> Self {
        Self { timers_ran: Instant::START, wait: None }
    }

    /// Whether timers wait for a later turn. `input_arrived` returns the bytes that were written to stdin so far.
    pub(super) fn postpones_timers(&mut self, turn: Turn, input_arrived: impl FnOnce() -> u64) -> bool {
        let Turn { due, start, gap, waited, input_handled } = turn;
        let delay = start - due.max(self.timers_ran);
        if delay > LATE {
            self.wait.get_or_insert(Wait { until: start + (delay / 2).min(PAUSE), after_pause: None });
        }

        if let Some(Wait { until, after_pause }) = &mut self.wait {
            // No handler runs during a wait, so even a short delay of its end is a pause.
            let is_pause = gap > PAUSE || waited.min(delay) > LATE;
            let pause = gap.max(PAUSE);
            // Slow turns in a row must not extend the wait.
            if is_pause && after_pause.is_none_or(|earlier| pause > earlier.pause * 2) {
                *after_pause =
                    Some(WaitingInput { end: input_arrived(), pause, deadline: start + pause * 2 });
            }
            if start < *until
                || after_pause.is_some_and(|input| input_handled < input.end && start < input.deadline)
            {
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

    /// Returns the numbers of the first 12 turns in which timers run. The gaps are milliseconds, and the last one repeats.
    ///
    /// Five turns of input always wait. So does a command, which makes the start of the last turn the deadline.
    fn turns_with_timers(gaps: &[u64]) -> Vec<usize> {
        turns_after_wait(Duration::ZERO, gaps)
    }

    /// Like [`turns_with_timers`]. `first_wait` is a part of the first gap.
    fn turns_after_wait(first_wait: Duration, gaps: &[u64]) -> Vec<usize> {
        let (mut catch_up, mut start) = (CatchUp::new(), Instant::START);
        let runs_timers = |&number: &usize| {
            let (due, gap) = (start, Duration::from_millis(gaps[number.min(gaps.len() - 1)]));
            start = due + gap;
            let input_handled = number as u64;
            let waited = if number == 0 { first_wait } else { Duration::ZERO };
            !catch_up.postpones_timers(Turn { due, start, gap, waited, input_handled }, || input_handled + 5)
        };
        (0..12).filter(runs_timers).collect()
    }

    #[test]
    fn slow_turns_delay_timers_by_few_turns() {
        assert_eq!(turns_with_timers(&[50]).len(), 12);
        assert_eq!(turns_with_timers(&[51]), [1, 3, 5, 7, 9, 11]);
        assert_eq!(turns_with_timers(&[500]), [1, 3, 5, 7, 9, 11]);
        assert_eq!(turns_with_timers(&[501]), [2, 5, 8, 11]);
    }

    #[test]
    fn after_a_pause_timers_wait_for_the_input_that_has_arrived() {
        assert_eq!(turns_with_timers(&[1000, 200]), [5, 7, 9, 11]);
        assert_eq!(turns_with_timers(&[200, 1000, 200]), [6, 8, 10]);
    }

    #[test]
    fn a_late_end_of_a_wait_is_a_pause() {
        assert_eq!(turns_with_timers(&[100, 50])[0], 1);
        assert_eq!(turns_after_wait(Duration::from_millis(100), &[100, 50])[0], 5);
    }

    #[test]
    fn a_much_longer_pause_renews_the_wait() {
        assert_eq!(turns_with_timers(&[600, 5000, 200])[0], 6);
    }

    #[test]
    fn later_input_gets_half_of_the_delay_up_to_a_limit() {
        assert_eq!(turns_with_timers(&[180, 10]), [9, 10, 11]);
        assert_eq!(turns_with_timers(&[60_000, 50]), [10, 11]);
    }
}
