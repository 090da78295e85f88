//! Sends a node's changes to each other node until that node acknowledges them.

use std::cell::Cell;
use std::rc::Rc;

use crate::json::to_json::ToJson;
use crate::node::{Context, Handler, Task};
use crate::rpc::retry::Policy;
use crate::time::Duration;

/// How often a node sends new changes.
const INTERVAL: Duration = Duration::from_millis(50);

/// Sends changes again every 500 ms. A response to any attempt acknowledges them, so longer latencies do no harm.
const RETRIES: Policy = Policy::repeat(20, Duration::from_millis(500));

/// A handler with numbered changes. A node can receive a change several times, so changes must be idempotent.
pub(super) trait Feed: Handler {
    /// The type of the messages with changes, and the name of the field that has the changes.
    const KIND: &'static str;

    type Changes: ToJson + 'static;

    /// Returns the changes after a number that fit in a message, and the last change's number. `None` if no change is left.
    fn changes(&self, after: u64) -> Option<(Self::Changes, u64)>;

    /// Removes the changes up to a number, which all other nodes have acknowledged.
    fn forget(&mut self, last: u64);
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

    let (id, acknowledged) = (Rc::clone(&peer.id), Rc::clone(&peer.acknowledged));
    let task = cx.start_task(async move |node| {
        if node.call(&id, H::KIND).field(H::KIND, changes).policy(RETRIES).await.is_ok() {
            acknowledged.set(last);
        }
        Ok(())
    });
    peer.sending = task.ok();
}
