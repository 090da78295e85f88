//! The time that a node sees, and the deadlines of its threads and timers. All times are in nanoseconds.
//!
//! Each read of a clock takes [`READ_TIME`]. So a later read shows a later time, also in another node.

use std::io;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::epoch::Clock;
use super::timers::{Timer, TimerId};
use super::vdso::{READ_TIME, READS_MAX};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::signals::Receiver;
use crate::workbench::tracer::threads::thread::{NEVER, Position, Resume, Wait};

/// The time of a read that is [slow](crate::workbench::tracer::threads::effort::Effort::has_slow_reads).
const SLOW_READ_TIME: u64 = 10 * READ_TIME;

impl Node {
    /// Advances the node's clock by a read, and returns what this clock shows.
    pub(crate) const fn read_clock(&mut self, clock: Clock) -> u64 {
        let time = if self.effort.count_read() { SLOW_READ_TIME } else { READ_TIME };
        self.clock += time;
        self.processor_clock += time;
        match clock {
            Clock::Realtime => self.epochs.realtime + self.clock,
            Clock::Monotonic => self.epochs.monotonic_at(self.clock),
            Clock::Processor => self.processor_clock,
        }
    }

    /// Advances the node's clock by the reads of a stopped thread from its clock page.
    pub(crate) fn count_reads(&mut self, index: usize) {
        let thread = &self.threads[index];
        if let Some(page) = self.pages.iter_mut().find(|page| page.process == thread.process) {
            let elapsed = page.take_elapsed(thread.tid);
            self.clock += elapsed;
            self.processor_clock += elapsed;
        }
    }

    /// Writes the time to the clock page of a thread's process.
    pub(crate) fn show_time(&mut self, index: usize) {
        let thread = &self.threads[index];
        if let Some(page) = self.pages.iter_mut().find(|page| page.process == thread.process) {
            let reads_max = if self.effort.has_slow_reads() { 0 } else { READS_MAX };
            page.show(thread.tid, self.epochs, self.clock, reads_max);
        }
    }

    /// Handles a thread that has read the processor's clock. If it does so in a loop, it has to wait.
    pub(crate) fn handle_rdtsc(&mut self, index: usize) -> io::Result<()> {
        self.read_clock(Clock::Monotonic);
        self.show_time(index);

        let deadline = self.spin(index);
        let thread = &mut self.threads[index];
        let Some(deadline) = deadline else { return thread.resume() };
        thread.position = Position::Program;
        thread.hold(Wait::Turn, deadline, Resume::Continue);
        Ok(())
    }

    /// Converts a timeout to the time of the test.
    pub(crate) const fn deadline_after(&self, nanos: u64) -> u64 {
        self.clock.saturating_add(nanos)
    }

    /// Converts the timeout at an address to the time of the test. A null pointer means no timeout.
    ///
    /// Returns `None` if the `timespec` is invalid.
    pub(crate) fn deadline_after_timespec(&self, tid: Pid, addr: u64) -> Option<u64> {
        if addr == 0 { Some(NEVER) } else { Some(self.deadline_after(memory::read_timespec(tid, addr)?)) }
    }

    /// Converts the time of a clock at an address in the same way.
    pub(crate) fn deadline_at_timespec(&self, tid: Pid, addr: u64, clock: Clock) -> Option<u64> {
        if addr == 0 {
            Some(NEVER)
        } else {
            Some(self.epochs.since_start(clock, memory::read_timespec(tid, addr)?))
        }
    }

    /// Time of the node's next timeout, timer or turn. A paused node has no next time.
    pub(crate) fn next_due(&self) -> Option<u64> {
        if self.is_paused {
            return None;
        }
        let due = self.idle_until.unwrap_or_else(|| self.earliest_deadline());
        (due != NEVER).then(|| self.undrifted(due))
    }

    /// The earliest deadline of the node, or [`NEVER`]. That of Go's monitor counts as later while it has no work.
    pub(crate) fn earliest_deadline(&self) -> u64 {
        let waits = self.threads.iter().filter(|thread| thread.is_held()).map(|thread| self.due(thread));
        waits.fold(self.timers.next_due(), u64::min)
    }

    /// Sets the time, and ends the waits and timers that are due.
    pub(crate) fn handle_timeout(&mut self, now: u64) {
        // A thread that is held because it spins or computes would have used this time.
        if self.effort.is_busy() && !self.is_paused {
            self.processor_clock += now.saturating_sub(self.clock);
        }
        self.drift_clock(now);
        self.now = now;
        self.clock = self.clock.max(now);
        self.effort.begin_instant(now);
        // A deadline is due only when the time is later, because some programs loop until the time is greater.
        if self.is_paused || self.idle_until.is_some_and(|until| until >= now) {
            return;
        }

        self.idle_until = None;
        self.expire_timers(now);
        self.end_due_waits(now);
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

    /// Expires the timers that are due before `now`.
    pub(crate) fn expire_timers(&mut self, now: u64) {
        // A timer of CPU time also expires at exactly its time, because that clock stands still while the node waits.
        let cpu_time = self.processor_clock + 1;
        while let Some(Timer { process, id, signal, .. }) = self.timers.pop_due(now, cpu_time) {
            // A timer that sends no signal has the number 0, which is no `Signal`.
            if let TimerId::File(fd) = id {
                self.expire_timerfd(process, fd);
            } else if let Ok(signal) = Signal::try_from(signal) {
                let _ = kill(process, signal);
                self.note_signal(Receiver::Process(process));
                self.wake_receiver();
            }
        }
    }

    pub(super) fn expire_timerfd(&mut self, process: Pid, fd: i32) {
        self.note_change();
        if !self.descriptors.expire_timerfd(process, fd)
            && !self.timers.expired_files.contains(&(process, fd))
        {
            self.timers.expired_files.push((process, fd));
        }
    }
}
