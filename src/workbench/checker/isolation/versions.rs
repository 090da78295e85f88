//! The versions of keys: their writers, their readers, their known order, and the dependencies that follow.

use std::iter;

use crate::workbench::checker::Completion;
use crate::workbench::checker::graph::{Edge, Graph, OutEdge, all_before_all, kind};
use crate::workbench::checker::transactions::{Action, NONE, Transactions, number};

/// Maximum number of direct edges from readers of a version to writers of later versions. More edges go through hubs.
const PAIRS_MAX: usize = 1 << 16;

/// The versions of a history. Initial versions have higher numbers than all written versions.
pub(crate) struct Versions<'a> {
    pub history: &'a Transactions,
    /// The writer of each version. [`NONE`] if the transaction did not commit, or if it replaced its own value of a register.
    pub writers: Vec<u32>,
    /// An edge from each version to each transaction that read the version. The kind is [`kind::WR`], or [`kind::RW`] if
    /// elements of failed transactions followed the version in the list that was read.
    readers: Graph,
    /// An edge from each version to each one that is known to be later.
    pub before: Graph<Precedence>,
    /// For each key: committed versions without a known order, sorted by their writers.
    pub unordered: Vec<Vec<u32>>,
}

/// The label of an edge from a version to a later version.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Precedence {
    pub source: Source,
    /// The kind of the dependency between the writers of the two versions.
    pub kind: u8,
}

/// Two versions of a key in a known or assumed order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct VersionPair {
    pub older: u32,
    pub newer: u32,
}

impl VersionPair {
    pub(super) const fn reversed(self) -> Self {
        Self { older: self.newer, newer: self.older }
    }
}

/// The reason why the first of two versions precedes the second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// A list that was read shows this order, or the older version is the key's initial value.
    Shown,
    /// No read returned the second version, so it follows all versions that were read.
    Unread,
    /// The longest list that was read does not have the second version.
    Unlisted,
    /// The writer of the second version read the first version.
    WriteFollowsRead,
    /// A client read or wrote the first version, and later the second.
    Process,
    /// A transaction with the first version completed before a transaction with the second version began.
    Realtime,
    /// The order is an assumption, to show that it is impossible.
    Assumed,
}

/// The effect of a successful transaction on a key, as other transactions can see it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Access {
    pub transaction: u32,
    pub key: u32,
    /// The version that the transaction read before it wrote the key.
    pub read: Option<u32>,
    /// The last version that the transaction wrote.
    pub written: Option<u32>,
}

impl<'a> Versions<'a> {
    /// Finds the writer and the readers of each version. No order of versions is known yet.
    pub(crate) fn new(history: &'a Transactions) -> Self {
        let writers = visible_writers(history);
        let mut unordered = vec![Vec::new(); history.keys.len()];
        for op in &history.ops {
            if let Action::Write(version) = op.action
                && writers[version as usize] != NONE
            {
                unordered[op.key as usize].push(version);
            }
        }

        let readers = Graph::new(0, 0, &[]);
        let before = Graph::new(0, 0, &[]);
        let mut versions = Self { history, writers, readers, before, unordered };
        versions.readers = versions.find_readers();
        versions
    }

    /// Returns the graph for the field `readers`.
    fn find_readers(&self) -> Graph {
        let history = self.history;
        let mut edges = Vec::new();
        // For each version: its last reader and the kinds of their edges, as a transaction can read it twice.
        let mut last_reads = vec![(NONE, 0); self.count() as usize];

        for (reader, ops) in history.successful() {
            for op in ops {
                let Some(version) = self.version_read(op) else { continue };
                // If a transaction reads its own write from a register, the read shows no dependency on other transactions.
                if !history.has_lists
                    && history.versions.get(version as usize).is_some_and(|version| version.writer == reader)
                {
                    continue;
                }

                let kind = if self.newest(op) == Some(version) { kind::WR } else { kind::RW };
                let (last_reader, kinds) = &mut last_reads[version as usize];
                if *last_reader != reader {
                    *last_reader = reader;
                    *kinds = 0;
                }
                if *kinds & kind == 0 {
                    *kinds |= kind;
                    edges.push(Edge::new(version, reader, kind));
                }
            }
        }
        Graph::new(self.count(), 0, &edges)
    }

