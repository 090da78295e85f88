//! Explains a request without a success: a service ignored one of its calls, or a call got no response.

use std::collections::BTreeMap;

use super::calls::Call;
use super::chain::{self, Chain};
use super::evidence::Evidence;
use super::reason::Why;
use crate::json::text::excerpt;
use crate::time::Instant;
use crate::workbench::checker::question::Missed;
use crate::workbench::environment::journal::Entry;

const KNOWN_TYPES: &str = "use a type of request that the service has: `messenger help services` lists them";
const TIMEOUT_AND_RETRY: &str =
    "a fault can drop a call or its response: give each call a timeout, and retry it";

pub(super) fn why(evidence: &Evidence<'_>, operation: usize) -> Option<Why> {
    let (request, arrived) = evidence.request(operation)?;
    let invocation = evidence.operation(operation)?;
    // A node waits in vain for an ignored call, so it responds with an indeterminate error, or not at all.
    let has_waited = invocation.error_code().is_none_or(|code| !code.is_definite());
    let is_own = |call: &&Entry| {
        call.src == request.request.dest
            && evidence.index.operation(call.index()).is_none_or(|of| of.operation == operation)
    };
    let mut calls = evidence.between_servers(arrived, invocation.interval.completed).filter(is_own);
    if let Some(call) = calls.find(|call| evidence.index.is_ignored(call)).filter(|_| has_waited) {
        let mut all = evidence.between_servers(Instant::START, call.sent);
        let first = all.find(|other| {
            other.dest == call.dest
                && evidence.kind(other) == evidence.kind(call)
                && evidence.index.is_ignored(other)
        });
        return Some(
            describe_ignored(evidence, first.unwrap_or(call), &[operation]).with_remedy(KNOWN_TYPES),
        );
    }
    if request.response.is_some() {
        return None;
    }

    let links = Chain::of(evidence, request).links;
    let last_calls: BTreeMap<_, _> = links.iter().map(|link| (link.call.request.dest, link.call)).collect();
    if last_calls.values().any(|call| call.is_dropped()) {
        return chain::why(evidence, &[operation]).map(|why| why.with_remedy(TIMEOUT_AND_RETRY));
    }
    dropped_call(evidence, request, arrived, operation).or_else(|| chain::why(evidence, &[operation]))
}

/// Explains a missing value with its write, if that never got a response because a fault dropped a call.
pub(super) fn of_missed_write(evidence: &Evidence<'_>, missed: &Missed) -> Option<Why> {
    let why = why(evidence, missed.write).filter(|why| why.remedy == Some(TIMEOUT_AND_RETRY))?;
    Some(Why { operations: vec![missed.write, missed.read], ..why })
}

/// Names the last call of an operation, if a fault has dropped it. A [`Chain`] lacks the types that never got a response.
fn dropped_call(evidence: &Evidence<'_>, root: &Call<'_>, arrived: Instant, operation: usize) -> Option<Why> {
    let Evidence { index, world, .. } = evidence;
    let is_own = |&message: &usize| {
        index.may_be_call(message) && index.operation(message).is_some_and(|of| of.is_certain)
    };
    let call = &world.journal().entries()[index.messages_of(operation).filter(is_own).last()?];
    if !call.is_lost() {
        return None;
    }

    let Entry { src: client, dest: node, .. } = root.request;
    let sentence = format!(
        "{node} received {} of {client} at {}; {} sent {} to {} and got no response: {}; {client} got no response",
        root.kind,
        evidence.time(arrived),
        call.src,
        excerpt(evidence.kind(call)),
        call.dest,
        evidence.describe_delivery(call)
    );
    Some(Why::new(sentence, &[call], &[operation]).with_remedy(TIMEOUT_AND_RETRY))
}

/// Names the first call of the test that a service has ignored. It explains a node that `is_unresponsive`.
pub(super) fn ignored_call(evidence: &Evidence<'_>, is_unresponsive: impl Fn(usize) -> bool) -> Option<Why> {
    let call = evidence
        .between_servers(Instant::START, Instant::END)
        .find(|call| evidence.index.is_ignored(call))?;
    let remedy = call.src.node().is_some_and(is_unresponsive).then_some(KNOWN_TYPES);
    Some(describe_ignored(evidence, call, &[]).with_remedy(remedy))
}

fn describe_ignored(evidence: &Evidence<'_>, call: &Entry, operations: &[usize]) -> Why {
    let sentence = format!(
        "{} ignored the unknown type `{}`, which {} sent at {}",
        call.dest,
        excerpt(evidence.kind(call)),
        call.src,
        evidence.time(call.sent)
    );
    Why::new(sentence, &[call], operations)
}
