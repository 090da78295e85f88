//! The table of pending calls, indexed by the `msg_id` of each attempt.

use slab::Slab;
use smallvec::SmallVec;

use super::attempts::{Attempt, Attempts};
use super::retry::Policy;
use crate::time::{Duration, Instant};
use crate::timer::TimerKey;
use crate::wire::error::{ErrorCode, RpcError};

/// The index of a peer in the node's list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerId(pub(crate) usize);

/// Identifies a call. The slab reuses its indices, but no two calls have the same first `msg_id`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallKey {
    index: usize,
    first_msg_id: u64,
}

/// A pending call with a callback of type `C`.
#[derive(Debug)]
pub struct Call<C> {
    /// The receiver. Replies of other nodes are ignored.
    pub peer: PeerId,
    /// The `msg_id` of the first attempt.
    pub msg_id: u64,
    /// The sum of the attempts' timeouts.
    pub waits: Duration,
    /// The timeout of the current attempt.
    pub timer: TimerKey,
    /// `None` if the policy allows only one attempt.
    pub retries: Option<Box<Retries>>,
    /// Gets the outcome.
    pub callback: Option<C>,
    /// Whether the node waits for this call before it exits.
    pub is_foreground: bool,
}

/// The state that a call needs only for retries.
#[derive(Debug, Default)]
pub struct Retries {
    pub(crate) policy: Policy,
    /// The end of the call's timeout. No attempt lasts longer.
    pub(crate) deadline: Instant,
    /// The `msg_id` of each retry.
    msg_ids: SmallVec<[u64; 2]>,
    /// The members of the body.
    pub(crate) body: Vec<u8>,
    /// The peer's error for the current attempt, if it allows a retry.
    pub(crate) refusal: Option<RpcError>,
    /// The `msg_id` of each attempt that got a definite error.
    failed: Vec<u64>,
    /// Whether an attempt got an indefinite error.
    has_indefinite_error: bool,
}

impl<C> Call<C> {
    /// Number of attempts.
    pub fn attempts(&self) -> u32 {
        self.retries.as_deref().map_or(1, Retries::attempts)
    }
}

impl Retries {
    /// Removes the body, the retries and their errors. Keeps the memory of the body.
    pub(crate) fn clear(&mut self) {
        self.body.clear();
        self.msg_ids = SmallVec::new();
        self.refusal = None;
        self.failed = Vec::new();
        self.has_indefinite_error = false;
    }

    /// Whether the attempt with this `msg_id` is the newest one.
    pub(crate) fn is_current(&self, msg_id: u64) -> bool {
        self.msg_ids.last().is_none_or(|&last| last == msg_id)
    }

    /// Records the error of an attempt. The network can deliver an error twice.
    pub(crate) fn record_error(&mut self, msg_id: u64, code: ErrorCode) {
        if !code.is_definite() {
            self.has_indefinite_error = true;
        } else if !self.failed.contains(&msg_id) {
            self.failed.push(msg_id);
        }
    }

    /// Whether any attempt can have taken effect, or can still take effect.
    pub(crate) fn may_take_effect(&self) -> bool {
        self.has_indefinite_error || self.failed.len() <= self.msg_ids.len()
    }

    fn attempts(&self) -> u32 {
        u32::try_from(1 + self.msg_ids.len()).unwrap_or(u32::MAX)
    }

    /// Whether the policy allows another attempt at `now`.
    pub(crate) fn may_try_again(&self, now: Instant) -> bool {
        self.attempts() < self.policy.attempts.min(Policy::ATTEMPTS_MAX) && now < self.deadline
    }
}

/// The pending calls of a node, up to a limit. No method scans the table: the timer wheel finds the calls that time out.
#[derive(Debug)]
pub struct Pending<C> {
    calls: Slab<Call<C>>,
    attempts: Attempts,
    foreground: usize,
    limit: usize,
}

/// An empty table frees its memory if its capacity is larger than this.
const CAPACITY_KEPT: usize = 4096;

impl<C> Pending<C> {
    /// An empty table for up to `limit` calls.
    pub fn new(limit: usize) -> Self {
        Self { calls: Slab::new(), attempts: Attempts::new(), foreground: 0, limit }
    }

    /// Number of pending calls.
    pub fn len(&self) -> usize {
        self.calls.len()
    }

    /// Whether no call is pending.
    pub fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    /// Whether the node waits for a pending call before it exits.
    pub const fn has_foreground(&self) -> bool {
        self.foreground > 0
    }

    /// Number of calls that can be added.
    pub fn room(&self) -> usize {
        self.limit - self.len()
    }

    /// The key that the next call gets if its first attempt has this `msg_id`.
    pub fn next_key(&self, first_msg_id: u64) -> CallKey {
        CallKey { index: self.calls.vacant_key(), first_msg_id }
    }

    /// Adds a call whose only attempt was sent at `now`. The table must have [`room`](Self::room).
    #[inline]
    pub fn insert(&mut self, call: Call<C>, now: Instant) {
        let msg_id = call.msg_id;
        self.foreground += usize::from(call.is_foreground);
        self.attempts.insert(msg_id, Attempt { call: self.calls.insert(call), sent: now });
    }

    /// Adds a retry to a call.
    pub fn add_attempt(&mut self, key: CallKey, msg_id: u64, now: Instant) {
        self.calls[key.index].retries.get_or_insert_default().msg_ids.push(msg_id);
        self.attempts.insert(msg_id, Attempt { call: key.index, sent: now });
    }

    /// The call, if it is pending.
    pub fn get_mut(&mut self, key: CallKey) -> Option<&mut Call<C>> {
        self.calls.get_mut(key.index).filter(|call| call.msg_id == key.first_msg_id)
    }

    /// The pending call with an attempt of this `msg_id`, and the time at which the attempt was sent.
    #[inline]
    pub fn find(&mut self, msg_id: u64) -> Option<(CallKey, &mut Call<C>, Instant)> {
        let Attempt { call: index, sent } = self.attempts.get(msg_id)?;
        let call = &mut self.calls[index];
        Some((CallKey { index, first_msg_id: call.msg_id }, call, sent))
    }

    /// Removes a pending call.
    #[inline]
    pub fn remove(&mut self, key: CallKey) -> Call<C> {
        let call = self.calls.remove(key.index);
        self.foreground -= usize::from(call.is_foreground);
        self.attempts.remove(call.msg_id);
        if let Some(retries) = &call.retries {
            for &msg_id in &retries.msg_ids {
                self.attempts.remove(msg_id);
            }
        }
        if self.is_empty() && self.calls.capacity() > CAPACITY_KEPT {
            self.calls.shrink_to_fit();
            self.attempts.shrink_to_fit();
        }
        call
    }
}
