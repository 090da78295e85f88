//! The table of failed requests, each with one cause. Only this module knows why a request can fail on a correct node.
//!
//! The causes follow from the history, the journal and the faults. [`failures`](super::failures) counts over the table.

mod calls;
mod faults;
mod machine;
mod operations;
mod reach;
mod roles;

use std::cell::LazyCell;
use std::collections::BTreeMap;

pub(super) use self::calls::DATA_CODES;
use self::calls::{FailedCalls, has_calls, is_contending, is_wrong_code};
use self::faults::FaultTimes;
pub(super) use self::faults::{active_times, reaction_time, recovery_time};
pub(super) use self::machine::{excuse, stall_during, thread_delay, wait_since};
pub(super) use self::operations::excuses_of_operations;
pub(super) use self::roles::can_have_followers;
use self::roles::{Roles, may_refer_to_leader};
use super::calls::{CallIndex, LazyIndex};
use super::spans::Spans;
use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::relay::body::is_socket_body;
use crate::workbench::workload::{by_name, properties};
use crate::workbench::world::{EndedRequest, World};

/// A row of the table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Failed {
    pub(super) request: EndedRequest,
    pub(super) cause: Cause,
    /// Whether no later request of its type has succeeded at its node.
    pub(super) is_last: bool,
    /// Whether any request of its type has succeeded at its node.
    pub(super) has_success: bool,
}

/// Why a request has failed. The first cause that fits counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// An error about the data, such as a missing key.
    Refusal,
    /// Error 10 or 12, or a call to a service with an unknown type.
    Mistake,
    /// An error of a node that is not the leader.
    Follower,
    /// A fault, or the recovery from it.
    Fault,
    /// The node can still lack its first leader.
    Election,
    /// A timeout while the node still works: it responds late, or loses each race for a key.
    Slow,
    /// Other programs took the CPU, virtual time passed during a wait in real time, or the journal cannot show a race.
    Machine,
    /// A call of the request has failed, or the node was still waiting for calls at its timeout.
    FailedCall,
    /// The leader can have changed without a fault.
    LeaderChange,
    /// The journal lacks the calls of the request: they use sockets, or follow its limit.
    Unrecorded,
    Unexplained,
}

/// Returns the failed requests of a test, the earliest first.
pub(super) fn failed_requests<'a>(world: &'a World, index: LazyIndex<'a>) -> Vec<Failed> {
    let by_type = world.requests_by_type();
    let faults = LazyCell::new(|| FaultTimes::new(world));
    let roles = LazyCell::new(|| Roles::of(world));
    let calls = LazyCell::new(|| FailedCalls::of(world, index()));
    let is_starved = LazyCell::new(|| !world.starved_nodes().is_empty());
    let has_sockets = LazyCell::new(|| has_socket_calls(world));
    let mut contends = BTreeMap::new();

    let mut cause = |request: &EndedRequest, is_last: bool| {
        let (&EndedRequest { node, kind, interval, .. }, code) = (request, request.error_code());
        let is_recorded = interval.completed < world.journal().recorded_until();
        if is_refusal(world, request) {
            Cause::Refusal
        } else if code.is_some_and(is_wrong_code)
            || (is_last && world.has_calls_to_services() && calls.has_ignored(node, interval))
        {
            Cause::Mistake
        } else if roles.is_follower(request) {
            Cause::Follower
        } else if faults.cover(node, interval, code) {
            Cause::Fault
        } else if roles.lacks_first_leader(request) {
            Cause::Election
        } else if code.is_none()
            && (by_type.precedes_late_response(request)
                || *contends
                    .entry((node, kind, is_last))
                    .or_insert_with(|| is_contending(world, index, request, is_last)))
        {
            Cause::Slow
        } else if *is_starved
            || excuse(world, interval.invoked, interval.completed).is_some()
            || thread_delay(world).is_some()
            || (code.is_none() && !is_recorded && world.has_calls_to_services())
        {
            Cause::Machine
        } else if has_calls(world, node) && calls.explain(request) {
            Cause::FailedCall
        } else if roles.may_lack_leader(request) {
            Cause::LeaderChange
        } else if *has_sockets || (!is_recorded && has_calls(world, node)) {
            Cause::Unrecorded
        } else {
            Cause::Unexplained
        }
    };

    let mut requests = by_type.failed.clone();
    requests.sort_by_key(|request| request.operation);
    let row = |request: EndedRequest| {
        let success = by_type.latest_success(&request);
        let is_last = success.is_none_or(|at| at < request.interval.invoked);
        Failed { request, cause: cause(&request, is_last), is_last, has_success: success.is_some() }
    };
    requests.into_iter().map(row).collect()
}

/// Returns the times at which a correct node can log an exception that it has handled.
///
/// These are its active faults, its refusals and its failed calls.
pub(super) fn times_of_setbacks(world: &World, index: &CallIndex) -> BTreeMap<usize, Spans> {
    let calls = FailedCalls::of(world, index);
    let of_node = |node| {
        let is_chosen = |request: &&EndedRequest| {
            request.node == node && (is_refusal(world, request) || may_refer_to_leader(world, request))
        };
        let refusals = world.requests_by_type().failed.iter().filter(is_chosen);
        let refusals = refusals
            .map(|refused| (refused.interval.invoked, refused.interval.completed + reaction_time(world)));
        let unrecorded = has_calls(world, node).then(|| (world.journal().recorded_until(), Instant::END));
        (node, active_times(world, node).chain(refusals).chain(calls.times(node)).chain(unrecorded).collect())
    };
    world.settings().node_numbers().map(of_node).collect()
}

/// Whether the state of the tested object can be the reason for an error.
fn is_refusal(world: &World, request: &EndedRequest) -> bool {
    let (properties, Some(code)) = (properties(world.workload()), request.error_code()) else { return false };
    if properties.may_refuse_a_kind {
        return request.end.is_handled()
            || (is_wrong_code(code) && world.requests_by_type().has_handled(request.node, request.kind));
    }
    // Only a user's workload has codes of its own.
    let is_own = code.name().is_none() && by_name(world.workload().name()).is_none();
    (is_own || code == ErrorCode::ABORT || DATA_CODES.contains(&code))
        && !properties.never_refused.contains(&request.kind)
}

/// Whether nodes have used sockets to reach each other or another program.
fn has_socket_calls(world: &World) -> bool {
    let waits = world.waits();
    let has_traffic = || world.journal().entries().iter().any(|entry| is_socket_body(&entry.body));
    waits.has_connected_nodes
        || waits.has_outside_connection
        || !waits.outside_peers.is_empty()
        || (waits.uses_sockets && has_traffic())
}
