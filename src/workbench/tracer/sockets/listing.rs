//! The files `tcp`, `tcp6`, `udp` and `udp6` of `/proc/net`, in the format of `proc_net(5)`.
//!
//! They list the sockets of the test with the addresses that nodes use. Without separate hosts, those of the machine follow,
//! which differ between runs.
//!
//! - A closed socket of the test has no row, so there is no `TIME_WAIT`. Timers and the bytes in queues are 0, and `ss -i`
//!   has no details.
//! - Inodes are the real ones, and so are the process ids that `ss -p` and `netstat -p` print. They differ between runs, and
//!   from the ids that a node sees. `lsof` finds no process of the test.
//! - A request for such a list by netlink fails with `EOPNOTSUPP`. `ss` then reads `/proc/net`.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;

use super::sockaddr;
use super::table::{Kind, Socket};
use crate::workbench::relay::addresses::Protocol;
use crate::workbench::relay::connection::State;

/// States of `include/net/tcp_states.h`. UDP uses them, too.
const ESTABLISHED: u8 = 1;
const SYN_SENT: u8 = 2;
const FIN_WAIT2: u8 = 5;
const CLOSE: u8 = 7;
const CLOSE_WAIT: u8 = 8;
const LISTEN: u8 = 10;

/// The column of the inode, counted from 0.
const INODE_COLUMN: usize = 9;

/// Characters of a row, as in the kernel's file `tcp`. Two IPv6 addresses have 48 more digits.
const ROW_WIDTH: usize = 149;
const ROW_WIDTH_V6: usize = ROW_WIDTH + 48;

/// One of these files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Listing {
    protocol: Protocol,
    is_v6: bool,
}

/// A socket in a listing. The order of the fields is the order of the rows.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    peer: Option<SocketAddr>,
    local: SocketAddr,
    state: u8,
    /// The connections that a listener has not accepted.
    queued: usize,
    /// It is 0 for such a connection.
    inode: u64,
}

impl Listing {
    /// Returns the listing that an open file is, from its name, such as `/proc/7/net/tcp`.
    pub(crate) fn of_file(name: &Path) -> Option<Self> {
        let (protocol, is_v6) = match name.to_str()?.strip_prefix("/proc/")?.rsplit_once("/net/")?.1 {
            "tcp" => (Protocol::Tcp, false),
            "tcp6" => (Protocol::Tcp, true),
            "udp" => (Protocol::Udp, false),
            "udp6" => (Protocol::Udp, true),
            _ => return None,
        };
        Some(Self { protocol, is_v6 })
    }

    /// Returns the text for these sockets of the test, by their inodes. `real` is the text of the kernel.
    ///
    /// Of that text, it keeps the heading and the sockets for which `is_kept` returns `true`.
    pub(crate) fn text<'a>(
        self,
        sockets: impl Iterator<Item = (u64, &'a Socket)>,
        real: &str,
        is_kept: impl Fn(u64) -> bool,
    ) -> String {
        let mut rows = Vec::new();
        for (inode, socket) in sockets.filter(|(_, socket)| self.has(socket)) {
            rows.extend(Row::of(socket, inode));
            if let Kind::Listener(queue) = &socket.kind {
                rows.extend(queue.iter().filter_map(|socket| Row::of(socket, 0)));
            }
        }
        rows.sort();

        let mut lines = real.lines();
        let heading = lines.next().unwrap_or_default();
        let inode = |line: &str| line.split_ascii_whitespace().nth(INODE_COLUMN)?.parse().ok();
        let kept = lines.filter(|line| inode(line).is_some_and(&is_kept));
        let kept = kept.filter_map(|line| Some(line.split_once(": ")?.1.to_owned()));

        // All rows have one width, so that a read begins at a row although the sockets have changed since the last one.
        let width = if self.is_v6 { ROW_WIDTH_V6 } else { ROW_WIDTH };
        let mut text = format!("{heading}\n");
        for (slot, columns) in rows.iter().map(|row| self.columns(row)).chain(kept).enumerate() {
            let _ = writeln!(text, "{:width$}", format!("{slot:4}: {columns}"));
        }
        text
    }

    fn has(self, socket: &Socket) -> bool {
        Self { protocol: socket.protocol(), is_v6: socket.is_v6 } == self
    }

    /// Returns the columns after the slot.
    fn columns(self, &Row { peer, local, state, queued, inode }: &Row) -> String {
        let [local, peer] =
            [local, peer.unwrap_or(sockaddr::unspecified(self.is_v6))].map(|address| self.address(address));
        let user = rustix::process::geteuid().as_raw();
        let rest = match self.protocol {
            Protocol::Tcp => "1 0000000000000000 100 0 0 10 -1",
            Protocol::Udp => "2 0000000000000000 0",
        };
        format!(
            "{local} {peer} {state:02X} 00000000:{queued:08X} 00:00000000 00000000 {user:5}        0 {inode} {rest}"
        )
    }

    /// Returns `0100007F:1F90` for `127.0.0.1:8080`: each 32 bits of the IP address are a number of this machine.
    fn address(self, address: SocketAddr) -> String {
        let octets = match address {
            SocketAddr::V4(address) if self.is_v6 => address.ip().to_ipv6_mapped().octets().to_vec(),
            SocketAddr::V4(address) => address.ip().octets().to_vec(),
            SocketAddr::V6(address) => address.ip().octets().to_vec(),
        };
        let words = octets.as_chunks().0.iter().map(|&word| format!("{:08X}", u32::from_ne_bytes(word)));
        format!("{}:{:04X}", words.collect::<Vec<_>>().concat(), address.port())
    }
}

impl Row {
    /// Returns `None` for a TCP socket that neither listens nor has a connection.
    fn of(socket: &Socket, inode: u64) -> Option<Self> {
        let state = state_number(socket);
        let queued = if let Kind::Listener(queue) = &socket.kind { queue.len() } else { 0 };
        let is_listed = state != CLOSE || matches!(socket.kind, Kind::Datagram(_));
        is_listed.then_some(Self { peer: socket.peer, local: socket.local, state, queued, inode })
    }
}

/// Returns the state of a socket, as the listings and `TCP_INFO` have it.
pub(crate) fn state_number(socket: &Socket) -> u8 {
    match &socket.kind {
        Kind::Datagram(_) if socket.peer.is_some() => ESTABLISHED,
        Kind::Bound | Kind::Datagram(_) => CLOSE,
        Kind::Listener(_) => LISTEN,
        Kind::Stream(connection) => match connection.borrow().state() {
            State::Opening { .. } => SYN_SENT,
            State::Established => ESTABLISHED,
            State::OutputClosed => FIN_WAIT2,
            State::InputClosed { .. } => CLOSE_WAIT,
            State::Failed | State::Finished | State::Aborted { .. } => CLOSE,
        },
    }
}
