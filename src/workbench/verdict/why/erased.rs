//! Finds a lost update of a collection in a key-value service: a write removed an item that its node had not read.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::evidence::Evidence;
use super::reason::{COMPARE_AND_SET, Why};
use super::service::{Effect, Exchange};
use crate::json::text::beginning;
use crate::workbench::checker::question::Missed;
use crate::workbench::environment::journal::Address;
use crate::workbench::history::{Invocation, micro_ops};
use crate::workbench::text::number::has_number;
use crate::workbench::verdict::calls::body::field;

/// Maximum appends that are examined.
const APPENDS_MAX: usize = 16;

/// Maximum changes that are replayed, of an operation and after one of them. A concurrent write is among the first.
const CHANGES_MAX: usize = 32;

/// Maximum characters of an item in a sentence.
const ITEM_MAX: usize = 40;

/// Explains why an operation did not see a written value.
pub(super) fn why(evidence: &Evidence<'_>, missed: &Missed) -> Option<Why> {
    let mut why = find(evidence, missed.write, &missed.mark.value).filter(|_| missed.is_unique)?;
    why.operations.push(missed.read);
    Some(why)
}

/// Finds the loss of the message of one of two sends. The checker reports such a loss as two messages at one offset.
pub(super) fn of_sends(evidence: &Evidence<'_>, sends: [usize; 2]) -> Option<Why> {
    let why = sends.into_iter().find_map(|send| {
        let message = field(evidence.request(send)?.0.request, "msg")?;
        find(evidence, send, &message.to_string())
    })?;
    Some(Why { operations: sends.to_vec(), ..why })
}

/// Finds a lost append to a key of a `wrong` transaction. The checker reports such a loss as a cycle or an order.
pub(super) fn of_transaction(evidence: &Evidence<'_>, wrong: usize) -> Option<Why> {
    let wrong = evidence.operation(wrong).filter(|invocation| invocation.operation.f == "txn")?;
    let keys: BTreeSet<_> =
        wrong.operation.value.items().filter_map(|micro_op| micro_op.item(1)?.as_int()).collect();

    let mut appends = Vec::new();
    let mut last_reads = BTreeMap::new();
    for (index, transaction) in evidence.world.history().iter().enumerate() {
        let Some(result) = transaction.answer() else { continue };
        let written = micro_ops::appends(result).filter(|(key, _)| keys.contains(key));
        appends.extend(written.map(|(key, element)| (index, key, element)));
        let lists = micro_ops::lists(result).filter(|(key, _)| keys.contains(key));
        last_reads.extend(lists.map(|(key, list)| (key, BTreeSet::from_iter(list))));
    }
    appends.retain(|(_, key, element)| last_reads.get(key).is_none_or(|read| !read.contains(element)));
    appends
        .into_iter()
        .take(APPENDS_MAX)
        .find_map(|(index, _, value)| find(evidence, index, &value.to_string()))
}

/// Finds the loss of an item that a service stored during the operation `index`.
///
/// The replay alone shows the loss. The written `value` only selects among the lost items.
fn find(evidence: &Evidence<'_>, index: usize, value: &str) -> Option<Why> {
    let interval = evidence.operation(index)?.interval;
    let is_during = |change: &&Exchange<'_>| {
        change.is_change() && (interval.invoked..=interval.completed).contains(&change.request.sent)
    };
    let mut changes = evidence.exchanges().iter().filter(is_during).take(CHANGES_MAX);
    changes.find_map(|stored| replay(evidence, stored, value, index))
}

/// Finds the write that removed a new item of the change `stored` for good.
fn replay(evidence: &Evidence<'_>, stored: &Exchange<'_>, value: &str, index: usize) -> Option<Why> {
    let of_key: Vec<_> =
        evidence.exchanges().iter().filter(|other| other.place() == stored.place()).collect();
    let changes = of_key.iter().copied().filter(|other| other.is_change());
    let previous = changes.clone().rfind(|other| other.response.id < stored.response.id);
    let last = changes.clone().next_back()?;

    let gone = &(&items(stored) - &items(last)) - &previous.map(items).unwrap_or_default();
    let item = gone.into_iter().find(|(_, text)| has_number(text, value))?;
    let later = changes.filter(|other| other.response.id > stored.response.id);
    let erasing = later.take(CHANGES_MAX).find(|change| !items(change).contains(&item))?;

    // A read after the store that lacks the item is a stale read, which is another cause.
    let outdated =
        read_before(evidence, &of_key, erasing).filter(|read| read.response.id < stored.response.id)?;

    // All times are those at the service.
    let [read_at, erased_at, stored_at] =
        evidence.times([outdated, erasing, stored].map(|call| call.response.sent));
    let sentence = format!(
        "a lost update: {} read key {} of {} at {read_at}, and wrote it at {erased_at} without compare-and-set; this removed \
         {}, which {} had stored there at {stored_at}",
        erasing.request.src,
        erasing.key,
        erasing.request.dest,
        beginning(&item.1, ITEM_MAX),
        stored.request.src,
    );
    Some(
        Why::new(sentence, &[erasing.request, stored.request, outdated.request], &[index])
            .with_remedy(COMPARE_AND_SET),
    )
}

/// Returns the read on which a plain write is based. `of_key` are the calls for its key.
///
/// Returns `None` for a node that writes from a cache: it has fewer reads than writes, or has read for an earlier operation.
fn read_before<'a>(
    evidence: &Evidence<'_>,
    of_key: &[&'a Exchange<'a>],
    write: &Exchange<'_>,
) -> Option<&'a Exchange<'a>> {
    let (node, sent) = (write.request.src, write.request.sent);
    let own = of_key
        .iter()
        .copied()
        .filter(|call| call.request.src == node && call.response.id <= write.response.id);
    let reads: Vec<_> = own.clone().filter(|call| call.effect == Effect::Read).collect();
    if write.effect != Effect::Write || reads.len() < own.filter(|call| call.is_change()).count() {
        return None;
    }

    let last = reads.into_iter().rfind(|read| read.response.has_arrived(sent))?;
    let spans_both = |operation: &Invocation| {
        operation.interval.invoked <= last.request.sent
            && sent <= operation.interval.completed
            && Address::Node(operation.node) == node
    };
    evidence.world.history().iter().any(spans_both).then_some(last)
}

/// The items of the lists in a stored value and the names of its fields, each with its path. A number has no items: each
/// write of a register replaces it, which is no bug.
fn items(change: &Exchange<'_>) -> BTreeSet<(String, String)> {
    let mut items = BTreeSet::new();
    let mut parts = Vec::from_iter(change.value().map(|value| (String::new(), value)));
    while let Some((path, part)) = parts.pop() {
        match part {
            Value::Array(list) => items.extend(list.iter().map(|item| (path.clone(), item.to_string()))),
            Value::Object(fields) => {
                items.extend(fields.keys().map(|name| (path.clone(), name.clone())));
                parts.extend(fields.into_iter().map(|(name, value)| (format!("{path}.{name}"), value)));
            }
            _ => {}
        }
    }
    items
}
