//! The time that a node sees: clocks, sleeps and timers.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::arch::Call;
use super::launch::run_call;
use super::memory::{read_time, read_words, write, write_time};
use super::monitor;
use super::node::{Node, TURNS_MAX};
use super::thread::{Action, MONOTONIC_START, State, Timer, TimerKind, Wait};
use super::vdso::{READS, show};

const SECOND: u64 = 1_000_000_000;

/// What `CLOCK_REALTIME` shows at the start of a test: 2026-01-01.
const REALTIME_START: u64 = 1_767_225_600 * SECOND;

/// Maximum calls in a row without progress. A thread that makes more such calls spins.
const SPINS_MAX: u32 = 4096;

/// Weight of a call that yields or polls. A call that reads the time has weight 1.
pub(super) const POLL_SPINS: u32 = 16;

/// Length of the third and later short sleeps in a row, in nanoseconds.
const POLLING_SLEEP: u64 = 10_000_000;

impl Node {
    /// Sets the time of a node that waits. A spinning thread may have moved the node's clock ahead.
    pub(super) fn set_time(&mut self, now: u64) {
        // Many programs take their random seed from the time, so each node has a slightly different time.
        self.clock = self.clock.max(now + 37 * self.place);
    }

    /// Handles a call that reads the time.
    pub(super) fn read_clock(&mut self, at: usize, call: &Call) -> Action {
        let tid = self.threads[at].tid;
        // With a clock page, only every 256th read of the clock is a system call.
        let has_page = match call.number() {
            libc::SYS_clock_gettime => call.arg(0) < 2,
            number => number == libc::SYS_gettimeofday,
        };
        let is_page_used = has_page && !self.pages.is_empty();
        let reads = if is_page_used { READS } else { 1 };
        // The new time is later than all times that the clock page has shown.
        self.clock += u64::from(READS);
        let real = REALTIME_START + self.clock;
        let result = match call.number() {
            libc::SYS_clock_gettime => {
                let nanos = match call.int(0) {
                    libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => real,
                    libc::CLOCK_MONOTONIC
                    | libc::CLOCK_MONOTONIC_RAW
                    | libc::CLOCK_MONOTONIC_COARSE
                    | libc::CLOCK_BOOTTIME => MONOTONIC_START + self.clock,
                    // Clocks of processor time.
                    _ => self.clock,
                };
                write_time(tid, call.arg(1), nanos, 1);
                0
            }
            libc::SYS_gettimeofday => {
                if call.arg(0) != 0 {
                    write_time(tid, call.arg(0), real, 1_000);
                }
                0
            }
            _ => {
                let seconds = real / SECOND;
                if call.arg(0) != 0 {
                    write(tid, call.arg(0), &seconds.to_ne_bytes());
                }
                seconds.cast_signed()
            }
        };
        self.show_time(at);
        self.spin(at, reads).map_or(Action::Return(result), |until| Action::Hold(Wait::Turn, until, result))
    }

    /// Writes the time to the clock page of a thread's process.
    pub(super) fn show_time(&mut self, at: usize) {
        let (tid, process, clock) = (self.threads[at].tid, self.threads[at].process, self.clock);
        for (_, page, shown) in
            self.pages.iter_mut().filter(|(of, _, shown)| *of == process && *shown != clock)
        {
            show(tid, *page, REALTIME_START + clock, MONOTONIC_START + clock);
            *shown = clock;
        }
    }

    /// Counts a call without progress. If the thread spins, returns the time until which it has to wait.
    pub(super) fn spin(&mut self, at: usize, count: u32) -> Option<u64> {
        let spins = &mut self.threads[at].spins;
        *spins += count;
        let above = spins.checked_sub(SPINS_MAX)?;
        let until = self.clock + u64::from(above / POLL_SPINS).min(1_000) * 10_000;
        (above % POLL_SPINS < count).then_some(until)
    }

    /// Counts a poll that does not wait. If the thread does not spin, returns `true`: it may poll without the tracer.
    pub(super) fn may_poll(&mut self, at: usize, count: u32) -> bool {
        let spins = &mut self.threads[at].spins;
        let may_poll = *spins < SPINS_MAX;
        if may_poll {
            *spins += count;
        }
        may_poll
    }

    /// Handles a read of the processor's clock. A thread that reads it in a loop takes turns with other threads.
    pub(super) fn read_ticks(&mut self, at: usize, after: Call) -> io::Result<()> {
        self.clock += u64::from(READS);
        if self.spin(at, 1).is_some() {
            self.clock += 10_000;
            self.make_ready(at, Some(after));
            return Ok(());
        }
        let tid = self.threads[at].tid;
        self.show_time(at);
        after.write(tid)?;
        Ok(ptrace::cont(tid, None)?)
    }

    /// Converts a timeout, or a time of one of the node's clocks, to the time of the test.
    pub(super) const fn deadline(&self, nanos: u64, is_absolute: bool, is_real: bool) -> u64 {
        match (is_absolute, is_real) {
            (false, _) => self.clock.saturating_add(nanos),
            (true, true) => nanos.saturating_sub(REALTIME_START),
            (true, false) => nanos.saturating_sub(MONOTONIC_START),
        }
    }

