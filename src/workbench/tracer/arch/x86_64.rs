//! Registers, system calls and machine code of x86-64.

use std::io;

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use nix::unistd::Pid;
use seccompiler::{TargetArch, sock_filter};

use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::stop::run_to_edge;

/// This processor in a seccomp filter.
pub(crate) const TARGET: TargetArch = TargetArch::x86_64;

/// Calls that not all processors have.
pub(crate) const SYS_ACCESS: i64 = libc::SYS_access;
pub(crate) const SYS_ALARM: i64 = libc::SYS_alarm;
pub(crate) const SYS_CREAT: i64 = libc::SYS_creat;
pub(crate) const SYS_DUP2: i64 = libc::SYS_dup2;
pub(crate) const SYS_EPOLL_WAIT: i64 = libc::SYS_epoll_wait;
pub(crate) const SYS_GETPGRP: i64 = libc::SYS_getpgrp;
pub(crate) const SYS_LINK: i64 = libc::SYS_link;
pub(crate) const SYS_LSTAT: i64 = libc::SYS_lstat;
pub(crate) const SYS_MKDIR: i64 = libc::SYS_mkdir;
pub(crate) const SYS_OPEN: i64 = libc::SYS_open;
pub(crate) const SYS_PAUSE: i64 = libc::SYS_pause;
pub(crate) const SYS_POLL: i64 = libc::SYS_poll;
pub(crate) const SYS_READLINK: i64 = libc::SYS_readlink;
pub(crate) const SYS_RENAME: i64 = libc::SYS_rename;
pub(crate) const SYS_RENAMEAT: i64 = libc::SYS_renameat;
pub(crate) const SYS_RMDIR: i64 = libc::SYS_rmdir;
pub(crate) const SYS_SELECT: i64 = libc::SYS_select;
pub(crate) const SYS_SIGNALFD: i64 = libc::SYS_signalfd;
pub(crate) const SYS_STAT: i64 = libc::SYS_stat;
pub(crate) const SYS_SYMLINK: i64 = libc::SYS_symlink;
pub(crate) const SYS_TIME: i64 = libc::SYS_time;
pub(crate) const SYS_UNLINK: i64 = libc::SYS_unlink;
pub(crate) const SYS_UTIME: i64 = libc::SYS_utime;
pub(crate) const SYS_UTIMES: i64 = libc::SYS_utimes;

/// The index of `child_tid` among the arguments of `clone`.
pub(crate) const CLONE_CHILD_TID: usize = 3;

/// The index of `tls` among the arguments of `clone`.
pub(crate) const CLONE_TLS: usize = 4;

/// Bytes that the return of a signal's handler takes from the stack.
pub(crate) const RETURN_ADDRESS_BYTES: u64 = 8;

/// The offset of `data` in a `struct epoll_event`.
pub(crate) const EPOLL_DATA_OFFSET: u64 = 4;

/// Whether a process has to trap reads of the processor's clock again after each `execve`.
pub(crate) const EXEC_RESETS_CLOCK_TRAP: bool = false;

/// The first instructions of the seccomp filter. This processor needs none to [skip](Call::skip) a call.
pub(crate) const FILTER_PREFIX: &[sock_filter] = &[];

/// Bytes of the instruction `syscall`.
const SYSCALL_BYTES: u64 = 2;

/// The registers of a thread at a system call.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call(user_regs_struct);

impl Call {
    /// Reads the registers of a stopped thread.
    pub(crate) fn read(tid: Pid) -> io::Result<Self> {
        Ok(Self(ptrace::getregs(tid)?))
    }

    /// Sets the registers of a stopped thread.
    pub(crate) fn write(self, tid: Pid) -> io::Result<()> {
        Ok(ptrace::setregs(tid, self.0)?)
    }

    /// Prepares a thread at the entry of this call for registers that [return](Self::returned) from it or
    /// [repeat](Self::again) it. On this processor, these registers skip the call themselves.
    #[allow(clippy::unnecessary_wraps, clippy::unused_self, reason = "other processors need a stop")]
    pub(crate) const fn skip(&self, _tid: Pid) -> io::Result<()> {
        Ok(())
    }

