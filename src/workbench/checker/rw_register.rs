//! Checks transactions that read and write registers.
//!
//! A read of a register returns only the newest value. Part of the order of the values is known. A key has no value at
//! first, and a transaction that read a value and then wrote another one replaced the value that it read. Each value is
//! written to a key at most once, so a read identifies its write. Elle has the same method (Kingsbury and Alvaro, 2020). The
//! module `isolation::writes` decides whether the other writes have an order that a model allows.

use super::graph::{Edge, Graph, kind};
use super::isolation::versions::{Access, Precedence, Source, Versions};
use super::isolation::{IsolationResults, Notes, conclude};
use super::models::{Anomaly, Model};
use super::transactions::Transactions;
use crate::time::Instant;
use crate::workbench::text::format::list;

/// Assumptions about the order of a key's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Assumptions {
    /// A transaction that reads a value and then writes the key replaces that value. If false, only proven orders are used.
    pub writes_follow_reads: bool,
    /// Each key is sequentially consistent: a client never reads an older value than before.
    pub sequential_keys: bool,
    /// Each key is linearizable: no transaction reads a value older than a value that was read before the transaction began.
    pub linearizable_keys: bool,
}

impl Default for Assumptions {
    /// The assumptions of Maelstrom's checker.
    fn default() -> Self {
        Self { writes_follow_reads: true, sequential_keys: false, linearizable_keys: false }
    }
}

/// Checks transactions. The verdict is invalid if one of the models forbids an anomaly that was found.
///
/// Time and memory are proportional to the history. The search for cycles has a limit.
pub fn check(
    transactions: &mut Transactions,
    models: &[Model],
    assumptions: Assumptions,
) -> IsolationResults {
    let mut versions = Versions::new(transactions);
    let mut notes = Notes::default();

    let accesses = versions.accesses();
    versions.note_reads(&mut notes);
    versions.note_lost_updates(&accesses, &mut notes);
    order_values(&mut versions, &accesses, assumptions, &mut notes);
    drop(accesses);

    if !assumptions.writes_follow_reads {
        versions.unordered.clear();
    }
    conclude(&versions, models, notes)
}

/// Finds the order of versions. Ignores a source of order that contradicts itself or an earlier source.
pub(super) fn order_values(
    versions: &mut Versions<'_>,
    accesses: &[Access],
    assumptions: Assumptions,
    notes: &mut Notes,
) {
    let history = versions.history;
    let mut edges = Vec::with_capacity(history.versions.len());
    for (index, version) in (0..).zip(&history.versions) {
        let precedence = Precedence { source: Source::Shown, kind: kind::WW };
        edges.push(Edge::new(versions.initial(version.key), index, precedence));
    }
    versions.before = Graph::new(versions.count(), 0, &edges);

    for (is_assumed, source) in [
        (assumptions.writes_follow_reads, Source::WriteFollowsRead),
        (assumptions.sequential_keys, Source::Process),
        (assumptions.linearizable_keys, Source::Realtime),
    ] {
        if !is_assumed {
            continue;
        }
        let accepted = edges.len();
        add_edges(history, accesses, source, &mut edges);

        let graph = Graph::new(versions.count(), 0, &edges);
        let Some(cycle) = first_cycle(&graph) else {
            versions.before = graph;
            continue;
        };
        edges.truncate(accepted);

        // If transactions read each other's writes in a cycle, the search for cycles reports it.
        if source != Source::WriteFollowsRead {
            notes.note(Anomaly::CyclicVersions, || {
                let values = list(cycle.iter().take(4).map(|&version| versions.value(version)));
                let key = versions.key_name(cycle[0]);
                format!("cyclic versions: each of {values} of key {key} precedes the others")
            });
        }
    }
}

/// Adds an edge for each pair of versions that a source orders.
fn add_edges(history: &Transactions, accesses: &[Access], source: Source, edges: &mut Vec<Edge<Precedence>>) {
    let (pairs, kind) = if source == Source::WriteFollowsRead {
        let replaced = accesses.iter().filter_map(|access| Some((access.read?, access.written?)));
        (replaced.collect(), kind::READ_WW)
    } else {
        (successive_versions(history, accesses, source), kind::WW)
    };

    for (older, newer) in pairs {
        let is_initial = older as usize >= history.versions.len();
        if older != newer && !is_initial {
            edges.push(Edge::new(older, newer, Precedence { source, kind }));
        }
    }
}

/// Returns the sorted versions of the component that has the lowest version.
fn first_cycle(graph: &Graph<Precedence>) -> Option<Vec<u32>> {
    let mut cycles = graph.cycles();
    for cycle in &mut cycles {
        cycle.sort_unstable();
    }
    cycles.into_iter().min()
}

