//! The handshakes in which a listener has responded to a SYN. Its node sees nothing of them.

use std::collections::BTreeMap;

use crate::time::{Duration, Instant};
use crate::workbench::relay::Flow;
use crate::workbench::text::format::thousands;

/// Time for which a listener waits for the last segment of a handshake: that of the default `tcp_synack_retries`.
const LIFETIME: Duration = Duration::from_secs(63);

/// Maximum requests of a test. A further one replaces that of the oldest connection.
pub(super) const REQUESTS_MAX: usize = 1 << 16;

#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// For the flow of each client: the number of the listener, and the time at which it stops waiting.
    by_flow: BTreeMap<Flow, (u64, Instant)>,
    /// The newest flow whose request was replaced while its listener waited.
    replaced: Option<Flow>,
}

/// The request of a handshake may have been replaced at the limit, so the result of the handshake is not known.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the nodes have had {} unfinished TCP handshakes, the maximum", thousands(REQUESTS_MAX))]
pub(crate) struct Replaced;

impl Requests {
    pub(crate) fn insert(&mut self, now: Instant, flow: Flow, listener: u64) {
        self.by_flow.insert(flow, (listener, now + LIFETIME));
        if self.by_flow.len() > REQUESTS_MAX
            && let Some((oldest, (_, deadline))) = self.by_flow.pop_first()
            && now < deadline
        {
            self.replaced = self.replaced.max(Some(oldest));
        }
    }

    /// Ends a handshake. Returns its listener, if that still waits.
    pub(crate) fn take(&mut self, now: Instant, flow: Flow) -> Result<Option<u64>, Replaced> {
        match self.by_flow.remove(&flow) {
            Some((listener, deadline)) => Ok((now < deadline).then_some(listener)),
            None if Some(flow) <= self.replaced => Err(Replaced),
            None => Ok(None),
        }
    }

    pub(crate) fn remove_node(&mut self, node: usize) {
        self.by_flow.retain(|flow, _| flow.to.node != node);
    }
}
