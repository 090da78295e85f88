//! The sockets of a test by their inodes, and their addresses.
//!
//! `close` stops no thread. Where it matters, `/proc` shows whether a socket is still open.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;

use nix::libc;
use nix::unistd::Pid;

use super::error::Error;
use super::mailbox::Mailbox;
use super::options::Options;
use super::sockaddr::DNS_PORT;
use crate::workbench::relay::addresses::{
    Addresses, BINDINGS_MAX, BindError, Binding, CHOSEN_PORTS, Protocol, Route,
};
use crate::workbench::relay::connection::SharedConnection;
use crate::workbench::relay::hosts::{Hosts, is_in_network};
use crate::workbench::relay::incidents::{BindFailure, Incidents};
use crate::workbench::relay::{Datagram, Endpoint, Flow};
use crate::workbench::text::format::thousands;
use crate::workbench::tracer::ptrace::procfs::{socket_inode, socket_inodes};

/// Number of new sockets after which the closed ones are removed, unless more than these are open.
const SWEEP_AFTER: usize = 256;

pub(crate) struct Socket {
    pub(crate) node: usize,
    /// Whether the node uses IPv6 addresses with it.
    pub(crate) is_v6: bool,
    pub(crate) local: SocketAddr,
    pub(crate) peer: Option<SocketAddr>,
    pub(crate) kind: Kind,
    /// The address that a TCP socket had before its `connect`.
    pub(crate) bound: Option<SocketAddr>,
    pub(crate) options: Options,
    /// A thread and a descriptor that had the socket.
    pub(crate) seen_at: Option<(Pid, i32)>,
}

pub(crate) enum Kind {
    /// A TCP socket that has an address, and is not replaced yet.
    Bound,
    /// It has the connections that the node has not accepted, in the kernel's order.
    Listener(VecDeque<Socket>),
    Stream(SharedConnection),
    Datagram(Mailbox),
}

impl Socket {
    pub(crate) const fn new(own: Endpoint, is_v6: bool, kind: Kind) -> Self {
        Self {
            node: own.node,
            is_v6,
            local: own.address,
            peer: None,
            bound: None,
            kind,
            options: BTreeMap::new(),
            seen_at: None,
        }
    }

    pub(super) const fn protocol(&self) -> Protocol {
        if matches!(self.kind, Kind::Datagram(_)) { Protocol::Udp } else { Protocol::Tcp }
    }

    pub(crate) fn stream(&self) -> Option<SharedConnection> {
        if let Kind::Stream(stream) = &self.kind { Some(Rc::clone(stream)) } else { None }
    }
}

#[derive(Default)]
pub(crate) struct Table {
    sockets: OpenSockets,
    addresses: Addresses,
    pub(crate) incidents: Incidents,
    /// Number of sockets after the latest removal of closed ones.
    swept: usize,
    pub(super) is_used: bool,
}

#[derive(Default)]
struct OpenSockets {
    by_inode: BTreeMap<u64, Socket>,
    /// For each node, a thread of each of its processes.
    threads: BTreeMap<usize, Vec<Pid>>,
}

impl OpenSockets {
    fn contains(&self, inode: u64) -> bool {
        let Some(socket) = self.by_inode.get(&inode) else { return false };
        let mut threads = self.threads.get(&socket.node).into_iter().flatten();
        socket.seen_at.is_some_and(|(tid, fd)| socket_inode(tid, fd) == Some(inode))
            || threads.any(|&tid| socket_inodes(tid).any(|open| open == inode))
    }
}

/// Whether an address is that of a name server. Some programs look up their host name at the start, but work without a response.
const fn is_lookup(to: SocketAddr) -> bool {
    to.port() == DNS_PORT && !is_in_network(to.ip())
}

impl Table {
    pub(super) fn new(hosts: Hosts) -> Self {
        Self { addresses: Addresses::new(hosts), ..Self::default() }
    }

    pub(crate) fn set_threads(&mut self, node: usize, threads: Vec<Pid>) {
        self.sockets.threads.insert(node, threads);
    }

    pub(crate) fn get(&mut self, inode: u64) -> Option<&mut Socket> {
        self.sockets.by_inode.get_mut(&inode)
    }

