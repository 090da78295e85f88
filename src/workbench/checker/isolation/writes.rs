//! Finds an order of the writes to a key if reads do not show their order.
//!
//! The history satisfies a model if at least one order of these writes does. The search first tries the order in real time,
//! because correct databases nearly always keep it. If that order closes a forbidden cycle, the search reorders the writes
//! of the transactions around the cycle. As in a polygraph (Papadimitriou 1979), each pair of writes has two possible
//! orders. The order of one pair can exclude an order of another pair.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, HashMap};

use super::cycle::describe;
use super::results::Example;
use super::versions::Versions;
use crate::workbench::checker::Completion;
use crate::workbench::checker::graph::search::{self, LimitReached};
use crate::workbench::checker::graph::{Edge, Graph, Target, kind, order_kinds, plain_kinds, split};
use crate::workbench::checker::models::{Class, Order};
use crate::workbench::checker::transactions::{NONE, number};
use crate::workbench::text::format::list;

/// Maximum steps of a search. Each copied word of a table and each tried order of two writes is a step.
const STEPS: u64 = 2_000_000_000;

/// Maximum number of transactions whose writes are ordered together.
const GROUP_MAX: usize = 400;

/// Maximum number of rounds. Each round corrects the order of the writes.
const ROUNDS: usize = 40;

/// The search for an order of writes, for all models.
pub struct Search<'a> {
    pub versions: &'a Versions<'a>,
    /// Dependencies that reads show, the order of each client's transactions, and the order in real time.
    pub graph: &'a Graph,
}

