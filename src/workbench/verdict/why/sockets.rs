//! Explains a missed write of nodes that use TCP or UDP. Their bytes are not searched, so the reasons follow from times.

use super::evidence::{Evidence, arrival, field, has_arrived};
use super::reason::Why;
use crate::time::{Duration, Instant};
use crate::workbench::checker::question::Missed;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::Invocation;
use crate::workbench::relay::body::{is_socket_body, socket_type};

/// Time after a response in which a node that replicates asynchronously sends the write.
const REPLICATION_DELAY: Duration = Duration::from_millis(1);

/// Maximum messages of a write that are examined. Each one takes a pass over the journal.
const PARCELS_MAX: usize = 16;

pub(super) fn why(evidence: Evidence<'_>, missed: &Missed) -> Option<Why> {
    let read = evidence.operation(missed.read)?;
    let write = evidence.operation(missed.write).filter(|write| write.answer().is_some())?;
    if write.interval.completed > read.interval.invoked || write.node == read.node {
        return None;
    }
    // A node that replicates through stdout has another cause.
    let mut later = evidence.between_servers(write.interval.invoked, read.interval.completed);
    if later.any(|entry| entry.src.node() == Some(write.node) && !is_socket_body(&entry.body)) {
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

/// Whether a fault has kept a message from its receiver until a time, or until its connection was of no use.
fn is_stopped(evidence: Evidence<'_>, entry: &Entry, by: Instant) -> bool {
    let has_fault = entry.dropped.is_some() || evidence.world.journal().delaying_fault(entry.id).is_some();
    let Some(arrived) = arrival(entry).filter(|&arrived| has_fault && arrived <= by) else {
        return has_fault;
    };

    let connection = field(entry, "connection");
    let has_sent = |src: Address, kinds: &[&str], until| {
        let mut all = parcels(evidence, Instant::START, until).filter(|other| other.src == src);
        all.any(|other| {
            socket_type(&other.body).is_some_and(|kind| kinds.contains(&kind))
                && field(other, "connection") == connection
        })
    };
    let is_refused = has_sent(entry.dest, &["tcp:close", "tcp:reset"], arrived);
    let is_abandoned =
        has_sent(entry.src, &["tcp:close", "tcp:reset"], arrived) && !has_sent(entry.src, &["tcp:data"], by);
    connection.is_some() && (is_refused || is_abandoned)
}

/// Finds that faults stopped all that the writing node sent to the reading one during the write.
fn unreplicated<'a>(
    evidence: Evidence<'a>,
    write: &Invocation,
    read: &Invocation,
) -> Option<(String, &'a Entry)> {
    let link = (Address::Node(write.node), Address::Node(read.node));
    let sent = parcels(evidence, write.interval.invoked, write.interval.completed + REPLICATION_DELAY);
    let sent: Vec<_> = sent.filter(|entry| (entry.src, entry.dest) == link).take(PARCELS_MAX + 1).collect();
    let responded = evidence.responded(read);
    if sent.len() > PARCELS_MAX || !sent.iter().all(|entry| is_stopped(evidence, entry, responded)) {
        return None;
    }

    let first = *sent.first()?;
    let ending = if has_arrived(first, responded) { ", when its connection had ended" } else { "" };
    let message = evidence.describe_message(first);
    Some((
        format!("faults stopped all that {} sent to {} during the write; {message}{ending}", link.0, link.1),
        first,
    ))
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
    if has_waited {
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
