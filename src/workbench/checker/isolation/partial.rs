//! Looks for violations of the models that are [checked in part](Model::is_checked_in_part).
//!
//! Such a model forbids only some cycles of a class, and Elle reports none of them. So a history with such a cycle is unknown.
//! The shapes of the cycles follow Adya (1999), and Cerone, Gotsman and Yang (2017).

use std::collections::{HashMap, HashSet};
use std::iter;

use super::fractured;
use super::versions::Versions;
use crate::workbench::checker::graph::search::{self, Weight};
use crate::workbench::checker::graph::{Edge, Graph, kind};
use crate::workbench::checker::models::{Class, Model};
use crate::workbench::checker::transactions::{Action, MicroOp, number};

/// Maximum later writes of a key that count as missed by a read. It keeps the graph linear.
const MISSED_MAX: usize = 8;

/// Whether a history without a forbidden anomaly has a cycle that can violate the model.
pub(super) fn may_violate(versions: &Versions<'_>, model: Model) -> bool {
    let history = versions.history;
    let is_read_only = |vertex: u32| {
        vertex < number(history.len())
            && !history.ops[history.ops_of(vertex)].iter().any(|op| matches!(op.action, Action::Write(_)))
    };
    match model {
        Model::MonotonicView | Model::MonotonicSnapshotRead | Model::MonotonicAtomicView => {
            fractured::has_late_omission(versions)
        }
        Model::CausalCerone => has_cycle(&with_reads_and_misses(versions), Class::GSingle),
        Model::Prefix => has_cycle(&with_misses_after_reads(versions), Class::G2),
        Model::UpdateAtomic => has_stale_update(versions) || has_missed_rival(versions),
        Model::CursorStability => has_stale_update(versions),
        Model::ParallelSnapshotIsolation => has_cycle(&with_edges(versions, |_| true), Class::GSingle),
        Model::UpdateSerializable => {
            has_cycle(&with_edges(versions, |edge| !is_read_only(edge.from)), Class::G2)
        }
        _ => false,
    }
}

/// Whether a transaction has read a list and then appended to it, and another one has appended in between.
///
/// Registers have only a partial order: a later write than the value read can also follow the transaction's own write.
/// Two transactions that replace the same value are a lost update, which these models forbid.
fn has_stale_update(versions: &Versions<'_>) -> bool {
    let history = versions.history;
    history.has_lists
        && (0..number(history.len())).any(|transaction| {
            let mut first_reads = HashMap::new();
            history.ops_of(transaction).any(|op| {
                let MicroOp { key, action } = history.ops[op];
                let read = *first_reads.entry(key).or_insert_with(|| versions.version_read(op));
                let (Some(read), Action::Write(written)) = (read, action) else { return false };
                let mut writers = versions
                    .before
                    .edges(read)
                    .iter()
                    .filter_map(|later| versions.writer(later.to))
                    .peekable();
                versions.writer(written) == Some(transaction)
                    && writers.peek().is_some()
                    && writers.all(|writer| writer != transaction)
            })
        })
}

/// Whether a transaction overwrites another one, misses a write of it, and reads none.
fn has_missed_rival(versions: &Versions<'_>) -> bool {
    let (edges, _) = versions.dependencies();
    let pairs =
        |kinds: u8| edges.iter().filter(move |edge| edge.label & kinds != 0).map(|edge| (edge.from, edge.to));
    let [misses, reads] = [kind::RW, kind::WR].map(|kinds| pairs(kinds).collect::<HashSet<_>>());
    let is_transaction = |vertex: u32| vertex < number(versions.history.len());
    pairs(kind::WW | kind::READ_WW)
        .filter(|&(rival, later)| is_transaction(rival) && is_transaction(later) && rival != later)
        .any(|(rival, later)| misses.contains(&(later, rival)) && !reads.contains(&(rival, later)))
}

/// Returns the graph of the reads, and of the next writes of its key that each read has missed.
fn with_reads_and_misses(versions: &Versions<'_>) -> Graph {
    let (mut edges, vertices) = versions.dependencies();
    edges.retain(|edge| edge.label & (kind::WR | kind::RW | kind::HUB) != 0);
    for version in 0..versions.count() {
        let next = |&version: &u32| Some(versions.before.edges(version).first()?.to);
        let later = iter::successors(next(&version), next).take(MISSED_MAX);
        for writer in later.filter_map(|later| versions.writer(later)) {
            let readers = versions.readers(version).filter(|&reader| reader != writer);
            edges.extend(readers.map(|reader| Edge::new(reader, writer, kind::RW)));
        }
    }
    Graph::new(vertices, number(versions.history.len()), &edges)
}

/// Returns the graph of some dependencies.
fn with_edges(versions: &Versions<'_>, is_kept: impl Fn(&Edge) -> bool) -> Graph {
    let (mut edges, vertices) = versions.dependencies();
    edges.retain(is_kept);
    Graph::new(vertices, number(versions.history.len()), &edges)
}

