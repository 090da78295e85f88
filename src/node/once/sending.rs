//! Sends the attempts of deliveries, and handles their responses and timeouts.

use std::cell::Cell;

use log::Level;

use super::failed::FailedDelivery;
use super::journal::Change;
use super::outbox::{error_record, save};
use super::queue::{Delivery, Key, Queue, Step};
use crate::json::text::excerpt;
use crate::node::call::attempts::remote_error;
use crate::node::call::outcome::CallError;
use crate::node::context::Context;
use crate::node::core::{Core, Peer};
use crate::node::guard::guard;
use crate::node::handler::Handler;
use crate::node::output::fields::type_among;
use crate::rpc::effects::Origin;
use crate::rpc::link::{Probe, Timeouts};
use crate::rpc::name::Scope;
use crate::rpc::pending::PeerId;
use crate::rpc::retry::Policy;
use crate::telemetry::log_failure;
use crate::time::Duration;
use crate::wire::envelope::{Envelope, OwnedBody};
use crate::wire::error::{ErrorCode, RpcError};

/// Minimum time between two lines of the log about the unreadable deliveries of a peer.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

impl<H> Context<'_, H> {
    /// Sends the deliveries to a peer that its link allows, and sets the link's timer for the others.
    pub(in crate::node) fn send_deliveries(&mut self, peer: PeerId) {
        let Core { outbox, peers, writer, now, .. } = &mut *self.core;
        let Peer { id, link: Some(link), .. } = &mut peers[peer.index()] else { return };
        let Some(queue) = outbox.queues.get_mut(&**id).filter(|queue| !queue.waiting.is_empty()) else {
            return;
        };
        let (now, messages) = (*now, writer.counters.sent);

        let mut send = |queue: &mut Queue, key: Key| {
            let (name, fields) = queue.start_attempt(key, writer.next_call_id(), now);
            writer.start_with_members(self.out, id, &type_among(fields), fields);
            name.write_field(self.out.line());
            writer.end_not_inlined(self.out, b"");
            *if name.is_further { &mut writer.counters.retries } else { &mut writer.counters.calls } += 1;
        };
        let next = if link.is_down(now) {
            if link.passes(Probe::Delivery, now) {
                // A waiting handler of version 0.3.0 does not respond, and can need a later delivery.
                for key in [queue.take_due(now), queue.take_unsent()].into_iter().flatten() {
                    send(queue, key);
                }
            }
            link.next_probe(Probe::Delivery)
        } else {
            while link.window.has_room(queue.load)
                && let Some(key) = queue.take_next(now)
            {
                send(queue, key);
            }
            queue.next_due().filter(|_| link.window.has_room(queue.load))
        };

        let next = next.into_iter().chain(queue.timeout(link)).min();
        if writer.counters.sent > messages {
            // The name of an attempt lets the receiver drop its acknowledgements.
            outbox.commit_acknowledged();
        }
        if let Some(due) = next {
            self.wake_link(peer, due);
        }
    }
}

