//! The addresses and buffers of calls that send or receive.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::ptrace::memory::{self, Buffer};

/// Bytes of a `struct mmsghdr`, and the offset of its field `msg_len`.
const HEADER_BYTES: u64 = 64;
const LENGTH_OFFSET: u64 = 56;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Send,
    Receive,
}

impl Direction {
    pub(super) const fn of(call: &Call) -> Option<Self> {
        match call.number() {
            libc::SYS_write
            | libc::SYS_writev
            | libc::SYS_sendto
            | libc::SYS_sendmsg
            | libc::SYS_sendmmsg => Some(Self::Send),
            libc::SYS_read
            | libc::SYS_readv
            | libc::SYS_recvfrom
            | libc::SYS_recvmsg
            | libc::SYS_recvmmsg => Some(Self::Receive),
            _ => None,
        }
    }
}

/// One message of a call.
pub(super) struct Message {
    /// The address of the peer. Its `addr` is 0 if the call has none.
    pub(super) name: Buffer,
    /// Where the kernel writes the length of that address.
    pub(super) name_length_at: Option<u64>,
    /// Where `sendmmsg` writes the number of sent bytes.
    pub(super) length_at: Option<u64>,
    data: Data,
}

enum Data {
    One(Buffer),
    /// An array of `struct iovec`, and its number of entries.
    Vector(u64, u64),
}

impl Message {
    /// Reads the message with this index. Only `sendmmsg` and `recvmmsg` have more than one.
    pub(super) fn read(tid: Pid, call: &Call, index: u64) -> Self {
        let [_fd, addr, length, _flags, name, name_length] = call.args();
        let data = Data::One(Buffer { addr, length });
        let plain = Self { name: Buffer { addr: 0, length: 0 }, name_length_at: None, length_at: None, data };
        match call.number() {
            libc::SYS_readv | libc::SYS_writev => Self { data: Data::Vector(addr, length), ..plain },
            libc::SYS_sendto => Self { name: Buffer { addr: name, length: name_length }, ..plain },
            libc::SYS_recvfrom if name != 0 => {
                let length = memory::read_u32(tid, name_length).into();
                Self { name: Buffer { addr: name, length }, name_length_at: Some(name_length), ..plain }
            }
            libc::SYS_sendmsg | libc::SYS_recvmsg => Self::of_header(tid, addr),
            libc::SYS_sendmmsg | libc::SYS_recvmmsg => {
                let header = addr.wrapping_add(index * HEADER_BYTES);
                Self { length_at: Some(header.wrapping_add(LENGTH_OFFSET)), ..Self::of_header(tid, header) }
            }
            _ => plain,
        }
    }

    /// Reads a `struct msghdr`.
    fn of_header(tid: Pid, header: u64) -> Self {
        let [addr, length, vector, count] = memory::read_words(tid, header);
        let name_length_at = (addr != 0).then(|| header + size_of::<u64>() as u64);
        Self {
            name: Buffer { addr, length },
            name_length_at,
            length_at: None,
            data: Data::Vector(vector, count),
        }
    }

    /// Reads the data. Returns `None` if it has more than `max` bytes.
    pub(super) fn bytes(&self, tid: Pid, max: u64) -> Option<Vec<u8>> {
        let buffers = match self.data {
            Data::One(buffer) => vec![buffer],
            Data::Vector(addr, count) => memory::read_buffers(tid, addr, count),
        };
        buffers.iter().try_fold(max, |room, buffer| room.checked_sub(buffer.length))?;

        let mut bytes = Vec::new();
        for Buffer { addr, length } in buffers {
            let start = bytes.len();
            bytes.resize(start + length as usize, 0);
            memory::read(tid, addr, &mut bytes[start..]);
        }
        Some(bytes)
    }
}

/// The flags of a call that sends.
pub(super) const fn send_flags(call: &Call) -> i32 {
    match (call.number(), call.args()) {
        (libc::SYS_sendmsg, [_, _, flags, ..])
        | (libc::SYS_sendto | libc::SYS_sendmmsg, [_, _, _, flags, ..]) => int(flags),
        _ => 0,
    }
}

/// Whether a call that sends also connects its socket.
pub(super) const fn is_fast_open(call: &Call) -> bool {
    send_flags(call) & libc::MSG_FASTOPEN != 0
}

/// The flags of a call that receives.
pub(super) const fn receive_flags(call: &Call) -> i32 {
    match (call.number(), call.args()) {
        (libc::SYS_recvmsg, [_, _, flags, ..])
        | (libc::SYS_recvfrom | libc::SYS_recvmmsg, [_, _, _, flags, ..]) => int(flags),
        _ => 0,
    }
}
