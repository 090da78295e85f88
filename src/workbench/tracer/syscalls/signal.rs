//! Calls that send a signal or wait for one.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{Call, int, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::thread::{Action, Attempt, NEVER, Wait};
use crate::workbench::tracer::{memory, procfs};

impl Node {
    pub(super) fn sigtimedwait(&self, tid: Pid, call: &Call) -> Action {
        let [set, info, timeout, ..] = call.args();
        let deadline = self.deadline_after_timespec(tid, timeout);
        let call = call.with_args(&[set, info, call.zero_timeout(tid)]);
        Action::Try { call, deadline, attempt: Attempt::Signal }
    }

    /// `kill` and `rt_sigqueueinfo`.
    pub(super) fn kill(&self, call: &Call) -> Action {
        let [process, signal, ..] = call.args();
        let process = self.real_pid(process);
        send(call.with_args(&[process]), signal, pid(process), None)
    }

    pub(super) fn tkill(&self, call: &Call) -> Action {
        let [thread, signal, ..] = call.args();
        let thread = pid(thread);
        let process = self.find(thread).map_or(thread, |index| self.threads[index].process);
        send(*call, signal, process, Some(thread))
    }

    /// `tgkill` and `rt_tgsigqueueinfo`.
    pub(super) fn tgkill(&self, call: &Call) -> Action {
        let [process, thread, signal, ..] = call.args();
        let process = self.real_pid(process);
        send(call.with_args(&[process]), signal, pid(process), Some(pid(thread)))
    }

    /// `signalfd` and `signalfd4`.
    pub(super) const fn signalfd(&mut self) -> Action {
        self.descriptors.may_copy = false;
        Action::Make
    }

    /// Replaces the id that the node sees for its first process by the real id.
    fn real_pid(&self, process: u64) -> u64 {
        if process == self.virtual_pid() { to_arg(self.main().as_raw()) } else { process }
    }
}

pub(super) fn pidfd_send_signal(call: &Call) -> Action {
    let [_pidfd, signal, ..] = call.args();
    // The call identifies the process by a descriptor, so treat every process as a receiver.
    send(*call, signal, Pid::from_raw(0), None)
}

pub(super) fn pause(tid: Pid) -> Action {
    let signals = procfs::signals(tid);
    wait_for_signal(signals.pending, signals.blocked)
}

pub(super) fn sigsuspend(tid: Pid, call: &Call) -> Action {
    let [mask, ..] = call.args();
    let [blocked] = memory::read_words(tid, mask);
    wait_for_signal(procfs::signals(tid).pending, blocked)
}

const fn wait_for_signal(pending: u64, blocked: u64) -> Action {
    let returns_at_once = pending & !blocked != 0;
    if returns_at_once { Action::Make } else { Action::hold(Wait::Sleep, NEVER) }
}

/// Makes a call that sends a signal. Afterwards, the tracer interrupts the receivers that it holds.
const fn send(call: Call, signal: u64, process: Pid, thread: Option<Pid>) -> Action {
    let is_kill = signal == to_arg(libc::SIGKILL);
    Action::Try { call, deadline: 0, attempt: Attempt::Send { process, thread, is_kill } }
}

const fn pid(arg: u64) -> Pid {
    Pid::from_raw(int(arg))
}
