//! A quorum call in the node: sending its requests, counting the responses, and its end.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::{mem, thread};

use super::call::CallId;
use super::callbacks::Recipient;
use super::cancellation::{Cancellation, cancelled};
use super::context::Context;
use super::fields::NewBody;
use super::outcome::{CallError, CallOutcome, OwnedReply, Reply};
use super::shared::Command;
use super::spare::CAPACITY_KEPT;
use super::votes::{NoQuorum, Votes};
use super::waiters::{Completion, WaiterKey, Work};
use crate::burst::BurstSlab;
use crate::rpc::retry::Policy;
use crate::telemetry::label::{Label, WHOLE};

/// Maximum number of receivers of a tally that a later call reuses.
const RECEIVERS_KEPT: usize = 64;

/// A quorum call, from its builder to its result. A later call reuses its memory.
pub(super) struct Tally {
    pub(super) body: NewBody,
    pub(super) rules: Rules,
    /// The names that [`QuorumCall::to`](super::QuorumCall::to) has set, each once.
    pub(super) receivers: Vec<Label<WHOLE>>,
    /// The cancellation of the task that has queued the call, if that task has one.
    pub(super) cancellation: Option<Rc<Cancellation>>,
    /// The receiver and the id of each call that was sent, or `None` after its end.
    calls: Vec<Option<(Rc<str>, CallId)>>,
    /// Number of calls that have not ended.
    pending: usize,
    needed: usize,
    /// Its list `pending` is filled at the end.
    votes: Votes,
}

/// The settings of a call. `None` stands for the default.
#[derive(Default)]
pub(super) struct Rules {
    /// If `false`, the call goes to all nodes.
    pub(super) has_receivers: bool,
    pub(super) needed: Option<usize>,
    pub(super) accepts: Option<Accepts>,
    pub(super) policy: Policy,
}

type Accepts = Box<dyn FnMut(&Reply<'_>) -> bool>;

/// The quorum calls of a node that were sent and have not ended.
pub(super) struct Quorums<H> {
    open: BurstSlab<OpenQuorum<H>>,
    /// Number of quorum calls that the node has started.
    started: u64,
}

struct OpenQuorum<H> {
    key: QuorumKey,
    tally: Box<Tally>,
    caller: Caller<H>,
}

/// Identifies a quorum call. A key is never reused.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct QuorumKey {
    index: usize,
    /// Number of quorum calls that the node started before this one.
    started: u64,
}

/// Identifies one call of a quorum call. The end of a quorum call cancels its calls, so no pending call has a stale key.
#[derive(Clone, Copy, Debug)]
pub(super) struct VoteKey {
    /// The index of a [`QuorumKey`].
    quorum: u32,
    /// The index in [`Tally::calls`].
    call: u32,
}

/// The code that gets the result of a quorum call.
pub(super) enum Caller<H> {
    /// The node waits for such a call before it exits.
    Callback(Callback<H>),
    Waiter(WaiterKey),
}

