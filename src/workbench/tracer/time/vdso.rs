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

use super::epoch::{Clock, Epochs};
use crate::workbench::tracer::arch::{self, Call, to_arg};
use crate::workbench::tracer::ptrace::inject::run_call;
use crate::workbench::tracer::ptrace::memory::{self, SECOND};
use crate::workbench::tracer::ptrace::stop::wait;

/// The time that a read of a clock takes, in nanoseconds.
///
/// Some runtimes, such as .NET, repeat a loop with ever more steps until it takes more than a microsecond.
pub(super) const READ_TIME: u64 = 1_100;

/// Maximum reads of a clock page after the tracer has written it. The next read is a system call.
pub(super) const READS_MAX: u64 = 255;

/// The page has the times of the clocks with lower ids than this one.
const CLOCK_IDS: usize = 8;

const PAGE_BYTES: u64 = 4096;

/// Maximum bytes of the vDSO. It usually has two pages.
const IMAGE_MAX: usize = 32 * 1024;

/// The clock page of a process.
///
/// It has the time that reads have taken since it was written, the limit of that time, and a `timespec` for each clock.
#[derive(Clone, Copy)]
pub(crate) struct ClockPage {
    pub(crate) process: Pid,
    addr: u64,
    /// The time of the test that was written to the page, in nanoseconds. `None` for a new or invalidated page.
    shown: Option<u64>,
    /// The part of the page's elapsed time that the tracer has counted.
    counted: u64,
}

impl ClockPage {
    pub(crate) const fn new(process: Pid, addr: u64) -> Self {
        Self { process, addr, shown: None, counted: 0 }
    }

    /// The copy of the page in a new process.
    pub(crate) const fn inherited(self, process: Pid) -> Self {
        Self::new(process, self.addr)
    }

    /// Returns the time that reads have taken since the previous call, in nanoseconds.
    pub(super) fn take_elapsed(&mut self, tid: Pid) -> u64 {
        let elapsed = memory::peek(tid, self.addr);
        // A `vfork` child shares the page of its parent, and the memory of a thread that has exited reads as zero.
        let new = elapsed.min(READS_MAX * READ_TIME).saturating_sub(self.counted);
        self.counted += new;
        new
    }

    /// Forgets what the page shows, because another process has written to it or the epochs have changed.
    pub(crate) const fn invalidate(&mut self) {
        self.shown = None;
        // No reads count until the page is written again.
        self.counted = u64::MAX;
    }

    /// Writes a time of the test to the page, unless the page shows it. After `reads_max` reads, the next is a call.
    pub(super) fn show(&mut self, tid: Pid, epochs: Epochs, now: u64, reads_max: u64) {
        if self.shown.is_some_and(|shown| shown + self.counted == now) {
            return;
        }
        self.shown = Some(now);
        self.counted = 0;

        let realtime = epochs.realtime + now;
        let monotonic = epochs.monotonic_at(now);
        // The functions do not carry nanoseconds over into seconds.
        let until_next_second = SECOND - 1 - (realtime % SECOND).max(monotonic % SECOND);

        // The first pair is the elapsed time and its limit. The clocks of CPU time have pairs that are never read.
        let mut fields = [[0, until_next_second.min(reads_max * READ_TIME)]; 1 + CLOCK_IDS];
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
pub(crate) fn map_clock_page(tid: Pid, vdso_addr: u64) -> Option<u64> {
    let mut image = vec![0; IMAGE_MAX];
    let length = memory::read(tid, vdso_addr, &mut image);
    let mut vdso = Vdso::open(tid, vdso_addr, &image[..length])?;

    let gettimeofday = vdso.replace("gettimeofday", arch::GETTIMEOFDAY)?;
    if let Some(time) = arch::TIME {
        vdso.replace("time", time)?;
    }
    // Only some kernels have these functions.
    let _ = arch::GETCPU.and_then(|getcpu| vdso.replace("getcpu", getcpu));
    let _ = vdso.replace("getrandom", arch::GETRANDOM);
    let clock_gettime = vdso.replace("clock_gettime", arch::CLOCK_GETTIME)?;

    // The new `clock_gettime` ends with a system call and a return. The tracer borrows that call's instruction.
    let after_syscall = clock_gettime + arch::CLOCK_GETTIME.len() as u64 - arch::RET_BYTES;
    let page = set_up_process(tid, after_syscall)?;
    for function in [clock_gettime, gettimeofday] {
        vdso.write(function + arch::PAGE_OPERAND, &page.to_ne_bytes())?;
    }
    Some(page)
}

/// Maps a page into a process that is in `execve`, and keeps the processor's clock trapped. Returns the page's address.
///
/// The calls use the instruction that ends at `after_syscall`.
fn set_up_process(tid: Pid, after_syscall: u64) -> Option<u64> {
    const NO_FILE: u64 = u64::MAX;

    // The program begins when its `execve` returns.
    ptrace::syscall(tid, None).ok()?;
    wait(Some(tid)).ok()?;
    let registers = Call::read(tid).ok()?;

    let protection = to_arg(libc::PROT_READ | libc::PROT_WRITE);
    let flags = to_arg(libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    let args = [0, PAGE_BYTES, protection, flags, NO_FILE, 0];
    let page = run_call(tid, registers.at(after_syscall), libc::SYS_mmap, &args);
    if arch::EXEC_RESETS_CLOCK_TRAP {
        // If the kernel is too old for this, the program can read the real clock.
        let args = [to_arg(libc::PR_SET_TSC), to_arg(libc::PR_TSC_SIGSEGV)];
        let _ = run_call(tid, registers.at(after_syscall), libc::SYS_prctl, &args);
    }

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
        let name = [arch::VDSO_PREFIX, name].concat();
        let function = self.elf.dynamic_symbols().find(|symbol| symbol.name() == Ok(&name))?;
        let old_code = self.addr + function.address();
        let new_code = self.addr + self.free;
        self.free += code.len() as u64;

        let distance = u32::try_from(new_code.checked_sub(old_code)?).ok()?;
        let jump = arch::jump(distance, function.size())?;
        self.write(new_code, code)?;
        self.write(old_code, &jump)?;
        Some(new_code)
    }

    fn write(&self, addr: u64, bytes: &[u8]) -> Option<()> {
        self.memory.write_all_at(bytes, addr).ok()
    }
}
