//! The connections of a node, and whether their peers belong to the test.
//!
//! A peer outside the test runs in real time. Virtual time does not wait for it, so its responses are late.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::{fmt, fs};

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{Call, int, uint};
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{may_use_ip, socket_inode, socket_inodes};
use crate::workbench::tracer::sockets::{Sockets, sockaddr};
use crate::workbench::world::waits::Waits;

/// Maximum number of connections that are kept for a node. The oldest is dropped first.
const CONNECTIONS_MAX: usize = 256;

/// Bytes of a `sockaddr_un`, the longest of the addresses.
const ADDRESS_MAX: usize = 110;

/// The sockets that a node has connected, or with which it has sent to an address.
#[derive(Default)]
pub(crate) struct Connections(VecDeque<Connection>);

pub(crate) struct Connection {
    fd: i32,
    inode: u64,
    pub(crate) peer: Address,
    /// `None` until the peer is [located](Connections::locate).
    is_outside: Option<bool>,
    /// Whether the node has tried to read from the socket.
    pub(crate) was_read: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    Internet(SocketAddr),
    /// The path of a Unix socket. An abstract name begins with `@`, as in `/proc/net/unix`.
    Unix(String),
}

impl Connections {
    /// Notes a traced call that names the peer of a socket, or reads from it.
    pub(crate) fn note_call(&mut self, tid: Pid, call: &Call, sockets: &Sockets) {
        let [socket, second, third, _, fifth, sixth] = call.args();
        let (address, length) = match call.number() {
            libc::SYS_connect => (second, third),
            libc::SYS_sendto => (fifth, sixth),
            // The header of a message begins with the address and its length.
            libc::SYS_sendmsg | libc::SYS_sendmmsg => memory::read_words(tid, second).into(),
            libc::SYS_read | libc::SYS_readv | libc::SYS_recvfrom | libc::SYS_recvmsg => {
                return self.note_read(int(socket));
            }
            _ => return,
        };

        if let Some(peer) = Address::read(tid, address, length).filter(|peer| !peer.is_mapped(sockets))
            && let Some(inode) = socket_inode(tid, int(socket))
        {
            self.insert(Connection { fd: int(socket), inode, peer, is_outside: None, was_read: false });
        }
    }

    fn note_read(&mut self, fd: i32) {
        if let Some(connection) = self.0.iter_mut().rfind(|connection| connection.fd == fd) {
            connection.was_read = true;
        }
    }

    fn insert(&mut self, mut new: Connection) {
        for known in self.0.iter().filter(|known| known.peer == new.peer) {
            if known.inode == new.inode {
                return;
            }
            // A peer that seemed to be outside can be a node that had not bound its socket yet.
            new.is_outside = known.is_outside.filter(|is_outside| !is_outside);
        }

        if self.0.len() == CONNECTIONS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(new);
    }

    /// Removes the connections to addresses that a node has bound by now.
    pub(super) fn remove_mapped(&mut self, sockets: &Sockets) {
        self.0.retain(|connection| !connection.peer.is_mapped(sockets));
    }

    /// The peers that are not [located](Self::locate) yet.
    pub(super) fn unlocated(&self) -> impl Iterator<Item = &Address> {
        self.0.iter().filter(|connection| connection.is_outside.is_none()).map(|connection| &connection.peer)
    }

    /// Decides for each new peer whether it belongs to the test, whose sockets have these addresses.
    ///
    /// Removes the outside connections whose socket is closed, such as failed attempts.
    pub(super) fn locate(&mut self, own: &OwnAddresses) {
        for Connection { peer, is_outside, .. } in &mut self.0 {
            is_outside.get_or_insert_with(|| !own.contains(peer));
        }
        // Many programs try a socket that does not exist. Each outside connection costs calls at each step of time.
        self.0.retain(|connection| {
            connection.is_outside == Some(false) || own.tables.inodes.contains(&connection.inode)
        });
    }

    /// The connections that leave the test. Some may be closed.
    pub(crate) fn outside(&self) -> impl Iterator<Item = &Connection> {
        self.0.iter().filter(|connection| connection.is_outside == Some(true))
    }

    /// Returns the connection of a descriptor, if it leaves the test.
    pub(crate) fn find_outside(&self, tid: Pid, fd: i32) -> Option<&Connection> {
        let inode = socket_inode(tid, fd)?;
        self.outside().find(|connection| connection.inode == inode)
    }
}

impl Address {
    fn read(tid: Pid, addr: u64, length: u64) -> Option<Self> {
        if addr == 0 {
            return None;
        }
        let mut bytes = [0; ADDRESS_MAX];
        let length = memory::read(tid, addr, &mut bytes[..ADDRESS_MAX.min(uint(length) as usize)]);
        Self::parse(&bytes[..length])
    }

    /// Parses a `sockaddr_in`, `sockaddr_in6` or `sockaddr_un`.
    fn parse(bytes: &[u8]) -> Option<Self> {
        let (family, rest) = bytes.split_first_chunk()?;
        match (i32::from(u16::from_ne_bytes(*family)), rest) {
            (libc::AF_UNIX, [0, ..]) => Some(Self::Unix(String::from_utf8_lossy(rest).replace('\0', "@"))),
            (libc::AF_UNIX, _) => {
                let path = rest.split(|&byte| byte == 0).next()?;
                Some(Self::Unix(String::from_utf8_lossy(path).into_owned()))
            }
            _ => sockaddr::parse(bytes).map(Self::Internet),
        }
    }