impl Search<'_> {
    /// Looks for an order of the writes without cycles of this class and of graver classes. Returns `None` if there is one.
    /// Otherwise returns a minimal set of transactions whose writes have no such order.
    ///
    /// If `order` is not in real time, the search ignores write skew (G2). Elle reports write skew only if reads show it,
    /// and users compare the verdicts with Elle's verdicts.
    pub fn run(&self, class: Class, order: Order) -> Result<Option<Vec<u32>>, LimitReached> {
        let versions = self.versions;
        // A list append that was read has a known order, or is reported as an incompatible order.
        let has_readers = || {
            let is_read = |&version: &u32| versions.readers(version).next().is_some();
            !versions.history.has_lists && self.keys().flatten().any(is_read)
        };
        // If no read returned these writes, an order that keeps all dependencies closes no cycle. This is not true for classes
        // with two states (see [`split`]): they ignore some dependencies.
        if self.keys().next().is_none() || split(class) == 0 && !has_readers() {
            return Ok(None);
        }
        let class = if order == Order::Realtime { class } else { class.min(Class::GNonadjacent) };
        let transactions = &versions.history.all;
        let mut groups = Groups::new(transactions.len());
        let mut steps = STEPS;
        let times = transactions.iter().map(|transaction| transaction.took_effect().as_micros());
        let mut priority: Vec<u64> = times.collect();
        priority.resize(self.graph.vertices(), 0);
        for round in 0..ROUNDS {
            let places = self.places(&priority, &groups, class, order);
            priority = places.iter().copied().map(u64::from).collect();
            let pairs = self.successive(&places);
            let edges: Vec<Edge> = pairs.iter().flat_map(|&pair| edges_of(versions, pair)).collect();
            let ordered = self.graph.with(&edges);
            let mut cycles = ordered.closed(class, order);
            if class == Class::GSingle {
                cycles.retain(|members| {
                    members.len() > GROUP_MAX
                        || Puzzle::new(self, &ordered, members, class, order).table.is_broken()
                });
            }
            drop(ordered);
            if cycles.is_empty() {
                return Ok(None);
            }
            self.add_overwritten(&mut cycles, &pairs);
            let changed = groups.join(cycles);
            groups.parts.clear();
            for group in changed {
                let mut members = groups.members[group].clone();
                members.sort_by_cached_key(|&member| transactions[member as usize].interval.invoked);
                // A large group is ordered in parts. Each round splits the group at other places.
                let first =
                    if members.len() > GROUP_MAX { GROUP_MAX / (1 + round % 2) } else { members.len() };
                let (first, others) = members.split_at(first);
                for part in std::iter::once(first).chain(others.chunks(GROUP_MAX)) {
                    let puzzle = Puzzle::new(self, self.graph, part, class, order);
                    match puzzle.solve(&places, &mut steps)? {
                        Some(decided) if others.is_empty() => groups.decided[group] = decided,
                        Some(decided) => groups.parts.extend(decided),
                        None => return Ok(Some(puzzle.core(self, &places))),
                    }
                }
            }
        }
        Err(LimitReached)
    }

    /// Returns the writes of unknown order, for each key with at least two of them.
    fn keys(&self) -> impl Iterator<Item = &[u32]> {
        self.versions.open.iter().map(|writes| &writes[..]).filter(|writes| writes.len() > 1)
    }

    /// Returns the gravest classes of cycles that these transactions have in every order of their writes.
    pub fn classes(&self, core: &[u32], class: Class, order: Order) -> Vec<(Class, Order)> {
        let places = vec![0; self.versions.history.len()];
        let mut found: Vec<(Class, Order)> = Vec::new();
        for order in Order::ALL.into_iter().filter(|&other| other <= order) {
            let is_impossible = |class: &Class| {
                let puzzle = Puzzle::new(self, self.graph, core, *class, order);
                matches!(puzzle.solve(&places, &mut STEPS.clone()), Ok(None))
            };
            let mut classes = Class::ALL.into_iter().filter(|&other| other <= class);
            if let Some(class) = classes.find(is_impossible)
                && found.iter().all(|&(other, _)| class < other)
            {
                found.push((class, order));
            }
        }
        found
    }

    /// Describes why the writes of these transactions have no order: two writes close a cycle in either order.
    pub fn example(&self, core: &[u32], class: Class, order: Order) -> Example {
        let (versions, transactions) = (self.versions, self.versions.history);
        let members: HashMap<u32, u32> = core.iter().copied().zip(0..).collect();
        let mut edges = self.edges_among(self.graph, core, order);
        let local = |pair: Pair| {
            let edges = edges_of(versions, pair);
            edges
                .filter_map(|Edge(from, to, kind)| Some(Edge(*members.get(&from)?, *members.get(&to)?, kind)))
        };
        let mut open: Vec<Pair> = Vec::new();
        for writes in self.keys() {
            let is_member = |write: &u32| members.contains_key(&versions.writers[*write as usize]);
            let writes: Vec<u32> = writes.iter().copied().filter(is_member).collect();
            open.extend(pairs(writes.len()).map(|(one, other)| (writes[one], writes[other])));
        }
        let is_late = |pair: Pair| {
            let completed =
                |write: u32| transactions.all[versions.writers[write as usize] as usize].interval.completed;
            completed(pair.0) > completed(pair.1)
        };
        // Decide the pairs that have only one possible order, until a pair has no possible order.
        let mut decided: Vec<Pair> = Vec::new();
        loop {
            let try_order = |pair: Pair| {
                let edges: Vec<Edge> = edges.iter().copied().chain(local(pair)).collect();
                (pair, shortest_cycle(core, &edges, class, order))
            };
            let tried = open.iter().map(|&(one, other)| [(one, other), (other, one)].map(try_order));
            let tried: Vec<_> = tried.collect();
            let impossible = tried.iter().filter_map(|both| match both {
                [(one, Some(first)), (other, Some(second))] => Some([(*one, first), (*other, second)]),
                _ => None,
            });
            if let Some(both) = impossible.min_by_key(|both| both[0].1.steps.len() + both[1].1.steps.len()) {
                let mut examples = both.map(|(pair, cycle)| {
                    let example = describe(versions, cycle, &[&decided[..], &[pair]].concat());
                    // If a client's order or the order in real time excludes an order of the writes, this needs no proof.
                    let is_plain =
                        cycle.steps.len() == 2 && cycle.steps.iter().all(|step| step.1 != kind::RW);
                    (is_plain, is_late(pair), example)
                });
                examples.sort_by_key(|&(is_plain, is_late, _)| (is_plain, is_late));
                let [(_, _, mut example), (is_plain, _, opposite)] = examples;
                if !is_plain {
                    let proof = opposite.sentences.join("; ");
                    let sentence = format!("the opposite order of the writes closes a cycle too: {proof}");
                    example.sentences.push(sentence);
                }
                return example;
            }
            let forced = tried.iter().filter_map(|both| match both {
                [(pair, None), (_, Some(_))] | [(_, Some(_)), (pair, None)] => Some(*pair),
                _ => None,
            });
            let Some(pair) = forced.min_by_key(|&pair| is_late(pair)) else {
                let clients = list(core.iter().map(|&member| transactions.who(member)));
                let sentence = format!("no order of the writes explains the transactions of {clients}");
                return Example { sentences: vec![sentence], cycle: None, orders: None };
            };
            edges.extend(local(pair));
            decided.push(pair);
            open.retain(|&(one, other)| (one, other) != pair && (other, one) != pair);
        }
    }

    /// Returns the place of each vertex in an order that keeps all dependencies. Priorities decide the rest.
    fn places(&self, priority: &[u64], groups: &Groups, class: Class, order: Order) -> Vec<u32> {
        let decided = groups.decided.iter().flatten().chain(&groups.parts);
        let decided: Vec<Edge> = decided.map(|&(from, to)| Edge(from, to, kind::WW)).collect();
        let vertices = number(self.graph.vertices());
        let decided = Graph::new(vertices, self.graph.transactions, &decided);
        let rw = if class == Class::G2 { kind::RW } else { 0 };
        let mask = plain_kinds(Class::G2) | kind::HUB | rw | order_kinds(order);
        let mut before = vec![0_u32; vertices as usize];
        let targets = |vertex| {
            let edges = self.graph.edges(vertex).iter().chain(decided.edges(vertex));
            edges.filter(|edge| edge.1 & mask != 0).map(|edge| edge.0)
        };
        for vertex in 0..vertices {
            targets(vertex).for_each(|target| before[target as usize] += 1);
        }
        let entry = |vertex: u32| Reverse((priority[vertex as usize], vertex));
        let free = (0..vertices).filter(|&vertex| before[vertex as usize] == 0);
        let mut next: BinaryHeap<_> = free.map(entry).collect();
        let mut places = vec![NONE; vertices as usize];
        for place in 0.. {
            let Some(Reverse((_, vertex))) = next.pop() else { break };
            places[vertex as usize] = place;
            for target in targets(vertex) {
                before[target as usize] -= 1;
                next.extend((before[target as usize] == 0).then(|| entry(target)));
            }
        }
        places
    }

    /// Pairs each write with the next write of its key.
    fn successive(&self, places: &[u32]) -> Vec<Pair> {
        let mut pairs = Vec::new();
        for writes in self.keys() {
            let mut writes = writes.to_vec();
            writes.sort_by_cached_key(|&write| places[self.versions.writers[write as usize] as usize]);
            pairs.extend(writes.windows(2).map(|pair| (pair[0], pair[1])));
        }
        pairs
    }

    /// Adds to each cycle the writers of versions that one member read and another member replaced.
    fn add_overwritten(&self, cycles: &mut [Vec<u32>], pairs: &[Pair]) {
        let mut cycle_of = vec![NONE; self.versions.history.len()];
        for (cycle, members) in (0..).zip(&*cycles) {
            for &member in members {
                cycle_of[member as usize] = cycle;
            }
        }
        for &(old, new) in pairs {
            let cycle = cycle_of[self.versions.writers[new as usize] as usize];
            let mut readers = self.versions.readers(old);
            if cycle != NONE && readers.any(|reader| cycle_of[reader as usize] == cycle) {
                cycles[cycle as usize].push(self.versions.writers[old as usize]);
            }
        }
    }

    /// The edges among these transactions. Each vertex is a place in `members`.
    fn edges_among(&self, graph: &Graph, members: &[u32], order: Order) -> Vec<Edge> {
        let places: HashMap<u32, u32> = members.iter().copied().zip(0..).collect();
        let mut edges = Vec::new();
        // Begin with the last transactions: then known edges imply most edges of the earlier transactions.
        for (from, &member) in members.iter().enumerate().rev() {
            let transaction = &self.versions.history.all[member as usize];
            if order == Order::Realtime && transaction.completion == Completion::Ok {
                let is_later = |later: u32| {
                    transaction.interval.completed
                        < self.versions.history.all[later as usize].interval.invoked
                };
                let later = (0..).zip(members).filter(|(_, later)| is_later(**later));
                edges.extend(later.map(|(to, _)| Edge(number(from), to, kind::REALTIME)));
            }
        }
        for (from, &member) in (0..).zip(members) {
            let dependents = graph.dependents(member).into_iter();
            edges.extend(dependents.filter_map(|Target(target, kinds)| {
                Some(Edge(from, *places.get(&target)?, kinds & (kind::DATA | order_kinds(order))))
            }));
        }
        edges
    }
}

