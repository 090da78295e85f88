//! Finds the lost append behind an anomaly of lists.
//!
//! The checker orders an append that no read returned after all that were read, as Elle does. So it reports a lost append as
//! a cycle, with an order that never happened. The anomaly keeps its name, but its explanation begins with the loss.

use super::cycle::member;
use super::results::{Cycle, Example, IsolationResults, LostAppend, Orders};
use crate::time::Duration;
use crate::workbench::checker::Completion;
use crate::workbench::checker::models::Anomaly;
use crate::workbench::checker::transactions::{Action, Transaction, Transactions, number};

/// Maximum appends that are examined. Each one takes a pass over the history.
const SUSPECTS_MAX: usize = 8;

/// Up to this time after an append, a read without it counts as a stale read.
const STALENESS_MAX: Duration = Duration::from_secs(5);

/// A successful read of a list.
struct Read<'a> {
    index: u32,
    transaction: &'a Transaction,
    elements: &'a [u32],
}

/// Returns the lost append on which the simplest anomaly rests, if there is one.
pub(super) fn find(history: &Transactions, results: &IsolationResults) -> Option<LostAppend> {
    if !history.has_lists {
        return None;
    }
    let (finding, example) = results.simplest()?;
    let suspects = match &example.cycle {
        Some(cycle) => later_appends(history, cycle),
        None => disputed_appends(history, example.orders.as_ref()?),
    };

    let (element, read) =
        suspects.into_iter().find_map(|element| Some((element, proof_of_loss(history, element)?)))?;
    let version = history.versions[element as usize];
    Some(LostAppend {
        writer: member(history, version.writer),
        op: version.op as usize - history.ops_of(version.writer).start,
        reader: member(history, read.index),
        sentences: vec![describe(history, element, &read), consequence(finding.anomaly, example)],
    })
}

/// Returns the appends that a cycle orders after a read or after another append.
fn later_appends(history: &Transactions, cycle: &Cycle) -> Vec<u32> {
    let steps = cycle.steps.iter().zip(cycle.members.iter().cycle().skip(1));
    let appends = steps.filter(|(step, _)| matches!(step.kind, "ww" | "rw")).take(SUSPECTS_MAX);
    let elements = appends.filter_map(|(step, next)| {
        let writer = (0..number(history.len())).find(|&index| {
            history.all[index as usize].interval == next.interval && member(history, index) == *next
        })?;
        match history.ops[history.ops_of(writer).nth(step.to_op?)?].action {
            Action::Write(element) => Some(element),
            _ => None,
        }
    });
    elements.collect()
}

/// Returns the first elements in which two lists differ.
fn disputed_appends(history: &Transactions, orders: &Orders) -> Vec<u32> {
    let disputed = (0..).zip(&history.versions).filter(|(_, version)| {
        history.keys[version.key as usize].name == orders.key
            && orders.reads.iter().any(|(_, list)| list.get(orders.agree) == Some(&version.value))
    });
    disputed.map(|(element, _)| element).collect()
}

/// Returns a read that shows the loss of an element, or `None` if the element may only be late.
fn proof_of_loss(history: &Transactions, element: u32) -> Option<Read<'_>> {
    let writer = writer_of(history, element).filter(|writer| writer.completion == Completion::Ok)?;
    let acknowledged = writer.interval.completed;
    let (with, mut without): (Vec<_>, Vec<_>) = reads_of(history, history.versions[element as usize].key)
        .partition(|read| read.elements.contains(&element));

    let last_seen = with.iter().map(|read| read.transaction).max_by_key(|reader| reader.interval.completed);
    let since = last_seen.map_or(acknowledged, |reader| reader.interval.completed.max(acknowledged));
    without.retain(|read| read.transaction.interval.invoked > since);
    without.sort_by_key(|read| read.transaction.interval.invoked);

    // The node that returned the element last can still have it.
    if let Some(seen) = last_seen.filter(|reader| reader.interval != writer.interval)
        && without.iter().all(|read| read.transaction.node != seen.node)
    {
        return None;
    }

    let is_lasting = without.last()?.transaction.interval.invoked.saturating_since(since) > STALENESS_MAX;
    let with_newer = without.iter().position(|read| first_newer(history, element, read).is_some());
    Some(without.swap_remove(with_newer.or(is_lasting.then_some(0))?))
}

fn writer_of(history: &Transactions, element: u32) -> Option<&Transaction> {
    history.all.get(history.versions[element as usize].writer as usize)
}