    /// Number of versions, with the initial ones.
    pub(crate) fn count(&self) -> u32 {
        number(self.history.versions.len() + self.history.keys.len())
    }

    /// The last element of the list that a read returned, or the value of the register.
    fn newest(&self, op: usize) -> Option<u32> {
        let newest = self.history.elements(op)?.last().copied();
        Some(newest.unwrap_or_else(|| self.initial(self.history.ops[op].key)))
    }

    /// The newest version that a read returned. In lists, elements of failed transactions are skipped.
    pub(super) fn version_read(&self, op: usize) -> Option<u32> {
        let has_failed = |version: &u32| {
            self.history.has_lists && self.history.completion_of_writer(*version) == Some(Completion::Fail)
        };
        let newest = self.history.elements(op)?.iter().copied().rfind(|version| !has_failed(version));
        Some(newest.unwrap_or_else(|| self.initial(self.history.ops[op].key)))
    }

    /// The version of a key before its first write.
    pub(crate) fn initial(&self, key: u32) -> u32 {
        number(self.history.versions.len()) + key
    }

    /// The key of a version, as text.
    pub(crate) fn key_name(&self, version: u32) -> String {
        let history = self.history;
        let key = match history.versions.get(version as usize) {
            Some(version) => version.key,
            None => version - number(history.versions.len()),
        };
        history.key_name(key)
    }

    /// The value of a version, as text.
    pub(crate) fn value(&self, version: u32) -> String {
        match self.history.versions.get(version as usize) {
            Some(version) => self.history.names.value(version.value),
            None => "no value".to_owned(),
        }
    }

    /// The transaction that committed a version.
    pub(crate) fn writer(&self, version: u32) -> Option<u32> {
        self.writers.get(version as usize).copied().filter(|&writer| writer != NONE)
    }