/// Returns a graph in which an anti-dependency can only follow a read of a write.
///
/// Vertex `v` becomes `2v + 1` after such a read, and `2v` after another edge.
fn with_misses_after_reads(versions: &Versions<'_>) -> Graph {
    let (edges, vertices) = versions.dependencies();
    let mut doubled = Vec::with_capacity(2 * edges.len());
    for Edge { from, to, label } in edges {
        let to = 2 * to + u32::from(label == kind::WR);
        doubled.push(Edge::new(2 * from + 1, to, label));
        if label != kind::RW {
            doubled.push(Edge::new(2 * from, to, label));
        }
    }
    Graph::new(2 * vertices, 2 * number(versions.history.len()), &doubled)
}

/// Whether a graph has a cycle of this class or a graver one, or the search for it reaches its limit.
fn has_cycle(graph: &Graph, class_max: Class) -> bool {
    let found = search::search(graph, &[], &|_| Weight::default(), search::BUDGET);
    let shown = found.cycles.iter().map(|cycle| cycle.class);
    let unshown = found.unshown.iter().map(|component| component.class);
    shown
        .chain(unshown)
        .chain(found.undecided.iter().map(|&(class, _)| class))
        .any(|class| class <= class_max)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::rw_register::{self, Assumptions};
    use crate::workbench::checker::transactions::Transactions;
    use crate::workbench::checker::{Verdict, list_append};

    #[test]
    fn only_the_models_that_can_forbid_a_cycle_are_unknown() {
        let long_fork = ["w 1 1", "w 2 1", "r 1 1, r 2", "r 1, r 2 1"];
        let write_skew = ["r 1, w 2 1", "r 2, w 1 1", "r 1 1, r 2 1"];
        let missed_cause = ["w 1 1", "r 1 1, w 2 1", "r 1, r 2 1", "r 1 1"];
        let missed_rival = ["w 1 1, w 2 1", "r 1, w 2 2", "r 1 1, r 2 1 2"];
        let early_miss = ["w 1 1, w 2 1", "r 1, r 2 1", "r 1 1"];
        let late_miss = ["w 1 1, w 2 1", "r 2 1, r 1", "r 1 1"];
        for (history, expected) in [
            (&long_fork[..], "prefix"),
            (&write_skew, "update-serializable"),
            (&missed_cause, "causal-cerone prefix parallel-snapshot-isolation"),
            (&missed_rival, "update-atomic parallel-snapshot-isolation"),
            (
                &["w 1 1, w 2 1", "w 2 2, w 3 1", "w 3 2, r 1", "r 1 1, r 2 1 2, r 3 1 2"],
                "parallel-snapshot-isolation",
            ),
            (
                &["w 1 1, w 2 1", "w 2 2, w 3 1", "r 3 1, r 1", "r 1 1, r 2 1 2, r 3 1"],
                "prefix parallel-snapshot-isolation",
            ),
            (
                &["w 1 1", "r 1, w 1 2", "r 1 1 2"],
                "cursor-stability update-atomic parallel-snapshot-isolation",
            ),
            (
                &["w 1 1", "w 1 2", "r 1, w 1 3", "r 1 1 2 3"],
                "cursor-stability update-atomic parallel-snapshot-isolation",
            ),
            (
                &["w 1 1", "w 1 2", "r 1 1 2, w 2 1", "r 1, r 2 1"],
                "causal-cerone prefix parallel-snapshot-isolation",
            ),
            (&early_miss, ""),
            (&late_miss, "monotonic-view monotonic-snapshot-read monotonic-atomic-view"),
        ] {
            let is_unknown = |&model: &Model| {
                let mut transactions = Transactions::over_lists().with(history);
                list_append::check(&mut transactions, &[model]).verdict == Verdict::Unknown
            };
            let unknown: Vec<_> = Model::all().filter(is_unknown).map(Model::name).collect();
            assert_eq!(unknown.join(" "), expected, "{history:?}");
        }
    }

    #[test]
    fn only_a_lost_update_of_a_register_is_a_stale_update() {
        // The write of 3 follows that of 1, but can also follow that of 2.
        let unordered = ["0-1: w 1 1", "2-100: r 1 1, w 1 2", "10-20: w 1 3"];
        let lost = ["0-1: w 1 1", "2-100: r 1 1, w 1 2", "10-20: r 1 1, w 1 3"];
        let by_time =
            Assumptions { writes_follow_reads: false, sequential_keys: false, linearizable_keys: true };
        for assumptions in [Assumptions::default(), by_time] {
            for model in [Model::CursorStability, Model::UpdateAtomic] {
                let verdicts = [unordered, lost].map(|history| {
                    rw_register::check(
                        &mut Transactions::over_registers().with(&history),
                        &[model],
                        assumptions,
                    )
                    .verdict
                });
                assert_eq!(verdicts, [Verdict::Valid, Verdict::Invalid], "{model:?} {assumptions:?}");
            }
        }
    }
}
