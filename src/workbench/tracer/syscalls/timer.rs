//! Calls that create, set or read a timer.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int, to_arg, uint};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory::{self, MICROSECOND, SECOND, TIME_BYTES};
use crate::workbench::tracer::ptrace::procfs::{STANDARD_SIGNAL_MAX, timerfd_clock};
use crate::workbench::tracer::threads::thread::NEVER;
use crate::workbench::tracer::time::epoch::Clock;
use crate::workbench::tracer::time::timers::{OnJump, Timer, TimerId};

/// The flags with which a jump of the date cancels a `timerfd`.
const CANCEL_ON_SET: i32 = libc::TFD_TIMER_ABSTIME | libc::TFD_TIMER_CANCEL_ON_SET;

/// The setting of a timer, in nanoseconds.
#[derive(Clone, Copy, Default)]
struct Setting {
    period: u64,
    /// The time of the next expiry, or the time until then. 0 stops the timer.
    value: u64,
}

impl Node {
    pub(super) fn alarm(&mut self, index: usize, call: &Call) -> Action {
        let [seconds, ..] = call.args();
        let id = TimerId::Interval(libc::ITIMER_REAL);
        let left = self.setting(index, id).value;
        self.set_interval_timer(
            index,
            libc::ITIMER_REAL,
            Setting { period: 0, value: u64::from(uint(seconds)) * SECOND },
        );

        // The result is rounded, but it is 0 only without a pending alarm.
        let seconds_left = (left.saturating_add(SECOND / 2) / SECOND).max(left.min(1));
        Action::Return(seconds_left.cast_signed())
    }

    pub(super) fn setitimer(&mut self, index: usize, call: &Call) -> Action {
        let [which, new_value, old_value, ..] = call.args();
        let tid = self.threads[index].tid;
        let new =
            if new_value == 0 { Some(Setting::default()) } else { Setting::read_itimerval(tid, new_value) };
        let Some(new) = new.filter(|_| is_interval_timer(which)) else { return Action::Make };

        self.setting(index, TimerId::Interval(int(which))).write_itimerval(tid, old_value);
        self.set_interval_timer(index, int(which), new);
        Action::Return(0)
    }

    pub(super) fn getitimer(&mut self, index: usize, call: &Call) -> Action {
        let [which, value, ..] = call.args();
        if !is_interval_timer(which) {
            return Action::Make;
        }
        self.setting(index, TimerId::Interval(int(which))).write_itimerval(self.threads[index].tid, value);
        Action::Return(0)
    }

    fn set_interval_timer(&mut self, index: usize, which: i32, setting: Setting) {
        let process = self.threads[index].process;
        let id = TimerId::Interval(which);
        let (clock, signal) = match which {
            libc::ITIMER_VIRTUAL => (Clock::Processor, libc::SIGVTALRM),
            libc::ITIMER_PROF => (Clock::Processor, libc::SIGPROF),
            _ => (Clock::Monotonic, libc::SIGALRM),
        };
        self.timers.remove(process, |other| other == id);
        self.timers.add(Timer::stopped(process, id, clock, signal));
        self.set_timer(index, id, 0, setting);
    }

    pub(super) fn timer_create(&mut self, index: usize, call: &Call) -> Action {
        let [clock_id, event, timer_id, ..] = call.args();
        let tid = self.threads[index].tid;
        let process = self.threads[index].process;
        let Some(clock) = Clock::from_id(int(clock_id)) else { return Action::Make };

        let SignalEvent { signal, notify } = SignalEvent::read(tid, event);
        if notify == libc::SIGEV_THREAD || signal > STANDARD_SIGNAL_MAX {
            return Action::Refuse("timer_create with SIGEV_THREAD");
        }
        let signal = if notify == libc::SIGEV_NONE { 0 } else { signal };

        let mut number = 0;
        while self.timers.find(process, TimerId::Posix(number)).is_some() {
            number += 1;
        }
        if self.timers.add(Timer::stopped(process, TimerId::Posix(number), clock, signal)).is_none() {
            return Action::error(libc::EAGAIN);
        }
        memory::write(tid, timer_id, &number.to_ne_bytes());
        Action::Return(0)
    }

