//! Limits for the work of a node at one instant. Without them, a thread that never waits would stop the time.
//!
//! An *instant* is one value of the virtual time. A *tick* is an examination of the running thread, at an interval of
//! real time.
//!
//! Each limit has two sides. Work that ends must not take much longer than in real time, or a correct node misses a
//! timeout. A loop that never ends must not cost more CPU time than in real time.
//!
//! The number of calls repeats with the seed, and CPU time does not. So a node that has only made many calls keeps the
//! first limits of CPU time.
//!
//! The first 2 s of computing pass about as fast as in real time. Before a node first reads stdin, the virtual time
//! advances by only a fiftieth of the CPU time, so that a compiler does not use up the time for `init`. If a node reaches the
//! limit of calls at several instants, their CPU time adds up until all its threads wait for a [`DELAY`].

use crate::workbench::tracer::ptrace::memory::{MILLISECOND, SECOND};

/// Time for which a thread is held at a limit, in nanoseconds.
pub(crate) const DELAY: u64 = 10 * MILLISECOND;

/// Maximum calls at one instant, and the maximum of a node that has reached a limit.
const CALLS_MAX: u32 = 20_000;
const FURTHER_CALLS_MAX: u32 = 500;

/// Bytes of output through a full pipe that count as one call.
const BYTES_PER_CALL: usize = 256;

/// Maximum CPU time of a thread between two stops, and of a node at one instant, in nanoseconds.
const BUSY_MAX: u64 = 500 * MILLISECOND;
const INSTANT_MAX: u64 = 3 * SECOND;

/// Number of [`DELAY`]s in which a thread computes about as fast as in real time. Then its loop counts as endless.
const FINITE_DELAYS: u32 = 150;

/// CPU time of an endless loop for each delay, in nanoseconds. The delay is longer, too.
const ENDLESS_MAX: u64 = MILLISECOND / 2;
const ENDLESS_DELAY: u64 = 8 * DELAY;

/// Number of slow reads of a clock after a thread has been found busy in the start of its node.
///
/// The program may time ever longer loops until one takes a few microseconds. No loop would before the next limit.
const SLOW_READS: u32 = 1_000;

/// The work of a node.
#[derive(Clone, Copy, Default)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Effort {
    /// Number of calls since time advanced or a thread was held at a limit.
    calls: u32,
    /// CPU time in the same interval, in nanoseconds. Ticks measure it.
    processor_time: u64,
    /// CPU time of the intervals that ended at a limit of calls, less their delays, in nanoseconds.
    ///
    /// With it, a loop with slow calls reaches [`INSTANT_MAX`].
    excess_time: u64,
    /// How often a thread was held at a limit, since all threads last waited on their own for a [`DELAY`].
    delays: u32,
    /// Whether one of these limits was a limit of CPU time, so that the lower limits of CPU time apply.
    is_computing: bool,
    /// Whether a thread spins or is held at a limit.
    is_busy: bool,
    /// When all threads first waited on their own after the latest delay.
    rests_since: Option<u64>,
    /// Number of further reads of a clock that are slow.
    slow_reads: u32,
    /// Whether the node has read its stdin. Until then, it may compile or load its program, so the first limits stay.
    pub(crate) has_started: bool,
    /// Whether the node starts before its test, whose time cannot follow the node's clock yet.
    pub(crate) starts_ahead: bool,
}

impl Effort {
    pub(crate) fn begin_instant(&mut self, now: u64) {
        // A shorter wait does not end a loop: a garbage collector suspends busy threads for a moment.
        if self.rests_since.is_some_and(|since| now >= since + DELAY) {
            self.delays = 0;
            self.is_computing = false;
            self.excess_time = 0;
        }
        self.reset_counts();
    }

    const fn reset_counts(&mut self) {
        self.calls = 0;
        self.processor_time = 0;
    }

    /// Notes that all threads wait on their own.
    pub(crate) fn rest(&mut self, now: u64) {
        self.is_busy = false;
        self.rests_since.get_or_insert(now);
    }

    /// Notes that a thread spins or is held at a limit.
    pub(super) const fn stay_busy(&mut self) {
        self.is_busy = true;
    }

    pub(crate) const fn is_busy(&self) -> bool {
        self.is_busy
    }

