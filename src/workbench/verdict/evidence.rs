//! What a history without an anomaly does not show. A checker finds nothing in a history that has nothing to check.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crate::workbench::checker::{Completion, UNKNOWN_NODE};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{ErrorKind, Invocation};
use crate::workbench::text::format::counted;
use crate::workbench::workload::properties::Form;
use crate::workbench::workload::{Workload, properties};

/// The start of each note on an effect that no operation has shown.
pub(super) const NEVER_OBSERVED: &str = "never observed: ";

const READ: &str = "read";

/// The kinds of operations that write.
const WRITES: [&str; 7] = ["add", "append", "cas", "enqueue", "put", "transfer", "write"];

/// Returns the reason why a recorded history is not sufficient for the verdict valid.
///
/// A test has stricter rules, because its faults are known: each kind of operation needs a success, and each node a final read.
pub(super) fn missing(history: &[Invocation], workload: &dyn Workload) -> Option<String> {
    let mut succeeded: BTreeSet<_> = history
        .iter()
        .filter(|invocation| has_result(invocation))
        .map(|invocation| invocation.operation.f)
        .collect();
    succeeded.retain(|f| workload.counts(f));
    if succeeded.is_empty() {
        return Some("no operation succeeded, so nothing was checked".to_owned());
    }

    let has_reads = history.iter().any(|invocation| invocation.operation.f == READ);
    if has_reads && succeeded.iter().all(|f| *f == "write") {
        return Some("no read succeeded, so the writes were not checked".to_owned());
    }

    workload.final_phase()?;
    failed_final_phase(history).or_else(|| unread_elements(history, workload))
}

/// Returns the reason for the verdict unknown, if a file has writes, and none succeeded or was observed.
pub(super) fn unobserved_writes<'a>(
    file: &(impl Iterator<Item = &'a Invocation> + Clone),
    workload: &dyn Workload,
    settings: &Settings,
) -> Option<String> {
    let writes = file.clone().filter(|invocation| WRITES.contains(&invocation.operation.f));
    if writes.clone().next().is_none() || writes.clone().any(|write| write.answer().is_some()) {
        return None;
    }

    let mut results =
        file.clone().filter_map(|invocation| Some((invocation.operation.f, invocation.answer()?)));
    let is_observed = match properties(workload).form {
        Form::Registers => results
            .any(|(_, result)| result.item(1).and_then(|value| value.as_int()) != settings.initial.register),
        // The file does not have the balances at the start.
        Form::Bank => {
            let mut reads = results.map(|(_, result)| balances(result));
            reads.next().is_some_and(|first| reads.any(|other| other != first))
        }
        Form::Queues => {
            let elements: HashSet<_> =
                writes.clone().map(|write| write.operation.value.to_string()).collect();
            let is_element = |value: &Data| elements.contains(&value.to_string());
            results.any(|(f, result)| match f {
                "drain" => result.items().any(|item| is_element(&item)),
                _ => is_element(result),
            })
        }
        Form::Object { has_elements: false } => results.any(|(_, sum)| *sum != Data::Int(0)),
        Form::OwnWithKey => results.any(|(_, result)| {
            result.item(1).is_some_and(|string| string.as_text().is_some_and(|text| !text.is_empty()))
        }),
        // The checkers of sets, transactions and logs have this rule themselves.
        Form::Object { has_elements: true } | Form::Transactions | Form::Own => return None,
    };
    (!is_observed).then(|| {
        let kinds: BTreeSet<_> = writes.map(|write| write.operation.f).collect();
        format!(
            "no {} succeeded or was observed, so no write was checked",
            Vec::from_iter(kinds).join(" or ")
        )
    })
}

/// Returns the accounts of a read that are not empty, independent of their order.
fn balances(read: &Data) -> BTreeMap<String, String> {
    let Data::Map(accounts) = read else { return BTreeMap::from([(String::new(), read.to_string())]) };
    let used = accounts.iter().filter(|(_, balance)| *balance != Data::Int(0));
    used.map(|(account, balance)| (account.to_string(), balance.to_string())).collect()
}

/// Whether an operation shows something of the tested object. Jepsen records the dequeue from an empty queue as `fail`.
fn has_result(invocation: &Invocation) -> bool {
    invocation.answer().is_some() || invocation.error == Some(ErrorKind::QueueEmpty)
}

