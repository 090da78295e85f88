//! Explains why a node stopped responding: follows the request with which that began.

use super::calls::Call;
use super::chain::{Chain, describe_open};
use super::evidence::{Evidence, sent};
use super::reason::Why;
use crate::time::Instant;
use crate::workbench::environment::journal::Address;

pub(super) fn why(evidence: &Evidence<'_>, node: usize, since: Instant) -> Option<Why> {
    let node = Address::Node(node);
    let is_unanswered = |call: &&Call<'_>| {
        let timeout = call.request.sent + evidence.world.answer_within();
        call.request.src.is_client() && call.request.dest == node && call.response_by(timeout).is_none()
    };
    let call = evidence.calls(since, Instant::END).iter().find(is_unanswered)?;
    let request = call.request;
    // The `src` is the client's name, which `Names::client` also returns for its process.
    let what = format!("{} of {} at {}", call.kind, request.src, evidence.time(request.sent));

    let Some(arrived) = request.arrival() else {
        let delivery = evidence.describe_delivery(request);
        let sentence = format!("{what} did not reach {node}: {delivery}");
        return Some(Why::new(sentence, &[request], &[]));
    };

    let last_sent = sent(evidence.world, arrived, Instant::END)
        .iter()
        .rfind(|entry| entry.src == node && entry.id > request.id);
    let is_silent = last_sent.is_none();
    let (activity, mut messages) = match last_open_call(evidence, node, arrived) {
        Some(last) if is_silent => {
            let sent = evidence.time(last.request.sent);
            let call = format!("{} to {} at {sent}", last.kind, last.request.dest);
            (
                format!("its last call, {call}, got no response: {}", describe_open(evidence, last)),
                vec![last.request],
            )
        }
        _ if is_silent => (format!("{node} sent no message after that"), Vec::new()),
        _ => {
            let chain = Chain::of(evidence, call);
            (chain.describe()?, chain.messages())
        }
    };
    messages.push(request);
    let late = if call.response.is_some() { " in time" } else { "" };
    let why =
        Why::new(format!("{node} received {what}, which got no response{late}; {activity}"), &messages, &[]);
    let is_blocked = last_open_call(evidence, node, Instant::END)
        .is_some_and(|call| last_sent.is_none_or(|last| last.id == call.request.id));
    Some(why.with_remedy(
        is_blocked.then_some("keep handling messages while a call is pending, and give each call a timeout"),
    ))
}

/// The last call of a node up to the time `by`, if it has no response, and the node has responded to no later request.
fn last_open_call<'a>(evidence: &'a Evidence<'a>, node: Address, by: Instant) -> Option<&'a Call<'a>> {
    let is_served = |call: &Call<'_>| call.request.dest == node && call.response.is_some();
    let last = evidence
        .calls(Instant::START, by)
        .iter()
        .rfind(|call| call.request.src == node || is_served(call))?;
    (last.request.src == node && last.response_by(Instant::END).is_none()).then_some(last)
}
