//! The start of a call that has a name, or whose peer has a [`Link`]. A plain call needs none of these steps.

use std::hash::{BuildHasher as _, RandomState};

use super::callbacks::Recipient;
use crate::node::context::Context;
use crate::node::core::Core;
use crate::rpc::link::{Link, Probe};
use crate::rpc::name::{CallName, Series};
use crate::rpc::pending::{CallKey, PeerId};
use crate::rpc::retry::Policy;
use crate::time::Duration;
use crate::wire::error::{ErrorCode, RpcError};

/// The calls to unresponsive peers leave one of this many places in the table of pending calls.
const RESERVE: usize = 10;

impl<H> Context<'_, H> {
    /// Like [`start_call`](Self::start_call), with all its checks.
    #[inline(never)]
    pub(super) fn start_guarded_call(
        &mut self,
        peer: PeerId,
        policy: Option<&Policy>,
        members: usize,
        callback: Option<Recipient>,
        is_foreground: bool,
        is_once: bool,
    ) -> Result<CallKey, RpcError> {
        let policy = match policy {
            Some(policy) => policy,
            None if is_once => &Policy::within(self.core.config.answer_within),
            None => &Policy::DEFAULT,
        };
        if is_once {
            self.core.check_keeps_calls(peer)?;
        }
        self.check_admission(peer, policy, callback)?;

        let core = &*self.core;
        let is_node = !(core.peers[peer.index()].is_service || core.writer.is_of_kv);
        let has_name = is_once || (core.config.dedup.is_some() && policy.attempts > 1 && is_node);
        Ok(self.send_guarded(peer, policy, members, callback, is_foreground, has_name))
    }

    /// Returns error 11 if a limit or the breaker refuses a new call.
    fn check_admission(
        &mut self,
        peer: PeerId,
        policy: &Policy,
        callback: Option<Recipient>,
    ) -> Result<(), RpcError> {
        let (now, limit, room) =
            (self.core.now, self.core.config.max_pending, self.continuations.calls.room());
        if room == 0 {
            let text = format!("{limit} calls are pending, which is the maximum");
            return Err(RpcError::temporarily_unavailable(text));
        }

        let is_extra = self.continuations.tasks.shared.exceeds_maximum() && self.is_of_extra_task(callback);
        if is_extra {
            self.count_stalled_tasks();
        }
        let Some(link) = &self.core.peers[peer.index()].link else { return Ok(()) };
        let reason = if link.is_down(now) && (room < limit / RESERVE || is_extra) {
            "too many calls wait for it"
        } else if !policy.follows_peer && !self.core.link(peer).allows_call(now) {
            "its circuit breaker is open"
        } else {
            return Ok(());
        };
        let name = self.core.peers[peer.index()].name.as_str();
        Err(RpcError::temporarily_unavailable(format!("{name:?} is unresponsive: {reason}")))
    }

    /// Adds a call that was admitted. Sends its first attempt, unless that has to wait for the peer.
    #[inline(always)]
    fn send_guarded(
        &mut self,
        peer: PeerId,
        policy: &Policy,
        members: usize,
        callback: Option<Recipient>,
        is_foreground: bool,
        has_name: bool,
    ) -> CallKey {
        let core = &mut *self.core;
        let now = core.now;
        let is_held =
            policy.follows_peer && policy.attempts > 1 && !core.link(peer).passes(Probe::First, now);
        let waits = match &core.peers[peer.index()].link {
            _ if is_held => Duration::ZERO,
            Some(link) => link.timeout(policy, 0, &mut core.rng),
            None => policy.wait.timeout(0, &mut core.rng),
        };
        let name = has_name.then(|| CallName {
            series: Series { start: core.start(), is_delivery: false },
            number: self.continuations.calls.open_calls(peer).open_next(),
        });

        let (key, call, core, out) = self.add_call(peer, waits.min(policy.deadline), callback, is_foreground);
        if policy.attempts > 1 || name.is_some() {
            core.prepare_retries(call, policy, &out.line()[members..]);
        }
        if let Some(name) = name {
            call.set_name(name);
        }
        if is_held {
            call.retries().expect("the policy allows retries").skip_first();
            core.writer.skip_msg_id();
            self.hold_attempt(key, Probe::First, now + policy.deadline);
            return key;
        }
        if let Some(name) = name {
            self.continuations.calls.open_calls(peer).name(name, 0).write_field(self.out.line());
        }
        self.core.writer.end_not_inlined(self.out, b"");
        key
    }
}

impl Core {
    /// Returns the link to a peer, which it creates if necessary.
    pub(in crate::node) fn link(&mut self, peer: PeerId) -> &mut Link {
        self.peers[peer.index()].link.get_or_insert_with(|| Box::new(Link::new(None)))
    }

    /// The number that distinguishes this start of the node from its other starts.
    #[inline]
    pub(in crate::node) fn start(&mut self) -> u64 {
        // With the number of an earlier start, new calls would count as duplicates.
        *self.start.get_or_insert_with(|| RandomState::new().hash_one(()) >> 12)
    }

    /// Returns an error if a peer cannot recognise the attempts of a call.
    #[inline]
    pub(in crate::node) fn check_keeps_calls(&mut self, peer: PeerId) -> Result<(), RpcError> {
        let peer = &self.peers[peer.index()];
        if !peer.is_service {
            return Ok(());
        }
        let text =
            format!("{:?} cannot handle a request exactly once: it is a service, expected a node", peer.id);
        let error = RpcError::new(ErrorCode::NOT_SUPPORTED, text).inherited();
        self.writer.log_refusal(&error);
        Err(error)
    }
}
