//! Finds the segments and datagrams that cannot have brought an element to a node. Their bytes are not searched.

use super::calls::Call;
use super::evidence::Evidence;
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::relay::body::{is_socket_body, socket_type};
use crate::workbench::verdict::calls::body::field;

/// Maximum messages of an add that are examined. Each one takes a pass over the journal.
const MESSAGES_MAX: usize = 16;

/// Returns the first message to `node` during an add, if faults stopped all of them.
pub(super) fn first_stopped<'a>(evidence: &Evidence<'a>, add: &Call<'_>, node: Address) -> Option<&'a Entry> {
    let during = evidence.between_servers(add.request.sent, add.response?.sent);
    let sent = during.filter(|entry| (entry.src, entry.dest) == (add.request.dest, node));
    let sent: Vec<_> = sent.take(MESSAGES_MAX + 1).collect();
    let is_stopped = |entry: &&Entry| is_socket_body(&entry.body) && is_stopped(evidence, entry);
    sent.first().copied().filter(|_| sent.len() <= MESSAGES_MAX && sent.iter().all(is_stopped))
}

/// Whether a fault dropped a message for good, or delayed it until its connection was of no use.
fn is_stopped(evidence: &Evidence<'_>, entry: &Entry) -> bool {
    let has_fault = entry.dropped.is_some() || evidence.world.journal().delaying_fault(entry.id).is_some();
    if !has_fault {
        return false;
    }

    let connection = field(entry, "connection");
    let has_sent = |src: Address, kinds: &[&str], until| {
        let mut all = evidence.between_servers(Instant::START, until).filter(|other| other.src == src);
        all.any(|other| {
            socket_type(&other.body).is_some_and(|kind| kinds.contains(&kind))
                && field(other, "connection") == connection
        })
    };
    let has_data = || has_sent(entry.src, &["tcp:data"], Instant::END);
    // A handshake repeats its dropped steps.
    let Some(arrived) = entry.arrival() else {
        return socket_type(&entry.body) != Some("tcp:open") || !has_data();
    };
    let has_ended = |src| has_sent(src, &["tcp:close", "tcp:reset"], arrived);
    let is_abandoned = has_ended(entry.src) && !has_data();
    connection.is_some() && (has_ended(entry.dest) || is_abandoned)
}
