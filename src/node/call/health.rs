//! Records the results of calls in the [link](crate::rpc::link) and the breaker of their peer.

use super::attempts::remote_error;
use crate::node::core::{Core, Peer};
use crate::rpc::breaker::{Breaker, Failure};
use crate::rpc::pending::PeerId;
use crate::time::{Duration, Instant};
use crate::wire::envelope::{Body, Envelope};
use crate::wire::error::ErrorCode;

impl Core {
    /// Records a message while any peer has timeouts.
    #[inline(never)]
    pub(in crate::node) fn record_message(&mut self, Envelope { src, body, .. }: &Envelope<'_>) {
        let Some(&peer) = self.writer.peers.get(&**src) else { return };
        if let Some(link) = self.peers[peer.index()].link.as_mut().filter(|link| link.awaits_message()) {
            link.record_message(has_refusal(body));
            self.peers_with_timeouts -= 1;
        }
    }

    /// Records that a call has waited without a response since its `start`. `timeouts` is 1 if an attempt has timed out.
    pub(in crate::node) fn record_waiting(&mut self, peer: PeerId, start: Instant, timeouts: u32) {
        let now = self.now;
        let link = self.link(peer);
        let is_first = !link.awaits_message();
        link.record_waiting(now, start, timeouts);
        self.peers_with_timeouts += u32::from(is_first);
    }

    /// Records that a call still waits for a peer, unless a message has arrived from it.
    pub(super) fn confirm_outage(&mut self, peer: PeerId, start: Instant) {
        if self.link(peer).awaits_message() {
            self.record_waiting(peer, start, 0);
        }
    }

    /// Records the time from an attempt to its response.
    #[inline(always)]
    pub(super) fn record_round_trip(&mut self, peer: PeerId, took: Duration, body: &Body<'_>) {
        self.writer.metrics.calls.record_round_trip(peer.index(), took);
        if self.peers[peer.index()].link.is_some() {
            self.record_response(peer, took, body);
        }
    }

    #[inline(never)]
    fn record_response(&mut self, peer: PeerId, took: Duration, body: &Body<'_>) {
        self.link(peer).record_round_trip(took);
        if body.kind != "error" {
            self.record_success(peer);
        }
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
