//! Calls that wait for descriptors. Each is made with a timeout of 0, and repeated after each change in the node.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::clock::POLL_SPINS;
use crate::workbench::tracer::memory::{self, MILLISECOND};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::thread::{Action, Attempt, DescriptorSet, NEVER, Wait};

impl Node {
    /// `epoll_wait` and `epoll_pwait`.
    pub(super) fn epoll_wait(&mut self, index: usize, call: &Call) -> Action {
        let [epoll, events, events_max, timeout, ..] = call.args();
        if int(timeout) == 0 && self.may_poll(index, POLL_SPINS) {
            return Action::Make;
        }
        let deadline = self.deadline_after_millis(int(timeout));

        // If the tracer can poll the instance, the wait takes one stop instead of four.
        if deadline > self.clock {
            match self.descriptors.has_events(self.threads[index].process, int(epoll)) {
                Some(true) if self.may_poll(index, 1) => return Action::Make,
                Some(false) => {
                    self.threads[index].is_at_epoll = true;
                    return Action::hold(Wait::Change { is_stale: false }, deadline);
                }
                _ => {}
            }
        }

        try_poll(call.with_args(&[epoll, events, events_max, 0]), deadline)
    }

    pub(super) fn epoll_pwait2(&self, tid: Pid, call: &Call) -> Action {
        let [epoll, events, events_max, timeout, ..] = call.args();
        let deadline = self.deadline_after_timespec(tid, timeout);
        try_poll(call.with_args(&[epoll, events, events_max, call.zero_timeout(tid)]), deadline)
    }

    pub(super) fn poll(&mut self, index: usize, call: &Call) -> Action {
        let [fds, count, timeout, ..] = call.args();
        if int(timeout) == 0 && self.may_poll(index, POLL_SPINS) {
            return Action::Make;
        }
        try_poll(call.with_args(&[fds, count, 0]), self.deadline_after_millis(int(timeout)))
    }

    pub(super) fn ppoll(&self, tid: Pid, call: &Call) -> Action {
        let [fds, count, timeout, ..] = call.args();
        let deadline = self.deadline_after_timespec(tid, timeout);
        try_poll(call.with_args(&[fds, count, call.zero_timeout(tid)]), deadline)
    }

    /// `select` and `pselect6`.
    pub(super) fn select(&self, tid: Pid, call: &Call) -> Action {
        let [count, read_set, write_set, error_set, timeout, _] = call.args();
        let deadline = if call.number() == libc::SYS_select && timeout != 0 {
            self.deadline_after(memory::read_timeval(tid, timeout))
        } else {
            self.deadline_after_timespec(tid, timeout)
        };

        let sets = save_sets(tid, int(count), [read_set, write_set, error_set]);
        let call = call.with_args(&[count, read_set, write_set, error_set, call.zero_timeout(tid)]);
        Action::Try { call, deadline, attempt: Attempt::Poll(sets) }
    }

    /// Returns the deadline for a timeout in milliseconds. A negative timeout never ends.
    fn deadline_after_millis(&self, timeout: i32) -> u64 {
        match u64::try_from(timeout) {
            Ok(millis) => self.deadline_after(millis * MILLISECOND),
            Err(_) => NEVER,
        }
    }
}

const fn try_poll(call: Call, deadline: u64) -> Action {
    Action::Try { call, deadline, attempt: Attempt::Poll(Vec::new()) }
}

/// Copies the sets of a `select`. Each has a bit for `count` descriptors, in words of 64 bits.
fn save_sets(tid: Pid, count: i32, addresses: [u64; 3]) -> Vec<DescriptorSet> {
    let words = usize::try_from(count).unwrap_or(0).div_ceil(64);
    let mut bytes = vec![0; words * 8];
    let mut sets = Vec::new();
    for addr in addresses {
        if addr != 0 {
            memory::read(tid, addr, &mut bytes);
            sets.push(DescriptorSet { addr, bytes: bytes.clone() });
        }
    }
    sets
}
