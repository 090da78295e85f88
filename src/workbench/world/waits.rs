//! What the driver has seen of the waits, connections and files of nodes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;

use crate::time::{Duration, Instant};
use crate::workbench::cluster::Failure;

/// See the [module](self).
#[derive(Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Waits {
    /// Whether the nodes take real time to react.
    pub(crate) is_real_time: bool,
    /// Whether this process has run another test in real time meanwhile.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) ran_beside_others: bool,
    /// For each unresponsive node, what its threads do at the end of the test.
    pub(crate) threads: BTreeMap<usize, String>,
    /// For each node, the virtual time in which a thread has polled or computed without a wait.
    pub(crate) busy: BTreeMap<usize, Duration>,
    /// The latest wait that depends on real time.
    pub(crate) real_time: Option<RealTimeWait>,
    /// Whether a node has connected to a socket of another node.
    pub(crate) has_connected_nodes: bool,
    /// Whether a node in real time had a UDP socket that takes the datagrams of any sender.
    pub(crate) has_udp_socket: bool,
    /// Whether a connection to the port of a node has ended in real time. The system does not show who opened it.
    pub(crate) has_short_connections: bool,
    /// Whether several nodes in real time had TCP or UDP sockets.
    pub(crate) has_ip_sockets: bool,
    /// Whether several nodes in real time had Unix sockets with an address.
    pub(crate) has_unix_servers: bool,
    /// The ports of the nodes' connections that had ended at the first look in real time.
    #[allow(dead_code, reason = "only Linux shows the sockets")]
    pub(crate) closed_connections: Option<BTreeSet<[u16; 2]>>,
    pub(crate) shared_file: Option<SharedFile>,
    /// Whether a node in real time had a connection to a program outside the test.
    pub(crate) has_outside_connection: bool,
    /// The first node that has read a file outside its data folder which it wrote before a power loss, and that file.
    pub(crate) stray_state: Option<(usize, PathBuf)>,
    /// The first node that has synced a file outside its data folder during a disk error, and that file.
    pub(crate) stray_sync: Option<(usize, PathBuf)>,
    /// Whether a node has used TCP or UDP in virtual time.
    pub(crate) uses_sockets: bool,
    /// The nodes that were seen with TCP or UDP sockets while their response to `init` was late.
    pub(crate) starting_servers: BTreeSet<usize>,
    /// Whether a node has changed a file outside its data folder, or has used a socket with an address.
    pub(crate) reaches_machine: bool,
    /// The addresses and protocols of the programs outside the test that nodes have reached.
    pub(crate) outside_peers: Vec<String>,
    /// The names of the files that nodes change, and have read with contents from before the test.
    pub(crate) read_leftovers: Option<String>,
    /// The note that localhost has led to another node.
    pub(crate) crossing: Option<String>,
    /// What nodes have changed outside their data folders under a name with a process id.
    pub(crate) files_named_by_ids: BTreeSet<PathBuf>,
    /// A flood of messages that has not ended the test: it was found after the test, or the test was interrupted.
    pub(crate) flood: Option<Failure>,
    /// The latest stalls of a test in real time, in the order of their ends.
    pub(crate) stalls: VecDeque<Stall>,
}

impl Waits {
    /// Returns the longest stall between two times.
    pub(crate) fn stall_during(&self, from: Instant, to: Instant) -> Option<Stall> {
        /// Time for which a stall can last longer than its record, or leave work behind.
        const MARGIN: Duration = Duration::from_secs(1);

        let stalls = self.stalls.iter().filter(|stall| stall.from <= to && from <= stall.to + MARGIN);
        stalls.max_by_key(|stall| stall.to - stall.from).copied()
    }
}

/// A file that one node has written during a partition, and that another one has read.
#[derive(Debug)]
pub(crate) struct SharedFile {
    pub(crate) reader: usize,
    pub(crate) writer: usize,
    pub(crate) path: PathBuf,
}

/// Seconds in which the machine did not run a node, or the workbench. No fault of the test is their cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stall {
    /// `None` for the workbench.
    pub(crate) node: Option<usize>,
    pub(crate) from: Instant,
    pub(crate) to: Instant,
}

/// A wait that ends in real time. Virtual time passes meanwhile, so the timeouts of all nodes and clients can expire.
#[derive(Debug)]
pub(crate) struct RealTimeWait {
    pub(crate) node: usize,
    pub(crate) cause: RealTimeCause,
    /// The latest time at which the node was seen to wait.
    pub(crate) until: Instant,
}

/// The sign that a wait ends in real time. Each text names what the thread waits for, and the call.
#[derive(Debug)]
pub(crate) enum RealTimeCause {
    /// The peer of a socket is no process of the test.
    Peer(String),
    /// The call succeeded after the test, although no virtual time had passed.
    Ended(String),
    /// A simulated node has a [`Remote`](crate::Remote), so it can wait for another thread.
    Remote,
}
