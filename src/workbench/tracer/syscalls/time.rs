//! Calls that read a clock or sleep.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call, int};
use crate::workbench::tracer::busy::polling_delay;
use crate::workbench::tracer::epoch::Clock;
use crate::workbench::tracer::memory::{self, MICROSECOND, MILLISECOND, SECOND};
use crate::workbench::tracer::monitor;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::thread::{NEVER, Resume, Wait};

/// Minimum length of a sleep, in nanoseconds: the default timer slack of Linux.
const SLEEP_MIN: u64 = 50 * MICROSECOND;

/// Maximum length of a short sleep, in nanoseconds. Some programs poll with short sleeps.
const SHORT_SLEEP: u64 = 100 * MICROSECOND;

/// Maximum time by which reads move a clock ahead of the test, in nanoseconds. Then the reader waits for the test.
const LEAD_MAX: u64 = 5 * MILLISECOND;

impl Node {
    pub(super) fn clock_gettime(&mut self, index: usize, call: &Call) -> Action {
        let [clock_id, time, ..] = call.args();
        let Some(clock) = Clock::from_id(int(clock_id)) else { return Action::Make };
        self.read_time(index, clock, |tid, now| {
            memory::write_timespec(tid, time, now);
            0
        })
    }

    pub(super) fn gettimeofday(&mut self, index: usize, call: &Call) -> Action {
        let [time, zone, ..] = call.args();
        self.read_time(index, Clock::Realtime, |tid, now| {
            if time != 0 {
                memory::write_timeval(tid, time, now);
            }
            if zone != 0 {
                memory::write_words(tid, zone, [0]);
            }
            0
        })
    }

    pub(super) fn time(&mut self, index: usize, call: &Call) -> Action {
        let [time, ..] = call.args();
        self.read_time(index, Clock::Realtime, |tid, now| {
            if time != 0 {
                memory::write_words(tid, time, [now / SECOND]);
            }
            (now / SECOND).cast_signed()
        })
    }

    /// Reads a clock. `write` passes the time to the thread, and returns the result of the call.
    ///
    /// If the thread spins, the call returns later.
    fn read_time(&mut self, index: usize, clock: Clock, write: impl FnOnce(Pid, u64) -> i64) -> Action {
        let result = write(self.threads[index].tid, self.read_clock(clock));
        self.show_time(index);

        let catch_up = (self.clock > self.now + LEAD_MAX).then_some(self.clock);
        match self.spin(index).or(catch_up) {
            Some(deadline) => Action::delay(deadline, Resume::Return(result)),
            None => Action::Return(result),
        }
    }

    pub(super) fn nanosleep(&mut self, index: usize, call: &Call) -> Action {
        let [duration, ..] = call.args();
        let Some(nanos) = memory::read_timespec(self.threads[index].tid, duration) else {
            return Action::Make;
        };
        self.sleep(index, nanos)
    }

    pub(super) fn clock_nanosleep(&mut self, index: usize, call: &Call) -> Action {
        let [clock_id, flags, time, ..] = call.args();
        let Some(clock) = Clock::from_id(int(clock_id)) else { return Action::Make };
        let Some(nanos) = memory::read_timespec(self.threads[index].tid, time) else { return Action::Make };

        if int(flags) & libc::TIMER_ABSTIME == 0 {
            self.sleep(index, nanos)
        } else {
            self.sleep(index, self.epochs.since_start(clock, nanos).saturating_sub(self.clock))
        }
    }

    /// Holds a thread for `nanos`. Go's monitor and threads that poll sleep longer.
    fn sleep(&mut self, index: usize, nanos: u64) -> Action {
        self.detect_monitor(index, nanos);

        let thread = &mut self.threads[index];
        let short_sleeps = &mut thread.activity.short_sleeps;
        *short_sleeps = if nanos <= SHORT_SLEEP { short_sleeps.saturating_add(1) } else { 0 };
        let least = if thread.is_monitor { monitor::DELAY } else { SLEEP_MIN };
        let length = nanos.max(least).max(polling_delay(*short_sleeps));
        Action::Hold { wait: Wait::Sleep, deadline: self.deadline_after(length), expiry: Resume::Return(0) }
    }

    /// Ends a series of short sleeps, unless a loop that polls by sleeping may make this call.
    pub(super) fn count_sleeps(&mut self, index: usize, call: &Call) {
        let may_poll_by_sleeping = matches!(
            call.number(),
            libc::SYS_clock_gettime | libc::SYS_nanosleep | libc::SYS_clock_nanosleep | libc::SYS_epoll_pwait
        );
        if !may_poll_by_sleeping {
            self.threads[index].activity.short_sleeps = 0;
        }
    }

    /// Writes the time until a thread's deadline, if its call reports that time.
    pub(in crate::workbench::tracer) fn write_time_left(&self, index: usize) {
        let thread = &self.threads[index];
        let call = thread.call();
        let addr = match (call.number(), call.args()) {
            (libc::SYS_nanosleep, [_duration, left, ..]) => left,
            (libc::SYS_clock_nanosleep, [_clock, flags, _time, left, ..]) if int(flags) == 0 => left,
            (arch::SYS_SELECT | libc::SYS_pselect6, [.., timeout, _mask]) => timeout,
            _ => 0,
        };
        if addr == 0 || thread.deadline == NEVER {
            return;
        }

        // A repeated `select` must not look like one that does not wait.
        let left = thread.deadline.saturating_sub(self.clock);
        if call.number() == arch::SYS_SELECT {
            memory::write_timeval(thread.tid, addr, left.next_multiple_of(MICROSECOND));
        } else {
            memory::write_timespec(thread.tid, addr, left);
        }
    }
}
