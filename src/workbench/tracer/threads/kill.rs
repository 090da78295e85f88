//! Kills all processes of a node when it is dropped.
//!
//! Children end first, and their parents reap them: the first process of a container often does not reap orphans.

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::thread::{Position, Resume, State, Thread};
use crate::workbench::tracer::arch::to_arg;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::stop::{Stop, new_child, wait};

impl Drop for Node {
    fn drop(&mut self) {
        // A process starts after its parent.
        while let Some(&Thread { process, .. }) =
            self.threads.iter().rfind(|thread| thread.tid == thread.process)
        {
            if self.has_forked {
                self.reap_children(process);
            }
            self.kill_process(process);
        }
        self.ids.revoke(self.number);
    }
}

impl Node {
    /// Lets a process reap its children that have ended, if one of its threads is stopped in a call.
    fn reap_children(&mut self, process: Pid) {
        const ANY_CHILD: i32 = -1;

        let mut threads = self.threads.iter_mut();
        let Some(thread) = threads.rfind(|thread| thread.process == process && is_in_call(thread)) else {
            return;
        };
        let args = [to_arg(ANY_CHILD), 0, to_arg(libc::WNOHANG | libc::__WALL), 0];
        while thread.inject(libc::SYS_wait4, &args).is_ok_and(|child| child > 0) {}
    }

    fn kill_process(&mut self, process: Pid) {
        let _ = kill(process, Signal::SIGKILL);
        // A process reports the exit of its first thread last.
        while let Some(index) = self.threads.iter().rposition(|thread| thread.process == process) {
            let tid = self.threads.remove(index).tid;
            while let Ok((_, stop)) = wait(Some(tid)) {
                match stop {
                    Stop::Ended(_) => break,
                    Stop::Child { .. } => {
                        if let Ok(child) = new_child(tid) {
                            self.threads.push(Thread::new(child, child, process));
                            self.kill_process(child);
                        }
                    }
                    _ => {}
                }
                let _ = ptrace::cont(tid, None);
            }
        }
    }
}

fn is_in_call(thread: &Thread) -> bool {
    match thread.state {
        State::Running
        | State::Vfork(_)
        | State::Stopped
        | State::Zombie
        | State::Ready(Resume::Continue) => false,
        State::Held(_) | State::Ready(_) => thread.call.is_some() && thread.position != Position::Program,
    }
}
