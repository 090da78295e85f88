//! The timers of a node's processes. All times are in nanoseconds since the start of the test, or in the
//! node's CPU time.

use nix::unistd::Pid;

use super::epoch::Clock;
use crate::workbench::tracer::threads::thread::NEVER;

/// Maximum timers of a node.
const TIMERS_MAX: usize = 65_536;

#[derive(Default)]
pub(crate) struct Timers {
    timers: Vec<Timer>,
    /// The `timerfd`s that have expired, but that only a thread of their process can make readable.
    pub(crate) expired_files: Vec<(Pid, i32)>,
}

#[derive(Clone, Copy)]
pub(crate) struct Timer {
    pub(crate) process: Pid,
    pub(crate) id: TimerId,
    pub(crate) clock: Clock,
    /// The signal that the timer sends, or 0.
    pub(crate) signal: i32,
    /// The next expiry, or [`NEVER`].
    pub(crate) due: u64,
    /// 0 if the timer expires only once.
    pub(crate) period: u64,
    /// Number of expiries since the timer was set or read.
    pub(crate) expiries: u64,
    pub(crate) on_jump: OnJump,
}

/// What a jump of the date does to a timer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnJump {
    Nothing,
    /// The timer is a `timerfd` with `TFD_TIMER_CANCEL_ON_SET`.
    Cancel,
    /// The date has jumped, so the next read of that timer fails.
    Cancelled,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum TimerId {
    /// A timer of `alarm` and `setitimer`, such as `ITIMER_REAL`.
    Interval(i32),
    /// A timer of `timer_create`, with its number.
    Posix(i32),
    /// A `timerfd`, with its descriptor.
    File(i32),
}

impl Timer {
    pub(crate) const fn stopped(process: Pid, id: TimerId, clock: Clock, signal: i32) -> Self {
        Self { process, id, clock, signal, due: NEVER, period: 0, expiries: 0, on_jump: OnJump::Nothing }
    }

    /// Selects the time that this timer follows.
    pub(crate) fn time_of(&self, now: u64, processor_time: u64) -> u64 {
        if self.clock == Clock::Processor { processor_time } else { now }
    }

    /// The time until the next expiry. It is 0 only if the timer is stopped.
    pub(crate) fn time_left(&self, now: u64) -> u64 {
        if self.due == NEVER { 0 } else { self.due.saturating_sub(now).max(1) }
    }

    /// The time of the next expiry. CPU time passes only while a thread is busy, and its turns end the wait.
    fn next_expiry(&self) -> u64 {
        if self.clock == Clock::Processor { NEVER } else { self.due }
    }
}

impl Timers {
    pub(crate) fn find(&mut self, process: Pid, id: TimerId) -> Option<&mut Timer> {
        self.timers.iter_mut().find(|timer| timer.process == process && timer.id == id)
    }

    /// Adds a timer. Returns `None` at the limit of timers.
    pub(crate) fn add(&mut self, timer: Timer) -> Option<&mut Timer> {
        if self.timers.len() == TIMERS_MAX {
            return None;
        }
        self.timers.push(timer);
        self.timers.last_mut()
    }

    /// Removes the timers of a process whose ids match.
    pub(crate) fn remove(&mut self, process: Pid, matches: impl Fn(TimerId) -> bool) {
        self.timers.retain(|timer| timer.process != process || !matches(timer.id));
        self.expired_files.retain(|&(owner, fd)| owner != process || !matches(TimerId::File(fd)));
    }

    /// Returns the timers for a copy of the node's only process. The kernel has no part in them, except in a `timerfd`.
    pub(crate) fn copied(&self, process: Pid) -> Self {
        Self {
            timers: self.timers.iter().map(|&timer| Timer { process, ..timer }).collect(),
            expired_files: self.expired_files.iter().map(|&(_, fd)| (process, fd)).collect(),
        }
    }

    pub(crate) const fn has_expired_files(&self) -> bool {
        !self.expired_files.is_empty()
    }

    /// The next expiries in the time of the test. Timers of CPU time have none.
    pub(super) fn deadlines(&mut self) -> impl Iterator<Item = &mut u64> {
        self.timers.iter_mut().filter(|timer| timer.clock != Clock::Processor).map(|timer| &mut timer.due)
    }

    /// Notes a jump of the date. Returns the `timerfd`s that it cancels, each with its process.
    pub(super) fn cancel_on_jump(&mut self) -> Vec<(Pid, i32)> {
        let mut cancelled = Vec::new();
        for timer in self.timers.iter_mut().filter(|timer| timer.on_jump == OnJump::Cancel) {
            timer.on_jump = OnJump::Cancelled;
            if let TimerId::File(fd) = timer.id {
                cancelled.push((timer.process, fd));
            }
        }
        cancelled
    }

    pub(crate) fn next_due(&self) -> u64 {
        self.timers.iter().map(Timer::next_expiry).min().unwrap_or(NEVER)
    }

    /// Returns a timer that is due before the time of its clock, and sets its next expiry.
    pub(super) fn pop_due(&mut self, now: u64, processor_time: u64) -> Option<Timer> {
        let timer = self.timers.iter_mut().find(|timer| timer.due < timer.time_of(now, processor_time))?;
        let now = timer.time_of(now, processor_time);
        // The division fails for the period 0, with which a timer expires only once.
        if let Some(missed) = (now - timer.due).checked_div(timer.period) {
            timer.expiries += missed + 1;
            timer.due = timer.due.saturating_add((missed + 1).saturating_mul(timer.period));
        } else {
            timer.expiries += 1;
            timer.due = NEVER;
        }
        Some(*timer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_are_refused_at_the_limit() {
        let timer = Timer::stopped(Pid::from_raw(1), TimerId::Posix(0), Clock::Monotonic, 0);
        let mut timers = Timers::default();
        let added = std::iter::from_fn(|| timers.add(timer).map(drop)).count();
        assert_eq!(added, TIMERS_MAX);
    }
}
