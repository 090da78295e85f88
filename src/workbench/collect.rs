//! Collects and sorts with less machine code, for a shorter build.

use std::cmp::Ordering;

/// See [`collect_each`](Self::collect_each).
pub(crate) trait CollectEach: Iterator + Sized {
    /// Collects by inserting each item. For a `BTreeMap` or `BTreeSet`, `collect` copies all items, duplicates included,
    /// and compiles a sorting algorithm for each type of iterator.
    fn collect_each<C: Default + Extend<Self::Item>>(self) -> C {
        let mut collection = C::default();
        collection.extend(self);
        collection
    }
}

impl<I: Iterator> CollectEach for I {}

/// Sorts like `sort_by_key`. All types share one sorting algorithm, so each comparison is an indirect call.
pub(crate) fn sort_few<T, K: Ord>(items: &mut [T], key: impl FnMut(&T) -> K) {
    let keys: Vec<K> = items.iter().map(key).collect();
    sort_places(keys.len(), &|a, b| keys[a].cmp(&keys[b]), &mut |a, b| items.swap(a, b));
}

/// `compare` gets the places that two items have before the first swap.
#[inline(never)]
fn sort_places(count: usize, compare: &dyn Fn(usize, usize) -> Ordering, swap: &mut dyn FnMut(usize, usize)) {
    let mut sources: Vec<usize> = (0..count).collect();
    sources.sort_by(|&a, &b| compare(a, b));
    for start in 0..count {
        let mut place = start;
        // Follow a cycle of the permutation. A place that has its item becomes its own source.
        loop {
            let source = std::mem::replace(&mut sources[place], place);
            if source == start {
                break;
            }
            swap(place, source);
            place = source;
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn sort_few_is_a_stable_sort() {
        let mut rng = fastrand::Rng::with_seed(1);
        for count in 0..100 {
            let mut items: Vec<_> = (0..count).map(|place| (rng.u8(..9), place)).collect();
            let mut expected = items.clone();
            expected.sort_unstable();
            super::sort_few(&mut items, |item| item.0);
            assert_eq!(items, expected);
        }
    }
}
