//! Finds an order of the writes to a key if reads do not show their order.
//!
//! The history satisfies a model if at least one order of these writes does. The search first tries the order in real time,
//! because correct databases nearly always keep it. If that order closes a forbidden cycle, it tries a [`Serial`] order, of
//! whole transactions or of their snapshots and commits. If there is none, it reorders the writes of the transactions
//! around each cycle with a [`Polygraph`].

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::{iter, mem};

use super::orders;
use super::polygraph::{Polygraph, STEPS_MAX};
use super::refutation::Refutation;
use super::results::Example;
use super::serial::{Failure, Moments, Serial};
use super::versions::{VersionPair, Versions};
use crate::workbench::checker::graph::search::LimitReached;
use crate::workbench::checker::graph::{Edge, Graph, kind, order_kinds, plain_kinds, state_bits};
use crate::workbench::checker::models::{Class, Order};
use crate::workbench::checker::transactions::{NONE, number};

/// Maximum number of transactions whose writes are ordered together.
const GROUP_MAX: usize = 400;

/// Maximum number of rounds. Each round corrects the order of the writes.
const ROUNDS: usize = 40;

/// The steps that each transaction of a group adds to the limit. So one hard group does not leave the others without steps.
const STEPS_PER_MEMBER: u64 = 20_000;

/// The search for an order of writes, for all models.
pub(super) struct Search<'a> {
    pub versions: &'a Versions<'a>,
    /// Dependencies that reads show, the order of each client's transactions, and the order in real time.
    pub graph: &'a Graph,
}

