//! The time that a node sees, and the deadlines of its threads and timers. All times are in nanoseconds.

use std::io;

use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::arch::{Call, to_arg};
use super::launch::run_call;
use super::memory::{self, MILLISECOND, SECOND};
use super::node::{Node, TURNS_MAX};
use super::thread::{NEVER, Timer, TimerKind};
use super::vdso::{READS_PER_CALL, write_clock_page};

/// What `CLOCK_REALTIME` shows at the start of a test: 2026-01-01.
pub(super) const REALTIME_START: u64 = 1_767_225_600 * SECOND;

/// What `CLOCK_MONOTONIC` shows at the start of a test.
pub(super) const MONOTONIC_START: u64 = 1_000 * SECOND;

/// Difference between the clocks of consecutive nodes. Many programs take their random seed from the time.
const NODE_OFFSET: u64 = 37;

/// Maximum calls in a row without progress. A thread that makes more such calls spins.
const SPINS_MAX: u32 = 4096;

/// Weight of a call that yields or polls. A call that reads the time has weight 1.
pub(super) const POLL_SPINS: u32 = 16;

/// Each wait of a spinning thread is this much longer than its last one, up to [`SPIN_WAIT_MAX`].
const SPIN_STEP: u64 = 10_000;
const SPIN_WAIT_MAX: u64 = 10 * MILLISECOND;

/// Time after which a node that has reached [`TURNS_MAX`] continues.
const TURNS_DELAY: u64 = 10 * MILLISECOND;

impl Node {
    /// Sets the time of a node that waits. A spinning thread may have moved the node's clock ahead.
    pub(super) fn set_time(&mut self, now: u64) {
        self.clock = self.clock.max(now + NODE_OFFSET * self.number);
    }

    /// Advances the clock beyond all times that the clock page has shown, and returns it.
    pub(super) fn read_clock(&mut self) -> u64 {
        self.clock += u64::from(READS_PER_CALL);
        self.clock
    }

    /// Writes the time to the clock page of a thread's process.
    pub(super) fn show_time(&mut self, index: usize) {
        let thread = &self.threads[index];
        let now = self.clock;
        for page in &mut self.pages {
            if page.process == thread.process && page.shown != now {
                write_clock_page(thread.tid, page.addr, REALTIME_START + now, MONOTONIC_START + now);
                page.shown = now;
            }
        }
    }

    /// Counts a call without progress. If the thread spins, returns the time until which it has to wait.
    pub(super) fn spin(&mut self, index: usize, weight: u32) -> Option<u64> {
        let thread = &mut self.threads[index];
        thread.spins += weight;

        // Above the limit, the thread waits each time that its count passes a multiple of `POLL_SPINS`.
        let excess = thread.spins.checked_sub(SPINS_MAX)?;
        if excess % POLL_SPINS >= weight {
            return None;
        }
        let waits = u64::from(excess / POLL_SPINS);
        Some(self.clock + (waits * SPIN_STEP).min(SPIN_WAIT_MAX))
    }

    /// Counts a poll that does not wait. If the thread does not spin, returns `true`: it may poll without the tracer.
    pub(super) fn may_poll(&mut self, index: usize, weight: u32) -> bool {
        let thread = &mut self.threads[index];
        if thread.spins >= SPINS_MAX {
            return false;
        }
        thread.spins += weight;
        true
    }

    /// Handles a read of the processor's clock. A thread that reads it in a loop takes turns with other threads.
    pub(super) fn handle_rdtsc(&mut self, index: usize, after: Call) -> io::Result<()> {
        self.read_clock();
        if self.spin(index, 1).is_some() {
            self.clock += SPIN_STEP;
            self.make_ready(index, Some(after));
            return Ok(());
        }

        self.show_time(index);
        after.resume(self.threads[index].tid)
    }

    /// Converts a timeout to the time of the test.
    pub(super) const fn deadline_after(&self, nanos: u64) -> u64 {
        self.clock.saturating_add(nanos)
    }

