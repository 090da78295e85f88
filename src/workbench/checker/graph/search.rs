//! The search for cycles.
//!
//! The search reports the same cycles as Elle. Tarjan's algorithm finds the strongly connected components in linear time. A
//! correct history has no component with a cycle. Within a component, linear passes find the classes of cycles that exist.
//! Breadth-first searches from the rarest edges of a class then find short cycles. They have a limit of steps, not of time, so
//! each check of a history has the same result. At the limit, the passes still prove that a cycle exists.

use super::{Graph, OutEdge, kind, order_kinds, plain_kinds, state_bits};
use crate::workbench::checker::models::{Class, Order};
use crate::workbench::checker::transactions::NONE;

/// Maximum steps for all searches of a history.
pub(crate) const BUDGET: u64 = 400_000_000;

/// Maximum steps for one class in one component.
const BUDGET_PER_CLASS: u64 = 12_000_000;

/// A cycle of transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Cycle {
    pub class: Class,
    pub order: Order,
    /// The last step leads to the first.
    pub steps: Vec<Step>,
}

impl Cycle {
    pub(crate) fn transactions(&self) -> impl Iterator<Item = u32> {
        self.steps.iter().map(|step| step.transaction)
    }
}

/// A transaction of a cycle, and the kind of its edge to the next transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub transaction: u32,
    pub kind: u8,
}

/// The result of a search.
#[derive(Debug, Default)]
pub(crate) struct Found {
    /// The lightest cycle of each class in each component.
    pub cycles: Vec<Cycle>,
    pub unshown: Vec<Unshown>,
    /// Classes whose search reached the limit without a result.
    pub undecided: Vec<(Class, Order)>,
}

/// A component whose cycle was not found within the limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Unshown {
    /// The cycle has this class or a graver one.
    pub class: Class,
    pub order: Order,
    /// Number of transactions in the component.
    pub transactions: u32,
}

/// The search reached its limit.
#[derive(Debug)]
pub(crate) struct LimitReached;

/// The weight of a cycle. Of the shortest cycles, the lightest one is reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Weight {
    /// Number of micro-operations.
    pub ops: usize,
    pub duration_us: u64,
    pub start_us: u64,
}

/// Returns the weight of a cycle of these transactions.
pub(crate) type Weigh<'a> = &'a dyn Fn(&mut dyn Iterator<Item = u32>) -> Weight;

/// Finds cycles of all classes among the dependencies and the edges of these orders.
pub(crate) fn search(graph: &Graph, orders: &[Order], weigh: Weigh<'_>, mut budget: u64) -> Found {
    let all_kinds = orders.iter().fold(0, |mask, &order| mask | order_kinds(order));
    let mut components = graph.components(Class::G2, all_kinds);
    components.sort_by_cached_key(|component| component.iter().min().copied());

    let mut found = Found::default();
    let mut scratch = vec![NONE; graph.vertices()];
    for component in components {
        let (component, originals) =
            graph.induced(component, kind::DATA | kind::HUB | all_kinds, &mut scratch);
        for order in Order::ALL {
            if order == Order::Data || orders.contains(&order) {
                search_component(&component, &originals, order, weigh, &mut budget, &mut found);
            }
        }
    }
    found
}

/// Searches the parts of a component that are strongly connected with this order alone.
///
/// `originals` has the number that each vertex of the component has in the whole graph.
fn search_component(
    component: &Graph,
    originals: &[u32],
    order: Order,
    weigh: Weigh<'_>,
    budget: &mut u64,
    found: &mut Found,
) {
    let kinds = order_kinds(order);
    let mut scratch = vec![NONE; component.vertices()];
    for part in component.components(Class::G2, kinds) {
        let (part, vertices) = component.induced(part, kind::DATA | kind::HUB | kinds, &mut scratch);
        let mut search = Search {
            graph: &part,
            order,
            originals: vertices.iter().map(|&vertex| originals[vertex as usize]).collect(),
            weigh,
            budget,
            visits: vec![Visit { search: 0, previous: NONE }; part.vertices() * state::COUNT as usize],
            searches: 0,
        };
        search.run(found);
    }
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
    /// The number that each vertex has in the whole graph.
    originals: Vec<u32>,
    weigh: Weigh<'a>,
    budget: &'a mut u64,
    /// The last visit of each [`Position`], by its index.
    visits: Vec<Visit>,
    /// Number of breadth-first searches so far.
    searches: u32,
}

#[derive(Clone, Copy)]
struct Visit {
    /// The number of the breadth-first search.
    search: u32,
    /// The index of the position before this one on the path, or [`NONE`].
    previous: u32,
}

/// The end of a path: its last vertex and its [`state`].
#[derive(Clone, Copy)]
struct Position {
    vertex: u32,
    state: u32,
}

impl Position {
    const fn from_index(index: u32) -> Self {
        Self { vertex: index / state::COUNT, state: index % state::COUNT }
    }

    const fn index(self) -> u32 {
        self.vertex * state::COUNT + self.state
    }
}

