//! Checks transactions that read lists and append to them.
//!
//! A read of a list returns all earlier appends in their order. So reads show the order of the appends to a key, and which
//! appends a transaction read or missed. Elle has the same method (Kingsbury and Alvaro, 2020).

use std::mem::{replace, take};

use super::Completion;
use super::graph::{Edge, Graph, kind};
use super::isolation::versions::{Precedence, Source, Versions};
use super::isolation::{Example, IsolationResults, Notes, Orders, conclude, members};
use super::models::{Anomaly, Model};
use super::transactions::{Action, NONE, Transactions, number};

/// Checks transactions. The verdict is invalid if one of the models forbids an anomaly that was found.
///
/// Time and memory are proportional to the history. The search for cycles has a limit.
pub fn check(transactions: &mut Transactions, models: &[Model]) -> IsolationResults {
    let mut versions = Versions::new(transactions);
    let mut notes = Notes::default();
    versions.note_reads(&mut notes);
    versions.note_lost_updates(&versions.accesses(), &mut notes);
    order_elements(&mut versions, &mut notes);
    conclude(&versions, models, notes)
}

/// Orders the elements of each key: first the elements of the longest list that was read, then all others.
fn order_elements(versions: &mut Versions<'_>, notes: &mut Notes) {
    let history = versions.history;
    let mut is_listed = vec![false; history.versions.len()];
    let mut newest_append = vec![NONE; history.len()];
    let mut edges = Vec::with_capacity(history.versions.len());

    for key in 0..number(history.keys.len()) {
        let (longest, undisputed) = longest_list(history, key, notes);
        // A duplicate element keeps its first position.
        let listed: Vec<u32> = longest
            .iter()
            .copied()
            .filter(|&element| !replace(&mut is_listed[element as usize], true))
            .collect();
        let mut unlisted = take(&mut versions.unordered[key as usize]);
        unlisted.retain(|&element| !is_listed[element as usize]);
        let order = KeyOrder { key, listed, unlisted, undisputed };

        note_swapped_appends(versions, &order, &mut newest_append, notes);
        note_dirty_updates(versions, &order.listed, notes);
        add_edges(versions, &order, &mut edges);

        // The last append of a transaction represents its other appends to the key.
        let mut unordered = order.unlisted;
        unordered.retain(|&element| !history.versions[element as usize].is_intermediate);
        versions.unordered[key as usize] = unordered;
    }
    versions.before = Graph::new(versions.count(), 0, &edges);
}

/// What reads show about the order of a key's elements.
struct KeyOrder {
    key: u32,
    /// The elements of the longest list that was read.
    listed: Vec<u32>,
    /// The other committed appends.
    unlisted: Vec<u32>,
    /// Number of elements on which all lists of the maximum length agree. `None` if they agree on all elements.
    undisputed: Option<usize>,
}

impl KeyOrder {
    fn elements(&self) -> impl Iterator<Item = u32> {
        self.listed.iter().chain(&self.unlisted).copied()
    }
}

/// Returns the longest list of a key, and [`KeyOrder::undisputed`]. Records the lists that contradict it.
fn longest_list<'a>(history: &'a Transactions, key: u32, notes: &mut Notes) -> (&'a [u32], Option<usize>) {
    let key = &history.keys[key as usize];
    let lists = key.lists.iter().map(|&list| &history.lists[list as usize][..]);
    let longest = lists.clone().rev().max_by_key(|list| list.len()).unwrap_or_default();

    let mut undisputed = None;
    for list in lists {
        let common = common_prefix_len(list, longest);
        if common == list.len() {
            continue;
        }
        notes.note_example(Anomaly::IncompatibleOrder, || {
            different_orders(history, key.name, [longest, list])
        });
        if list.len() == longest.len() && undisputed.is_none_or(|count| common < count) {
            undisputed = Some(common);
        }
    }
    (longest, undisputed)
}

