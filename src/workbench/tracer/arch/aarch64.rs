//! Registers, system calls and machine code of ARM64.
//!
//! Two things differ from x86-64. Register `x0` has both the first argument and the result. And once a thread has
//! entered a call, no register changes or cancels the call, so a skip takes a second stop.

use std::io;

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use nix::unistd::Pid;
use seccompiler::{TargetArch, sock_filter};

use crate::workbench::tracer::ptrace::memory::{self, SECOND};
use crate::workbench::tracer::ptrace::stop::run_to_edge;

/// This processor in a seccomp filter.
pub(crate) const TARGET: TargetArch = TargetArch::aarch64;

/// Calls that this processor lacks. Each has a number that no call has.
pub(crate) const SYS_ACCESS: i64 = ABSENT + 1;
pub(crate) const SYS_ALARM: i64 = ABSENT + 2;
pub(crate) const SYS_CREAT: i64 = ABSENT + 3;
pub(crate) const SYS_DUP2: i64 = ABSENT + 4;
pub(crate) const SYS_EPOLL_WAIT: i64 = ABSENT + 5;
pub(crate) const SYS_GETPGRP: i64 = ABSENT + 6;
pub(crate) const SYS_LINK: i64 = ABSENT + 7;
pub(crate) const SYS_LSTAT: i64 = ABSENT + 8;
pub(crate) const SYS_MKDIR: i64 = ABSENT + 9;
pub(crate) const SYS_OPEN: i64 = ABSENT + 10;
pub(crate) const SYS_PAUSE: i64 = ABSENT + 11;
pub(crate) const SYS_POLL: i64 = ABSENT + 12;
pub(crate) const SYS_READLINK: i64 = ABSENT + 13;
pub(crate) const SYS_RENAME: i64 = ABSENT + 14;
pub(crate) const SYS_RMDIR: i64 = ABSENT + 15;
pub(crate) const SYS_SELECT: i64 = ABSENT + 16;
pub(crate) const SYS_SIGNALFD: i64 = ABSENT + 17;
pub(crate) const SYS_STAT: i64 = ABSENT + 18;
pub(crate) const SYS_SYMLINK: i64 = ABSENT + 19;
pub(crate) const SYS_TIME: i64 = ABSENT + 20;
pub(crate) const SYS_UNLINK: i64 = ABSENT + 21;
pub(crate) const SYS_UTIME: i64 = ABSENT + 22;
pub(crate) const SYS_UTIMES: i64 = ABSENT + 23;
const ABSENT: i64 = 1 << 30;

/// The kernel has this call, but the `libc` crate lacks its number.
pub(crate) const SYS_RENAMEAT: i64 = 38;

/// The index of `child_tid` among the arguments of `clone`.
pub(crate) const CLONE_CHILD_TID: usize = 4;

/// The index of `tls` among the arguments of `clone`.
pub(crate) const CLONE_TLS: usize = 3;

/// Bytes that the return of a signal's handler takes from the stack.
pub(crate) const RETURN_ADDRESS_BYTES: u64 = 0;

/// The offset of `data` in a `struct epoll_event`.
pub(crate) const EPOLL_DATA_OFFSET: u64 = 8;

/// Whether a process has to trap reads of the processor's clock again after each `execve`. It can since Linux 6.12.
pub(crate) const EXEC_RESETS_CLOCK_TRAP: bool = true;

const INSTRUCTION_BYTES: u64 = 4;

/// The register with the number of a call.
const NUMBER: usize = 8;

/// The sixth argument of a call that has to be skipped. It is no valid address, size or offset.
const SKIP_MARK: u64 = 0xD1CE_5EED_5C1B_CA11;

