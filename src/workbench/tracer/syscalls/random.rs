//! Random bytes, which follow from the node's seed.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::memory::{self, Buffer};
use crate::workbench::tracer::node::Node;

/// Maximum random bytes that one call puts into a buffer. Linux has the same limit.
const RANDOM_MAX: u64 = 32 * 1024 * 1024 - 1;

impl Node {
    pub(super) fn getrandom(&mut self, tid: Pid, call: &Call) -> Action {
        let [addr, length, ..] = call.args();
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

    /// Returns a UUID of version 4 and a line end.
    pub(super) fn random_uuid(&mut self) -> String {
        const FIXED_BITS: u128 = 0xF000_C000 << 48;
        const VERSION_AND_VARIANT: u128 = 0x4000_8000 << 48;

        let digits = format!("{:032x}", self.rng.u128(..) & !FIXED_BITS | VERSION_AND_VARIANT);
        [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-") + "\n"
    }

    /// Fills a buffer. Returns the number of bytes.
    fn fill(&mut self, tid: Pid, buffer: Buffer) -> i64 {
        let mut bytes = vec![0; buffer.length.min(RANDOM_MAX) as usize];
        self.rng.fill(&mut bytes);
        memory::write(tid, buffer.addr, &bytes);
        bytes.len() as i64
    }
}
