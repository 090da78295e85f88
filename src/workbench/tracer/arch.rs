//! Registers and system calls of x86-64. Only this file and the clock page depend on the processor.

use std::io;

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use nix::unistd::Pid;

/// `AUDIT_ARCH_X86_64`: what the kernel calls this processor in a seccomp filter.
pub(super) const AUDIT_ARCH: u32 = 0xC000_003E;

/// Bytes of the instruction `syscall`.
const SYSCALL_BYTES: u64 = 2;

/// The result of an interrupted call. The signal's handler determines if the call is repeated or returns `EINTR`.
const ERESTARTSYS: i64 = -512;

/// The result of an interrupted call that the kernel repeats only if the signal has no handler.
const ERESTARTNOHAND: i64 = -514;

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

    pub(super) const fn number(&self) -> i64 {
        self.0.orig_rax.cast_signed()
    }

    pub(super) const fn arg(&self, place: usize) -> u64 {
        let Self(regs) = self;
        [regs.rdi, regs.rsi, regs.rdx, regs.r10, regs.r8, regs.r9][place]
    }

    /// An argument that is an `int`.
    #[allow(clippy::cast_possible_truncation, reason = "the upper half of the register is undefined")]
    pub(super) const fn int(&self, place: usize) -> i32 {
        self.arg(place) as i32
    }

    /// An argument that is an `unsigned int`.
    pub(super) const fn word(&self, place: usize) -> u32 {
        self.int(place).cast_unsigned()
    }

    pub(super) const fn with_arg(mut self, place: usize, value: u64) -> Self {
        let Self(regs) = &mut self;
        *[&mut regs.rdi, &mut regs.rsi, &mut regs.rdx, &mut regs.r10, &mut regs.r8, &mut regs.r9][place] =
            value;
        self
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
        matches!(self.result(), -516..=ERESTARTSYS) && self.number() >= 0
    }

    /// Changes the registers, so that the thread makes system call `number` instead of its own.
    pub(super) fn instead(mut self, number: i64, args: &[u64]) -> Self {
        self.0.orig_rax = number.cast_unsigned();
        args.iter().enumerate().fold(self, |call, (place, &arg)| call.with_arg(place, arg))
    }
}

/// Returns the registers after an instruction that reads the processor's clock. The instruction reads `ticks`. Returns
/// `None` if the thread is at another instruction.
pub(super) fn after_rdtsc(tid: Pid, ticks: u64) -> Option<Call> {
    let Call(mut regs) = Call::read(tid).ok()?;
    let mut code = [0; 3];
    super::memory::read(tid, regs.rip, &mut code);
    let length = match code {
        [0x0F, 0x31, _] => 2,
        // RDTSCP, which also reads the number of the processor.
        [0x0F, 0x01, 0xF9] => 3,
        _ => return None,
    };
    (regs.rax, regs.rdx) = (ticks & 0xFFFF_FFFF, ticks >> 32);
    if length == 3 {
        regs.rcx = 0;
    }
    regs.rip += length;
    Some(Call(regs))
}

/// The number of a call that the `libc` crate has only for this processor.
pub(super) const TIME: i64 = libc::SYS_time;