    /// Converts the timeout at an address to the time of the test. A null pointer means no timeout.
    pub(super) fn deadline_after_timespec(&self, tid: Pid, addr: u64) -> u64 {
        if addr == 0 { NEVER } else { self.deadline_after(memory::read_timespec(tid, addr)) }
    }

    /// Converts a time of `CLOCK_REALTIME` or `CLOCK_MONOTONIC` to the time of the test.
    pub(super) const fn deadline_at(nanos: u64, is_realtime: bool) -> u64 {
        nanos.saturating_sub(if is_realtime { REALTIME_START } else { MONOTONIC_START })
    }

    /// Time of the node's next timeout, timer or turn. A paused node has no next time.
    pub(super) fn next_due(&self) -> Option<u64> {
        if self.is_paused {
            return None;
        }
        let due = self.idle_until.unwrap_or_else(|| self.earliest_deadline());
        (due != NEVER).then_some(due)
    }

    /// The earliest deadline of the node, or [`NEVER`].
    pub(super) fn earliest_deadline(&self) -> u64 {
        let waits = self.threads.iter().filter(|thread| thread.is_held()).map(|thread| self.due(thread));
        let timers = self.timers.iter().map(|timer| timer.due);
        let next_turn = (self.turns >= TURNS_MAX).then_some(self.clock + TURNS_DELAY);
        waits.chain(timers).chain(next_turn).min().unwrap_or(NEVER)
    }

    /// Sets the time, and ends the waits and timers that are due.
    pub(super) fn handle_timeout(&mut self, now: u64) {
        self.set_time(now);
        self.turns = 0;
        if self.is_paused || self.idle_until.is_some_and(|until| until >= now) {
            return;
        }

        self.idle_until = None;
        self.end_due_waits(now);
        self.expire_timers(now);
    }

    /// Ends the waits that are due, in the order of their deadlines.
    fn end_due_waits(&mut self, now: u64) {
        let mut ended = Vec::new();
        for (index, thread) in self.threads.iter().enumerate().filter(|(_, thread)| thread.is_held()) {
            let due = self.due(thread);
            if due < now {
                ended.push((due, index));
            }
        }

        ended.sort_unstable();
        for (_, index) in ended {
            self.end_wait(index);
        }
    }

    fn expire_timers(&mut self, now: u64) {
        for index in 0..self.timers.len() {
            let Timer { process, kind, signal, due, period } = self.timers[index];
            if due >= now {
                continue;
            }

            self.timers[index].due = if period > 0 { due + period } else { NEVER };
            if let TimerKind::File(fd) = kind {
                self.expire_timerfd(process, fd);
            } else {
                let _ = kill(process, Signal::try_from(signal).ok());
                self.interrupt(process, None);
            }
        }
    }

    /// Makes a timerfd readable. For this, a held thread of its process sets the timer and waits until it has expired.
    fn expire_timerfd(&mut self, process: Pid, fd: i32) {
        /// An `itimerspec` without a period.
        const IN_ONE_NANOSECOND: [u64; 4] = [0, 0, 0, 1];
        const NO_TIMEOUT: u64 = u64::MAX;

        let mut held = self.threads.iter().filter(|thread| thread.process == process && thread.is_held());
        let Some((tid, call)) = held.find_map(|thread| Some((thread.tid, thread.call?))) else { return };

        let scratch = call.scratch();
        memory::write_words(tid, scratch, IN_ONE_NANOSECOND);
        // The node may have closed the descriptor and reused its number for another file.
        if run_call(tid, call, libc::SYS_timerfd_settime, &[to_arg(fd), 0, scratch, 0]).is_ok() {
            memory::write_pollfd(tid, scratch, fd);
            let _ = run_call(tid, call, libc::SYS_poll, &[scratch, 1, NO_TIMEOUT]);
        }

        // The thread may be resumed without new registers. Then it has to make its own call.
        let _ = call.again().write(tid);
        self.note_change();
    }
}