impl<H: Handler> Context<'_, H> {
    /// Offers the kept deliveries to the handler, and sends the others of earlier starts.
    #[cold]
    pub(in crate::node) fn resume_deliveries(&mut self, handler: &mut H) {
        for peer in self.core.outbox.queues.keys().cloned().collect::<Vec<_>>() {
            for key in self.core.outbox.queue(&peer).kept.keys().copied().collect::<Vec<_>>() {
                let (fields, error) = self.core.outbox.queue(&peer).kept.remove(&key).expect("it was listed");
                self.offer(handler, &peer, key, fields, error);
            }
            match self.core.writer.peers.get(&peer) {
                Some(&id) => {
                    self.core.link(id);
                    self.send_deliveries(id);
                }
                None if self.core.outbox.queue(&peer).waiting.is_empty() => {}
                None => {
                    log::warn!("the deliveries to {peer:?} stay in the log: this cluster has no such node");
                }
            }
        }
    }

    /// Handles a response to no pending call. Returns `None` unless it belongs to a delivery.
    pub(in crate::node) fn handle_delivery_reply(
        &mut self,
        handler: &mut H,
        reply: &Envelope<'_>,
    ) -> Option<()> {
        let (core, body, msg_id) = (&mut *self.core, &reply.body, reply.body.replied_id()?);
        let queue = core.outbox.queues.get_mut(&*reply.src)?;
        let (peer, load) = (*core.writer.peers.get(&*reply.src)?, queue.load);
        let attempt = queue.take_attempt(msg_id, core.now)?;

        let took = core.now - attempt.sent;
        core.writer.metrics.calls.record_round_trip(peer.index(), took);
        let link = core.peers[peer.index()].link.as_mut().expect("it has sent the attempt");
        let (scope, error) = (Scope::of(body), (body.kind == "error").then(|| remote_error(body)));
        let step = step_after(error.as_ref().map(|error| error.code), scope);
        if step.is_some_and(Step::is_at_receiver) || queue.measures_link(msg_id, attempt) {
            link.record_round_trip(took);
            link.window.record_response(attempt.cost, took, load);
        }

        if let Some(error) = &error {
            core.writer.metrics.calls.failures(peer.index()).errors += 1;
            let delivery = queue.waiting.get_mut(&attempt.key).expect("it has an attempt");
            delivery.unrefused = delivery.unrefused.saturating_sub(error.code.is_definite().into());
        }
        if let Some(step) = step {
            queue.pause(msg_id, attempt, step, core.now, link);
            if let Some(error) = error.filter(|_| step == Step::Unstarted) {
                core.warn_of_unreadable(&reply.src, attempt.key, &error);
            }
        } else {
            let delivery = queue.end(attempt.key, core.now, link);
            self.end_delivery(handler, &reply.src, attempt.key, delivery, error, scope);
        }
        self.send_deliveries(peer);
        Some(())
    }

    fn end_delivery(
        &mut self,
        handler: &mut H,
        peer: &str,
        key: Key,
        delivery: Delivery,
        error: Option<RpcError>,
        scope: Option<Scope>,
    ) {
        let outbox = &mut self.core.outbox;
        let (name, attempts) = (outbox.queue(peer).name(key), delivery.attempts);
        let error = error.map(|error| {
            if error.code.is_definite() && scope != Some(Scope::All) && delivery.unrefused > 0 {
                CallError::Indeterminate { error, attempts }
            } else {
                CallError::Remote { error, attempts }
            }
        });
        if let Some(receipt) = delivery.receipt {
            self.core.has_run_handler = true;
            receipt.send(error.clone().map_or(Ok(()), Err));
        }

        let Some(error) = error else {
            let records =
                if scope == Some(Scope::All) { &mut outbox.acknowledged } else { &mut outbox.changes };
            return save(Change::Delivered, peer, name, &[], records);
        };
        save(Change::Kept, peer, name, &error_record(&error), &mut outbox.changes);
        self.offer(handler, peer, key, delivery.fields, error);
    }

    /// Passes a failed delivery to the handler. It leaves the log, unless the handler keeps it.
    fn offer(&mut self, handler: &mut H, peer: &str, key: Key, fields: Box<[u8]>, error: CallError) {
        let (request, is_kept) = (OwnedBody::of_fields(&fields), Cell::new(false));
        let failed =
            FailedDelivery { peer, request: request.body(), error: error.clone(), is_kept: &is_kept };
        self.core.writer.effects.current = Origin::NONE;
        let _ = guard(self, |cx| handler.on_failed_delivery(failed, cx));

        let outbox = &mut self.core.outbox;
        if is_kept.get() {
            outbox.queue(peer).kept.insert(key, (fields, error));
        } else {
            save(Change::Delivered, peer, outbox.queue(peer).name(key), &[], &mut outbox.changes);
        }
    }
}

impl Core {
    /// Handles the timeouts of the deliveries to a peer.
    pub(in crate::node) fn expire_deliveries(&mut self, peer: PeerId) -> Option<Timeouts> {
        let Peer { id, link, .. } = &mut self.peers[peer.index()];
        let timeouts = self.outbox.queues.get_mut(&**id)?.expire(self.now, link.as_ref()?)?;
        self.writer.metrics.calls.failures(peer.index()).timeouts += timeouts.count;
        Some(timeouts)
    }

    fn warn_of_unreadable(&mut self, peer: &str, key: Key, error: &RpcError) {
        let queue = self.outbox.queue(peer);
        if self.now >= queue.next_warning {
            queue.next_warning = self.now + WARNING_INTERVAL;
            let kind = type_among(&queue.waiting[&key].fields);
            let text = format!("{peer:?} cannot read a delivery of {:?}: {error}", excerpt(&kind));
            log_failure(
                Level::Warn,
                format_args!(
                    "{text}; it is tried again, and the later ones wait for it; this is logged once a minute"
                ),
            );
        }
    }
}

/// Returns how a delivery goes on after a response with this code and scope, or `None` if it ends.
fn step_after(code: Option<ErrorCode>, scope: Option<Scope>) -> Option<Step> {
    match code {
        None if scope == Some(Scope::Held) => Some(Step::Held),
        None => (scope == Some(Scope::Running)).then_some(Step::Running),
        Some(code) if code.is_unreadable() => Some(Step::Unstarted),
        Some(code) => {
            Scope::allows_retry(scope, code, &Policy::until_acknowledged()).then_some(Step::Refused)
        }
    }
}