/// Adds an edge to each committed element from the listed element before it.
fn add_edges(versions: &Versions<'_>, order: &KeyOrder, edges: &mut Vec<Edge<Precedence>>) {
    let history = versions.history;
    let mut last = versions.initial(order.key);
    let mut last_ok = last;

    for (index, element) in order.elements().enumerate() {
        if versions.writer(element).is_none() {
            continue;
        }
        let is_listed = index < order.listed.len();
        let is_undisputed = order.undisputed.is_none_or(|count| index < count);
        let is_ok = history.completion_of_writer(element) == Some(Completion::Ok);
        let source = match (is_listed, history.versions[element as usize].is_observed) {
            (true, _) => Source::Shown,
            (false, true) => Source::Unlisted,
            (false, false) => Source::Unread,
        };

        // An order through indeterminate appends assumes no dirty reads. So also order the successful appends directly.
        let kind = if is_undisputed && is_ok { kind::WW } else { kind::READ_WW };
        edges.push(Edge::new(last_ok, element, Precedence { source, kind }));
        if last != last_ok {
            edges.push(Edge::new(last, element, Precedence { source, kind: kind::READ_WW }));
        }

        if is_listed {
            last = element;
            if is_ok {
                last_ok = element;
            }
        }
    }
}

/// Records appends of one transaction that a list has in the wrong order.
///
/// `newest_append` has, for each transaction, the micro-operation of its last element so far.
fn note_swapped_appends(
    versions: &Versions<'_>,
    order: &KeyOrder,
    newest_append: &mut [u32],
    notes: &mut Notes,
) {
    let history = versions.history;
    for element in order.elements() {
        let version = &history.versions[element as usize];
        let Some(newest) = newest_append.get_mut(version.writer as usize) else { continue };
        let previous = replace(newest, version.op);

        if let Some(op) = history.ops.get(previous as usize)
            && op.key == version.key
            && let Action::Write(later) = op.action
            && previous > version.op
        {
            let witnesses = || members(history, [version.writer]);
            notes.note_witnessed(Anomaly::IncompatibleOrder, witnesses, || {
                let key = versions.key_name(element);
                let writer = history.client_and_time(version.writer);
                let earlier = versions.value(element);
                let later = versions.value(later);
                format!(
                    "incompatible order of key {key}: {writer} appended {earlier} before {later}, but a read returned \
                     {later} without it or before it"
                )
            });
        }
    }
}

/// Records successful appends that follow an append of a failed transaction.
fn note_dirty_updates(versions: &Versions<'_>, list: &[u32], notes: &mut Notes) {
    let mut first_failed = None;
    for &element in list {
        match versions.history.completion_of_writer(element) {
            Some(Completion::Fail) => first_failed = first_failed.or(Some(element)),
            Some(Completion::Ok) => {
                let Some(failed) = first_failed.take() else { continue };
                let writers =
                    [element, failed].map(|version| versions.history.versions[version as usize].writer);
                notes.note_witnessed(Anomaly::DirtyUpdate, || members(versions.history, writers), || {
                    let key = versions.key_name(element);
                    let failed = versions.value(failed);
                    let later = versions.value(element);
                    format!("dirty update of key {key}: {failed} is in the list before {later}, but its transaction failed")
                });
            }
            Some(Completion::Info) | None => {}
        }
    }
}

fn common_prefix_len(one: &[u32], other: &[u32]) -> usize {
    one.iter().zip(other).take_while(|(a, b)| a == b).count()
}

/// Describes two lists of a key, neither of which is a prefix of the other.
fn different_orders(history: &Transactions, key: i64, lists: [&[u32]; 2]) -> Example {
    let agree = common_prefix_len(lists[0], lists[1]);
    let mut clauses = Vec::new();
    let mut reads = Vec::new();
    for list in lists {
        let reader = history.client_and_time(first_reader(history, list));
        clauses.push(format!("{reader} read {}", history.format_elements(list, agree)));
        let values = list.iter().map(|&element| history.versions[element as usize].value).collect();
        reads.push((reader, values));
    }

    let sentence =
        format!("incompatible order of key {}: {}", history.names.value(key), clauses.join(", and "));
    let witnesses = members(history, lists.map(|list| first_reader(history, list)));
    Example { sentences: vec![sentence], cycle: None, orders: Some(Orders { key, agree, reads }), witnesses }
}

