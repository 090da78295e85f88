//! The graph of dependencies between transactions, and its cycles.
//!
//! A vertex is a transaction or a hub. Hubs save edges: if all transactions of one set precede all of another set, each
//! transaction takes one edge instead of one for each pair. An edge from a transaction has kinds. A path through hubs is one
//! step with the kinds of its first edge.

pub(super) mod search;
mod tarjan;

use super::models::{Class, Order};
use super::transactions::{NONE, number};

/// Kinds of edges. Each kind is one bit.
pub(super) mod kind {
    /// Write to write: the second transaction replaced or followed a write of the first one.
    pub(crate) const WW: u8 = 1;
    /// Write to read: the second transaction read a write of the first one.
    pub(crate) const WR: u8 = 2;
    /// Read to write (anti-dependency): the second transaction replaced a version that the first one read.
    pub(crate) const RW: u8 = 4;
    /// The same client sent the first transaction, then the second one.
    pub(crate) const PROCESS: u8 = 8;
    /// The first transaction completed before the second one was invoked.
    pub(crate) const REALTIME: u8 = 16;
    /// An edge from a hub.
    pub(crate) const HUB: u8 = 32;
    /// Write to write, known only if reads return committed writes. Models that allow dirty reads ignore this kind.
    pub(crate) const READ_WW: u8 = 64;
    /// All dependencies, without the order of each client and the order in real time.
    pub(crate) const DATA: u8 = WW | WR | RW | READ_WW;
}

/// The kinds of edges that an order adds. Real time includes the order of each client.
pub(super) const fn order_kinds(order: Order) -> u8 {
    match order {
        Order::Data => 0,
        Order::Process => kind::PROCESS,
        Order::Realtime => kind::REALTIME | kind::PROCESS,
    }
}

/// The kinds of dependencies that can occur any number of times in a cycle of this class.
pub(super) const fn plain_kinds(class: Class) -> u8 {
    match class {
        Class::G0 => kind::WW,
        Class::G1c | Class::GSingle | Class::GNonadjacent | Class::G2 => kind::WW | kind::WR | kind::READ_WW,
    }
}

/// Number of bits that a state adds to its vertex: 1 if the class forbids two consecutive anti-dependencies, otherwise 0.
///
/// With one bit, vertex `v` has two states: `2v + 1` after an anti-dependency, and `2v` after another edge.
pub(super) fn state_bits(class: Class) -> u32 {
    u32::from(matches!(class, Class::GSingle | Class::GNonadjacent))
}

/// An edge. In most graphs, the label has its [kinds](kind). Packed, because a history has millions of edges.
#[derive(Clone, Copy, Debug)]
#[repr(Rust, packed)]
pub(crate) struct Edge<L: Copy = u8> {
    pub from: u32,
    pub to: u32,
    pub label: L,
}

impl<L: Copy> Edge<L> {
    pub(super) const fn new(from: u32, to: u32, label: L) -> Self {
        Self { from, to, label }
    }
}

/// An edge from a known vertex.
#[derive(Clone, Copy, Debug)]
#[repr(Rust, packed)]
pub(crate) struct OutEdge<L: Copy = u8> {
    pub to: u32,
    pub label: L,
}

/// A graph with its edges sorted by their first vertex.
#[derive(Debug)]
pub(crate) struct Graph<L: Copy = u8> {
    /// Number of transactions. Vertices from this number on are hubs.
    pub transactions: u32,
    /// The index of each vertex's first edge, and then the number of edges.
    starts: Vec<u32>,
    edges: Vec<OutEdge<L>>,
}

impl<L: Copy> Graph<L> {
    /// Builds the graph with a counting sort. Vertices from `transactions` on are hubs.
    pub(super) fn new(vertices: u32, transactions: u32, edges: &[Edge<L>]) -> Self {
        // Until the edges are sorted, the start of vertex `v` is at index `v + 1`.
        let mut starts = vec![0_u32; vertices as usize + 2];
        for edge in edges {
            starts[edge.from as usize + 2] += 1;
        }
        for vertex in 0..vertices as usize {
            starts[vertex + 2] += starts[vertex + 1];
        }

        let mut sorted = match edges.first() {
            Some(&Edge { to, label, .. }) => vec![OutEdge { to, label }; edges.len()],
            None => Vec::new(),
        };
        for &Edge { from, to, label } in edges {
            let slot = &mut starts[from as usize + 1];
            sorted[*slot as usize] = OutEdge { to, label };
            *slot += 1;
        }

        starts.pop();
        Self { transactions, starts, edges: sorted }
    }

