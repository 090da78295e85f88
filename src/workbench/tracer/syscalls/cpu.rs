//! The processor on which a thread runs. It differs between runs, and .NET chooses its queues of timers by it.

use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::ptrace::memory;

pub(super) fn getcpu(tid: Pid, call: &Call) -> Action {
    let [processor, numa_node, ..] = call.args();
    for addr in [processor, numa_node].into_iter().filter(|&addr| addr != 0) {
        memory::write(tid, addr, &0_u32.to_ne_bytes());
    }
    Action::Return(0)
}
