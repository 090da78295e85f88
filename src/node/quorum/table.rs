//! The table of quorum calls that wait for responses.

use super::tally::{QuorumKey, Tally};
use crate::burst::Slots;
use crate::node::executor::waiters::WaiterKey;

/// The quorum calls of a node that were sent and have not ended. `C` is the type of a callback.
pub(in crate::node) struct Quorums<C> {
    pub(in crate::node) open: Slots<Option<OpenQuorum<C>>>,
    /// Number of quorum calls that the node has started.
    started: u64,
    /// The waiter of the quorum call that has started last.
    pub(in crate::node) newest_waiter: Option<WaiterKey>,
}

pub(in crate::node) struct OpenQuorum<C> {
    pub(in crate::node) key: QuorumKey,
    pub(in crate::node) tally: Box<Tally>,
    pub(in crate::node) caller: Caller<C>,
}

/// The code that gets the result of a quorum call.
pub(in crate::node) enum Caller<C> {
    /// The node waits for such a call before it exits.
    Callback(C),
    Waiter(WaiterKey),
}

impl<C> Caller<C> {
    /// The waiter of a quorum call that is awaited.
    pub(in crate::node) const fn waiter(&self) -> Option<WaiterKey> {
        match *self {
            Self::Waiter(waiter) => Some(waiter),
            Self::Callback(_) => None,
        }
    }
}

impl<C> Quorums<C> {
    pub(in crate::node) const fn new() -> Self {
        Self { open: Slots::new(), started: 0, newest_waiter: None }
    }

    /// Returns the key of a new quorum call. The caller fills its slot.
    pub(in crate::node) fn next_key(&mut self) -> QuorumKey {
        let key = QuorumKey { index: self.open.take(|_| None), started: self.started };
        self.started += 1;
        key
    }

    pub(in crate::node) fn is_open(&mut self, key: QuorumKey) -> bool {
        matches!(self.open.get_mut(key.index), Some(Some(quorum)) if quorum.key == key)
    }
}
