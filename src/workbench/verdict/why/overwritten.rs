//! Finds a lost update in a key-value service: a node read a key, and then wrote over a newer value of another node.

use std::collections::BTreeMap;

use super::evidence::{Evidence, field, header};
use super::reason::Why;
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};

/// Names the first lost update before a wrong read.
pub(super) fn why(evidence: Evidence<'_>, read: usize) -> Option<Why> {
    let responded = evidence.operation(read)?.interval.completed;
    let LostUpdate { seen, lost, write } = find(evidence, responded)?;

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
    /// The value that the node had read last.
    seen: Option<i64>,
    /// The request of another node that stored a value which the node had not read.
    lost: &'a Entry,
    /// The node's request that replaced this value.
    write: &'a Entry,
}

/// Follows the responses of the services, whose order is the order of the effects.
fn find(evidence: Evidence<'_>, until: Instant) -> Option<LostUpdate<'_>> {
    let mut requests = BTreeMap::new();
    let mut last_writes = BTreeMap::<_, &Entry>::new();
    let mut last_reads = BTreeMap::new();

    for entry in evidence.between_servers(Instant::START, until) {
        if let Address::Service(_) = entry.dest {
            requests.insert((entry.src, entry.dest, header(entry).msg_id), entry);
        }
        let Address::Service(service) = entry.src else { continue };
        let response = header(entry);
        let Some(request) = requests.remove(&(entry.dest, entry.src, response.in_reply_to)) else { continue };
        let Some(key) = field(request, "key").map(|key| (service, key.to_string())) else { continue };

        if header(request).kind == "read" {
            last_reads.insert((request.src, key), field(entry, "value").and_then(|value| value.as_i64()));
        } else if matches!(&*response.kind, "write_ok" | "cas_ok")
            && let seen = last_reads.remove(&(request.src, key.clone()))
            && let Some(lost) = last_writes.insert(key, request)
            && let Some(seen) = seen
            && response.kind == "write_ok"
            && lost.src != request.src
            && written(lost).is_some_and(|value| value != seen.unwrap_or(0))
        {
            return Some(LostUpdate { seen, lost, write: request });
        }
    }
    None
}

/// The integer that a `write` or a `cas` stores.
fn written(request: &Entry) -> Option<i64> {
    field(request, "to").or_else(|| field(request, "value"))?.as_i64()
}