    /// Returns the open sockets of a node's host by their inodes, and a filter for the inodes of the kernel's list.
    ///
    /// The filter keeps the sockets that are not mapped: those of the machine, or with separate hosts those of the node.
    pub(super) fn seen_by(&self, node: usize) -> (BTreeMap<u64, &Socket>, impl Fn(u64) -> bool) {
        let (mut mapped, mut others) = (BTreeMap::new(), BTreeSet::new());
        let nodes = self.sockets.threads.iter();
        for (_, threads) in nodes.filter(|&(&owner, _)| self.addresses.hosts.share_ports(node, owner)) {
            for inode in threads.iter().flat_map(|&tid| socket_inodes(tid)) {
                if let Some(socket) = self.sockets.by_inode.get(&inode) {
                    mapped.insert(inode, socket);
                } else {
                    others.insert(inode);
                }
            }
        }
        let is_kept = move |inode| {
            if self.addresses.hosts.separation.has_hosts() {
                others.contains(&inode)
            } else {
                !self.sockets.by_inode.contains_key(&inode)
            }
        };
        (mapped, is_kept)
    }

    pub(crate) fn insert(&mut self, inode: u64, socket: Socket) {
        if self.sockets.by_inode.len() >= self.swept + SWEEP_AFTER.max(self.swept) {
            self.sweep();
        }
        self.is_used = true;
        self.sockets.by_inode.insert(inode, socket);
    }

    /// Removes a TCP socket that is only bound, with its address.
    pub(crate) fn release(&mut self, inode: u64) -> Option<Socket> {
        let socket = self.sockets.by_inode.remove(&inode)?;
        self.addresses.release(inode, socket.local.port());
        Some(socket)
    }

    /// Returns the address of a TCP socket, unless another socket listens there. Until then, sockets can share an address.
    pub(crate) fn check_listen(&mut self, inode: u64) -> Result<Binding, Error> {
        let address = self.get(inode).expect("the socket is bound").local;
        let own =
            self.addresses.find(Protocol::Tcp, address).find(|binding| binding.socket == inode).copied();
        let own = own.ok_or(Error::Errno(libc::EADDRINUSE))?;
        self.bind(own).map(|()| own)
    }

    /// Sets `SO_REUSEADDR` or `SO_REUSEPORT`, also for the address that the socket has.
    pub(crate) fn set_reuse(&mut self, inode: u64, name: i32, is_on: bool) {
        let Some(socket) = self.sockets.by_inode.get_mut(&inode) else { return };
        socket.options.insert((libc::SOL_SOCKET, name), is_on.into());

        match self.addresses.options_mut(inode, socket.protocol(), socket.local.port()) {
            Some(options) if name == libc::SO_REUSEADDR => options.reuses_address = is_on,
            Some(options) => options.reuses_port = is_on,
            None => {}
        }
    }

    pub(super) fn remove_node(&mut self, node: usize) {
        self.sockets.by_inode.retain(|_, socket| socket.node != node);
        self.sockets.threads.remove(&node);
    }

    fn sweep(&mut self) {
        let threads = self.sockets.threads.values().flatten();
        let open: BTreeSet<u64> = threads.flat_map(|&tid| socket_inodes(tid)).collect();
        self.sockets.by_inode.retain(|inode, _| open.contains(inode));
        self.swept = self.sockets.by_inode.len();
    }

    /// Returns an address with a free port in place of port 0.
    pub(crate) fn with_port(&mut self, address: SocketAddr) -> Result<SocketAddr, Error> {
        if address.port() != 0 {
            return Ok(address);
        }
        let port = self.choose_port().or_else(|| {
            self.sweep();
            self.choose_port()
        });
        let port = port.ok_or_else(|| {
            let ports = thousands(CHOSEN_PORTS.len());
            Error::Limit(format!(
                "the nodes have {ports} open sockets with ports that the test chose, the maximum"
            ))
        })?;
        Ok(SocketAddr::new(address.ip(), port))
    }

    fn choose_port(&mut self) -> Option<u16> {
        let used: BTreeSet<u16> = self.sockets.by_inode.values().map(|socket| socket.local.port()).collect();
        self.addresses.choose_port(|port| used.contains(&port))
    }

    pub(crate) fn bind(&mut self, binding: Binding) -> Result<(), Error> {
        let Binding { node, protocol, address, .. } = binding;
        let (failure, errno) = match self.addresses.bind(binding, |inode| self.sockets.contains(inode)) {
            Ok(()) => {
                self.incidents.note_bind(&binding);
                return Ok(());
            }
            Err(BindError::InUse(holder)) if holder == node => (BindFailure::OwnSocket, libc::EADDRINUSE),
            Err(BindError::InUse(holder)) => (BindFailure::OtherNode(holder), libc::EADDRINUSE),
            Err(BindError::NotLocal) => (BindFailure::NotLocal, libc::EADDRNOTAVAIL),
            Err(BindError::Full) => {
                let max = thousands(BINDINGS_MAX);
                return Err(Error::Limit(format!("the nodes have bound {max} addresses, the maximum")));
            }
        };
        self.incidents.note_failed_bind(Endpoint { node, address }, protocol, failure);
        Err(Error::Errno(errno))
    }

