//! Explains a crash by the last input of its node: a long line, or a message that arrived twice.

use super::evidence::{Evidence, sent};
use super::reason::{NO_DUPLICATES, Why};
use crate::time::{Duration, Instant};
use crate::workbench::cluster::{Failure, FailureKind};
use crate::workbench::environment::journal::Address;
use crate::workbench::text::format::thousands;

/// The longest line that Go's `bufio.Scanner` reads by default.
const GO_LINE_MAX: usize = 64 << 10;

/// Bytes of a line around its body, for short names.
const ENVELOPE_BYTES: usize = r#"{"id":1000,"src":"n0","dest":"n1","body":}"#.len();

/// Maximum time from a message to the exit that it causes. In real time, a runtime first prints its trace.
const EXIT_DELAY_MAX: Duration = Duration::from_millis(200);

/// Names a message whose second copy was among the last input of a node that crashed or failed an assertion.
pub(super) fn duplicate(evidence: &Evidence<'_>, failure: &Failure) -> Option<Why> {
    if !matches!(failure.kind, FailureKind::Crash | FailureKind::Panic(_) | FailureKind::Assertion(_)) {
        return None;
    }

    // A node that failed an assertion can still respond in the same instant.
    let node = Address::Node(failure.node);
    let last_sent =
        sent(evidence.world, Instant::START, failure.at).iter().rfind(|entry| entry.src == node)?.sent;
    let inputs = evidence.inputs(node, last_sent, failure.at);
    let &(again, duplicate) = inputs.iter().rfind(|(at, input)| input.received.get(1) == Some(at))?;
    if failure.at.saturating_since(again) > EXIT_DELAY_MAX {
        return None;
    }

    let [first, again] = evidence.times([duplicate.received[0], again]);
    let sentence = format!(
        "the network delivered {} from {} to {node} twice, at {first} and at {again}, just before {node} failed. \
         {NO_DUPLICATES}",
        evidence.kind(duplicate),
        duplicate.src,
    );
    Some(Why::new(sentence, &[duplicate], &[]))
}

/// Names a line above the limit of Go that a node got just before its exit, unless it has outlasted an earlier one.
pub(super) fn long_line(evidence: &Evidence<'_>, failure: &Failure) -> Option<Why> {
    let node = Address::Node(failure.node);
    let inputs = evidence.inputs(node, Instant::START, failure.at);
    let &(at, message) = inputs.iter().find(|(_, input)| input.body.len() + ENVELOPE_BYTES > GO_LINE_MAX)?;
    if failure.kind != FailureKind::Crash || failure.at.saturating_since(at) > EXIT_DELAY_MAX {
        return None;
    }

    let sentence = format!(
        "{node} exited just after {} from {}, whose body has {} bytes; Maelstrom's Go library reads lines of at most 64 KiB",
        evidence.kind(message),
        message.src,
        thousands(message.body.len())
    );
    Some(
        Why::new(sentence, &[message], &[])
            .with_remedy("send shorter messages, or raise the limit of the node's reader"),
    )
}
