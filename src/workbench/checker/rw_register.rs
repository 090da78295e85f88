//! Checks transactions that read and write registers.
//!
//! A read of a register returns only the newest value. Part of the order of the values is known. A key has no value at
//! first, and a transaction that read a value and then wrote another one replaced the value that it read. Each value is
//! written to a key at most once, so a read identifies its write. Elle has the same method (Kingsbury and Alvaro, 2020). The
//! module `isolation::writes` decides whether the other writes have an order that a model allows.

use super::graph::{Edge, Graph, kind};
use super::isolation::versions::{Access, Source, Versions};
use super::isolation::{IsolationResults, Notes, conclude};
use super::models::{Anomaly, Model};
use super::transactions::{Transactions, Version};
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
    let mut versions = Versions::of(transactions);
    let mut notes = Notes::default();
    let accesses = versions.accesses();
    versions.note_reads(&mut notes);
    versions.note_lost_updates(&accesses, &mut notes);
    order_values(&mut versions, &accesses, assumptions, &mut notes);
    drop(accesses);
    if !assumptions.writes_follow_reads {
        versions.open.clear();
    }
    conclude(&versions, models, notes)
}

/// Finds the order of versions. Ignores a source of order that contradicts itself or an earlier source.
fn order_values(
    versions: &mut Versions<'_>,
    accesses: &[Access],
    assumptions: Assumptions,
    notes: &mut Notes,
) {
    let history = versions.history;
    let initial =
        |(new, version): (u32, &Version)| Edge(versions.initial(version.key), new, (Source::Shown, kind::WW));
    let mut before: Vec<_> = (0..).zip(&history.versions).map(initial).collect();
    versions.before = Graph::new(versions.count(), 0, &before);
    for (is_assumed, source) in [
        (assumptions.writes_follow_reads, Source::WriteFollowsRead),
        (assumptions.sequential_keys, Source::Process),
        (assumptions.linearizable_keys, Source::Realtime),
    ] {
        if !is_assumed {
            continue;
        }
        let (pairs, kind): (Vec<(u32, u32)>, u8) = match source {
            Source::WriteFollowsRead => {
                (accesses.iter().filter_map(|of| Some((of.read?, of.written?))).collect(), kind::READ_WW)
            }
            _ => (successive(history, accesses, source), kind::WW),
        };
        let is_new = |&(old, new): &(u32, u32)| old != new && (old as usize) < history.versions.len();
        let known = before.len();
        before.extend(pairs.into_iter().filter(is_new).map(|(old, new)| Edge(old, new, (source, kind))));
        let all = Graph::new(versions.count(), 0, &before);
        let mut cycles = all.cycles();
        for cycle in &mut cycles {
            cycle.sort_unstable();
        }
        match cycles.into_iter().min() {
            None => {
                versions.before = all;
                continue;
            }
            // The search for cycles reports this case: the transactions read each other's writes in a cycle.
            Some(_) if source == Source::WriteFollowsRead => {}
            Some(cycle) => notes.note(Anomaly::CyclicVersions, || {
                let values = list(cycle.iter().take(4).map(|&version| versions.value(version)));
                let key = versions.key_name(cycle[0]);
                format!("cyclic versions: each of {values} of key {key} precedes the others")
            }),
        }
        before.truncate(known);
    }
}

/// Returns pairs of versions of a key that transactions accessed one after the other, by client or in real time.
fn successive(history: &Transactions, accesses: &[Access], source: Source) -> Vec<(u32, u32)> {
    // Returns the key, the process (0 for real time), and the times that order the accesses.
    let of = |access: &Access| {
        let transaction = &history.all[access.transaction as usize];
        let (invoked, completed) = (transaction.interval.invoked, transaction.interval.completed);
        match source {
            Source::Process => ((access.key, transaction.process), invoked, invoked),
            _ => ((access.key, 0), invoked, completed),
        }
    };
    let mut touched: Vec<&Access> = accesses.iter().collect();
    touched.sort_by_cached_key(|access| of(access));
    let mut pairs = Vec::new();
    for accesses in touched.chunk_by(|a, b| of(a).0 == of(b).0) {
        let mut ended: Vec<&Access> = accesses.to_vec();
        ended.sort_by_cached_key(|access| of(access).2);
        let mut ended = ended.into_iter().peekable();
        // The completed transactions that no other completed transaction follows.
        let mut newest: Vec<&Access> = Vec::new();
        for access in accesses {
            while let Some(done) = ended.next_if(|done| of(done).2 < of(access).1) {
                newest.retain(|older| of(older).2 >= of(done).1);
                newest.push(done);
            }
            let first = access.read.or(access.written);
            pairs.extend(newest.iter().filter_map(|older| Some((older.written.or(older.read)?, first?))));
        }
    }
    pairs.sort_unstable();
    pairs.dedup();
    pairs
}