    pub(super) fn sleep(&mut self, at: usize, call: &Call) -> Action {
        const SHORT: u64 = 100_000;
        let tid = self.threads[at].tid;
        let mut until = if call.number() == libc::SYS_nanosleep {
            self.deadline(read_time(tid, call.arg(0), 1), false, false)
        } else {
            let is_absolute = call.int(1) & libc::TIMER_ABSTIME != 0;
            self.deadline(read_time(tid, call.arg(2), 1), is_absolute, call.int(0) == libc::CLOCK_REALTIME)
        };
        let (length, process) = (until.saturating_sub(self.clock), self.threads[at].process);
        // The monitor is the first thread that a Go program starts.
        let is_second = || self.threads[..at].iter().filter(|thread| thread.process == process).count() == 1;
        let is_monitor = self.threads[at].is_go && length == monitor::FIRST_SLEEP && is_second();
        let thread = &mut self.threads[at];
        thread.is_monitor |= is_monitor;
        if thread.is_monitor {
            until = until.max(self.clock + monitor::DELAY);
        }
        if length <= SHORT {
            // Some programs poll with short sleeps.
            thread.short_sleeps += 1;
            if thread.short_sleeps > 2 {
                until = self.clock + POLLING_SLEEP;
            }
        }
        Action::Hold(Wait::Sleep, until, 0)
    }

    pub(super) fn create_timer(&mut self, at: usize, call: &Call) -> Action {
        let (tid, process) = (self.threads[at].tid, self.threads[at].process);
        // `struct sigevent`: a value, the signal, and how it is sent.
        let [_, event] = if call.arg(1) == 0 { [0, 14] } else { read_words(tid, call.arg(1)) };
        let [signal, how] = [event as i32, (event >> 32) as i32];
        if how == libc::SIGEV_THREAD || signal > 31 {
            return Action::Refuse("timer_create with SIGEV_THREAD");
        }
        let number = self.timers.len() as i32;
        let signal = if how == libc::SIGEV_NONE { 0 } else { signal };
        self.timers.push(Timer { process, kind: TimerKind::Posix(number), signal, due: u64::MAX, every: 0 });
        write(tid, call.arg(2), &number.to_ne_bytes());
        Action::Return(0)
    }

    /// Sets a timer, or stops it if `first` is 0. Both times are in nanoseconds.
    pub(super) fn set_timer(&mut self, at: usize, kind: TimerKind, first: u64, every: u64) {
        let process = self.threads[at].process;
        let due = if first > 0 { first } else { u64::MAX };
        let mut timers = self.timers.iter_mut();
        if let Some(timer) = timers.find(|timer| timer.process == process && timer.kind == kind) {
            (timer.due, timer.every) = (due, every);
        } else {
            self.timers.push(Timer { process, kind, signal: libc::SIGALRM, due, every });
        }
    }

    /// Time of the node's next timeout, timer or turn, in nanoseconds. A paused node has no next time.
    pub(super) fn next_due(&self) -> Option<u64> {
        Some(self.idle_until.unwrap_or_else(|| self.earliest()))
            .filter(|&due| due < u64::MAX && !self.is_paused)
    }

    /// The earliest deadline of the node, or `u64::MAX`.
    pub(super) fn earliest(&self) -> u64 {
        let held = self.threads.iter().filter(|thread| matches!(thread.state, State::Held(_)));
        let next_turn = (self.turns >= TURNS_MAX).then_some(self.clock + 10_000_000);
        let timers = self.timers.iter().map(|timer| timer.due);
        held.map(|thread| self.due(thread)).chain(timers).chain(next_turn).min().unwrap_or(u64::MAX)
    }

    /// Sets the time, and ends the waits and timers that are due.
    pub(super) fn handle_timeout(&mut self, now: u64) {
        self.set_time(now);
        self.turns = 0;
        let is_due = |due: u64| due < now;
        if self.is_paused || self.idle_until.is_some_and(|until| !is_due(until)) {
            return;
        }
        self.idle_until = None;
        let held =
            self.threads.iter().enumerate().filter(|(_, thread)| matches!(thread.state, State::Held(_)));
        let mut due: Vec<_> =
            held.map(|(at, thread)| (self.due(thread), at)).filter(|&(due, _)| is_due(due)).collect();
        due.sort_unstable();
        for (_, at) in due {
            self.end_wait(at);
        }
        for place in 0..self.timers.len() {
            let Timer { process, kind, signal, due, every } = self.timers[place];
            if !is_due(due) {
                continue;
            }
            self.timers[place].due = if every > 0 { due + every } else { u64::MAX };
            if let TimerKind::File(fd) = kind {
                self.expire(process, fd);
            } else {
                let _ = kill(process, Signal::try_from(signal).ok());
                self.interrupt(process, None);
            }
        }
    }

    /// Makes a timerfd readable. For this, a held thread of its process sets the timer and waits until it has expired.
    fn expire(&mut self, process: Pid, fd: i32) {
        let is_held = |state| matches!(state, State::Held(_));
        let Some((tid, call)) = self.threads.iter().find_map(|thread| {
            let is_there = thread.process == process && is_held(thread.state);
            thread.call.filter(|_| is_there).map(|call| (thread.tid, call))
        }) else {
            return;
        };
        let (addr, fd) = (call.scratch(), u64::from(fd.cast_unsigned()));
        write(tid, addr, [0, 0, 0, 1_u64].map(u64::to_ne_bytes).as_flattened());
        // The node may have closed the descriptor and reused its number for another file.
        if run_call(tid, call, libc::SYS_timerfd_settime, &[fd, 0, addr, 0]).is_ok() {
            write(tid, addr, &(fd | 1 << 32).to_ne_bytes());
            let _ = run_call(tid, call, libc::SYS_poll, &[addr, 1, u64::MAX]);
        }
        // The thread may be resumed without new registers. Then it has to make its own call.
        let _ = call.again().write(tid);
        self.note_change();
    }
}
