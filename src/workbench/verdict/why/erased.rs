//! Finds a lost update of a collection in a key-value service: a node wrote the collection without an element that it had
//! not read.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::evidence::{Evidence, field, has_arrived, header};
use super::reason::Why;
use super::stale::stored_value;
use crate::time::Instant;
use crate::workbench::checker::question::{Mark, Missed};
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::Invocation;
use crate::workbench::history::data::Data;

/// Maximum appends that are examined.
const APPENDS_MAX: usize = 16;

/// Maximum changes of a key from the store of an element to its loss. A concurrent write is among the first.
const CHANGES_MAX: usize = 32;

/// A request to a service, and the response.
struct Exchange<'a> {
    request: &'a Entry,
    response: &'a Entry,
    key: Value,
    is_read: bool,
    /// Whether the request is a `write` or a `cas` that succeeded.
    is_change: bool,
}

/// Explains why an operation did not see an element.
pub(super) fn why(evidence: Evidence<'_>, missed: &Missed) -> Option<Why> {
    let Missed { write, name, mark, read, .. } = missed;
    let until = evidence.operation(*read).filter(|_| missed.is_unique)?.interval.invoked;
    let mut why = find(evidence, &exchanges(evidence, until), *write, mark, name)?;
    why.operations.push(*read);
    Some(why)
}

/// Finds a lost append to a key of a `wrong` transaction. The checker reports such a loss as a cycle or an order.
pub(super) fn of_transaction(evidence: Evidence<'_>, wrong: usize) -> Option<Why> {
    let key_of = |micro_op: &Data| micro_op.item(1)?.as_int();
    let wrong = evidence.operation(wrong).filter(|invocation| invocation.operation.f == "txn")?;
    let keys: BTreeSet<_> = wrong.operation.value.items().filter_map(|micro_op| key_of(&micro_op)).collect();

    let mut appends = Vec::new();
    let mut last_reads = BTreeMap::new();
    for (index, transaction) in evidence.world.history().iter().enumerate() {
        for micro_op in transaction.answer().into_iter().flat_map(Data::items) {
            let Some(key) = key_of(&micro_op).filter(|key| keys.contains(key)) else { continue };
            let value = micro_op.item(2)?;
            if micro_op.item(0)?.as_text() == Some("append") {
                appends.push((index, key, value.as_int()?));
            } else if let Some(list) = value.as_ints() {
                last_reads.insert(key, list.iter().copied().collect::<BTreeSet<_>>());
            }
        }
    }
    appends.retain(|(_, key, element)| last_reads.get(key).is_none_or(|read| !read.contains(element)));
    if appends.is_empty() {
        return None;
    }

    let exchanges = exchanges(evidence, Instant::END);
    appends.into_iter().take(APPENDS_MAX).find_map(|(index, key, value)| {
        find(evidence, &exchanges, index, &Mark::of(&key, &value), &format!("append {key} {value}"))
    })
}

/// Finds the request that removed the element of the operation `index`. `name` is the element's text for the report.
fn find(
    evidence: Evidence<'_>,
    exchanges: &[Exchange<'_>],
    index: usize,
    mark: &Mark,
    name: &str,
) -> Option<Why> {
    let interval = evidence.operation(index)?.interval;
    let position = exchanges.iter().position(|Exchange { request, is_change, .. }| {
        *is_change
            && (interval.invoked..=interval.completed).contains(&request.sent)
            && is_collection(request)
            && mark.is_stored_by(request, evidence.number_pair())
    })?;
    let stored = &exchanges[position];
    let has_key =
        |other: &&Exchange<'_>| other.request.dest == stored.request.dest && other.key == stored.key;

    let changes = exchanges[position..].iter().filter(has_key).filter(|exchange| exchange.is_change);
    let lacks_element = |change: &&Exchange<'_>| !mark.is_stored_by(change.request, evidence.number_pair());
    let erasing = changes.clone().take(CHANGES_MAX).find(lacks_element)?;
    // The element must be gone for good.
    changes.rev().take(1).find(lacks_element)?;

    // A read after the store that lacks the element is a stale read, which is another cause.
    let earlier: Vec<_> = exchanges
        .iter()
        .filter(has_key)
        .take_while(|other| other.response.id <= erasing.response.id)
        .collect();
    let outdated = read_before(evidence, &earlier, erasing.request)
        .filter(|read| read.response.id < stored.response.id)?;

    // All times are those at the service.
    let sentence = format!(
        "possibly a lost update: {} read key {} of {} at {}, and wrote it at {} without compare-and-set; this removed {name}, \
         which {} had stored there at {}",
        erasing.request.src,
        erasing.key,
        erasing.request.dest,
        evidence.time(outdated.response.sent),
        evidence.time(erasing.response.sent),
        stored.request.src,
        evidence.time(stored.response.sent),
    );
    Some(Why::new(sentence, &[outdated.request, stored.request, erasing.request], &[index]))
}

/// Returns the read on which a plain write is based. `of_key` are the calls for its key, up to this write.
///
/// Returns `None` for a node that writes from a cache: it has fewer reads than writes, or has read for an earlier operation.
fn read_before<'a>(
    evidence: Evidence<'_>,
    of_key: &[&'a Exchange<'a>],
    write: &Entry,
) -> Option<&'a Exchange<'a>> {
    let own = of_key.iter().copied().filter(|exchange| exchange.request.src == write.src);
    let reads: Vec<_> = own.clone().filter(|exchange| exchange.is_read).collect();
    if header(write).kind != "write" || reads.len() < own.filter(|exchange| exchange.is_change).count() {
        return None;
    }

    let last = reads.into_iter().rfind(|read| has_arrived(read.response, write.sent))?;
    let spans_both = |operation: &Invocation| {
        Address::Node(operation.node) == write.src
            && operation.interval.invoked <= last.request.sent
            && write.sent <= operation.interval.completed
    };
    evidence.world.history().iter().any(spans_both).then_some(last)
}

/// Returns the calls to services up to a time, in the order of their responses, which is that of their effects.
fn exchanges(evidence: Evidence<'_>, until: Instant) -> Vec<Exchange<'_>> {
    let mut requests = BTreeMap::new();
    let mut exchanges = Vec::new();
    for entry in evidence.between_servers(Instant::START, until) {
        if let Address::Service(_) = entry.dest {
            requests.insert((entry.src, entry.dest, header(entry).msg_id), entry);
        } else if let Address::Service(_) = entry.src
            && let response = header(entry)
            && let Some(request) = requests.remove(&(entry.dest, entry.src, response.in_reply_to))
            && let Some(key) = field(request, "key")
        {
            let is_read =
                response.kind == "read_ok" || (response.kind == "error" && header(request).kind == "read");
            let is_change = matches!(&*response.kind, "write_ok" | "cas_ok");
            exchanges.push(Exchange { request, response: entry, key, is_read, is_change });
        }
    }
    exchanges
}

/// Whether a request stores a list or a map. Each write of a register replaces its value, which is no bug.
fn is_collection(request: &Entry) -> bool {
    matches!(stored_value(request), Some(Value::Array(_) | Value::Object(_)))
}
