//! Sends a node's changes to each other node until that node acknowledges them.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::mem;
use std::rc::Rc;

use crate::json::to_json::ToJson;
use crate::node::{Context, Handler, Task};
use crate::rpc::retry::Policy;
use crate::time::Duration;
use crate::wire::error::RpcError;

/// How often a node sends new changes.
const INTERVAL: Duration = Duration::from_millis(50);

/// Sends changes again every 500 ms. A response to any attempt acknowledges them, so longer latencies do no harm.
const RETRIES: Policy = Policy::repeat(20, Duration::from_millis(500));

/// A handler with numbered changes. A node can receive a change several times, so changes must be idempotent.
pub(super) trait Feed: Handler {
    /// The type of the messages with changes, and the name of the field that has the changes.
    const KIND: &'static str;

    type Changes: ToJson + 'static;

    /// Returns changes after a number, and the last change's number. `None` if no change is left.
    fn changes(&self, after: u64) -> Option<(Self::Changes, u64)>;

    /// Divides changes that do not fit in one message. The receiver joins the parts in a [`Transfers`].
    fn divide(changes: Self::Changes) -> Vec<Self::Changes> {
        vec![changes]
    }

    /// Removes the changes up to a number, which all other nodes have acknowledged.
    fn forget(&mut self, last: u64);
}

/// The field `part` of a message: the random id of its transfer, the index of the part, and the number of parts.
pub(super) type Part = (u64, usize, usize);

/// The parts that a node has received, by their sender. They are not persisted: after a restart, a transfer begins again.
#[derive(Debug)]
pub(super) struct Transfers<T>(BTreeMap<Box<str>, Transfer<T>>);

#[derive(Debug)]
struct Transfer<T> {
    id: u64,
    /// Number of received parts.
    received: usize,
    changes: Vec<T>,
}

impl<T> Default for Transfers<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T> Transfers<T> {
    /// Adds a part. Returns the changes of all parts if it completes its transfer.
    ///
    /// # Errors
    /// Code 22 if an earlier part is missing.
    pub(super) fn add(
        &mut self,
        src: &str,
        (id, index, count): Part,
        changes: Vec<T>,
    ) -> Result<Option<Vec<T>>, RpcError> {
        if index == 0 && self.0.get(src).is_none_or(|transfer| transfer.id != id) {
            self.0.insert(src.into(), Transfer { id, received: 0, changes: Vec::new() });
        }
        let Some(transfer) =
            self.0.get_mut(src).filter(|transfer| transfer.id == id && index <= transfer.received)
        else {
            return Err(RpcError::precondition_failed(format!("part {index}: an earlier part is missing")));
        };
        if index < transfer.received {
            return Ok(None);
        }

        transfer.changes.extend(changes);
        transfer.received += 1;
        Ok((transfer.received == count).then(|| mem::take(&mut transfer.changes)))
    }
}

/// The progress of sending changes to another node.
#[derive(Debug)]
struct Peer {
    id: Rc<str>,
    /// The last change that the node has acknowledged.
    acknowledged: Rc<Cell<u64>>,
    /// The task that sends the latest message to the node.
    sending: Option<Task<()>>,
}

/// Starts to send changes. Call it in `on_init`.
pub(super) fn start<H: Feed>(cx: &mut Context<'_, H>) {
    let mut peers: Vec<_> =
        cx.peers().map(|id| Peer { id, acknowledged: Rc::default(), sending: None }).collect();
    if peers.is_empty() {
        return;
    }

    cx.every(INTERVAL, move |handler: &mut H, cx| {
        for peer in &mut peers {
            send_changes(handler, peer, cx);
        }
        let acknowledged_by_all = peers.iter().map(|peer| peer.acknowledged.get()).min();
        handler.forget(acknowledged_by_all.unwrap_or_default());
    });
}

/// Sends the changes that a node has not acknowledged, unless a message to it is pending.
fn send_changes<H: Feed>(handler: &H, peer: &mut Peer, cx: &mut Context<'_, H>) {
    if peer.sending.as_ref().is_some_and(|task| !task.is_finished()) {
        return;
    }
    let Some((changes, last)) = handler.changes(peer.acknowledged.get()) else { return };

    let parts = H::divide(changes);
    let count = parts.len();
    let transfer = (count > 1).then(|| cx.rng().u64(..));

    let (id, acknowledged) = (Rc::clone(&peer.id), Rc::clone(&peer.acknowledged));
    let task = cx.start_task(async move |node| {
        for (index, changes) in parts.into_iter().enumerate() {
            let mut call = node.call(&id, H::KIND).field(H::KIND, changes);
            if let Some(transfer) = transfer {
                call = call.field("part", (transfer, index, count));
            }
            if call.policy(RETRIES).await.is_err() {
                return Ok(());
            }
        }
        acknowledged.set(last);
        Ok(())
    });
    peer.sending = task.ok();
}
