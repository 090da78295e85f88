//! The clock page: programs read the time from it without a call.
//!
//! The kernel gives each process a small library, the vDSO, whose functions read the clock. The tracer overwrites them.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt as _;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::arch::Call;
use super::launch::run_call;
use super::memory::{read, write};
use super::stop::wait;

/// Every 256th read of the clock is a system call. The reads between use the clock page.
pub(super) const READS: u32 = 256;

/// Where the header of an ELF file has the offset of the section headers.
const SECTION_HEADERS: usize = 40;

/// Bytes of the instruction `jmp` with a distance of 32 bits.
const JUMP_BYTES: usize = 5;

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

/// Maps the clock page into a process that has just loaded a program. Returns its address, or `None` if the vDSO is not as
/// expected.
pub(super) fn map_clock_page(tid: Pid, vdso: u64) -> Option<u64> {
    let mut image = vec![0; 8192];
    let length = read(tid, vdso, &mut image);
    image.truncate(length);
    let memory = OpenOptions::new().write(true).open(format!("/proc/{tid}/mem")).ok()?;
    // In some kernels, a function is only a jump. So the new code replaces the section headers, which no loader reads.
    let mut free = u64::from_ne_bytes(*image.get(SECTION_HEADERS..)?.first_chunk()?);
    let mut replace = |name: &[u8], code: &[u8]| {
        let (offset, _) = function(&image, name).filter(|(_, size)| *size >= JUMP_BYTES)?;
        let start = free;
        free += code.len() as u64;
        let [a, b, c, d] = u32::try_from(start.checked_sub(offset + JUMP_BYTES as u64)?).ok()?.to_ne_bytes();
        memory.write_all_at(code, vdso + start).ok()?;
        memory.write_all_at(&[0xE9, a, b, c, d], vdso + offset).ok()?;
        Some(vdso + start)
    };
    let date = replace(b"__vdso_gettimeofday\0", &GETTIMEOFDAY)?;
    // mov eax, 201; syscall; ret.
    replace(b"__vdso_time\0", &[0xB8, 201, 0, 0, 0, 0x0F, 0x05, 0xC3])?;
    // Only some kernels have this function: mov rax, -ENOSYS; ret.
    let _ = replace(b"__vdso_getrandom\0", &[0x48, 0xC7, 0xC0, 0xDA, 0xFF, 0xFF, 0xFF, 0xC3]);
    let clock = replace(b"__vdso_clock_gettime\0", &CLOCK_GETTIME)?;
    // The program begins when its `execve` returns.
    ptrace::syscall(tid, None).ok()?;
    wait(Some(tid)).ok()?;
    let begin = Call::read(tid).ok()?;
    let (access, kind) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    let args = [0, 4096, u64::from(access.cast_unsigned()), u64::from(kind.cast_unsigned()), u64::MAX, 0];
    let after_syscall = clock + CLOCK_GETTIME.len() as u64 - 1;
    let page = run_call(tid, begin.at(after_syscall), libc::SYS_mmap, &args);
    begin.returned(0).write(tid).ok()?;
    let page = page.ok()?.cast_unsigned();
    for function in [clock, date] {
        memory.write_all_at(&page.to_ne_bytes(), function + 2).ok()?;
    }
    Some(page)
}

/// Writes the time to a clock page.
pub(super) fn show(tid: Pid, page: u64, real: u64, monotonic: u64) {
    const SECOND: u64 = 1_000_000_000;
    // The number of reads is added to the nanoseconds, which stay below a second.
    let parts = |nanos: u64| [nanos / SECOND, (nanos % SECOND).min(SECOND - u64::from(READS))];
    let ([a, b], [c, d]) = (parts(real), parts(monotonic));
    write(tid, page, [0, 0, a, b, c, d, a, b / 1_000].map(u64::to_ne_bytes).as_flattened());
}

/// The place and size of a function in the image of a shared library.
fn function(image: &[u8], name: &[u8]) -> Option<(u64, usize)> {
    const DYNAMIC: u64 = 2;
    const NAMES: u64 = 5;
    const SYMBOLS: u64 = 6;
    let word = |at: usize| Some(u64::from_ne_bytes(image.get(at..at + 8)?.try_into().ok()?));
    let half = |at: usize| Some(usize::from(u16::from_ne_bytes(image.get(at..at + 2)?.try_into().ok()?)));
    let place = |at| usize::try_from(word(at)?).ok();
    let (headers, size, count) = (place(32)?, half(54)?, half(56)?);
    let is_dynamic = |&at: &usize| word(at).is_some_and(|kind| kind & 0xFFFF_FFFF == DYNAMIC);
    let dynamic = place((0..count).map(|number| headers + number * size).find(is_dynamic)? + 8)?;
    let table = |kind| place((dynamic..image.len()).step_by(16).find(|&at| word(at) == Some(kind))? + 8);
    let (names, symbols) = (table(NAMES)?, table(SYMBOLS)?);
    let is_meant = |&at: &usize| {
        let offset = word(at).map_or(0, |word| word & 0xFFFF_FFFF) as usize;
        image.get(names + offset..).is_some_and(|text| text.starts_with(name))
    };
    let symbol = (symbols..names).step_by(24).find(is_meant)?;
    Some((word(symbol + 8)?, place(symbol + 16)?))
}