/// An access with the times that order it. It precedes the accesses of its key and process that start after its end.
struct TimedAccess<'a> {
    access: &'a Access,
    /// 0 for the order in real time, which holds across processes.
    process: usize,
    start: Instant,
    end: Instant,
}

impl<'a> TimedAccess<'a> {
    fn new(history: &Transactions, access: &'a Access, source: Source) -> Self {
        let transaction = &history.all[access.transaction as usize];
        let start = transaction.interval.invoked;
        if source == Source::Process {
            Self { access, process: transaction.process, start, end: start }
        } else {
            Self { access, process: 0, start, end: transaction.interval.completed }
        }
    }

    const fn group(&self) -> (u32, usize) {
        (self.access.key, self.process)
    }
}

/// Returns pairs of versions of a key that transactions accessed one after the other, by client or in real time.
fn successive_versions(history: &Transactions, accesses: &[Access], source: Source) -> Vec<(u32, u32)> {
    let mut by_start: Vec<_> =
        accesses.iter().map(|access| TimedAccess::new(history, access, source)).collect();
    by_start.sort_by_key(|timed| (timed.group(), timed.start, timed.end));

    let mut pairs = Vec::new();
    for group in by_start.chunk_by(|a, b| a.group() == b.group()) {
        let mut by_end: Vec<_> = group.iter().collect();
        by_end.sort_by_key(|timed| timed.end);
        let mut by_end = by_end.into_iter().peekable();

        // The ended accesses that no other ended access follows.
        let mut frontier: Vec<&TimedAccess<'_>> = Vec::new();
        for current in group {
            while let Some(ended) = by_end.next_if(|timed| timed.end < current.start) {
                frontier.retain(|older| older.end >= ended.start);
                frontier.push(ended);
            }

            let Some(newer) = current.access.read.or(current.access.written) else { continue };
            for TimedAccess { access, .. } in &frontier {
                if let Some(older) = access.written.or(access.read) {
                    pairs.push((older, newer));
                }
            }
        }
    }

    pairs.sort_unstable();
    pairs.dedup();
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOTHING: Assumptions =
        Assumptions { writes_follow_reads: false, sequential_keys: false, linearizable_keys: false };

    /// Returns the first sentence of each anomaly.
    fn anomalies(assumptions: Assumptions, history: &[&str]) -> Vec<String> {
        let results =
            check(&mut Transactions::over_registers().with(history), &[Model::Serializable], assumptions);
        results.findings.iter().map(|finding| finding.examples[0].sentences[0].clone()).collect()
    }

    #[test]
    fn a_write_replaces_the_value_that_its_transaction_read() {
        let history = ["w 9 1", "r 9 1, w 9 2, w 8 3", "r 9 1, r 8 3"];
        let sentence = "read skew (G-single): c2 read 1 from key 9 and missed the write of 2 by c1 (c1 read 1 first), and c2 read 3 of \
                        c1 from key 8";
        assert_eq!(anomalies(Assumptions::default(), &history), [sentence]);
        assert!(anomalies(NOTHING, &history).is_empty());
    }

    #[test]
    fn a_client_of_sequential_keys_never_reads_an_older_value() {
        let sequential = Assumptions { sequential_keys: true, ..NOTHING };
        let history = |last| ["w 9 1", "w 9 2", "c5 0-1: r 9 1", "c5 2-3: r 9 2", last];

        let sentence = "cyclic versions: each of 1 and 2 of key 9 precedes the others";
        assert_eq!(anomalies(sequential, &history("c5 4-5: r 9 1")), [sentence]);
        assert!(anomalies(sequential, &history("c6 4-5: r 9 1")).is_empty());
    }

    #[test]
    fn no_client_of_linearizable_keys_reads_an_older_value() {
        let linearizable = Assumptions { linearizable_keys: true, ..NOTHING };
        let history = |last| ["w 9 1", "w 9 2", "0-1: r 9 1", "2-3: r 9 2", last];

        let sentence = "cyclic versions: each of 1 and 2 of key 9 precedes the others";
        assert_eq!(anomalies(linearizable, &history("4-5: r 9 1")), [sentence]);
        assert!(anomalies(linearizable, &history("3-5: r 9 1")).is_empty());
    }

    #[test]
    fn transactions_that_replace_each_others_values_are_a_cycle_of_transactions() {
        let found = anomalies(Assumptions::default(), &["r 9 2, w 9 1", "r 9 1, w 9 2"]);
        assert!(matches!(&found[..], [only] if only.starts_with("circular information flow")), "{found:?}");
    }
}