/// Names the first node whose final operations all failed.
fn failed_final_phase(history: &[Invocation]) -> Option<String> {
    let finals = history.iter().filter(|invocation| invocation.is_final);
    let successes = finals.clone().filter(|invocation| has_result(invocation));
    let checked: BTreeSet<_> = successes.map(|invocation| invocation.node).collect();

    let Invocation { node, operation, .. } =
        finals.into_iter().find(|invocation| !checked.contains(&invocation.node))?;
    Some(match *node {
        UNKNOWN_NODE => format!("no final {} succeeded, so the final state was not checked", operation.f),
        node => format!("n{node} answered no final {}, so its state was not checked", operation.f),
    })
}

/// Counts the acknowledged elements of a set that no read showed or had to show.
fn unread_elements(history: &[Invocation], workload: &dyn Workload) -> Option<String> {
    let last_read = successful_reads(history).map(|read| read.interval.invoked).max()?;
    let late_adds = history.iter().filter(|add| {
        workload.writes_once(add.operation.f) && add.answer().is_some() && add.interval.completed >= last_read
    });
    let first_add = late_adds.clone().map(|add| add.interval.invoked).min()?;

    let mut unread: BTreeSet<_> = late_adds.filter_map(|add| add.operation.value.as_int()).collect();
    for read in successful_reads(history).filter(|read| read.interval.completed >= first_add) {
        for element in read.answer().and_then(Data::as_ints).unwrap_or_default() {
            unread.remove(element);
        }
    }
    (!unread.is_empty()).then(|| {
        format!("no final read succeeded: no read began after {}", counted(unread.len(), "acknowledged add"))
    })
}

fn successful_reads(history: &[Invocation]) -> impl Iterator<Item = &Invocation> {
    history.iter().filter(|invocation| invocation.operation.f == READ && invocation.answer().is_some())
}

/// Lists the kinds of operations of a recorded history that never succeeded.
pub(super) fn kinds_without_success(history: &[Invocation], workload: &dyn Workload) -> Vec<String> {
    let mut has_succeeded = BTreeMap::new();
    for invocation in history.iter().filter(|invocation| workload.counts(invocation.operation.f)) {
        *has_succeeded.entry(invocation.operation.f).or_insert(false) |= has_result(invocation);
    }
    has_succeeded.retain(|_, has_succeeded| !*has_succeeded);
    has_succeeded.into_keys().map(|f| format!("{NEVER_OBSERVED}a successful {f}")).collect()
}

/// Returns notes on effects that no operation showed. A weak model can allow a node that stores or replicates nothing.
pub(super) fn never_observed(history: &[Invocation]) -> impl Iterator<Item = String> {
    let effects = [any_write, changed_read, foreign_write, foreign_element, committed_offset];
    effects
        .into_iter()
        .filter_map(|missing| missing(history))
        .map(|effect| format!("{NEVER_OBSERVED}{effect}"))
}

/// Returns the effect that a note of [`NEVER_OBSERVED`] names, without its details.
///
/// Returns `None` for the note that counts missing elements of a queue, because its text differs in each test.
pub(crate) fn unobserved_effect(note: &str) -> Option<String> {
    let effect = note.strip_prefix(NEVER_OBSERVED)?.split(';').next()?;
    (!effect.starts_with(|first: char| first.is_ascii_digit())).then(|| effect.to_owned())
}

/// The effect that a history of reads lacks.
pub(super) const A_WRITE: &str = "a write";

/// Describes the history if its clients only read or dequeue.
fn any_write(history: &[Invocation]) -> Option<String> {
    let f = history.first()?.operation.f;
    let is_only_kind = matches!(f, READ | "dequeue") && history.iter().all(|other| other.operation.f == f);
    is_only_kind.then(|| format!("{A_WRITE}; each operation is a {f}"))
}

