//! Calls that read a clock or sleep.

use std::mem::offset_of;

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call, int};
use crate::workbench::tracer::go::monitor;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory::{self, MICROSECOND, MILLISECOND, SECOND};
use crate::workbench::tracer::threads::busy::polling_delay;
use crate::workbench::tracer::threads::thread::{NEVER, Resume, Wait};
use crate::workbench::tracer::time::epoch::Clock;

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

    /// `adjtimex` and `clock_adjtime`. A call that only reads sees the node's time, on a clock that needs no correction.
    pub(super) fn adjtimex(&mut self, index: usize, call: &Call) -> Action {
        const TICK_MICROS: u64 = 10_000;

        let (clock_id, timex) = match (call.number(), call.args()) {
            (libc::SYS_clock_adjtime, [clock_id, timex, ..]) => (int(clock_id), timex),
            (_, [timex, ..]) => (libc::CLOCK_REALTIME, timex),
        };
        let mut modes = [0; 4];
        let is_readable = memory::read(self.threads[index].tid, timex, &mut modes) == modes.len();
        if let Some(errno) = refuse_adjustment(clock_id, is_readable.then_some(u32::from_ne_bytes(modes))) {
            return Action::error(errno);
        }

        self.read_time(index, Clock::Realtime, |tid, now| {
            let field = |offset: usize| timex + offset as u64;
            memory::write(tid, timex, &[0; size_of::<libc::timex>()]);
            memory::write(tid, timex, &modes);
            memory::write_timeval(tid, field(offset_of!(libc::timex, time)), now);
            memory::write_words(tid, field(offset_of!(libc::timex, tick)), [TICK_MICROS]);
            libc::TIME_OK.into()
        })
    }

    /// Reads a clock. `write` passes the time to the thread, and returns the result of the call.
    ///
    /// If the thread spins, the call returns later.
    pub(super) fn read_time(
        &mut self,
        index: usize,
        clock: Clock,
        write: impl FnOnce(Pid, u64) -> i64,
    ) -> Action {
        let result = write(self.threads[index].tid, self.read_clock(clock));
        self.show_time(index);

        let catch_up = (self.clock > self.now + LEAD_MAX && !self.effort.starts_ahead).then_some(self.clock);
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
    pub(crate) fn write_time_left(&self, index: usize) {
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

/// Returns the error for a call of `clock_adjtime`, unless it only reads the date. `modes` is `None` for a bad address.
const fn refuse_adjustment(clock_id: i32, modes: Option<u32>) -> Option<i32> {
    match (Clock::from_id(clock_id), modes) {
        (_, None) => Some(libc::EFAULT),
        (None, _) => Some(libc::EINVAL),
        _ if clock_id != libc::CLOCK_REALTIME => Some(libc::EOPNOTSUPP),
        (_, Some(0 | libc::ADJ_OFFSET_SS_READ)) => None,
        _ => Some(libc::EPERM),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A test with a process would change the real clock if it failed.
    #[test]
    fn each_adjustment_of_a_clock_is_refused() {
        for modes in (0..u32::BITS).map(|bit| 1 << bit).chain([libc::ADJ_OFFSET_SINGLESHOT]) {
            assert_eq!(refuse_adjustment(libc::CLOCK_REALTIME, Some(modes)), Some(libc::EPERM), "{modes:#x}");
        }
        assert_eq!(refuse_adjustment(libc::CLOCK_REALTIME, Some(0)), None);
        assert_eq!(refuse_adjustment(libc::CLOCK_TAI, Some(0)), Some(libc::EOPNOTSUPP));
    }
}
