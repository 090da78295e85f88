//! Calls that list the sockets of the machine. A node also finds the [sockets of the test](Listing) there.

use std::fs;

use nix::libc;
use nix::unistd::Pid;

use super::made_up::{buffers, offset, write_text};
use super::message::Message;
use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::OpenFile;
use crate::workbench::tracer::sockets::listing::Listing;

/// The type of a request of `sock_diag(7)`.
const SOCK_DIAG_BY_FAMILY: u16 = 20;

/// Maximum bytes of such a request, with its filter.
const REQUEST_MAX: u64 = 64 << 10;

impl Node {
    /// Handles any call that reads a listing. The kernel only keeps the position, because its text has another length.
    pub(super) fn read_listing(&mut self, index: usize, call: &Call, listing: Listing) -> Action {
        let [fd, ..] = call.args();
        let tid = self.threads[index].tid;
        let namespace = |thread| fs::read_link(format!("/proc/{thread}/ns/net")).ok();
        if namespace(tid.to_string()) != namespace("thread-self".to_owned()) {
            return Action::Make;
        }
        let Ok(real) = fs::read_to_string(format!("/proc/{tid}/fd/{}", int(fd))) else { return Action::Make };

        self.show_processes();
        let text = self.sockets.list(self.number, listing, &real);
        let start = offset(call).unwrap_or_else(|| OpenFile::read(tid, int(fd)).position);
        let buffers = buffers(tid, call);
        let room = buffers.iter().fold(0, |room: u64, buffer| room.saturating_add(buffer.length));
        let rest = text.as_bytes().get(start as usize..).unwrap_or_default();
        let written = write_text(tid, &buffers, whole_lines(rest, room as usize));

        if written > 0 && offset(call).is_none() {
            let args = [fd, start + written as u64, to_arg(libc::SEEK_SET)];
            if let Err(error) = self.threads[index].inject(libc::SYS_lseek, &args) {
                return Action::error(error.raw_os_error().unwrap_or(libc::EIO));
            }
        }
        Action::Return(written as i64)
    }
}

/// Returns the lines that fit, if one does. The sockets can change before the next read, which must not split a row.
fn whole_lines(text: &[u8], room: usize) -> &[u8] {
    let text = &text[..text.len().min(room)];
    memchr::memrchr(b'\n', text).map_or(text, |end| &text[..=end])
}

/// Whether a call requests a list of TCP or UDP sockets by netlink. If that fails, `ss` reads `/proc/net`.
pub(super) fn requests_listing(tid: Pid, call: &Call) -> bool {
    if !matches!(call.number(), libc::SYS_sendto | libc::SYS_sendmsg) {
        return false;
    }
    let message = Message::read(tid, call, 0);
    // An address begins with its family, which has 16 bits.
    if message.name.addr == 0
        || i32::from(memory::read_u32(tid, message.name.addr) as u16) != libc::AF_NETLINK
    {
        return false;
    }

    // The request is a `struct nlmsghdr`, and then a `struct inet_diag_req_v2`.
    let request = message.bytes(tid, REQUEST_MAX).unwrap_or_default();
    let Some(head) = request.first_chunk::<18>() else { return false };
    let [kind, flags] = [4, 6].map(|at| u16::from_ne_bytes([head[at], head[at + 1]]));
    let [.., family, protocol] = head.map(i32::from);
    // Other protocols of netlink use this type for changes, which have no such flags.
    kind == SOCK_DIAG_BY_FAMILY
        && i32::from(flags) & libc::NLM_F_DUMP == libc::NLM_F_DUMP
        && matches!(family, libc::AF_INET | libc::AF_INET6)
        && matches!(protocol, libc::IPPROTO_TCP | libc::IPPROTO_UDP)
}