/// Describes the reads if all have one result, although writes succeeded between them.
fn changed_read(history: &[Invocation]) -> Option<String> {
    let first = successful_reads(history).next()?;
    if successful_reads(history).any(|read| read.answer() != first.answer()) {
        return None;
    }

    let last = successful_reads(history).last()?;
    let writes = history.iter().filter(|write| {
        write.operation.f != READ
            && write.answer().is_some()
            && first.interval.completed < write.interval.invoked
            && write.interval.completed < last.interval.invoked
    });
    let writes = writes.count();
    (writes > 0).then(|| {
        let reads = counted(successful_reads(history).count(), "read");
        format!(
            "the effect of a write; all {reads} returned the same, with {} between them",
            counted(writes, "write")
        )
    })
}

/// Describes the transactions if none read a write of another transaction, or a write on another node.
fn foreign_write(history: &[Invocation]) -> Option<String> {
    let transactions = history.iter().enumerate().filter(|(_, invocation)| {
        invocation.operation.f == "txn" && invocation.outcome.completion() != Completion::Fail
    });
    let (_, first) = transactions.clone().next()?;
    let has_several_nodes = transactions.clone().any(|(_, invocation)| invocation.node != first.node);

    let mut writers = HashMap::new();
    let mut has_read_another = false;
    // Most histories end the search within a few transactions. The second pass finds writers that began after their readers.
    for (index, transaction) in transactions.clone().chain(transactions) {
        for access in accesses(transaction) {
            match access {
                Access::Write(version) => {
                    writers.insert(version, index);
                }
                Access::Read(version) => {
                    let Some(&writer) = writers.get(&version).filter(|writer| **writer != index) else {
                        continue;
                    };
                    if !has_several_nodes || history[writer].node != transaction.node {
                        return None;
                    }
                    has_read_another = true;
                }
            }
        }
    }

    let writer = if has_read_another { "a transaction on another node" } else { "another transaction" };
    Some(format!("a read of a value that {writer} wrote"))
}

/// A read or write of a transaction, with its key and value.
enum Access {
    Read((i64, i64)),
    Write((i64, i64)),
}

/// Returns an access for each write of a transaction, and for each value that it read.
fn accesses(transaction: &Invocation) -> Vec<Access> {
    let mut accesses = Vec::new();
    for step in transaction.answer().unwrap_or(&transaction.operation.value).items() {
        let [Some(f), Some(key), Some(value)] = [0, 1, 2].map(|index| step.item(index)) else { continue };
        let Some(key) = key.as_int() else { continue };

        let access = if matches!(f.as_text(), Some("r" | READ)) { Access::Read } else { Access::Write };
        let values = value.as_int().into_iter().chain(value.items().filter_map(|element| element.as_int()));
        accesses.extend(values.map(|value| access((key, value))));
    }
    accesses
}

/// Describes the dequeues of several nodes if each node returned only elements of its own clients.
fn foreign_element(history: &[Invocation]) -> Option<String> {
    let of_kind = |f| history.iter().filter(move |invocation| invocation.operation.f == f);
    let first = of_kind("enqueue").next()?;
    history.iter().find(|invocation| invocation.node != first.node)?;

    let enqueued: BTreeSet<_> =
        of_kind("enqueue").map(|enqueue| (enqueue.node, enqueue.operation.value.to_string())).collect();
    let is_foreign =
        |node, element: &Data| *element != Data::Null && !enqueued.contains(&(node, element.to_string()));
    let is_observed = of_kind("dequeue")
        .any(|dequeue| dequeue.answer().is_some_and(|element| is_foreign(dequeue.node, element)))
        || of_kind("drain").any(|drain| {
            drain.answer().is_some_and(|list| list.items().any(|element| is_foreign(drain.node, &element)))
        });
    (!is_observed).then(|| "a dequeue of an element that was enqueued on another node".to_owned())
}

/// Describes the committed offsets of a log if clients listed them, but got none.
fn committed_offset(history: &[Invocation]) -> Option<String> {
    let assigns = history.iter().filter(|invocation| invocation.operation.f == "assign");
    let mut lists = assigns.filter_map(|assign| assign.answer()?.get("committed")).peekable();
    lists.peek()?;

    let has_offset = |list: &Data| matches!(list, Data::Map(offsets) if offsets.iter().any(|(_, offset)| offset.as_int() > Some(0)));
    (!lists.any(has_offset))
        .then(|| "a committed offset above 0 in a response to list_committed_offsets".to_owned())
}
