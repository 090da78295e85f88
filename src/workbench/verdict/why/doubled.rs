//! Explains why a value occurs twice: a node received it twice, or two nodes assigned it without messages between them.

use super::evidence::{Evidence, is_there};
use super::reason::Why;
use crate::workbench::checker::question::Mark;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::Invocation;
use crate::workbench::text::format::Seconds;

/// Explains why a node has the value of one write twice.
pub(super) fn shown_twice(
    evidence: Evidence<'_>,
    write: usize,
    name: &str,
    mark: &Mark,
    read: usize,
) -> Option<Why> {
    let (by, shown) = (evidence.operation(write)?, evidence.operation(read)?);
    let (written, node) = (evidence.asked(by)?.arrived, shown.node);
    let answered = shown.interval.completed;
    let came: Vec<&Entry> = evidence
        .carrying(mark, written, answered)
        .filter(|entry| entry.dest.node() == Some(node) && is_there(entry, answered))
        .collect();
    if let Some(entry) = came.iter().find(|entry| entry.received.len() > 1 && entry.received[1] <= answered) {
        let [one, two] = [entry.received[0], entry.received[1]].map(Seconds);
        let sentence = format!(
            "the network duplicated the message with {name} that {} sent to n{node} at {}: it arrived at {one} and at {two}",
            entry.src,
            Seconds(entry.sent)
        );
        return Some(Why::new(sentence, &[entry], &[write, read]));
    }
    let sent = |entry: &Entry| format!("{} at {}", entry.src, Seconds(entry.sent));
    let sentence = match &came[..] {
        [one, two, ..] => format!("n{node} received {name} from {} and from {}", sent(one), sent(two)),
        [one] if by.node == node => {
            format!("n{node} received {name} from its client, and from {}", sent(one))
        }
        [one] => format!("n{node} received {name} only once, from {}", sent(one)),
        [] if by.node == node => format!("n{node} received {name} only once, from its client"),
        [] => return None,
    };
    Some(Why::new(sentence, &came, &[write, read]))
}

/// Explains why two operations got the same result, although only one of them may get it.
pub(super) fn given_twice(evidence: Evidence<'_>, first: usize, again: usize, what: &str) -> Option<Why> {
    let (one, two) = (evidence.operation(first)?, evidence.operation(again)?);
    let (one_at, two_at) = (one.interval.completed, two.interval.completed);
    let sentence = if one.node == two.node {
        let node = one.node;
        let window = evidence.killed(node, one_at, two_at)?;
        format!(
            "n{node} assigned {what} at {}, was killed at {}, and assigned it again after its restart",
            Seconds(one_at),
            Seconds(window.from)
        )
    } else {
        if evidence.reached(one, two_at)?.contains_key(&Address::Node(two.node)) {
            return None;
        }
        let gave =
            |of: &Invocation| format!("n{} assigned {what} at {}", of.node, Seconds(of.interval.completed));
        format!(
            "{}, and {}: no message from n{} had reached n{} in between, directly or through others",
            gave(one),
            gave(two),
            one.node,
            two.node
        )
    };
    Some(Why::new(sentence, &[], &[first, again]))
}
