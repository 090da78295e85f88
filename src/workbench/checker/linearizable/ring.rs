//! A doubly linked list of numbers, for a search that removes numbers and restores them.

/// A ring of the numbers below `n`. It begins and ends at `n`.
pub(super) struct Ring {
    next: Vec<usize>,
    previous: Vec<usize>,
}

impl Ring {
    /// Links the numbers in this order. `order` has each number below its length once.
    pub(super) fn new(order: &[usize]) -> Self {
        let end = order.len();
        let mut ring = Self { next: vec![end; end + 1], previous: vec![end; end + 1] };
        let mut previous = end;
        for &number in order.iter().chain([&end]) {
            ring.next[previous] = number;
            ring.previous[number] = previous;
            previous = number;
        }
        ring
    }

    pub(super) fn first(&self) -> usize {
        self.next[self.next.len() - 1]
    }

    pub(super) fn next(&self, number: usize) -> usize {
        self.next[number]
    }

    /// Removes a number. It keeps its own links, for [`restore`](Self::restore).
    pub(super) fn remove(&mut self, number: usize) {
        let previous = self.previous[number];
        let next = self.next[number];
        self.next[previous] = next;
        self.previous[next] = previous;
    }

    /// Undoes the last removal that is not undone yet, which must be the removal of this number.
    pub(super) fn restore(&mut self, number: usize) {
        let previous = self.previous[number];
        let next = self.next[number];
        self.next[previous] = number;
        self.previous[next] = number;
    }
}
