//! Processes that a signal such as `SIGSTOP` has stopped, until they get `SIGCONT`.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::Receiver;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::procfs;
use crate::workbench::tracer::threads::thread::{Position, Resume, State, Thread, Wait};

/// Whether a thread that seems to be interrupted has stopped together with its process.
pub(crate) fn is_group_stop(tid: Pid) -> io::Result<bool> {
    // An interrupt reports `SIGTRAP`, and a group stop the signal that has caused it.
    Ok(ptrace::getsiginfo(tid)?.si_signo != libc::SIGTRAP)
}

impl Node {
    /// Handles a thread that has stopped together with its process.
    pub(crate) fn handle_group_stop(&mut self, index: usize) {
        let Thread { process, parent, .. } = self.threads[index];
        self.threads[index].state = State::Stopped;

        // The kernel notifies the parent when all threads have stopped. They do so before their next instruction.
        for other in 0..self.threads.len() {
            let thread = &self.threads[other];
            match thread.state {
                _ if thread.process != process => {}
                State::Held(Wait::Turn) => self.end_wait(other),
                State::Held(_) => self.make_ready(other, Resume::Repeat),
                _ => {}
            }
        }
        self.note_signal(Receiver::Process(parent));
    }

    /// Makes the stopped threads ready whose process has got `SIGCONT`.
    pub(super) fn wake_continued(&mut self) {
        let is_stopped = |thread: &Thread| matches!(thread.state, State::Stopped);
        let continued: Vec<Pid> = self
            .threads
            .iter()
            .filter(|thread| is_stopped(thread) && procfs::signals(thread.tid).is_pending(libc::SIGCONT))
            .map(|thread| thread.process)
            .collect();

        for index in 0..self.threads.len() {
            let thread = &mut self.threads[index];
            if is_stopped(thread) && continued.contains(&thread.process) {
                // A call that the stop has interrupted keeps its deadline.
                let resume = if thread.progress.is_repeated { Resume::Repeat } else { Resume::Continue };
                thread.position = Position::Exit;
                self.make_ready(index, resume);
            }
        }
    }
}
