//! Moves a stopped thread through its system call: makes, skips, repeats or interrupts the call.

use std::io;

use nix::libc;
use nix::sys::ptrace;

use super::inject::run_call;
use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::threads::thread::{ExitStop, Position, Thread};

/// The result of an interrupted call that the kernel repeats, unless the signal has a handler without `SA_RESTART`.
pub(crate) const ERESTARTSYS: i64 = -512;

/// The result of an interrupted call that the kernel always repeats.
const ERESTARTNOINTR: i64 = -513;

/// The result of an interrupted call that the kernel repeats, unless the signal has a handler.
pub(crate) const ERESTARTNOHAND: i64 = -514;

/// The result of an interrupted call that the kernel continues by `restart_syscall`.
const ERESTART_RESTARTBLOCK: i64 = -516;

pub(crate) const EINTR: i64 = -(libc::EINTR as i64);

/// If a call with this result was interrupted, returns the result with which the kernel repeats the same call.
pub(crate) const fn restart_code(result: i64) -> Option<i64> {
    match result {
        ERESTARTSYS | ERESTARTNOINTR | ERESTARTNOHAND => Some(result),
        ERESTART_RESTARTBLOCK | EINTR => Some(ERESTARTNOHAND),
        _ => None,
    }
}

/// Whether a call fails with a pending signal even if it need not wait. If such a call waits, a tick interrupts it.
const fn checks_signals_first(call: &Call) -> bool {
    matches!(call.number(), libc::SYS_sendfile | libc::SYS_splice | libc::SYS_copy_file_range)
}

impl Thread {
    /// Lets the thread run from where it is stopped.
    pub(crate) fn resume(&mut self) -> io::Result<()> {
        self.progress.is_repeated = false;
        self.run()
    }

    /// The same, but it keeps the state of the thread's call.
    pub(crate) fn run(&self) -> io::Result<()> {
        Ok(if self.loads_libstdcxx { ptrace::syscall(self.tid, None) } else { ptrace::cont(self.tid, None) }?)
    }

    /// Returns from the call with this result. A call that has not been made is skipped.
    pub(crate) fn finish(&mut self, result: i64) -> io::Result<()> {
        self.set_registers(self.call().returned(result))?;
        self.resume()
    }

    /// Makes the call with these arguments, and stops the thread at its exit.
    pub(crate) fn make(&mut self, call: &Call, exit: ExitStop) -> io::Result<()> {
        if call.args() != self.call().args() {
            call.write(self.tid)?;
        }
        // The kernel treats a pending interrupt as a signal: a call that can succeed does so, and any other returns.
        if matches!(exit, ExitStop::Try { .. }) && !checks_signals_first(call) {
            ptrace::interrupt(self.tid)?;
        }

        self.progress.exit = Some(exit);
        Ok(ptrace::syscall(self.tid, None)?)
    }

    /// Leaves the call as if a signal had interrupted it. `code` is a [`restart_code`].
    pub(crate) fn suspend(&mut self, code: i64) -> io::Result<()> {
        let call = self.call();
        if self.position == Position::Entry {
            // The kernel reads the code only if it has a reason to look for signals.
            ptrace::interrupt(self.tid)?;
            call.leave(self.tid)?;
            self.position = Position::Exit;
        }
        self.progress.restart_code = Some(code);
        call.with_result(code).write(self.tid)
    }

    /// Lets a [suspended](Self::suspend) thread receive its signals and repeat its call.
    pub(crate) fn repeat(&mut self) -> io::Result<()> {
        self.progress.is_repeated = true;
        if self.progress.untraced.is_some() {
            Ok(ptrace::syscall(self.tid, None)?)
        } else {
            Ok(ptrace::cont(self.tid, None)?)
        }
    }

    /// Lets the thread make its call again, from the instruction that makes it.
    pub(crate) fn rewind(&mut self) -> io::Result<()> {
        self.set_registers(self.call().again())?;
        Ok(ptrace::cont(self.tid, None)?)
    }

    /// Runs another call in the thread. Afterwards, the thread can only [finish](Self::finish) or
    /// [rewind](Self::rewind) its own call.
    pub(crate) fn inject(&mut self, number: i64, args: &[u64]) -> io::Result<i64> {
        let call = self.call();
        if self.position == Position::Entry {
            call.skip(self.tid)?;
            self.position = Position::Exit;
        }
        run_call(self.tid, call, number, args)
    }

    fn set_registers(&self, registers: Call) -> io::Result<()> {
        if self.position == Position::Entry {
            self.call().skip(self.tid)?;
        }
        registers.write(self.tid)
    }
}