/// Two writes of a key, the earlier one first.
type Pair = (u32, u32);

/// All pairs of numbers below a count, the smaller number first.
fn pairs(count: usize) -> impl Iterator<Item = (usize, usize)> {
    (0..count).flat_map(|second| (0..second).map(move |first| (first, second)))
}

/// The dependencies that follow from the order of two writes.
fn edges_of(versions: &Versions<'_>, (old, new): Pair) -> impl Iterator<Item = Edge> {
    let [from, to] = [old, new].map(|write| versions.writers[write as usize]);
    let readers = versions.readers(old).filter(move |&reader| reader != to);
    std::iter::once(Edge(from, to, kind::WW)).chain(readers.map(move |reader| Edge(reader, to, kind::RW)))
}

/// Returns the shortest cycle of this class or a graver one. The edges connect places in `members`.
fn shortest_cycle(members: &[u32], edges: &[Edge], class: Class, order: Order) -> Option<search::Cycle> {
    let count = number(members.len());
    let orders: Vec<Order> = Order::ALL.into_iter().filter(|&other| other <= order).collect();
    let found = search::search(&Graph::new(count, count, edges), &orders, &|all| (all.count(), 0, 0), STEPS);
    let cycles = found.cycles.into_iter().filter(|cycle| cycle.class <= class);
    let mut cycle = cycles.min_by_key(|cycle| (cycle.steps.len(), cycle.order, cycle.class))?;
    cycle.steps.iter_mut().for_each(|step| step.0 = members[step.0 as usize]);
    Some(cycle)
}

