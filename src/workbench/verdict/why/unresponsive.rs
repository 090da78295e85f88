//! Explains why a node stopped responding: finds the node's own request that has no response.

use super::evidence::{Call, Evidence, arrival, has_arrived, header};
use super::reason::Why;
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::text::format::counted;

/// Maximum calls without a response that are examined. Each one takes a pass over the journal for each node.
const CALLS_MAX: usize = 16;

pub(super) fn why(evidence: Evidence<'_>, node: usize, since: Instant) -> Option<Why> {
    let end = evidence.world.now();
    let address = Address::Node(node);
    let request = evidence
        .sent(since, end)
        .iter()
        .find(|entry| entry.src.is_client() && entry.dest == address && header(entry).msg_id.is_some())?;
    // The `src` is the client's name, which `Names::client` also returns for its process.
    let what = format!("{} of {} at {}", header(request).kind, request.src, evidence.time(request.sent));

    let Some(arrived) = arrival(request) else {
        let delivery = evidence.describe_delivery(request);
        let sentence = format!("the first request without a response is {what}; {delivery}");
        return Some(Why::new(sentence, &[request], &[]));
    };

    let calls = evidence.calls(address, busy_since(evidence, address, request).unwrap_or(request.sent), end);
    let is_open = |call: &&Call<'_>| call.response.is_none_or(|response| !has_arrived(response, end));
    // A call after the client's timeout is not the cause.
    let timeout = arrived + evidence.world.answer_within();
    let mut open = calls.iter().filter(|call| call.request.sent <= timeout).filter(is_open).take(CALLS_MAX);
    if let Some(call) = open.find(|call| !is_one_way(evidence, address, &header(call.request).kind)) {
        let sentence = format!(
            "n{node} sent {} to {} at {} and got no response: {}; the first request that n{node} did not answer is {what}",
            header(call.request).kind,
            call.request.dest,
            evidence.time(call.request.sent),
            describe_open_call(evidence, call),
        );
        return Some(Why::new(sentence, &[call.request, request], &[]));
    }

    let activity = describe_activity(evidence, address, arrived);
    let sentence = format!("n{node} received {what}, its first request without a response, and {activity}");
    Some(Why::new(sentence, &[request], &[]))
}

/// Whether messages of a type need no response, although many libraries give each message a `msg_id`: no node got a response
/// to one, and this node responded to a client after it had sent one.
fn is_one_way(evidence: Evidence<'_>, node: Address, kind: &str) -> bool {
    let end = evidence.world.now();
    let has_kind = |call: &Call<'_>| header(call.request).kind == kind;
    let nodes = evidence.world.settings().node_numbers().map(Address::Node);
    let mut all = nodes.flat_map(|node| evidence.calls(node, Instant::START, end));
    if all.any(|call| call.response.is_some() && has_kind(&call)) {
        return false;
    }

    let first = evidence.calls(node, Instant::START, end).into_iter().find(has_kind);
    first.is_some_and(|Call { request, .. }| {
        let mut later = evidence.sent(request.sent, end).iter().filter(|entry| entry.id > request.id);
        later.any(|entry| entry.src == node && entry.dest.is_client())
    })
}

/// Explains why no response to a call arrived.
fn describe_open_call(evidence: Evidence<'_>, call: &Call<'_>) -> String {
    let Some(arrived) = arrival(call.request) else { return evidence.describe_delivery(call.request) };
    match call.response {
        Some(response) => format!(
            "the response was sent at {}, but {}",
            evidence.time(response.sent),
            evidence.describe_delivery(response)
        ),
        None => {
            format!("it arrived at {}, and {} sent no response", evidence.time(arrived), call.request.dest)
        }
    }
}

/// Describes the messages that a node sent to other nodes and services since a time.
fn describe_activity(evidence: Evidence<'_>, node: Address, since: Instant) -> String {
    let end = evidence.world.now();
    let messages = evidence.between_servers(since, end);
    let sent: Vec<&Entry> = messages.filter(|entry| entry.src == node).collect();
    match sent.last() {
        None if evidence.sent(since, end).iter().any(|entry| entry.src == node && entry.sent > since) => {
            "sent messages only to clients after that".to_owned()
        }
        None => "sent no message after that".to_owned(),
        Some(last) => format!(
            "sent {} to other nodes after that, the last at {}",
            counted(sent.len(), "message"),
            evidence.time(last.sent)
        ),
    }
}

/// Returns when the node received the last request that it answered before `unanswered`. The node can have waited for a
/// response to its own request since then.
fn busy_since(evidence: Evidence<'_>, node: Address, unanswered: &Entry) -> Option<Instant> {
    let earlier = evidence.sent(Instant::START, unanswered.sent);
    let response = earlier.iter().rfind(|entry| entry.src == node && entry.dest.is_client())?;
    let msg_id = header(response).in_reply_to;
    let request = earlier
        .iter()
        .rfind(|entry| entry.src == response.dest && entry.dest == node && header(entry).msg_id == msg_id)?;
    arrival(request)
}
