//! The search for a serial order of transactions, or of their snapshots and commits. It takes about linear time for a correct
//! database.
//!
//! A *run* is a write of a key, the writes that replace it after reading it, and their readers. An order that keeps the known
//! dependencies is serial if no two runs of a key overlap. The search replays an order. At an overlap, it decides which
//! run is first, and moves the other run behind it (Marchetti-Spaccamela, Nanni and Rohnert, 1996). If each order of two runs
//! closes a cycle, it reverses the newest guess on these cycles, and keeps all unrelated decisions (Ginsberg, 1993).
//!
//! The results are only proposals: the caller verifies them.

mod moments;
mod runs;

use std::collections::{BTreeSet, VecDeque};
use std::mem;

pub(super) use self::moments::Moments;
use self::runs::{RunId, Runs};
use super::versions::Versions;
use crate::workbench::checker::Completion;
use crate::workbench::checker::graph::Graph;
use crate::workbench::checker::transactions::{NONE, number};

/// Maximum steps for each vertex that the replay has reached. A step visits or moves a vertex.
const STEPS_PER_VERTEX: usize = 20_000;

/// Maximum steps without progress of the replay.
const STEPS_IN_PLACE: usize = 100_000_000;

/// Maximum size of all decisions, in numbers that their proofs store. A number takes about ten bytes.
const STORED_MAX: usize = 50_000_000;

/// The size that each vertex adds to that maximum when the replay reaches it.
const STORED_PER_VERTEX: usize = 32;

/// The size of a decision without its proof, in such numbers.
const DECISION_SIZE: usize = 16;

/// An index in [`Serial::decisions`].
type DecisionId = u32;

/// The reason why the search found no order.
pub(super) enum Failure {
    /// These transactions have no serial order.
    Refuted(Vec<u32>),
    LimitReached,
}

/// An order of two runs of a key.
#[derive(Clone, Copy)]
struct Pair {
    earlier: RunId,
    later: RunId,
}

impl Pair {
    const fn reversed(self) -> Self {
        Self { earlier: self.later, later: self.earlier }
    }
}

struct Decision {
    pair: Pair,
    /// Why the opposite order is impossible. `None` for a guess.
    proof: Option<Proof>,
    /// For a guess: the decisions whose proofs assume it.
    dependents: Vec<DecisionId>,
}

/// Cycles that exclude an order.
#[derive(Default)]
struct Proof {
    /// The guesses that the cycles depend on, also through other decisions.
    guesses: BTreeSet<DecisionId>,
    /// The transactions that show the cycles.
    transactions: BTreeSet<u32>,
}

impl Proof {
    fn size(&self) -> usize {
        self.guesses.len() + self.transactions.len()
    }

    fn extend(&mut self, other: &Self) {
        self.guesses.extend(&other.guesses);
        self.transactions.extend(&other.transactions);
    }
}

/// An edge by which a walk reaches a vertex.
#[derive(Clone, Copy)]
struct Arrival {
    from: u32,
    /// [`NONE`] for a known dependency.
    decision: DecisionId,
}

/// The earliest and the latest time at which a vertex can take effect, in microseconds.
#[derive(Clone, Copy)]
struct Window {
    earliest: u64,
    latest: u64,
}

pub(super) struct Serial<'a> {
    graph: &'a Graph,
    moments: Moments,
    runs: Runs,
    windows: Vec<Window>,
    /// The vertices, in an order that keeps the graph and the decisions.
    order: Vec<u32>,
    /// The index of each vertex in `order`.
    ranks: Vec<u32>,
    /// Number of vertices at the start of `order` that begin no run within another run.
    replayed: usize,
    /// For each key: the runs that these vertices begin.
    begun: Vec<Vec<RunId>>,
    decisions: Vec<Decision>,
    /// For each vertex: the decisions in force that put a run behind it.
    decided: Vec<Vec<DecisionId>>,
    /// For each vertex: how the current walk reached it.
    arrivals: Vec<Option<Arrival>>,
    /// The vertices that the current walk reached.
    reached: Vec<u32>,
    steps_left: usize,
    /// The size of all decisions, less what the progress has added to the maximum. See [`STORED_MAX`].
    stored: usize,
}

