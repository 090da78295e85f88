//! Describes why the writes of a few transactions have no order: two writes close a cycle in either order.

use std::collections::HashMap;

use super::cycle::{describe, members};
use super::polygraph::{STEPS_MAX, edges_among, index_pairs};
use super::results::Example;
use super::versions::{VersionPair, Versions};
use crate::workbench::checker::graph::search::{self, Cycle, Weight};
use crate::workbench::checker::graph::{Edge, Graph, kind};
use crate::workbench::checker::models::{Class, Order};
use crate::workbench::checker::transactions::number;
use crate::workbench::text::format::list;

/// Transactions that have a cycle of a class in every order of their writes.
pub(super) struct Refutation<'a> {
    versions: &'a Versions<'a>,
    members: &'a [u32],
    /// The index of each transaction in `members`.
    indices: HashMap<u32, u32>,
    class: Class,
    order: Order,
    /// The known edges, and the edges of the decided pairs. Each vertex is an index in `members`.
    edges: Vec<Edge>,
    /// The pairs of writes that have only one possible order.
    decided: Vec<VersionPair>,
}

/// An order of two writes, and a cycle that it closes.
struct Conflict {
    pair: VersionPair,
    cycle: Cycle,
}

impl Conflict {
    /// Whether one edge, such as a client's order or the order in real time, excludes the order. That needs no proof.
    fn is_obvious(&self) -> bool {
        self.cycle.steps.len() == 2 && self.cycle.steps.iter().all(|step| step.kind != kind::RW)
    }
}

impl<'a> Refutation<'a> {
    pub(super) fn new(
        versions: &'a Versions<'a>,
        graph: &Graph,
        members: &'a [u32],
        class: Class,
        order: Order,
    ) -> Self {
        let indices = members.iter().copied().zip(0..).collect();
        let edges = edges_among(versions.history, graph, members, order);
        Self { versions, members, indices, class, order, edges, decided: Vec::new() }
    }

    /// Decides the pairs that have only one possible order, until a pair has no possible order. Describes that pair.
    pub(super) fn into_example(mut self) -> Example {
        let mut open = self.pairs_of_writes();
        loop {
            let mut impossible = Vec::new();
            let mut forced = Vec::new();
            for &pair in &open {
                match (self.conflict(pair), self.conflict(pair.reversed())) {
                    (Some(forward), Some(backward)) => impossible.push([forward, backward]),
                    (None, Some(_)) => forced.push(pair),
                    (Some(_), None) => forced.push(pair.reversed()),
                    (None, None) => {}
                }
            }

            let length = |[one, other]: &[Conflict; 2]| one.cycle.steps.len() + other.cycle.steps.len();
            if let Some(conflicts) = impossible.into_iter().min_by_key(length) {
                return self.describe_both(conflicts);
            }
            let Some(pair) = forced.into_iter().min_by_key(|&pair| self.is_against_real_time(pair)) else {
                return self.example_without_proof();
            };

            self.edges = self.edges_with(pair);
            self.decided.push(pair);
            open.retain(|&other| other != pair && other != pair.reversed());
        }
    }

    /// All pairs of the members' writes to one key whose order is unknown.
    fn pairs_of_writes(&self) -> Vec<VersionPair> {
        let mut pairs = Vec::new();
        for writes in self.versions.unordered_writes_of(self.members) {
            for (first, second) in index_pairs(writes.len()) {
                pairs.push(VersionPair { older: writes[first], newer: writes[second] });
            }
        }
        pairs
    }

    /// Returns the edges so far, and the edges among the members that follow from the order of a pair.
    fn edges_with(&self, pair: VersionPair) -> Vec<Edge> {
        let mut edges = self.edges.clone();
        for Edge { from, to, label } in self.versions.dependencies_of(pair) {
            if let (Some(&from), Some(&to)) = (self.indices.get(&from), self.indices.get(&to)) {
                edges.push(Edge::new(from, to, label));
            }
        }
        edges
    }

    /// Returns the shortest cycle of the class or a graver one that the order of a pair closes.
    fn conflict(&self, pair: VersionPair) -> Option<Conflict> {
        let count = number(self.members.len());
        let graph = Graph::new(count, count, &self.edges_with(pair));
        let orders: Vec<Order> = Order::ALL.into_iter().filter(|&order| order <= self.order).collect();
        let found = search::search(&graph, &orders, &|_| Weight::default(), STEPS_MAX);

        let cycles = found.cycles.into_iter().filter(|cycle| cycle.class <= self.class);
        let mut cycle = cycles.min_by_key(|cycle| (cycle.steps.len(), cycle.order, cycle.class))?;
        for step in &mut cycle.steps {
            step.transaction = self.members[step.transaction as usize];
        }
        Some(Conflict { pair, cycle })
    }

    /// Whether the writer of the older version completed after the writer of the newer version.
    fn is_against_real_time(&self, pair: VersionPair) -> bool {
        let completed = |version: u32| {
            let writer = self.versions.writers[version as usize];
            self.versions.history.all[writer as usize].interval.completed
        };
        completed(pair.older) > completed(pair.newer)
    }

    /// Describes the cycles of both orders of a pair. The more plausible order comes first.
    fn describe_both(&self, mut conflicts: [Conflict; 2]) -> Example {
        conflicts.sort_by_key(|conflict| (conflict.is_obvious(), self.is_against_real_time(conflict.pair)));
        let [plausible, opposite] = conflicts;

        let mut example = self.describe(&plausible);
        if !opposite.is_obvious() {
            let proof = self.describe(&opposite).sentences.join("; ");
            example.sentences.push(format!("the opposite order of the writes closes a cycle too: {proof}"));
        }
        example
    }

    fn describe(&self, conflict: &Conflict) -> Example {
        let assumed = [&self.decided[..], &[conflict.pair]].concat();
        describe(self.versions, &conflict.cycle, &assumed)
    }

    fn example_without_proof(&self) -> Example {
        let clients = list(self.members.iter().map(|&member| self.versions.history.client_and_time(member)));
        let sentence = format!("no order of the writes explains the transactions of {clients}");
        Example {
            sentences: vec![sentence],
            cycle: None,
            orders: None,
            witnesses: members(self.versions.history, self.members.iter().copied()),
        }
    }
}