    /// The transactions that read a version. For registers, without the writer of the version.
    pub(crate) fn readers(&self, version: u32) -> impl Iterator<Item = u32> + Clone + '_ {
        self.readers.edges(version).iter().map(|edge| edge.to)
    }

    /// The writes of unknown order, for each key with at least two of them.
    pub(super) fn unordered_writes(&self) -> impl Iterator<Item = &[u32]> {
        self.unordered.iter().map(Vec::as_slice).filter(|writes| writes.len() > 1)
    }

    /// As [`Self::unordered_writes`], but only for these transactions. The time does not depend on the other transactions.
    pub(super) fn unordered_writes_of(&self, transactions: &[u32]) -> Vec<Vec<u32>> {
        let mut found = Vec::new();
        for &transaction in transactions {
            for op in self.history.ops_of(transaction) {
                let key = self.history.ops[op].key;
                let Some(writes) = self.unordered.get(key as usize) else { continue };
                let index = writes.binary_search_by_key(&transaction, |&write| self.writers[write as usize]);
                found.extend(index.map(|index| (key, index, writes[index])));
            }
        }
        found.sort_unstable();
        found.dedup();

        let keys = found.chunk_by(|a, b| a.0 == b.0).filter(|writes| writes.len() > 1);
        keys.map(|writes| writes.iter().map(|&(_, _, write)| write).collect()).collect()
    }

    /// The dependencies that follow from the order of two committed versions.
    pub(super) fn dependencies_of(&self, pair: VersionPair) -> impl Iterator<Item = Edge> {
        let earlier_writer = self.writers[pair.older as usize];
        let later_writer = self.writers[pair.newer as usize];
        let anti_dependencies = self
            .readers(pair.older)
            .filter(move |&reader| reader != later_writer)
            .map(move |reader| Edge::new(reader, later_writer, kind::RW));
        iter::once(Edge::new(earlier_writer, later_writer, kind::WW)).chain(anti_dependencies)
    }

    /// Returns one access for each successful transaction and each of its keys.
    pub(crate) fn accesses(&self) -> Vec<Access> {
        let history = self.history;
        let mut accesses: Vec<Access> = Vec::new();
        // For each key: the index of its newest entry in `accesses`.
        let mut newest = vec![usize::MAX; history.keys.len()];

        for (transaction, ops) in history.successful() {
            for op in ops {
                let key = history.ops[op].key;
                let (read, written) = match history.ops[op].action {
                    Action::Write(version) => (None, Some(version)),
                    Action::Unread => continue,
                    Action::Read(_) | Action::ReadList { .. } => (self.newest(op), None),
                };
                match accesses.get_mut(newest[key as usize]) {
                    Some(access) if access.transaction == transaction => {
                        access.written = written.or(access.written);
                    }
                    _ => {
                        newest[key as usize] = accesses.len();
                        accesses.push(Access { transaction, key, read, written });
                    }
                }
            }
        }
        accesses
    }

    /// Returns the dependencies between transactions, and the first unused vertex.
    pub(crate) fn dependencies(&self) -> (Vec<Edge>, u32) {
        let mut edges = Vec::with_capacity(3 * self.history.ops.len());
        let mut vertices = number(self.history.len());
        for version in 0..self.count() {
            vertices = self.add_dependencies(version, vertices, &mut edges);
        }
        (edges, vertices)
    }

    /// Adds the dependencies on the writer and the readers of a version. Returns the first unused vertex.
    fn add_dependencies(&self, version: u32, first_hub: u32, edges: &mut Vec<Edge>) -> u32 {
        let writer = self.writer(version);
        let readers = self.readers.edges(version);
        let later_versions = self.before.edges(version);
        let mut add = |from: u32, to: u32, kind: u8| {
            if from != to {
                edges.push(Edge::new(from, to, kind));
            }
        };

        if let Some(writer) = writer {
            for &OutEdge { to: reader, label: kind } in readers {
                if kind == kind::WR {
                    add(writer, reader, kind);
                }
            }
        }

        let needs_hubs = readers.len() * later_versions.len() > PAIRS_MAX;
        for &OutEdge { to: later, label: precedence } in later_versions {
            let Some(later_writer) = self.writer(later) else { continue };
            if let Some(writer) = writer {
                add(writer, later_writer, precedence.kind);
            }
            if !needs_hubs {
                for reader in readers {
                    add(reader.to, later_writer, kind::RW);
                }
            }
        }
        if !needs_hubs {
            return first_hub;
        }

        let readers: Vec<u32> = self.readers(version).collect();
        let later_writers = later_versions.iter().filter_map(|later| self.writer(later.to)).collect();
        all_before_all(&readers, later_writers, kind::RW, first_hub, edges)
    }
}

/// Returns the table for [`Versions::writers`].
fn visible_writers(history: &Transactions) -> Vec<u32> {
    let mut is_committed: Vec<bool> =
        history.all.iter().map(|transaction| transaction.completion == Completion::Ok).collect();
    // An indeterminate transaction committed if a read returned one of its writes.
    for version in &history.versions {
        if version.is_observed
            && version.writer != NONE
            && history.all[version.writer as usize].completion == Completion::Info
        {
            is_committed[version.writer as usize] = true;
        }
    }

    let writers = history.versions.iter().map(|version| {
        // Later reads of a list also return the intermediate appends of a transaction.
        let is_visible = history.has_lists || !version.is_intermediate;
        if is_visible && version.writer != NONE && is_committed[version.writer as usize] {
            version.writer
        } else {
            NONE
        }
    });
    writers.collect()
}
