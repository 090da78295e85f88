//! The state that an awaited call, quorum call or sleep shares with the node.
//!
//! A future adds a waiter, and removes it when it takes the result. If the future is dropped earlier, a command removes
//! the waiter and cancels the work. That command follows the one that starts the work, so no command, pending call or
//! timer has the key of a removed waiter.
//!
//! All waiters are in one slab, and wake their tasks by index. So a wait needs no allocation and no lock.

use std::mem;
use std::rc::Rc;
use std::task::{Poll, Waker};

use super::cancellation::Cancellation;
use crate::burst::{self, BurstSlab};
use crate::node::call::outcome::CallError;
use crate::node::cluster::SERVICES;
use crate::node::output::fields::NewBody;
use crate::node::quorum::tally::{QuorumKey, Tally};
use crate::node::spare::{CAPACITY_KEPT, Spare};
use crate::rpc::effects::Origin;
use crate::rpc::pending::CallKey;
use crate::rpc::retry::Policy;
use crate::telemetry::label::{Label, WHOLE};
use crate::time::Duration;
use crate::timer::TimerKey;
use crate::wire::OwnedBody;

/// The work that the tasks of a node wait for, and the memory for further requests.
pub(in crate::node) struct Waiters {
    slab: BurstSlab<Waiter>,
    /// The first of the removed waiters that stay in the slab. A new entry would be built on the stack, and its copy would
    /// wait for those stores.
    idle: Option<WaiterKey>,
    requests: Spare<Box<UnsentCall>>,
    tallies: Spare<Box<Tally>>,
}

#[derive(Clone, Copy, Debug)]
pub(in crate::node) struct WaiterKey(u32);

pub(in crate::node) enum Waiter {
    Waiting {
        /// `None` until the work has started.
        work: Option<Work>,
        /// `None` after the future is dropped.
        wake_up: Option<WakeUp>,
    },
    Complete(Completion),
    /// A removed waiter, with the next one.
    Idle(Option<WaiterKey>),
}

/// Something that the node does for async code.
#[derive(Clone, Copy)]
pub(in crate::node) enum Work {
    Call(CallKey),
    Quorum(QuorumKey),
    Timer(TimerKey),
}

/// The result of some [`Work`]. The boxes keep a waiter small.
pub(in crate::node) enum Completion {
    /// The fields of an `OwnedReply`, as whole words. With padding, they would be copied as one block.
    Reply {
        body: OwnedBody,
        attempts: u64,
        waits: Duration,
    },
    FailedCall(Box<CallError>),
    Votes(Box<Tally>),
    Elapsed,
}

/// How to wake the code that waits.
pub(in crate::node) enum WakeUp {
    /// By the index of its task, which needs no atomic count and no lock.
    Task(usize),
    /// By the waker of a combinator, such as `FuturesUnordered`. The index of the task follows it.
    Waker(Waker, usize),
}

/// The request of a call that is being built, or is queued.
pub(in crate::node) struct UnsentCall {
    pub(in crate::node) peer: Label<WHOLE>,
    pub(in crate::node) body: NewBody,
    pub(in crate::node) policy: Policy,
    /// The cancellation of the task that has queued the call, if that task has one.
    pub(in crate::node) cancellation: Option<Rc<Cancellation>>,
    /// The origin of the task that has queued the call.
    pub(in crate::node) origin: Origin,
    /// Whether [`kv`](crate::kv) uses the peer as a service. A program can implement `Service` for any node.
    pub(in crate::node) is_of_kv: bool,
}

impl Waiters {
    /// Adds a waiter. `wake_up` runs last, so that its result is written in place.
    #[inline(always)]
    pub(in crate::node) fn insert(&mut self, wake_up: impl FnOnce() -> WakeUp) -> WaiterKey {
        let key = self.idle.unwrap_or_else(|| self.grow());
        let place = &mut self.slab[key.0 as usize];
        let Waiter::Idle(next) = *place else { unreachable!("the list has only idle waiters") };
        self.idle = next;
        // An idle waiter owns nothing, and a destructor would keep the new one from being written in place.
        mem::forget(mem::replace(place, Waiter::Waiting { work: None, wake_up: Some(wake_up()) }));
        key
    }

    #[inline(never)]
    fn grow(&mut self) -> WaiterKey {
        let key = self.slab.insert(Waiter::Idle(None));
        WaiterKey(u32::try_from(key).expect("a node has fewer than four billion waiters"))
    }

    /// Records the work that has started for a waiter.
    #[inline(always)]
    pub(in crate::node) fn set_work(&mut self, key: WaiterKey, started: Work) {
        if let Waiter::Waiting { work, .. } = &mut self.slab[key.0 as usize] {
            *work = Some(started);
        }
    }

