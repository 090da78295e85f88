//! Explains why a value occurs twice: a node received it twice, or two nodes assigned it without messages between them.

use super::evidence::{Evidence, has_arrived};
use super::reason::Why;
use crate::workbench::checker::question::Mark;
use crate::workbench::environment::journal::{Address, Entry};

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
    let responded = reader.interval.completed;
    let received: Vec<&Entry> = evidence
        .carrying(mark, written, responded)
        .filter(|entry| entry.dest.node() == Some(node) && has_arrived(entry, responded))
        .collect();

    if let Some(entry) =
        received.iter().find(|entry| entry.received.len() > 1 && entry.received[1] <= responded)
    {
        let [one, two] = [entry.received[0], entry.received[1]].map(|at| evidence.time(at));
        let sentence = format!(
            "the network duplicated the message with {name} that {} sent to n{node} at {}: it arrived at {one} and at {two}",
            entry.src,
            evidence.time(entry.sent)
        );
        return Some(Why::new(sentence, &[entry], &[write, read]));
    }

    let origin = |entry: &Entry| format!("{} at {}", entry.src, evidence.time(entry.sent));
    let sentence = match &received[..] {
        [one, two, ..] => format!("n{node} received {name} from {} and from {}", origin(one), origin(two)),
        [one] if writer.node == node => {
            format!("n{node} received {name} from its client, and from {}", origin(one))
        }
        [one] => format!("n{node} received {name} only once, from {}", origin(one)),
        [] if writer.node == node => format!("n{node} received {name} only once, from its client"),
        [] => return None,
    };
    Some(Why::new(sentence, &received, &[write, read]))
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
