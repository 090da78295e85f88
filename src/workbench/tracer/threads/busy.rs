//! Threads that do not wait: they poll in a loop, compute, or block in a call that is not traced.

use std::io;

use nix::sys::ptrace;

use super::effort::DELAY;
use super::thread::{Interrupted, Position, Resume, State, Wait};
use crate::workbench::tracer::node::{Node, ignore_killed};
use crate::workbench::tracer::ptrace::procfs::{blocked_call, processor_time};
use crate::workbench::tracer::signals::jobs::is_group_stop;

/// Number of polls in a row that take no time.
const FREE_SPINS: u32 = 256;

/// Number of polls that take no time after new input, so that a loop can handle the input at once.
const SPINS_PER_INPUT: u32 = 32;

/// Each further poll takes this much longer than the previous one, in nanoseconds, up to [`DELAY`].
const SPIN_STEP: u64 = 200;

/// The time that a poll takes after this number of polls in a row, in nanoseconds.
pub(crate) fn polling_delay(polls: u32) -> u64 {
    (u64::from(polls.saturating_sub(FREE_SPINS)) * SPIN_STEP).min(DELAY)
}

impl Node {
    /// Counts a call that polls. If the thread spins, returns the time until which it has to wait.
    pub(crate) fn spin(&mut self, index: usize) -> Option<u64> {
        let activity = &mut self.threads[index].activity;
        if activity.free_spins > 0 {
            activity.free_spins -= 1;
            return None;
        }

        activity.spins = activity.spins.saturating_add(1);
        let delay = polling_delay(activity.spins);
        (delay > 0).then_some(self.clock + delay)
    }

    /// Lets the threads that spin or compute handle new input.
    pub(crate) fn wake_spinning_threads(&mut self) {
        for index in 0..self.threads.len() {
            if matches!(self.threads[index].state, State::Held(Wait::Turn)) {
                self.threads[index].activity.free_spins = SPINS_PER_INPUT;
                self.end_wait(index);
            }
        }
    }

    /// Whether a thread spins or computes while the time advances.
    pub(crate) const fn is_looping(&self) -> bool {
        self.effort.is_busy() && !self.is_paused
    }

    /// Notes that all threads are held.
    pub(super) fn note_idle(&mut self) {
        if self.threads.iter().any(|thread| matches!(thread.state, State::Held(Wait::Turn))) {
            self.effort.stay_busy();
        } else {
            self.effort.rest(self.now);
        }
    }

    /// Handles a tick of real time: interrupts the running thread if it is busy or blocked.
    pub(crate) fn handle_tick(&mut self) -> io::Result<()> {
        for thread in self.threads.iter_mut().filter(|thread| thread.is_running()) {
            let activity = &mut thread.activity;
            let used = processor_time(thread.tid);
            // The thread may have used a part of this time at earlier instants.
            self.effort.count_processor_time(used.saturating_sub(activity.processor_time).min(DELAY));
            activity.processor_time = used;

            let busy_since = *activity.busy_since.get_or_insert(used);
            if activity.interrupted.is_some() {
                continue;
            }
            if let Some(number) = blocked_call(thread.tid) {
                activity.interrupted = Some(Interrupted::Blocked(number));
            } else if used.saturating_sub(busy_since) > self.effort.busy_max() {
                activity.interrupted = Some(Interrupted::Busy);
            } else {
                continue;
            }
            ignore_killed(ptrace::interrupt(thread.tid).map_err(io::Error::from))?;
        }
        Ok(())
    }

    /// Handles the stop of a thread that the tracer has interrupted.
    pub(super) fn handle_interrupted(&mut self, index: usize, reason: Option<Interrupted>) -> io::Result<()> {
        let thread = &mut self.threads[index];
        match reason {
            _ if is_group_stop(thread.tid)? => self.handle_group_stop(index),
            // The kernel repeats the call, and the thread stops at its entry.
            Some(Interrupted::Blocked(number)) => {
                thread.progress.untraced = Some(number);
                ptrace::syscall(thread.tid, None)?;
            }
            // Time advances even if other threads are ready, because they may be in busy loops, too.
            Some(Interrupted::Busy) => {
                self.effort.note_computing();
                thread.call = None;
                thread.position = Position::Program;
                thread.hold(Wait::Turn, self.clock + self.effort.delay(), Resume::Continue);
            }
            // An earlier stop has already cancelled the interrupt.
            None => ptrace::cont(thread.tid, None)?,
        }
        Ok(())
    }
}
