//! Explains why a node stopped responding: finds the node's own request that has no response.

use super::evidence::{Evidence, first, is_there, numbers};
use super::reason::Why;
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::text::format::{Seconds, counted};

pub(super) fn why(evidence: Evidence<'_>, node: usize, since: Instant) -> Option<Why> {
    let (end, address) = (evidence.world.now(), Address::Node(node));
    let asked = evidence
        .sent(since, end)
        .iter()
        .find(|entry| entry.src.is_client() && entry.dest == address && numbers(entry).msg_id.is_some())?;
    let what = format!("{} of {} at {}", numbers(asked).kind, asked.src, Seconds(asked.sent));
    let Some(arrived) = first(asked) else {
        let sentence = format!("the first request without a response is {what}; {}", evidence.fate(asked));
        return Some(Why::new(sentence, &[asked], &[]));
    };
    let calls = evidence.calls(address, busy_since(evidence, address, asked), end);
    let is_open = |call: &(_, Option<&Entry>)| !call.1.is_some_and(|response| is_there(response, end));
    if let Some((call, response)) = calls.into_iter().find(is_open) {
        let reason = match (first(call), response) {
            (None, _) => evidence.fate(call),
            (_, Some(response)) => {
                format!(
                    "the response was sent at {}, but {}",
                    Seconds(response.sent),
                    evidence.fate(response)
                )
            }
            (Some(arrived), None) => {
                format!("it arrived at {}, and {} sent no response", Seconds(arrived), call.dest)
            }
        };
        let sentence = format!(
            "n{node} sent {} to {} at {} and got no response: {reason}; the first request that n{node} did not answer is {what}",
            numbers(call).kind,
            call.dest,
            Seconds(call.sent),
        );
        return Some(Why::new(sentence, &[call, asked], &[]));
    }
    let sent: Vec<&Entry> =
        evidence.between_servers(arrived, end).filter(|entry| entry.src == address).collect();
    let activity = match sent.last() {
        None => "sent no message after that".to_owned(),
        Some(last) => {
            format!(
                "sent {} to other nodes after that, the last at {}",
                counted(sent.len(), "message"),
                Seconds(last.sent)
            )
        }
    };
    let sentence = format!("n{node} received {what}, its first request without a response, and {activity}");
    Some(Why::new(sentence, &[asked], &[]))
}

/// Returns when the node received the last request that it answered before `asked`. The node can have waited for a response to
/// its own request since then.
fn busy_since(evidence: Evidence<'_>, node: Address, asked: &Entry) -> Instant {
    let before = evidence.sent(Instant::START, asked.sent);
    let answer = before.iter().rev().find(|entry| entry.src == node && entry.dest.is_client());
    let request = answer.and_then(|answer| {
        let id = numbers(answer).in_reply_to;
        let is_it =
            |entry: &&Entry| (entry.src, entry.dest) == (answer.dest, node) && numbers(entry).msg_id == id;
        before.iter().rev().find(is_it)
    });
    request.and_then(first).unwrap_or(asked.sent)
}
