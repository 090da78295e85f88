//! What a history without an anomaly does not show. A checker finds nothing in a history that has nothing to check.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{ErrorKind, Invocation, Names};
use crate::workbench::text::format::counted;
use crate::workbench::workload::properties::Form;
use crate::workbench::workload::{Workload, properties};

pub(super) const READ: &str = "read";

/// The kinds of operations that write.
const WRITES: [&str; 7] = ["add", "append", "cas", "enqueue", "put", "transfer", "write"];

/// Returns the reason for the verdict unknown, if the check needs invocations that the file lacks.
pub(super) fn missing_order(workload: &dyn Workload, settings: &Settings, names: &Names) -> Option<String> {
    let line = names.unordered_line.filter(|_| properties(workload).needs_realtime_order(settings))?;
    Some(format!(
        "the operation on line {line} has no invocation, so the order of the operations was not checked"
    ))
}

/// Returns the reason why a recorded history is not sufficient for the verdict valid.
///
/// A test has stricter rules, because its faults are known: each kind of operation needs a success, and each node a final read.
pub(super) fn missing(history: &[Invocation], workload: &dyn Workload) -> Option<String> {
    let kinds = results_by_kind(history, workload);
    if !kinds.values().any(|&has_result| has_result) {
        return Some("no operation succeeded, so nothing was checked".to_owned());
    }

    if kinds.contains_key(READ) && kinds.iter().all(|(&kind, &has_result)| kind == "write" || !has_result) {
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
        // The checkers of sets, transactions and logs have this rule themselves. The writes of a program are unknown.
        Form::Object { has_elements: true } | Form::Transactions | Form::Fields | Form::Own => return None,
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

/// Returns the nodes whose final operations all failed, each with the kind of its first one.
pub(super) fn unread_nodes(history: &[Invocation]) -> BTreeMap<usize, &'static str> {
    let finals = history.iter().rev().filter(|invocation| invocation.is_final);
    let mut unread: BTreeMap<_, _> = finals.clone().map(|one| (one.node, one.operation.f)).collect();
    for checked in finals.filter(|one| has_result(one)) {
        unread.remove(&checked.node);
    }
    unread
}

/// Names the lowest node whose final operations all failed.
fn failed_final_phase(history: &[Invocation]) -> Option<String> {
    Some(match unread_nodes(history).pop_first()? {
        (UNKNOWN_NODE, f) => format!("no final {f} succeeded, so the final state was not checked"),
        (node, f) => format!("no final {f} of n{node} succeeded, so its state was not checked"),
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

pub(super) fn successful_reads(history: &[Invocation]) -> impl Iterator<Item = &Invocation> {
    history.iter().filter(|invocation| invocation.operation.f == READ && invocation.answer().is_some())
}

/// Returns for each kind of operation that counts whether one has a result.
pub(super) fn results_by_kind(
    history: &[Invocation],
    workload: &dyn Workload,
) -> BTreeMap<&'static str, bool> {
    let mut kinds = BTreeMap::new();
    for invocation in history.iter().filter(|invocation| workload.counts(invocation.operation.f)) {
        *kinds.entry(invocation.operation.f).or_default() |= has_result(invocation);
    }
    kinds
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::workbench::checker::Verdict;
    use crate::workbench::checker::models::Model;
    use crate::workbench::history_file::{self, Limits, Values};
    use crate::workbench::verdict::Judgement;
    use crate::workbench::workload::lin_kv::LinKv;
    use crate::workbench::workload::list_append::ListAppend;

    fn verdict(workload: &dyn Workload, models: &str, file: &str) -> Verdict {
        let mut settings = Settings::default();
        settings.transactions.models = Model::parse_list(models).unwrap();
        let recorded = history_file::read(file.as_bytes(), workload, Limits::default(), Values::Any).unwrap();
        let (_, history) = &recorded.histories[0];
        Judgement::of(history, workload, &settings, Arc::new(recorded.names)).verdict
    }

    #[test]
    fn completions_alone_do_not_show_the_order_in_real_time() {
        let register = |last| format!("0 :ok :write 1\n1 :ok :write 2\n2 :ok :read {last}");
        assert_eq!(verdict(&LinKv, "serializable", &register(1)), Verdict::Unknown);
        assert_eq!(verdict(&LinKv, "serializable", &register(3)), Verdict::Invalid);

        let list = "0 :ok :txn [[:append 1 1]]\n1 :ok :txn [[:r 1 [1]]]";
        assert_eq!(verdict(&ListAppend, "strict-serializable", list), Verdict::Unknown);
        assert_eq!(verdict(&ListAppend, "serializable", list), Verdict::Valid);
    }
}