/// Returns the first successful transaction that read exactly this list, or [`NONE`].
fn first_reader(history: &Transactions, list: &[u32]) -> u32 {
    for (transaction, mut ops) in history.successful() {
        if ops.any(|op| history.elements(op) == Some(list)) {
            return transaction;
        }
    }
    NONE
}

#[cfg(test)]
mod tests {
    use super::*;

    fn results(history: &[&str]) -> IsolationResults {
        check(&mut Transactions::over_lists().with(history), &[Model::Serializable])
    }

    /// Returns the first example of an anomaly.
    fn example(anomaly: Anomaly, history: &[&str]) -> Option<Example> {
        let finding = results(history).findings.into_iter().find(|finding| finding.anomaly == anomaly)?;
        finding.examples.into_iter().next()
    }

    #[test]
    fn of_two_reads_one_is_a_prefix_of_the_other() {
        let found = example(Anomaly::IncompatibleOrder, &["w 9 1", "w 9 2", "w 9 3", "r 9 1 3", "r 9 1 2 3"])
            .unwrap();
        let sentence =
            "incompatible order of key 9: c4 at 0.000 s read [1 2 3], and c3 at 0.000 s read [1 3]";
        assert_eq!(found.sentences, [sentence]);
        let reads =
            vec![("c4 at 0.000 s".to_owned(), vec![1, 2, 3]), ("c3 at 0.000 s".to_owned(), vec![1, 3])];
        assert_eq!(found.orders, Some(Orders { key: 9, agree: 1, reads }));

        assert_eq!(results(&["w 9 1", "w 9 2", "w 9 3", "r 9 1 2", "r 9 1 2 3"]).findings, []);
    }

    #[test]
    fn the_appends_of_a_transaction_keep_their_order() {
        let sentence = "incompatible order of key 9: c0 at 0.000 s appended 1 before 2, but a read returned 2 without it \
                        or before it";
        for read in ["r 9 2 1", "r 9 2"] {
            let found = example(Anomaly::IncompatibleOrder, &["w 9 1, w 9 2", read]).unwrap();
            assert_eq!(found.sentences, [sentence]);
        }

        assert_eq!(results(&["w 9 1, w 8 1, w 9 2", "r 9 1 2, r 8 1"]).findings, []);
    }

    #[test]
    fn a_dirty_update_follows_an_append_that_failed() {
        let found = example(Anomaly::DirtyUpdate, &["fail: w 9 1", "w 9 2", "r 9 1 2"]).unwrap();
        assert_eq!(
            found.sentences,
            ["dirty update of key 9: 1 is in the list before 2, but its transaction failed"]
        );

        assert_eq!(example(Anomaly::DirtyUpdate, &["fail: w 9 1", "w 9 2", "r 9 2 1"]), None);
        assert_eq!(results(&["info: w 9 1", "w 9 2", "r 9 1 2"]).findings, []);
    }

    #[test]
    fn an_append_that_no_read_returned_follows_the_longest_list() {
        let explanation = results(&["w 9 1, r 8 2", "w 9 2, w 8 2", "r 9 1"]).explain();
        assert!(explanation[0].contains("c0 appended 1 to key 9 before c1 appended 2 (no read returned it)"));

        assert_eq!(results(&["w 9 1, r 8 2", "w 9 2, w 8 2", "r 9 2"]).findings, []);
    }

    #[test]
    fn an_order_that_equally_long_lists_dispute_makes_no_write_cycle() {
        let has_write_cycle = |last_read| {
            let results = results(&["w 8 1, w 9 1", "w 8 2, w 9 2", "r 8 1 2, r 9 2 1", last_read]);
            results.findings.iter().any(|finding| finding.anomaly.name() == "G0")
        };
        assert!(!has_write_cycle("r 9 1 2"));
        assert!(has_write_cycle("r 9 1"));
    }
}
