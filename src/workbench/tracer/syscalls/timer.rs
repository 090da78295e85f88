//! Calls that read a clock, sleep, or set a timer.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::clock::{MONOTONIC_START, REALTIME_START};
use crate::workbench::tracer::memory::{self, MILLISECOND, SECOND, TIME_BYTES};
use crate::workbench::tracer::monitor;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::thread::{Action, Attempt, NEVER, Timer, TimerKind, Wait};
use crate::workbench::tracer::vdso::READS_PER_CALL;

/// Maximum length of a short sleep, in nanoseconds. Some programs poll with short sleeps.
const SHORT_SLEEP: u64 = 100_000;

/// Length of the third and later short sleeps in a row, in nanoseconds.
const POLLING_SLEEP: u64 = 10 * MILLISECOND;

/// An absolute time above this one is a date: monotonic clocks show less.
const DATE_MIN: u64 = 1_000_000_000 * SECOND;

/// The highest signal that is not a real-time signal.
const STANDARD_SIGNAL_MAX: i32 = 31;

/// An `itimerspec` or `itimerval` of a timer that is stopped.
const STOPPED_TIMER: [u64; 4] = [0; 4];

impl Node {
    pub(super) fn clock_gettime(&mut self, index: usize, call: &Call) -> Action {
        let [clock_id, time, ..] = call.args();
        let start = match int(clock_id) {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => REALTIME_START,
            libc::CLOCK_MONOTONIC
            | libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_BOOTTIME => MONOTONIC_START,
            // Clocks of processor time.
            _ => 0,
        };
        let now = start + self.read_clock();
        memory::write_timespec(self.threads[index].tid, time, now);

        // The clock page has `CLOCK_REALTIME`, which is 0, and `CLOCK_MONOTONIC`, which is 1.
        let weight = if clock_id < 2 { self.reads_per_call() } else { 1 };
        self.finish_clock_read(index, weight, 0)
    }

    pub(super) fn gettimeofday(&mut self, index: usize, call: &Call) -> Action {
        let [time, ..] = call.args();
        let now = REALTIME_START + self.read_clock();
        if time != 0 {
            memory::write_timeval(self.threads[index].tid, time, now);
        }
        self.finish_clock_read(index, self.reads_per_call(), 0)
    }

    pub(super) fn time(&mut self, index: usize, call: &Call) -> Action {
        let [time, ..] = call.args();
        let seconds = (REALTIME_START + self.read_clock()) / SECOND;
        if time != 0 {
            memory::write_words(self.threads[index].tid, time, [seconds]);
        }
        self.finish_clock_read(index, 1, seconds.cast_signed())
    }

    /// Number of reads that one call stands for, if it reads a clock of the clock page.
    const fn reads_per_call(&self) -> u32 {
        if self.pages.is_empty() { 1 } else { READS_PER_CALL }
    }

    /// Returns from a call that reads a clock. If the thread spins, the call returns later.
    fn finish_clock_read(&mut self, index: usize, weight: u32, result: i64) -> Action {
        self.show_time(index);
        match self.spin(index, weight) {
            Some(deadline) => Action::Hold { wait: Wait::Turn, deadline, result },
            None => Action::Return(result),
        }
    }

    pub(super) fn nanosleep(&mut self, index: usize, call: &Call) -> Action {
        let [duration, ..] = call.args();
        let nanos = memory::read_timespec(self.threads[index].tid, duration);
        self.sleep(index, self.deadline_after(nanos))
    }

    pub(super) fn clock_nanosleep(&mut self, index: usize, call: &Call) -> Action {
        let [clock_id, flags, time, ..] = call.args();
        let nanos = memory::read_timespec(self.threads[index].tid, time);
        let deadline = if is_absolute(flags) {
            Self::deadline_at(nanos, int(clock_id) == libc::CLOCK_REALTIME)
        } else {
            self.deadline_after(nanos)
        };
        self.sleep(index, deadline)
    }

    /// Holds a thread until the deadline. Go's monitor and threads that poll sleep longer.
    fn sleep(&mut self, index: usize, mut deadline: u64) -> Action {
        let length = deadline.saturating_sub(self.clock);
        self.detect_monitor(index, length);

        let thread = &mut self.threads[index];
        if thread.is_monitor {
            deadline = deadline.max(self.clock + monitor::DELAY);
        }
        if length <= SHORT_SLEEP {
            thread.short_sleeps += 1;
            if thread.short_sleeps > 2 {
                deadline = self.clock + POLLING_SLEEP;
            }
        }
        Action::hold(Wait::Sleep, deadline)
    }

    pub(super) fn alarm(&mut self, index: usize, call: &Call) -> Action {
        let [seconds, ..] = call.args();
        self.set_alarm(index, seconds * SECOND, 0);
        Action::Return(0)
    }

