//! `stores-writes`: most final reads show the last write that their node acknowledged, or a write that can be newer.
//! Some read at each node shows a write of that node.
//!
//! `replicates-writes`: for each pair of nodes, some read at one shows a write of the other.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{Observed, REQUESTS_MIN, Violation, all_and_by_node, at_node};
use crate::time::Duration;
use crate::workbench::checker::{Completion, Interval};
use crate::workbench::history::{Invocation, micro_ops};
use crate::workbench::verdict::observed::reads_from;
use crate::workbench::verdict::spans::Spans;

/// Minimum keys that have to miss a write. Many reads of one key can have a single cause.
pub(super) const KEYS_MIN: usize = 5;

/// The same for one direction between two nodes. The receiver can keep its own write of a key.
pub(super) const KEYS_OF_DIRECTION_MIN: usize = 20;

/// Time without faults in which a node has to replicate a write.
const REPLICATION_TIME: Duration = Duration::from_secs(1);

/// A write of a transaction, with any result.
struct Write<'a> {
    value: i64,
    transaction: &'a Invocation,
}

/// The writes of each key, in the order of their transactions.
type Writes<'a> = HashMap<i64, Vec<Write<'a>>>;

/// A final read of a key, and the write that it should show.
#[derive(Clone, Copy)]
struct FinalRead<'a> {
    key: i64,
    value: Option<i64>,
    transaction: &'a Invocation,
    last: &'a Write<'a>,
}

pub(super) fn not_stored(test: Observed<'_>) -> Option<Violation> {
    let writes = writes(test.history);
    let attempts =
        writes.values().flatten().map(|write| (write.transaction, write.result() == Completion::Ok));
    let min = if test.is_drawn { REQUESTS_MIN } else { 1 };
    let sentence = "writes are not stored: no transaction with a write succeeded";
    test.all_failed(sentence, min, &attempts.collect::<Vec<_>>())
        .or_else(|| outdated(test, &writes))
        .or_else(|| not_shown(test, &writes, true))
}

pub(super) fn not_replicated(test: Observed<'_>) -> Option<Violation> {
    not_shown(test, &writes(test.history), false)
}

fn outdated(test: Observed<'_>, writes: &Writes<'_>) -> Option<Violation> {
    let reads =
        final_reads(test.history, writes, |writes, read| writes.iter().rfind(|write| write.is_before(read)));
    all_and_by_node(reads, |read| read.transaction.node).into_iter().find_map(|(node, reads)| {
        let missed: Vec<_> = reads.iter().filter(|read| read.misses_last_write(&writes[&read.key])).collect();
        let needs_keys = test.is_drawn || node.is_some();
        if 2 * missed.len() <= reads.len() || (needs_keys && count_keys(missed.iter().copied()) < KEYS_MIN) {
            return None;
        }
        let sentence = format!(
            "writes are not stored{}: {} of {} final reads miss the last write of their node; {}",
            at_node(node),
            missed.len(),
            reads.len(),
            missed[0].describe(test),
        );
        Some(missed[0].violation(sentence, test))
    })
}

/// Finds a node whose writes no read shows: at that node if `is_local`, and else at another one.
fn not_shown(test: Observed<'_>, writes: &Writes<'_>, is_local: bool) -> Option<Violation> {
    let directions = || reads_from(test.history).map(|(writer, reader)| (writer.node, reader.node));
    // A node that has missed one write of a key can take a later write for an older one.
    let reads = final_reads(test.history, writes, |writes, read| {
        let mut writes = writes.iter().filter(|write| write.result() != Completion::Fail);
        let last = writes.clone().next_back()?;
        let is_due = last.result() == Completion::Ok && (last.transaction.node == read.node) == is_local;
        (is_due && writes.all(|write| write.can_replicate(test.faults))).then_some(last)
    });
    let label = if is_local { "writes are not stored" } else { "writes are not replicated" };
    let violation = |first: &FinalRead<'_>, finding: &str| {
        first.violation(format!("{label}: {finding}; {}", first.describe(test)), test)
    };
    if !is_local && count_keys(&reads) >= KEYS_MIN && directions().all(|(writer, reader)| writer == reader) {
        return Some(violation(&reads[0], "no read returned a committed write of another node"));
    }

    let mut by_direction = BTreeMap::<_, Vec<_>>::new();
    for read in reads {
        by_direction.entry((read.last.transaction.node, read.transaction.node)).or_default().push(read);
    }
    let ((source, reader), reads) = by_direction.iter().find(|(direction, reads)| {
        count_keys(*reads) >= KEYS_OF_DIRECTION_MIN && !directions().any(|shown| shown == **direction)
    })?;
    Some(violation(&reads[0], &format!("no read at n{reader} returned a committed write of n{source}")))
}

fn count_keys<'a>(reads: impl IntoIterator<Item = &'a FinalRead<'a>>) -> usize {
    reads.into_iter().map(|read| read.key).collect::<HashSet<_>>().len()
}

fn writes(history: &[Invocation]) -> Writes<'_> {
    let mut writes = Writes::new();
    for transaction in history {
        for (key, value) in micro_ops::writes(&transaction.operation.value) {
            writes.entry(key).or_default().push(Write { value, transaction });
        }
    }
    writes
}

/// Returns the final reads for which `expected` selects one of the writes of their key.
fn final_reads<'a>(
    history: &'a [Invocation],
    writes: &'a Writes<'a>,
    expected: impl Fn(&'a [Write<'a>], &Invocation) -> Option<&'a Write<'a>>,
) -> Vec<FinalRead<'a>> {
    let mut reads = Vec::new();
    for transaction in history.iter().filter(|transaction| transaction.is_final) {
        for (key, value) in transaction.answer().into_iter().flat_map(micro_ops::registers) {
            let last = writes.get(&key).and_then(|writes| expected(writes, transaction));
            reads.extend(last.map(|last| FinalRead { key, value, transaction, last }));
        }
    }
    reads
}

impl Write<'_> {
    const fn result(&self) -> Completion {
        self.transaction.outcome.completion()
    }

    /// Whether no fault can have hindered the replication. The exercises require no retries.
    fn can_replicate(&self, faults: &Spans) -> bool {
        let Interval { invoked, completed } = self.transaction.interval;
        !faults.overlap(invoked, completed + REPLICATION_TIME)
    }

    /// Whether the node of another transaction acknowledged this write before that transaction began.
    fn is_before(&self, other: &Invocation) -> bool {
        let Invocation { node, interval, .. } = self.transaction;
        self.result() == Completion::Ok && *node == other.node && interval.completed < other.interval.invoked
    }
}

impl FinalRead<'_> {
    /// Whether the read has no written value, a failed one, or one that its node has overwritten. `writes` are those of its key.
    fn misses_last_write(&self, writes: &[Write<'_>]) -> bool {
        let shown = writes.iter().find(|write| Some(write.value) == self.value);
        shown.is_none_or(|write| write.result() == Completion::Fail || write.is_before(self.last.transaction))
    }

    fn violation(&self, sentence: String, test: Observed<'_>) -> Violation {
        test.violation(sentence, &[self.last.transaction, self.transaction])
    }

    fn describe(&self, Observed { names, .. }: Observed<'_>) -> String {
        format!(
            "{} acknowledged a write of {} to key {}, and {} read {}",
            names.place(self.last.transaction.answered()),
            names.value(self.last.value),
            names.value(self.key),
            names.place(self.transaction.answered()),
            self.value.map_or_else(|| "null".to_owned(), |value| names.value(value)),
        )
    }
}
