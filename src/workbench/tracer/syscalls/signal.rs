//! Calls that send a signal or wait for one.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::{Call, int, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::signals::Receiver;

impl Node {
    pub(super) fn sigtimedwait(&self, tid: Pid, call: &Call) -> Action {
        let [set, info, timeout, ..] = call.args();
        let Some(deadline) = self.deadline_after_timespec(tid, timeout) else { return Action::Make };
        Action::Try { call: call.with_args(&[set, info, 0]), deadline, timed_out: failure(libc::EAGAIN) }
    }

    /// `kill`, `rt_sigqueueinfo`, `tgkill` and `rt_tgsigqueueinfo`.
    pub(super) fn kill(&self, call: &Call) -> Action {
        let [process, ..] = call.args();
        Action::Observe(call.with_args(&[to_arg(self.real_pid(process).as_raw())]))
    }

    /// Wakes the receiver of a signal that a call has sent.
    pub(super) fn finish_kill(&mut self, call: &Call, result: i64) -> Action {
        let (receiver, signal) = match (call.number(), call.args()) {
            (libc::SYS_tkill, [thread, signal, ..])
            | (libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo, [_, thread, signal, ..]) => {
                (Receiver::Thread(self.real_pid(thread)), signal)
            }
            (libc::SYS_kill | libc::SYS_rt_sigqueueinfo, [process, signal, ..]) if int(process) > 0 => {
                (Receiver::Process(self.real_pid(process)), signal)
            }
            // The call names a group or a descriptor.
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
    pub(super) fn signalfd(&mut self) -> Action {
        self.descriptors.has_signalfd = true;
        Action::Make
    }

    /// Replaces the id that the node sees for its first process by the real id.
    fn real_pid(&self, process: u64) -> Pid {
        if process == self.virtual_pid() { self.main } else { Pid::from_raw(int(process)) }
    }
}