/// Groups of transactions whose writes are ordered together.
struct Groups {
    /// The group of each transaction.
    of: Vec<u32>,
    members: Vec<Vec<u32>>,
    /// For each group: pairs of writers in the order that was found.
    decided: Vec<Vec<(u32, u32)>>,
    /// Pairs of writers in the parts of large groups, in the order that was found. For the next round only.
    parts: Vec<(u32, u32)>,
}

impl Groups {
    fn new(transactions: usize) -> Self {
        Self { of: vec![NONE; transactions], members: Vec::new(), decided: Vec::new(), parts: Vec::new() }
    }

    /// Merges groups until each of these sets is within one group. Returns the groups that grew or are large.
    fn join(&mut self, sets: Vec<Vec<u32>>) -> BTreeSet<usize> {
        let mut changed = BTreeSet::new();
        for set in sets {
            let known = self.of[set[0] as usize];
            if known != NONE && set.iter().all(|&member| self.of[member as usize] == known) {
                changed.extend((self.members[known as usize].len() > GROUP_MAX).then_some(known as usize));
                continue;
            }
            let group = self.members.len();
            let mut members = Vec::new();
            for member in set {
                let joined = match self.of[member as usize] {
                    NONE => vec![member],
                    old if old == number(group) => continue,
                    // All transactions of the old group move to the new group.
                    old => {
                        self.decided[old as usize].clear();
                        std::mem::take(&mut self.members[old as usize])
                    }
                };
                for &member in &joined {
                    self.of[member as usize] = number(group);
                }
                members.extend(joined);
            }
            self.members.push(members);
            self.decided.push(Vec::new());
            changed.insert(group);
        }
        changed.retain(|&group| !self.members[group].is_empty());
        changed
    }
}

