//! The other nodes of the cluster, and messages to all of them.

use std::ops::Range;
use std::rc::Rc;

use serde_core::Serialize;

use super::cluster::Cluster;
use super::context::Context;
use super::core::Core;
use super::output::fields::{NewBody, builder};
use crate::wire::error::RpcError;
use crate::wire::out::OutBuffer;

/// The ids of all nodes but this one, in the order of `init`. Does not borrow the node, so a loop over the ids can send.
#[derive(Clone, Debug)]
pub struct Peers {
    names: Rc<[Rc<str>]>,
    remaining: Range<usize>,
}

impl Iterator for Peers {
    type Item = Rc<str>;

    fn next(&mut self) -> Option<Rc<str>> {
        self.remaining.next().map(|index| Rc::clone(&self.names[index]))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.remaining.size_hint()
    }
}

impl ExactSizeIterator for Peers {}

impl<H> Context<'_, H> {
    /// The ids of all nodes but this one.
    ///
    #[cfg_attr(feature = "serde", doc = "```")]
    #[cfg_attr(not(feature = "serde"), doc = "```ignore")]
    /// # #[derive(serde::Serialize)]
    /// # #[serde(rename_all = "snake_case")]
    /// # enum PeerMessage<'a> { Gossip { to: &'a str } }
    /// # let _ = messenger::handler_fn(|request, cx| {
    /// for peer in cx.peers() {
    ///     cx.message_with(&peer, &PeerMessage::Gossip { to: &peer })?;
    /// }
    /// # Ok(())
    /// # });
    /// ```
    pub fn peers(&self) -> Peers {
        let names = Rc::clone(&self.cluster().peers);
        Peers { remaining: 0..names.len(), names }
    }

    /// Starts a one-way message to all nodes but this one: add its fields, then send it.
    ///
    /// Alternative to [`broadcast_with`](Self::broadcast_with): choose it if you do not derive serde's traits, or for a
    /// `type` that is known only at run time.
    ///
    /// ```
    /// # let _ = messenger::handler_fn(|request, cx| {
    /// cx.broadcast("notify").field("value", request.required("value")?).send()?;
    /// cx.reply(request, "notify_ok").send()
    /// # });
    /// ```
    pub fn broadcast(&mut self, kind: &str) -> Broadcast<'_> {
        let body = NewBody::new(kind);
        Broadcast { core: self.core, out: self.out, body }
    }

    /// Sends a one-way message to all nodes but this one. `body` has to include the `type`.
    ///
    /// # Errors
    /// Code 13 for a body that cannot be sent.
    pub fn broadcast_with(&mut self, body: &(impl Serialize + ?Sized)) -> Result<(), RpcError> {
        let body = NewBody::of(body);
        Broadcast { core: self.core, out: self.out, body }.send()
    }
}

/// A message to all other nodes that is being built.
#[derive(Debug)]
#[must_use = "a message is sent by `send`"]
pub struct Broadcast<'m> {
    core: &'m mut Core,
    out: &'m mut OutBuffer,
    body: NewBody,
}

impl Broadcast<'_> {
    /// Sends the message to each node.
    ///
    /// # Errors
    /// Code 13 for a field that cannot be sent. The message is not sent then.
    pub fn send(self) -> Result<(), RpcError> {
        let Self { core: Core { cluster, writer, .. }, out, body } = self;
        // A node without peers also gets the error.
        if let Some(error) = body.refusal() {
            writer.log_refusal(error);
            return Err(error.clone());
        }

        for peer in cluster.iter().flat_map(Cluster::peers) {
            writer.start_call(out, peer.as_bytes(), body.header_kind());
            writer.append_body(out, &body)?;
            writer.end_one_way(out);
        }
        Ok(())
    }
}

builder! { ['m] Broadcast<'m>, body }
