//! The steps of a quorum call in the node: sending its requests, counting the responses, and its end.

use std::mem;
use std::rc::Rc;

use super::table::{Caller, OpenQuorum};
use super::tally::{QuorumKey, Tally, VoteKey};
use crate::label::{Label, WHOLE};
use crate::node::call::builder::CallId;
use crate::node::call::callbacks::Recipient;
use crate::node::call::outcome::{CallError, CallOutcome};
use crate::node::context::{Context, QuorumCallback};
use crate::node::executor::cancellation::cancelled;
use crate::node::executor::shared::Command;
use crate::node::executor::waiters::{Completion, WaiterKey, Work};

impl<H: 'static> Context<'_, H> {
    /// Runs [`Command::SendQuorum`].
    #[inline(never)]
    pub(in crate::node) fn send_awaited_quorum(&mut self, waiter: WaiterKey, mut tally: Box<Tally>) {
        // An earlier command in the queue can cancel the task of this command.
        if tally.cancellation.take().is_some_and(|task| task.is_cancelled()) {
            self.fill_defaults(&mut tally);
            let unsent = |name: &Label<WHOLE>| (name.as_str().into(), CallError::Unsent(cancelled()));
            tally.votes.failed.extend(tally.receivers.iter().map(unsent));
            return self.complete_awaited(waiter, Completion::Votes(tally));
        }

        self.core.writer.effects.current = tally.origin;
        let key = self.start_quorum(tally, Caller::Waiter(waiter));
        self.continuations.tasks.shared.waiters.borrow_mut().set_work(waiter, Work::Quorum(key));
    }

    /// Sends the requests. The caller gets the result after the present code has returned.
    pub(super) fn start_quorum(
        &mut self,
        mut tally: Box<Tally>,
        caller: Caller<QuorumCallback<H>>,
    ) -> QuorumKey {
        let key = self.continuations.quorums.next_key();
        self.continuations.quorums.newest_waiter = caller.waiter();
        self.fill_defaults(&mut tally);
        if tally.receivers.len() >= tally.needed {
            self.send_votes(key, &mut tally, matches!(caller, Caller::Callback(_)));
        }

        if tally.is_decided() {
            let origin = self.core.writer.effects.current;
            self.continuations.tasks.shared.push(Command::Run(Box::new(move |handler, cx| {
                if cx.continuations.quorums.is_open(key) {
                    cx.core.writer.effects.current = origin;
                    cx.end_quorum(handler, key.index);
                }
            })));
        }
        self.continuations.quorums.open[key.index] = Some(OpenQuorum { key, tally, caller });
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
            match self.send_body(
                name.bytes(),
                body,
                rules.policy.as_ref(),
                recipient,
                is_foreground,
                rules.is_once,
            ) {
                Ok(CallId(id)) => {
                    let peer = self.core.writer.peer.expect("the call has a receiver");
                    calls.push(Some((Rc::clone(&self.core.peers[peer.index()].id), id)));
                }
                Err(error) => votes.failed.push((name.as_str().into(), error)),
            }
        }
        *pending = calls.len();
        votes.accepted.reserve_exact(*needed);
    }

    /// Counts the outcome of one call, and ends the quorum call if its result is certain.
    #[inline(never)]
    pub(in crate::node) fn count_vote(&mut self, handler: &mut H, vote: VoteKey, outcome: CallOutcome<'_>) {
        let index = vote.quorum;
        let tally =
            &mut self.continuations.quorums.open[index].as_mut().expect("the quorum call is open").tally;
        if let Err(panic) = tally.count(vote.call as usize, outcome) {
            self.core.count_panic(&*panic);
        }
        if tally.is_decided() {
            self.end_quorum(handler, index);
        }
    }

    /// Cancels the remaining calls, and passes the result to the caller.
    fn end_quorum(&mut self, handler: &mut H, index: u32) {
        let OpenQuorum { mut tally, caller, .. } = self.continuations.quorums.open.remove(index);
        let Tally { calls, pending, votes, .. } = &mut *tally;
        votes.pending.reserve_exact(mem::take(pending));
        for (node, call) in calls.drain(..).flatten() {
            self.cancel_call(CallId(call));
            votes.pending.push(node);
        }

        match caller {
            Caller::Waiter(waiter) => self.complete_awaited(waiter, Completion::Votes(tally)),
            Caller::Callback(callback) => {
                let result = tally.take_result();
                self.continuations.tasks.shared.waiters.borrow_mut().recycle_tally(tally);
                self.core.writer.note_state();
                callback(handler, result, self);
            }
        }
    }

    /// Cancels the calls of a quorum call that has not ended.
    #[inline(never)]
    pub(in crate::node) fn cancel_quorum(&mut self, key: QuorumKey) {
        let quorum = self.continuations.quorums.open.remove(key.index);
        for &(_, call) in quorum.tally.calls.iter().flatten() {
            self.cancel_call(CallId(call));
        }
    }
}