/// The first instructions of the seccomp filter, which skip a call with the [`SKIP_MARK`].
///
/// The kernel runs the filter again after a stop. The direct way, `NT_ARM_SYSTEM_CALL`, has no safe wrapper.
pub(crate) const FILTER_PREFIX: &[sock_filter] = {
    const LOAD: u16 = (libc::BPF_LD | libc::BPF_W | libc::BPF_ABS) as u16;
    const JUMP_IF_EQUAL: u16 = (libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K) as u16;
    const RETURN: u16 = (libc::BPF_RET | libc::BPF_K) as u16;
    const SIXTH_ARG: u32 = (std::mem::offset_of!(libc::seccomp_data, args) + 5 * size_of::<u64>()) as u32;

    &[
        sock_filter { code: LOAD, jt: 0, jf: 0, k: SIXTH_ARG },
        sock_filter { code: JUMP_IF_EQUAL, jt: 0, jf: 3, k: SKIP_MARK as u32 },
        sock_filter { code: LOAD, jt: 0, jf: 0, k: SIXTH_ARG + 4 },
        sock_filter { code: JUMP_IF_EQUAL, jt: 0, jf: 1, k: (SKIP_MARK >> 32) as u32 },
        sock_filter { code: RETURN, jt: 0, jf: 0, k: libc::SECCOMP_RET_ERRNO },
    ]
};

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
    /// [repeat](Self::again) it.
    pub(crate) fn skip(&self, tid: Pid) -> io::Result<()> {
        self.leave(tid)
    }

    /// Moves a thread from the entry of this call to its exit, without making the call. The thread needs the filter.
    pub(crate) fn leave(&self, tid: Pid) -> io::Result<()> {
        let mut marked = *self;
        marked.0.regs[5] = SKIP_MARK;
        marked.write(tid)?;
        run_to_edge(tid)
    }

    pub(crate) const fn number(&self) -> i64 {
        self.0.regs[NUMBER].cast_signed()
    }

    /// The arguments, if the registers are those at the entry of the call.
    pub(crate) const fn args(&self) -> [u64; 6] {
        let [x0, x1, x2, x3, x4, x5, ..] = self.0.regs;
        [x0, x1, x2, x3, x4, x5]
    }

    /// Replaces the first arguments, and keeps the others.
    pub(crate) fn with_args(mut self, args: &[u64]) -> Self {
        self.0.regs[..args.len()].copy_from_slice(args);
        self
    }

    pub(crate) const fn result(&self) -> i64 {
        self.0.regs[0].cast_signed()
    }

    pub(crate) const fn stack(&self) -> u64 {
        self.0.sp
    }

    pub(crate) const fn with_stack(mut self, addr: u64) -> Self {
        self.0.sp = addr;
        self
    }

    /// Moves the thread to another instruction.
    pub(crate) const fn at(mut self, addr: u64) -> Self {
        self.0.pc = addr;
        self
    }

    /// The registers after the call has returned this result.
    pub(crate) const fn returned(self, result: i64) -> Self {
        self.with_result(result)
    }

    /// Changes the registers, so that the thread makes the call, or repeats a finished call.
    pub(crate) const fn again(self) -> Self {
        self.at(self.0.pc - INSTRUCTION_BYTES)
    }

    /// Whether a thread with these registers is about to make the call with the registers `entry` again.
    pub(crate) const fn is_about_to_repeat(&self, entry: &Self) -> bool {
        self.0.pc == entry.again().0.pc && self.stack() == entry.stack()
    }

    /// The registers at the exit of the call, with a result that the kernel may still handle.
    pub(crate) const fn with_result(mut self, result: i64) -> Self {
        self.0.regs[0] = result.cast_unsigned();
        self
    }

    /// Changes the registers, so that the thread makes system call `number` when it makes its call [again](Self::again).
    pub(crate) fn instead(mut self, number: i64, args: &[u64]) -> Self {
        self.0.regs[NUMBER] = number.cast_unsigned();
        self.with_args(args)
    }
}

/// Returns the registers after an instruction that reads `ticks` from the processor's clock, or reads its frequency.
///
/// A tick is a nanosecond. Returns `None` if the thread is at another instruction.
pub(crate) fn after_rdtsc(tid: Pid, ticks: u64) -> Option<Call> {
    const MRS_CNTFRQ: u32 = 0xD53B_E000;
    const MRS_CNTVCT: u32 = 0xD53B_E040;
    const MRS_CNTVCTSS: u32 = 0xD53B_E0C0;
    const DESTINATION: u32 = 0x1F;

    let Call(mut regs) = Call::read(tid).ok()?;
    let mut code = [0; 4];
    memory::read(tid, regs.pc, &mut code);
    let instruction = u32::from_le_bytes(code);
    let value = match instruction & !DESTINATION {
        MRS_CNTFRQ => SECOND,
        MRS_CNTVCT | MRS_CNTVCTSS => ticks,
        _ => return None,
    };

    // Destination 31 discards the value.
    if let Some(register) = regs.regs.get_mut((instruction & DESTINATION) as usize) {
        *register = value;
    }
    regs.pc += INSTRUCTION_BYTES;
    Some(Call(regs))
}

