//! Runs of versions of a key: in a serial order, no other write of the key comes between the transactions of a run.
//!
//! Under snapshot isolation, a run takes two spans of time, and each excludes the same span of the key's other runs. Its
//! values are visible from its first commit to the last snapshot that reads them. Its writers hold the key from their first
//! snapshot to their last commit. So the search gets two runs, as if of two keys.

use super::moments::Moments;
use crate::workbench::checker::graph::{Edge, Graph};
use crate::workbench::checker::isolation::versions::{Source, Versions};
use crate::workbench::checker::transactions::number;

/// An index in [`Runs::all`].
pub(super) type RunId = u32;

/// The runs of all keys that have several writes.
pub(super) struct Runs {
    all: Vec<Run>,
    /// An edge from each vertex of a transaction to each run that it begins.
    begun: Graph<()>,
}

/// A write, the writes that replace it after reading it, and their readers.
struct Run {
    /// See [`Runs::key`].
    key: u32,
    /// The writers, in the order of their versions.
    writers: Box<[u32]>,
    first: u32,
    /// Sorted. All other vertices of the run precede one of them.
    last: Box<[u32]>,
}

impl Runs {
    /// Finds the runs. The known dependencies must have no cycle.
    pub(super) fn new(versions: &Versions<'_>, moments: Moments) -> Self {
        let mut is_continuation = vec![false; versions.count() as usize];
        for &version in versions.unordered_writes().flatten() {
            if let Some(next) = replacement(versions, version) {
                is_continuation[next as usize] = true;
            }
        }

        let firsts = versions.unordered_writes().flatten().filter(|&&first| !is_continuation[first as usize]);
        let mut all: Vec<Run> = firsts.map(|&first| Run::new(versions, first, moments)).collect();
        if moments == Moments::Two {
            let keys = number(versions.history.keys.len());
            let held: Vec<Run> = all.iter().map(|run| run.of_writers(keys + run.key)).collect();
            all.extend(held);
        }

        let edges: Vec<_> = (0..).zip(&all).map(|(id, run)| Edge::new(run.first, id, ())).collect();
        let vertices = moments.snapshot(number(versions.history.len()));
        Self { all, begun: Graph::new(vertices, 0, &edges) }
    }

    /// The runs that begin at this vertex. A hub has none.
    pub(super) fn begun_by(&self, vertex: u32) -> impl Iterator<Item = RunId> {
        let is_transaction = (vertex as usize) < self.begun.vertices();
        let edges = if is_transaction { self.begun.edges(vertex) } else { &[] };
        edges.iter().map(|edge| edge.to)
    }

    /// Runs with the same number exclude each other. It is less than twice the number of keys.
    pub(super) fn key(&self, run: RunId) -> usize {
        self.all[run as usize].key as usize
    }

    pub(super) fn writers(&self, run: RunId) -> &[u32] {
        &self.all[run as usize].writers
    }

    /// The vertex that precedes all others of a run.
    pub(super) fn first(&self, run: RunId) -> u32 {
        self.all[run as usize].first
    }

    /// The vertices that can be the last one of a run, sorted.
    pub(super) fn last(&self, run: RunId) -> &[u32] {
        &self.all[run as usize].last
    }
}

impl Run {
    /// The span in which the values are visible, from this version on.
    fn new(versions: &Versions<'_>, mut version: u32, moments: Moments) -> Self {
        let mut writers = vec![versions.writers[version as usize]];
        while let Some(next) = replacement(versions, version) {
            version = next;
            writers.push(versions.writers[version as usize]);
        }

        let writer = versions.writers[version as usize];
        let readers = versions.readers(version).filter(|&reader| reader != writer);
        let mut last: Vec<u32> = readers.map(|reader| moments.snapshot(reader)).collect();
        if last.is_empty() {
            last.push(moments.commit(writer));
        }
        last.sort_unstable();
        Self {
            key: versions.history.versions[version as usize].key,
            first: moments.commit(writers[0]),
            writers: writers.into(),
            last: last.into(),
        }
    }

    /// The span in which the writers of this run hold its key.
    fn of_writers(&self, key: u32) -> Self {
        let first = Moments::Two.snapshot(self.writers[0]);
        let last = Moments::Two.commit(self.writers[self.writers.len() - 1]);
        Self { key, writers: self.writers.clone(), first, last: [last].into() }
    }
}

/// The version of a transaction that read this version and then wrote the key.
fn replacement(versions: &Versions<'_>, version: u32) -> Option<u32> {
    let mut later = versions.before.edges(version).iter().map(|edge| (edge.to, edge.label));
    let (next, _) = later.find(|(_, precedence)| precedence.source == Source::WriteFollowsRead)?;
    versions.writer(next).map(|_| next)
}
