//! The versions of keys: their writers, their readers, their known order, and the dependencies that follow.

use std::mem::replace;

use crate::workbench::checker::Completion;
use crate::workbench::checker::graph::{Edge, Graph, Target, all_before_all, kind};
use crate::workbench::checker::transactions::{Action, NONE, Transactions, number};

/// Maximum number of direct edges from readers of a version to writers of later versions. More edges go through hubs.
const PAIRS_MAX: usize = 1 << 16;

/// The versions of a history. Initial versions have higher numbers than all written versions.
pub struct Versions<'a> {
    pub history: &'a Transactions,
    /// The writer of each version. [`NONE`] if the transaction did not commit, or if it replaced its own value of a register.
    pub writers: Vec<u32>,
    /// An edge from each version to each transaction that read the version. The kind is [`kind::WR`], or [`kind::RW`] if
    /// elements of failed transactions followed the version in the list that was read.
    readers: Graph,
    /// An edge from each version to each one that is known to be later.
    pub before: Graph<Order>,
    /// For each key: committed versions without a known order.
    pub open: Vec<Vec<u32>>,
}

/// The reason for the order of two versions, and the kind of the dependency between their writers.
pub type Order = (Source, u8);

/// The reason why the first of two versions precedes the second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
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
pub struct Access {
    pub transaction: u32,
    pub key: u32,
    /// The version that the transaction read before it wrote the key.
    pub read: Option<u32>,
    /// The last version that the transaction wrote.
    pub written: Option<u32>,
}

/// The reason why one transaction depends on another.
pub struct Proof {
    /// Example: `c2 read 4 of c1 from key 9`
    pub sentence: String,
    pub from_op: usize,
    pub to_op: usize,
}

impl<'a> Versions<'a> {
    pub fn of(history: &'a Transactions) -> Self {
        // An indeterminate transaction committed if a read returned one of its writes.
        let mut committed: Vec<bool> =
            history.all.iter().map(|txn| txn.completion == Completion::Ok).collect();
        for version in history.versions.iter().filter(|version| version.is_observed && version.writer != NONE)
        {
            committed[version.writer as usize] |=
                history.all[version.writer as usize].completion == Completion::Info;
        }
        // Later reads of a list also return the intermediate appends of a transaction.
        let writers = history.versions.iter().map(|version| {
            let is_visible = history.has_lists || !version.is_intermediate;
            if is_visible && version.writer != NONE && committed[version.writer as usize] {
                version.writer
            } else {
                NONE
            }
        });
        let writers: Vec<u32> = writers.collect();
        let mut open = vec![Vec::new(); history.keys.len()];
        for op in &history.ops {
            if let Action::Write(version) = op.action
                && writers[version as usize] != NONE
            {
                open[op.key as usize].push(version);
            }
        }
        let (readers, before) = (Graph::new(0, 0, &[]), Graph::new(0, 0, &[]));
        let mut versions = Self { history, writers, readers, before, open };
        let mut readers: Vec<Edge> = Vec::new();
        // For each version: its last reader with the kinds of their edges, as a transaction can read it twice.
        let mut last = vec![(NONE, 0); versions.count() as usize];
        for (reader, ops) in history.successful() {
            for op in ops {
                let Some(version) = versions.read(op) else { continue };
                // If a transaction reads its own write from a register, the read shows no dependency on other transactions.
                if !history.has_lists
                    && history.versions.get(version as usize).is_some_and(|version| version.writer == reader)
                {
                    continue;
                }
                let kind = if versions.newest(op) == Some(version) { kind::WR } else { kind::RW };
                let (known, kinds) = &mut last[version as usize];
                if replace(known, reader) != reader {
                    *kinds = 0;
                }
                if *kinds & kind == 0 {
                    *kinds |= kind;
                    readers.push(Edge(version, reader, kind));
                }
            }
        }
        versions.readers = Graph::new(versions.count(), 0, &readers);
        versions
    }

    /// Number of versions, with the initial ones.
    pub fn count(&self) -> u32 {
        number(self.history.versions.len() + self.history.keys.len())
    }

    /// The last element of the list that a read returned, or the value of the register.
    fn newest(&self, op: usize) -> Option<u32> {
        let newest = self.history.elements(op)?.last().copied();
        Some(newest.unwrap_or_else(|| self.initial(self.history.ops[op].key)))
    }

    /// The newest version that a read returned. In lists, elements of failed transactions are skipped.
    fn read(&self, op: usize) -> Option<u32> {
        let has_failed = |version: &u32| {
            self.history.has_lists && self.history.completion_of_writer(*version) == Some(Completion::Fail)
        };
        let newest = self.history.elements(op)?.iter().copied().rfind(|version| !has_failed(version));
        Some(newest.unwrap_or_else(|| self.initial(self.history.ops[op].key)))
    }

