//! Collects into ordered maps and sets with less machine code, for a shorter build.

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
