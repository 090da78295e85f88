//! Calls that send a signal or wait for one.

use std::fs;
use std::mem::offset_of;

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::ids::identity::has_sender;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{field, file_name};
use crate::workbench::tracer::signals::Receiver;

impl Node {
    pub(super) fn sigtimedwait(&mut self, index: usize, call: &Call) -> Action {
        let [set, info, timeout, ..] = call.args();
        let tid = self.threads[index].tid;
        let Some(deadline) = self.deadline_after_timespec(tid, timeout) else { return Action::Make };
        Action::Try { call: call.with_args(&[set, info, 0]), deadline, timed_out: failure(libc::EAGAIN) }
    }

    pub(super) fn finish_sigtimedwait(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [_set, info, ..] = call.args();
        let tid = self.threads[index].tid;
        if result > 0 && info != 0 {
            self.show_sender(tid, info);
        }
        Action::Return(result)
    }

    /// Wakes the receiver of a signal that a call has sent.
    pub(super) fn finish_kill(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let tid = self.threads[index].tid;
        let real = |id| Pid::from_raw(self.real_id(int(id)));
        let (receiver, signal) = match (call.number(), call.args()) {
            (libc::SYS_tkill, [thread, signal, ..])
            | (libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo, [_, thread, signal, ..]) => {
                (Receiver::Thread(real(thread)), signal)
            }
            (libc::SYS_kill | libc::SYS_rt_sigqueueinfo, [process, signal, ..]) if int(process) > 0 => {
                (Receiver::Process(real(process)), signal)
            }
            (libc::SYS_pidfd_send_signal, [pidfd, signal, _info, flags, ..]) if int(flags) == 0 => {
                (self.pidfd_receiver(tid, int(pidfd)), signal)
            }
            // The call may name a group.
            (_, [_, signal, ..]) => (Receiver::Any, signal),
        };
        if result != 0 || int(signal) == 0 {
            return Action::Return(result);
        }

        if int(signal) == libc::SIGKILL {
            self.note_killed();
            // The killed threads exit before the sender continues.
            return Action::Yield(result);
        }
        self.note_signal(receiver);
        // If the sender continued first, it would take a signal that it has sent to its own process.
        if !matches!(receiver, Receiver::Thread(_)) && self.wake_receiver() {
            return Action::Yield(result);
        }
        Action::Return(result)
    }

    /// `signalfd` and `signalfd4`.
    pub(super) fn signalfd(&mut self, _: usize, _: &Call) -> Action {
        self.descriptors.has_signalfd = true;
        Action::Make
    }

    /// Whether a call of `read` takes signals from a `signalfd`.
    pub(super) fn reads_signals(&self, tid: Pid, call: &Call) -> bool {
        let [fd, ..] = call.args();
        self.descriptors.has_signalfd && file_name(tid, int(fd)).as_os_str() == "anon_inode:[signalfd]"
    }

    pub(super) fn finish_read_signals(&self, tid: Pid, call: &Call, result: i64) -> Action {
        use libc::signalfd_siginfo as Info;

        let [_fd, buffer, ..] = call.args();
        for info in (buffer..buffer + result.max(0).cast_unsigned()).step_by(size_of::<Info>()) {
            let read = |offset: usize| memory::read_u32(tid, info + offset as u64).cast_signed();
            if has_sender(read(offset_of!(Info, ssi_signo)), read(offset_of!(Info, ssi_code))) {
                self.show_id(tid, info + offset_of!(Info, ssi_pid) as u64);
            }
        }
        Action::Return(result)
    }

    fn pidfd_receiver(&self, tid: Pid, pidfd: i32) -> Receiver {
        let info = fs::read_to_string(format!("/proc/{tid}/fdinfo/{pidfd}")).unwrap_or_default();
        let receiver = field(&info, "Pid:").and_then(|id| self.find(Pid::from_raw(id.parse().ok()?)));
        receiver.map_or(Receiver::Any, |index| Receiver::Process(self.threads[index].process))
    }
}
