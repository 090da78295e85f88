//! Memory of a stopped process. Unreadable bytes count as zero, because the program's own call reports the error.

use std::io::{IoSlice, IoSliceMut};

use nix::libc;
use nix::sys::ptrace;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;

/// Units of time, in nanoseconds.
pub(crate) const MICROSECOND: u64 = 1_000;
pub(crate) const MILLISECOND: u64 = 1_000_000;
pub(crate) const SECOND: u64 = 1_000_000_000;

/// Bytes of a `timespec` or `timeval`.
pub(crate) const TIME_BYTES: u64 = 16;

/// Maximum buffers of one call in Linux.
const BUFFERS_MAX: u64 = 1024;

/// A range of memory.
#[derive(Clone, Copy)]
pub(crate) struct Buffer {
    pub(crate) addr: u64,
    pub(crate) length: u64,
}

impl Buffer {
    /// The part after the first `count` bytes, unless it is empty.
    pub(crate) fn after(self, count: u64) -> Option<Self> {
        (count < self.length).then(|| Self { addr: self.addr + count, length: self.length - count })
    }
}

/// Fills `to` with memory, up to the first byte that is not readable. Returns the number of bytes.
pub(crate) fn read(tid: Pid, addr: u64, to: &mut [u8]) -> usize {
    let remote = [RemoteIoVec { base: addr as usize, len: to.len() }];
    process_vm_readv(tid, &mut [IoSliceMut::new(to)], &remote).unwrap_or(0)
}

/// Writes to memory that the program can write to.
pub(crate) fn write(tid: Pid, addr: u64, from: &[u8]) {
    let remote = [RemoteIoVec { base: addr as usize, len: from.len() }];
    let _ = process_vm_writev(tid, &[IoSlice::new(from)], &remote);
}

/// Reads a number of 64 bits through a stopped thread, which is faster than [`read`].
pub(crate) fn peek(tid: Pid, addr: u64) -> u64 {
    ptrace::read(tid, std::ptr::without_provenance_mut(addr as usize)).map_or(0, i64::cast_unsigned)
}

pub(crate) fn read_u32(tid: Pid, addr: u64) -> u32 {
    let mut bytes = [0; 4];
    read(tid, addr, &mut bytes);
    u32::from_ne_bytes(bytes)
}

/// Reads `COUNT` numbers of 64 bits.
pub(crate) fn read_words<const COUNT: usize>(tid: Pid, addr: u64) -> [u64; COUNT] {
    let mut bytes = [[0; 8]; COUNT];
    read(tid, addr, bytes.as_flattened_mut());
    bytes.map(u64::from_ne_bytes)
}

/// Writes `COUNT` numbers of 64 bits.
pub(crate) fn write_words<const COUNT: usize>(tid: Pid, addr: u64, words: [u64; COUNT]) {
    write(tid, addr, words.map(u64::to_ne_bytes).as_flattened());
}

/// Reads a `timespec`. Returns nanoseconds, or `None` if it is invalid.
pub(crate) fn read_timespec(tid: Pid, addr: u64) -> Option<u64> {
    read_time(tid, addr, 1)
}

/// Reads a `timeval`. Returns nanoseconds, or `None` if it is invalid.
pub(crate) fn read_timeval(tid: Pid, addr: u64) -> Option<u64> {
    read_time(tid, addr, MICROSECOND)
}

/// Reads seconds and a fraction in this unit.
fn read_time(tid: Pid, addr: u64, unit: u64) -> Option<u64> {
    let [seconds, fraction] = read_words(tid, addr);
    let is_valid = addr != 0 && seconds.cast_signed() >= 0 && fraction < SECOND / unit;
    is_valid.then(|| seconds.saturating_mul(SECOND).saturating_add(fraction * unit))
}

/// Reads an array of `struct iovec`.
pub(crate) fn read_buffers(tid: Pid, addr: u64, count: u64) -> Vec<Buffer> {
    let mut words = vec![[[0; 8]; 2]; count.min(BUFFERS_MAX) as usize];
    read(tid, addr, words.as_flattened_mut().as_flattened_mut());
    let buffer = |[addr, length]: [[u8; 8]; 2]| Buffer {
        addr: u64::from_ne_bytes(addr),
        length: u64::from_ne_bytes(length),
    };
    words.into_iter().map(buffer).collect()
}

pub(crate) fn write_timespec(tid: Pid, addr: u64, nanos: u64) {
    write_words(tid, addr, [nanos / SECOND, nanos % SECOND]);
}

pub(crate) fn write_timeval(tid: Pid, addr: u64, nanos: u64) {
    write_words(tid, addr, [nanos / SECOND, nanos % SECOND / MICROSECOND]);
}

/// Writes a `pollfd` that waits until a descriptor is readable.
pub(crate) fn write_pollfd(tid: Pid, addr: u64, fd: i32) {
    // The descriptor has the lower 32 bits, and the requested events the next 16.
    let events = u64::from(libc::POLLIN.cast_unsigned());
    write_words(tid, addr, [u64::from(fd.cast_unsigned()) | events << 32]);
}
