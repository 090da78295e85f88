//! The table of quorum calls that wait for responses.

use super::tally::{QuorumKey, Tally};
use super::waiters::WaiterKey;
use crate::burst::BurstSlab;

/// The quorum calls of a node that were sent and have not ended. `C` is the type of a callback.
pub(super) struct Quorums<C> {
    pub(super) open: BurstSlab<OpenQuorum<C>>,
    /// Number of quorum calls that the node has started.
    started: u64,
}

pub(super) struct OpenQuorum<C> {
    pub(super) key: QuorumKey,
    pub(super) tally: Box<Tally>,
    pub(super) caller: Caller<C>,
}

/// The code that gets the result of a quorum call.
pub(super) enum Caller<C> {
    /// The node waits for such a call before it exits.
    Callback(C),
    Waiter(WaiterKey),
}

impl<C> Quorums<C> {
    pub(super) const fn new() -> Self {
        Self { open: BurstSlab::new(), started: 0 }
    }

    pub(super) fn next_key(&mut self) -> QuorumKey {
        let key = QuorumKey { index: self.open.vacant_key(), started: self.started };
        self.started += 1;
        key
    }

    pub(super) fn is_open(&self, key: QuorumKey) -> bool {
        self.open.get(key.index).is_some_and(|quorum| quorum.key == key)
    }
}
