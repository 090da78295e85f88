//! Strongly connected components (Tarjan 1972), without recursion.

use crate::workbench::checker::transactions::number;

/// The value of [`Tarjan::low`] for a vertex that was not visited.
const UNVISITED: u32 = 0;

/// The value of [`Tarjan::low`] for a vertex whose component is known.
const DONE: u32 = u32::MAX;

/// Returns the strongly connected components with more than one vertex.
///
/// `next_edge(vertex, n)` finds the first usable edge of `vertex` from number `n` on. It returns the target and the number of
/// the edge after it.
pub(super) fn components(
    vertices: usize,
    next_edge: impl Fn(u32, u32) -> Option<(u32, u32)>,
) -> Vec<Vec<u32>> {
    let mut tarjan = Tarjan { low: vec![UNVISITED; vertices], ..Tarjan::default() };
    for root in 0..number(vertices) {
        if tarjan.low[root as usize] != UNVISITED {
            continue;
        }

        tarjan.enter(root);
        while let Some(frame) = tarjan.path.last_mut() {
            let vertex = frame.vertex;
            let Some((target, edge_after)) = next_edge(vertex, frame.next_edge) else {
                tarjan.leave();
                continue;
            };
            frame.next_edge = edge_after;
            match tarjan.low[target as usize] {
                UNVISITED => tarjan.enter(target),
                DONE => {}
                low => tarjan.lower(vertex, low),
            }
        }
    }
    tarjan.components
}

#[derive(Default)]
struct Tarjan {
    /// For each vertex: the lowest visit number that it is known to reach.
    low: Vec<u32>,
    visits: u32,
    /// The visited vertices whose component is not known.
    stack: Vec<u32>,
    /// The path of the depth-first search.
    path: Vec<Frame>,
    components: Vec<Vec<u32>>,
}

struct Frame {
    vertex: u32,
    next_edge: u32,
    visit: u32,
}

impl Tarjan {
    #[inline]
    fn enter(&mut self, vertex: u32) {
        self.visits += 1;
        self.low[vertex as usize] = self.visits;
        self.path.push(Frame { vertex, next_edge: 0, visit: self.visits });
        self.stack.push(vertex);
    }

    #[inline]
    fn lower(&mut self, vertex: u32, low: u32) {
        self.low[vertex as usize] = self.low[vertex as usize].min(low);
    }

    /// Removes the last vertex of the path. If it reaches no earlier vertex, its component is complete.
    #[inline]
    fn leave(&mut self) {
        let Frame { vertex, visit, .. } = self.path.pop().expect("the path is not empty");
        let low = self.low[vertex as usize];
        if let Some(parent) = self.path.last() {
            self.lower(parent.vertex, low);
        }
        if low != visit {
            return;
        }

        let first =
            self.stack.iter().rposition(|&other| other == vertex).expect("the vertex is on the stack");
        if self.stack.len() - first > 1 {
            self.components.push(self.stack[first..].to_vec());
        }
        for member in self.stack.drain(first..) {
            self.low[member as usize] = DONE;
        }
    }
}
