//! Memory of a stopped process. Unreadable bytes count as zero, because the program's own call reports the error.

use std::io::{IoSlice, IoSliceMut};

use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;

const SECOND: u64 = 1_000_000_000;

/// Fills `to` with memory, up to the first byte that is not readable. Returns the number of bytes.
pub(super) fn read(tid: Pid, addr: u64, to: &mut [u8]) -> usize {
    let remote = [RemoteIoVec { base: addr as usize, len: to.len() }];
    process_vm_readv(tid, &mut [IoSliceMut::new(to)], &remote).unwrap_or(0)
}

/// Writes to memory that the program can write to.
pub(super) fn write(tid: Pid, addr: u64, from: &[u8]) {
    let remote = [RemoteIoVec { base: addr as usize, len: from.len() }];
    let _ = process_vm_writev(tid, &[IoSlice::new(from)], &remote);
}

pub(super) fn read_u32(tid: Pid, addr: u64) -> u32 {
    let mut bytes = [0; 4];
    read(tid, addr, &mut bytes);
    u32::from_ne_bytes(bytes)
}

/// Reads `COUNT` numbers of 64 bits.
pub(super) fn read_words<const COUNT: usize>(tid: Pid, addr: u64) -> [u64; COUNT] {
    let mut bytes = [[0; 8]; COUNT];
    read(tid, addr, bytes.as_flattened_mut());
    bytes.map(u64::from_ne_bytes)
}

/// Reads a `timespec`, or a `timeval` with a unit of 1,000 ns. Returns nanoseconds.
pub(super) fn read_time(tid: Pid, addr: u64, unit: u64) -> u64 {
    let [seconds, rest] = read_words(tid, addr);
    seconds.saturating_mul(SECOND).saturating_add(rest.saturating_mul(unit))
}

/// Writes a `timespec`, or a `timeval` with a unit of 1,000 ns.
pub(super) fn write_time(tid: Pid, addr: u64, nanos: u64, unit: u64) {
    let bytes = [(nanos / SECOND).to_ne_bytes(), (nanos % SECOND / unit).to_ne_bytes()];
    write(tid, addr, bytes.as_flattened());
}