impl Search<'_> {
    /// Looks for an order of the writes without cycles of this class and of graver classes. Returns `None` if there is one.
    /// Otherwise returns the *core*: a minimal set of transactions whose writes have no such order.
    ///
    /// If `order` is not in real time, the search ignores write skew (G2). Elle reports write skew only if reads show it,
    /// and users compare the verdicts with Elle's verdicts.
    pub(super) fn run(&self, class: Class, order: Order) -> Result<Option<Vec<u32>>, LimitReached> {
        if !self.is_needed(class) {
            return Ok(None);
        }

        let class = if order == Order::Realtime { class } else { class.min(Class::GNonadjacent) };
        let is_witness = |ranks: &[u32]| self.cycles_in_order(ranks, class, order).is_empty();
        let ranks = self.topological_ranks(&self.times(Moments::One), &[], class, order);
        if is_witness(&ranks) {
            return Ok(None);
        }

        let suspects = match self.propose(class, order) {
            Some(Ok(ranks)) if is_witness(&ranks) => return Ok(None),
            Some(Err(Failure::Refuted(suspects))) if suspects.len() <= GROUP_MAX => suspects,
            _ => Vec::new(),
        };
        self.reorder(class, order).or_else(|LimitReached| {
            let mut budget = STEPS_MAX;
            match self.polygraph(&suspects, class, order).solve(&ranks, &mut budget)? {
                None => Ok(Some(self.core(&suspects, &ranks, class, order))),
                Some(_) => Err(LimitReached),
            }
        })
    }

    /// The estimated time at which each vertex took effect.
    fn times(&self, moments: Moments) -> Vec<u64> {
        let time = |vertex| {
            let transaction = self.versions.history.all.get(moments.transaction(vertex) as usize);
            transaction.map_or(0, |transaction| transaction.took_effect().as_micros())
        };
        (0..number(self.graph.vertices())).map(time).collect()
    }

    /// Looks for an order of the commits. Tries real time first even if the model does not need it, because it leaves few
    /// choices.
    fn propose(&self, class: Class, order: Order) -> Option<Result<Vec<u32>, Failure>> {
        let versions = self.versions;
        if order != Order::Realtime {
            let (edges, vertices) = versions.dependencies();
            let graph = orders::graph(versions.history, &Order::ALL, edges, vertices);
            let timed = Search { versions, graph: &graph };
            if let Some(Ok(ranks)) = timed.propose(class, Order::Realtime) {
                return Some(Ok(ranks));
            }
            // A database with stale snapshots still commits in real time.
            if let Some(Ok(ranks)) = timed.snapshot_ranks(order, Order::Realtime) {
                return Some(Ok(ranks));
            }
        }

        let serial = self.serial_ranks(Moments::One);
        if class == Class::G2 || matches!(serial, Some(Ok(_))) {
            return serial;
        }
        self.snapshot_ranks(order, order)
    }

    /// As [`Self::serial_ranks`], for the graph of [`Graph::snapshots_and_commits`].
    fn snapshot_ranks(&self, order: Order, commit_order: Order) -> Option<Result<Vec<u32>, Failure>> {
        let graph = self.graph.snapshots_and_commits(order, commit_order);
        Search { versions: self.versions, graph: &graph }.serial_ranks(Moments::Two)
    }

    /// Looks for a serial order of the vertices, and returns the rank of each commit. `None` if the graph has a cycle.
    pub(super) fn serial_ranks(&self, moments: Moments) -> Option<Result<Vec<u32>, Failure>> {
        let transactions = 0..number(self.versions.history.len());
        let ranks = self.serial(moments)?.run();
        Some(ranks.map(|ranks| transactions.map(|index| ranks[moments.commit(index) as usize]).collect()))
    }

    /// Prepares the search for a serial order. `None` if the graph has a cycle.
    pub(super) fn serial(&self, moments: Moments) -> Option<Serial<'_>> {
        let ranks = self.topological_ranks(&self.times(moments), &[], Class::G2, Order::Realtime);
        (!ranks.contains(&NONE)).then(|| Serial::new(self.versions, self.graph, moments, ranks))
    }

    /// Reorders the writes around forbidden cycles until none is left. Returns the core if that is impossible.
    fn reorder(&self, class: Class, order: Order) -> Result<Option<Vec<u32>>, LimitReached> {
        let transactions = &self.versions.history.all;
        let mut groups = Groups::new(transactions.len());
        let mut budget = STEPS_MAX;
        let mut priorities = self.times(Moments::One);

        for round in 0..ROUNDS {
            let decided = groups.take_edges();
            let ranks = self.topological_ranks(&priorities, &decided, class, order);
            priorities = ranks.iter().copied().map(u64::from).collect();
            let mut cycles = self.cycles_in_order(&ranks, class, order);
            if cycles.is_empty() {
                return Ok(None);
            }
            if ranks.contains(&NONE) {
                // The order of a group closes a cycle through transactions outside the group.
                let ranked = if class == Class::G2 { class } else { Class::G1c };
                cycles.extend(self.graph.with_edges(&decided).transactions_on_cycles(ranked, order));
            }

            let mut is_limited = false;
            for group in groups.join(cycles) {
                let mut members = groups.members[group].clone();
                members.sort_by_key(|&member| transactions[member as usize].interval.invoked);
                for part in parts(&members, round) {
                    budget = STEPS_MAX.min(budget + STEPS_PER_MEMBER * part.len() as u64);
                    match self.polygraph(part, class, order).solve(&ranks, &mut budget) {
                        Ok(None) => return Ok(Some(self.core(part, &ranks, class, order))),
                        Ok(Some(decided)) if part.len() == members.len() => groups.decided[group] = decided,
                        Ok(Some(decided)) => groups.decided_in_parts.extend(decided),
                        Err(LimitReached) => is_limited = true,
                    }
                }
            }
            if is_limited {
                break;
            }
        }
        Err(LimitReached)
    }

    /// Returns the gravest classes of cycles that these transactions have in every order of their writes.
    pub(super) fn classes(&self, core: &[u32], class_max: Class, order_max: Order) -> Vec<(Class, Order)> {
        let ranks = vec![0; self.versions.history.len()];
        let mut found: Vec<(Class, Order)> = Vec::new();
        for order in Order::ALL.into_iter().filter(|&order| order <= order_max) {
            let gravest = Class::ALL.into_iter().filter(|&class| class <= class_max).find(|&class| {
                let mut budget = STEPS_MAX;
                matches!(self.polygraph(core, class, order).solve(&ranks, &mut budget), Ok(None))
            });
            if let Some(class) = gravest
                && found.iter().all(|&(other, _)| class < other)
            {
                found.push((class, order));
            }
        }
        found
    }

    /// Describes why the writes of these transactions have no order.
    pub(super) fn example(&self, core: &[u32], class: Class, order: Order) -> Example {
        Refutation::new(self.versions, self.graph, core, class, order).into_example()
    }

    fn polygraph(&self, members: &[u32], class: Class, order: Order) -> Polygraph {
        Polygraph::new(self.versions, self.graph, members, class, order)
    }

    /// Whether the order of the writes can matter for this class.
    fn is_needed(&self, class: Class) -> bool {
        let versions = self.versions;
        if versions.unordered_writes().next().is_none() {
            return false;
        }
        // Classes with two states ignore some dependencies, so even writes that no read returned can close a cycle.
        if state_bits(class) > 0 {
            return true;
        }
        // A list append that was read has a known order, or is reported as an incompatible order.
        if versions.history.has_lists {
            return false;
        }
        // If no read returned these writes, an order that keeps all dependencies closes no cycle.
        versions.unordered_writes().flatten().any(|&version| versions.readers(version).next().is_some())
    }

    /// Returns the position of each vertex in an order that keeps all dependencies and decided edges. Priorities decide the
    /// rest. A vertex on or after a cycle gets [`NONE`].
    fn topological_ranks(
        &self,
        priorities: &[u64],
        decided: &[Edge],
        class: Class,
        order: Order,
    ) -> Vec<u32> {
        let vertices = number(self.graph.vertices());
        let decided = Graph::new(vertices, self.graph.transactions, decided);
        let rw = if class == Class::G2 { kind::RW } else { 0 };
        let mask = plain_kinds(Class::G2) | kind::HUB | rw | order_kinds(order);
        let successors = |vertex| {
            let edges = self.graph.edges(vertex).iter().chain(decided.edges(vertex));
            edges.filter(|edge| edge.label & mask != 0).map(|edge| edge.to)
        };

        let mut in_degrees = vec![0_u32; vertices as usize];
        for vertex in 0..vertices {
            successors(vertex).for_each(|successor| in_degrees[successor as usize] += 1);
        }

        let entry = |vertex: u32| Reverse((priorities[vertex as usize], vertex));
        let mut ready: BinaryHeap<_> =
            (0..vertices).filter(|&vertex| in_degrees[vertex as usize] == 0).map(entry).collect();
        let mut ranks = vec![NONE; vertices as usize];
        let mut rank = 0;
        while let Some(Reverse((_, vertex))) = ready.pop() {
            ranks[vertex as usize] = rank;
            rank += 1;
            for successor in successors(vertex) {
                in_degrees[successor as usize] -= 1;
                if in_degrees[successor as usize] == 0 {
                    ready.push(entry(successor));
                }
            }
        }
        ranks
    }

    /// Orders all writes by the ranks of their writers. Returns the transactions around each forbidden cycle.
    fn cycles_in_order(&self, ranks: &[u32], class: Class, order: Order) -> Vec<Vec<u32>> {
        let pairs = self.successive_writes(ranks);
        let edges: Vec<Edge> = pairs.iter().flat_map(|&pair| self.versions.dependencies_of(pair)).collect();
        let graph = self.graph.with_edges(&edges);

        let mut cycles = graph.transactions_on_cycles(class, order);
        if class == Class::GSingle {
            // These components can have cycles with several anti-dependencies, which the class allows.
            cycles.retain(|members| {
                members.len() > GROUP_MAX
                    || Polygraph::new(self.versions, &graph, members, class, order).has_cycle()
            });
        }
        drop(graph);

        if !cycles.is_empty() {
            self.add_overwritten(&mut cycles, &pairs);
        }
        cycles
    }

    /// Pairs each write with the next write of its key.
    fn successive_writes(&self, ranks: &[u32]) -> Vec<VersionPair> {
        let mut pairs = Vec::new();
        for writes in self.versions.unordered_writes() {
            let mut writes = writes.to_vec();
            writes.sort_by_key(|&write| ranks[self.versions.writers[write as usize] as usize]);
            pairs.extend(writes.windows(2).map(|pair| VersionPair { older: pair[0], newer: pair[1] }));
        }
        pairs
    }

    /// Adds to each cycle the writers of versions that one member read and another member replaced.
    fn add_overwritten(&self, cycles: &mut [Vec<u32>], pairs: &[VersionPair]) {
        let versions = self.versions;
        let mut cycle_of = vec![NONE; versions.history.len()];
        for (cycle, members) in (0..).zip(&*cycles) {
            for &member in members {
                cycle_of[member as usize] = cycle;
            }
        }

        for &VersionPair { older, newer } in pairs {
            let cycle = cycle_of[versions.writers[newer as usize] as usize];
            if cycle != NONE && versions.readers(older).any(|reader| cycle_of[reader as usize] == cycle) {
                cycles[cycle as usize].push(versions.writers[older as usize]);
            }
        }
    }

    /// Removes transactions as long as the others have no possible order. Returns the remaining transactions.
    fn core(&self, members: &[u32], ranks: &[u32], class: Class, order: Order) -> Vec<u32> {
        let mut budget = STEPS_MAX;
        minimize(members, |rest| {
            matches!(self.polygraph(rest, class, order).solve(ranks, &mut budget), Ok(None))
        })
    }
}

