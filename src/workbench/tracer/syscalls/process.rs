//! Calls for scheduling, and calls that take or return the ids of processes.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call, int, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::condition::Condition;
use crate::workbench::tracer::ptrace::memory;

/// Requests of `ioctl` for the foreground group and the session of a terminal.
const TIOCGPGRP: i32 = 0x540F;
const TIOCSPGRP: i32 = 0x5410;
const TIOCGSID: i32 = 0x5429;

/// Rare calls that need no other change than a real id, and the index of this argument.
const ID_ARGUMENTS: &[(i64, u8)] = &[
    (libc::SYS_pidfd_open, 0),
    (libc::SYS_prlimit64, 0),
    (libc::SYS_getpriority, 1),
    (libc::SYS_setpriority, 1),
    (libc::SYS_ioprio_get, 1),
    (libc::SYS_ioprio_set, 1),
    (libc::SYS_sched_setaffinity, 0),
    (libc::SYS_sched_getparam, 0),
    (libc::SYS_sched_setparam, 0),
    (libc::SYS_sched_getscheduler, 0),
    (libc::SYS_sched_setscheduler, 0),
    (libc::SYS_sched_getattr, 0),
    (libc::SYS_sched_setattr, 0),
    (libc::SYS_sched_rr_get_interval, 0),
    (libc::SYS_process_vm_readv, 0),
    (libc::SYS_process_vm_writev, 0),
];

/// The calls that stop a thread only because of ids.
pub(in crate::workbench::tracer) fn traced() -> impl Iterator<Item = (i64, Condition)> {
    let others = [
        (libc::SYS_gettid, Condition::Always),
        (libc::SYS_getppid, Condition::Always),
        (arch::SYS_GETPGRP, Condition::Always),
        (libc::SYS_getpgid, Condition::Always),
        (libc::SYS_setpgid, Condition::Always),
        (libc::SYS_getsid, Condition::Always),
        (libc::SYS_setsid, Condition::Always),
        (libc::SYS_clock_getres, Condition::IsVirtual { arg: 0 }),
        (libc::SYS_ioctl, Condition::OneOf { arg: 1, values: &[TIOCGPGRP, TIOCSPGRP, TIOCGSID] }),
        (libc::SYS_getsockopt, Condition::OneOf { arg: 2, values: &[libc::SO_PEERCRED] }),
    ];
    ID_ARGUMENTS.iter().map(|&(call, arg)| (call, Condition::IsVirtual { arg })).chain(others)
}

/// Whether [`Node::with_id_argument`] handles a call.
pub(super) fn has_id_argument(call: &Call) -> bool {
    ID_ARGUMENTS.iter().any(|&(number, _)| number == call.number())
}

/// Whether a call returns the id of its process, or that of its parent, group or session.
pub(in crate::workbench::tracer) const fn returns_own_id(call: &Call) -> bool {
    matches!(
        call.number(),
        libc::SYS_getpid
            | libc::SYS_getppid
            | arch::SYS_GETPGRP
            | libc::SYS_getpgid
            | libc::SYS_getsid
            | libc::SYS_setsid
    )
}

/// Whether a call of `fcntl` sets the receiver of `SIGIO`.
pub(super) const fn sets_owner(call: &Call) -> bool {
    let [_fd, command, ..] = call.args();
    int(command) == libc::F_SETOWN
}

impl Node {
    pub(super) fn getpid(&self, index: usize) -> Action {
        Action::Return(self.ids.visible(self.threads[index].process.as_raw()).into())
    }

    pub(super) fn gettid(&self, tid: Pid) -> Action {
        Action::Return(self.ids.visible(tid.as_raw()).into())
    }

    /// `getpgid` and `getsid`.
    pub(super) fn getpgid(&self, call: &Call) -> Action {
        let [process, ..] = call.args();
        Action::Observe(call.with_args(&[self.real_arg(process)]))
    }

    pub(super) fn setpgid(&self, call: &Call) -> Action {
        let [process, group, ..] = call.args();
        Action::Observe(call.with_args(&[self.real_arg(process), self.real_arg(group)]))
    }

    pub(super) fn wait4(&self, call: &Call) -> Action {
        let [process, ..] = call.args();
        Action::block(&call.with_args(&[self.real_arg(process)]))
    }

    pub(super) fn waitid(&self, call: &Call) -> Action {
        let [id_type, id, ..] = call.args();
        Action::block(&call.with_args(&[id_type, self.real_arg(id)]))
    }

    pub(super) fn finish_waitid(&self, tid: Pid, call: &Call, result: i64) -> Action {
        let [_id_type, _id, info, ..] = call.args();
        if result == 0 && info != 0 {
            self.show_sender(tid, info);
        }
        Action::Return(result)
    }

    pub(super) fn with_id_argument(&self, call: &Call) -> Action {
        let mut args = call.args();
        for &(_, arg) in ID_ARGUMENTS.iter().filter(|&&(number, _)| number == call.number()) {
            args[usize::from(arg)] = self.real_arg(args[usize::from(arg)]);
        }
        Action::Observe(call.with_args(&args))
    }

    /// By this call, `clock_getcpuclockid` checks that a process exists.
    pub(super) fn clock_getres(&self, call: &Call) -> Action {
        /// The clock's id has the inverted id of the process above this number of bits.
        const KIND_BITS: u32 = 3;

        let [clock_id, ..] = call.args();
        let kind = int(clock_id) & ((1 << KIND_BITS) - 1);
        let process = self.real_id(!(int(clock_id) >> KIND_BITS));
        Action::Observe(call.with_args(&[to_arg(!process << KIND_BITS | kind)]))
    }

    /// The requests of `ioctl` that pass an id.
    pub(super) fn ioctl(&self, tid: Pid, call: &Call) -> Action {
        let [fd, request, addr, ..] = call.args();
        if int(request) != TIOCSPGRP {
            return Action::Observe(*call);
        }
        let group = self.real_id(memory::read_u32(tid, addr).cast_signed());
        memory::write(tid, call.scratch(), &group.to_ne_bytes());
        Action::Observe(call.with_args(&[fd, request, call.scratch()]))
    }

    pub(super) fn finish_ioctl(&self, tid: Pid, call: &Call, result: i64) -> Action {
        let [_fd, request, addr, ..] = call.args();
        if result == 0 && matches!(int(request), TIOCGPGRP | TIOCGSID) {
            self.show_id(tid, addr);
        }
        Action::Return(result)
    }

    pub(super) fn finish_getsockopt(&self, tid: Pid, call: &Call, result: i64) -> Action {
        let [_fd, level, name, value, length, ..] = call.args();
        let is_peer = (int(level), int(name)) == (libc::SOL_SOCKET, libc::SO_PEERCRED);
        // A `struct ucred` begins with the id.
        if result == 0 && is_peer && memory::read_u32(tid, length) as usize >= size_of::<libc::pid_t>() {
            self.show_id(tid, value);
        }
        Action::Return(result)
    }

    /// `fcntl` with `F_SETOWN`.
    pub(super) fn set_owner(&self, call: &Call) -> Action {
        let [fd, command, owner, ..] = call.args();
        Action::Observe(call.with_args(&[fd, command, self.real_arg(owner)]))
    }
}

pub(super) fn sched_getaffinity(tid: Pid, call: &Call, count: u32) -> Action {
    let [_process, _size, mask, ..] = call.args();
    let processors: u64 = (1 << count) - 1;
    memory::write_words(tid, mask, [processors]);
    Action::Return(size_of_val(&processors) as i64)
}
