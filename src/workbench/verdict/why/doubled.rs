//! Explains why a value occurs twice: a node received it twice, or two nodes assigned it without messages between them.

use super::evidence::{Evidence, arrivals, has_arrived, header};
use super::reason::Why;
use crate::time::Instant;
use crate::workbench::checker::question::Mark;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::text::format::counted;

/// Explains why a node has the value of one write twice.
pub(super) fn shown_twice(
    evidence: Evidence<'_>,
    write: usize,
    name: &str,
    mark: &Mark,
    read: usize,
) -> Option<Why> {
    let writer = evidence.operation(write)?;
    let reader = evidence.operation(read)?;
    let written = evidence.first_request(writer)?.arrived;
    let node = reader.node;
    let responded = evidence.responded(reader);
    let received: Vec<&Entry> = evidence
        .carrying(mark, written, responded)
        .filter(|entry| entry.dest.node() == Some(node) && has_arrived(entry, responded))
        .collect();

    if let Some(entry) = duplicated(evidence, mark, node, written, responded) {
        let [one, two] = [entry.received[0], entry.received[1]].map(|at| evidence.time(at));
        let sentence = format!(
            "the network duplicated the message with {name} that {} sent to {} at {}: it arrived at {one} and at {two}",
            entry.src,
            entry.dest,
            evidence.time(entry.sent)
        );
        return Some(Why::new(sentence, &[entry], &[write, read]));
    }

    // Another duplicate can have the value in encoded form, and `received` has no responses of services.
    let has_duplicates =
        evidence.between_servers(written, responded).any(|entry| arrivals(entry, responded) > 1);
    if has_duplicates || evidence.is_sent_by_service(mark, node, written, responded) {
        return None;
    }

    let origin = |entry: &Entry| format!("{} at {}", entry.src, evidence.time(entry.sent));
    let has_responses =
        || evidence.calls(Address::Node(node), written, responded).iter().any(|call| call.response.is_some());
    let sentence = match &received[..] {
        [one, two, ..] => format!("n{node} received {name} from {} and from {}", origin(one), origin(two)),
        [one] if writer.node == node => {
            format!("n{node} received {name} from its client, and from {}", origin(one))
        }
        // Another node can have stored the value twice, and returned only the second offset.
        _ if has_responses() => return None,
        [one] => format!("n{node} received {name} only once, from {}", origin(one)),
        [] if writer.node == node => format!("n{node} received {name} only once, from its client"),
        [] => return None,
    };
    Some(Why::new(sentence, &received, &[write, read]))
}

/// The first message with a value that arrived twice: at `node`, or at a node that sent the value on afterwards.
fn duplicated<'a>(
    evidence: Evidence<'a>,
    mark: &Mark,
    node: usize,
    from: Instant,
    to: Instant,
) -> Option<&'a Entry> {
    evidence.carrying(mark, from, to).filter(|entry| arrivals(entry, to) > 1).find(|entry| {
        entry.dest.node() == Some(node)
            || evidence.carrying(mark, entry.received[1], to).any(|later| later.src == entry.dest)
    })
}

/// States that the network duplicated messages, if the test has no other kind of fault.
pub(super) fn only_fault(evidence: Evidence<'_>) -> Option<Why> {
    if evidence.world.faults().iter().any(|window| window.fault != Fault::Duplicate) {
        return None;
    }

    let mut duplicates =
        evidence.between_servers(Instant::START, Instant::END).filter(|entry| entry.received.len() > 1);
    let first = duplicates.next()?;
    let sentence = format!(
        "possibly the fault `duplicate`: the network delivered {} twice, first {} from {} to {} at {}",
        counted(1 + duplicates.count(), "message"),
        header(first).kind,
        first.src,
        first.dest,
        evidence.time(first.sent)
    );
    Some(Why::new(sentence, &[first], &[]))
}

/// Explains why two operations got the same result, although only one of them may get it.
pub(super) fn given_twice(evidence: Evidence<'_>, first: usize, again: usize, what: &str) -> Option<Why> {
    let one = evidence.operation(first)?;
    let two = evidence.operation(again)?;
    let one_at = one.interval.completed;
    let two_at = two.interval.completed;

    let sentence = if one.node == two.node {
        let node = one.node;
        let window = evidence.kill_between(node, one_at, two_at)?;
        format!(
            "n{node} assigned {what} at {}, was killed at {}, and assigned it again after its restart",
            evidence.time(one_at),
            evidence.time(window.from)
        )
    } else {
        if evidence.reached(one, two_at)?.contains_key(&Address::Node(two.node)) {
            return None;
        }
        format!(
            "n{one} assigned {what} at {}, and n{two} assigned {what} at {}: no message from n{one} had reached n{two} in \
             between, directly or through others",
            evidence.time(one_at),
            evidence.time(two_at),
            one = one.node,
            two = two.node
        )
    };
    Some(Why::new(sentence, &[], &[first, again]))
}
