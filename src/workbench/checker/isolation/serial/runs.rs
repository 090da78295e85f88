//! Runs of versions of a register: in a serial order, no other write of the key comes between the transactions of a run.

use crate::workbench::checker::graph::{Edge, Graph};
use crate::workbench::checker::isolation::versions::{Source, Versions};
use crate::workbench::checker::transactions::number;

/// An index in [`Runs::all`].
pub(super) type RunId = u32;

/// The runs of all keys that have several writes.
pub(super) struct Runs {
    all: Vec<Run>,
    /// An edge from each transaction to each run that it begins.
    begun: Graph<()>,
}

/// A write, the writes that replace it after reading it, and their readers.
struct Run {
    key: u32,
    /// The writers, in the order of their versions.
    writers: Box<[u32]>,
    /// The readers of the last version, sorted, or its writer if it has no readers. All others of the run precede one of them.
    last: Box<[u32]>,
}

impl Runs {
    /// Finds the runs. The known dependencies must have no cycle.
    pub(super) fn new(versions: &Versions<'_>) -> Self {
        let mut is_continuation = vec![false; versions.count() as usize];
        for &version in versions.unordered_writes().flatten() {
            if let Some(next) = replacement(versions, version) {
                is_continuation[next as usize] = true;
            }
        }

        let firsts = versions.unordered_writes().flatten().filter(|&&first| !is_continuation[first as usize]);
        let all: Vec<Run> = firsts.map(|&first| Run::new(versions, first)).collect();
        let edges: Vec<_> = (0..).zip(&all).map(|(id, run)| Edge::new(run.writers[0], id, ())).collect();
        Self { all, begun: Graph::new(number(versions.history.len()), 0, &edges) }
    }

    /// The runs whose first writer is this vertex. A hub has none.
    pub(super) fn begun_by(&self, vertex: u32) -> impl Iterator<Item = RunId> {
        let is_transaction = (vertex as usize) < self.begun.vertices();
        let edges = if is_transaction { self.begun.edges(vertex) } else { &[] };
        edges.iter().map(|edge| edge.to)
    }

    pub(super) fn key(&self, run: RunId) -> usize {
        self.all[run as usize].key as usize
    }

    pub(super) fn writers(&self, run: RunId) -> &[u32] {
        &self.all[run as usize].writers
    }

    /// The transaction that precedes all others of a run.
    pub(super) fn first(&self, run: RunId) -> u32 {
        self.writers(run)[0]
    }

    /// The transactions that can be the last one of a run, sorted.
    pub(super) fn last(&self, run: RunId) -> &[u32] {
        &self.all[run as usize].last
    }
}

impl Run {
    fn new(versions: &Versions<'_>, mut version: u32) -> Self {
        let mut writers = vec![versions.writers[version as usize]];
        while let Some(next) = replacement(versions, version) {
            version = next;
            writers.push(versions.writers[version as usize]);
        }

        let mut last: Vec<u32> = versions.readers(version).collect();
        if last.is_empty() {
            last.push(versions.writers[version as usize]);
        }
        last.sort_unstable();
        Self {
            key: versions.history.versions[version as usize].key,
            writers: writers.into(),
            last: last.into(),
        }
    }
}

/// The version of a transaction that read this version and then wrote the key.
fn replacement(versions: &Versions<'_>, version: u32) -> Option<u32> {
    let mut later = versions.before.edges(version).iter().map(|edge| (edge.to, edge.label));
    let (next, _) = later.find(|(_, precedence)| precedence.source == Source::WriteFollowsRead)?;
    versions.writer(next).map(|_| next)
}