/// Removes ever smaller chunks of the members as long as the rest still fails.
fn minimize(members: &[u32], mut fails: impl FnMut(&[u32]) -> bool) -> Vec<u32> {
    let mut members = members.to_vec();
    let mut chunk_len = members.len().div_ceil(2);
    while chunk_len > 0 {
        let mut start = 0;
        while start < members.len() {
            let end = (start + chunk_len).min(members.len());
            let rest = [&members[..start], &members[end..]].concat();
            if fails(&rest) {
                members = rest;
            } else {
                start = end;
            }
        }
        chunk_len /= 2;
    }
    members
}

/// Splits a group into parts of at most [`GROUP_MAX`] transactions. Consecutive rounds split it at different indices.
fn parts(members: &[u32], round: usize) -> impl Iterator<Item = &[u32]> {
    let first_len = if members.len() > GROUP_MAX { GROUP_MAX / (1 + round % 2) } else { members.len() };
    let (first, others) = members.split_at(first_len);
    iter::once(first).chain(others.chunks(GROUP_MAX))
}

/// Groups of transactions whose writes are ordered together.
struct Groups {
    /// The group of each transaction, or [`NONE`].
    group_of: Vec<u32>,
    members: Vec<Vec<u32>>,
    /// For each group: edges between its writers, in the order that was found.
    decided: Vec<Vec<Edge>>,
    /// Edges between the writers in the parts of large groups. They hold for the next round only.
    decided_in_parts: Vec<Edge>,
}

