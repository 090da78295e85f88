//! Explains why a value occurs twice: a node received it twice, or two nodes assigned it without messages between them.

use super::evidence::{Evidence, arrivals, has_arrived, header};
use super::reason::Why;
use crate::time::{Duration, Instant};
use crate::workbench::checker::question::Mark;
use crate::workbench::cluster::{Failure, FailureKind};
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::text::format::counted;

/// Maximum time from a message to the exit that it causes. In real time, a runtime first prints its trace.
const EXIT_DELAY_MAX: Duration = Duration::from_millis(200);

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
///
/// Returns `None` if all of the `wrong` operations had ended before the first duplicate.
pub(super) fn only_fault(evidence: Evidence<'_>, wrong: &[usize]) -> Option<Why> {
    if evidence.world.faults().iter().any(|window| window.fault != Fault::Duplicate) {
        return None;
    }

    let messages = evidence.between_servers(Instant::START, Instant::END);
    let duplicates: Vec<_> = messages.filter(|entry| entry.received.len() > 1).collect();
    let first = *duplicates.first()?;
    let ends = wrong.iter().filter_map(|&index| Some(evidence.operation(index)?.interval.completed));
    if ends.max().is_some_and(|last| duplicates.iter().all(|entry| arrivals(entry, last) < 2)) {
        return None;
    }

    let sentence = format!(
        "possibly the fault `duplicate`: the network delivered {} twice, first {} from {} to {} at {}",
        counted(duplicates.len(), "message"),
        header(first).kind,
        first.src,
        first.dest,
        evidence.time(first.sent)
    );
    Some(Why::new(sentence, &[first], &[]))
}

/// Names the last duplicate before a wrong operation, if no other fault had an effect until then.
pub(super) fn before(evidence: Evidence<'_>, operation: usize) -> Option<Why> {
    let responded = evidence.responded(evidence.operation(operation)?);
    let has_dropped =
        evidence.between_servers(Instant::START, responded).any(|entry| entry.dropped.is_some());
    let is_harmless = |window: &Window| {
        window.from > responded || matches!(window.fault, Fault::Duplicate | Fault::Partition | Fault::Loss)
    };
    if has_dropped || !evidence.world.faults().iter().all(is_harmless) {
        return None;
    }

    let last = evidence
        .between_servers(Instant::START, responded)
        .filter(|entry| arrivals(entry, responded) > 1)
        .last()?;
    let sentence = format!(
        "{}, and no other fault had an effect before the wrong result",
        describe_duplicate(evidence, last)
    );
    Some(Why::new(sentence, &[last], &[]))
}

/// Names a message whose second copy was among the last input of a node that crashed or failed an assertion.
pub(super) fn before_failure(evidence: Evidence<'_>, failure: &Failure) -> Option<Why> {
    if !matches!(failure.kind, FailureKind::Crash | FailureKind::Panic(_) | FailureKind::Assertion(_)) {
        return None;
    }

    // A node that failed an assertion can still respond in the same instant.
    let node = Address::Node(failure.node);
    let messages = evidence.sent(Instant::START, failure.at);
    let last_sent = messages.iter().rfind(|entry| entry.src == node)?.sent;
    let duplicate = messages
        .iter()
        .filter(|entry| entry.dest == node && entry.received.get(1).is_some_and(|again| *again >= last_sent))
        .max_by_key(|entry| entry.received[1])
        .filter(|entry| failure.at.saturating_since(entry.received[1]) <= EXIT_DELAY_MAX)?;

    let sentence = format!("{}, just before {node} failed", describe_duplicate(evidence, duplicate));
    Some(Why::new(sentence, &[duplicate], &[]))
}

fn describe_duplicate(evidence: Evidence<'_>, entry: &Entry) -> String {
    let [one, two] = [entry.received[0], entry.received[1]].map(|at| evidence.time(at));
    format!(
        "possibly the fault `duplicate`: the network delivered {} from {} to {} twice, at {one} and at {two}",
        header(entry).kind,
        entry.src,
        entry.dest
    )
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
