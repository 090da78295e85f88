//! `stores-writes`: most final reads show the last write that their node acknowledged, or a write that can be newer.

use std::collections::HashMap;

use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names};

/// A write of a transaction that can have taken effect.
struct Write<'a> {
    value: i64,
    transaction: &'a Invocation,
}

/// A final read of a key, and the last write to this key that the same node acknowledged.
struct FinalRead<'a> {
    key: i64,
    value: Option<i64>,
    transaction: &'a Invocation,
    last: &'a Write<'a>,
}

pub(super) fn judge(history: &[Invocation], names: &Names) -> Option<String> {
    let mut writes: HashMap<i64, Vec<Write<'_>>> = HashMap::new();
    for transaction in history {
        for (key, value) in micro_ops(&transaction.operation.value, "w") {
            writes.entry(key).or_default().extend(value.map(|value| Write { value, transaction }));
        }
    }
    if !writes.is_empty() && writes.values().flatten().all(|write| write.transaction.answer().is_none()) {
        return Some("writes are not stored: no transaction with a write succeeded".to_owned());
    }

    let reads = final_reads(history, &writes);
    let missed: Vec<_> = reads.iter().filter(|read| read.misses_last_write(&writes[&read.key])).collect();
    if 2 * missed.len() <= reads.len() {
        return None;
    }

    let FinalRead { key, value, transaction, last } = *missed[0];
    Some(format!(
        "writes are not stored: {} of {} final reads miss the last write of their node; {} acknowledged a write of {} to \
         key {}, and {} read {}",
        missed.len(),
        reads.len(),
        names.place(last.transaction.answered()),
        names.value(last.value),
        names.value(key),
        names.place(transaction.answered()),
        value.map_or_else(|| "null".to_owned(), |value| names.value(value)),
    ))
}

/// Returns the final reads of keys to which their node has acknowledged a write.
fn final_reads<'a>(
    history: &'a [Invocation],
    writes: &'a HashMap<i64, Vec<Write<'a>>>,
) -> Vec<FinalRead<'a>> {
    let mut reads = Vec::new();
    for transaction in history.iter().filter(|transaction| transaction.is_final) {
        let Some(result) = transaction.answer() else { continue };
        for (key, value) in micro_ops(result, "r") {
            let last = writes.get(&key).into_iter().flatten().rfind(|write| write.is_before(transaction));
            reads.extend(last.map(|last| FinalRead { key, value, transaction, last }));
        }
    }
    reads
}

impl Write<'_> {
    /// Whether the node of another transaction acknowledged this write before that transaction began.
    fn is_before(&self, other: &Invocation) -> bool {
        let Invocation { node, interval, .. } = self.transaction;
        self.transaction.answer().is_some()
            && *node == other.node
            && interval.completed < other.interval.invoked
    }
}

impl FinalRead<'_> {
    /// Whether the read has no written value, or a value that its node has overwritten. `writes` are those of its key.
    fn misses_last_write(&self, writes: &[Write<'_>]) -> bool {
        let shown = writes.iter().find(|write| Some(write.value) == self.value);
        shown.is_none_or(|write| write.is_before(self.last.transaction))
    }
}

/// Returns the keys and values of the reads (`r`) or the writes (`w`) of a transaction.
fn micro_ops(transaction: &Data, function: &str) -> impl Iterator<Item = (i64, Option<i64>)> {
    transaction.items().filter_map(move |micro_op| {
        let key = micro_op.item(1)?.as_int()?;
        (micro_op.item(0)?.as_text() == Some(function)).then_some((key, micro_op.item(2)?.as_int()))
    })
}