impl Groups {
    fn new(transactions: usize) -> Self {
        Self {
            group_of: vec![NONE; transactions],
            members: Vec::new(),
            decided: Vec::new(),
            decided_in_parts: Vec::new(),
        }
    }

    /// Returns the edges for the next round, and forgets those that hold for one round only.
    fn take_edges(&mut self) -> Vec<Edge> {
        self.decided.iter().flatten().copied().chain(mem::take(&mut self.decided_in_parts)).collect()
    }

    /// Merges groups until each of these sets is within one group. Returns the groups that grew or are large.
    fn join(&mut self, sets: Vec<Vec<u32>>) -> BTreeSet<usize> {
        let mut changed = BTreeSet::new();
        for set in sets {
            let group = self.group_of[set[0] as usize];
            let is_within_group =
                group != NONE && set.iter().all(|&member| self.group_of[member as usize] == group);
            if !is_within_group {
                changed.insert(self.merge(set));
            } else if self.members[group as usize].len() > GROUP_MAX {
                changed.insert(group as usize);
            }
        }

        changed.retain(|&group| !self.members[group].is_empty());
        changed
    }

    /// Moves these transactions, and all others of their groups, to a new group. Returns the new group.
    fn merge(&mut self, set: Vec<u32>) -> usize {
        let group = number(self.members.len());
        let mut members = Vec::new();
        for member in set {
            let moved = match self.group_of[member as usize] {
                NONE => vec![member],
                old if old == group => continue,
                old => {
                    self.decided[old as usize].clear();
                    mem::take(&mut self.members[old as usize])
                }
            };
            for &member in &moved {
                self.group_of[member as usize] = group;
            }
            members.extend(moved);
        }

        self.members.push(members);
        self.decided.push(Vec::new());
        group as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets_that_overlap_become_one_group() {
        let mut groups = Groups::new(6);
        assert_eq!(groups.join(vec![vec![0, 1], vec![2, 3]]), [0, 1].into());
        assert_eq!(groups.join(vec![vec![1, 0]]), [].into());
        assert_eq!(groups.join(vec![vec![1, 4], vec![4, 2]]), [3].into());
        assert_eq!(groups.members[3], [0, 1, 4, 2, 3]);
    }

    #[test]
    fn only_the_members_that_a_failure_needs_remain() {
        let members = [0, 1, 2, 3, 4, 5, 6, 7];
        assert_eq!(minimize(&members, |rest| rest.contains(&1) && rest.contains(&6)), [1, 6]);
    }

    #[test]
    fn consecutive_rounds_split_a_large_group_at_different_indices() {
        let lengths = |count, round| parts(&vec![0; count], round).map(<[u32]>::len).collect::<Vec<_>>();
        assert_eq!(lengths(GROUP_MAX, 1), [GROUP_MAX]);
        assert_eq!(lengths(GROUP_MAX + 1, 0), [GROUP_MAX, 1]);
        assert_eq!(lengths(GROUP_MAX + 1, 1), [GROUP_MAX / 2, GROUP_MAX / 2 + 1]);
    }
}
