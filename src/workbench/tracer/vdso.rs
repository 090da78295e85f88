//! The clock page: programs read the time from it without a call.
//!
//! The kernel gives each process a small library, the vDSO, whose functions read the clock. The tracer overwrites them.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt as _;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;
use object::read::elf::ElfFile64;
use object::{LittleEndian, Object as _, ObjectSymbol as _};

use super::arch::{Call, to_arg};
use super::launch::run_call;
use super::memory::{self, MICROSECOND, SECOND};
use super::stop::wait;

/// Every 256th read of the clock is a system call. The reads between use the clock page.
pub(super) const READS_PER_CALL: u32 = 256;

const PAGE_BYTES: u64 = 4096;

/// Maximum bytes of the vDSO. It usually has two pages.
const IMAGE_MAX: usize = 32 * 1024;

/// The instruction `jmp` with a distance of 32 bits, and its bytes.
const JUMP: u8 = 0xE9;
const JUMP_BYTES: u64 = 5;

/// Offset of the address of the page in [`CLOCK_GETTIME`] and [`GETTIMEOFDAY`].
const PAGE_OPERAND: u64 = 2;

/// `clock_gettime`. Each read returns one nanosecond more. The 256th read is a system call, which stops the thread.
#[rustfmt::skip]
const CLOCK_GETTIME: [u8; 57] = [
    0x49, 0xB8, 0, 0, 0, 0, 0, 0, 0, 0, // mov r8, the address of the page
    0x83, 0xFF, 0x01,                   // cmp edi, 1: CLOCK_REALTIME is 0, CLOCK_MONOTONIC is 1
    0x77, 0x22,                         // ja to the call
    0x41, 0xFF, 0x00,                   // inc dword [r8]
    0x41, 0x8B, 0x08,                   // mov ecx, [r8]
    0x84, 0xED,                         // test ch, ch
    0x75, 0x18,                         // jnz to the call
    0xC1, 0xE7, 0x04,                   // shl edi, 4
    0x49, 0x01, 0xF8,                   // add r8, rdi
    0x49, 0x8B, 0x40, 0x10,             // mov rax, [r8 + 16]
    0x49, 0x03, 0x48, 0x18,             // add rcx, [r8 + 24]
    0x48, 0x89, 0x06,                   // mov [rsi], rax
    0x48, 0x89, 0x4E, 0x08,             // mov [rsi + 8], rcx
    0x31, 0xC0,                         // xor eax, eax
    0xC3,                               // ret
    0xB8, 0xE4, 0x00, 0x00, 0x00,       // mov eax, 228
    0x0F, 0x05,                         // syscall
    0xC3,                               // ret
];

/// `gettimeofday`, which works in the same way as [`CLOCK_GETTIME`].
#[rustfmt::skip]
const GETTIMEOFDAY: [u8; 51] = [
    0x49, 0xB8, 0, 0, 0, 0, 0, 0, 0, 0, // mov r8, the address of the page
    0x48, 0x85, 0xFF,                   // test rdi, rdi
    0x74, 0x1C,                         // jz to the call
    0x41, 0xFF, 0x00,                   // inc dword [r8]
    0x41, 0xF6, 0x40, 0x01, 0xFF,       // test byte [r8 + 1], 255
    0x75, 0x12,                         // jnz to the call
    0x49, 0x8B, 0x40, 0x30,             // mov rax, [r8 + 48]
    0x48, 0x89, 0x07,                   // mov [rdi], rax
    0x49, 0x8B, 0x40, 0x38,             // mov rax, [r8 + 56]
    0x48, 0x89, 0x47, 0x08,             // mov [rdi + 8], rax
    0x31, 0xC0,                         // xor eax, eax
    0xC3,                               // ret
    0xB8, 0x60, 0x00, 0x00, 0x00,       // mov eax, 96
    0x0F, 0x05,                         // syscall
    0xC3,                               // ret
];

/// `time`, which always is a system call.
#[rustfmt::skip]
const TIME: [u8; 8] = [
    0xB8, 0xC9, 0x00, 0x00, 0x00,       // mov eax, 201
    0x0F, 0x05,                         // syscall
    0xC3,                               // ret
];

/// `getrandom`, which fails, so that the program makes the system call.
#[rustfmt::skip]
const GETRANDOM: [u8; 8] = [
    0x48, 0xC7, 0xC0, 0xDA, 0xFF, 0xFF, 0xFF, // mov rax, -ENOSYS
    0xC3,                                     // ret
];

/// The clock page of a process.
#[derive(Clone, Copy)]
pub(super) struct ClockPage {
    pub(super) process: Pid,
    pub(super) addr: u64,
    /// The time of the test that the page shows, in nanoseconds. `u64::MAX` for a new page.
    pub(super) shown: u64,
}

