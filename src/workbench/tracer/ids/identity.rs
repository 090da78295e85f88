//! Translates between the real ids of processes and those that a node [sees](crate::workbench::tracer::ids).

use std::fs;
use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::unistd::{Pid, gettid};

use super::Owner;
use crate::workbench::tracer::arch::{Call, int, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{self, field};
use crate::workbench::tracer::ptrace::stop::{Stop, run_to_edge, wait};

/// Offsets of `si_code` and `si_pid` in a `siginfo_t`.
const SI_CODE: u64 = 8;
const SI_PID: u64 = 16;

impl Node {
    /// Returns the real id for an id of a process or thread, or for the negated id of a group.
    ///
    /// An id that stands for nothing stays, and the kernel reports the error.
    pub(crate) fn real_id(&self, id: i32) -> i32 {
        match self.ids.owner(id.saturating_abs()) {
            // The owner has ended, and a call with its real id would reach an unrelated process.
            Some(Owner::Traced(real)) if self.find(real).is_none() && is_reused(real) => id,
            Some(Owner::Traced(real) | Owner::Outsider(real)) => real.as_raw() * id.signum(),
            None => id,
        }
    }

    /// [`real_id`](Self::real_id) for an argument.
    pub(crate) fn real_arg(&self, id: u64) -> u64 {
        to_arg(self.real_id(int(id)))
    }

    /// Translates the result of a call that returns an id.
    pub(crate) fn visible_result(&self, result: i64) -> i64 {
        self.ids.visible(result as i32).into()
    }

    /// Translates an id that the kernel has written to memory.
    pub(crate) fn show_id(&self, tid: Pid, addr: u64) {
        let real = memory::read_u32(tid, addr).cast_signed();
        memory::write(tid, addr, &self.ids.visible(real).to_ne_bytes());
    }

    /// Translates the sender in a `siginfo_t` that the kernel has written to memory.
    pub(crate) fn show_sender(&self, tid: Pid, info: u64) {
        let [signal, code] = [0, SI_CODE].map(|offset| memory::read_u32(tid, info + offset).cast_signed());
        if has_sender(signal, code) {
            self.show_id(tid, info + SI_PID);
        }
    }

    /// Moves a thread that has started a process to the exit of its call, and translates the result.
    pub(crate) fn show_child(&mut self, index: usize) -> io::Result<()> {
        let tid = self.threads[index].tid;
        run_to_edge(tid)?;
        let exit = Call::read(tid)?;
        self.trace_lookups_of_parent(index, exit);
        exit.with_result(self.visible_result(exit.result())).write(tid)
    }

    /// Lets a thread receive the signal at which it is stopped, and translates the sender that a handler gets.
    pub(crate) fn deliver(&mut self, index: usize, signal: Signal) -> io::Result<()> {
        let tid = self.threads[index].tid;
        let info = ptrace::getsiginfo(tid)?;
        // Go preempts goroutines by this signal, and does not look at the sender.
        let is_preemption = self.threads[index].is_go && signal == Signal::SIGURG;
        if is_preemption
            || !has_sender(info.si_signo, info.si_code)
            || !procfs::signals(tid).has_handler(info.si_signo)
        {
            return Ok(ptrace::cont(tid, signal)?);
        }

        // The thread stops before the first instruction of the handler.
        ptrace::interrupt(tid)?;
        ptrace::cont(tid, signal)?;
        let (_, stop) = wait(Some(tid))?;
        if !matches!(stop, Stop::Interrupted) {
            return self.handle_stop(tid, stop);
        }

        // Without `SA_SIGINFO`, the second argument is arbitrary.
        let [_signal, addr, ..] = Call::read(tid)?.args();
        if memory::read_u32(tid, addr).cast_signed() == info.si_signo
            && memory::read_u32(tid, addr + SI_CODE).cast_signed() == info.si_code
        {
            self.show_id(tid, addr + SI_PID);
        }
        Ok(ptrace::cont(tid, None)?)
    }
}

/// Whether the information of a signal with this `si_code` contains the id of a process.
pub(crate) const fn has_sender(signal: i32, code: i32) -> bool {
    // The positive codes of `SIGCHLD` are `CLD_EXITED` and the like, with the id of the child.
    matches!(code, libc::SI_USER | libc::SI_QUEUE | libc::SI_TKILL | libc::SI_MESGQ)
        || (signal == libc::SIGCHLD && code > 0)
}

/// Whether a process outside the test runs with this id.
fn is_reused(real: Pid) -> bool {
    let Ok(status) = fs::read(format!("/proc/{real}/status")) else { return false };
    let status = String::from_utf8_lossy(&status);
    let has_ended = field(&status, "State:").is_none_or(|state| state.starts_with(['Z', 'X']));
    !has_ended && field(&status, "TracerPid:") != Some(&gettid().to_string())
}
