//! `g-set`: a set that only grows.

use super::gossip::{Gossip, HasGossip};
use crate::node::{Context, Handler, Request};
use crate::store::BadRecord;
use crate::wire::error::RpcError;

/// A node with a copy of the set. It works like [`Broadcast`](super::broadcast::Broadcast), but its messages have other names.
#[derive(Debug, Default)]
pub struct GSet {
    gossip: Gossip,
}

impl Handler for GSet {
    #[inline]
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.gossip.start(cx);
    }

    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        self.gossip.note_request();
        match request.kind() {
            "add" => {
                self.gossip.add(request, "element", cx)?;
                cx.reply(request, "add_ok").send()
            }
            "read" => cx.reply(request, "read_ok").exact_field("value", &self.gossip.values()).send(),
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

impl HasGossip for GSet {
    #[inline]
    fn gossip(&mut self) -> &mut Gossip {
        &mut self.gossip
    }
}