    fn is_mapped(&self, sockets: &Sockets) -> bool {
        matches!(*self, Self::Internet(address) if sockets.is_inside(address))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Internet(address) => address.fmt(f),
            Self::Unix(path) => path.fmt(f),
        }
    }
}

/// The addresses to which the processes of a test have bound sockets.
pub(super) struct OwnAddresses {
    tables: Tables,
    ports: BTreeSet<u16>,
    /// The last components of paths, because a server and its client can have different working directories.
    names: BTreeSet<String>,
}

impl OwnAddresses {
    pub(crate) fn read(processes: &BTreeSet<Pid>) -> Self {
        let tables = Tables::of(processes);
        Self { ports: tables.ports(&PROTOCOLS, LOCAL_ADDRESS), names: tables.names(), tables }
    }

    pub(crate) fn contains(&self, address: &Address) -> bool {
        match address {
            Address::Internet(address) => self.ports.contains(&address.port()),
            Address::Unix(path) => self.names.contains(last_component(path)),
        }
    }
}

/// Whether one of these processes has a socket that is not a Unix socket.
pub(crate) fn uses_ip(processes: &[i32]) -> bool {
    processes.iter().any(|&process| may_use_ip(Pid::from_raw(process)))
}

/// Notes what the sockets of the nodes show. Each node is a list of process ids.
pub(crate) fn note_contact(nodes: &[Vec<i32>], waits: &mut Waits) {
    let (mut all_ports, mut all_peers, mut unix_servers) = (BTreeSet::new(), BTreeSet::new(), 0);
    let mut servers = Vec::new();
    for processes in nodes {
        let tables = Tables::of(&processes.iter().copied().map(Pid::from_raw).collect());
        unix_servers += usize::from(!tables.names().is_empty());
        // Each read of a table of TCP takes milliseconds.
        if uses_ip(processes) {
            let own = tables.ports(&PROTOCOLS, LOCAL_ADDRESS);
            let peers = tables.ports(&PROTOCOLS, REMOTE_ADDRESS);
            all_peers.extend(peers.into_iter().filter(|port| *port != 0 && !own.contains(port)));
            all_ports.extend(own);
            waits.has_udp_socket |= nodes.len() > 1 && tables.ports(&UDP, REMOTE_ADDRESS).contains(&0);
            servers.push(processes);
        }
    }

    waits.has_unix_servers |= unix_servers > 1;
    waits.has_outside_connection |= !all_peers.is_subset(&all_ports);
    waits.has_connected_nodes |= !all_peers.is_disjoint(&all_ports);
    if servers.len() > 1 {
        waits.has_ip_sockets = true;
        // Those at the first look can be from an earlier program with the same port.
        let closed = Tables::of(&servers.into_iter().flatten().copied().map(Pid::from_raw).collect())
            .closed_connections();
        waits.has_short_connections |=
            !closed.is_subset(waits.closed_connections.get_or_insert_with(|| closed.clone()));
    }
}

/// Whether a program of the machine has a UDP socket that takes the datagrams of any sender at an address.
pub(crate) fn has_udp_socket(address: SocketAddr) -> bool {
    let covers =
        |ip: IpAddr| ip == address.ip() || (ip.is_unspecified() && (ip.is_ipv6() || address.is_ipv4()));
    let takes = |row: &str| {
        let column = |number| row.split_ascii_whitespace().nth(number).unwrap_or_default();
        parse_port(column(LOCAL_ADDRESS)) == Some(address.port())
            && parse_ip(column(LOCAL_ADDRESS)).is_some_and(covers)
            && parse_port(column(REMOTE_ADDRESS)) == Some(0)
    };
    let read = |table| fs::read_to_string(format!("/proc/net/{table}")).unwrap_or_default();
    UDP.into_iter().any(|table| read(table).lines().any(takes))
}

const PROTOCOLS: [&str; 4] = ["tcp", "tcp6", "udp", "udp6"];
const UDP: [&str; 2] = ["udp", "udp6"];

/// The columns of the addresses in the tables of TCP and UDP.
const LOCAL_ADDRESS: usize = 1;
const REMOTE_ADDRESS: usize = 2;

/// The rows of some sockets in the tables of `/proc/PID/net`.
struct Tables {
    /// A process in each network namespace.
    processes: Vec<Pid>,
    /// All open sockets.
    inodes: BTreeSet<u64>,
}

/// The layout of a table in `/proc/net`.
#[derive(Clone, Copy)]
struct Columns {
    inode: usize,
    address: usize,
}

impl Tables {
    fn of(processes: &BTreeSet<Pid>) -> Self {
        let inodes = processes.iter().flat_map(|&process| socket_inodes(process)).collect();
        let namespace = |process: Pid| (fs::read_link(format!("/proc/{process}/ns/net")).ok(), process);
        let namespaces = processes.iter().copied().map(namespace).collect::<BTreeMap<_, _>>();
        Self { processes: namespaces.into_values().collect(), inodes }
    }