    /// Returns where a connection or a datagram of a node goes.
    pub(crate) fn route(&self, from: usize, protocol: Protocol, to: SocketAddr) -> Route {
        self.addresses.route(from, protocol, to, |inode| self.sockets.contains(inode))
    }

    /// Like [`route`](Self::route), for a call that connects or sends.
    ///
    /// Fails if a separate host sends to another machine or a name server. A resolver needs an error, or it waits.
    pub(crate) fn checked_route(
        &self,
        from: usize,
        protocol: Protocol,
        to: SocketAddr,
    ) -> Result<Route, Error> {
        let route = self.route(from, protocol, to);
        let is_refused = (is_lookup(to) || !to.ip().is_loopback()) && self.is_miss(from, protocol, to, route);
        if is_refused { Err(Error::Errno(libc::ENETUNREACH)) } else { Ok(route) }
    }

    /// Like [`checked_route`](Self::checked_route), for a call that sends. Notes a destination that no node has bound, or that
    /// is the localhost of another node.
    pub(crate) fn approach(
        &mut self,
        from: usize,
        protocol: Protocol,
        to: SocketAddr,
    ) -> Result<Route, Error> {
        let route = self.route(from, protocol, to);
        if let Route::Node(node) = route
            && !self.addresses.hosts.share_ports(from, node)
            && !is_in_network(to.ip())
        {
            self.incidents.note_crossing(from, protocol, Endpoint { node, address: to });
        }
        if !self.is_miss(from, protocol, to, route) {
            return Ok(route);
        }
        if !is_lookup(to) {
            self.incidents.note_miss(from, protocol, to);
        }
        self.checked_route(from, protocol, to)
    }

    fn is_miss(&self, from: usize, protocol: Protocol, to: SocketAddr, route: Route) -> bool {
        route != Route::Outside && !self.addresses.is_served(from, protocol, to)
    }

    /// The notes about addresses for the summary of the test.
    pub(super) fn notes(&self) -> Vec<String> {
        self.incidents.notes(&self.addresses)
    }

    /// Returns the address that the peer of a socket sees. A socket without a port gets one.
    pub(crate) fn source(&mut self, socket: Endpoint, to: IpAddr) -> Result<Endpoint, Error> {
        let address = self.addresses.hosts.source(socket, to).ok_or(Error::Errno(libc::EINVAL))?;
        Ok(Endpoint { address: self.with_port(address)?, ..socket })
    }

    /// The inode of the open listener at an address.
    pub(crate) fn listener(&self, at: Endpoint) -> Option<u64> {
        let bindings = self.addresses.find(Protocol::Tcp, at.address);
        let listeners = bindings.filter(|binding| binding.is_listening && binding.node == at.node);
        listeners.map(|binding| binding.socket).find(|&inode| self.sockets.contains(inode))
    }

    /// Notes that the client of a flow has connected to a listener.
    pub(super) fn queue(&mut self, listener: u64, flow: Flow, stream: SharedConnection) {
        if let Some(Socket { kind: Kind::Listener(queue), is_v6, options, .. }) = self.get(listener) {
            let accepted = Socket::new(flow.to, *is_v6, Kind::Stream(stream));
            queue.push_back(Socket { peer: Some(flow.from.address), options: options.clone(), ..accepted });
        }
    }

    /// The open socket that takes a datagram.
    pub(super) fn receiver(&mut self, Datagram { from, to, .. }: &Datagram) -> Option<&mut Socket> {
        let takes = |inode: &u64| {
            let socket = self.sockets.by_inode.get(inode).filter(|socket| socket.node == to.node);
            socket.is_some_and(|socket| {
                let own = Endpoint { node: to.node, address: socket.local };
                let source = self.addresses.hosts.source(own, from.address.ip());
                socket.peer.is_none_or(|peer| peer == from.address && source == Some(to.address))
            }) && self.sockets.contains(*inode)
        };
        let inode =
            self.addresses.find(Protocol::Udp, to.address).map(|binding| binding.socket).find(takes)?;
        self.get(inode)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::environment::settings::Separation;

    #[test]
    fn an_isolated_lookup_fails_unless_it_goes_to_the_address_of_a_node() {
        let mut table = Table::new(Hosts { nodes: 0..2, separation: Separation::Isolate });
        let mut approach = |to: &str| table.approach(0, Protocol::Udp, to.parse().unwrap());
        assert!(matches!(approach("127.0.0.1:53"), Err(Error::Errno(libc::ENETUNREACH))));
        assert!(matches!(approach("127.77.0.2:53"), Ok(Route::Node(1))));
    }
}
