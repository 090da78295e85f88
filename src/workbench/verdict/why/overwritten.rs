//! Finds a lost update in a key-value service: a node read a key, and then wrote over a newer value.
//!
//! That value is from another node, or from another request of the same node.

use std::collections::BTreeMap;

use super::evidence::{Evidence, field, header};
use super::reason::Why;
use super::stale::{is_cas_without_change, stored_value};
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};

/// Names the first lost update before a wrong read. `adds` are the acknowledged additions, each with its amount.
pub(super) fn why(evidence: Evidence<'_>, read: usize, adds: &[(usize, i64)]) -> Option<Why> {
    let responded = evidence.operation(read)?.interval.completed;
    let LostUpdate { seen, lost, write } = find(evidence, responded, adds)?;

    let sentence = format!(
        "possibly a lost update: {} read {} from key {} of {}, and wrote {} at {} without compare-and-set; this replaced {}, \
         which {} sent at {}",
        write.src,
        seen.map_or_else(|| "no value".to_owned(), |value| value.to_string()),
        field(write, "key")?,
        write.dest,
        written(write)?,
        evidence.time(write.sent),
        written(lost)?,
        lost.src,
        evidence.time(lost.sent),
    );
    Some(Why::new(sentence, &[lost, write], &[read]))
}

struct LostUpdate<'a> {
    /// The value that the node had read.
    seen: Option<i64>,
    /// The request that stored a value which the node had not read.
    lost: &'a Entry,
    /// The node's request that replaced this value.
    write: &'a Entry,
}

/// Follows the responses of the services, whose order is the order of the effects.
fn find<'a>(evidence: Evidence<'a>, until: Instant, adds: &[(usize, i64)]) -> Option<LostUpdate<'a>> {
    let mut requests = BTreeMap::new();
    let mut last_writes = BTreeMap::<_, &Entry>::new();
    let mut reads = BTreeMap::<_, Vec<Read>>::new();

    for entry in evidence.between_servers(Instant::START, until) {
        if let Address::Service(_) = entry.dest {
            requests.insert((entry.src, entry.dest, header(entry).msg_id), entry);
        }
        let Address::Service(service) = entry.src else { continue };
        let response = header(entry);
        let Some(request) = requests.remove(&(entry.dest, entry.src, response.in_reply_to)) else { continue };
        let Some(key) = field(request, "key").map(|key| (service, key.to_string())) else { continue };

        let own_reads = reads.entry((request.src, key.clone())).or_default();
        if header(request).kind == "read" {
            let value = field(entry, "value").and_then(|value| value.as_i64());
            own_reads.push(Read { sent: request.sent, value, is_before_write: false });
            continue;
        }
        if !matches!(&*response.kind, "write_ok" | "cas_ok") || is_cas_without_change(request) {
            continue;
        }

        if let Some(lost) = last_writes.insert(key, request).filter(|_| response.kind == "write_ok") {
            let seen = if lost.src == request.src {
                read_of_concurrent_add(evidence, own_reads, [lost, request], adds)
            } else {
                own_reads.last().filter(|read| !read.is_before_write)
            };
            if let Some(seen) =
                seen.filter(|seen| written(lost).is_some_and(|value| value != seen.value.unwrap_or(0)))
            {
                return Some(LostUpdate { seen: seen.value, lost, write: request });
            }
        }
        if let Some(last) = own_reads.last_mut() {
            last.is_before_write = true;
        }
    }
    None
}

/// A node's read of a key.
struct Read {
    sent: Instant,
    value: Option<i64>,
    /// Whether this was the node's last read before one of its writes.
    is_before_write: bool,
}

/// For two writes of one node, finds the read on which the second one is based, if it ignores the first one: it has the
/// value of that read plus the amount of an add that was in progress.
fn read_of_concurrent_add<'a>(
    evidence: Evidence<'_>,
    reads: &'a [Read],
    [first, second]: [&Entry; 2],
    adds: &[(usize, i64)],
) -> Option<&'a Read> {
    let (before, after) = (written(first)?, written(second)?);
    // A node also writes the same sum again if it ignores an add.
    if before == after {
        return None;
    }

    let in_progress: Vec<_> = adds
        .iter()
        .filter_map(|&(index, delta)| Some((evidence.operation(index)?, delta)))
        .filter(|(add, _)| second.src == Address::Node(add.node))
        .filter(|(add, _)| (add.interval.invoked..=add.interval.completed).contains(&second.sent))
        .collect();
    // A node that keeps the sum in memory needs no read between its writes.
    if in_progress.iter().any(|&(_, delta)| before.checked_add(delta) == Some(after)) {
        return None;
    }

    in_progress.iter().find_map(|&(add, delta)| {
        let mut during_add = reads.iter().rev().take_while(|read| read.sent >= add.interval.invoked);
        during_add.find(|read| read.value.unwrap_or(0).checked_add(delta) == Some(after))
    })
}

/// The integer that a `write` or a `cas` stores.
fn written(request: &Entry) -> Option<i64> {
    stored_value(request)?.as_i64()
}
