//! The transitive closure of the edges among a few transactions.

use crate::workbench::checker::graph::{kind, order_kinds, plain_kinds, state_bits};
use crate::workbench::checker::models::{Class, Order};

/// For each [state](state_bits) of a transaction, a row of bits: the states that it reaches by edges that the class allows.
#[derive(Clone)]
pub(super) struct Reachability {
    class: Class,
    words_per_row: usize,
    rows: Vec<u64>,
}

impl Reachability {
    pub(super) fn new(transactions: usize, class: Class) -> Self {
        let states = transactions << state_bits(class);
        let words_per_row = states.div_ceil(64);
        Self { class, words_per_row, rows: vec![0; states * words_per_row] }
    }

    /// The size of the table, in words of 64 bits.
    pub(super) fn words(&self) -> usize {
        self.rows.len()
    }

    /// Adds an edge between two transactions.
    pub(super) fn add_edge(&mut self, from: usize, to: usize, kinds: u8) {
        let is_plain = kinds & (plain_kinds(self.class) | order_kinds(Order::Realtime)) != 0;
        let is_rw = kinds & kind::RW != 0;
        if state_bits(self.class) == 0 {
            if is_plain || (is_rw && self.class == Class::G2) {
                self.connect(from, to);
            }
            return;
        }

        if is_plain {
            // A G-single cycle has one anti-dependency, so a path stays in the odd states after it.
            let after_rw = usize::from(self.class == Class::GSingle);
            self.connect(2 * from, 2 * to);
            self.connect(2 * from + 1, 2 * to + after_rw);
        }
        if is_rw {
            self.connect(2 * from, 2 * to + 1);
        }
    }

    /// Whether one transaction leads to another, so that an edge back closes a cycle.
    pub(super) fn has_path(&self, from: usize, to: usize) -> bool {
        match state_bits(self.class) {
            0 => self.reaches(from, to),
            _ => self.reaches(2 * from, 2 * to) || self.reaches(2 * from, 2 * to + 1),
        }
    }

    /// Whether the edges have a cycle of the class or of a graver one.
    pub(super) fn has_cycle(&self) -> bool {
        match self.class {
            Class::GSingle => {
                (0..self.states() / 2).any(|transaction| self.has_path(transaction, transaction))
            }
            _ => (0..self.states()).any(|state| self.reaches(state, state)),
        }
    }

    fn states(&self) -> usize {
        self.rows.len() / self.words_per_row.max(1)
    }

    /// Whether one state reaches another.
    fn reaches(&self, from: usize, to: usize) -> bool {
        let word = self.rows[from * self.words_per_row + to / 64];
        (word >> (to % 64)) & 1 == 1
    }

    /// Adds an edge between two states.
    fn connect(&mut self, from: usize, to: usize) {
        if self.reaches(from, to) {
            return;
        }

        let words = self.words_per_row;
        let mut reached = self.rows[to * words..(to + 1) * words].to_vec();
        reached[to / 64] |= 1 << (to % 64);

        for state in 0..self.states() {
            if state == from || self.reaches(state, from) {
                let row = &mut self.rows[state * words..(state + 1) * words];
                for (word, more) in row.iter_mut().zip(&reached) {
                    *word |= more;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::graph::kind::{RW, WR, WW};

    /// Returns the gravest class that forbids a ring of edges of these kinds.
    fn class_of_ring(kinds: &[u8]) -> Option<Class> {
        Class::ALL.into_iter().find(|&class| {
            let mut table = Reachability::new(kinds.len(), class);
            for (from, &kind) in kinds.iter().enumerate() {
                assert!(!table.has_cycle(), "the ring is not closed");
                table.add_edge(from, (from + 1) % kinds.len(), kind);
            }
            table.has_cycle()
        })
    }

    #[test]
    fn a_ring_has_the_class_of_its_edges() {
        assert_eq!(class_of_ring(&[WW, WW]), Some(Class::G0));
        assert_eq!(class_of_ring(&[WW, WR]), Some(Class::G1c));
        assert_eq!(class_of_ring(&[WW, RW, WR]), Some(Class::GSingle));
        assert_eq!(class_of_ring(&[RW, WR, RW, WW]), Some(Class::GNonadjacent));
        assert_eq!(class_of_ring(&[RW, WR, RW]), Some(Class::G2));
    }

    #[test]
    fn a_row_can_have_several_words() {
        assert_eq!(class_of_ring(&[WR; 70]), Some(Class::G1c));
    }
}
