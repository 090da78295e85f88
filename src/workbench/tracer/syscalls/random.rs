//! Random bytes, which follow from the node's seed.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory::{self, Buffer};
use crate::workbench::tracer::ptrace::procfs::OpenFile;

/// Maximum random bytes that one call puts into a buffer. Linux has the same limit.
const RANDOM_MAX: u64 = 32 * 1024 * 1024 - 1;

impl Node {
    pub(super) fn getrandom(&mut self, index: usize, call: &Call) -> Action {
        let [addr, length, ..] = call.args();
        let tid = self.threads[index].tid;
        Action::Return(self.fill(tid, Buffer { addr, length }))
    }

    /// `read` and `readv` of a random device.
    pub(super) fn read_random(&mut self, index: usize, call: &Call) -> Action {
        let [_fd, addr, length, ..] = call.args();
        let tid = self.threads[index].tid;
        if call.number() == libc::SYS_read {
            return Action::Return(self.fill(tid, Buffer { addr, length }));
        }
        let buffers = memory::read_buffers(tid, addr, length);
        Action::Return(buffers.into_iter().map(|buffer| self.fill(tid, buffer)).sum())
    }

    pub(super) fn random_uuid(&mut self) -> String {
        uuid(self.rng.u128(..))
    }

    /// `read` and `readv` of `boot_id`.
    pub(super) fn read_boot_id(&mut self, index: usize, call: &Call) -> Action {
        self.threads[index].progress.reads_boot_id = true;
        Action::Observe(*call)
    }

    pub(super) fn reads_boot_id(&self, index: usize) -> bool {
        self.threads[index].progress.reads_boot_id
    }

    /// Replaces the part of the real `boot_id` that a call has read.
    pub(super) fn finish_read_boot_id(&self, tid: Pid, call: &Call, result: i64) -> Action {
        let [fd, addr, length, ..] = call.args();
        let buffers = match call.number() {
            libc::SYS_read => vec![Buffer { addr, length }],
            _ => memory::read_buffers(tid, addr, length),
        };

        let id = uuid(self.faults.boot.id);
        let end = OpenFile::read(tid, int(fd)).position as usize;
        let start = end.saturating_sub(usize::try_from(result).unwrap_or(0));
        let mut rest = id.as_bytes().get(start..end).unwrap_or_default();
        for buffer in buffers {
            let (part, later) = rest.split_at(rest.len().min(buffer.length as usize));
            memory::write(tid, buffer.addr, part);
            rest = later;
        }
        Action::Return(result)
    }

    /// Fills a buffer. Returns the number of bytes.
    fn fill(&mut self, tid: Pid, buffer: Buffer) -> i64 {
        let mut bytes = vec![0; buffer.length.min(RANDOM_MAX) as usize];
        self.rng.fill(&mut bytes);
        memory::write(tid, buffer.addr, &bytes);
        bytes.len() as i64
    }
}

/// Returns a UUID of version 4 and a line end.
fn uuid(random: u128) -> String {
    const FIXED_BITS: u128 = 0xF000_C000 << 48;
    const VERSION_AND_VARIANT: u128 = 0x4000_8000 << 48;

    let digits = format!("{:032x}", random & !FIXED_BITS | VERSION_AND_VARIANT);
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-") + "\n"
}
