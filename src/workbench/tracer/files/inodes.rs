//! The inode numbers that a node sees for its pipes. The real ones count all pipes of the machine.

use std::collections::HashMap;

/// Bits of a number that count the node's pipes. The higher bits are the id of its first process.
const COUNT_BITS: u32 = 24;

/// Maximum pipes whose numbers are kept. Then all get new ones, which differ from the old ones.
const KNOWN_MAX: usize = 1 << 16;

#[derive(Clone, Default)]
pub(crate) struct PipeInodes {
    /// For each real inode, how many pipes the node had examined before it.
    known: HashMap<u64, u64>,
    count: u64,
}

impl PipeInodes {
    /// Returns the number of a pipe in the node with this process id.
    pub(crate) fn visible(&mut self, real: u64, process: u32) -> u64 {
        if !self.known.contains_key(&real) {
            if self.known.len() == KNOWN_MAX {
                self.known.clear();
            }
            self.known.insert(real, self.count);
            self.count += 1;
        }
        (u64::from(process) << COUNT_BITS) + self.known[&real]
    }

    /// Returns the numbers for a copy, given pairs of an old and a new real inode.
    pub(crate) fn renamed(&self, pairs: &[(u64, u64)]) -> Self {
        let known = pairs.iter().filter_map(|(old, new)| Some((*new, *self.known.get(old)?))).collect();
        Self { known, count: self.count }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pipe_keeps_its_number_up_to_the_limit() {
        let mut inodes = PipeInodes::default();
        let numbers: Vec<_> = (0..KNOWN_MAX as u64).map(|real| inodes.visible(real, 7)).collect();
        assert!(numbers.is_sorted_by(|one, next| one < next));
        assert_eq!(inodes.visible(0, 7), numbers[0]);

        inodes.visible(u64::MAX, 7);
        assert!(inodes.visible(0, 7) > numbers[KNOWN_MAX - 1]);
    }
}