    pub(super) fn timer_delete(&mut self, index: usize, call: &Call) -> Action {
        let [timer_id, ..] = call.args();
        let Some(id) = self.posix_timer(index, timer_id) else { return Action::Make };
        self.timers.remove(self.threads[index].process, |other| other == id);
        Action::Return(0)
    }

    pub(super) fn timer_settime(&mut self, index: usize, call: &Call) -> Action {
        let [timer_id, flags, new_value, old_value, ..] = call.args();
        let tid = self.threads[index].tid;
        let Some(id) = self.posix_timer(index, timer_id) else { return Action::Make };
        let Some(new) = Setting::read_itimerspec(tid, new_value) else { return Action::Make };

        self.setting(index, id).write_itimerspec(tid, old_value);
        self.set_timer(index, id, flags, new);
        Action::Return(0)
    }

    pub(super) fn timer_gettime(&mut self, index: usize, call: &Call) -> Action {
        let [timer_id, value, ..] = call.args();
        let Some(id) = self.posix_timer(index, timer_id) else { return Action::Make };
        self.setting(index, id).write_itimerspec(self.threads[index].tid, value);
        Action::Return(0)
    }

    /// Returns the id of a timer of `timer_create`, if the thread's process has this timer.
    fn posix_timer(&mut self, index: usize, timer_id: u64) -> Option<TimerId> {
        Some(self.timers.find(self.threads[index].process, TimerId::Posix(int(timer_id)))?.id)
    }

    /// Forgets an earlier timer that had the descriptor of a new one.
    pub(super) fn finish_timerfd_create(&mut self, index: usize, _: &Call, fd: i64) -> Action {
        self.timers.remove(self.threads[index].process, |id| id == TimerId::File(fd as i32));
        Action::Return(fd)
    }

    pub(super) fn finish_timerfd_settime(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [fd, flags, new_value, old_value, ..] = call.args();
        let tid = self.threads[index].tid;
        let process = self.threads[index].process;
        let id = TimerId::File(int(fd));
        if result < 0 {
            return Action::Return(result);
        }
        let Some(new) = Setting::read_itimerspec(tid, new_value) else { return Action::error(libc::EINVAL) };

        if self.timers.find(process, id).is_none() {
            let clock = timerfd_clock(tid, int(fd)).and_then(Clock::from_id).unwrap_or(Clock::Monotonic);
            if self.timers.add(Timer::stopped(process, id, clock, 0)).is_none() {
                return Action::error(libc::ENOMEM);
            }
        }
        self.setting(index, id).write_itimerspec(tid, old_value);
        self.set_timer(index, id, flags, new);

        let Some(timer) = self.timers.find(process, id) else { return Action::Return(0) };
        let cancels = timer.clock == Clock::Realtime && int(flags) & CANCEL_ON_SET == CANCEL_ON_SET;
        let on_jump = if cancels { OnJump::Cancel } else { OnJump::Nothing };
        // As in Linux, the call reports a jump that no read has reported, although it has set the timer.
        let was_cancelled = std::mem::replace(&mut timer.on_jump, on_jump) == OnJump::Cancelled;
        if was_cancelled && cancels && new.value != 0 {
            Action::error(libc::ECANCELED)
        } else {
            Action::Return(0)
        }
    }

    pub(super) fn finish_timerfd_gettime(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [fd, value, ..] = call.args();
        if result == 0 {
            self.setting(index, TimerId::File(int(fd))).write_itimerspec(self.threads[index].tid, value);
        }
        Action::Return(result)
    }