/// Bits of the state of a path.
mod state {
    /// The path has an edge of the order.
    pub(super) const ORDERED: u32 = 1;
    /// The last step was an anti-dependency.
    pub(super) const AFTER_RW: u32 = 2;
    /// The path has the other edges that the class needs.
    pub(super) const COMPLETE: u32 = 4;
    /// Number of states.
    pub(super) const COUNT: u32 = 8;
}

/// Whether a path in this state is a cycle of the class when it returns to its start.
fn closes_cycle(class: Class, state: u32) -> bool {
    state & state::ORDERED != 0
        && state & state::COMPLETE != 0
        && (class != Class::GNonadjacent || state & state::AFTER_RW == 0)
}

impl Search<'_> {
    fn run(&mut self, found: &mut Found) {
        let order = self.order;
        let mut has_graver = false;
        for class in Class::ALL {
            let components = self.graph.components(class, order_kinds(order));
            if components.is_empty() {
                continue;
            }

            let first_edges = self.first_edges(class, &components);
            match self.best_cycle(class, &first_edges) {
                Ok(Some(mut steps)) => {
                    has_graver = true;
                    for step in &mut steps {
                        step.transaction = self.originals[step.transaction as usize];
                    }
                    found.cycles.push(Cycle { class, order, steps });
                }
                Ok(None) => {}
                Err(LimitReached) => found.undecided.push((class, order)),
            }

            // The component proves that a cycle of this class or a graver one exists, but the search found no cycle. If
            // dependencies alone close a cycle, that cycle may not need the order.
            if !has_graver
                && class != Class::GSingle
                && (order == Order::Data || self.graph.components(class, 0).is_empty())
            {
                has_graver = true;
                found.unshown.push(Unshown { class, order, transactions: self.graph.transactions });
            }
        }
    }

    /// Returns the start and target of each edge at which a cycle of the class can begin.
    fn first_edges(&self, class: Class, components: &[Vec<u32>]) -> Vec<(u32, u32)> {
        let bits = state_bits(class);
        let mut component_of = vec![NONE; self.graph.vertices() << bits];
        for (index, component) in (0..).zip(components) {
            for &state in component {
                component_of[state as usize] = index;
            }
        }

        let mut edges = Vec::new();
        for from in 0..self.graph.transactions {
            let component = component_of[(from << bits) as usize];
            if component == NONE {
                continue;
            }
            for &OutEdge { to, label: kinds } in self.graph.edges(from) {
                // With two states, the first edge is an anti-dependency, so it leads to the odd state.
                let target_state = (to << bits) + bits;
                if kinds & first_kinds(class) != 0 && component_of[target_state as usize] == component {
                    edges.push((from, to));
                }
            }
        }
        edges
    }

    /// Returns the lightest of the shortest cycles, or an error if the search reached its limit without a cycle.
    fn best_cycle(
        &mut self,
        class: Class,
        first_edges: &[(u32, u32)],
    ) -> Result<Option<Vec<Step>>, LimitReached> {
        let budget = BUDGET_PER_CLASS.min(*self.budget);
        let mut budget_left = budget;
        let mut best: Option<Vec<Step>> = None;
        let mut best_rank = (usize::MAX, Weight::default());

        for length_max in [2, 4, usize::MAX] {
            for &(from, to) in first_edges {
                // Cycles as long as the best one are compared only if they have at most three steps.
                let length_max = match &best {
                    None => length_max,
                    Some(best) if best.len() <= 3 => best.len(),
                    Some(best) => best.len() - 1,
                };
                let Some(steps) = self.shortest_cycle(class, from, to, length_max, &mut budget_left) else {
                    continue;
                };

                let rank = (steps.len(), self.weight(&steps));
                if rank < best_rank && is_simple(&steps) && self.needs_order(class, &steps) {
                    best = Some(steps);
                    best_rank = rank;
                }
            }
            if best.is_some() {
                break;
            }
        }

        *self.budget -= budget - budget_left;
        if best.is_none() && budget_left == 0 { Err(LimitReached) } else { Ok(best) }
    }

    fn weight(&self, steps: &[Step]) -> Weight {
        (self.weigh)(&mut steps.iter().map(|step| self.originals[step.transaction as usize]))
    }

    /// Whether a cycle needs the order of this search. Steps that are also allowed dependencies do not need the order.
    fn needs_order(&self, class: Class, steps: &[Step]) -> bool {
        let needed = needed_kinds(self.order);
        if needed == 0 {
            return true;
        }

        let next_steps = steps.iter().cycle().skip(1);
        steps.iter().zip(next_steps).any(|(step, next)| {
            step.kind & needed != 0
                && self.graph.kinds_between(step.transaction, next.transaction) & plain_kinds(class) == 0
        })
    }

    /// Returns each kind that an edge can have on this path, with the state after the edge. An edge from a hub keeps the state.
    fn transitions(&self, class: Class, state: u32, kinds: u8) -> impl Iterator<Item = (u8, u32)> + use<> {
        use state::{AFTER_RW, COMPLETE, ORDERED};
        const KINDS: [u8; 7] =
            [kind::HUB, kind::WW, kind::WR, kind::READ_WW, kind::PROCESS, kind::REALTIME, kind::RW];

        let needed = needed_kinds(self.order);
        let data = plain_kinds(class);
        let plain = data | (order_kinds(self.order) & !needed);
        // A G2 cycle begins with two adjacent anti-dependencies, so its second step is an anti-dependency.
        let must_be_rw = class == Class::G2 && state & COMPLETE == 0;
        let without_rw = state & !AFTER_RW;

        KINDS.into_iter().filter(move |kind| kinds & kind != 0).filter_map(move |kind| {
            let next = match (kind, class) {
                (kind::HUB, _) => state,
                (kind::RW, Class::GNonadjacent) if state & AFTER_RW == 0 => state | AFTER_RW | COMPLETE,
                (kind::RW, Class::G2) => without_rw | COMPLETE,
                (kind::RW, _) => return None,
                _ if must_be_rw => return None,
                _ if kind & plain != 0 => without_rw,
                _ if kind & needed != 0 && kinds & data == 0 => without_rw | ORDERED,
                _ => return None,
            };
            Some((kind, next))
        })
    }

    /// The state of a path after its first edge.
    fn first_state(&self, class: Class) -> u32 {
        let by_class = match class {
            Class::G0 | Class::G1c | Class::GSingle => state::COMPLETE,
            Class::GNonadjacent | Class::G2 => state::AFTER_RW,
        };
        if self.order == Order::Data { by_class | state::ORDERED } else { by_class }
    }

    /// Returns the shortest cycle of the class that begins with the edge from `from` to `to`.
    ///
    /// The cycle has at most `length_max` steps. Edges from hubs do not count as steps.
    fn shortest_cycle(
        &mut self,
        class: Class,
        from: u32,
        to: u32,
        length_max: usize,
        budget: &mut u64,
    ) -> Option<Vec<Step>> {
        let graph = self.graph;
        let start = Position { vertex: to, state: self.first_state(class) };
        self.searches += 1;
        self.visits[start.index() as usize] = Visit { search: self.searches, previous: NONE };
        // A G2 cycle does not return to the transaction between its two adjacent anti-dependencies.
        let excluded = if class == Class::G2 && !graph.is_hub(to) { to } else { NONE };

        let mut level = vec![start];
        let mut length = usize::from(!graph.is_hub(to));
        while !level.is_empty() && length < length_max && *budget > 0 {
            let mut next_level = Vec::new();
            let mut index = 0;
            while let Some(&position) = level.get(index) {
                index += 1;
                for &OutEdge { to: vertex, label: kinds } in graph.edges(position.vertex) {
                    *budget = budget.saturating_sub(1);
                    for (_, state) in self.transitions(class, position.state, kinds) {
                        let next = Position { vertex, state };
                        if vertex == from {
                            if closes_cycle(class, state) {
                                return Some(self.trace_back(class, position, next));
                            }
                        } else if vertex != excluded && self.visit(next, position) {
                            // A step to a hub continues to the transactions after the hub.
                            if graph.is_hub(vertex) { level.push(next) } else { next_level.push(next) }
                        }
                    }
                }
            }
            level = next_level;
            length += 1;
        }
        None
    }

    /// Records from where the search reached a position. Returns whether this is the first time.
    fn visit(&mut self, position: Position, previous: Position) -> bool {
        let visit = &mut self.visits[position.index() as usize];
        if visit.search == self.searches {
            return false;
        }
        *visit = Visit { search: self.searches, previous: previous.index() };
        true
    }

    /// Returns the steps of the cycle whose last edge leads from `last` to `end`, by the recorded visits.
    fn trace_back(&self, class: Class, last: Position, end: Position) -> Vec<Step> {
        let mut path = vec![end];
        let mut index = last.index();
        while index != NONE {
            path.push(Position::from_index(index));
            index = self.visits[index as usize].previous;
        }
        path.reverse();

        let kinds = self.graph.kinds_between(end.vertex, path[0].vertex) & first_kinds(class);
        let first_kind = if kinds & kind::WR != 0 { kind::WR } else { kinds };
        let mut steps = vec![Step { transaction: end.vertex, kind: first_kind }];
        for (from, to) in path.iter().zip(&path[1..]) {
            if self.graph.is_hub(from.vertex) {
                continue;
            }
            let kinds = self.graph.kinds_between(from.vertex, to.vertex);
            let taken = self.transitions(class, from.state, kinds).find(|&(_, state)| state == to.state);
            steps.push(Step { transaction: from.vertex, kind: taken.map_or(kinds, |(kind, _)| kind) });
        }
        steps
    }
}

/// Whether a closed path has no transaction twice.
fn is_simple(steps: &[Step]) -> bool {
    let mut transactions: Vec<u32> = steps.iter().map(|step| step.transaction).collect();
    transactions.sort_unstable();
    transactions.windows(2).all(|pair| pair[0] != pair[1])
}
