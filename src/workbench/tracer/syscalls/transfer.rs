//! Calls that wait until all their bytes are sent or received.
//!
//! A call that is made without waiting may transfer only a part. Then the tracer repeats it for the rest.

use nix::libc;
use nix::unistd::Pid;

use super::listing::requests_listing;
use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory::{self, Buffer};
use crate::workbench::tracer::threads::thread::NEVER;

/// Bytes of a `struct iovec`.
const IOVEC_BYTES: u64 = 16;

impl Node {
    /// `write`, `writev`, `sendto`, `sendmsg`, `recvfrom` and `recvmsg`.
    pub(super) fn transfer(&mut self, index: usize, call: &Call) -> Action {
        let thread = &self.threads[index];
        if requests_listing(thread.tid, call) {
            return Action::error(libc::EOPNOTSUPP);
        }
        let call = match thread.progress.transferred {
            0 => *call,
            done => {
                rest(thread.tid, call, done).map_or(*call, |buffer| with_buffer(thread.tid, call, buffer))
            }
        };
        Action::Try { call, deadline: NEVER, timed_out: failure(libc::EAGAIN) }
    }

    pub(super) fn finish_transfer(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let thread = &mut self.threads[index];
        let earlier = thread.progress.transferred;
        let Ok(count @ 1..) = u64::try_from(result) else {
            // An error, such as `EAGAIN` of a non-blocking socket, is reported only if nothing was transferred.
            return Action::Return(if earlier > 0 { earlier.cast_signed() } else { result });
        };

        let done = earlier + count;
        if rest(thread.tid, call, done).is_none() {
            return Action::Return(done.cast_signed());
        }
        thread.progress.transferred = done;
        Action::Rewind
    }
}

/// Returns the next buffer that a call has to transfer after `done` bytes, or `None` if the call is complete.
fn rest(tid: Pid, call: &Call, done: u64) -> Option<Buffer> {
    let [_fd, addr, length, flags, ..] = call.args();
    let buffers = match call.number() {
        libc::SYS_write | libc::SYS_sendto => return Buffer { addr, length }.after(done),
        libc::SYS_recvfrom if int(flags) & (libc::MSG_WAITALL | libc::MSG_PEEK) == libc::MSG_WAITALL => {
            return Buffer { addr, length }.after(done);
        }
        libc::SYS_writev => memory::read_buffers(tid, addr, length),
        libc::SYS_sendmsg => {
            let [_name, _name_length, vector, count] = memory::read_words(tid, addr);
            memory::read_buffers(tid, vector, count)
        }
        _ => return None,
    };

    let mut skipped = done;
    for buffer in buffers {
        if let Some(rest) = buffer.after(skipped) {
            return Some(rest);
        }
        skipped -= buffer.length;
    }
    None
}

/// Returns the same call for another buffer.
fn with_buffer(tid: Pid, call: &Call, buffer: Buffer) -> Call {
    let [fd, ..] = call.args();
    let vector = call.scratch();
    match call.number() {
        libc::SYS_writev => {
            memory::write_words(tid, vector, [buffer.addr, buffer.length]);
            call.with_args(&[fd, vector, 1])
        }
        libc::SYS_sendmsg => {
            // A `struct msghdr`. The control data has been sent with the first byte.
            let header = vector + IOVEC_BYTES;
            memory::write_words(tid, vector, [buffer.addr, buffer.length]);
            memory::write_words(tid, header, [0, 0, vector, 1, 0, 0, 0]);
            call.with_args(&[fd, header])
        }
        _ => call.with_args(&[fd, buffer.addr, buffer.length]),
    }
}
