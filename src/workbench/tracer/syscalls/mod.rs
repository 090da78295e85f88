//! The tracer's reaction to each traced system call.
//!
//! The function for a call names the arguments as its manual page does, and returns an [`Action`].

mod io;
mod poll;
mod process;
mod signal;
mod timer;

use nix::libc;
use nix::sys::ptrace;

use super::arch::{Call, SYS_FUTEX_WAIT, SYS_FUTEX_WAKE, SYS_TIME};
use super::clock::POLL_SPINS;
use super::node::Node;
use super::thread::{Action, Attempt, State, Wait};

impl Node {
    /// Handles a thread that is about to make a traced system call.
    pub(super) fn handle_call(&mut self, index: usize) -> std::io::Result<()> {
        let thread = &mut self.threads[index];
        let call = Call::read(thread.tid)?;
        let is_repeated = thread.begin_call(call);
        let is_readable = std::mem::take(&mut thread.is_readable);
        let kept_deadline = is_repeated.then_some(thread.deadline);

        if thread.is_piped && !is_repeated {
            self.note_change();
        }

        let action = if is_readable { Action::Make } else { self.decide(index, &call) };
        self.perform(index, &call, action, kept_deadline)
    }

    fn decide(&mut self, index: usize, call: &Call) -> Action {
        let tid = self.threads[index].tid;
        match call.number() {
            libc::SYS_futex => self.futex(index, call),

            libc::SYS_clock_gettime => self.clock_gettime(index, call),
            libc::SYS_gettimeofday => self.gettimeofday(index, call),
            SYS_TIME => self.time(index, call),
            libc::SYS_nanosleep => self.nanosleep(index, call),
            libc::SYS_clock_nanosleep => self.clock_nanosleep(index, call),
            libc::SYS_alarm => self.alarm(index, call),
            libc::SYS_setitimer => self.setitimer(index, call),
            libc::SYS_timer_create => self.timer_create(index, call),
            libc::SYS_timer_delete => self.timer_delete(index, call),
            libc::SYS_timer_settime => self.timer_settime(index, call),
            libc::SYS_timerfd_settime => self.timerfd_settime(index, call),

            libc::SYS_epoll_wait | libc::SYS_epoll_pwait => self.epoll_wait(index, call),
            libc::SYS_epoll_pwait2 => self.epoll_pwait2(tid, call),
            libc::SYS_poll => self.poll(index, call),
            libc::SYS_ppoll => self.ppoll(tid, call),
            libc::SYS_select | libc::SYS_pselect6 => self.select(tid, call),

            libc::SYS_read | libc::SYS_readv => self.read(index, call),
            libc::SYS_recvfrom | libc::SYS_recvmsg | libc::SYS_accept | libc::SYS_accept4 => {
                io::read_when_ready(tid, call)
            }
            libc::SYS_getrandom => self.getrandom(tid, call),
            libc::SYS_connect => self.connect(tid, call),
            libc::SYS_write => self.write(tid, call),

            libc::SYS_sched_yield => self.sched_yield(index),
            libc::SYS_sched_getaffinity => process::sched_getaffinity(tid, call),
            libc::SYS_getpid => self.getpid(index),
            libc::SYS_wait4 => process::wait4(call),
            libc::SYS_waitid => process::waitid(call),
            libc::SYS_exit => Action::Exit { is_process: false },
            libc::SYS_exit_group => Action::Exit { is_process: true },

            libc::SYS_rt_sigtimedwait => self.sigtimedwait(tid, call),
            libc::SYS_pause => signal::pause(tid),
            libc::SYS_rt_sigsuspend => signal::sigsuspend(tid, call),
            libc::SYS_kill | libc::SYS_rt_sigqueueinfo => self.kill(call),
            libc::SYS_tkill => self.tkill(call),
            libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo => self.tgkill(call),
            libc::SYS_pidfd_send_signal => signal::pidfd_send_signal(call),
            libc::SYS_signalfd | libc::SYS_signalfd4 => self.signalfd(),

            // Programs have an alternative to these calls.
            libc::SYS_io_uring_setup | libc::SYS_futex_waitv | SYS_FUTEX_WAKE | SYS_FUTEX_WAIT => {
                Action::error(libc::ENOSYS)
            }
            // The other calls write to a descriptor or close it.
            _ => {
                self.note_change();
                Action::Make
            }
        }
    }

    /// Performs an action. A repeated call has a `kept_deadline`, which replaces that of the action.
    fn perform(
        &mut self,
        index: usize,
        call: &Call,
        action: Action,
        kept_deadline: Option<u64>,
    ) -> std::io::Result<()> {
        let thread = &mut self.threads[index];
        let tid = thread.tid;
        match action {
            Action::Make => ptrace::cont(tid, None)?,
            Action::Return(result) => call.returned(result).resume(tid)?,
            Action::Yield(result) => self.make_ready(index, Some(call.returned(result))),
            Action::Hold { wait, deadline, result } => {
                if !matches!(wait, Wait::Turn) {
                    thread.spins = 0;
                }
                thread.hold(wait, kept_deadline.unwrap_or(deadline), result);
            }
            Action::Try { call, deadline, attempt } => {
                thread.deadline = kept_deadline.unwrap_or(deadline);
                thread.attempt = Some(attempt);
                call.write(tid)?;
                ptrace::syscall(tid, None)?;
            }
            Action::Exit { is_process } => self.begin_exit(index, is_process)?,
            Action::Refuse(feature) => {
                thread.state = State::Held(Wait::Sleep);
                self.unsupported = Some(feature.to_owned());
            }
        }
        Ok(())
    }

    /// Handles a thread that has made the call of an [`Action::Try`].
    pub(super) fn handle_result(&mut self, index: usize) -> std::io::Result<()> {
        let thread = &mut self.threads[index];
        let tid = thread.tid;
        let (Some(attempt), Some(call)) = (thread.attempt.take(), thread.call) else {
            return Ok(ptrace::cont(tid, None)?);
        };
        let result = Call::read(tid)?.result();

        if attempt.has_found_nothing(tid, result) {
            if thread.deadline <= self.clock {
                return self.finish_poll(index, &call, result, POLL_SPINS);
            }
            thread.spins = 0;
            thread.attempt = Some(attempt);
            thread.hold(Wait::Change { is_stale: false }, thread.deadline, result);
            return Ok(());
        }

        match attempt {
            // V8 collects garbage in steps: it wakes its own poll until enough time has passed.
            Attempt::Poll(_) => self.finish_poll(index, &call, result, 1),
            Attempt::Read => {
                thread.is_readable = true;
                call.again().resume(tid)
            }
            Attempt::Send { process, thread, is_kill } => {
                if is_kill {
                    self.note_killed();
                }
                self.interrupt(process, thread);
                call.returned(result).resume(tid)
            }
            _ => call.returned(result).resume(tid),
        }
    }

    /// Returns from a call that did not wait. If the thread spins, the call returns later.
    fn finish_poll(&mut self, index: usize, call: &Call, result: i64, weight: u32) -> std::io::Result<()> {
        let Some(deadline) = self.spin(index, weight) else {
            return call.returned(result).resume(self.threads[index].tid);
        };
        self.threads[index].hold(Wait::Turn, deadline, result);
        Ok(())
    }
}
