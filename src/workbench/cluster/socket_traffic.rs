//! The TCP and UDP of nodes in transit.

use std::collections::BTreeSet;

use crate::time::Duration;
use crate::workbench::relay::streams::Streams;
use crate::workbench::relay::{Control, Datagram, Flow};

/// What the sockets of nodes have sent, and no socket has taken.
#[derive(Debug, Default)]
pub(super) struct SocketTraffic {
    pub(super) streams: Streams,
    /// Memory of the datagrams in transit.
    pub(super) datagram_bytes: usize,
    pub(super) arrived: Vec<Datagram>,
    pub(super) arrived_controls: Vec<(Flow, Control)>,
    /// The links for which a note says that their sender blocks.
    pub(super) blocked_links: BTreeSet<[usize; 2]>,
    /// The limit of the latency, during a quick set-up.
    pub(super) latency_max: Option<Duration>,
    /// Whether that limit has shortened a latency.
    pub(super) has_limited_latency: bool,
}
