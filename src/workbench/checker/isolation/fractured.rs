//! Finds fractured reads: a transaction read one write of another transaction, and missed another one.
//!
//! A list shows which appends a read missed. For a register, the other write has to precede the value that was read. A history
//! is read atomic if these orders and its dependencies have no cycle (Biswas and Enea, 2019).

use std::collections::{BTreeMap, BTreeSet};

use super::cycle::members;
use super::notes::Notes;
use super::versions::Versions;
use crate::workbench::checker::graph::{Edge, Graph, kind};
use crate::workbench::checker::models::Anomaly;
use crate::workbench::checker::transactions::{Action, number};

/// Two writes of one transaction, of which a reader has read one but not the other.
struct Omission {
    reader: u32,
    writer: u32,
    seen: u32,
    unseen: u32,
    /// The version that the reader got in place of `unseen`.
    instead: u32,
    /// Whether that read followed a read of the writer.
    is_late: bool,
}

/// Records one fractured read of each transaction that has one.
pub(super) fn note(versions: &Versions<'_>, notes: &mut Notes) {
    note_among(versions, |_| true, notes);
}

/// Whether a transaction missed a write of a transaction from which it had already read.
pub(super) fn has_late_omission(versions: &Versions<'_>) -> bool {
    let mut notes = Notes::default();
    note_among(versions, |omission| omission.is_late, &mut notes);
    !notes.by_anomaly.is_empty()
}

fn note_among(versions: &Versions<'_>, counts: fn(&Omission) -> bool, notes: &mut Notes) {
    let history = versions.history;
    let omissions: Vec<_> =
        history.successful().flat_map(|(reader, _)| omissions_of(versions, reader)).filter(counts).collect();
    // The transaction that has to follow the writer. Nothing precedes an initial value, or an element that a list lacks.
    let later = |omission: &Omission| versions.writer(omission.instead).filter(|_| !history.has_lists);

    let (mut edges, vertices) = versions.dependencies();
    edges.retain(|edge| edge.label & (kind::RW | kind::HUB) == 0);
    edges.extend(
        omissions.iter().filter_map(|omission| Some(Edge::new(omission.writer, later(omission)?, kind::WW))),
    );
    let cycles = Graph::new(vertices, number(history.len()), &edges).cycles();
    let cycle_of: BTreeMap<u32, usize> = cycles
        .iter()
        .enumerate()
        .flat_map(|(index, cycle)| cycle.iter().map(move |&member| (member, index)))
        .collect();

    let mut readers = BTreeSet::new();
    for omission in &omissions {
        let is_contradicted =
            |later| cycle_of.get(&later).is_some_and(|cycle| cycle_of.get(&omission.writer) == Some(cycle));
        if later(omission).is_none_or(is_contradicted) && readers.insert(omission.reader) {
            let witnesses = || members(history, [omission.reader, omission.writer]);
            notes.note_witnessed(Anomaly::FracturedRead, witnesses, || {
                describe(versions, omission, later(omission).is_some())
            });
        }
    }
}

/// Returns the writes that a transaction did not read, although it read their keys and another write of their transactions.
fn omissions_of(versions: &Versions<'_>, reader: u32) -> Vec<Omission> {
    let history = versions.history;
    let mut reads = BTreeMap::<u32, Vec<(BTreeSet<u32>, u32, usize)>>::new();
    let mut sources = BTreeMap::new();
    for op in history.ops_of(reader) {
        let (Some(elements), key) = (history.elements(op), history.ops[op].key) else { continue };
        let newest = elements.last().copied().unwrap_or_else(|| versions.initial(key));
        let source = |version: u32| versions.writer(version).filter(|&writer| writer != reader);
        // A read of an own or an uncommitted value of a register shows no order.
        if history.has_lists || elements.is_empty() || source(newest).is_some() {
            reads.entry(key).or_default().push((elements.iter().copied().collect(), newest, op));
        }
        for (writer, element) in elements.iter().filter_map(|&element| Some((source(element)?, element))) {
            sources.entry(writer).or_insert((element, op)).0 = element;
        }
    }

    let mut omissions = Vec::new();
    for (writer, (seen, first_read)) in sources {
        for op in &history.ops[history.ops_of(writer)] {
            let Action::Write(unseen) = op.action else { continue };
            let of_key =
                reads.get(&op.key).filter(|_| versions.writer(unseen).is_some()).into_iter().flatten();
            let lacking = of_key.filter(|(elements, ..)| !elements.contains(&unseen));
            omissions.extend(lacking.map(|&(_, instead, read)| Omission {
                reader,
                writer,
                seen,
                unseen,
                instead,
                is_late: read > first_read,
            }));
        }
    }
    omissions
}

