//! Registers and system calls of x86-64. Only this file and the clock page depend on the processor.

use std::io;

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use nix::unistd::Pid;
use seccompiler::TargetArch;

use super::memory;

/// This processor in a seccomp filter.
pub(super) const TARGET: TargetArch = TargetArch::x86_64;

/// A call that not all processors have.
pub(super) const SYS_TIME: i64 = libc::SYS_time;

/// Calls that the kernel has since 6.7.
pub(super) const SYS_FUTEX_WAKE: i64 = 454;
pub(super) const SYS_FUTEX_WAIT: i64 = 455;

/// Bytes of the instruction `syscall`.
const SYSCALL_BYTES: u64 = 2;

/// The result of an interrupted call. The signal's handler determines if the call is repeated or returns `EINTR`.
const ERESTARTSYS: i64 = -512;

/// The result of an interrupted call that the kernel repeats only if the signal has no handler.
const ERESTARTNOHAND: i64 = -514;

/// The lowest of the results of interrupted calls.
const ERESTART_RESTARTBLOCK: i64 = -516;

/// The registers of a thread at a system call.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call(user_regs_struct);

impl Call {
    /// Reads the registers of a stopped thread.
    pub(super) fn read(tid: Pid) -> io::Result<Self> {
        Ok(Self(ptrace::getregs(tid)?))
    }

    /// Sets the registers of a stopped thread.
    pub(super) fn write(self, tid: Pid) -> io::Result<()> {
        Ok(ptrace::setregs(tid, self.0)?)
    }

    /// Sets the registers of a stopped thread, and lets it run.
    pub(super) fn resume(self, tid: Pid) -> io::Result<()> {
        self.write(tid)?;
        Ok(ptrace::cont(tid, None)?)
    }

    pub(super) const fn number(&self) -> i64 {
        self.0.orig_rax.cast_signed()
    }

    pub(super) const fn args(&self) -> [u64; 6] {
        let Self(regs) = self;
        [regs.rdi, regs.rsi, regs.rdx, regs.r10, regs.r8, regs.r9]
    }

    /// Replaces the first arguments, and keeps the others.
    pub(super) fn with_args(mut self, args: &[u64]) -> Self {
        let Self(regs) = &mut self;
        let registers =
            [&mut regs.rdi, &mut regs.rsi, &mut regs.rdx, &mut regs.r10, &mut regs.r8, &mut regs.r9];
        for (register, &arg) in registers.into_iter().zip(args) {
            *register = arg;
        }
        self
    }

    /// The command of a call of `futex`, without flags.
    pub(super) const fn futex_command(&self) -> i32 {
        let [_addr, operation, ..] = self.args();
        int(operation) & libc::FUTEX_CMD_MASK
    }

    pub(super) const fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    pub(super) const fn stack(&self) -> u64 {
        self.0.rsp
    }

    /// The address of 64 bytes that the thread does not use during the call: on its stack, below the red zone.
    pub(super) const fn scratch(&self) -> u64 {
        (self.0.rsp - 256) & !15
    }

    /// Writes a `timespec` or `timeval` of 0 to the [scratch](Self::scratch) memory. Returns its address.
    pub(super) fn zero_timeout(&self, tid: Pid) -> u64 {
        memory::write_timespec(tid, self.scratch(), 0);
        self.scratch()
    }

    /// Moves the thread to another instruction.
    pub(super) const fn at(mut self, addr: u64) -> Self {
        self.0.rip = addr;
        self
    }

    /// The registers after the call has returned this result. A call that has not started is skipped.
    pub(super) const fn returned(mut self, result: i64) -> Self {
        self.0.rax = result.cast_unsigned();
        self.0.orig_rax = u64::MAX;
        self
    }

    /// Changes the registers, so that the thread makes the call, or repeats a finished call.
    pub(super) const fn again(self) -> Self {
        let mut again = self.returned(self.number());
        again.0.rip -= SYSCALL_BYTES;
        again
    }

    /// The registers after a signal has interrupted the call.
    pub(super) const fn interrupted(mut self) -> Self {
        let may_restart = matches!(
            self.number(),
            libc::SYS_futex
                | libc::SYS_read
                | libc::SYS_readv
                | libc::SYS_recvfrom
                | libc::SYS_recvmsg
                | libc::SYS_accept
                | libc::SYS_accept4
                | libc::SYS_wait4
                | libc::SYS_waitid
        );
        self.0.rax = (if may_restart { ERESTARTSYS } else { ERESTARTNOHAND }).cast_unsigned();
        self
    }

    /// Whether the call was interrupted before it had any effect.
    pub(super) const fn is_interrupted(&self) -> bool {
        matches!(self.result(), ERESTART_RESTARTBLOCK..=ERESTARTSYS) && self.number() >= 0
    }

    /// Changes the registers, so that the thread makes system call `number` instead of its own.
    pub(super) fn instead(mut self, number: i64, args: &[u64]) -> Self {
        self.0.orig_rax = number.cast_unsigned();
        self.with_args(args)
    }
}

/// Reads an argument that is an `int`. The upper half of its register is undefined.
pub(super) const fn int(arg: u64) -> i32 {
    arg as i32
}

/// Reads an argument that is an `unsigned int`.
pub(super) const fn uint(arg: u64) -> u32 {
    arg as u32
}

/// Converts an `int` to an argument.
pub(super) const fn to_arg(value: i32) -> u64 {
    value.cast_unsigned() as u64
}

/// Returns the registers after an instruction that reads `ticks` from the processor's clock.
///
/// Returns `None` if the thread is at another instruction.
pub(super) fn after_rdtsc(tid: Pid, ticks: u64) -> Option<Call> {
    const RDTSC: &[u8] = &[0x0F, 0x31];
    const RDTSCP: &[u8] = &[0x0F, 0x01, 0xF9];

    let Call(mut regs) = Call::read(tid).ok()?;
    let mut code = [0; 3];
    memory::read(tid, regs.rip, &mut code);
    let instruction = [RDTSC, RDTSCP].into_iter().find(|instruction| code.starts_with(instruction))?;

    regs.rax = ticks & 0xFFFF_FFFF;
    regs.rdx = ticks >> 32;
    if instruction == RDTSCP {
        // The number of the processor.
        regs.rcx = 0;
    }
    regs.rip += instruction.len() as u64;
    Some(Call(regs))
}
