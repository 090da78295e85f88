//! Finds a lost update of a collection in a key-value service: a node wrote the collection without an element that it had
//! not read.

use std::collections::BTreeMap;

use serde_json::Value;

use super::carried::has_value;
use super::evidence::{Evidence, field, has_arrived, header};
use super::reason::Why;
use super::stale::stored_value;
use crate::time::Instant;
use crate::workbench::checker::question::Missed;
use crate::workbench::environment::journal::{Address, Entry};

/// A request to a service, and the response.
#[derive(Clone, Copy)]
struct Exchange<'a> {
    request: &'a Entry,
    response: &'a Entry,
}

pub(super) fn why(evidence: Evidence<'_>, missed: &Missed) -> Option<Why> {
    let write = evidence.operation(missed.write).filter(|_| missed.is_unique)?;
    let read = evidence.operation(missed.read)?;
    let exchanges = exchanges(evidence, read.interval.invoked);

    let stores_element = |exchange: &&Exchange<'_>| {
        let request = exchange.request;
        is_change(exchange)
            && (write.interval.invoked..=write.interval.completed).contains(&request.sent)
            && is_collection(request)
            && missed.mark.is_stored_by(request)
    };
    let stored = *exchanges.iter().find(stores_element)?;
    let key = field(stored.request, "key")?;
    let has_key = |other: &&Exchange<'_>| {
        other.request.dest == stored.request.dest && field(other.request, "key").as_ref() == Some(&key)
    };
    let of_key: Vec<_> = exchanges.iter().filter(has_key).collect();

    // The element must be gone for good: no change after the erasing one has it.
    let changes: Vec<_> = of_key.iter().filter(|exchange| is_change(exchange)).collect();
    let last_with_element = changes.iter().rposition(|change| missed.mark.is_stored_by(change.request))?;
    let erasing = changes.get(last_with_element + 1)?.request;
    if header(erasing).kind != "write" {
        return None;
    }

    // A node that has got the element from the service has dropped it for another reason.
    let mut reads = of_key.iter().filter(|Exchange { request, response }| {
        request.src == erasing.src && header(request).kind == "read" && has_arrived(response, erasing.sent)
    });
    if reads.clone().any(|read| has_value(&read.response.body, &missed.mark.value)) {
        return None;
    }
    let last_read = reads.next_back()?.request;

    let sentence = format!(
        "possibly a lost update: {} read key {key} of {} at {}, and wrote it at {} without compare-and-set; this removed {}, \
         which {} had stored there at {}",
        erasing.src,
        erasing.dest,
        evidence.time(last_read.sent),
        evidence.time(erasing.sent),
        missed.name,
        stored.request.src,
        evidence.time(stored.response.sent),
    );
    Some(Why::new(sentence, &[last_read, stored.request, erasing], &[missed.write, missed.read]))
}

/// Returns the calls to services up to a time, in the order of their responses, which is that of their effects.
fn exchanges(evidence: Evidence<'_>, until: Instant) -> Vec<Exchange<'_>> {
    let mut requests = BTreeMap::new();
    let mut exchanges = Vec::new();
    for entry in evidence.between_servers(Instant::START, until) {
        if let Address::Service(_) = entry.dest {
            requests.insert((entry.src, entry.dest, header(entry).msg_id), entry);
        } else if let Address::Service(_) = entry.src
            && let Some(request) = requests.remove(&(entry.dest, entry.src, header(entry).in_reply_to))
        {
            exchanges.push(Exchange { request, response: entry });
        }
    }
    exchanges
}

fn is_change(exchange: &Exchange<'_>) -> bool {
    matches!(&*header(exchange.response).kind, "write_ok" | "cas_ok")
}

/// Whether a request stores a list or a map. Each write of a register replaces its value, which is no bug.
fn is_collection(request: &Entry) -> bool {
    matches!(stored_value(request), Some(Value::Array(_) | Value::Object(_)))
}