    pub(super) fn setitimer(&mut self, index: usize, call: &Call) -> Action {
        let [which, new_value, old_value, ..] = call.args();
        let tid = self.threads[index].tid;

        // Timers of processor time never expire, since computing takes no time.
        if int(which) == libc::ITIMER_REAL && new_value != 0 {
            let period = memory::read_timeval(tid, new_value);
            let delay = memory::read_timeval(tid, new_value + TIME_BYTES);
            self.set_alarm(index, delay, period);
        }

        write_old_value(tid, old_value);
        Action::Return(0)
    }

    /// Sets the timer of `alarm` and `setitimer`, or stops it if `delay` is 0.
    fn set_alarm(&mut self, index: usize, delay: u64, period: u64) {
        let due = if delay > 0 { self.clock + delay } else { 0 };
        self.set_timer(index, TimerKind::Alarm, due, period);
    }

    pub(super) fn timer_create(&mut self, index: usize, call: &Call) -> Action {
        let [_clock_id, event, timer_id, ..] = call.args();
        let tid = self.threads[index].tid;
        let process = self.threads[index].process;

        let SignalEvent { signal, notify } = SignalEvent::read(tid, event);
        if notify == libc::SIGEV_THREAD || signal > STANDARD_SIGNAL_MAX {
            return Action::Refuse("timer_create with SIGEV_THREAD");
        }

        let id = self.timers.len() as i32;
        let signal = if notify == libc::SIGEV_NONE { 0 } else { signal };
        self.timers.push(Timer { process, kind: TimerKind::Posix(id), signal, due: NEVER, period: 0 });
        memory::write(tid, timer_id, &id.to_ne_bytes());
        Action::Return(0)
    }

    pub(super) fn timer_delete(&mut self, index: usize, call: &Call) -> Action {
        let [timer_id, ..] = call.args();
        self.set_timer(index, TimerKind::Posix(int(timer_id)), 0, 0);
        Action::Return(0)
    }

    pub(super) fn timer_settime(&mut self, index: usize, call: &Call) -> Action {
        let [timer_id, flags, new_value, old_value, ..] = call.args();
        self.set_timer_from_spec(index, TimerKind::Posix(int(timer_id)), flags, new_value);
        write_old_value(self.threads[index].tid, old_value);
        Action::Return(0)
    }

    pub(super) fn timerfd_settime(&mut self, index: usize, call: &Call) -> Action {
        let [fd, flags, new_value, old_value, ..] = call.args();
        let tid = self.threads[index].tid;
        self.set_timer_from_spec(index, TimerKind::File(int(fd)), flags, new_value);
        write_old_value(tid, old_value);

        // Stop the real timer. Then its file is not readable.
        let stopped = call.scratch();
        memory::write_words(tid, stopped, STOPPED_TIMER);
        Action::Try { call: call.with_args(&[fd, flags, stopped, 0]), deadline: 0, attempt: Attempt::Once }
    }

    /// Sets a timer from the `itimerspec` at the address `spec`.
    fn set_timer_from_spec(&mut self, index: usize, kind: TimerKind, flags: u64, spec: u64) {
        let tid = self.threads[index].tid;
        let period = memory::read_timespec(tid, spec);
        let due = match memory::read_timespec(tid, spec + TIME_BYTES) {
            0 => 0,
            time if is_absolute(flags) => Self::deadline_at(time, time > DATE_MIN),
            delay => self.deadline_after(delay),
        };
        self.set_timer(index, kind, due, period);
    }

    /// Sets a timer, or stops it if `due` is 0. Both times are in nanoseconds.
    fn set_timer(&mut self, index: usize, kind: TimerKind, due: u64, period: u64) {
        let process = self.threads[index].process;
        let due = if due > 0 { due } else { NEVER };
        match self.timers.iter_mut().find(|timer| timer.process == process && timer.kind == kind) {
            Some(timer) => {
                timer.due = due;
                timer.period = period;
            }
            None => self.timers.push(Timer { process, kind, signal: libc::SIGALRM, due, period }),
        }
    }
}

/// The fields of a `struct sigevent` that the tracer uses.
struct SignalEvent {
    signal: i32,
    /// How the signal is sent.
    notify: i32,
}

impl SignalEvent {
    fn read(tid: Pid, addr: u64) -> Self {
        if addr == 0 {
            return Self { signal: libc::SIGALRM, notify: libc::SIGEV_SIGNAL };
        }
        let [_value, fields] = memory::read_words(tid, addr);
        Self { signal: int(fields), notify: int(fields >> 32) }
    }
}

const fn is_absolute(flags: u64) -> bool {
    int(flags) & libc::TIMER_ABSTIME != 0
}

/// Writes the previous setting of a timer, unless `addr` is null. The timer is always reported as stopped.
fn write_old_value(tid: Pid, addr: u64) {
    if addr != 0 {
        memory::write_words(tid, addr, STOPPED_TIMER);
    }
}
