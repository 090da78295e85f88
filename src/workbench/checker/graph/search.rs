//! The search for cycles.
//!
//! The search reports the same cycles as Elle. Tarjan's algorithm finds the strongly connected components in linear time. A
//! correct history has no component with a cycle. Within a component, linear passes find the classes of cycles that exist.
//! Breadth-first searches from the rarest edges of a class then find short cycles. They have a limit of steps, not of time, so
//! each check of a history has the same result. At the limit, the passes still prove that a cycle exists.

use super::{Graph, Target, kind, order_kinds, plain_kinds, split};
use crate::workbench::checker::models::{Class, Order};
use crate::workbench::checker::transactions::NONE;

/// A cycle of transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cycle {
    pub class: Class,
    pub order: Order,
    /// The transactions, each with the kind of its edge to the next transaction. The last transaction leads to the first.
    pub steps: Vec<(u32, u8)>,
}

/// The result of a search.
#[derive(Debug, Default)]
pub struct Found {
    /// The lightest cycle of each class in each component.
    pub cycles: Vec<Cycle>,
    /// Class, order and size of components whose cycle was not found within the limit. The class of the cycle can be graver.
    pub unshown: Vec<(Class, Order, usize)>,
    /// Classes whose search reached the limit without a result.
    pub undecided: Vec<(Class, Order)>,
}

/// The weight of a cycle of these transactions. The lightest cycle is reported.
pub type Weight<'a> = &'a dyn Fn(&mut dyn Iterator<Item = u32>) -> (usize, u64, u64);

/// Maximum steps for all searches of a history.
pub const BUDGET: u64 = 400_000_000;
/// Maximum steps for one class in one component.
const BUDGET_OF_ONE: u64 = 12_000_000;

/// Finds cycles of all classes among the dependencies and the edges of these orders.
pub fn search(graph: &Graph, orders: &[Order], weight: Weight<'_>, mut budget: u64) -> Found {
    let all = orders.iter().fold(0, |mask, &order| mask | order_kinds(order));
    let mut found = Found::default();
    let mut numbers = vec![NONE; graph.vertices()];
    let mut components = graph.components(Class::G2, all);
    components.sort_by_key(|component| component.iter().min().copied());
    for component in components {
        let (whole, names) = graph.induced(component, kind::DATA | kind::HUB | all, &mut numbers);
        let mut local = vec![NONE; whole.vertices()];
        for order in Order::ALL.into_iter().filter(|order| *order == Order::Data || orders.contains(order)) {
            let kinds = order_kinds(order);
            for part in whole.components(Class::G2, kinds) {
                let (part, part_names) = whole.induced(part, kind::DATA | kind::HUB | kinds, &mut local);
                let name = |vertex: u32| names[part_names[vertex as usize] as usize];
                let reached = vec![(0, NONE); part.vertices() * state::COUNT as usize];
                let (graph, budget) = (&part, &mut budget);
                let mut search = Search { graph, order, name: &name, weight, budget, reached, searches: 0 };
                search.run(&mut found);
            }
        }
    }
    found
}

/// A cycle of this order has at least one edge of these kinds.
const fn needed_kinds(order: Order) -> u8 {
    match order {
        Order::Data => 0,
        Order::Process => kind::PROCESS,
        Order::Realtime => kind::REALTIME,
    }
}

/// The search for a cycle of this class begins at edges of these kinds.
const fn first_kinds(class: Class) -> u8 {
    match class {
        Class::G0 => kind::WW,
        Class::G1c => kind::WR | kind::READ_WW,
        Class::GSingle | Class::GNonadjacent | Class::G2 => kind::RW,
    }
}

/// The search in one component with one order.
struct Search<'a> {
    graph: &'a Graph,
    order: Order,
    name: &'a dyn Fn(u32) -> u32,
    weight: Weight<'a>,
    budget: &'a mut u64,
    /// For each vertex and state: the last search that reached them, and the vertex and state before.
    reached: Vec<(u32, u32)>,
    searches: u32,
}

/// Bits of the state of a path.
mod state {
    /// The path has an edge of the order.
    pub const ORDERED: u32 = 1;
    /// The last step was an anti-dependency.
    pub const AFTER_RW: u32 = 2;
    /// The path has the other edges that the class needs.
    pub const COMPLETE: u32 = 4;
    pub const COUNT: u32 = 8;
}