impl<'a> Serial<'a> {
    /// Prepares the search. `ranks` has the position of each vertex in an order that keeps all edges of the graph.
    pub(super) fn new(
        versions: &Versions<'_>,
        graph: &'a Graph,
        moments: Moments,
        mut ranks: Vec<u32>,
    ) -> Self {
        let mut order = vec![0; ranks.len()];
        for (vertex, &rank) in (0..).zip(&ranks) {
            order[rank as usize] = vertex;
        }

        // The sort is stable, and no edge leads to an earlier end of a window.
        let windows = windows(versions, graph, moments, &order);
        order.sort_by_key(|&vertex| windows[vertex as usize].latest);
        for (rank, &vertex) in (0..).zip(&order) {
            ranks[vertex as usize] = rank;
        }

        Self {
            graph,
            moments,
            runs: Runs::new(versions, moments),
            windows,
            order,
            ranks,
            replayed: 0,
            begun: vec![Vec::new(); 2 * versions.history.keys.len()],
            decisions: Vec::new(),
            decided: vec![Vec::new(); graph.vertices()],
            arrivals: vec![None; graph.vertices()],
            reached: Vec::new(),
            steps_left: STEPS_IN_PLACE,
            stored: 0,
        }
    }

    /// Returns the position of each vertex in a serial order.
    pub(super) fn run(mut self) -> Result<Vec<u32>, Failure> {
        let mut furthest = 0;
        while let Some(overlap) = self.replay() {
            if self.stored >= STORED_MAX {
                return Err(Failure::LimitReached);
            }
            let progress = self.replayed.saturating_sub(furthest);
            furthest += progress;
            let earned = progress.saturating_mul(STEPS_PER_VERTEX);
            self.steps_left = self.steps_left.saturating_add(earned).min(STEPS_IN_PLACE);
            self.stored = self.stored.saturating_sub(progress.saturating_mul(STORED_PER_VERTEX));

            self.separate(overlap)?;
        }
        Ok(self.ranks)
    }

    /// Continues the replay up to the first run that begins within another run. Returns these two runs.
    fn replay(&mut self) -> Option<Pair> {
        while let Some(&vertex) = self.order.get(self.replayed) {
            for later in self.runs.begun_by(vertex) {
                if let Some(&earlier) = self.begun[self.runs.key(later)].last()
                    && self.end(earlier) >= self.replayed
                {
                    return Some(Pair { earlier, later });
                }
            }

            for run in self.runs.begun_by(vertex) {
                self.begun[self.runs.key(run)].push(run);
            }
            self.replayed += 1;
        }
        None
    }

    /// The rank of the last vertex of a run.
    fn end(&self, run: RunId) -> usize {
        self.runs.last(run).iter().map(|&last| self.ranks[last as usize] as usize).max().unwrap_or(0)
    }

    /// Decides the order of two runs. If both orders are possible, guesses the one that leaves more time.
    fn separate(&mut self, overlap: Pair) -> Result<(), Failure> {
        let opposite = overlap.reversed();
        let likely = if self.slack(overlap) >= self.slack(opposite) { overlap } else { opposite };

        if let Some(proof) = self.walk(likely.reversed())? {
            return self.force(likely, proof);
        }
        if let Some(proof) = self.walk(likely)? {
            return self.force(likely.reversed(), proof);
        }
        self.decide(likely, None);
        Ok(())
    }

    /// The greatest possible time between the end of the earlier run and the start of the later run.
    fn slack(&self, pair: Pair) -> i128 {
        let ends = self.runs.last(pair.earlier).iter().map(|&last| self.windows[last as usize].earliest);
        let start = self.windows[self.runs.first(pair.later) as usize].latest;
        i128::from(start) - i128::from(ends.max().unwrap_or(0))
    }

    /// Decides an order whose opposite the proof excludes. While the order closes a cycle too, reverses a guess instead.
    fn force(&mut self, mut pair: Pair, mut proof: Proof) -> Result<(), Failure> {
        while let Some(cycle) = self.walk(pair)? {
            proof.extend(&cycle);
            let Some(guess) = proof.guesses.pop_last() else {
                return Err(Failure::Refuted(proof.transactions.into_iter().collect()));
            };

            for dependent in mem::take(&mut self.decisions[guess as usize].dependents) {
                self.retract(dependent);
            }
            self.retract(guess);
            pair = self.decisions[guess as usize].pair.reversed();
        }
        self.decide(pair, Some(proof));
        Ok(())
    }

    /// Finds the vertices that follow from the start of the later run, up to the end of the earlier run. Returns the cycle if
    /// the earlier run is among them. The cycle has as few decisions as possible.
    fn walk(&mut self, pair: Pair) -> Result<Option<Proof>, Failure> {
        for vertex in self.reached.drain(..) {
            self.arrivals[vertex as usize] = None;
        }

        let end = self.end(pair.earlier);
        let start = self.runs.first(pair.later);
        let mut queue = VecDeque::from([(start, Arrival { from: NONE, decision: NONE })]);
        while let Some((vertex, arrival)) = queue.pop_front() {
            self.steps_left = self.steps_left.checked_sub(1).ok_or(Failure::LimitReached)?;
            if self.ranks[vertex as usize] as usize > end || self.arrivals[vertex as usize].is_some() {
                continue;
            }
            self.arrivals[vertex as usize] = Some(arrival);
            self.reached.push(vertex);
            if self.runs.last(pair.earlier).binary_search(&vertex).is_ok() {
                let proof = self.cycle(pair, vertex);
                self.spend_steps(proof.size());
                return Ok(Some(proof));
            }

            for edge in self.graph.edges(vertex) {
                queue.push_front((edge.to, Arrival { from: vertex, decision: NONE }));
            }
            for &decision in &self.decided[vertex as usize] {
                let next = self.runs.first(self.decisions[decision as usize].pair.later);
                queue.push_back((next, Arrival { from: vertex, decision }));
            }
        }
        Ok(None)
    }

