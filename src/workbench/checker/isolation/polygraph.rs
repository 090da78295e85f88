//! The search for an order of the writes of a few transactions.
//!
//! In a polygraph (Papadimitriou 1979), each pair of writes has two possible orders. The order of one pair can exclude an order
//! of another pair.

use std::collections::HashMap;

use super::reachability::Reachability;
use super::versions::Versions;
use crate::workbench::checker::Completion;
use crate::workbench::checker::graph::search::LimitReached;
use crate::workbench::checker::graph::{Edge, Graph, kind, order_kinds};
use crate::workbench::checker::models::{Class, Order};
use crate::workbench::checker::transactions::{Transactions, number};

/// Maximum steps of a search. Each copied word of a table and each tried order of two writes is a step.
pub(super) const STEPS_MAX: u64 = 2_000_000_000;

/// An index in [`Polygraph::members`].
type MemberId = usize;

/// An index in [`Polygraph::keys`].
type KeyId = usize;

/// An index in the writes of a key.
type WriteId = usize;

/// A few transactions, their known dependencies, and their writes of unknown order.
pub(super) struct Polygraph {
    members: Vec<u32>,
    known: Reachability,
    /// The writes of each key that has at least two.
    keys: Vec<Vec<Write>>,
}

struct Write {
    writer: MemberId,
    readers: Vec<MemberId>,
}

/// An order of two writes of a key.
#[derive(Clone, Copy)]
struct Decision {
    key: KeyId,
    earlier: WriteId,
    later: WriteId,
}

impl Decision {
    const fn reversed(self) -> Self {
        Self { key: self.key, earlier: self.later, later: self.earlier }
    }
}

impl Polygraph {
    pub(super) fn new(
        versions: &Versions<'_>,
        graph: &Graph,
        members: &[u32],
        class: Class,
        order: Order,
    ) -> Self {
        let mut known = Reachability::new(members.len(), class);
        for edge in edges_among(versions.history, graph, members, order) {
            known.add_edge(edge.from as MemberId, edge.to as MemberId, edge.label);
        }

        let ids: HashMap<u32, MemberId> = members.iter().copied().zip(0..).collect();
        let write = |&version: &u32| Write {
            writer: ids[&versions.writers[version as usize]],
            readers: versions.readers(version).filter_map(|reader| ids.get(&reader).copied()).collect(),
        };
        let keys = versions.unordered_writes_of(members);
        let keys = keys.iter().map(|writes| writes.iter().map(write).collect()).collect();
        Self { members: members.to_vec(), known, keys }
    }

    /// Whether the known dependencies alone have a forbidden cycle.
    pub(super) fn has_cycle(&self) -> bool {
        self.known.has_cycle()
    }

    /// Returns edges between writers for an order without a forbidden cycle, or `None` if every order closes one.
    ///
    /// The search first tries the order of `ranks`, which has a number for each transaction.
    pub(super) fn solve(&self, ranks: &[u32], budget: &mut u64) -> Result<Option<Vec<Edge>>, LimitReached> {
        if self.has_cycle() {
            return Ok(None);
        }

        let rank = |key, write| ranks[self.writer(key, write) as usize];
        let mut open = Vec::new();
        for (key, writes) in self.keys.iter().enumerate() {
            for (earlier, later) in index_pairs(writes.len()) {
                let decision = Decision { key, earlier, later };
                open.push(if rank(key, earlier) < rank(key, later) { decision } else { decision.reversed() });
            }
        }
        open.sort_by_key(|decision| rank(decision.key, decision.later));

        let mut decided = Vec::new();
        if !self.decide(self.known.clone(), open, &mut decided, budget)? {
            return Ok(None);
        }
        let edges = decided.into_iter().map(|Decision { key, earlier, later }| {
            Edge::new(self.writer(key, earlier), self.writer(key, later), kind::WW)
        });
        Ok(Some(edges.collect()))
    }

