//! Requests that are saved, and sent until their receiver acknowledges them.

use serde_core::Serialize;

use super::failed::FailedDelivery;
use super::outbox::{DeliveryKey, Unstarted};
use crate::json::text::MAX_DEPTH;
use crate::json::walk::is_deeper_than;
use crate::node::call::callbacks::Recipient;
use crate::node::call::guarded::Naming;
use crate::node::call::outcome::CallError;
use crate::node::context::Context;
use crate::node::guard::guard;
use crate::node::handler::Handler;
use crate::node::output::fields::type_among;
use crate::rpc::effects::Origin;
use crate::rpc::name::CallName;
use crate::rpc::pending::PeerId;
use crate::rpc::retry::Policy;
use crate::wire::envelope::OwnedBody;
use crate::wire::error::{ErrorCode, RpcError};

/// By default, a node skips a line of more than 64 MiB.
const FIELDS_MAX: usize = 60 << 20;

impl<H> Context<'_, H> {
    /// Saves a request to a node with the records of this turn, and sends it until that node acknowledges it.
    ///
    /// The request is sent again after a restart of this node, and takes effect [once](crate::node::Call::exactly_once).
    /// Requests can arrive in any order. The receiver's handler acknowledges one by any response that is no error, or by
    /// returning `Ok(())`. After error 11, the request is sent again. Any other error ends it, and goes to
    /// [`Handler::on_failed_delivery`].
    ///
    /// Call this method before you persist the change that the request belongs to, because it can fail. An error does not undo an
    /// earlier delivery. The receiver's handler should not wait, because a kill can then end the delivery with error 0.
    ///
    #[cfg_attr(feature = "serde", doc = "```")]
    #[cfg_attr(not(feature = "serde"), doc = "```ignore")]
    /// #[derive(serde::Serialize)]
    /// #[serde(rename_all = "snake_case")]
    /// enum PeerMessage {
    ///     Credit { amount: i64 },
    /// }
    ///
    /// # let _ = messenger::handler_fn(|request, cx| {
    /// cx.deliver_with("n2", &PeerMessage::Credit { amount: 5 })?;
    /// cx.persist_with(&-5)?;
    /// # Ok(())
    /// # });
    /// ```
    ///
    /// # Errors
    /// Nothing is saved or sent after an error. Code 1: there is no such node. Code 10: the peer is a service. Code 11:
    /// [`Config::max_deliveries`](crate::Config::max_deliveries) requests wait for this peer. Code 13: the body cannot be
    /// sent or exceeds 60 MiB, or the node has no [data folder](crate::store).
    pub fn deliver_with(&mut self, peer: &str, body: &(impl Serialize + ?Sized)) -> Result<(), RpcError> {
        let (id, members) = self.call_with(peer, body).into_line()?;
        self.deliver_line(peer, id, members)
    }

    /// Saves the unfinished line as a delivery. The fields of its body begin at `members`.
    fn deliver_line(&mut self, peer: &str, id: PeerId, members: usize) -> Result<(), RpcError> {
        let core = &mut *self.core;
        core.check_keeps_calls(id)?;
        core.check_log()?;
        let fields = &self.out.line()[members..];
        // The envelope and the body are two levels.
        if fields.len() > FIELDS_MAX || is_deeper_than(fields, MAX_DEPTH - 2) {
            let text = format!(
                "no node can read this body: expected at most 60 MiB and {MAX_DEPTH} levels of nesting"
            );
            return Err(RpcError::new(ErrorCode::CRASH, text));
        }
        let limit = core.config.max_deliveries;
        if core.outbox.len(peer) >= limit {
            let text = format!("{limit} deliveries wait for {peer:?}, which is the maximum");
            return Err(RpcError::temporarily_unavailable(text).inherited());
        }

        core.journal.is_used = true;
        core.writer.effects.add();
        let start = core.start();
        if let Some(name) = core.outbox.add(peer, start, fields) {
            self.start_delivery(peer, id, name, members);
        }
        Ok(())
    }

    /// Starts the calls for the deliveries of an earlier start, or for those that have waited for them.
    #[cold]
    pub(in crate::node) fn resume_deliveries(&mut self) {
        for Unstarted { peer, name, fields } in self.core.outbox.take_unstarted() {
            let Some(&id) = self.core.writer.peers.get(&peer) else {
                log::warn!("a delivery to {peer:?} stays in the log: this cluster has no such node");
                continue;
            };
            let members = self.core.writer.start_with_members(self.out, &peer, &type_among(&fields), &fields);
            self.start_delivery(&peer, id, name, members);
        }
    }

    /// Sends the unfinished line. The call runs for no request, because a refusal does not undo the records beside it.
    fn start_delivery(&mut self, peer: &str, id: PeerId, name: CallName, members: usize) {
        let recipient = Recipient::Delivery(self.core.outbox.start(peer, name));
        let origin = std::mem::replace(&mut self.core.writer.effects.current, Origin::NONE);
        let policy = Policy::until_acknowledged();
        self.send_guarded(id, &policy, members, Some(recipient), false, Naming::Delivery(name));
        self.core.writer.effects.current = origin;
    }
}

impl<H: Handler> Context<'_, H> {
    /// Removes a delivery whose call has ended, and passes an error to the handler.
    #[inline(never)]
    pub(in crate::node) fn end_delivery(
        &mut self,
        handler: &mut H,
        key: DeliveryKey,
        error: Option<CallError>,
    ) {
        let (peer, fields) = self.core.outbox.end(key);
        // The end of the turn starts the next batch.
        self.core.has_run_handler |= self.core.outbox.has_unstarted;
        let Some(error) = error else { return };
        let request = OwnedBody::of_fields(&fields);
        let failed = FailedDelivery { peer: &peer, request: request.body(), error };
        let _ = guard(self, |cx| handler.on_failed_delivery(failed, cx));
    }
}