/// The search for an order of the writes of a few transactions.
struct Puzzle {
    class: Class,
    order: Order,
    members: Vec<u32>,
    table: Table,
    /// The writes of each key. A write has the places of its writer and of its readers in `members`.
    keys: Vec<Vec<(usize, Vec<usize>)>>,
}

/// Two writes in their order: the place of their key in `keys`, then their places among its writes.
type Decision = (usize, usize, usize);

impl Puzzle {
    fn new(search: &Search<'_>, graph: &Graph, members: &[u32], class: Class, order: Order) -> Self {
        let mut table = Table::new(members.len(), class);
        for Edge(from, to, kinds) in search.edges_among(graph, members, order) {
            table.add(from as usize, to as usize, kinds);
        }
        let places: HashMap<u32, usize> = members.iter().copied().zip(0..).collect();
        let place = |member: u32| places.get(&member).copied();
        let versions = search.versions;
        let in_group = |writes: &[u32]| -> Vec<(usize, Vec<usize>)> {
            let known =
                writes.iter().filter_map(|&write| Some((place(versions.writers[write as usize])?, write)));
            known
                .map(|(writer, write)| (writer, versions.readers(write).filter_map(place).collect()))
                .collect()
        };
        let keys = search.keys().map(in_group).filter(|writes| writes.len() > 1).collect();
        Self { class, order, members: members.to_vec(), table, keys }
    }

    /// Returns pairs of writers in an order without a forbidden cycle, or `None` if every order closes one.
    fn solve(&self, places: &[u32], steps: &mut u64) -> Result<Option<Vec<(u32, u32)>>, LimitReached> {
        if self.table.is_broken() {
            return Ok(None);
        }
        let writer = |key: usize, write: usize| self.members[self.keys[key][write].0];
        let place = |key, write| places[writer(key, write) as usize];
        let mut open: Vec<Decision> = Vec::new();
        for (key, writes) in self.keys.iter().enumerate() {
            open.extend(pairs(writes.len()).map(|(one, other)| {
                if place(key, one) < place(key, other) { (key, one, other) } else { (key, other, one) }
            }));
        }
        open.sort_by_cached_key(|&(key, _, later)| place(key, later));
        let mut decided = Vec::new();
        let is_possible = self.decide(self.table.clone(), open, &mut decided, steps)?;
        let writers = decided.into_iter().map(|(key, old, new)| (writer(key, old), writer(key, new)));
        Ok(is_possible.then(|| writers.collect()))
    }

    /// Returns whether the open pairs have a possible order, and adds that order to `decided`.
    fn decide(
        &self,
        mut table: Table,
        mut open: Vec<Decision>,
        decided: &mut Vec<Decision>,
        steps: &mut u64,
    ) -> Result<bool, LimitReached> {
        // Decide the pairs that have only one possible order. This can decide other pairs.
        loop {
            let mut left = Vec::new();
            for &(key, one, other) in &open {
                let orders = [(key, one, other), (key, other, one)];
                match (self.with(&table, orders[0], steps)?, self.with(&table, orders[1], steps)?) {
                    (None, None) => return Ok(false),
                    (Some(_), Some(_)) => left.push(orders[0]),
                    (first, second) => {
                        decided.push(orders[usize::from(first.is_none())]);
                        table = first.or(second).expect("one of them is possible");
                    }
                }
            }
            if left.len() == open.len() {
                break;
            }
            open = left;
        }
        if open.is_empty() {
            return Ok(true);
        }
        let (key, one, other) = open.remove(0);
        let known = decided.len();
        for order in [(key, one, other), (key, other, one)] {
            decided.push(order);
            let next = self.with(&table, order, steps)?.expect("both orders are possible");
            if self.decide(next, open.clone(), decided, steps)? {
                return Ok(true);
            }
            decided.truncate(known);
        }
        Ok(false)
    }