    /// The index of the task that waits, unless the future was dropped.
    pub(in crate::node) fn task(&self, key: WaiterKey) -> Option<usize> {
        match self.slab[key.0 as usize] {
            Waiter::Waiting { wake_up: Some(WakeUp::Task(task) | WakeUp::Waker(_, task)), .. } => Some(task),
            _ => None,
        }
    }

    /// Stores the result, and returns how to wake the code that waits for it.
    #[inline(always)]
    pub(in crate::node) fn complete(
        &mut self,
        key: WaiterKey,
        completion: impl FnOnce() -> Completion,
    ) -> Option<WakeUp> {
        match mem::replace(&mut self.slab[key.0 as usize], Waiter::Complete(completion())) {
            Waiter::Waiting { wake_up, .. } => wake_up,
            _ => unreachable!("work ends once"),
        }
    }

    /// Removes a waiter that has its result. Otherwise stores how to wake the code that waits.
    #[inline(always)]
    pub(in crate::node) fn poll(
        &mut self,
        key: WaiterKey,
        new_wake_up: impl FnOnce() -> WakeUp,
    ) -> Poll<Completion> {
        if let Waiter::Waiting { wake_up, .. } = &mut self.slab[key.0 as usize] {
            *wake_up = Some(new_wake_up());
            return Poll::Pending;
        }
        let Waiter::Complete(completion) = self.remove(key) else { unreachable!("it does not wait") };
        Poll::Ready(completion)
    }

    #[inline(always)]
    pub(super) fn forget_wake_up(&mut self, key: WaiterKey) {
        if let Waiter::Waiting { wake_up, .. } = &mut self.slab[key.0 as usize] {
            *wake_up = None;
        }
    }

    /// Removes a waiter. Drop the result after the borrow: a tally has a closure of the user.
    #[inline(always)]
    pub(in crate::node) fn remove(&mut self, key: WaiterKey) -> Waiter {
        if key.0 as usize >= burst::CAPACITY_KEPT {
            return self.slab.remove(key.0 as usize);
        }
        mem::replace(&mut self.slab[key.0 as usize], Waiter::Idle(self.idle.replace(key)))
    }

    /// Returns a request with an empty body and the default policy.
    #[inline(always)]
    pub(in crate::node) fn new_request(&mut self, peer: &str) -> Box<UnsentCall> {
        let mut request = self.requests.take().unwrap_or_else(UnsentCall::allocate);
        request.peer.set(peer);
        request.policy = Policy::DEFAULT;
        request.is_of_kv = false;
        request.body_mut().clear();
        request
    }

    #[inline(always)]
    pub(in crate::node) fn recycle_request(&mut self, mut request: Box<UnsentCall>) {
        if request.body_mut().capacity() <= CAPACITY_KEPT {
            self.requests.recycle(request);
        }
    }

    /// Returns a quorum call with an empty body and the default settings.
    #[inline]
    pub(in crate::node) fn new_tally(&mut self) -> Box<Tally> {
        self.tallies.take().unwrap_or_else(Tally::allocate)
    }

    /// Keeps a tally whose [result was taken](Tally::take_result).
    #[inline]
    pub(in crate::node) fn recycle_tally(&mut self, tally: Box<Tally>) {
        if tally.is_small() {
            self.tallies.recycle(tally);
        }
    }
}

impl Default for Waiters {
    fn default() -> Self {
        Self { slab: BurstSlab::new(), idle: None, requests: Spare::new(), tallies: Spare::new() }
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
            origin: Origin::NONE,
            is_of_kv: false,
        })
    }

    pub(super) fn has_effect(&self) -> bool {
        !(self.body.is_read() && (self.is_of_kv || SERVICES.contains(&self.peer.as_str())))
    }

    pub(in crate::node) const fn body_mut(&mut self) -> &mut Vec<u8> {
        self.body.body_mut()
    }

    pub(in crate::node) fn refuse_field(&mut self, reason: &'static str) {
        self.body.refuse_field(reason);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_of_waiters_leaves_a_limited_number_of_idle_ones() {
        let mut waiters = Waiters::default();
        let keys: Vec<_> = (0..=burst::CAPACITY_KEPT).map(|_| waiters.insert(|| WakeUp::Task(0))).collect();
        for key in keys {
            waiters.remove(key);
        }
        assert_eq!([waiters.slab.len(), waiters.slab.capacity()], [burst::CAPACITY_KEPT; 2]);

        for _ in 0..burst::CAPACITY_KEPT {
            waiters.insert(|| WakeUp::Task(0));
        }
        assert_eq!(waiters.slab.len(), burst::CAPACITY_KEPT);
    }

    #[test]
    fn only_a_small_request_is_reused() {
        for (size, is_kept) in [(CAPACITY_KEPT, true), (CAPACITY_KEPT + 1, false)] {
            let mut waiters = Waiters::default();
            let mut request = waiters.new_request("n1");
            *request.body_mut() = vec![0; size];
            waiters.recycle_request(request);
            assert_eq!(waiters.requests.take().is_some(), is_kept);
        }
    }
}
