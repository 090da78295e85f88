//! The tracer's reaction to each traced system call.
//!
//! The function for a call names the arguments as its manual page does, and returns an [`Action`]. If the arguments
//! are invalid, it lets the kernel make the call, which returns the error.

mod cpu;
mod disk;
pub(super) mod disk_call;
pub(super) mod file;
mod futex;
mod io;
mod ipc;
pub(super) mod path;
mod poll;
pub(super) mod process;
mod random;
mod signal;
mod socket;
mod stall;
mod status;
mod time;
mod timer;
mod transfer;
mod unseen;

use nix::libc;
use nix::sys::ptrace;

use super::action::Action;
use super::arch::{self, Call};
use super::files::descriptors::Watch;
use super::node::Node;
use super::ptrace::control::restart_code;
use super::threads::thread::{ExitStop, NEVER, Position, Resume, Wait};

impl Node {
    /// Handles a thread that is about to make a traced system call.
    pub(super) fn handle_call(&mut self, index: usize, call: Call) -> std::io::Result<()> {
        let thread = &mut self.threads[index];
        // A tick may have found the call blocked.
        thread.progress.is_repeated |= thread.progress.untraced == Some(call.number());
        thread.begin_call(call);
        thread.progress.untraced = None;
        thread.progress.exit = None;

        if self.expire_own_timerfds(index) || self.trace_lookups(index) {
            return self.threads[index].rewind();
        }
        if self.threads[index].progress.is_repeated {
            return self.dispatch(index);
        }

        self.note_change();
        self.count_sleeps(index, &call);
        self.connections.note_call(self.threads[index].tid, &call);
        let deadline = match self.effort.count_call() {
            Some(delay) => Some(self.clock + delay),
            None if poll::is_poll(&call) => self.spin(index),
            None => None,
        };
        let delay = deadline.map(|deadline| Action::delay(deadline, Resume::Dispatch));
        match delay.or_else(|| self.stall_before(&call)) {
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
            // The call has ended on its own.
            return Ok(ptrace::cont(thread.tid, None)?);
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
        let action = self.begin_disk_call(index, &call).unwrap_or_else(|| self.decide(index, &call));
        self.perform(index, action)
    }

    /// Handles the result of a call that was observed or tried.
    pub(super) fn complete(&mut self, index: usize, result: i64) -> std::io::Result<()> {
        self.note_change();
        self.threads[index].progress.fifo.close();
        let call = self.threads[index].call();
        let action = self.decide_on_result(index, &call, result);
        // The file has the node's time by now, which a sync has to keep.
        self.finish_disk_call(index, result);
        self.perform(index, action)
    }

    #[allow(clippy::match_same_arms, reason = "the calls are grouped by topic")]
    fn decide(&mut self, index: usize, call: &Call) -> Action {
        let tid = self.threads[index].tid;
        match call.number() {
            libc::SYS_futex => self.futex(index, call),

            libc::SYS_read if self.reads_signals(tid, call) => Action::block(call),
            libc::SYS_read | libc::SYS_readv => self.read(index, call),
            libc::SYS_write | libc::SYS_writev => self.write(index, call),
            libc::SYS_recvfrom | libc::SYS_recvmsg | libc::SYS_sendto | libc::SYS_sendmsg => {
                self.transfer(index, call)
            }
            // The real disk need not keep the files of a test, and it is slow.
            libc::SYS_fsync | libc::SYS_fdatasync | libc::SYS_syncfs => self.fsync(index, call),
            libc::SYS_msync => disk::msync(call),
            libc::SYS_sync => Action::Return(0),
            libc::SYS_connect => self.connect(index, call),
            libc::SYS_listen => self.listen(index, call),
            libc::SYS_getrandom => self.getrandom(tid, call),

            arch::SYS_EPOLL_WAIT | libc::SYS_epoll_pwait => self.epoll_wait(index, call),
            libc::SYS_epoll_pwait2 => self.epoll_pwait2(tid, call),
            arch::SYS_POLL => self.poll(call),
            libc::SYS_ppoll => self.ppoll(tid, call),
            arch::SYS_SELECT | libc::SYS_pselect6 => self.select(tid, call),

            libc::SYS_clock_gettime => self.clock_gettime(index, call),
            libc::SYS_gettimeofday => self.gettimeofday(index, call),
            arch::SYS_TIME => self.time(index, call),
            // A node that runs as root would set the clock of the machine to a virtual time.
            libc::SYS_clock_settime | libc::SYS_settimeofday => Action::error(libc::EPERM),
            libc::SYS_adjtimex | libc::SYS_clock_adjtime => self.adjtimex(index, call),
            libc::SYS_nanosleep => self.nanosleep(index, call),
            libc::SYS_clock_nanosleep => self.clock_nanosleep(index, call),

            arch::SYS_ALARM => self.alarm(index, call),
            libc::SYS_setitimer => self.setitimer(index, call),
            libc::SYS_getitimer => self.getitimer(index, call),
            libc::SYS_timer_create => self.timer_create(index, call),
            libc::SYS_timer_delete => self.timer_delete(index, call),
            libc::SYS_timer_settime => self.timer_settime(index, call),
            libc::SYS_timer_gettime => self.timer_gettime(index, call),
            libc::SYS_timerfd_create | libc::SYS_timerfd_gettime => Action::Observe(*call),
            libc::SYS_timerfd_settime => timer::timerfd_settime(tid, call),

            libc::SYS_sched_yield => Action::Yield(0),
            libc::SYS_sched_getaffinity => process::sched_getaffinity(tid, call, self.faults.processors()),
            libc::SYS_getcpu => cpu::getcpu(tid, call),
            libc::SYS_exit => Action::Exit { is_process: false },
            libc::SYS_exit_group => self.release_outputs(tid, Action::Exit { is_process: true }),

            libc::SYS_getpid => self.getpid(index),
            libc::SYS_gettid => self.gettid(tid),
            libc::SYS_getppid | arch::SYS_GETPGRP | libc::SYS_setsid | libc::SYS_getsockopt => {
                Action::Observe(*call)
            }
            libc::SYS_getpgid | libc::SYS_getsid => self.getpgid(call),
            libc::SYS_setpgid => self.setpgid(call),
            libc::SYS_wait4 => self.wait4(call),
            libc::SYS_waitid => self.waitid(call),
            libc::SYS_clock_getres => self.clock_getres(call),
            libc::SYS_ioctl => self.ioctl(tid, call),
            libc::SYS_fcntl if process::sets_owner(call) => self.set_owner(call),

            arch::SYS_OPEN | libc::SYS_openat => self.open(index, call),
            arch::SYS_READLINK | libc::SYS_readlinkat => self.readlink(index, call),
            arch::SYS_DUP2 | libc::SYS_dup3 => self.release_outputs(tid, Action::Make),

            libc::SYS_rt_sigtimedwait => self.sigtimedwait(tid, call),
            libc::SYS_kill | libc::SYS_rt_sigqueueinfo | libc::SYS_tkill => self.kill(call),
            libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo => self.tgkill(call),
            libc::SYS_pidfd_send_signal => Action::Observe(*call),
            arch::SYS_SIGNALFD | libc::SYS_signalfd4 => self.signalfd(),

            libc::SYS_semtimedop => self.semtimedop(tid, call),
            libc::SYS_mq_timedsend | libc::SYS_mq_timedreceive => self.mq_timed(tid, call),

            // Programs have an alternative to these calls. `rseq` would reveal the real processor.
            libc::SYS_rseq
            | libc::SYS_io_uring_setup
            | libc::SYS_futex_waitv
            | arch::SYS_FUTEX_WAKE
            | arch::SYS_FUTEX_WAIT => Action::error(libc::ENOSYS),

            _ if path::is_lookup(call) => self.look_up(tid, call),
            _ if file::is_change(call) => self.change_file(index, call),
            _ if process::has_id_argument(call) => self.with_id_argument(call),
            // The other calls can block, and have no timeout.
            _ => Action::block(call),
        }
    }

    fn decide_on_result(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let tid = self.threads[index].tid;
        match call.number() {
            libc::SYS_read if self.reads_signals(tid, call) => self.finish_read_signals(tid, call, result),
            libc::SYS_read | libc::SYS_readv if self.reads_boot_id(index) => {
                self.finish_read_boot_id(tid, call, result)
            }
            libc::SYS_read => self.finish_read(index, call, result),
            libc::SYS_write | libc::SYS_writev => {
                let action = self.finish_write(index, call, result);
                self.stall_after(action)
            }
            libc::SYS_sendto | libc::SYS_sendmsg | libc::SYS_recvfrom => {
                self.finish_transfer(index, call, result)
            }
            arch::SYS_SELECT | libc::SYS_pselect6 => self.finish_select(index, call, result),
            libc::SYS_timerfd_create => self.finish_timerfd_create(index, result),
            libc::SYS_timerfd_settime => self.finish_timerfd_settime(index, call, result),
            libc::SYS_timerfd_gettime => self.finish_timerfd_gettime(index, call, result),
            libc::SYS_kill
            | libc::SYS_rt_sigqueueinfo
            | libc::SYS_tkill
            | libc::SYS_tgkill
            | libc::SYS_rt_tgsigqueueinfo
            | libc::SYS_pidfd_send_signal => self.finish_kill(tid, call, result),
            libc::SYS_rt_sigtimedwait => self.finish_sigtimedwait(tid, call, result),
            libc::SYS_getppid
            | arch::SYS_GETPGRP
            | libc::SYS_getpgid
            | libc::SYS_getsid
            | libc::SYS_setsid
            | libc::SYS_wait4 => Action::Return(self.visible_result(result)),
            libc::SYS_waitid => self.finish_waitid(tid, call, result),
            libc::SYS_ioctl => self.finish_ioctl(tid, call, result),
            libc::SYS_getsockopt => self.finish_getsockopt(tid, call, result),
            arch::SYS_OPEN | libc::SYS_openat => self.finish_open(tid, call, result),
            _ if file::is_change(call) => self.finish_change_file(tid, call, result),
            _ => Action::Return(result),
        }
    }

    /// Returns what can end the wait of a thread's blocked call.
    pub(super) fn watch(&mut self, index: usize) -> Watch {
        let thread = &self.threads[index];
        let call = thread.call();
        let events = match call.number() {
            libc::SYS_wait4
            | libc::SYS_waitid
            | libc::SYS_rt_sigtimedwait
            | libc::SYS_rt_sigsuspend
            | arch::SYS_PAUSE => return Watch::Signal,
            _ => poll::awaited_events(thread.tid, &call),
        };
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