    /// Returns the table with these two writes in order, or `None` if the order closes a forbidden cycle.
    fn with(
        &self,
        table: &Table,
        (key, old, new): Decision,
        steps: &mut u64,
    ) -> Result<Option<Table>, LimitReached> {
        let ((writer, readers), (next, _)) = (&self.keys[key][old], &self.keys[key][new]);
        *steps = steps.checked_sub(1).ok_or(LimitReached)?;
        if table.leads_back(*next, *writer) {
            return Ok(None);
        }
        *steps = steps.checked_sub(table.rows.len() as u64).ok_or(LimitReached)?;
        let mut table = table.clone();
        table.add(*writer, *next, kind::WW);
        for reader in readers.iter().filter(|&reader| reader != next) {
            table.add(*reader, *next, kind::RW);
        }
        Ok((!table.is_broken()).then_some(table))
    }

    /// Removes transactions as long as the others have no possible order. Returns the remaining transactions.
    fn core(&self, search: &Search<'_>, places: &[u32]) -> Vec<u32> {
        let (mut members, mut steps) = (self.members.clone(), STEPS);
        let mut size = members.len().div_ceil(2);
        while size > 0 {
            let mut start = 0;
            while start < members.len() {
                let end = (start + size).min(members.len());
                let rest = [&members[..start], &members[end..]].concat();
                let puzzle = Self::new(search, search.graph, &rest, self.class, self.order);
                if matches!(puzzle.solve(places, &mut steps), Ok(None)) {
                    members = rest;
                } else {
                    start = end;
                }
            }
            size /= 2;
        }
        members
    }
}

/// For each transaction, a row of bits: the transactions that it reaches by edges that the class allows. A transaction has one
/// or two states, as in [`Graph::components`].
#[derive(Clone)]
struct Table {
    class: Class,
    words: usize,
    rows: Vec<u64>,
}

impl Table {
    fn new(members: usize, class: Class) -> Self {
        let states = members << split(class);
        let words = states.div_ceil(64);
        Self { class, words, rows: vec![0; states * words] }
    }

    fn leads(&self, from: usize, to: usize) -> bool {
        self.rows[from * self.words + to / 64] >> (to % 64) & 1 == 1
    }

    fn lead(&mut self, from: usize, to: usize) {
        if self.leads(from, to) {
            return;
        }
        let words = self.words;
        let mut reached = self.rows[to * words..(to + 1) * words].to_vec();
        reached[to / 64] |= 1 << (to % 64);
        for state in 0..self.rows.len() / words {
            if state == from || self.leads(state, from) {
                let row = &mut self.rows[state * words..(state + 1) * words];
                row.iter_mut().zip(&reached).for_each(|(word, more)| *word |= more);
            }
        }
    }

    fn add(&mut self, from: usize, to: usize, kinds: u8) {
        let is_plain = kinds & (plain_kinds(self.class) | order_kinds(Order::Realtime)) != 0;
        let is_rw = kinds & kind::RW != 0;
        if split(self.class) == 0 {
            if is_plain || is_rw && self.class == Class::G2 {
                self.lead(from, to);
            }
            return;
        }
        if is_plain {
            let after_rw = usize::from(self.class == Class::GSingle);
            self.lead(2 * from, 2 * to);
            self.lead(2 * from + 1, 2 * to + after_rw);
        }
        if is_rw {
            self.lead(2 * from, 2 * to + 1);
        }
    }

    /// Whether `from` leads to `to`, so that an edge back closes a cycle.
    fn leads_back(&self, from: usize, to: usize) -> bool {
        match split(self.class) {
            0 => self.leads(from, to),
            _ => self.leads(2 * from, 2 * to) || self.leads(2 * from, 2 * to + 1),
        }
    }

    fn is_broken(&self) -> bool {
        let states = self.rows.len() / self.words.max(1);
        match self.class {
            Class::GSingle => (0..states / 2).any(|member| self.leads_back(member, member)),
            _ => (0..states).any(|state| self.leads(state, state)),
        }
    }
}