fn describe(versions: &Versions<'_>, omission: &Omission, needs_other_reads: bool) -> String {
    let Omission { reader, writer, seen, unseen, instead, .. } = *omission;
    let [reader, writer] = [reader, writer].map(|transaction| versions.history.client_and_time(transaction));
    let [seen_key, unseen_key] = [seen, unseen].map(|version| versions.key_name(version));
    let [seen, unseen, instead] = [seen, unseen, instead].map(|version| versions.value(version));
    let verb = versions.history.write_verb();
    let end = if needs_other_reads {
        format!("read {instead} from key {unseen_key}, and no order of the writes explains all reads")
    } else {
        format!("missed {unseen}")
    };
    format!(
        "fractured read: {writer} {verb} {seen} to key {seen_key} and {unseen} to key {unseen_key}; {reader} read {seen}, but {end}"
    )
}

#[cfg(test)]
mod tests {
    use crate::workbench::checker::models::Model;
    use crate::workbench::checker::transactions::Transactions;
    use crate::workbench::checker::{Verdict, list_append, rw_register};

    #[test]
    fn a_list_shows_the_missed_append() {
        let check = |model| {
            list_append::check(
                &mut Transactions::over_lists().with(&["w 8 1, w 9 2", "r 8 1, r 9"]),
                &[model],
            )
        };
        let sentence = "fractured read: c0 at 0.000 s appended 1 to key 8 and 2 to key 9; c1 at 0.000 s read 1, but missed 2";
        assert_eq!(check(Model::ReadAtomic).explain()[0], sentence);
        assert_eq!(check(Model::ReadCommitted).verdict, Verdict::Valid);
        assert!(!check(Model::Serializable).explain().concat().contains("prefix"));
    }

    #[test]
    fn a_later_append_hides_no_fractured_read() {
        for history in
            [&["w 8 1, w 9 1", "w 8 2, r 8 1 2, r 9"][..], &["w 8 1, w 9 1", "w 8 2", "r 8 1 2, r 9"]]
        {
            let results =
                list_append::check(&mut Transactions::over_lists().with(history), &[Model::ReadAtomic]);
            assert_eq!(results.verdict, Verdict::Invalid, "{history:?}");
        }
    }

    #[test]
    fn a_mix_of_two_writers_is_one_fractured_read_and_claims_no_order_and_no_other_model() {
        let transactions =
            &mut Transactions::over_registers().with(&["w 8 1, w 9 1", "w 8 2, w 9 2", "r 8 2, r 9 1"]);
        let results =
            rw_register::check(transactions, &[Model::ReadAtomic], rw_register::Assumptions::default());
        let text = results.explain().join("\n");
        assert_eq!(text.matches("no order of the writes explains all reads").count(), 1, "{text}");
        assert!(!text.contains("can satisfy"), "{text}");
    }

    #[test]
    fn two_readers_of_registers_need_the_same_order_of_the_writers() {
        let verdict = |last| {
            let history = ["w 8 1, w 9 1", "w 8 2, w 7 2, w 9 2", "r 7 2, r 9 1", last];
            let transactions = &mut Transactions::over_registers().with(&history);
            rw_register::check(transactions, &[Model::ReadAtomic], rw_register::Assumptions::default())
                .verdict
        };
        assert_eq!([verdict("r 8 1, r 9 1"), verdict("r 8 2, r 9 1")], [Verdict::Valid, Verdict::Invalid]);
    }
}
