//! TCP and UDP between nodes, as data: the addresses of a test, the state of connections, and the bytes in transit.
//!
//! Nothing here makes a system call. The tracer takes bytes from the sockets of nodes and passes them to others, and the
//! cluster applies its network and faults to them.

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
pub(crate) enum Parcel {
    Segment(Flow, Segment),
    Control(Flow, Control),
    Datagram(Datagram),
}

impl Parcel {
    /// The sender and the receiver.
    pub(crate) const fn endpoints(&self) -> [Endpoint; 2] {
        match *self {
            Self::Segment(flow, _) | Self::Control(flow, _) => [flow.from, flow.to],
            Self::Datagram(Datagram { from, to, .. }) => [from, to],
        }
    }
}
