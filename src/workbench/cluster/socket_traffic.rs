//! The TCP and UDP of nodes in transit.
#![cfg_attr(
    not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))),
    allow(dead_code, reason = "only the tracer sees the sockets of nodes")
)]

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
