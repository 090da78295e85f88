//! The start of a call that has a name, or whose peer has a [`Link`]. A plain call needs none of these steps.

use std::hash::{BuildHasher as _, RandomState};

use super::callbacks::Recipient;
use crate::json::write::write_next_key;
use crate::node::context::Context;
use crate::node::core::Core;
use crate::rpc::link::{Link, holding_time};
use crate::rpc::name::{AttemptName, CallName, Series};
use crate::rpc::pending::{CallKey, PeerId};
use crate::rpc::retry::Policy;
use crate::wire::envelope::CALL_NAME;
use crate::wire::error::{ErrorCode, RpcError};
use crate::wire::out::OutBuffer;

/// The calls to unresponsive peers leave one of this many places in the table of pending calls.
const RESERVE: usize = 10;

/// How a call gets its name.
#[derive(Clone, Copy)]
pub(in crate::node) enum Naming {
    None,
    Next,
    Delivery(CallName),
}

impl<H> Context<'_, H> {
    /// Like [`start_call`](Self::start_call), with all its checks.
    #[inline(never)]
    pub(super) fn start_guarded_call(
        &mut self,
        peer: PeerId,
        policy: &Policy,
        members: usize,
        callback: Option<Recipient>,
        is_foreground: bool,
        is_once: bool,
    ) -> Result<CallKey, RpcError> {
        if is_once {
            self.core.check_keeps_calls(peer)?;
        }
        self.check_admission(peer, policy, callback)?;

        let core = &*self.core;
        let is_node = !(core.peers[peer.index()].is_service || core.writer.is_of_kv);
        let has_name = is_once || (core.config.dedup.is_some() && policy.attempts > 1 && is_node);
        let naming = if has_name { Naming::Next } else { Naming::None };
        Ok(self.send_guarded(peer, policy, members, callback, is_foreground, naming))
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
        let reason = if link.is_unresponsive(now) && (room < limit / RESERVE || is_extra) {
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
    pub(in crate::node) fn send_guarded(
        &mut self,
        peer: PeerId,
        policy: &Policy,
        members: usize,
        callback: Option<Recipient>,
        is_foreground: bool,
        naming: Naming,
    ) -> CallKey {
        let core = &mut *self.core;
        let now = core.now;
        let is_held =
            policy.follows_peer && policy.attempts > 1 && core.link(peer).holds_attempt(now, policy, true);
        let waits = match &core.peers[peer.index()].link {
            _ if is_held => holding_time(policy, &mut core.rng),
            Some(link) => link.timeout(policy, 0, &mut core.rng),
            None => policy.wait.timeout(0, &mut core.rng),
        };
        let name = match naming {
            Naming::None => None,
            Naming::Next => {
                let series = Series { start: core.start(), is_delivery: false };
                Some(CallName {
                    series,
                    number: self.continuations.calls.open_calls(peer, false).open_next(),
                })
            }
            Naming::Delivery(name) => {
                self.continuations.calls.open_delivery(peer, name.number);
                Some(name)
            }
        };

        let (key, call, core, out) = self.add_call(peer, waits.min(policy.deadline), callback, is_foreground);
        if policy.attempts > 1 || name.is_some() {
            core.prepare_retries(call, policy, &out.line()[members..]);
        }
        if let Some(name) = name {
            call.set_name(name);
        }
        let is_resumed = matches!(naming, Naming::Delivery(name) if name.series.start != core.start());
        if is_resumed {
            call.retries().expect("a delivery allows retries").resume();
        }
        if is_held {
            call.retries().expect("the policy allows retries").hold_first();
            core.writer.skip_msg_id();
            return key;
        }
        if let Some(name) = name {
            write_name(
                &self
                    .continuations
                    .calls
                    .open_calls(peer, name.series.is_delivery)
                    .name(name, is_resumed.into()),
                self.out,
            );
        }
        self.core.writer.end_not_inlined(self.out, b"");
        key
    }
}

/// Appends the field with the name of an attempt to the unfinished line.
#[inline(always)]
pub(super) fn write_name(name: &AttemptName, out: &mut OutBuffer) {
    let line = out.line();
    write_next_key(CALL_NAME, line);
    line.push(b'"');
    name.write(line);
    line.push(b'"');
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