    /// Returns a copy of this graph with more edges.
    pub(super) fn with_edges(&self, more: &[Edge<L>]) -> Self {
        let vertices = number(self.vertices());
        let more = Self::new(vertices, self.transactions, more);

        let mut starts = Vec::with_capacity(self.starts.len());
        let mut edges = Vec::with_capacity(self.edges.len() + more.edges.len());
        starts.push(0);
        for vertex in 0..vertices {
            edges.extend_from_slice(self.edges(vertex));
            edges.extend_from_slice(more.edges(vertex));
            starts.push(number(edges.len()));
        }
        Self { transactions: self.transactions, starts, edges }
    }

    pub(super) fn vertices(&self) -> usize {
        self.starts.len() - 1
    }

    /// The edges from a vertex.
    pub(super) fn edges(&self, vertex: u32) -> &[OutEdge<L>] {
        let start = self.starts[vertex as usize] as usize;
        let end = self.starts[vertex as usize + 1] as usize;
        &self.edges[start..end]
    }

    /// Strongly connected components with more than one vertex.
    pub(super) fn cycles(&self) -> Vec<Vec<u32>> {
        tarjan::components(self.vertices(), |vertex, index| {
            let edge = self.edges(vertex).get(index as usize)?;
            Some((edge.to, index + 1))
        })
    }
}

impl Graph {
    /// The transactions that depend on this one, also through hubs.
    pub(super) fn dependents(&self, transaction: u32) -> Vec<OutEdge> {
        let mut found = self.edges(transaction).to_vec();
        let mut index = 0;
        while let Some(&OutEdge { to, label: kinds }) = found.get(index) {
            if self.is_hub(to) && kinds & kind::DATA != 0 {
                found.extend(self.edges(to).iter().map(|next| OutEdge { to: next.to, label: kinds }));
            }
            index += 1;
        }

        found.retain(|edge| !self.is_hub(edge.to));
        found
    }

    fn is_hub(&self, vertex: u32) -> bool {
        vertex >= self.transactions
    }

    /// Returns the graph of the [states](state_bits). It has a cycle if this graph has one without two consecutive
    /// anti-dependencies (Cerone and Gotsman 2016).
    ///
    /// The even state of a transaction is its snapshot, and the odd state is its commit. An anti-dependency puts a snapshot
    /// before a commit. Each other edge puts a commit before a snapshot. `commit_order` orders only the commits.
    pub(super) fn snapshots_and_commits(&self, order: Order, commit_order: Order) -> Self {
        let plain = plain_kinds(Class::GNonadjacent) | order_kinds(order);
        let among_commits = kind::HUB | (order_kinds(commit_order) & !plain);
        let mut edges = Vec::with_capacity(self.edges.len() + self.vertices());
        for from in 0..number(self.vertices()) {
            if !self.is_hub(from) {
                edges.push(Edge::new(2 * from, 2 * from + 1, kind::WW));
            }
            for &OutEdge { to, label: kinds } in self.edges(from) {
                for (from_state, to_state, mask) in
                    [(1, 0, plain), (0, 1, kind::RW), (0, 0, kind::HUB), (1, 1, among_commits)]
                {
                    if kinds & mask != 0 {
                        edges.push(Edge::new(2 * from + from_state, 2 * to + to_state, kinds & mask));
                    }
                }
            }
        }
        Self::new(number(2 * self.vertices()), 2 * self.transactions, &edges)
    }

    /// For each component, the transactions on cycles of this class or a graver one. For [`Class::GSingle`], the cycles can
    /// have more than one anti-dependency.
    pub(super) fn transactions_on_cycles(&self, class: Class, order: Order) -> Vec<Vec<u32>> {
        let mut components = self.components(class, order_kinds(order));
        for component in &mut components {
            for state in &mut *component {
                *state >>= state_bits(class);
            }
            component.retain(|&vertex| !self.is_hub(vertex));
            component.sort_unstable();
            component.dedup();
        }
        components
    }

