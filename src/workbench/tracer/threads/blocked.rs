//! Calls that would block in the kernel.
//!
//! The tracer makes such a call without waiting, and holds its thread if the call cannot succeed. It does not track
//! what ends the wait. Instead, everything that happens in a node counts as a *change*: input, output, a timer, and any
//! step of a thread, except a repeated call that still cannot succeed. Before the node is idle, the kernel checks each
//! blocked call that is older than the latest change. So no wake-up is missed, and no two waits keep each other awake.

use std::io;

use nix::libc;

use super::thread::{NEVER, Position, Resume, State, Wait};
use crate::workbench::tracer::arch;
use crate::workbench::tracer::files::descriptors::Watch;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::control::EINTR;

impl Node {
    pub(crate) const fn note_change(&mut self) {
        self.changes += 1;
        self.idle_until = None;
    }

    /// Reads the node's output, which makes room for more. Returns the number of new bytes.
    pub(crate) fn drain(&mut self) -> usize {
        let bytes = if self.pipes.has_output { self.pipes.drain() } else { 0 };
        if bytes > 0 {
            self.note_change();
        }
        bytes
    }

    /// Whether a thread waits in a call that something outside the node could end.
    pub(crate) fn has_blocked_call(&self) -> bool {
        self.blocked_threads().next().is_some()
    }

    /// Handles a thread whose call was interrupted with this `result`, because it would block.
    ///
    /// `code` is the result with which the kernel repeats the call. After its deadline, the call returns `timed_out`.
    pub(crate) fn block(&mut self, index: usize, result: i64, code: i64, timed_out: i64) -> io::Result<()> {
        let thread = &self.threads[index];
        let is_first_attempt = !thread.progress.is_repeated;
        if thread.deadline <= self.clock {
            return self.complete(index, timed_out);
        }
        // A socket that has a timeout does not restart its calls.
        if result == EINTR && thread.deadline == NEVER && self.set_socket_deadline(index) {
            let thread = &mut self.threads[index];
            thread.progress.is_repeated = true;
            return thread.rewind();
        }
        self.threads[index].suspend(code)?;

        // In real time, stdout and stderr are read at once, so a long line is not cut by the line of another thread.
        if self.is_writing(index) {
            let bytes = self.drain();
            if bytes > 0 {
                self.effort.count_output(bytes);
                return self.threads[index].repeat();
            }
        }

        let thread = &mut self.threads[index];
        let call = thread.call();
        if thread.progress.fifo.stand_in(thread.tid, &call) {
            return thread.repeat();
        }

        let watch = self.watch(index);
        // The first attempt can begin something that the second one completes, as with `connect`.
        let checked = if is_first_attempt && matches!(watch, Watch::Anything) { 0 } else { self.changes };
        let thread = &mut self.threads[index];
        thread.progress.watch = watch;
        thread.progress.checked = checked;
        thread.hold(Wait::Kernel, thread.deadline, Resume::TimeOut(timed_out));
        Ok(())
    }

    /// Lets the blocked threads of a copy try their calls again, so that they wait for the files of the copy.
    pub(crate) fn repeat_blocked_calls(&mut self) {
        for index in 0..self.threads.len() {
            if matches!(self.threads[index].state, State::Held(Wait::Kernel)) {
                self.threads[index].progress.is_repeated = true;
                self.make_ready(index, Resume::Dispatch);
            }
        }
    }

    /// Makes the first thread ready whose blocked call may succeed. Returns whether there is one.
    pub(super) fn wake_unblocked(&mut self) -> bool {
        self.drain();
        self.pump();
        for index in 0..self.threads.len() {
            if let Some(resume) = self.check_again(index) {
                self.make_ready(index, resume);
                return true;
            }
        }
        false
    }

    fn check_again(&mut self, index: usize) -> Option<Resume> {
        let thread = &mut self.threads[index];
        match thread.state {
            State::Held(Wait::Stdin) if self.has_input => {
                self.has_input = self.pipes.unread() > 0;
                self.has_input.then_some(Resume::Continue)
            }
            State::Held(Wait::Kernel) if thread.progress.checked != self.changes => {
                thread.progress.checked = self.changes;
                // A `timerfd` that the tracer cannot copy becomes readable only in the next call of its process.
                if self.timers.has_expired_files() {
                    Some(Resume::Repeat)
                } else if !thread.progress.watch.may_succeed() {
                    None
                } else if thread.position == Position::Entry {
                    // No other thread is ready, so this thread gets the events. Those of `select` come from the tracer.
                    let is_select = matches!(thread.call().number(), arch::SYS_SELECT | libc::SYS_pselect6);
                    thread.progress.is_repeated |= is_select;
                    Some(if is_select { Resume::Dispatch } else { Resume::Continue })
                } else {
                    Some(Resume::Repeat)
                }
            }
            _ => None,
        }
    }
}
