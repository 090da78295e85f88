//! Explains results that occur twice, and failures after a message that arrived twice.

use super::calls::{Call, header};
use super::evidence::Evidence;
use super::reason::Why;
use crate::time::{Duration, Instant};
use crate::workbench::cluster::{Failure, FailureKind};
use crate::workbench::environment::journal::Address;

/// Maximum time from a message to the exit that it causes. In real time, a runtime first prints its trace.
const EXIT_DELAY_MAX: Duration = Duration::from_millis(200);

/// Names a message whose second copy was among the last input of a node that crashed or failed an assertion.
pub(super) fn before_failure(evidence: &Evidence<'_>, failure: &Failure) -> Option<Why> {
    if !matches!(failure.kind, FailureKind::Crash | FailureKind::Panic(_) | FailureKind::Assertion(_)) {
        return None;
    }

    // A node that failed an assertion can still respond in the same instant.
    let node = Address::Node(failure.node);
    let last_sent = evidence.sent(Instant::START, failure.at).iter().rfind(|entry| entry.src == node)?.sent;
    let inputs = evidence.inputs(node, last_sent, failure.at);
    let &(again, duplicate) = inputs.iter().rfind(|(at, input)| input.received.get(1) == Some(at))?;
    if failure.at.saturating_since(again) > EXIT_DELAY_MAX {
        return None;
    }

    let [first, again] = evidence.times([duplicate.received[0], again]);
    let sentence = format!(
        "the network delivered {} from {} to {node} twice, at {first} and at {again}, just before {node} failed",
        header(duplicate).kind,
        duplicate.src,
    );
    Some(Why::new(sentence, &[duplicate], &[]))
}

/// Explains why two operations got the same result, although only one of them may get it.
pub(super) fn given_twice(evidence: &Evidence<'_>, first: usize, again: usize, what: &str) -> Option<Why> {
    let ((one, _), (two, _)) = (evidence.request(first)?, evidence.request(again)?);
    // The result can be from another node or a service.
    if !evidence.is_local(one) || !evidence.is_local(two) {
        return None;
    }

    let (node, other) = (one.request.dest, two.request.dest);
    let sentence = if node == other {
        let killed = evidence.last_kill(node, one.responded(), two.responded())?;
        let [assigned, killed] = evidence.times([one.responded(), killed]);
        format!(
            "{node} assigned {what} at {assigned}, was killed at {killed}, and assigned it again after its restart"
        )
    } else {
        let reaches = |from: &Call<'_>, to: &Call<'_>| {
            evidence.reached(from.request, to.responded()).contains_key(&to.request.dest)
        };
        if reaches(one, two) || reaches(two, one) {
            return None;
        }
        let [one_at, two_at] = evidence.times([one.responded(), two.responded()]);
        format!(
            "{node} assigned {what} at {one_at}, and {other} assigned it at {two_at}, each from its own state: no message \
             from {node} since then had reached {other}"
        )
    };
    Some(Why::new(sentence, &[], &[first, again]))
}