    /// Returns the strongly connected components with more than one [state](state_bits).
    ///
    /// Uses the edges that cycles of this class can have, and the edges of the kinds `order_kinds`.
    fn components(&self, class: Class, order_kinds: u8) -> Vec<Vec<u32>> {
        let bits = state_bits(class);
        let plain = plain_kinds(class) | kind::HUB | order_kinds;
        let rw = if class > Class::G1c { kind::RW } else { 0 };

        tarjan::components(self.vertices() << bits, |state, mut attempt| {
            let edges = self.edges(state >> bits);
            let after_rw = state & bits;
            // With two states, each edge is tried twice: once as another kind, once as an anti-dependency.
            while let Some(&OutEdge { to, label: kinds }) = edges.get((attempt >> bits) as usize) {
                let is_first_attempt = attempt % 2 == 0;
                attempt += 1;
                if bits == 0 {
                    if kinds & (plain | rw) != 0 {
                        return Some((to, attempt));
                    }
                } else if is_first_attempt {
                    if kinds & plain != 0 {
                        let kept = if kinds & kind::HUB != 0 { after_rw } else { 0 };
                        return Some((2 * to + kept, attempt));
                    }
                } else if kinds & rw != 0 && after_rw == 0 {
                    return Some((2 * to + 1, attempt));
                }
            }
            None
        })
    }

    /// Returns the subgraph of these vertices with the edges of these kinds, and the old number of each new vertex.
    ///
    /// Parallel edges become one edge. Transactions stay before hubs. `new_numbers` is scratch space: it has [`NONE`] for each
    /// vertex, before and after the call.
    fn induced(&self, mut vertices: Vec<u32>, mask: u8, new_numbers: &mut [u32]) -> (Self, Vec<u32>) {
        vertices.sort_unstable();
        for (index, &vertex) in vertices.iter().enumerate() {
            new_numbers[vertex as usize] = number(index);
        }

        let mut starts = vec![0];
        let mut edges = Vec::new();
        for &vertex in &vertices {
            let mut row: Vec<OutEdge> = self
                .edges(vertex)
                .iter()
                .map(|edge| OutEdge { to: new_numbers[edge.to as usize], label: edge.label & mask })
                .filter(|edge| edge.label != 0 && edge.to != NONE)
                .collect();
            row.sort_unstable_by_key(|edge| edge.to);
            for parallel in row.chunk_by(|a, b| a.to == b.to) {
                let kinds = parallel.iter().fold(0, |kinds, edge| kinds | edge.label);
                edges.push(OutEdge { to: parallel[0].to, label: kinds });
            }
            starts.push(number(edges.len()));
        }

        for &vertex in &vertices {
            new_numbers[vertex as usize] = NONE;
        }
        let transactions = number(vertices.partition_point(|&vertex| !self.is_hub(vertex)));
        (Self { transactions, starts, edges }, vertices)
    }

    /// Returns the kinds of the edge between two vertices, or 0. The graph must be [induced](Self::induced).
    fn kinds_between(&self, from: u32, to: u32) -> u8 {
        let edges = self.edges(from);
        match edges.binary_search_by_key(&to, |edge| edge.to) {
            Ok(index) => edges[index].label,
            Err(_) => 0,
        }
    }
}

/// Connects all of `from` to all of `to` through hubs, but no transaction to itself. Returns the first unused vertex.
pub(super) fn all_before_all(
    from: &[u32],
    mut to: Vec<u32>,
    kinds: u8,
    first_hub: u32,
    edges: &mut Vec<Edge>,
) -> u32 {
    to.sort_unstable();
    to.dedup();

    // Index `n` in `to` has two hubs: one leads to the indices up to `n`, the other to the indices from `n` on.
    let count = number(to.len());
    let up_to = first_hub;
    let from_on = first_hub + count;
    for (index, &transaction) in (0..).zip(&to) {
        edges.push(Edge::new(up_to + index, transaction, kind::HUB));
        edges.push(Edge::new(from_on + index, transaction, kind::HUB));
    }
    for index in 1..count {
        edges.push(Edge::new(up_to + index, up_to + index - 1, kind::HUB));
        edges.push(Edge::new(from_on + index - 1, from_on + index, kind::HUB));
    }

    // A transaction uses the hubs on both sides of its own index, so it has no edge to itself.
    for &transaction in from {
        let (before, after) = match to.binary_search(&transaction) {
            Ok(index) => (index, index + 1),
            Err(_) => (0, 0),
        };
        if before > 0 {
            edges.push(Edge::new(transaction, up_to + number(before) - 1, kinds));
        }
        if after < to.len() {
            edges.push(Edge::new(transaction, from_on + number(after), kinds));
        }
    }
    first_hub + 2 * count
}

#[cfg(test)]
mod tests;
