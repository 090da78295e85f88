//! Registers and system calls of x86-64. Only this file and the clock page depend on the processor.

use std::io;

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use nix::unistd::Pid;
use seccompiler::TargetArch;

use super::memory;
use super::stop::run_to_edge;

/// This processor in a seccomp filter.
pub(super) const TARGET: TargetArch = TargetArch::x86_64;

/// Calls that not all processors have.
pub(super) const SYS_ALARM: i64 = libc::SYS_alarm;
pub(super) const SYS_EPOLL_WAIT: i64 = libc::SYS_epoll_wait;
pub(super) const SYS_OPEN: i64 = libc::SYS_open;
pub(super) const SYS_PAUSE: i64 = libc::SYS_pause;
pub(super) const SYS_POLL: i64 = libc::SYS_poll;
pub(super) const SYS_SELECT: i64 = libc::SYS_select;
pub(super) const SYS_SIGNALFD: i64 = libc::SYS_signalfd;
pub(super) const SYS_TIME: i64 = libc::SYS_time;
pub(super) const SYS_ACCESS: i64 = libc::SYS_access;
pub(super) const SYS_CREAT: i64 = libc::SYS_creat;
pub(super) const SYS_DUP2: i64 = libc::SYS_dup2;
pub(super) const SYS_GETPGRP: i64 = libc::SYS_getpgrp;
pub(super) const SYS_LINK: i64 = libc::SYS_link;
pub(super) const SYS_LSTAT: i64 = libc::SYS_lstat;
pub(super) const SYS_MKDIR: i64 = libc::SYS_mkdir;
pub(super) const SYS_READLINK: i64 = libc::SYS_readlink;
pub(super) const SYS_RENAME: i64 = libc::SYS_rename;
pub(super) const SYS_RMDIR: i64 = libc::SYS_rmdir;
pub(super) const SYS_STAT: i64 = libc::SYS_stat;
pub(super) const SYS_SYMLINK: i64 = libc::SYS_symlink;
pub(super) const SYS_UNLINK: i64 = libc::SYS_unlink;
pub(super) const SYS_UTIME: i64 = libc::SYS_utime;
pub(super) const SYS_UTIMES: i64 = libc::SYS_utimes;

/// Calls that the kernel has since 6.7.
pub(super) const SYS_FUTEX_WAKE: i64 = 454;
pub(super) const SYS_FUTEX_WAIT: i64 = 455;

/// Bytes of the instruction `syscall`.
const SYSCALL_BYTES: u64 = 2;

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

    /// Prepares a thread at the entry of this call for registers that [return](Self::returned) from it or
    /// [repeat](Self::again) it. On this processor, these registers skip the call themselves.
    #[allow(clippy::unnecessary_wraps, clippy::unused_self, reason = "other processors need a stop")]
    pub(super) const fn skip(&self, _tid: Pid) -> io::Result<()> {
        Ok(())
    }

    /// Moves a thread from the entry of this call to its exit, without making the call.
    pub(super) fn leave(&self, tid: Pid) -> io::Result<()> {
        self.returned(0).write(tid)?;
        run_to_edge(tid)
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

    pub(super) const fn with_stack(mut self, addr: u64) -> Self {
        self.0.rsp = addr;
        self
    }

    /// The address of 128 bytes that the thread does not use during the call: on its stack, below the red zone.
    pub(super) const fn scratch(&self) -> u64 {
        (self.0.rsp - 256) & !15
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

    /// The registers at the exit of the call, with a result that the kernel may still handle.
    pub(super) const fn with_result(mut self, result: i64) -> Self {
        self.0.rax = result.cast_unsigned();
        self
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
