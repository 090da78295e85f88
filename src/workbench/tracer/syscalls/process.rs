//! Calls for scheduling, and calls that take or return the ids of processes.

use nix::libc;

use super::usage::write_usage;
use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;

/// Requests of `ioctl` for the foreground group and the session of a terminal.
const TIOCGPGRP: i32 = 0x540F;
const TIOCSPGRP: i32 = 0x5410;
const TIOCGSID: i32 = 0x5429;
pub(super) const ID_REQUESTS: [i32; 3] = [TIOCGPGRP, TIOCSPGRP, TIOCGSID];

impl Node {
    pub(super) fn getpid(&mut self, index: usize, _: &Call) -> Action {
        Action::Return(self.ids.visible(self.threads[index].process.as_raw()).into())
    }

    pub(super) fn gettid(&mut self, index: usize, _: &Call) -> Action {
        let tid = self.threads[index].tid;
        Action::Return(self.ids.visible(tid.as_raw()).into())
    }

    /// For a call that takes an id in the argument with index `ARG`.
    pub(super) fn with_real_id<const ARG: u8>(&mut self, _: usize, call: &Call) -> Action {
        let mut args = call.args();
        args[usize::from(ARG)] = self.real_arg(args[usize::from(ARG)]);
        Action::Observe(call.with_args(&args))
    }

    /// For a call whose first two arguments are ids.
    pub(super) fn with_two_real_ids(&mut self, _: usize, call: &Call) -> Action {
        let [first, second, ..] = call.args();
        Action::Observe(call.with_args(&[self.real_arg(first), self.real_arg(second)]))
    }

    /// For a call whose result is an id.
    pub(super) fn return_visible_id(&mut self, _: usize, _: &Call, result: i64) -> Action {
        Action::Return(self.visible_result(result))
    }

    pub(super) fn wait4(&mut self, _: usize, call: &Call) -> Action {
        let [process, ..] = call.args();
        Action::block(&call.with_args(&[self.real_arg(process)]))
    }

    pub(super) fn finish_wait4(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [_process, _status, _options, usage, ..] = call.args();
        if result > 0 {
            write_usage(self.threads[index].tid, usage, 0);
        }
        self.return_visible_id(index, call, result)
    }

    pub(super) fn waitid(&mut self, _: usize, call: &Call) -> Action {
        let [id_type, id, ..] = call.args();
        Action::block(&call.with_args(&[id_type, self.real_arg(id)]))
    }

    pub(super) fn finish_waitid(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [_id_type, _id, info, _options, usage, _] = call.args();
        let tid = self.threads[index].tid;
        if result == 0 {
            write_usage(tid, usage, 0);
        }
        if result == 0 && info != 0 {
            self.show_sender(tid, info);
        }
        Action::Return(result)
    }

    /// By this call, `clock_getcpuclockid` checks that a process exists.
    pub(super) fn clock_getres(&mut self, _: usize, call: &Call) -> Action {
        /// The clock's id has the inverted id of the process above this number of bits.
        const KIND_BITS: u32 = 3;

        let [clock_id, ..] = call.args();
        let kind = int(clock_id) & ((1 << KIND_BITS) - 1);
        let process = self.real_id(!(int(clock_id) >> KIND_BITS));
        Action::Observe(call.with_args(&[to_arg(!process << KIND_BITS | kind)]))
    }

    /// The requests of `ioctl` that pass an id.
    pub(super) fn ioctl(&mut self, index: usize, call: &Call) -> Action {
        let [fd, request, addr, ..] = call.args();
        let tid = self.threads[index].tid;
        if int(request) != TIOCSPGRP {
            return Action::Observe(*call);
        }
        let group = self.real_id(memory::read_u32(tid, addr).cast_signed());
        memory::write(tid, call.scratch(), &group.to_ne_bytes());
        Action::Observe(call.with_args(&[fd, request, call.scratch()]))
    }

    pub(super) fn finish_ioctl(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [_fd, request, addr, ..] = call.args();
        let tid = self.threads[index].tid;
        if result == 0 && matches!(int(request), TIOCGPGRP | TIOCGSID) {
            self.show_id(tid, addr);
        }
        Action::Return(result)
    }

    pub(super) fn finish_getsockopt(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [_fd, level, name, value, length, ..] = call.args();
        let tid = self.threads[index].tid;
        let is_peer = (int(level), int(name)) == (libc::SOL_SOCKET, libc::SO_PEERCRED);
        // A `struct ucred` begins with the id.
        if result == 0 && is_peer && memory::read_u32(tid, length) as usize >= size_of::<libc::pid_t>() {
            self.show_id(tid, value);
        }
        Action::Return(result)
    }

    /// The commands of `fcntl` that wait for a lock, and `F_SETOWN`, which takes the id of the receiver of `SIGIO`.
    pub(super) fn fcntl(&mut self, _: usize, call: &Call) -> Action {
        let [fd, command, owner, ..] = call.args();
        if int(command) != libc::F_SETOWN {
            return Action::block(call);
        }
        Action::Observe(call.with_args(&[fd, command, self.real_arg(owner)]))
    }

    pub(super) fn sched_getaffinity(&mut self, index: usize, call: &Call) -> Action {
        let [_process, _size, mask, ..] = call.args();
        let processors: u64 = (1 << self.faults.processors()) - 1;
        memory::write_words(self.threads[index].tid, mask, [processors]);
        Action::Return(size_of_val(&processors) as i64)
    }
}
