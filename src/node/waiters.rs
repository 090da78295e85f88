//! The state that an awaited call shares with the node: its request until it is sent, and then its result.
//!
//! The future of a call adds a waiter, and removes it when it takes the result. If the future is dropped earlier, a
//! command removes the waiter and cancels the call. That command follows the one that sends the call, so no command
//! and no pending call has the key of a removed waiter.

use std::ops::{Index, IndexMut};
use std::rc::Rc;
use std::task::Waker;

use super::cancellation::Cancellation;
use super::fields::NewBody;
use super::outcome::{CallError, OwnedReply};
use super::spare::{CAPACITY_KEPT, Spare};
use crate::burst::BurstSlab;
use crate::rpc::pending::CallKey;
use crate::rpc::retry::Policy;
use crate::telemetry::label::{Label, WHOLE};

/// The awaited calls of a node.
pub(super) struct Waiters {
    slab: BurstSlab<Waiter>,
    spare: Spare<Box<UnsentCall>>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct WaiterKey(u32);

/// A call that async code waits for.
pub(super) struct Waiter {
    /// `None` until the call is sent.
    pub(super) call: Option<CallKey>,
    /// `None` until the future is polled, and after it is dropped.
    pub(super) wake_up: Option<WakeUp>,
    /// The box keeps a waiter small.
    pub(super) result: Option<Result<OwnedReply, Box<CallError>>>,
}

/// How to wake the code that waits.
pub(super) enum WakeUp {
    /// By the index of its task, which needs no atomic count and no lock.
    Task(usize),
    /// By the waker of a combinator, such as `FuturesUnordered`.
    Waker(Waker),
}

/// The request of a call that is being built, or is queued.
pub(super) struct UnsentCall {
    pub(super) peer: Label<WHOLE>,
    pub(super) body: NewBody,
    pub(super) policy: Policy,
    /// The cancellation of the task that has queued the call, if that task has one.
    pub(super) cancellation: Option<Rc<Cancellation>>,
}

impl Waiters {
    #[inline]
    pub(super) fn insert(&mut self) -> WaiterKey {
        let key = self.slab.insert(Waiter { call: None, wake_up: None, result: None });
        WaiterKey(u32::try_from(key).expect("a node has fewer than four billion calls"))
    }

    #[inline]
    pub(super) fn remove(&mut self, key: WaiterKey) -> Waiter {
        self.slab.remove(key.0 as usize)
    }

    /// Returns a request with an empty body and the default policy.
    #[inline(always)]
    pub(super) fn new_request(&mut self, peer: &str) -> Box<UnsentCall> {
        let mut request = self.spare.take().unwrap_or_else(UnsentCall::allocate);
        request.peer.set(peer);
        request.policy = Policy::DEFAULT;
        request.body_mut().clear();
        request
    }

    #[inline]
    pub(super) fn recycle(&mut self, mut request: Box<UnsentCall>) {
        if request.body_mut().capacity() <= CAPACITY_KEPT {
            self.spare.recycle(request);
        }
    }
}

impl Default for Waiters {
    fn default() -> Self {
        Self { slab: BurstSlab::new(), spare: Spare::new() }
    }
}

impl Index<WaiterKey> for Waiters {
    type Output = Waiter;

    #[inline(always)]
    fn index(&self, key: WaiterKey) -> &Waiter {
        &self.slab[key.0 as usize]
    }
}

impl IndexMut<WaiterKey> for Waiters {
    #[inline(always)]
    fn index_mut(&mut self, key: WaiterKey) -> &mut Waiter {
        &mut self.slab[key.0 as usize]
    }
}

impl UnsentCall {
    #[cold]
    fn allocate() -> Box<Self> {
        Box::new(Self {
            peer: Label::default(),
            body: NewBody::empty(),
            policy: Policy::DEFAULT,
            cancellation: None,
        })
    }

    pub(super) const fn body_mut(&mut self) -> &mut Vec<u8> {
        self.body.body_mut()
    }

    pub(super) fn refuse_field(&mut self, reason: &'static str) {
        self.body.refuse_field(reason);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_small_request_is_reused() {
        for (size, is_kept) in [(CAPACITY_KEPT, true), (CAPACITY_KEPT + 1, false)] {
            let mut waiters = Waiters::default();
            let mut request = waiters.new_request("n1");
            *request.body_mut() = vec![0; size];
            waiters.recycle(request);
            assert_eq!(waiters.spare.take().is_some(), is_kept);
        }
    }
}