    pub fn initial(&self, key: u32) -> u32 {
        number(self.history.versions.len()) + key
    }

    pub fn key(&self, version: u32) -> u32 {
        let versions = &self.history.versions;
        versions.get(version as usize).map_or_else(|| version - number(versions.len()), |version| version.key)
    }

    pub fn key_name(&self, version: u32) -> i64 {
        self.history.keys[self.key(version) as usize].name
    }

    pub fn value(&self, version: u32) -> String {
        let version = self.history.versions.get(version as usize);
        version.map_or_else(|| "no value".to_owned(), |version| version.value.to_string())
    }

    /// The verb for a write, and the verb for a write to a key that already has a value.
    pub fn verbs(&self) -> (&'static str, &'static str) {
        if self.history.has_lists { ("appended", "appended more to") } else { ("wrote", "replaced") }
    }

    pub fn writer(&self, version: u32) -> Option<u32> {
        self.writers.get(version as usize).copied().filter(|&writer| writer != NONE)
    }

    /// The transactions that read a version. For registers, without the writer of the version.
    pub fn readers(&self, version: u32) -> impl Iterator<Item = u32> + Clone + '_ {
        self.readers.edges(version).iter().map(|edge| edge.0)
    }

    /// Returns one access for each successful transaction and each of its keys.
    pub fn accesses(&self) -> Vec<Access> {
        let history = self.history;
        let mut accesses: Vec<Access> = Vec::new();
        // For each key: the place of its newest entry in `accesses`.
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
    pub fn dependencies(&self) -> (Vec<Edge>, u32) {
        let mut edges = Vec::with_capacity(3 * self.history.ops.len());
        let mut vertices = number(self.history.len());
        for version in 0..self.count() {
            let (writer, readers) = (self.writer(version), self.readers.edges(version));
            let mut add = |from: u32, to: u32, kind: u8| {
                if from != to {
                    edges.push(Edge(from, to, kind));
                }
            };
            if let Some(writer) = writer {
                for &Target(reader, kind) in readers {
                    if kind == kind::WR {
                        add(writer, reader, kind);
                    }
                }
            }
            let later = self.before.edges(version);
            let has_hubs = readers.len() * later.len() > PAIRS_MAX;
            for &Target(new, (_, kind)) in later {
                let Some(later) = self.writer(new) else { continue };
                if let Some(writer) = writer {
                    add(writer, later, kind);
                }
                for reader in readers.iter().filter(|_| !has_hubs) {
                    add(reader.0, later, kind::RW);
                }
            }
            if has_hubs {
                let readers: Vec<u32> = self.readers(version).collect();
                let later = later.iter().filter_map(|of| self.writer(of.0)).collect();
                vertices = all_before_all(&readers, later, kind::RW, vertices, &mut edges);
            }
        }
        (edges, vertices)
    }

    /// Proves by values that the second transaction depends on the first one. Each transaction comes with its name. `assumed`
    /// has pairs of versions whose order is assumed, not known. The older version comes first.
    pub fn prove(
        &self,
        [(first, t1), (second, t2)]: [(u32, &str); 2],
        kind: u8,
        assumed: &[(u32, u32)],
    ) -> Option<Proof> {
        let history = self.history;
        let written = |op: usize| match history.ops[op].action {
            Action::Write(version) => self.writer(version).map(|_| version),
            _ => None,
        };
        let (wrote, _) = self.verbs();
        history.ops_of(first).find_map(|from_op| {
            let old = if kind == kind::RW { self.read(from_op) } else { written(from_op) }?;
            history.ops_of(second).find_map(|to_op| {
                let (value, key) = (self.value(old), self.key_name(old));
                if kind == kind::WR {
                    let sentence = format!("{t2} read {value} of {t1} from key {key}");
                    return (self.read(to_op)? == old).then_some(Proof { sentence, from_op, to_op });
                }
                let new = written(to_op)?;
                let known = self.before.edges(old).iter().find(|later| later.0 == new);
                let is_assumed = || assumed.contains(&(old, new)).then_some(Source::Assumed);
                let reason = match known.map(|later| later.1.0).or_else(is_assumed)? {
                    Source::Shown | Source::Assumed => String::new(),
                    Source::Unread => " (no read returned it)".to_owned(),
                    Source::Unlisted => " (the longest list that was read does not have it)".to_owned(),
                    Source::WriteFollowsRead => format!(" ({t2} read {value} first)"),
                    Source::Process => " (one client saw them in this order)".to_owned(),
                    Source::Realtime => " (in real time)".to_owned(),
                };
                let new = self.value(new);
                let sentence = if kind == kind::RW {
                    format!("{t1} read {value} from key {key} and missed {new} of {t2}{reason}")
                } else {
                    format!("{t1} {wrote} {value} to key {key} before {t2} {wrote} {new}{reason}")
                };
                Some(Proof { sentence, from_op, to_op })
            })
        })
    }
}
