//! The request of a quorum call, its rules and its responses.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::{mem, thread};

use super::votes::{NoQuorum, Votes};
use crate::label::{Label, WHOLE};
use crate::node::call::outcome::{CallOutcome, OwnedReply, Reply};
use crate::node::executor::cancellation::Cancellation;
use crate::node::output::fields::NewBody;
use crate::node::spare::CAPACITY_KEPT;
use crate::rpc::effects::Origin;
use crate::rpc::pending::CallKey;
use crate::rpc::retry::Policy;

/// Maximum number of receivers of a tally that a later call reuses.
const RECEIVERS_KEPT: usize = 64;

/// A quorum call, from its builder to its result. A later call reuses its memory.
pub(in crate::node) struct Tally {
    pub(in crate::node) body: NewBody,
    pub(super) rules: Rules,
    /// The names that [`QuorumCall::to`](crate::node::QuorumCall::to) has set, each once.
    pub(in crate::node) receivers: Vec<Label<WHOLE>>,
    /// The cancellation of the task that has queued the call, if that task has one.
    pub(in crate::node) cancellation: Option<Rc<Cancellation>>,
    /// The origin of the task that has queued the call.
    pub(in crate::node) origin: Origin,
    /// The receiver and the id of each call that was sent, or `None` after its end.
    pub(in crate::node) calls: Vec<Option<(Rc<str>, CallKey)>>,
    /// Number of calls that have not ended.
    pub(in crate::node) pending: usize,
    pub(super) needed: usize,
    /// Its list `pending` is filled at the end.
    pub(in crate::node) votes: Votes,
}

/// The settings of a call. `None` stands for the default.
#[derive(Default)]
pub(in crate::node) struct Rules {
    /// If `false`, the call goes to all nodes.
    pub(super) has_receivers: bool,
    pub(super) needed: Option<usize>,
    pub(super) accepts: Option<Accepts>,
    pub(in crate::node) policy: Option<Policy>,
    pub(super) is_once: bool,
}

type Accepts = Box<dyn FnMut(&Reply<'_>) -> bool>;

/// Identifies a quorum call. A key is never reused.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::node) struct QuorumKey {
    pub(in crate::node) index: u32,
    /// Number of quorum calls that the node started before this one.
    pub(in crate::node) started: u64,
}

/// Identifies one call of a quorum call. The end of a quorum call cancels its calls, so no pending call has a stale key.
#[derive(Clone, Copy, Debug)]
pub(in crate::node) struct VoteKey {
    /// The index of a [`QuorumKey`].
    pub(in crate::node) quorum: u32,
    /// The index in [`Tally::calls`].
    pub(in crate::node) call: u32,
}

impl Tally {
    #[cold]
    pub(in crate::node) fn allocate() -> Box<Self> {
        Box::new(Self {
            body: NewBody::empty(),
            rules: Rules::default(),
            receivers: Vec::new(),
            cancellation: None,
            origin: Origin::NONE,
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
    pub(in crate::node) fn is_small(&self) -> bool {
        self.body.members.0.capacity() <= CAPACITY_KEPT && self.receivers.capacity() <= RECEIVERS_KEPT
    }

    pub(in crate::node) const fn body_mut(&mut self) -> &mut Vec<u8> {
        self.body.body_mut()
    }

    pub(in crate::node) fn refuse_field(&mut self, reason: &'static str) {
        self.body.refuse_field(reason);
    }

    /// Counts the outcome of a call. If `accepts` panics, rejects the response and returns the panic.
    #[inline]
    pub(in crate::node) fn count(&mut self, call: usize, outcome: CallOutcome<'_>) -> thread::Result<()> {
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

    pub(super) const fn is_decided(&self) -> bool {
        let accepted = self.votes.accepted.len();
        accepted >= self.needed || accepted + self.pending < self.needed
    }
}

impl VoteKey {
    pub(in crate::node) fn new(quorum: QuorumKey, call: usize) -> Self {
        let narrow = |number| u32::try_from(number).expect("the number of calls is limited");
        Self { quorum: quorum.index, call: narrow(call) }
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
