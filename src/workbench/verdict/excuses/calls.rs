//! The calls of nodes that have failed, as far as the journal shows that.

use std::collections::{BTreeMap, BTreeSet};

use super::faults::reaction_time;
use super::roles::can_have_followers;
use crate::services::Service;
use crate::time::{Duration, Instant};
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Interval;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::verdict::calls::body::{code, content};
use crate::workbench::verdict::calls::{CallIndex, LazyIndex};
use crate::workbench::world::{EndedRequest, RequestEnd, World};

/// The errors that the data or a conflict can cause. Error 14 can also have any other cause.
pub(in crate::workbench::verdict) const DATA_CODES: [ErrorCode; 4] = [
    ErrorCode::KEY_DOES_NOT_EXIST,
    ErrorCode::KEY_ALREADY_EXISTS,
    ErrorCode::PRECONDITION_FAILED,
    ErrorCode::TXN_CONFLICT,
];

/// The range of the timeout of a call. The journal does not show when a call times out.
const TIMEOUT_MIN: Duration = Duration::from_millis(5);
const TIMEOUT_MAX: Duration = Duration::from_secs(11);

/// A response that takes this long can have come too late.
const SLOW: Duration = Duration::from_millis(50);

/// Maximum time from an error to its effect, if the call has no known request. The node can sleep before it gives up.
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// Maximum nodes that pass on error 13.
const HOPS_MAX: usize = 3;

/// See the [module](self).
pub(super) struct FailedCalls<'a> {
    world: &'a World,
    /// For each node, its calls that got an error or can have timed out, in the order of their sending.
    by_node: BTreeMap<usize, Vec<Call>>,
    /// The node and the time of each call that a service has ignored.
    ignored: BTreeSet<(usize, Instant)>,
}

struct Call {
    dest: Address,
    sent: Instant,
    /// The arrival of its response, or [`Instant::END`].
    ended: Instant,
    code: Option<ErrorCode>,
    /// The operation for which the node certainly made the call, as an index into the history.
    operation: Option<usize>,
}

impl<'a> FailedCalls<'a> {
    pub(super) fn of(world: &'a World, index: &CallIndex) -> Self {
        let journal = world.journal();
        let mut calls = Self { world, by_node: BTreeMap::new(), ignored: BTreeSet::new() };
        for entry in journal.entries() {
            let Some(node) = entry.src.node() else { continue };
            if journal.is_complete() && index.is_ignored(entry) {
                calls.ignored.insert((node, entry.sent));
            }
            calls.by_node.entry(node).or_default().extend(Call::of(entry, journal.entries(), index));
        }
        calls
    }

    /// Whether a service has ignored a call of this node during a request, because of its type.
    pub(super) fn has_ignored(&self, node: usize, request: Interval) -> bool {
        self.ignored
            .range((node, request.invoked)..)
            .next()
            .is_some_and(|&first| first <= (node, request.completed))
    }

    /// Whether a call can have made a request fail.
    pub(super) fn explain(&self, request: &EndedRequest) -> bool {
        if request.end != RequestEnd::Timeout {
            return self.explain_error(request, HOPS_MAX);
        }
        // A node that is still busy with calls can drop its late response. The request can wait behind another one.
        let Interval { invoked, completed } = request.interval;
        self.between(request).any(|call| call.sent >= invoked && call.ended + BACKOFF_MAX >= completed)
    }

    fn explain_error(&self, request: &EndedRequest, hops: usize) -> bool {
        let Interval { invoked, completed } = request.interval;
        let is_of_other =
            |other: usize| other != request.operation && self.world.history()[other].answer().is_some();
        self.between(request).filter(|call| !call.operation.is_some_and(is_of_other)).any(|call| {
            let is_open = call.ended > completed
                || call.ended >= call.sent + SLOW && call.ended + reaction_time(self.world) > completed;
            let can_time_out = is_open && invoked <= call.sent && call.sent + TIMEOUT_MIN <= completed;
            let has_error = call.code.is_some() && (invoked..=completed).contains(&call.ended);
            can_time_out || (has_error && self.is_explained(call, request, hops))
        })
    }

    /// Whether a correct node or service can have sent the error of a call. A peer's error 13 needs a cause too.
    fn is_explained(&self, call: &Call, request: &EndedRequest, hops: usize) -> bool {
        let may_be_follower =
            can_have_followers(self.world) && !self.world.workload().properties().needs_each_node;
        match (call.code, call.dest.node()) {
            (Some(ErrorCode::CRASH), Some(node)) if !may_be_follower => {
                let interval = Interval { invoked: call.sent, completed: call.ended };
                hops > 0 && self.explain_error(&EndedRequest { node, interval, ..*request }, hops - 1)
            }
            (code, _) => !code.is_some_and(is_wrong_code),
        }
    }