    /// Returns the cycle that a pair closes with the path of the current walk to this vertex.
    fn cycle(&self, pair: Pair, mut vertex: u32) -> Proof {
        let mut proof = Proof::default();
        proof.transactions.extend([pair.earlier, pair.later].iter().flat_map(|&run| self.runs.writers(run)));

        while let Some(&Some(Arrival { from, decision })) = self.arrivals.get(vertex as usize) {
            if vertex < self.graph.transactions {
                proof.transactions.insert(self.moments.transaction(vertex));
            }
            match self.decisions.get(decision as usize) {
                Some(Decision { proof: Some(premise), .. }) => proof.extend(premise),
                Some(_) => proof.guesses.extend([decision]),
                None => {}
            }
            vertex = from;
        }
        proof
    }

    /// Puts a pair in force. The current walk must be the walk of this pair.
    fn decide(&mut self, pair: Pair, proof: Option<Proof>) {
        let id = number(self.decisions.len());
        for &guess in proof.iter().flat_map(|proof| &proof.guesses) {
            self.decisions[guess as usize].dependents.push(id);
        }
        for &last in self.runs.last(pair.earlier) {
            self.decided[last as usize].push(id);
        }
        self.stored += DECISION_SIZE + proof.as_ref().map_or(0, Proof::size);
        self.decisions.push(Decision { pair, proof, dependents: Vec::new() });

        let start = self.ranks[self.runs.first(pair.later) as usize] as usize;
        let end = self.end(pair.earlier);
        if start < end {
            self.rewind(start);
            self.postpone_reached(start, end);
        }
    }

    fn retract(&mut self, id: DecisionId) {
        let decision = &mut self.decisions[id as usize];
        decision.proof = None;
        for &last in self.runs.last(decision.pair.earlier) {
            self.decided[last as usize].retain(|&other| other != id);
        }
    }

    /// Undoes the replay of the vertices from this rank on.
    fn rewind(&mut self, rank: usize) {
        while self.replayed > rank {
            self.spend_steps(1);
            self.replayed -= 1;
            for run in self.runs.begun_by(self.order[self.replayed]) {
                self.begun[self.runs.key(run)].pop();
            }
        }
    }

    /// Moves the vertices of the current walk behind the other vertices with ranks from `start` to `end`.
    fn postpone_reached(&mut self, start: usize, end: usize) {
        self.spend_steps(end - start);
        let moved = &mut self.order[start..=end];
        moved.sort_by_key(|&vertex| self.arrivals[vertex as usize].is_some());
        for (rank, &vertex) in (number(start)..).zip(&*moved) {
            self.ranks[vertex as usize] = rank;
        }
    }

    const fn spend_steps(&mut self, steps: usize) {
        self.steps_left = self.steps_left.saturating_sub(steps);
    }
}

/// Returns the window of each vertex: from its request to its response, narrowed by the edges. `order` keeps all edges.
fn windows(versions: &Versions<'_>, graph: &Graph, moments: Moments, order: &[u32]) -> Vec<Window> {
    let mut windows = vec![Window { earliest: 0, latest: u64::MAX }; graph.vertices()];
    for (vertex, window) in (0..graph.transactions).zip(&mut windows) {
        let transaction = &versions.history.all[moments.transaction(vertex) as usize];
        window.earliest = transaction.interval.invoked.as_micros();
        if transaction.completion == Completion::Ok {
            window.latest = transaction.interval.completed.as_micros();
        }
    }

    for &vertex in order {
        let earliest = windows[vertex as usize].earliest;
        for edge in graph.edges(vertex) {
            let next = &mut windows[edge.to as usize];
            next.earliest = next.earliest.max(earliest);
        }
    }
    for &vertex in order.iter().rev() {
        for edge in graph.edges(vertex) {
            let latest = windows[edge.to as usize].latest;
            let window = &mut windows[vertex as usize];
            window.latest = window.latest.min(latest);
        }
    }
    windows
}

#[cfg(test)]
mod tests;
