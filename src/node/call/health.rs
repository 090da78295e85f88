//! Records the results of calls in the [link](crate::rpc::link) and the breaker of their peer.

use super::attempts::remote_error;
use crate::node::context::Context;
use crate::node::core::{Core, Peer};
use crate::rpc::breaker::{Breaker, Failure};
use crate::rpc::link::Link;
use crate::rpc::name::Scope;
use crate::rpc::pending::PeerId;
use crate::time::{Duration, Instant};
use crate::wire::envelope::{Body, Envelope};
use crate::wire::error::ErrorCode;

impl<H> Context<'_, H> {
    /// Records a message while any link [awaits one](Link::awaits_message).
    #[inline(never)]
    pub(in crate::node) fn record_message(&mut self, Envelope { src, body, .. }: &Envelope<'_>) {
        let core = &mut *self.core;
        let Some(&peer) = core.writer.peers.get(&**src) else { return };
        if !core.peers[peer.index()].link.as_ref().is_some_and(|link| link.awaits_message()) {
            return;
        }
        let releases = core.update_link(peer, |link, now| match body.in_reply_to {
            Some(_) => link.record_response(has_refusal(body), now),
            None => link.record_message(now),
        });
        if releases {
            // The response can end a held call, so the attempts leave after it is handled.
            self.wake_link(peer, self.core.now);
        }
    }
}

impl Core {
    /// Changes a link in a way that can make it [await a message](Link::awaits_message), or end that.
    pub(super) fn update_link<T>(&mut self, peer: PeerId, change: impl FnOnce(&mut Link, Instant) -> T) -> T {
        let now = self.now;
        let link = self.link(peer);
        let before = u32::from(link.awaits_message());
        let result = change(link, now);
        let after = u32::from(link.awaits_message());
        self.awaiting_links = self.awaiting_links + after - before;
        result
    }

    /// Records that a call has waited without a response since its `start`.
    pub(in crate::node) fn record_waiting(&mut self, peer: PeerId, start: Instant) {
        self.update_link(peer, |link, now| link.record_waiting(now, start));
    }

    /// Records the time from an attempt to its response. Returns `false` for the response "running".
    #[inline(always)]
    pub(super) fn record_round_trip(&mut self, peer: PeerId, took: Duration, body: &Body<'_>) -> bool {
        self.writer.metrics.calls.record_round_trip(peer.index(), took);
        self.peers[peer.index()].link.is_none() || self.record_response(peer, took, body)
    }

    #[inline(never)]
    fn record_response(&mut self, peer: PeerId, took: Duration, body: &Body<'_>) -> bool {
        self.link(peer).record_round_trip(took);
        if body.kind != "error" {
            self.record_success(peer);
        }
        Scope::of(body) != Some(Scope::Running)
    }

    /// Records a reply to no pending call as a success, if its request is recent.
    ///
    /// A quorum call cancels its call to the slowest peer, so that peer's probes have no other result.
    pub(super) fn record_unmatched(&mut self, Envelope { src, body, .. }: &Envelope<'_>) {
        let Some(&peer) = self.writer.peers.get(&**src) else { return };
        let first_recent = self.link(peer).id_after_failure;
        if body.replied_id().is_some_and(|id| id >= first_recent) && !has_refusal(body) {
            self.record_success(peer);
        }
    }

    fn record_success(&mut self, peer: PeerId) {
        if let Some(breaker) = breaker_of(&mut self.peers[peer.index()]) {
            breaker.succeeded();
        }
    }

    /// Records a failed call in the peer's breaker.
    pub(super) fn record_failure(&mut self, peer: PeerId, failure: Failure) {
        if let Some(breaker) = breaker_of(&mut self.peers[peer.index()]) {
            breaker.failed(self.now, failure, &mut self.rng);
            self.link(peer).id_after_failure = self.writer.next_call_id();
        }
    }

    /// Records a call that is cancelled after a failed attempt. A late reply to it still counts as a success.
    #[cold]
    pub(super) fn record_cancelled(&mut self, peer: PeerId) {
        if let Some(breaker) = breaker_of(&mut self.peers[peer.index()]).filter(|breaker| breaker.is_closed())
        {
            breaker.failed(self.now, Failure::Timeout, &mut self.rng);
        }
    }

    /// Records the error that ends a call in the peer's breaker. Only a refusal counts as a failure.
    pub(super) fn record_error(&mut self, peer: PeerId, code: ErrorCode) {
        if is_refusal(code) {
            self.record_failure(peer, Failure::Refusal);
        } else {
            self.record_success(peer);
        }
    }
}

fn breaker_of(peer: &mut Peer) -> Option<&mut Breaker> {
    peer.link.as_mut()?.breaker.as_mut()
}

/// Whether an error shows that the peer cannot handle requests.
fn is_refusal(code: ErrorCode) -> bool {
    code == ErrorCode::TEMPORARILY_UNAVAILABLE || !code.is_definite()
}

fn has_refusal(body: &Body<'_>) -> bool {
    body.kind == "error" && is_refusal(remote_error(body).code)
}