    /// The transaction of a write.
    fn writer(&self, key: KeyId, write: WriteId) -> u32 {
        self.members[self.keys[key][write].writer]
    }

    /// Returns whether the open pairs have a possible order, and adds that order to `decided`.
    fn decide(
        &self,
        mut table: Reachability,
        mut open: Vec<Decision>,
        decided: &mut Vec<Decision>,
        budget: &mut u64,
    ) -> Result<bool, LimitReached> {
        // Decide the pairs that have only one possible order. This can decide other pairs.
        loop {
            let mut still_open = Vec::new();
            for &decision in &open {
                let forward = self.apply(&table, decision, budget)?;
                let backward = self.apply(&table, decision.reversed(), budget)?;
                match (forward, backward) {
                    (None, None) => return Ok(false),
                    (Some(_), Some(_)) => still_open.push(decision),
                    (Some(next), None) => {
                        decided.push(decision);
                        table = next;
                    }
                    (None, Some(next)) => {
                        decided.push(decision.reversed());
                        table = next;
                    }
                }
            }
            if still_open.len() == open.len() {
                break;
            }
            open = still_open;
        }
        if open.is_empty() {
            return Ok(true);
        }

        // Try both orders of the first pair.
        let first = open.remove(0);
        let forced = decided.len();
        for decision in [first, first.reversed()] {
            decided.push(decision);
            let next = self.apply(&table, decision, budget)?.expect("both orders are possible");
            if self.decide(next, open.clone(), decided, budget)? {
                return Ok(true);
            }
            decided.truncate(forced);
        }
        Ok(false)
    }

    /// Returns the table with two more writes in order, or `None` if the order closes a forbidden cycle.
    fn apply(
        &self,
        table: &Reachability,
        decision: Decision,
        budget: &mut u64,
    ) -> Result<Option<Reachability>, LimitReached> {
        let earlier = &self.keys[decision.key][decision.earlier];
        let later = &self.keys[decision.key][decision.later];
        *budget = budget.checked_sub(1).ok_or(LimitReached)?;
        if table.has_path(later.writer, earlier.writer) {
            return Ok(None);
        }

        *budget = budget.checked_sub(table.words() as u64).ok_or(LimitReached)?;
        let mut table = table.clone();
        table.add_edge(earlier.writer, later.writer, kind::WW);
        for &reader in &earlier.readers {
            if reader != later.writer {
                table.add_edge(reader, later.writer, kind::RW);
            }
        }
        Ok(if table.has_cycle() { None } else { Some(table) })
    }
}

/// Returns the edges among these transactions. Each vertex is an index in `members`.
pub(super) fn edges_among(history: &Transactions, graph: &Graph, members: &[u32], order: Order) -> Vec<Edge> {
    let mut edges = Vec::new();
    if order == Order::Realtime {
        // Begin with the last transactions: then known edges imply most edges of the earlier transactions.
        for (from, &member) in members.iter().enumerate().rev() {
            let earlier = &history.all[member as usize];
            if earlier.completion != Completion::Ok {
                continue;
            }
            for (to, &later) in (0..).zip(members) {
                if earlier.interval.completed < history.all[later as usize].interval.invoked {
                    edges.push(Edge::new(number(from), to, kind::REALTIME));
                }
            }
        }
    }

    let indices: HashMap<u32, u32> = members.iter().copied().zip(0..).collect();
    let mask = kind::DATA | order_kinds(order);
    for (from, &member) in (0..).zip(members) {
        for edge in graph.dependents(member) {
            let dependent = edge.to;
            if let Some(&to) = indices.get(&dependent) {
                edges.push(Edge::new(from, to, edge.label & mask));
            }
        }
    }
    edges
}

/// All pairs of numbers below a count, the smaller number first.
pub(super) fn index_pairs(count: usize) -> impl Iterator<Item = (usize, usize)> {
    (0..count).flat_map(|second| (0..second).map(move |first| (first, second)))
}