    /// Moves a thread from the entry of this call to its exit, without making the call.
    pub(crate) fn leave(&self, tid: Pid) -> io::Result<()> {
        self.returned(0).write(tid)?;
        run_to_edge(tid)
    }

    pub(crate) const fn number(&self) -> i64 {
        self.0.orig_rax.cast_signed()
    }

    pub(crate) const fn args(&self) -> [u64; 6] {
        let Self(regs) = self;
        [regs.rdi, regs.rsi, regs.rdx, regs.r10, regs.r8, regs.r9]
    }

    /// Replaces the first arguments, and keeps the others.
    pub(crate) fn with_args(mut self, args: &[u64]) -> Self {
        let Self(regs) = &mut self;
        let registers =
            [&mut regs.rdi, &mut regs.rsi, &mut regs.rdx, &mut regs.r10, &mut regs.r8, &mut regs.r9];
        for (register, &arg) in registers.into_iter().zip(args) {
            *register = arg;
        }
        self
    }

    pub(crate) const fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    pub(crate) const fn stack(&self) -> u64 {
        self.0.rsp
    }

    pub(crate) const fn with_stack(mut self, addr: u64) -> Self {
        self.0.rsp = addr;
        self
    }

    /// Moves the thread to another instruction.
    pub(crate) const fn at(mut self, addr: u64) -> Self {
        self.0.rip = addr;
        self
    }

    /// The registers after the call has returned this result. A call that has not started is skipped.
    pub(crate) const fn returned(mut self, result: i64) -> Self {
        self.0.rax = result.cast_unsigned();
        self.0.orig_rax = u64::MAX;
        self
    }

    /// Changes the registers, so that the thread makes the call, or repeats a finished call.
    pub(crate) const fn again(self) -> Self {
        let mut again = self.returned(self.number());
        again.0.rip -= SYSCALL_BYTES;
        again
    }

    /// Whether a thread with these registers is about to make the call with the registers `entry` again.
    pub(crate) const fn is_about_to_repeat(&self, entry: &Self) -> bool {
        self.0.rip == entry.again().0.rip && self.stack() == entry.stack()
    }

    /// The registers at the exit of the call, with a result that the kernel may still handle.
    pub(crate) const fn with_result(mut self, result: i64) -> Self {
        self.0.rax = result.cast_unsigned();
        self
    }

    /// Changes the registers, so that the thread makes system call `number` instead of its own.
    pub(crate) fn instead(mut self, number: i64, args: &[u64]) -> Self {
        self.0.orig_rax = number.cast_unsigned();
        self.with_args(args)
    }
}

