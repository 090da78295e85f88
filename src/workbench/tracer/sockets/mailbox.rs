//! The datagrams that have arrived at a UDP socket.
//!
//! The kernel has only the first of them. So the tracer has the sender of each datagram that a node reads, and no buffer
//! of the machine decides which ones are dropped.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use super::error::Error;
use crate::workbench::relay::Datagram;

/// Maximum memory for the datagrams of a socket. It drops further ones, as in Linux.
const BYTES_MAX: usize = 4 << 20;

pub(crate) struct Mailbox {
    /// The real port of the socket.
    pub(crate) port: u16,
    /// The real address that `connect` has given to a socket of all addresses.
    pub(crate) ip: Option<IpAddr>,
    datagrams: VecDeque<Datagram>,
    bytes: usize,
    /// Whether the socket has sent to a program outside the test, which can respond.
    pub(crate) has_left_test: bool,
    /// Whether the socket is really connected to its peer, which is a program outside the test.
    pub(crate) is_connected_outside: bool,
}

impl Mailbox {
    pub(crate) const fn new(port: u16) -> Self {
        Self {
            port,
            ip: None,
            datagrams: VecDeque::new(),
            bytes: 0,
            has_left_test: false,
            is_connected_outside: false,
        }
    }

    pub(super) const fn has_room(&self, datagram: &Datagram) -> bool {
        self.bytes + datagram.size() <= BYTES_MAX
    }

    pub(super) fn push(&mut self, datagram: Datagram, post: &mut Post) -> Result<(), Error> {
        // The kernel would drop it.
        if self.is_connected_outside {
            return Ok(());
        }
        self.bytes += datagram.size();
        self.datagrams.push_back(datagram);
        if self.datagrams.len() == 1 { self.send_first(post) } else { Ok(()) }
    }

    /// The sender of the datagram that the kernel has.
    pub(crate) fn sender(&self) -> Option<SocketAddr> {
        self.datagrams.front().map(|datagram| datagram.from.address)
    }

    /// Passes the next datagram to the kernel, after the node has read one.
    pub(crate) fn pop(&mut self, post: &mut Post) -> Result<(), Error> {
        self.bytes -= self.datagrams.pop_front().map_or(0, |datagram| datagram.size());
        self.send_first(post)
    }

    fn send_first(&self, post: &mut Post) -> Result<(), Error> {
        let Some(Datagram { to, bytes, .. }) = self.datagrams.front() else { return Ok(()) };
        let ip = self.ip.unwrap_or_else(|| to.address.ip());
        post.socket(ip)?.send_to(bytes, (ip, self.port)).map(drop).map_err(Error::of_tracer)
    }
}

/// The tracer's UDP sockets for IPv4 and IPv6, from which all datagrams really come.
#[derive(Default)]
pub(crate) struct Post([Option<UdpSocket>; 2]);

impl Post {
    /// The address of the socket for the family of an address.
    pub(crate) fn address(&mut self, family: IpAddr) -> Result<SocketAddr, Error> {
        self.socket(family)?.local_addr().map_err(Error::of_tracer)
    }

    fn socket(&mut self, family: IpAddr) -> Result<&UdpSocket, Error> {
        let slot = &mut self.0[usize::from(family.is_ipv6())];
        let ip: IpAddr =
            if family.is_ipv6() { Ipv6Addr::LOCALHOST.into() } else { Ipv4Addr::LOCALHOST.into() };
        let socket = slot.take().map_or_else(|| UdpSocket::bind((ip, 0)), Ok).map_err(Error::of_tracer)?;
        Ok(slot.insert(socket))
    }
}