impl Search<'_> {
    fn run(&mut self, found: &mut Found) {
        let order = order_kinds(self.order);
        let mut has_graver = false;
        for class in Class::ALL {
            let components = self.graph.components(class, order);
            if components.is_empty() {
                continue;
            }
            let starts = self.starts(class, &components);
            match self.cycle(class, &starts) {
                Ok(Some(steps)) => {
                    has_graver = true;
                    let steps = steps.into_iter().map(|(vertex, kind)| ((self.name)(vertex), kind)).collect();
                    found.cycles.push(Cycle { class, order: self.order, steps });
                }
                Ok(None) => {}
                Err(LimitReached) => found.undecided.push((class, self.order)),
            }
            // The component proves that a cycle of this class or a graver one exists, but the search found no cycle. If
            // dependencies alone close a cycle, that cycle may not need the order.
            if !has_graver
                && class != Class::GSingle
                && (self.order == Order::Data || self.graph.components(class, 0).is_empty())
            {
                has_graver = true;
                found.unshown.push((class, self.order, self.graph.transactions as usize));
            }
        }
    }

    /// Returns the first edges of the search: the edges that can be on a cycle of the class.
    fn starts(&self, class: Class, components: &[Vec<u32>]) -> Vec<(u32, u32)> {
        let split = split(class);
        let mut component_of = vec![NONE; self.graph.vertices() << split];
        for (index, component) in (0..).zip(components) {
            for &state in component {
                component_of[state as usize] = index;
            }
        }
        let of = |state: u32| component_of[state as usize];
        let mut starts = Vec::new();
        for from in 0..self.graph.transactions {
            let edges = self.graph.edges(from).iter().filter(|edge| edge.1 & first_kinds(class) != 0);
            let (here, is_inside) = (of(from << split), |to: u32| of((to << split) + split));
            starts.extend(
                edges
                    .map(|edge| edge.0)
                    .filter(|&to| here != NONE && is_inside(to) == here)
                    .map(|to| (from, to)),
            );
        }
        starts
    }

    /// Returns the lightest of the shortest cycles, or an error if the search reached its limit without a cycle.
    fn cycle(&mut self, class: Class, starts: &[(u32, u32)]) -> Result<Option<Vec<(u32, u8)>>, LimitReached> {
        let mut best: Option<(_, Vec<(u32, u8)>)> = None;
        let allowed = BUDGET_OF_ONE.min(*self.budget);
        let mut left = allowed;
        for limit in [2, 4, usize::MAX] {
            for &(from, to) in starts {
                // Cycles as long as the best one are compared only if they have at most three steps.
                let length = best.as_ref().map(|(_, steps)| steps.len());
                let limit = length.map_or(limit, |length| length - usize::from(length > 3));
                let Some(steps) = self.way_back(class, from, to, limit, &mut left) else { continue };
                let weight = (steps.len(), (self.weight)(&mut steps.iter().map(|step| (self.name)(step.0))));
                if self.counts(class, &steps) && best.as_ref().is_none_or(|best| weight < best.0) {
                    best = Some((weight, steps));
                }
            }
            if best.is_some() {
                break;
            }
        }
        *self.budget -= allowed - left;
        if best.is_none() && left == 0 { Err(LimitReached) } else { Ok(best.map(|(_, steps)| steps)) }
    }

    /// Returns whether a closed path is a simple cycle that needs the order. Steps that are also allowed dependencies do not
    /// need the order.
    fn counts(&self, class: Class, steps: &[(u32, u8)]) -> bool {
        let mut seen: Vec<u32> = steps.iter().map(|step| step.0).collect();
        seen.sort_unstable();
        let is_simple = seen.windows(2).all(|pair| pair[0] != pair[1]);
        let (needed, data) = (needed_kinds(self.order), plain_kinds(class));
        let is_needed = |index: usize| {
            let (from, kinds) = steps[index];
            let to = steps[(index + 1) % steps.len()].0;
            kinds & needed != 0 && self.graph.kinds_between(from, to) & data == 0
        };
        is_simple && (needed == 0 || (0..steps.len()).any(is_needed))
    }

    /// Returns each kind that an edge can have on this path, with the state after the edge. An edge from a hub keeps the state.
    fn options(&self, class: Class, known: u32, kinds: u8) -> impl Iterator<Item = (u8, u32)> + use<> {
        use state::{AFTER_RW, COMPLETE, ORDERED};
        let needed = needed_kinds(self.order);
        let data = plain_kinds(class);
        let plain = data | (order_kinds(self.order) & !needed);
        // A G2 cycle begins with two adjacent anti-dependencies, so its second step is an anti-dependency.
        let must_rw = class == Class::G2 && known & COMPLETE == 0;
        let rest = known & !AFTER_RW;
        let all = [kind::HUB, kind::WW, kind::WR, kind::READ_WW, kind::PROCESS, kind::REALTIME, kind::RW];
        all.into_iter().filter(move |kind| kinds & kind != 0).filter_map(move |kind| {
            let next = match (kind, class) {
                (kind::HUB, _) => known,
                (kind::RW, Class::GNonadjacent) if known & AFTER_RW == 0 => known | AFTER_RW | COMPLETE,
                (kind::RW, Class::G2) => rest | COMPLETE,
                (kind::RW, _) => return None,
                _ if must_rw => return None,
                _ if kind & plain != 0 => rest,
                _ if kind & needed != 0 && kinds & data == 0 => rest | ORDERED,
                _ => return None,
            };
            Some((kind, next))
        })
    }

    /// Returns the shortest path from `to` back to `from` that closes a cycle of the class with at most `limit` steps. Edges
    /// from hubs do not count as steps.
    fn way_back(
        &mut self,
        class: Class,
        from: u32,
        to: u32,
        limit: usize,
        left: &mut u64,
    ) -> Option<Vec<(u32, u8)>> {
        use state::{AFTER_RW, COMPLETE, ORDERED};
        let graph = self.graph;
        self.searches += 1;
        let has_all = matches!(class, Class::G0 | Class::G1c | Class::GSingle);
        let begin =
            if has_all { COMPLETE } else { AFTER_RW } | if self.order == Order::Data { ORDERED } else { 0 };
        let is_closed = |known: u32| {
            known & ORDERED != 0
                && known & COMPLETE != 0
                && (class != Class::GNonadjacent || known & AFTER_RW == 0)
        };
        self.reached[(to * state::COUNT + begin) as usize] = (self.searches, NONE);
        // A G2 cycle does not return to the transaction between its two adjacent anti-dependencies.
        let shunned = if class == Class::G2 && !graph.is_hub(to) { to } else { NONE };
        let (mut here, mut next) = (vec![(to, begin)], Vec::new());
        let mut steps = usize::from(!graph.is_hub(to));
        while !here.is_empty() && steps < limit && *left > 0 {
            // A step to a hub continues to the transactions after the hub.
            let mut at = 0;
            while let Some(&(vertex, known)) = here.get(at) {
                at += 1;
                for &Target(target, kinds) in graph.edges(vertex) {
                    *left = left.saturating_sub(1);
                    for (_, then) in self.options(class, known, kinds) {
                        if target == from {
                            if is_closed(then) {
                                return Some(self.walk(class, from, (vertex, known), then));
                            }
                        } else if target != shunned && self.reach(target, then, (vertex, known)) {
                            let reached = if graph.is_hub(target) { &mut here } else { &mut next };
                            reached.push((target, then));
                        }
                    }
                }
            }
            here = std::mem::take(&mut next);
            steps += 1;
        }
        None
    }

    /// Records from where the search reached this vertex and state. Returns whether this is the first time.
    fn reach(&mut self, vertex: u32, known: u32, by: (u32, u32)) -> bool {
        let slot = &mut self.reached[(vertex * state::COUNT + known) as usize];
        let is_new = slot.0 != self.searches;
        if is_new {
            *slot = (self.searches, by.0 * state::COUNT + by.1);
        }
        is_new
    }

    /// Follows the recorded states back from `last`. Returns the transactions of the cycle, each with the kind of its step.
    fn walk(&self, class: Class, from: u32, last: (u32, u32), end: u32) -> Vec<(u32, u8)> {
        let mut way = vec![(from, end), last];
        loop {
            let (vertex, known) = way[way.len() - 1];
            match self.reached[(vertex * state::COUNT + known) as usize].1 {
                NONE => break,
                before => way.push((before / state::COUNT, before % state::COUNT)),
            }
        }
        way.reverse();
        let first = self.graph.kinds_between(from, way[0].0) & first_kinds(class);
        let mut steps = vec![(from, if first & kind::WR != 0 { kind::WR } else { first })];
        for pair in way.windows(2) {
            let ((vertex, known), (target, then)) = (pair[0], pair[1]);
            if !self.graph.is_hub(vertex) {
                let kinds = self.graph.kinds_between(vertex, target);
                let taken = self.options(class, known, kinds).find(|&(_, next)| next == then);
                steps.push((vertex, taken.map_or(kinds, |(kind, _)| kind)));
            }
        }
        steps
    }
}

/// The search reached its limit.
#[derive(Debug)]
pub struct LimitReached;