type Callback<H> = Box<dyn FnOnce(&mut H, Result<Votes, NoQuorum>, &mut Context<'_, H>)>;

impl Tally {
    #[cold]
    pub(super) fn allocate() -> Box<Self> {
        Box::new(Self {
            body: NewBody::empty(),
            rules: Rules::default(),
            receivers: Vec::new(),
            cancellation: None,
            calls: Vec::new(),
            pending: 0,
            needed: 0,
            votes: Votes::default(),
        })
    }

    /// Takes the result of a call that has ended, and leaves an empty call with the default settings.
    #[inline]
    pub(super) fn take_result(&mut self) -> Result<Votes, NoQuorum> {
        self.body_mut().clear();
        self.rules = Rules::default();
        self.receivers.clear();
        mem::take(&mut self.votes).into_result(self.needed)
    }

    /// Whether its memory is small enough to be kept for a later call.
    pub(super) fn is_small(&self) -> bool {
        self.body.members.0.capacity() <= CAPACITY_KEPT && self.receivers.capacity() <= RECEIVERS_KEPT
    }

    pub(super) const fn body_mut(&mut self) -> &mut Vec<u8> {
        self.body.body_mut()
    }

    pub(super) fn refuse_field(&mut self, reason: &'static str) {
        self.body.refuse_field(reason);
    }

    /// Counts the outcome of a call. If `accepts` panics, rejects the response and returns the panic.
    #[inline]
    fn count(&mut self, call: usize, outcome: CallOutcome<'_>) -> thread::Result<()> {
        let Self { votes, rules, calls, pending, .. } = self;
        let (node, _) = calls[call].take().expect("a call ends once");
        *pending -= 1;

        let reply = match outcome {
            Ok(reply) => reply,
            Err(error) => {
                votes.failed.push((node, error));
                return Ok(());
            }
        };
        let check = || rules.accepts.as_mut().is_none_or(|accepts| accepts(&reply));
        let is_accepted = catch_unwind(AssertUnwindSafe(check));
        let list = if matches!(is_accepted, Ok(true)) { &mut votes.accepted } else { &mut votes.rejected };
        list.push((node, OwnedReply::new(&reply)));
        is_accepted.map(drop)
    }

    const fn is_decided(&self) -> bool {
        let accepted = self.votes.accepted.len();
        accepted >= self.needed || accepted + self.pending < self.needed
    }
}

impl<H> Quorums<H> {
    pub(super) const fn new() -> Self {
        Self { open: BurstSlab::new(), started: 0 }
    }

    fn next_key(&mut self) -> QuorumKey {
        let key = QuorumKey { index: self.open.vacant_key(), started: self.started };
        self.started += 1;
        key
    }

    fn is_open(&self, key: QuorumKey) -> bool {
        self.open.get(key.index).is_some_and(|quorum| quorum.key == key)
    }
}

impl VoteKey {
    fn new(quorum: QuorumKey, call: usize) -> Self {
        let narrow = |number| u32::try_from(number).expect("the number of calls is limited");
        Self { quorum: narrow(quorum.index), call: narrow(call) }
    }
}

impl<H: 'static> Context<'_, H> {
    /// Runs [`Command::SendQuorum`].
    #[inline(never)]
    pub(super) fn send_awaited_quorum(&mut self, waiter: WaiterKey, mut tally: Box<Tally>) {
        // An earlier command in the queue can cancel the task of this command.
        if tally.cancellation.take().is_some_and(|task| task.is_cancelled()) {
            self.fill_defaults(&mut tally);
            let unsent = |name: &Label<WHOLE>| (name.as_str().into(), CallError::Unsent(cancelled()));
            tally.votes.failed.extend(tally.receivers.iter().map(unsent));
            return self.complete_awaited(waiter, Completion::Votes(tally));
        }

        let key = self.start_quorum(tally, Caller::Waiter(waiter));
        self.continuations.tasks.shared.waiters.borrow_mut().set_work(waiter, Work::Quorum(key));
    }

    /// Sends the requests. The caller gets the result after the present code has returned.
    pub(super) fn start_quorum(&mut self, mut tally: Box<Tally>, caller: Caller<H>) -> QuorumKey {
        let key = self.continuations.quorums.next_key();
        self.fill_defaults(&mut tally);
        if tally.receivers.len() >= tally.needed {
            self.send_votes(key, &mut tally, matches!(caller, Caller::Callback(_)));
        }

        if tally.is_decided() {
            self.continuations.tasks.shared.push(Command::Run(Box::new(move |handler, cx| {
                if cx.continuations.quorums.is_open(key) {
                    cx.end_quorum(handler, key.index);
                }
            })));
        }
        self.continuations.quorums.open.insert(OpenQuorum { key, tally, caller });
        key
    }
}

impl<H> Context<'_, H> {
    /// Sets the receivers and the number of needed responses, where they depend on the cluster.
    fn fill_defaults(&self, tally: &mut Tally) {
        let cluster = self.cluster();
        tally.needed = tally.rules.needed.unwrap_or_else(|| cluster.majority());
        if !tally.rules.has_receivers {
            tally.receivers.extend(cluster.distinct_nodes.iter().map(|node| Label::new(&**node)));
        }
    }

    fn send_votes(&mut self, key: QuorumKey, tally: &mut Tally, is_foreground: bool) {
        let Tally { body, rules, receivers, calls, pending, needed, votes, .. } = tally;
        for name in receivers {
            let recipient = Recipient::Vote(VoteKey::new(key, calls.len()));
            match self.send_body(name.bytes(), body, &rules.policy, recipient, is_foreground) {
                Ok(id) => {
                    let peer = self.core.writer.peer.expect("the call has a receiver");
                    calls.push(Some((Rc::clone(&self.core.peers[peer.0].id), id)));
                }
                Err(error) => votes.failed.push((name.as_str().into(), error)),
            }
        }
        *pending = calls.len();
        votes.accepted.reserve_exact(*needed);
    }

    /// Counts the outcome of one call, and ends the quorum call if its result is certain.
    #[inline(never)]
    pub(super) fn count_vote(&mut self, handler: &mut H, vote: VoteKey, outcome: CallOutcome<'_>) {
        let index = vote.quorum as usize;
        let tally = &mut self.continuations.quorums.open[index].tally;
        if let Err(panic) = tally.count(vote.call as usize, outcome) {
            self.core.count_panic(&*panic);
        }
        if tally.is_decided() {
            self.end_quorum(handler, index);
        }
    }

    /// Cancels the remaining calls, and passes the result to the caller.
    fn end_quorum(&mut self, handler: &mut H, index: usize) {
        let OpenQuorum { mut tally, caller, .. } = self.continuations.quorums.open.remove(index);
        let Tally { calls, pending, votes, .. } = &mut *tally;
        votes.pending.reserve_exact(mem::take(pending));
        for (node, call) in calls.drain(..).flatten() {
            self.cancel_call(call);
            votes.pending.push(node);
        }

        match caller {
            Caller::Waiter(waiter) => self.complete_awaited(waiter, Completion::Votes(tally)),
            Caller::Callback(callback) => {
                let result = tally.take_result();
                self.continuations.tasks.shared.waiters.borrow_mut().recycle_tally(tally);
                callback(handler, result, self);
            }
        }
    }

    /// Cancels the calls of a quorum call that has not ended.
    #[inline(never)]
    pub(super) fn cancel_quorum(&mut self, key: QuorumKey) {
        let quorum = self.continuations.quorums.open.remove(key.index);
        for &(_, call) in quorum.tally.calls.iter().flatten() {
            self.cancel_call(call);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tally_is_small_up_to_both_limits() {
        for (bytes, receivers, is_small) in [
            (CAPACITY_KEPT, RECEIVERS_KEPT, true),
            (CAPACITY_KEPT + 1, RECEIVERS_KEPT, false),
            (CAPACITY_KEPT, RECEIVERS_KEPT + 1, false),
        ] {
            let mut tally = Tally::allocate();
            *tally.body_mut() = vec![0; bytes];
            tally.receivers.reserve_exact(receivers);
            assert_eq!(tally.is_small(), is_small);
        }
    }
}
