//! The effects that the operations of a history show. A weak model can allow a node that stores or replicates nothing.

use std::collections::{BTreeSet, HashMap};

use super::evidence::{READ, successful_reads};
use super::note::Note;
use crate::workbench::checker::Completion;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, count_successes, micro_ops};
use crate::workbench::text::format::counted;
use crate::workbench::workload::{Workload, properties};

/// The effect that a history of reads lacks.
pub(super) const A_WRITE: &str = "a write";
const CHANGED_READ: &str = "the effect of a write";
const FOREIGN_WRITE: &str = "a read of a value that another transaction wrote";
const REMOTE_WRITE: &str = "a read of a value that a transaction on another node wrote";
const REMOTE_ELEMENT: &str = "a dequeue of an element that was enqueued on another node";
const SHARED_KEY: &str = "a key that two clients use";
const COMMITTED_OFFSET: &str = "a committed offset above 0 in a response to list_committed_offsets";

/// What a history shows. An effect that it cannot show, such as replication with one node, is in no list.
#[derive(Default)]
pub(crate) struct Observations {
    pub(crate) observed: Vec<String>,
    pub(crate) missing: Vec<String>,
    /// A note for each missing effect that no other one implies.
    pub(super) notes: Vec<Note>,
}

impl Observations {
    pub(crate) fn of(history: &[Invocation], workload: &dyn Workload) -> Self {
        let mut observations = Self::default();
        if properties(workload).has_unknown_kinds {
            observations.successes(history);
            observations.shared_key(history);
            return observations;
        }
        observations.any_write(history);
        observations.changed_read(history);
        observations.foreign_write(history);
        observations.remote_element(history);
        observations.committed_offset(history);
        observations
    }

    fn add(&mut self, effect: &str, is_observed: bool) {
        if is_observed {
            self.observed.push(effect.to_owned());
        } else {
            self.add_missing(effect, "");
        }
    }

    fn add_missing(&mut self, effect: &str, details: &str) {
        self.missing.push(effect.to_owned());
        self.notes.push(Note::unobserved(effect, details));
    }

    /// For a workload program, the success of each type is an effect.
    fn successes(&mut self, history: &[Invocation]) {
        for (kind, count) in count_successes(history) {
            self.add(&format!("a successful {kind}"), count > 0);
        }
    }

    /// The effect is missing if each client of a workload program has keys of its own.
    fn shared_key(&mut self, history: &[Invocation]) {
        let sent = history.iter().filter(|invocation| invocation.was_sent() && !invocation.is_probe);
        let keys =
            sent.filter_map(|invocation| Some((invocation.operation.value.get("key")?, invocation.process)));
        let mut first_users = HashMap::new();
        for (key, process) in keys {
            if *first_users.entry(key.with_sorted_maps().to_string()).or_insert(process) != process {
                return self.observed.push(SHARED_KEY.to_owned());
            }
        }
        // If no request has a key, all clients use the same data, so no effect is missing.
        if !first_users.is_empty() {
            self.add_missing(SHARED_KEY, "");
        }
    }

    /// The effect is missing if the clients only read or dequeue.
    fn any_write(&mut self, history: &[Invocation]) {
        let Some(f) = history.first().map(|first| first.operation.f) else { return };
        if matches!(f, READ | "dequeue") && history.iter().all(|other| other.operation.f == f) {
            self.add_missing(A_WRITE, &format!("; each operation is a {f}"));
        } else {
            self.observed.push(A_WRITE.to_owned());
        }
    }

    /// The effect is missing if all reads have one result, although writes succeeded between them.
    fn changed_read(&mut self, history: &[Invocation]) {
        let Some(first) = successful_reads(history).next() else { return };
        if successful_reads(history).any(|read| read.answer() != first.answer()) {
            return self.observed.push(CHANGED_READ.to_owned());
        }

        let last = successful_reads(history).last().unwrap_or(first);
        let writes = history.iter().filter(|write| {
            write.operation.f != READ
                && write.answer().is_some()
                && first.interval.completed < write.interval.invoked
                && write.interval.completed < last.interval.invoked
        });
        let writes = writes.count();
        if writes > 0 {
            let [reads, writes] =
                [counted(successful_reads(history).count(), "read"), counted(writes, "write")];
            self.add_missing(
                CHANGED_READ,
                &format!("; all {reads} returned the same, with {writes} between them"),
            );
        }
    }