fn reads_of(history: &Transactions, key: u32) -> impl Iterator<Item = Read<'_>> {
    history.successful().flat_map(move |(index, ops)| {
        let lists = ops.filter(move |&op| history.ops[op].key == key).filter_map(|op| history.elements(op));
        lists.map(move |elements| Read { index, transaction: &history.all[index as usize], elements })
    })
}

/// Returns the position of the first element whose append was invoked after the acknowledgement of `lost`.
fn first_newer(history: &Transactions, lost: u32, read: &Read<'_>) -> Option<usize> {
    let acknowledged = writer_of(history, lost)?.interval.completed;
    read.elements.iter().position(|&element| {
        writer_of(history, element).is_some_and(|writer| writer.interval.invoked > acknowledged)
            // A transaction also sees its own append in a stale snapshot.
            && history.versions[element as usize].writer != read.index
    })
}

fn describe(history: &Transactions, element: u32, read: &Read<'_>) -> String {
    let version = history.versions[element as usize];
    let position = first_newer(history, element, read);
    let newer = position.map(|at| format!(", which has the newer {}", history.value_name(read.elements[at])));
    format!(
        "{value} was acknowledged and is missing from key {}: {} appended it, then {} read {}{}; no later read has {value}",
        history.key_name(version.key),
        history.client_and_time(version.writer),
        history.client_and_time(read.index),
        history.format_elements(read.elements, position.unwrap_or(read.elements.len())),
        newer.unwrap_or_default(),
        value = history.value_name(element),
    )
}

/// Relates the loss to the anomaly. A cycle that only repeats the loss is left out.
fn consequence(anomaly: Anomaly, example: &Example) -> String {
    let repeats_loss = example.cycle.as_ref().is_some_and(|cycle| {
        cycle.steps.iter().filter(|step| !matches!(step.kind, "process" | "realtime")).count() == 1
    });
    if repeats_loss {
        format!("this counts as {anomaly}")
    } else {
        format!("this counts as {}", example.sentences.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::list_append::check;
    use crate::workbench::checker::models::Model;

    fn explain(history: &[&str]) -> Vec<String> {
        check(&mut Transactions::over_lists().with(history), &[Model::StrictSerializable]).explain()
    }

    #[test]
    fn a_lost_append_leads_and_the_anomaly_keeps_its_name() {
        let sentences = explain(&["0-1: w 9 41", "2-3: w 9 42", "4-5: r 9 42"]);
        assert_eq!(
            sentences[0],
            "41 was acknowledged and is missing from key 9: c0 at 0.000 s appended it, then c2 at 0.004 s read [42], \
             which has the newer 42; no later read has 41"
        );
        assert!(sentences[2].starts_with("this counts as G0-realtime"), "{sentences:?}");
    }

    #[test]
    fn a_loss_is_found_behind_other_anomalies() {
        for (history, anomaly) in [
            (&["0-1: w 9 41", "2-3: r 9", "9000-9001: r 9"][..], "G-single-item-realtime"),
            (&["0-1: w 9 41", "9000-9001: r 9"], "G-single-item-realtime"),
            (&["0-1: w 8 1, w 9 41", "2-3: r 8 1, r 9", "9000-9001: r 9"], "read skew"),
            (&["0-1: w 9 41", "2-3: r 9 41", "4-5: w 9 42", "6-7: r 9 42"], "incompatible order"),
        ] {
            let sentences = explain(history);
            assert!(sentences[0].starts_with("41 was acknowledged and is missing"), "{sentences:?}");
            assert!(sentences[2].contains(anomaly), "{sentences:?}");
        }
    }

    #[test]
    fn a_late_unacknowledged_or_unrelated_append_does_not_lead() {
        for (history, start) in [
            (&["0-1: w 9 41", "2-3: r 9", "4-5: r 9"][..], "stale read"),
            (&["0-1: w 9 41", "2-3: r 9", "4-5: r 9", "6-7: r 9 41"], "stale read"),
            (&["0-1: w 9 41", "2-3: w 9 42", "4-5: r 9 42", "6-7: r 9 42 41"], "write cycle"),
            (&["0-1 info: w 9 41", "2-3: r 9 41", "4-5: w 9 42", "6-7: r 9 42"], "incompatible order"),
            (&["0-1: w 9 41", "2-3: r 9", "4-5: r 9", "fail: w 8 1", "r 8 1"], "aborted read"),
        ] {
            let sentences = explain(history);
            assert!(sentences[0].starts_with(start), "{sentences:?}");
        }
    }
}
