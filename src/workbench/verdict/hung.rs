//! The requests that never got a response: which one hung first, and which nodes have stopped handling a type.
//!
//! A probe only reads, so it does not find a node whose writes wait for a lock.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use super::calls::CallIndex;
use super::calls::body::content;
use super::excuses::{Excuses, Faults, can_have_followers, first_election};
use super::{silence, stalls};
use crate::time::Instant;
use crate::workbench::checker::Interval;
use crate::workbench::environment::journal::Address;
use crate::workbench::text::format::{Seconds, list, list_at_most};
use crate::workbench::world::{EndedRequest, PROBES_MAX, World};

/// Maximum nodes that a gap names.
pub(super) const NODES_MAX: usize = 10;

/// Minimum hung requests without an excuse, if their node still refuses others. Most `cas` are refused, so a correct node
/// can lack a success after a few timeouts.
const BETWEEN_REFUSALS_MIN: u32 = 10;

/// See the [module](self).
#[derive(Debug, Default)]
pub(super) struct Hung {
    /// The requests that no fault excuses, or after which their node responded to none of their type. The earliest is first.
    requests: Vec<EndedRequest>,
    /// For each type and node that has stopped, the first of its last requests.
    stopped: ByNode,
    /// The same for the nodes that a fault excuses.
    excused: ByNode,
}

type ByNode = BTreeMap<(&'static str, usize), EndedRequest>;

/// The requests of one type that a node has not responded to since some time.
struct LastRequests {
    first: EndedRequest,
    is_first_excused: bool,
    count: u32,
    unexcused: u32,
}

impl LastRequests {
    fn add(all: &mut BTreeMap<(&'static str, usize), Self>, request: &EndedRequest, is_excused: bool) {
        let new = Self { first: *request, is_first_excused: is_excused, count: 0, unexcused: 0 };
        let last = all.entry((request.kind, request.node)).or_insert(new);
        last.count += 1;
        last.unexcused += u32::from(!is_excused);
    }

    /// A later fault does not explain why the first request hung, but a long election can.
    fn is_excused(&self, world: &World) -> bool {
        (self.is_first_excused || can_have_followers(world)) && self.unexcused < PROBES_MAX
    }
}

impl Hung {
    pub(super) fn of(world: &World) -> Self {
        let by_type = world.requests_by_type();
        let mut requests: Vec<_> = by_type.hung().copied().collect();
        if requests.is_empty() {
            return Self::default();
        }
        requests.sort_by_key(|request| request.operation);

        let (excuses, elected) =
            (Excuses::new(Faults::OfTest(world), world.settings()), first_election(world));
        let (mut after_responses, mut between_refusals) = (BTreeMap::new(), BTreeMap::new());
        requests.retain(|request| {
            let is_excused = excuses.covers(request, elected) || may_be_of_machine(world, request.interval);
            let is_last = !by_type.has_later_response(request);
            if is_last {
                LastRequests::add(&mut after_responses, request, is_excused);
            }
            if !is_excused && by_type.has_only_later_refusals(request) {
                LastRequests::add(&mut between_refusals, request, is_excused);
            }
            is_last || !is_excused
        });
        after_responses.retain(|_, last| last.count >= PROBES_MAX);
        between_refusals.retain(|_, last| last.count >= BETWEEN_REFUSALS_MIN);

        let mut hung = Self { requests, ..Self::default() };
        let index = LazyCell::new(|| CallIndex::of(world));
        for (key, last) in between_refusals.into_iter().chain(after_responses) {
            if !hung.stopped.contains_key(&key) && !is_contending(world, &index, &last.first) {
                let nodes = if last.is_excused(world) { &mut hung.excused } else { &mut hung.stopped };
                nodes.insert(key, last.first);
            }
        }
        hung
    }

    /// Returns the operation of the first request that `is_wanted`, as an index into the history.
    pub(super) fn first(&self, is_wanted: impl Fn(&EndedRequest) -> bool) -> Option<usize> {
        self.requests.iter().find(|request| is_wanted(request)).map(|request| request.operation)
    }

    /// Like [`first`](Self::first), among the types that a node has stopped handling.
    pub(super) fn first_of_stopped(&self) -> Option<usize> {
        self.first(|request| self.stopped.keys().any(|&(kind, _)| kind == request.kind))
    }

    /// Describes the stopped nodes for whose type and number `is_wanted` is true.
    pub(super) fn describe(&self, is_wanted: impl Fn(&'static str, usize) -> bool) -> Option<String> {
        describe(&self.stopped, is_wanted)
    }

    /// Describes the nodes that would count as stopped without the faults.
    pub(super) fn describe_excused(&self) -> Option<String> {
        describe(&self.excused, |_, _| true)
    }
}

fn describe(nodes: &ByNode, is_wanted: impl Fn(&'static str, usize) -> bool) -> Option<String> {
    let mut by_kind = BTreeMap::<_, Vec<(usize, Instant)>>::new();
    for (&(kind, node), first) in nodes.iter().filter(|&(&(kind, node), _)| is_wanted(kind, node)) {
        by_kind.entry(kind).or_default().push((node, first.interval.invoked));
    }
    let kinds = by_kind.iter().map(|(kind, nodes)| {
        let nodes = nodes.iter().map(|&(node, since)| format!("n{node} since {}", Seconds(since)));
        format!("{kind} at {}", list_at_most(nodes, NODES_MAX))
    });
    (!by_kind.is_empty()).then(|| format!("{}; the requests timed out", list(kinds)))
}

/// Whether the node of a request still works for its hung requests, and a service refuses its changing attempts.
///
/// A correct node can lose each race for a key until its client has timed out, and then need not respond.
pub(super) fn is_contending(
    world: &World,
    index: &LazyCell<CallIndex, impl FnOnce() -> CallIndex>,
    first: &EndedRequest,
) -> bool {
    if !world.has_calls_to_services() {
        return false;
    }
    let (journal, since) = (world.journal(), first.interval.invoked);
    if !journal.is_complete() && journal.entries().last().is_some_and(|last| last.sent < since) {
        return true;
    }

    let calls = journal.entries().iter().filter(|call| {
        call.sent >= since
            && call.src == Address::Node(first.node)
            && matches!(call.dest, Address::Service(_))
    });
    let refused =
        calls.filter(|call| index.response(call.index()).is_some_and(|response| index.is_error(response)));
    let (of_hung, of_others): (Vec<_>, Vec<_>) = refused.partition(|call| {
        index.operation(call.index()).is_none_or(|of| silence::has_timed_out(&world.history()[of.operation]))
    });
    // A request that waits for a lock repeats one attempt in vain. One that lost its races earlier does not wait.
    let by_type = world.requests_by_type();
    let can_wait =
        |request: &EndedRequest| request.interval.invoked >= since || !by_type.has_later_response(request);
    let hung = by_type.hung().filter(|request| request.node == first.node && can_wait(request)).count();
    let attempts: BTreeSet<_> = of_hung.iter().map(|call| content(call)).collect();
    attempts.len() > hung.max(world.settings().workers.div_ceil(world.settings().nodes))
        && of_hung.len() > of_others.len()
}

/// Whether a busy machine or virtual time can have kept a correct node from responding.
pub(super) fn may_be_of_machine(world: &World, request: Interval) -> bool {
    !world.slow_nodes().is_empty()
        || !world.starved_nodes().is_empty()
        || stalls::during(world, request.invoked, request.completed).is_some()
        || silence::excuse(world, request.invoked).is_some()
        || silence::thread_excuse(world).is_some()
}
