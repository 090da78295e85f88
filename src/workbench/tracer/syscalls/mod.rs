//! The tracer's reaction to each traced system call.
//!
//! The [table] has an entry for each call. The function for a call names the arguments as its manual page does, and
//! returns an [`Action`]. If the arguments are invalid, it lets the kernel make the call, which returns the error.

mod cpu;
mod disk;
mod disk_call;
mod file;
mod futex;
mod handover;
mod io;
mod ipc;
mod listing;
mod made_up;
mod mapped;
mod message;
mod options;
mod path;
mod poll;
mod process;
mod reach;
mod signal;
mod socket;
mod stall;
mod stat;
mod status;
pub(super) mod syscall;
pub(super) mod table;
mod tcp;
mod time;
mod timer;
mod transfer;
mod udp;
mod unseen;
mod usage;

use self::syscall::Awaited;
use super::action::Action;
use super::arch::Call;
use super::files::descriptors::Watch;
use super::node::Node;
use super::ptrace::control::{EINTR, ERESTARTNOHAND, ERESTARTSYS, restart_code};
use super::threads::thread::{ExitStop, NEVER, NO_SOCKET_TIMEOUT, Position, Resume, Wait};

impl Node {
    /// Handles a thread that is about to make a traced system call.
    pub(super) fn handle_call(&mut self, index: usize, call: Call) -> std::io::Result<()> {
        let thread = &mut self.threads[index];
        // A tick may have found the call blocked.
        thread.progress.is_repeated |= thread.progress.untraced == Some(call.number());
        thread.begin_call(call);
        thread.progress.untraced = None;
        thread.progress.exit = None;

        if self.expire_own_timerfds(index) || self.trace_lookups(index) || self.catch_up(index) {
            return self.threads[index].rewind();
        }
        if self.threads[index].progress.is_repeated {
            return self.dispatch(index);
        }

        self.note_change();
        self.end_stalls_for_collection(index);
        self.count_sleeps(index, &call);
        self.connections.note_call(self.threads[index].tid, &call, &self.sockets);
        self.note_leftovers(index, &call);
        let syscall = table::find(&call);
        let deadline = match self.effort.count_call() {
            Some(delay) => Some(self.clock + delay),
            None if syscall.is_poll => self.spin(index),
            None => None,
        };
        let delay = deadline.map(|deadline| Action::delay(deadline, Resume::Dispatch));
        match delay.or_else(|| syscall.may_stall.then(|| self.stall_before(index)).flatten()) {
            Some(hold) => self.perform(index, hold),
            None => self.dispatch(index),
        }
    }

    /// Handles a thread that has stopped at the entry or exit of a call, as the tracer has requested.
    pub(super) fn handle_call_edge(&mut self, index: usize) -> std::io::Result<()> {
        let thread = &mut self.threads[index];
        let registers = Call::read(thread.tid)?;
        let Some(exit) = thread.progress.exit.take() else {
            return self.handle_untraced_call(index, &registers);
        };

        thread.position = Position::Exit;
        let result = registers.result();
        match (exit, restart_code(result)) {
            (ExitStop::Try { timed_out }, Some(code)) => self.block(index, result, code, timed_out),
            (ExitStop::Observe, Some(code)) => {
                thread.suspend(code)?;
                thread.repeat()
            }
            (_, None) => self.complete(index, result),
        }
    }

    /// Handles the entry of a call that has blocked although the filter does not stop it.
    fn handle_untraced_call(&mut self, index: usize, call: &Call) -> std::io::Result<()> {
        let thread = &mut self.threads[index];
        if thread.progress.untraced.take() != Some(call.number()) {
            // The call has ended on its own, or the thread stops at each call.
            return self.follow_loader(index, call);
        }

        thread.begin_call(*call);
        thread.progress.untraced = Some(call.number());
        if !thread.progress.is_repeated {
            self.note_change();
            if let Some(delay) = self.effort.count_call() {
                self.threads[index].progress.untraced = None;
                return self.perform(index, Action::delay(self.clock + delay, Resume::Continue));
            }
        }
        self.perform(index, Action::block(call))
    }

    /// Handles the call at whose entry a thread is stopped.
    pub(super) fn dispatch(&mut self, index: usize) -> std::io::Result<()> {
        let call = self.threads[index].call();
        let syscall = table::find(&call);
        if syscall.is_poll {
            self.pump();
        }
        let action = self
            .begin_disk_call(index, &call)
            .or_else(|| self.begin_socket_transfer(index, &call))
            .unwrap_or_else(|| (syscall.enter)(self, index, &call));
        self.perform(index, action)
    }

    /// Handles the result of a call that was observed or tried.
    pub(super) fn complete(&mut self, index: usize, result: i64) -> std::io::Result<()> {
        self.note_change();
        self.threads[index].progress.fifo.close();
        let call = self.threads[index].call();
        let result = self.finish_socket_transfer(index, &call, result);
        let action = (table::find(&call).exit)(self, index, &call, result);
        // The file has the node's time by now, which a sync has to keep.
        self.finish_disk_call(index, result);
        self.perform(index, action)
    }

    /// Returns what can end the wait of a thread's blocked call.
    pub(super) fn watch(&mut self, index: usize) -> Watch {
        let thread = &self.threads[index];
        let call = thread.call();
        if let Some((_, Awaited::Child | Awaited::Signal)) = table::find(&call).wait {
            return Watch::Signal;
        }
        let events = poll::awaited_events(thread.tid, &call);
        events.map_or(Watch::Anything, |events| self.descriptors.watch(thread.process, &events))
    }

    #[allow(clippy::needless_pass_by_value, reason = "an action is performed once")]
    fn perform(&mut self, index: usize, action: Action) -> std::io::Result<()> {
        let thread = &mut self.threads[index];
        let kept_deadline = thread.progress.is_repeated.then_some(thread.deadline);
        match action {
            Action::Make => thread.resume()?,
            Action::Observe(call) => thread.make(&call, ExitStop::Observe)?,
            Action::Try { call, deadline, timed_out } => {
                thread.deadline = kept_deadline.unwrap_or(deadline);
                thread.make(&call, ExitStop::Try { timed_out })?;
            }
            Action::Block { timed_out } => {
                thread.deadline = kept_deadline.unwrap_or(NEVER);
                let code = if thread.deadline == NO_SOCKET_TIMEOUT { ERESTARTSYS } else { ERESTARTNOHAND };
                self.block(index, EINTR, code, timed_out)?;
            }
            Action::Return(result) => thread.finish(result)?,
            Action::Yield(result) => self.make_ready(index, Resume::Return(result)),
            Action::Hold { wait: wait @ (Wait::Turn | Wait::Stall), deadline, expiry } => {
                thread.hold(wait, deadline, expiry);
            }
            Action::Hold { wait, deadline, expiry } => {
                thread.hold(wait, kept_deadline.unwrap_or(deadline), expiry);
            }
            Action::Rewind => {
                thread.progress.is_repeated = true;
                thread.rewind()?;
            }
            Action::Exit { is_process } => self.begin_exit(index, is_process)?,
            Action::Refuse(feature) => {
                thread.hold(Wait::Turn, NEVER, Resume::Continue);
                self.unsupported = Some(feature.to_owned());
            }
        }
        Ok(())
    }
}