/// Maps the clock page into a process that has just loaded a program.
///
/// Returns its address, or `None` if the vDSO is not as expected.
pub(super) fn map_clock_page(tid: Pid, vdso_addr: u64) -> Option<u64> {
    let mut image = vec![0; IMAGE_MAX];
    let length = memory::read(tid, vdso_addr, &mut image);
    let mut vdso = Vdso::open(tid, vdso_addr, &image[..length])?;

    let gettimeofday = vdso.replace("__vdso_gettimeofday", &GETTIMEOFDAY)?;
    vdso.replace("__vdso_time", &TIME)?;
    // Only some kernels have this function.
    let _ = vdso.replace("__vdso_getrandom", &GETRANDOM);
    let clock_gettime = vdso.replace("__vdso_clock_gettime", &CLOCK_GETTIME)?;

    // Only a `ret` of one byte follows the `syscall` of this function.
    let after_syscall = clock_gettime + CLOCK_GETTIME.len() as u64 - 1;
    let page = map_page(tid, after_syscall)?;
    for function in [clock_gettime, gettimeofday] {
        vdso.write(function + PAGE_OPERAND, &page.to_ne_bytes())?;
    }
    Some(page)
}

/// Runs `mmap` in a process that is in `execve`, with the `syscall` instruction that ends at `after_syscall`.
fn map_page(tid: Pid, after_syscall: u64) -> Option<u64> {
    const NO_FILE: u64 = u64::MAX;

    // The program begins when its `execve` returns.
    ptrace::syscall(tid, None).ok()?;
    wait(Some(tid)).ok()?;
    let registers = Call::read(tid).ok()?;

    let protection = to_arg(libc::PROT_READ | libc::PROT_WRITE);
    let flags = to_arg(libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    let args = [0, PAGE_BYTES, protection, flags, NO_FILE, 0];
    let page = run_call(tid, registers.at(after_syscall), libc::SYS_mmap, &args);

    registers.returned(0).write(tid).ok()?;
    Some(page.ok()?.cast_unsigned())
}

/// Writes the times of both clocks, in nanoseconds, to a clock page.
pub(super) fn write_clock_page(tid: Pid, page: u64, realtime: u64, monotonic: u64) {
    let reads = [0, 0];
    let realtime = timespec(realtime);
    let [seconds, nanos] = realtime;
    let timeval = [seconds, nanos / MICROSECOND];

    let fields = [reads, realtime, timespec(monotonic), timeval];
    let bytes = fields.map(|field| field.map(u64::to_ne_bytes));
    memory::write(tid, page, bytes.as_flattened().as_flattened());
}

/// Returns seconds and nanoseconds. The nanoseconds stay below a second if the number of reads is added to them.
fn timespec(nanos: u64) -> [u64; 2] {
    [nanos / SECOND, (nanos % SECOND).min(SECOND - u64::from(READS_PER_CALL))]
}

/// The vDSO of a process.
struct Vdso<'a> {
    addr: u64,
    elf: ElfFile64<'a, LittleEndian>,
    /// The memory of the process. This file can also write to read-only pages.
    memory: File,
    /// The offset for the next new code.
    free: u64,
}

impl<'a> Vdso<'a> {
    fn open(tid: Pid, addr: u64, image: &'a [u8]) -> Option<Self> {
        let elf = ElfFile64::parse(image).ok()?;
        let memory = OpenOptions::new().write(true).open(format!("/proc/{tid}/mem")).ok()?;
        // In some kernels, a function is only a jump. So the new code replaces the section headers, which no loader reads.
        let free = elf.elf_header().e_shoff.get(LittleEndian);
        Some(Self { addr, elf, memory, free })
    }

    /// Makes a function jump to new code. Returns the address of the new code.
    fn replace(&mut self, name: &str, code: &[u8]) -> Option<u64> {
        let function = self.elf.dynamic_symbols().find(|symbol| symbol.name() == Ok(name))?;
        if function.size() < JUMP_BYTES {
            return None;
        }
        let old_code = self.addr + function.address();
        let new_code = self.addr + self.free;
        self.free += code.len() as u64;

        let distance = u32::try_from(new_code.checked_sub(old_code + JUMP_BYTES)?).ok()?;
        let jump = [&[JUMP][..], &distance.to_ne_bytes()].concat();
        self.write(new_code, code)?;
        self.write(old_code, &jump)?;
        Some(new_code)
    }

    fn write(&self, addr: u64, bytes: &[u8]) -> Option<()> {
        self.memory.write_all_at(bytes, addr).ok()
    }
}
