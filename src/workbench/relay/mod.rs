//! TCP and UDP between nodes, as data: the addresses of a test, the state of connections, and the bytes in transit.
//!
//! Nothing here makes a system call. The tracer takes bytes from the sockets of nodes and passes them to others, and the
//! cluster applies its network and faults to them.
//!
//! # Addresses
//!
//! The addresses of nodes count up from `127.77.0.1`: n255 has `127.77.1.0`. With `--hosts` or `--isolate`:
//!
//! - A node binds its own address, a loopback address outside `127.77.0.0/16`, `0.0.0.0` or `::`, with any port.
//! - The address of a node leads to that node. Other loopback addresses normally lead to the sender.
//! - With `--isolate`, such an address leads to another node that has bound the port, if the nodes use different ports: the sender has not
//!   bound that port, but has bound one below 61000 that the other node lacks. If the sender binds the port later, the
//!   verdict is unknown.
//! - A socket without an address of its own sends from the node's address. If its destination is `127.0.0.1` or `::1`, that
//!   is also its source.
//! - All other addresses fail with `ENETUNREACH`. So does traffic to an unbound port 53 outside `127.77.0.0/16`.
//!
//! Without these flags:
//!
//! - A node binds any loopback address, `0.0.0.0` or `::`, with a port that no other node has there.
//! - A loopback address leads to the node that has bound it, and nowhere if a node has bound the port at another address.
//!   Otherwise it leads to the machine, unless it is in `127.77.0.0/16`. If a node later binds the port of such an outside
//!   peer, at any loopback address, the verdict is unknown and a search ends.
//! - A socket without an address of its own sends from `127.0.0.1` or `::1`.
//! - A `connect` to another machine ends the test, but one to port 53 fails with `ENETUNREACH`. Datagrams and Fast Open leave
//!   the test.
//!
//! Notes about failed binds name the node that has the port, and conflicts between nodes come first. A refused connection or
//! dropped datagram gets a note only if no node binds its address later, and never for port 53.
//!
//! # Handshakes and timers
//!
//! - `connect` takes a round trip, also for a refusal, and the server can accept one latency later. A nonblocking one returns
//!   `EINPROGRESS`. The socket becomes writable at the end of the handshake, and has `POLLERR` and `SO_ERROR` after a
//!   failure. Within a node, a handshake takes no time and no timer expires.
//! - A SYN is sent again after 1, 3, 7, 15, 31 and 63 s. A listener waits 63 s for the last step of a handshake.
//!   `SO_SNDTIMEO` ends the wait of a blocking `connect`, but not the handshake.
//! - `TCP_USER_TIMEOUT` also limits the wait for a peer that reads nothing.
//! - Bytes that a fault has held are dropped after a timeout, a `close` with a reset, or a power loss of their sender. A
//!   closed socket has no timers, so its last bytes outlast each partition.
//! - Acknowledgements of data and keepalive probes are no messages in the journal. A timeout is a note.

pub(crate) mod addresses;
pub(crate) mod body;
pub(crate) mod connection;
pub(crate) mod hosts;
pub(crate) mod incidents;
pub(crate) mod streams;

use std::net::SocketAddr;

/// A node, and the address of one of its sockets as the nodes see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Endpoint {
    pub(crate) node: usize,
    pub(crate) address: SocketAddr,
}

/// One direction of a TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Flow {
    /// The connections of a test are numbered in the order of their beginnings.
    pub(crate) connection: u64,
    pub(crate) from: Endpoint,
    pub(crate) to: Endpoint,
}

impl Flow {
    pub(crate) const fn reversed(self) -> Self {
        Self { from: self.to, to: self.from, ..self }
    }
}

/// A part of a [`Flow`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Segment {
    /// The first segment of a client: its acknowledgement that ends the handshake.
    Open,
    /// A chunk: bytes that the sender wrote in one turn.
    Data(Vec<u8>),
    /// The sender writes no more, but may still read.
    Close,
    /// Both directions have ended, and bytes may be lost.
    Reset,
}

impl Segment {
    fn bytes(&self) -> &[u8] {
        match self {
            Self::Data(bytes) => bytes,
            Self::Open | Self::Close | Self::Reset => &[],
        }
    }
}

/// A segment that is sent once, outside the order of its [`Flow`]. A partition or a loss drops it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Control {
    /// A client's SYN.
    Request,
    /// The SYN with which a listener responds.
    Acceptance,
    /// The reset with which a host responds if nothing listens.
    Refusal,
    /// The reset of a socket whose keepalives have expired.
    Abort,
}

#[derive(Clone, Debug)]
pub(crate) struct Datagram {
    pub(crate) from: Endpoint,
    pub(crate) to: Endpoint,
    pub(crate) bytes: Vec<u8>,
}

impl Datagram {
    /// Approximate memory in bytes.
    pub(crate) const fn size(&self) -> usize {
        self.bytes.len() + size_of::<Self>()
    }
}

/// What a node has sent to another node.
#[derive(Debug)]
pub(crate) enum SocketMessage {
    Segment(Flow, Segment),
    Control(Flow, Control),
    Datagram(Datagram),
}

impl SocketMessage {
    /// The sender and the receiver.
    pub(crate) const fn endpoints(&self) -> [Endpoint; 2] {
        match *self {
            Self::Segment(flow, _) | Self::Control(flow, _) => [flow.from, flow.to],
            Self::Datagram(Datagram { from, to, .. }) => [from, to],
        }
    }
}
