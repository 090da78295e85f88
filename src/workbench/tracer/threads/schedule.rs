//! Chooses the next thread of a node, and resumes it.

use std::io;

use nix::libc;
use nix::unistd::Pid;

use super::thread::{NEVER, Position, Resume, State, Wait};
use crate::workbench::tracer::files::descriptors::Watch;
use crate::workbench::tracer::node::{Node, ignore_killed};
use crate::workbench::tracer::ptrace::control::{ERESTARTNOHAND, ERESTARTSYS};

impl Node {
    /// Writes as many bytes to the node's stdin as fit. Returns the number of written bytes.
    pub(crate) fn feed(&mut self, bytes: &[u8]) -> usize {
        let written = self.pipes.write(bytes);
        if written == 0 {
            return 0;
        }
        self.has_input = true;
        self.note_change();

        let reader = self.threads.iter().position(|thread| matches!(thread.state, State::Held(Wait::Stdin)));
        if let Some(reader) = reader {
            self.make_ready(reader, Resume::Continue);
        }
        self.wake_spinning_threads();
        written
    }

    /// Resumes the next thread if no thread runs. Returns the running thread, or `None` if all threads wait.
    pub(crate) fn run_next(&mut self) -> io::Result<Option<Pid>> {
        loop {
            if let Some(thread) = self.threads.iter().find(|thread| thread.is_running()) {
                return Ok(Some(thread.tid));
            }
            if self.is_paused || self.unsupported.is_some() {
                self.drain();
                return Ok(None);
            }

            if let Some(tid) = self.ready.pop_front() {
                ignore_killed(self.begin_turn(tid))?;
            } else if !self.wake_receiver() && !self.wake_unblocked() {
                self.note_idle();
                self.idle_until = Some(self.earliest_deadline());
                return Ok(None);
            }
        }
    }

    /// Lets a ready thread continue as its [`Resume`] says.
    fn begin_turn(&mut self, tid: Pid) -> io::Result<()> {
        // A thread can end with its process while it waits for its turn.
        let Some(index) = self.find(tid) else { return Ok(()) };
        let thread = &mut self.threads[index];
        let State::Ready(resume) = thread.state else { return Ok(()) };

        thread.state = State::Running;
        let watch = std::mem::take(&mut thread.progress.watch);
        // The call could not succeed at its last check, and nothing has changed in the node since then.
        let is_still_blocked = thread.progress.checked == self.changes && matches!(watch, Watch::Events(_));
        // The monitor of a Go program is woken or not by what happens in this turn.
        self.go.follows_poll = thread.call.is_some_and(|call| call.number() == libc::SYS_epoll_pwait);
        self.go.has_woken = false;
        self.show_time(index);

        match resume {
            Resume::Continue => self.threads[index].resume(),
            Resume::Dispatch => self.dispatch(index),
            Resume::Return(result) => self.threads[index].finish(result),
            // An event at the deadline wins over the timeout, so the call is repeated if it may succeed. A `timerfd` that has
            // expired is such an event, although it becomes readable only in the next call.
            Resume::TimeOut(result)
                if (is_still_blocked || !watch.may_succeed()) && !self.timers.has_expired_files() =>
            {
                self.complete(index, result)
            }
            Resume::TimeOut(_) | Resume::Repeat => self.repeat(index),
        }
    }

    fn repeat(&mut self, index: usize) -> io::Result<()> {
        self.write_time_left(index);

        let thread = &mut self.threads[index];
        if thread.position == Position::Entry {
            // Of the calls that the tracer holds at their entry, `SA_RESTART` concerns only these.
            // As in Linux, a handler always ends a wait that has a timeout.
            let is_restartable =
                matches!(thread.call().number(), libc::SYS_read | libc::SYS_readv | libc::SYS_futex);
            thread.suspend(if is_restartable && thread.deadline == NEVER {
                ERESTARTSYS
            } else {
                ERESTARTNOHAND
            })?;
        }
        thread.repeat()
    }
}
