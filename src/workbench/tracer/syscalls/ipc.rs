//! System V shared memory, and semaphores and message queues that have a timeout.

use std::io;

use nix::libc;

use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::files::shared_memory::Segment;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::stop::run_to_edge;
use crate::workbench::tracer::threads::thread::Thread;
use crate::workbench::tracer::time::epoch::Clock;

impl Node {
    /// If a call can create a segment, moves its thread to the exit of the call, and notes the segment.
    pub(crate) fn note_new_segment(&mut self, index: usize, call: &Call) -> io::Result<()> {
        let [key, _size, flags, ..] = call.args();
        if call.number() == libc::SYS_shmget
            && (int(key) == libc::IPC_PRIVATE || int(flags) & libc::IPC_CREAT != 0)
        {
            let Thread { tid, process, .. } = self.threads[index];
            let before = Segment::all();
            run_to_edge(tid)?;
            self.faults.shared_memory.note_segments(process, &before);
        }
        Ok(())
    }

    pub(super) fn semtimedop(&mut self, index: usize, call: &Call) -> Action {
        let [semaphores, operations, count, timeout, ..] = call.args();
        let tid = self.threads[index].tid;
        let Some(deadline) = self.deadline_after_timespec(tid, timeout) else { return Action::Make };
        let call = call.with_args(&[semaphores, operations, count, 0]);
        Action::Try { call, deadline, timed_out: failure(libc::EAGAIN) }
    }

    /// `mq_timedsend` and `mq_timedreceive`.
    pub(super) fn mq_timed(&mut self, index: usize, call: &Call) -> Action {
        let [queue, message, length, priority, time, _] = call.args();
        let tid = self.threads[index].tid;
        let Some(deadline) = self.deadline_at_timespec(tid, time, Clock::Realtime) else {
            return Action::Make;
        };
        let call = call.with_args(&[queue, message, length, priority, 0]);
        Action::Try { call, deadline, timed_out: failure(libc::ETIMEDOUT) }
    }
}
