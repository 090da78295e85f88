//! Calls for scheduling and process ids.

use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::memory;
use crate::workbench::tracer::node::Node;

/// Processors that a node sees. Some runtimes need two.
const PROCESSORS: u64 = 2;

impl Node {
    pub(super) fn getpid(&self, index: usize) -> Action {
        let process = self.threads[index].process;
        if process == self.main {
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
