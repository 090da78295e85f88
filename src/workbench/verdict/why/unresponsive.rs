//! Explains why a node stopped responding: finds the node's own request that has no response.

use super::evidence::{Call, Evidence, arrival, has_arrived, header};
use super::reason::Why;
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::text::format::counted;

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
    if let Some(call) = calls.iter().filter(|call| call.request.sent <= timeout).find(is_open) {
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