    /// Notes that a thread has computed for too long without a call.
    pub(super) const fn note_computing(&mut self) {
        self.is_computing = self.has_started;
        if !self.has_started {
            self.slow_reads = SLOW_READS;
        }
    }

    pub(crate) const fn has_slow_reads(&self) -> bool {
        self.slow_reads > 0 && !self.has_started
    }

    /// Counts a read of a clock. Returns whether it is slow.
    pub(crate) const fn count_read(&mut self) -> bool {
        let is_slow = self.has_slow_reads();
        self.slow_reads = self.slow_reads.saturating_sub(1);
        is_slow
    }

    /// Counts a call. At a limit, returns the time for which its thread has to be held.
    pub(crate) const fn count_call(&mut self) -> Option<u64> {
        self.calls = self.calls.saturating_add(1);
        let time_max = if self.is_computing { DELAY } else { INSTANT_MAX.saturating_sub(self.excess_time) };
        if self.processor_time > time_max {
            self.is_computing = self.has_started;
            return Some(self.delay());
        }
        let calls_max = if self.is_limited() { FURTHER_CALLS_MAX } else { CALLS_MAX };
        if self.calls > calls_max { Some(self.delay()) } else { None }
    }

    pub(super) const fn count_output(&mut self, bytes: usize) {
        self.calls = self.calls.saturating_add((bytes / BYTES_PER_CALL) as u32);
    }

    pub(super) const fn count_processor_time(&mut self, nanos: u64) {
        self.processor_time += nanos;
    }

    /// The CPU time that a thread may use between two stops, in nanoseconds.
    pub(super) const fn busy_max(&self) -> u64 {
        if !self.is_computing {
            BUSY_MAX
        } else if self.is_endless() {
            ENDLESS_MAX
        } else {
            // The first tick only starts the measurement.
            DELAY / 2
        }
    }

    /// Notes that a thread is held at a limit. Returns the time for which it is held.
    pub(crate) const fn delay(&mut self) -> u64 {
        self.rests_since = None;
        if self.has_started {
            self.delays = self.delays.saturating_add(1);
            self.excess_time = (self.excess_time + self.processor_time).saturating_sub(DELAY);
        }
        self.reset_counts();
        if self.is_endless() { ENDLESS_DELAY } else { DELAY }
    }

    pub(crate) const fn is_endless(&self) -> bool {
        self.delays > FINITE_DELAYS
    }

    /// Whether the started node has reached a limit since it last rested for a [`DELAY`], so that it may make fewer calls.
    const fn is_limited(&self) -> bool {
        self.delays > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the effort of a node that has just reached the first limit of calls.
    fn after_many_calls() -> Effort {
        let mut effort = Effort { has_started: true, ..Effort::default() };
        while effort.count_call().is_none() {}
        effort
    }

    /// Makes calls that take this CPU time each. Returns the number of calls up to the next limit.
    fn calls_to_limit(effort: &mut Effort, nanos: u64) -> u32 {
        effort.begin_instant(0);
        let is_held = |_: &u32| {
            effort.count_processor_time(nanos);
            effort.count_call().is_some()
        };
        (1..u32::MAX).find(is_held).unwrap()
    }

    #[test]
    fn short_computations_do_not_move_the_limit_of_calls() {
        let mut effort = after_many_calls();
        assert_eq!(calls_to_limit(&mut effort, 4 * MILLISECOND), FURTHER_CALLS_MAX + 1);
        for _ in 0..2 * FINITE_DELAYS {
            assert_eq!(calls_to_limit(&mut effort, DELAY / 1_000), FURTHER_CALLS_MAX + 1);
        }
        assert_eq!(effort.busy_max(), BUSY_MAX);
    }

    #[test]
    fn computations_at_instants_without_a_limit_do_not_add_up() {
        let mut effort = after_many_calls();
        for instant in 0..2 * INSTANT_MAX / DELAY {
            effort.begin_instant(instant);
            effort.count_processor_time(DELAY);
            assert_eq!(effort.count_call(), None);
        }
    }

    #[test]
    fn a_loop_with_slow_calls_gets_the_lower_limits_until_it_rests() {
        let mut effort = after_many_calls();
        assert_eq!([(); 3].map(|()| calls_to_limit(&mut effort, 4 * MILLISECOND)), [501, 252, 3]);

        effort.rest(0);
        effort.begin_instant(DELAY);
        assert_eq!(effort.busy_max(), BUSY_MAX);
    }
}
