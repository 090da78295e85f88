//! Folds equal calls into one, so that a loop takes as many lines as one of its rounds.

use std::collections::HashMap;
use std::hash::Hash;

/// Returns the index of each call that stays, and the number of equal calls that it stands for.
///
/// A call that occurs only once keeps its place: no call after it folds into one before it.
pub(super) fn fold<T: Eq + Hash>(calls: &[T]) -> Vec<(usize, usize)> {
    let mut totals = HashMap::<_, usize>::new();
    for call in calls {
        *totals.entry(call).or_default() += 1;
    }

    let mut folded = Vec::new();
    // The place in `folded` of each call since the last one that occurs only once.
    let mut places = HashMap::new();
    for (index, call) in calls.iter().enumerate() {
        if totals[call] == 1 {
            places = HashMap::new();
        }
        let place = *places.entry(call).or_insert_with(|| {
            folded.push((index, 0));
            folded.len() - 1
        });
        folded[place].1 += 1;
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rounds_of_a_loop_fold_into_the_first() {
        assert_eq!(fold(&["add", "read", "cas", "read", "cas", "read"]), [(0, 1), (1, 3), (2, 2)]);
    }

    #[test]
    fn a_read_after_a_single_write_stays_after_it() {
        assert_eq!(fold(&["read", "write", "read", "read"]), [(0, 1), (1, 1), (2, 2)]);
    }
}