    /// Looks for a transaction that read a write of another transaction, and of one on another node.
    fn foreign_write(&mut self, history: &[Invocation]) {
        let Some(first) = transactions(history).next() else { return };
        let has_several_nodes = transactions(history).any(|other| other.node != first.node);
        let mut foreign = reads_from(history).peekable();
        let is_foreign = foreign.peek().is_some();
        self.add(FOREIGN_WRITE, is_foreign);
        if is_foreign && has_several_nodes {
            self.add(REMOTE_WRITE, foreign.any(|(writer, reader)| writer.node != reader.node));
        } else if has_several_nodes {
            // No note: that of `FOREIGN_WRITE` implies this one.
            self.missing.push(REMOTE_WRITE.to_owned());
        }
    }

    /// The effect is missing if each of several nodes returned only elements of its own clients.
    fn remote_element(&mut self, history: &[Invocation]) {
        let writes = history.iter().filter(|invocation| invocation.operation.f == "enqueue");
        let Some(first) = writes.clone().next() else { return };
        if history.iter().all(|invocation| invocation.node == first.node) {
            return;
        }

        let enqueued: BTreeSet<_> =
            writes.map(|enqueue| (enqueue.node, enqueue.operation.value.to_string())).collect();
        let is_foreign =
            |node, element: &Data| *element != Data::Null && !enqueued.contains(&(node, element.to_string()));
        let is_observed =
            history.iter().any(|invocation| match (invocation.operation.f, invocation.answer()) {
                ("dequeue", Some(element)) => is_foreign(invocation.node, element),
                ("drain", Some(list)) => list.items().any(|element| is_foreign(invocation.node, &element)),
                _ => false,
            });
        self.add(REMOTE_ELEMENT, is_observed);
    }

    /// The effect is missing if clients listed the committed offsets of a log, but got none.
    fn committed_offset(&mut self, history: &[Invocation]) {
        let assigns = history.iter().filter(|invocation| invocation.operation.f == "assign");
        let mut lists = assigns.filter_map(|assign| assign.answer()?.get("committed")).peekable();
        // A node may list null, 0 or -1 for a log without a commit.
        let has_offset = |list: &Data| matches!(list, Data::Map(offsets) if offsets.iter().any(|(_, offset)| offset.as_int() > Some(0)));
        if lists.peek().is_some() {
            self.add(COMMITTED_OFFSET, lists.any(has_offset));
        }
    }
}

/// Returns the transactions that can have taken effect.
fn transactions(history: &[Invocation]) -> impl Iterator<Item = &Invocation> {
    history.iter().filter(|one| one.operation.f == "txn" && one.outcome.completion() != Completion::Fail)
}

/// Returns the writer and the reader of each value that another transaction has read. A pair can occur twice.
pub(super) fn reads_from(history: &[Invocation]) -> impl Iterator<Item = (&Invocation, &Invocation)> {
    // Writers are collected on the way, because a caller usually stops within a few transactions.
    // The second pass finds writers that began after their readers.
    let mut writers = HashMap::new();
    transactions(history).chain(transactions(history)).flat_map(move |transaction| {
        let value = transaction.answer().unwrap_or(&transaction.operation.value);
        writers.extend(micro_ops::writes(value).map(|version| (version, transaction)));
        let pairs = micro_ops::seen(value).filter_map(|version| Some((*writers.get(&version)?, transaction)));
        pairs.filter(|&(writer, reader)| !std::ptr::eq(writer, reader)).collect::<Vec<_>>()
    })
}
