//! The TCP and UDP of nodes in transit.

use std::collections::BTreeSet;

use crate::workbench::relay::Datagram;
use crate::workbench::relay::streams::Streams;

/// What the sockets of nodes have sent, and no socket has taken.
#[derive(Debug, Default)]
pub(super) struct SocketTraffic {
    pub(super) streams: Streams,
    /// Memory of the datagrams in transit.
    pub(super) datagram_bytes: usize,
    pub(super) arrived: Vec<Datagram>,
    /// The links for which a note says that their sender blocks.
    pub(super) blocked_links: BTreeSet<[usize; 2]>,
}
