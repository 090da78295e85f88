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
use super::epoch::{Clock, Epochs};
use super::inject::run_call;
use super::memory::{self, SECOND};
use super::stop::wait;

/// The time that a read of a clock takes, in nanoseconds.
///
/// Some runtimes, such as .NET, repeat a loop with ever more steps until it takes more than a microsecond.
pub(super) const READ_TIME: u64 = 1_100;

/// Maximum reads of a clock page after the tracer has written it. The next read is a system call.
const READS_MAX: u64 = 255;

/// The page has the times of the clocks with lower ids than this one.
const CLOCK_IDS: usize = 8;

const PAGE_BYTES: u64 = 4096;

/// Maximum bytes of the vDSO. It usually has two pages.
const IMAGE_MAX: usize = 32 * 1024;

/// The instruction `jmp` with a distance of 32 bits, and its bytes.
const JUMP: u8 = 0xE9;
const JUMP_BYTES: u64 = 5;

/// Offset of the address of the page in [`CLOCK_GETTIME`] and [`GETTIMEOFDAY`].
const PAGE_OPERAND: u64 = 2;

/// `clock_gettime`.
#[rustfmt::skip]
const CLOCK_GETTIME: [u8; 76] = [
    0x49, 0xB8, 0, 0, 0, 0, 0, 0, 0, 0, // mov r8, the address of the page
    0x83, 0xFF, 0x07,                   // cmp edi, 7
    0x77, 0x35,                         // ja to the call
    0x8D, 0x47, 0xFE,                   // lea eax, [rdi - 2]: 2 and 3 are clocks of processor time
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
const GETTIMEOFDAY: [u8; 70] = [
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

/// `getcpu`, which reports processor 0.
#[rustfmt::skip]
const GETCPU: [u8; 17] = [
    0x31, 0xC0,       // xor eax, eax
    0x48, 0x85, 0xFF, // test rdi, rdi
    0x74, 0x02,       // jz +2
    0x89, 0x07,       // mov [rdi], eax
    0x48, 0x85, 0xF6, // test rsi, rsi
    0x74, 0x02,       // jz +2
    0x89, 0x06,       // mov [rsi], eax
    0xC3,             // ret
];

/// The clock page of a process.
///
/// It has the time that reads have taken since it was written, the limit of that time, and a `timespec` for each clock.
#[derive(Clone, Copy)]
pub(super) struct ClockPage {
    pub(super) process: Pid,
    addr: u64,
    /// The time of the test that was written to the page, in nanoseconds. `None` for a new page.
    shown: Option<u64>,
    /// The part of the page's elapsed time that the tracer has counted.
    counted: u64,
}

impl ClockPage {
    pub(super) const fn new(process: Pid, addr: u64) -> Self {
        Self { process, addr, shown: None, counted: 0 }
    }

    /// The copy of the page in a new process.
    pub(super) const fn inherited(self, process: Pid) -> Self {
        Self::new(process, self.addr)
    }

    /// Returns the time that reads have taken since the previous call, in nanoseconds.
    pub(super) fn take_elapsed(&mut self, tid: Pid) -> u64 {
        let [elapsed] = memory::read_words(tid, self.addr);
        // A `vfork` child shares the page of its parent, and the memory of a thread that has exited reads as zero.
        let new = elapsed.min(READS_MAX * READ_TIME).saturating_sub(self.counted);
        self.counted += new;
        new
    }

    /// Forgets what the page shows, because another process has written to it.
    pub(super) const fn invalidate(&mut self) {
        self.shown = None;
        self.counted = u64::MAX;
    }

    /// Writes a time of the test to the page, unless the page shows it.
    pub(super) fn show(&mut self, tid: Pid, epochs: Epochs, now: u64) {
        if self.shown.is_some_and(|shown| shown + self.counted == now) {
            return;
        }
        self.shown = Some(now);
        self.counted = 0;

        let realtime = epochs.realtime + now;
        let monotonic = epochs.monotonic + now;
        // The functions do not carry nanoseconds over into seconds.
        let until_next_second = SECOND - 1 - (realtime % SECOND).max(monotonic % SECOND);

        let mut fields = [[0, until_next_second.min(READS_MAX * READ_TIME)]; 1 + CLOCK_IDS];
        for (id, field) in (0..).zip(&mut fields[1..]) {
            let time = if Clock::from_id(id) == Some(Clock::Realtime) { realtime } else { monotonic };
            *field = [time / SECOND, time % SECOND];
        }
        let bytes = fields.map(|field| field.map(u64::to_ne_bytes));
        memory::write(tid, self.addr, bytes.as_flattened().as_flattened());
    }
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
    // Only some kernels have these functions.
    let _ = vdso.replace("__vdso_getcpu", &GETCPU);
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
