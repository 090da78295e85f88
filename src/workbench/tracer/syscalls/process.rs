//! Calls for scheduling, process ids and child processes.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{Call, to_arg};
use crate::workbench::tracer::memory;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::thread::{Action, Attempt, NEVER, Wait};

/// Processors that a node sees. Some runtimes need two.
const PROCESSORS: u64 = 2;

const WNOHANG: u64 = to_arg(libc::WNOHANG);

impl Node {
    pub(super) fn sched_yield(&mut self, index: usize) -> Action {
        match self.spin(index, 1) {
            Some(deadline) => Action::hold(Wait::Turn, deadline),
            None => Action::Yield(0),
        }
    }

    pub(super) fn getpid(&self, index: usize) -> Action {
        let process = self.threads[index].process;
        if process == self.main() {
            Action::Return(self.virtual_pid().cast_signed())
        } else {
            Action::Return(process.as_raw().into())
        }
    }
}

pub(super) fn sched_getaffinity(tid: Pid, call: &Call) -> Action {
    let [_process, _size, mask, ..] = call.args();
    let processors: u64 = (1 << PROCESSORS) - 1;
    memory::write_words(tid, mask, [processors]);
    Action::Return(size_of_val(&processors) as i64)
}

pub(super) fn wait4(call: &Call) -> Action {
    let [process, status, options, ..] = call.args();
    let call = call.with_args(&[process, status, options | WNOHANG]);
    Action::Try { call, deadline: wait_deadline(options), attempt: Attempt::Child }
}

pub(super) fn waitid(call: &Call) -> Action {
    let [id_type, id, info, options, ..] = call.args();
    // Only the `siginfo_t` shows whether the call has found a child.
    let info = if info == 0 { call.scratch() } else { info };
    let call = call.with_args(&[id_type, id, info, options | WNOHANG]);
    Action::Try { call, deadline: wait_deadline(options), attempt: Attempt::ChildInfo(info) }
}

const fn wait_deadline(options: u64) -> u64 {
    if options & WNOHANG == 0 { NEVER } else { 0 }
}
