//! Reads of the files whose contents the tracer makes up: random devices, and the UUIDs and the uptime in `/proc`.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::files::descriptors::{File, MadeUp};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory::{self, Buffer, MILLISECOND, SECOND};
use crate::workbench::tracer::ptrace::procfs::OpenFile;

/// Maximum random bytes that one call puts into a buffer. Linux has the same limit.
const RANDOM_MAX: u64 = 32 * 1024 * 1024 - 1;

impl Node {
    pub(super) fn getrandom(&mut self, index: usize, call: &Call) -> Action {
        let [addr, length, ..] = call.args();
        Action::Return(self.fill(self.threads[index].tid, Buffer { addr, length }))
    }

    /// Whether a call reads one of these files.
    pub(super) fn reads_made_up(&mut self, index: usize, call: &Call) -> bool {
        let [fd, ..] = call.args();
        matches!(self.file(index, fd), File::MadeUp(_))
    }

    /// `pread`, `preadv` and `preadv2`. The last one can also wait for a stream, as `readv` does.
    pub(super) fn pread(&mut self, index: usize, call: &Call) -> Action {
        let [fd, ..] = call.args();
        match self.file(index, fd) {
            File::MadeUp(file) => self.read_made_up(index, call, file),
            _ => Action::block(call),
        }
    }

    /// Handles any call that reads one of these files. The kernel reads a text first, and so keeps the file's position.
    pub(super) fn read_made_up(&mut self, index: usize, call: &Call, file: MadeUp) -> Action {
        let tid = self.threads[index].tid;
        match file {
            MadeUp::Random => {
                Action::Return(buffers(tid, call).into_iter().map(|buffer| self.fill(tid, buffer)).sum())
            }
            MadeUp::Sockets(listing) => self.read_listing(index, call, listing),
            MadeUp::Uuid | MadeUp::BootId | MadeUp::Uptime => {
                self.threads[index].progress.made_up = Some(file);
                Action::Observe(*call)
            }
        }
    }

    /// Replaces the text that a call has read, if its file is made up.
    pub(super) fn finish_made_up(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let tid = self.threads[index].tid;
        let Ok(length @ 1..) = u64::try_from(result) else { return Action::Return(result) };
        let text = match self.threads[index].progress.made_up {
            Some(MadeUp::Uuid) => uuid(self.rng.u128(..)),
            Some(MadeUp::BootId) => uuid(self.faults.boot.id),
            Some(MadeUp::Uptime) => uptime(self.epochs.monotonic_at(self.clock)),
            Some(MadeUp::Random | MadeUp::Sockets(_)) | None => return Action::Return(result),
        };

        let [fd, ..] = call.args();
        let start =
            offset(call).unwrap_or_else(|| OpenFile::read(tid, int(fd)).position.saturating_sub(length));
        let rest = text.as_bytes().get(start as usize..).unwrap_or_default();
        Action::Return(write_text(tid, &buffers(tid, call), rest) as i64)
    }

    /// Fills a buffer with random bytes. Returns their number.
    fn fill(&mut self, tid: Pid, buffer: Buffer) -> i64 {
        let mut bytes = vec![0; buffer.length.min(RANDOM_MAX) as usize];
        self.rng.fill(&mut bytes);
        memory::write(tid, buffer.addr, &bytes);
        bytes.len() as i64
    }
}

/// Writes as much of a text as the buffers take. Returns the number of bytes.
pub(super) fn write_text(tid: Pid, buffers: &[Buffer], text: &[u8]) -> usize {
    let mut rest = text;
    for buffer in buffers {
        let (part, later) = rest.split_at(rest.len().min(buffer.length as usize));
        memory::write(tid, buffer.addr, part);
        rest = later;
    }
    text.len() - rest.len()
}

/// The buffers that a call reads into.
pub(super) fn buffers(tid: Pid, call: &Call) -> Vec<Buffer> {
    let [_fd, addr, length, ..] = call.args();
    match call.number() {
        libc::SYS_read | libc::SYS_pread64 => vec![Buffer { addr, length }],
        _ => memory::read_buffers(tid, addr, length),
    }
}

/// The offset at which a call reads, unless it reads at the position of its file.
pub(super) fn offset(call: &Call) -> Option<u64> {
    let [_fd, _addr, _length, offset, ..] = call.args();
    let has_offset = matches!(call.number(), libc::SYS_pread64 | libc::SYS_preadv | libc::SYS_preadv2);
    (has_offset && offset.cast_signed() != -1).then_some(offset)
}

/// Returns a UUID of version 4 and a line end.
fn uuid(random: u128) -> String {
    const FIXED_BITS: u128 = 0xF000_C000 << 48;
    const VERSION_AND_VARIANT: u128 = 0x4000_8000 << 48;

    let digits = format!("{:032x}", random & !FIXED_BITS | VERSION_AND_VARIANT);
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-") + "\n"
}

/// Returns the text of `/proc/uptime`: the seconds since the boot, and the idle seconds.
fn uptime(nanos: u64) -> String {
    format!("{}.{:02} 0.00\n", nanos / SECOND, nanos % SECOND / (10 * MILLISECOND))
}
