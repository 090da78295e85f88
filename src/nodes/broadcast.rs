//! `broadcast`: a value that a client sends to one node reaches all nodes.

use super::gossip::{Gossip, HasGossip};
use crate::node::{Context, Handler, Request};
use crate::store::BadRecord;
use crate::wire::error::RpcError;

/// A node that forwards new values to the others.
///
/// With 25 nodes, a latency of 100 ms and 100 operations a second, half of them reads, the nodes exchange 1.9 messages per
/// operation. A value reaches all nodes after 0.3 s in the median and 0.4 s at most. `cargo test --test library workloads
/// -- --ignored --nocapture` prints these figures. One node is the hub, which sends new values to all others in batches.
/// Maelstrom's topology is ignored. Without the hub, nodes exchange missing values about every second.
///
/// A value can be any JSON. Values are equal if their JSON texts are equal. A value that was sent several times is returned
/// once.
#[derive(Debug, Default)]
pub struct Broadcast {
    gossip: Gossip,
}

impl Broadcast {
    /// All values as JSON, separated by commas, in the order of their arrival.
    #[inline]
    pub fn values(&self) -> &str {
        self.gossip.text()
    }
}

impl Handler for Broadcast {
    #[inline]
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.gossip.start(cx);
    }

    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        self.gossip.note_request();
        match request.kind() {
            "broadcast" => {
                self.gossip.add(request, "message", cx)?;
                cx.reply(request, "broadcast_ok").send()
            }
            "read" => cx.reply(request, "read_ok").exact_field("messages", &self.gossip.values()).send(),
            "topology" => cx.reply(request, "topology_ok").send(),
            _ => self.gossip.handle(request, cx),
        }
    }

    #[inline]
    fn on_shutdown(&mut self, cx: &mut Context<'_, Self>) {
        self.gossip.send_all(cx);
    }

    #[inline]
    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.gossip.recover(record)
    }

    #[inline]
    fn accepts_copied_data(&self) -> bool {
        true
    }
}

impl HasGossip for Broadcast {
    #[inline]
    fn gossip(&mut self) -> &mut Gossip {
        &mut self.gossip
    }
}