/// Returns the registers after an instruction that reads `ticks` from the processor's clock.
///
/// Returns `None` if the thread is at another instruction.
pub(crate) fn after_rdtsc(tid: Pid, ticks: u64) -> Option<Call> {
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

/// The names of the vDSO's functions begin with this text.
pub(crate) const VDSO_PREFIX: &str = "__vdso_";

/// Offset of the address of the clock page in [`CLOCK_GETTIME`] and [`GETTIMEOFDAY`].
pub(crate) const PAGE_OPERAND: u64 = 2;

/// Bytes that follow the system call in [`CLOCK_GETTIME`].
pub(crate) const RET_BYTES: u64 = 1;

/// `clock_gettime`.
#[rustfmt::skip]
pub(crate) const CLOCK_GETTIME: &[u8] = &[
    0x49, 0xB8, 0, 0, 0, 0, 0, 0, 0, 0, // mov r8, the address of the page
    0x83, 0xFF, 0x07,                   // cmp edi, 7
    0x77, 0x35,                         // ja to the call
    0x8D, 0x47, 0xFE,                   // lea eax, [rdi - 2]: 2 and 3 are clocks of CPU time
    0x83, 0xF8, 0x01,                   // cmp eax, 1
    0x76, 0x2D,                         // jbe to the call
    0x49, 0x8B, 0x08,                   // mov rcx, [r8]: the elapsed time
    0x48, 0x81, 0xC1, 0x4C, 0x04, 0, 0, // add rcx, READ_TIME
    0x49, 0x3B, 0x48, 0x08,             // cmp rcx, [r8 + 8]: its limit
    0x77, 0x1D,                         // ja to the call
    0x49, 0x89, 0x08,                   // mov [r8], rcx
    0xC1, 0xE7, 0x04,                   // shl edi, 4
    0x49, 0x8B, 0x44, 0x38, 0x10,       // mov rax, [r8 + rdi + 16]
    0x49, 0x03, 0x4C, 0x38, 0x18,       // add rcx, [r8 + rdi + 24]
    0x48, 0x89, 0x06,                   // mov [rsi], rax
    0x48, 0x89, 0x4E, 0x08,             // mov [rsi + 8], rcx
    0xB8, 0x00, 0x00, 0x00, 0x00,       // mov eax, 0
    0xC3,                               // ret
    0xB8, 0xE4, 0x00, 0x00, 0x00,       // mov eax, 228
    0x0F, 0x05,                         // syscall
    0xC3,                               // ret
];

/// `gettimeofday`, which works in the same way as [`CLOCK_GETTIME`].
#[rustfmt::skip]
pub(crate) const GETTIMEOFDAY: &[u8] = &[
    0x49, 0xB8, 0, 0, 0, 0, 0, 0, 0, 0, // mov r8, the address of the page
    0x48, 0x85, 0xFF,                   // test rdi, rdi
    0x74, 0x2F,                         // jz to the call
    0x49, 0x8B, 0x00,                   // mov rax, [r8]
    0x48, 0x05, 0x4C, 0x04, 0x00, 0x00, // add rax, READ_TIME
    0x49, 0x3B, 0x40, 0x08,             // cmp rax, [r8 + 8]
    0x77, 0x20,                         // ja to the call
    0x49, 0x89, 0x00,                   // mov [r8], rax
    0x41, 0x03, 0x40, 0x18,             // add eax, [r8 + 24]
    0x99,                               // cdq
    0xB9, 0xE8, 0x03, 0x00, 0x00,       // mov ecx, 1000
    0xF7, 0xF1,                         // div ecx
    0x48, 0x89, 0x47, 0x08,             // mov [rdi + 8], rax
    0x49, 0x8B, 0x40, 0x10,             // mov rax, [r8 + 16]
    0x48, 0x89, 0x07,                   // mov [rdi], rax
    0xB8, 0x00, 0x00, 0x00, 0x00,       // mov eax, 0
    0xC3,                               // ret
    0xB8, 0x60, 0x00, 0x00, 0x00,       // mov eax, 96
    0x0F, 0x05,                         // syscall
    0xC3,                               // ret
];

/// `time`, which always is a system call.
#[rustfmt::skip]
pub(crate) const TIME: Option<&[u8]> = Some(&[
    0xB8, 0xC9, 0x00, 0x00, 0x00,       // mov eax, 201
    0x0F, 0x05,                         // syscall
    0xC3,                               // ret
]);

/// `getrandom`, which fails, so that the program makes the system call.
#[rustfmt::skip]
pub(crate) const GETRANDOM: &[u8] = &[
    0x48, 0xC7, 0xC0, 0xDA, 0xFF, 0xFF, 0xFF, // mov rax, -ENOSYS
    0xC3,                                     // ret
];

/// `getcpu`, which reports processor 0.
#[rustfmt::skip]
pub(crate) const GETCPU: Option<&[u8]> = Some(&[
    0x31, 0xC0,       // xor eax, eax
    0x48, 0x85, 0xFF, // test rdi, rdi
    0x74, 0x02,       // jz +2
    0x89, 0x07,       // mov [rdi], eax
    0x48, 0x85, 0xF6, // test rsi, rsi
    0x74, 0x02,       // jz +2
    0x89, 0x06,       // mov [rsi], eax
    0xC3,             // ret
]);

/// Returns code that jumps forward by `distance` bytes, or `None` if it needs more than `room` bytes.
pub(crate) fn jump(distance: u32, room: u64) -> Option<Vec<u8>> {
    const JMP: u8 = 0xE9;
    const JMP_BYTES: u32 = 5;

    let operand = distance.checked_sub(JMP_BYTES)?.to_le_bytes();
    (room >= JMP_BYTES.into()).then(|| [&[JMP][..], &operand].concat())
}
