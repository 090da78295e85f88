//! Semaphores and message queues that have a timeout.

use nix::libc;

use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::time::epoch::Clock;

impl Node {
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
