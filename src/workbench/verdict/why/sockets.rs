//! Explains a missed write of nodes that use TCP or UDP. Their bytes are not searched, so the reasons follow from times.

use super::evidence::{Evidence, has_arrived};
use super::reason::Why;
use crate::time::{Duration, Instant};
use crate::workbench::checker::question::Missed;
use crate::workbench::environment::journal::Entry;
use crate::workbench::history::Invocation;
use crate::workbench::relay::body::is_socket_body;

/// Time after a response in which a node that replicates asynchronously sends the write.
const REPLICATION_DELAY: Duration = Duration::from_millis(1);

pub(super) fn why(evidence: Evidence<'_>, missed: &Missed) -> Option<Why> {
    let read = evidence.operation(missed.read)?;
    let write = evidence.operation(missed.write).filter(|write| write.answer().is_some())?;
    if write.interval.completed > read.interval.invoked {
        return None;
    }
    let (reason, message) =
        unreplicated(evidence, write, read).or_else(|| uninformed(evidence, write, read))?;

    let acknowledged = evidence.time(write.interval.completed);
    let sentence = format!(
        "{} of n{} at {} misses {}, which n{} acknowledged at {acknowledged}: {reason}",
        read.operation.f,
        read.node,
        evidence.time(evidence.responded(read)),
        missed.name,
        write.node
    );
    Some(Why::new(sentence, &[message], &[missed.write, missed.read]))
}

fn parcels(evidence: Evidence<'_>, from: Instant, to: Instant) -> impl Iterator<Item = &Entry> {
    evidence.between_servers(from, to).filter(|entry| is_socket_body(&entry.body))
}

/// Whether a fault has dropped or delayed a message, and it had not arrived at a time.
fn is_stopped(evidence: Evidence<'_>, entry: &Entry, by: Instant) -> bool {
    let has_fault = entry.dropped.is_some() || evidence.world.journal().delaying_fault(entry.id).is_some();
    has_fault && !has_arrived(entry, by)
}

/// Finds that faults stopped all that the writing node sent during the write: to any node, or to the reading one.
fn unreplicated<'a>(
    evidence: Evidence<'a>,
    write: &Invocation,
    read: &Invocation,
) -> Option<(String, &'a Entry)> {
    // Such a node had the write, and has lost it for another reason.
    if write.node == read.node
        && evidence.kill_between(write.node, write.interval.invoked, read.interval.completed).is_some()
    {
        return None;
    }
    let end = write.interval.completed + REPLICATION_DELAY;
    let sent: Vec<_> = parcels(evidence, write.interval.invoked, end)
        .filter(|entry| entry.src.node() == Some(write.node))
        .collect();
    let to_reader: Vec<_> =
        sent.iter().copied().filter(|entry| entry.dest.node() == Some(read.node)).collect();

    let (receiver, first) = if sent.iter().all(|entry| is_stopped(evidence, entry, end)) {
        ("another node by then".to_owned(), *to_reader.first().or(sent.first())?)
    } else if to_reader.iter().all(|entry| is_stopped(evidence, entry, evidence.responded(read))) {
        (format!("n{} before that read", read.node), *to_reader.first()?)
    } else {
        return None;
    };
    let message = evidence.describe_message(first);
    Some((format!("nothing that n{} sent during the write reached {receiver}; {message}", write.node), first))
}

/// Finds that the reading node responded at once, while messages to it were in transit.
fn uninformed<'a>(
    evidence: Evidence<'a>,
    write: &Invocation,
    read: &Invocation,
) -> Option<(String, &'a Entry)> {
    let (requested, responded) = (read.interval.invoked, evidence.responded(read));
    let incoming = |from| {
        let messages = evidence.between_servers(from, responded);
        messages.filter(|entry| entry.dest.node() == Some(read.node))
    };
    let has_waited = incoming(Instant::START)
        .flat_map(|entry| &entry.received)
        .any(|at| (requested..=responded).contains(at));
    if has_waited || write.node == read.node {
        return None;
    }

    // What was sent after the acknowledgement need not belong to the write.
    let is_late = |entry: &&Entry| is_socket_body(&entry.body) && !has_arrived(entry, responded);
    let first = incoming(write.interval.invoked).find(is_late)?;
    let is_of_write = first.sent <= write.interval.completed + REPLICATION_DELAY;
    let message = evidence.describe_message(first);
    is_of_write.then(|| {
        (
            format!(
                "n{} responded without waiting for another node, and a message to it was late; {message}",
                read.node
            ),
            first,
        )
    })
}
