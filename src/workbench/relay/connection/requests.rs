//! The handshakes in which a listener has responded to a SYN. Its node sees nothing of them.

use std::collections::BTreeMap;

use crate::time::{Duration, Instant};
use crate::workbench::relay::Flow;

/// Time for which a listener waits for the last segment of a handshake: that of the default `tcp_synack_retries`.
const LIFETIME: Duration = Duration::from_secs(63);

/// Maximum requests of a test. A further one replaces that of the oldest connection.
pub(super) const REQUESTS_MAX: usize = 1 << 16;

/// For the flow of each client: the number of the listener, and the time of its response.
#[derive(Debug, Default)]
pub(crate) struct Requests(BTreeMap<Flow, (u64, Instant)>);

impl Requests {
    pub(crate) fn insert(&mut self, now: Instant, flow: Flow, listener: u64) {
        self.0.insert(flow, (listener, now));
        if self.0.len() > REQUESTS_MAX {
            self.0.pop_first();
        }
    }

    /// Ends a handshake. Returns its listener, if that still waits.
    pub(crate) fn take(&mut self, now: Instant, flow: Flow) -> Option<u64> {
        self.0.remove(&flow).filter(|&(_, since)| now < since + LIFETIME).map(|(listener, _)| listener)
    }

    pub(crate) fn remove_node(&mut self, node: usize) {
        self.0.retain(|flow, _| flow.to.node != node);
    }
}
