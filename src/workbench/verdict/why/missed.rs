//! Explains why an operation did not see an earlier write.

use super::calls::Call;
use super::chain::{Chain, Link};
use super::element;
use super::evidence::Evidence;
use super::reason::{AWAIT_SUCCESS, STORE, Why};
use super::stale::StaleRead;
use crate::workbench::checker::question::{Mark, Missed};
use crate::workbench::environment::journal::Entry;
use crate::workbench::history::{Invocation, micro_ops};
use crate::workbench::text::format::span;
use crate::workbench::verdict::calls::body::field;

pub(super) fn why(evidence: &Evidence<'_>, missed: &Missed) -> Option<Why> {
    let (write, written) = evidence.request(missed.write)?;
    let (read, _) = evidence.request(missed.read)?;
    let response = read.response?;
    if response.sent < written || has_read(evidence.operation(missed.read)?, &missed.mark) {
        return None;
    }
    if missed.mark.key.is_none() && evidence.is_local(read) {
        return element::why(evidence, missed, write, read);
    }

    let operations = [missed.write, missed.read];
    if let Some(stale) = StaleRead::of_request(evidence, read) {
        let sentence = format!(
            "{} misses {}, possibly by a stale read: {}",
            read.kind,
            missed.name,
            stale.describe(evidence)
        );
        return Some(Why::new(sentence, &stale.messages(), &operations));
    }

    let is_acknowledged = evidence.operation(missed.write)?.answer().is_some();
    let (writer, verb, at) = match write.response.filter(|_| is_acknowledged) {
        Some(acknowledgement) => (acknowledgement.src, "acknowledged", acknowledgement.sent),
        None => (write.request.dest, "received", written),
    };
    let observation = not_stored(evidence, write, read)
        .or_else(|| unreachable(evidence, write, response))
        .or_else(|| restart(evidence, write, read))?;
    let [responded, at] = evidence.times([response.sent, at]);
    let sentence = format!(
        "{} of {} at {responded} misses {}, which {writer} {verb} at {at}: {}",
        read.kind, read.request.dest, missed.name, observation.sentence
    );
    Some(Why { sentence, operations: operations.to_vec(), ..observation })
}

/// Lists the calls of an acknowledged write, if a service refused the last one, or if one had not reached its service when a
/// read began that asks this service for the same key.
fn not_stored<'a>(evidence: &'a Evidence<'a>, write: &'a Call<'a>, read: &'a Call<'a>) -> Option<Why> {
    let chain = Chain::of(evidence, write);
    let target = |link: &Link<'_>| (link.call.request.dest, field(link.call.request, "key"));
    let read_targets: Vec<_> = Chain::of(evidence, read).links.iter().map(target).collect();
    let is_late = |link: &Link<'_>| {
        link.call.changes_service()
            && !link.call.request.has_arrived(read.request.sent)
            && read_targets.contains(&target(link))
    };
    let is_early = write.responded() <= read.request.sent && chain.links.iter().any(is_late);
    if !is_early && !chain.ignores_refusal() {
        return None;
    }
    let text = format!("for that {}, {}", write.kind, chain.describe()?);
    Some(Why::new(text, &chain.messages(), &[]).with_remedy(AWAIT_SUCCESS))
}

/// States that no message can have brought a write to the sender of a response.
///
/// The sentence names no dropped message: with quorums that is normal, and the bug is the response.
fn unreachable(evidence: &Evidence<'_>, write: &Call<'_>, response: &Entry) -> Option<Why> {
    let (writer, reader) = (write.request.dest, response.src);
    let reached = evidence.reached(write.request, response.sent);
    if reached.contains_key(&reader) {
        return None;
    }

    let mut sent = evidence.between_servers(write.request.sent, response.sent);
    let first =
        sent.find(|entry| (entry.src, entry.dest) == (writer, reader) && !entry.has_arrived(response.sent));
    let text =
        format!("no message from {writer} since then had reached {reader}, directly or through others");
    Some(Why::new(text, first.as_slice(), &[]))
}

/// States that one node got a write, was killed, and responded to a read from its own state.
fn restart(evidence: &Evidence<'_>, write: &Call<'_>, read: &Call<'_>) -> Option<Why> {
    let node = read.request.dest;
    let killed = evidence.last_kill(node, write.responded(), read.request.sent)?;
    (write.request.dest == node && evidence.is_local(write) && evidence.is_local(read)).then(|| {
        let text = format!(
            "{node} responded to both from its own state, and was killed at {}",
            evidence.time(killed)
        );
        Why::new(text, &[], &[]).with_remedy(STORE)
    })
}

/// Whether a transaction read a list with the value. If reads have different orders, a cycle can include such a read.
fn has_read(transaction: &Invocation, mark: &Mark) -> bool {
    let (Some(key), Ok(value)) = (&mark.key, mark.value.parse()) else { return false };
    let mut lists = transaction.answer().into_iter().flat_map(micro_ops::lists);
    lists.any(|(other, list)| key.parse() == Ok(other) && list.contains(&value))
}

/// Explains why two operations did not see each other's writes: they overlapped.
pub(super) fn crossed(evidence: &Evidence<'_>, operations: [usize; 2], names: &[String; 2]) -> Option<Why> {
    let first = evidence.operation(operations[0])?;
    let second = evidence.operation(operations[1])?;
    let [one, other] = [first.interval, second.interval];
    let overlap = one.invoked <= other.completed && other.invoked <= one.completed;
    if !overlap || first.answer().is_none() || second.answer().is_none() {
        return None;
    }

    let times = evidence.times([one.invoked, one.completed, other.invoked, other.completed]);
    let describe =
        |name: &str, node: usize, ends: &[String]| format!("{name} (n{node}, {})", span(&ends[0], &ends[1]));
    let sentence = format!(
        "{} and {} overlapped and were both acknowledged, though neither read what the other wrote",
        describe(&names[0], first.node, &times[..2]),
        describe(&names[1], second.node, &times[2..])
    );
    Some(Why::new(sentence, &[], &operations))
}