    /// Returns the last components of the paths of the Unix sockets.
    fn names(&self) -> BTreeSet<String> {
        let paths = self.column("unix", Columns { inode: 6, address: 7 });
        paths.iter().filter(|path| !path.is_empty()).map(|path| last_component(path).to_owned()).collect()
    }

    /// Returns the ports of the sockets in one of the columns.
    fn ports(&self, tables: &[&str], address: usize) -> BTreeSet<u16> {
        let addresses = tables.iter().flat_map(|table| self.column(table, Columns { inode: 9, address }));
        addresses.filter_map(|address| parse_port(&address)).collect()
    }

    /// Returns both ports of each connection that has ended in the last minute, if one of these sockets listens on either.
    fn closed_connections(&self) -> BTreeSet<[u16; 2]> {
        const TIME_WAIT: &str = "06";
        const LISTEN: &str = "0A";

        let (mut closed, mut listening) = (BTreeSet::new(), BTreeSet::new());
        for row in (self.text("tcp") + &self.text("tcp6")).lines() {
            let fields: Vec<_> = row.split_ascii_whitespace().collect();
            let [_, local, remote, state, _, _, _, _, _, inode, ..] = fields[..] else { continue };
            let (Some(local), Some(remote)) = (parse_port(local), parse_port(remote)) else { continue };
            if state == TIME_WAIT {
                closed.insert([local, remote]);
            } else if state == LISTEN && inode.parse().is_ok_and(|inode| self.inodes.contains(&inode)) {
                listening.insert(local);
            }
        }
        closed.retain(|ends| ends.iter().any(|port| listening.contains(port)));
        closed
    }

    fn text(&self, table: &str) -> String {
        let read = |process| fs::read(format!("/proc/{process}/net/{table}")).unwrap_or_default();
        String::from_utf8_lossy(&self.processes.iter().flat_map(read).collect::<Vec<_>>()).into_owned()
    }

    /// Returns the addresses of the sockets from a table. A path can have spaces.
    fn column(&self, table: &str, columns: Columns) -> Vec<String> {
        if self.inodes.is_empty() {
            return Vec::new();
        }
        let address = |line: &str| {
            let fields: Vec<&str> = line.split_ascii_whitespace().collect();
            self.inodes.get(&fields.get(columns.inode)?.parse().ok()?)?;
            // The only address after the inode is the path of a Unix socket. It is the rest of the line.
            let end = if columns.address > columns.inode { fields.len() } else { columns.address + 1 };
            Some(fields.get(columns.address..end)?.join(" "))
        };

        self.text(table).lines().filter_map(address).collect()
    }
}

/// Returns 8080 for `0100007F:1F90`.
fn parse_port(address: &str) -> Option<u16> {
    u16::from_str_radix(address.rsplit_once(':')?.1, 16).ok()
}

/// Returns 127.0.0.1 for `0100007F:1F90`. Each group of 8 digits is a number in the byte order of the machine.
fn parse_ip(address: &str) -> Option<IpAddr> {
    let digits = address.split_once(':')?.0;
    let word = |start| Some(u32::from_str_radix(digits.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    let bytes = (0..digits.len()).step_by(8).map(word).collect::<Option<Vec<_>>>()?.concat();
    let v4 = <[u8; 4]>::try_from(&bytes[..]).map(IpAddr::from);
    Some(v4.or_else(|_| <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from)).ok()?.to_canonical())
}

fn last_component(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_socket_finds_a_peer_that_was_not_there_at_the_first_attempt() {
        let peer = || Address::Unix("server".to_owned());
        let own = |names: &[&str]| OwnAddresses {
            tables: Tables { processes: Vec::new(), inodes: BTreeSet::from([1, 2]) },
            ports: BTreeSet::new(),
            names: names.iter().map(|&name| name.to_owned()).collect(),
        };

        let mut connections = Connections::default();
        for (inode, names) in [(1, &[][..]), (2, &["server"])] {
            connections.insert(Connection { fd: 3, inode, peer: peer(), is_outside: None, was_read: false });
            connections.locate(&own(names));
        }
        assert!(connections.outside().map(|connection| connection.inode).eq([1]));
    }

    #[test]
    fn a_udp_socket_of_the_machine_covers_only_its_address() {
        let socket = std::net::UdpSocket::bind("127.0.0.9:0").unwrap();
        let address = socket.local_addr().unwrap();
        assert!(has_udp_socket(address));
        assert!(!has_udp_socket(([127, 0, 0, 8], address.port()).into()));
    }

    #[test]
    fn the_oldest_connection_is_dropped_at_the_limit() {
        let mut connections = Connections::default();
        for inode in 0..=CONNECTIONS_MAX as u64 {
            let peer = Address::Unix("server".to_owned());
            connections.insert(Connection { fd: 3, inode, peer, is_outside: None, was_read: false });
        }
        assert_eq!((connections.0.len(), connections.0[0].inode), (CONNECTIONS_MAX, 1));
    }
}