    /// Lets a thread make the expired `timerfd`s of its process readable. Returns whether it has made calls for this.
    pub(super) fn expire_own_timerfds(&mut self, index: usize) -> bool {
        /// An `itimerspec` without a period.
        const IN_ONE_NANOSECOND: [u64; 4] = [0, 0, 0, 1];

        let thread = &mut self.threads[index];
        let process = thread.process;
        let mut has_made_calls = false;
        for (_, fd) in self.timers.expired_files.extract_if(.., |(owner, _)| *owner == process) {
            has_made_calls = true;
            let scratch = thread.call().scratch();
            memory::write_words(thread.tid, scratch, IN_ONE_NANOSECOND);
            // The node may have closed the descriptor and reused its number for another file.
            if thread.inject(libc::SYS_timerfd_settime, &[to_arg(fd), 0, scratch, 0]).is_ok() {
                memory::write_pollfd(thread.tid, scratch, fd);
                let _ = thread.inject(libc::SYS_ppoll, &[scratch, 1, 0, 0]);
            }
        }

        if has_made_calls {
            self.note_change();
        }
        has_made_calls
    }

    /// Returns the period of a timer, and the time until its next expiry.
    fn setting(&mut self, index: usize, id: TimerId) -> Setting {
        match self.timers.find(self.threads[index].process, id) {
            Some(timer) => {
                let now = timer.time_of(self.clock, self.processor_clock);
                Setting { period: timer.period, value: timer.time_left(now) }
            }
            None => Setting::default(),
        }
    }

    /// Sets a timer that exists. A time in the past expires at once.
    fn set_timer(&mut self, index: usize, id: TimerId, flags: u64, setting: Setting) {
        let Some(timer) = self.timers.find(self.threads[index].process, id) else { return };
        let now = timer.time_of(self.clock, self.processor_clock);
        timer.period = setting.period;
        timer.expiries = 0;
        timer.due = if setting.value == 0 {
            NEVER
        } else if int(flags) & libc::TIMER_ABSTIME != 0 {
            self.epochs.since_start(timer.clock, setting.value)
        } else {
            now.saturating_add(setting.value)
        };

        if timer.due <= now {
            self.expire_timers(self.clock + 1);
        }
    }
}

/// Stops the real timer, so that its file is not readable. The tracer then sets its own timer.
pub(super) fn timerfd_settime(tid: Pid, call: &Call) -> Action {
    let [fd, flags, ..] = call.args();
    let stopped = call.scratch();
    Setting::default().write_itimerspec(tid, stopped);
    Action::Observe(call.with_args(&[fd, flags, stopped, 0]))
}

const fn is_interval_timer(which: u64) -> bool {
    matches!(int(which), libc::ITIMER_REAL | libc::ITIMER_VIRTUAL | libc::ITIMER_PROF)
}

impl Setting {
    fn read_itimerspec(tid: Pid, addr: u64) -> Option<Self> {
        Some(Self {
            period: memory::read_timespec(tid, addr)?,
            value: memory::read_timespec(tid, addr + TIME_BYTES)?,
        })
    }

    fn read_itimerval(tid: Pid, addr: u64) -> Option<Self> {
        Some(Self {
            period: memory::read_timeval(tid, addr)?,
            value: memory::read_timeval(tid, addr + TIME_BYTES)?,
        })
    }

    /// Writes the setting, unless `addr` is null.
    fn write_itimerspec(self, tid: Pid, addr: u64) {
        if addr != 0 {
            memory::write_timespec(tid, addr, self.period);
            memory::write_timespec(tid, addr + TIME_BYTES, self.value);
        }
    }

    /// Writes the setting, unless `addr` is null.
    fn write_itimerval(self, tid: Pid, addr: u64) {
        if addr != 0 {
            memory::write_timeval(tid, addr, self.period);
            memory::write_timeval(tid, addr + TIME_BYTES, self.value.saturating_add(MICROSECOND - 1));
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