/// The names of the vDSO's functions begin with this text.
pub(crate) const VDSO_PREFIX: &str = "__kernel_";

/// Offset of the address of the clock page in [`CLOCK_GETTIME`] and [`GETTIMEOFDAY`].
pub(crate) const PAGE_OPERAND: u64 = 8;

/// Bytes that follow the system call in [`CLOCK_GETTIME`].
pub(crate) const RET_BYTES: u64 = INSTRUCTION_BYTES;

/// `clock_gettime`.
#[rustfmt::skip]
pub(crate) const CLOCK_GETTIME: &[u8] = encode([
    0x5800_0049, // ldr x9, the address of the page
    0x1400_0003, // b over that address
    0, 0,
    0x7100_1C1F, // cmp w0, 7
    0x5400_01E8, // b.hi to the call
    0x5100_080A, // sub w10, w0, 2: 2 and 3 are clocks of CPU time
    0x7100_055F, // cmp w10, 1
    0x5400_0189, // b.ls to the call
    0xA940_2D2A, // ldp x10, x11, [x9]: the elapsed time and its limit
    0x9111_314A, // add x10, x10, READ_TIME
    0xEB0B_015F, // cmp x10, x11
    0x5400_0108, // b.hi to the call
    0xF900_012A, // str x10, [x9]
    0x8B20_5129, // add x9, x9, w0, uxtw 4
    0xA941_312B, // ldp x11, x12, [x9, 16]
    0x8B0A_018C, // add x12, x12, x10
    0xA900_302B, // stp x11, x12, [x1]
    0xD280_0000, // mov x0, 0
    0xD65F_03C0, // ret
    0xD280_0E28, // mov x8, 113
    0xD400_0001, // svc 0
    0xD65F_03C0, // ret
]).as_flattened();

/// `gettimeofday`, which works in the same way as [`CLOCK_GETTIME`].
#[rustfmt::skip]
pub(crate) const GETTIMEOFDAY: &[u8] = encode([
    0x5800_0049, // ldr x9, the address of the page
    0x1400_0003, // b over that address
    0, 0,
    0xB400_01A0, // cbz x0, to the call
    0xA940_2D2A, // ldp x10, x11, [x9]
    0x9111_314A, // add x10, x10, READ_TIME
    0xEB0B_015F, // cmp x10, x11
    0x5400_0128, // b.hi to the call
    0xF900_012A, // str x10, [x9]
    0xA941_312B, // ldp x11, x12, [x9, 16]
    0x8B0A_018C, // add x12, x12, x10
    0xD280_7D0A, // mov x10, 1000
    0x9ACA_098C, // udiv x12, x12, x10
    0xA900_300B, // stp x11, x12, [x0]
    0xD280_0000, // mov x0, 0
    0xD65F_03C0, // ret
    0xD280_1528, // mov x8, 169
    0xD400_0001, // svc 0
    0xD65F_03C0, // ret
]).as_flattened();

/// Functions that the vDSO lacks.
pub(crate) const TIME: Option<&[u8]> = None;
pub(crate) const GETCPU: Option<&[u8]> = None;

/// `getrandom`, which fails, so that the program makes the system call.
#[rustfmt::skip]
pub(crate) const GETRANDOM: &[u8] = encode([
    0x9280_04A0, // mov x0, -ENOSYS
    0xD65F_03C0, // ret
]).as_flattened();

/// Returns code that jumps forward by `distance` bytes, or `None` if it needs more than `room` bytes.
pub(crate) fn jump(distance: u32, room: u64) -> Option<Vec<u8>> {
    /// Marks the target of an indirect call. If the kernel enforces this mark, each function has room for it.
    const BTI_C: u32 = 0xD503_245F;
    const BRANCH: u32 = 0x1400_0000;

    let instructions = distance / INSTRUCTION_BYTES as u32;
    match room / INSTRUCTION_BYTES {
        0 => None,
        1 => Some(encode([BRANCH | instructions]).concat()),
        _ => Some(encode([BTI_C, BRANCH | instructions.checked_sub(1)?]).concat()),
    }
}

const fn encode<const N: usize>(instructions: [u32; N]) -> [[u8; 4]; N] {
    let mut code = [[0; 4]; N];
    let mut index = 0;
    while index < N {
        code[index] = instructions[index].to_le_bytes();
        index += 1;
    }
    code
}