    /// Returns the calls of the node of a request in its time and shortly before, the latest first.
    fn between(&self, request: &EndedRequest) -> impl Iterator<Item = &Call> {
        let (calls, Interval { invoked, completed }) = (self.of_node(request.node), request.interval);
        let first = calls.partition_point(|call| call.sent + BACKOFF_MAX < invoked);
        calls[first..calls.partition_point(|call| call.sent <= completed)].iter().rev()
    }

    fn of_node(&self, node: usize) -> &[Call] {
        self.by_node.get(&node).map_or(&[], Vec::as_slice)
    }

    /// Returns the times at which a node can handle a failed call, or refuse the call of a peer.
    pub(super) fn times(&self, node: usize) -> impl Iterator<Item = (Instant, Instant)> {
        let reaction = reaction_time(self.world);
        let own = self.of_node(node).iter().map(move |call| {
            let request_end =
                call.operation.map(|operation| self.world.history()[operation].interval.completed);
            if call.code.is_some() {
                let end = request_end.filter(|&end| call.ended <= end && end < Instant::END);
                (call.ended, end.unwrap_or(call.ended + BACKOFF_MAX) + reaction)
            } else if self.world.waits().is_real_time && call.ended >= call.sent + SLOW {
                // A slow response can overtake the line about its timeout.
                (call.sent + TIMEOUT_MIN, call.ended.min(call.sent + TIMEOUT_MAX) + reaction)
            } else {
                let last = Instant::from_micros(call.ended.as_micros() - 1);
                (call.sent + TIMEOUT_MIN, last.min(call.sent + TIMEOUT_MAX))
            }
        });
        let is_refused = move |call: &&Call| {
            call.dest.node() == Some(node)
                && call.ended < Instant::END
                && call.code.is_some_and(|code| RequestEnd::Error(code).is_handled())
        };
        let refused = self.by_node.values().flatten().filter(is_refused);
        own.chain(refused.map(move |call| (call.sent, call.ended + reaction)))
    }
}

impl Call {
    fn of(entry: &Entry, entries: &[Entry], index: &CallIndex) -> Option<Self> {
        let message = entry.index();
        // A partition can have dropped all calls of one type, so that none has a response.
        if !(index.is_call(message) || (entry.is_lost() && index.may_be_call(message))) {
            return None;
        }
        let response = index.response(message).map(|response| &entries[response]);
        let arrival = response.and_then(Entry::arrival);
        let error = response.filter(|response| arrival.is_some() && index.is_error(response.index()));
        // An error without a code counts as a crash.
        let code = error.map(|error| code(error).unwrap_or(ErrorCode::CRASH));
        let ended = arrival.unwrap_or(Instant::END);
        let operation = index.operation(message).filter(|of| of.is_certain).map(|of| of.operation);
        (code.is_some() || ended >= entry.sent + TIMEOUT_MIN).then_some(Self {
            dest: entry.dest,
            sent: entry.sent,
            ended,
            code,
            operation,
        })
    }
}

/// Whether a runtime sends this code for a handler that is missing, or that reads the wrong field.
pub(super) const fn is_wrong_code(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST)
}

/// Whether a node has called a peer or a service.
pub(super) fn has_calls(world: &World, node: usize) -> bool {
    let peers = world.settings().node_numbers().map(Address::Node);
    peers.chain(Service::ALL.iter().copied().map(Address::Service)).any(|dest| world.has_called(node, dest))
}

/// Whether the node of a request still works for its hung requests, and a service refuses its changing attempts.
///
/// A correct node can lose each race for a key until its client has timed out, and then need not respond.
pub(super) fn is_contending(
    world: &World,
    index: LazyIndex<'_>,
    first: &EndedRequest,
    is_last: bool,
) -> bool {
    if !world.has_calls_to_services() {
        return false;
    }
    let (index, since) = (index(), first.interval.invoked);
    let calls = world.journal().entries().iter().filter(|call| {
        call.sent >= since
            && call.src == Address::Node(first.node)
            && matches!(call.dest, Address::Service(_))
    });
    let refused =
        calls.filter(|call| index.response(call.index()).is_some_and(|response| index.is_error(response)));
    let (of_hung, of_others): (Vec<_>, Vec<_>) = refused.partition(|call| {
        index.operation(call.index()).is_none_or(|of| world.history()[of.operation].has_timed_out())
    });
    // A request that waits for a lock repeats one attempt in vain.
    let can_wait = |request: &&EndedRequest| {
        request.node == first.node && request.end == RequestEnd::Timeout && request.interval.invoked >= since
    };
    let hung = world.requests_by_type().failed.iter().filter(can_wait).count();
    let attempts: BTreeSet<_> = of_hung.iter().map(|call| content(call)).collect();
    // If requests of the type succeed later, they can have lost more races than the hung ones.
    attempts.len() > hung.max(world.settings().workers.div_ceil(world.settings().nodes))
        && (of_hung.len() > of_others.len() || !is_last)
}
