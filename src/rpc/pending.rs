//! The table of pending calls, indexed by the `msg_id` of each attempt.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use slab::Slab;
use smallvec::SmallVec;

use super::retry::Policy;
use crate::time::{Duration, Instant};
use crate::timer::TimerKey;
use crate::wire::error::RpcError;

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
    /// Attempts and timeouts.
    pub policy: Policy,
    /// The end of the call's timeout. No attempt lasts longer.
    pub deadline: Instant,
    /// The `msg_id` of each attempt, in their order.
    pub attempts: SmallVec<[u64; 3]>,
    /// The sum of the attempts' timeouts.
    pub waits: Duration,
    /// The timeout of the current attempt.
    pub timer: TimerKey,
    /// The members of the body, kept for retries. Empty if the call is not retried.
    pub body: Vec<u8>,
    /// The last error of the peer, if it allows a retry.
    pub refusal: Option<RpcError>,
    /// Gets the outcome.
    pub callback: Option<C>,
    /// Whether the node waits for this call before it exits.
    pub is_foreground: bool,
}

impl<C> Call<C> {
    /// Number of attempts.
    pub fn attempts(&self) -> u32 {
        u32::try_from(self.attempts.len()).unwrap_or(u32::MAX)
    }

    /// Whether the policy allows another attempt at `now`.
    pub fn may_try_again(&self, now: Instant) -> bool {
        self.attempts() < self.policy.attempts.min(Policy::ATTEMPTS_MAX) && now < self.deadline
    }
}

/// The pending calls of a node, up to a limit. No method scans the table: the timer wheel finds the calls that time out.
#[derive(Debug)]
pub struct Pending<C> {
    calls: Slab<Call<C>>,
    /// The index of each attempt's call, and the time at which the attempt was sent.
    by_msg_id: HashMap<u64, (usize, Instant), BuildHasherDefault<InOrder>>,
    foreground: usize,
    limit: usize,
}

/// An empty table frees its memory if its capacity is larger than this.
const CAPACITY_KEPT: usize = 4096;

impl<C> Pending<C> {
    /// An empty table for up to `limit` calls.
    pub fn new(limit: usize) -> Self {
        Self { calls: Slab::new(), by_msg_id: HashMap::default(), foreground: 0, limit }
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
        let msg_id = call.attempts[0];
        self.foreground += usize::from(call.is_foreground);
        self.by_msg_id.insert(msg_id, (self.calls.insert(call), now));
    }

    /// Adds a retry to a call.
    pub fn add_attempt(&mut self, key: CallKey, msg_id: u64, now: Instant) {
        self.calls[key.index].attempts.push(msg_id);
        self.by_msg_id.insert(msg_id, (key.index, now));
    }

    /// The call, if it is pending.
    pub fn get_mut(&mut self, key: CallKey) -> Option<&mut Call<C>> {
        self.calls.get_mut(key.index).filter(|call| call.attempts[0] == key.first_msg_id)
    }

    /// The pending call with an attempt of this `msg_id`, and the time at which the attempt was sent.
    #[inline]
    pub fn find(&mut self, msg_id: u64) -> Option<(CallKey, &mut Call<C>, Instant)> {
        let &(index, sent) = self.by_msg_id.get(&msg_id)?;
        let call = &mut self.calls[index];
        Some((CallKey { index, first_msg_id: call.attempts[0] }, call, sent))
    }

    /// Removes a pending call.
    #[inline]
    pub fn remove(&mut self, key: CallKey) -> Call<C> {
        let call = &self.calls[key.index];
        self.foreground -= usize::from(call.is_foreground);
        for msg_id in &call.attempts {
            self.by_msg_id.remove(msg_id);
        }
        let call = self.calls.remove(key.index);
        if self.is_empty() && self.calls.capacity() > CAPACITY_KEPT {
            self.calls.shrink_to_fit();
            self.by_msg_id.shrink_to_fit();
        }
        call
    }
}

/// Hashes consecutive numbers to consecutive slots, so that calls of the same age share cache lines.
///
/// The hash table takes the slot from the low bits, and first compares the top bits. The low bits of the hash are the low
/// bits of the number. The top bits come from a multiplication (Knuth, vol. 3, 6.4). The node assigns the numbers itself, so
/// peers cannot cause collisions.
#[derive(Debug, Default)]
struct InOrder(u64);

impl Hasher for InOrder {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write_u64(&mut self, number: u64) {
        const TOP: u64 = 0xFE << 56;
        self.0 = number & !TOP | number.wrapping_mul(0x9E37_79B9_7F4A_7C15) & TOP;
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("only numbers are hashed");
    }
}
