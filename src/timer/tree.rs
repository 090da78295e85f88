//! Finds the earliest slot of a wheel in which many slots have only timers of later rotations.

use crate::time::Instant;

const CHILDREN: usize = 8;

/// Number of slots: a power of [`CHILDREN`].
pub(super) const LEAVES: usize = CHILDREN.pow(4);

/// Number of inner nodes. The slots are the leaves, and have the numbers after them.
const INNER: usize = (LEAVES - 1) / (CHILDREN - 1);

/// A tree of lower bounds: no node is later than its children. The children of node `i` start at `CHILDREN * i + 1`.
///
/// The removal of a timer changes no node. The next search corrects the nodes that it visits.
#[derive(Debug)]
pub(super) struct BoundTree(Box<[Instant; INNER]>);

impl BoundTree {
    pub(super) fn new() -> Self {
        Self(Box::new([Instant::END; INNER]))
    }

    /// Notes that a slot has a timer with this deadline.
    #[inline]
    pub(super) fn insert(&mut self, slot: usize, deadline: Instant) {
        let mut node = parent(INNER + slot);
        while deadline < self.0[node] {
            self.0[node] = deadline;
            node = parent(node);
        }
    }

    /// Returns a slot for which `bound` is the earliest one.
    pub(super) fn earliest(&mut self, bound: impl Fn(usize) -> Instant) -> usize {
        let mut node = 0;
        loop {
            let first = CHILDREN * node + 1;
            let (offset, earliest) = match first.checked_sub(INNER) {
                Some(slot) => earliest_child(|offset| bound(slot + offset)),
                None => earliest_child(|offset| self.0[first + offset]),
            };

            if self.0[node] < earliest {
                self.0[node] = earliest;
                node = parent(node);
            } else if first < INNER {
                node = first + offset;
            } else {
                return first + offset - INNER;
            }
        }
    }
}

/// The root is its own parent.
const fn parent(node: usize) -> usize {
    node.saturating_sub(1) / CHILDREN
}

#[inline(always)]
fn earliest_child(bound: impl Fn(usize) -> Instant) -> (usize, Instant) {
    let children = (0..CHILDREN).map(|offset| (offset, bound(offset)));
    children.min_by_key(|&(_, bound)| bound).expect("a node has children")
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use fastrand::Rng;

    use super::*;

    #[test]
    fn a_search_finds_the_earliest_slot_and_visits_few_others() {
        let mut rng = Rng::with_seed(1);
        let (mut tree, mut bounds) = (BoundTree::new(), vec![Instant::END; LEAVES]);
        for (slot, bound) in bounds.iter_mut().enumerate() {
            *bound = Instant::from_micros(rng.u64(..1000));
            tree.insert(slot, *bound);
        }

        for _ in 0..LEAVES {
            let visits = Cell::new(0);
            let slot = tree.earliest(|slot| {
                visits.set(visits.get() + 1);
                bounds[slot]
            });
            assert_eq!(Some(&bounds[slot]), bounds.iter().min());
            assert!(visits.get() <= 2 * CHILDREN, "{} visits", visits.get());
            bounds[slot] = Instant::END;
        }
    }
}
