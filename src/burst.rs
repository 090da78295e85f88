//! A slab that frees its memory after a burst.

use std::ops::{Deref, DerefMut};

use slab::Slab;

/// A slab keeps the memory of this many entries. A full pipe has a few thousand requests, which can all start a call.
pub(crate) const CAPACITY_KEPT: usize = 4096;

/// A slab whose [`remove`](Self::remove) frees the unused end when few entries are left.
#[derive(Debug)]
pub(crate) struct BurstSlab<T> {
    slab: Slab<T>,
    /// Number of entries removed since memory was last freed. Only a large slab counts them.
    removed: usize,
}

impl<T> BurstSlab<T> {
    pub(crate) const fn new() -> Self {
        Self { slab: Slab::new(), removed: 0 }
    }

    /// Removes an entry.
    ///
    /// # Panics
    /// If there is no such entry.
    #[inline(always)]
    pub(crate) fn remove(&mut self, key: usize) -> T {
        if self.slab.capacity() > CAPACITY_KEPT { self.remove_and_shrink(key) } else { self.slab.remove(key) }
    }

    /// Freeing memory can scan the slab, so earlier removals have to pay for it. An entry that stays keeps those before it.
    #[inline(never)]
    fn remove_and_shrink(&mut self, key: usize) -> T {
        let value = self.slab.remove(key);
        self.removed += 1;
        let (len, capacity) = (self.slab.len(), self.slab.capacity());
        if len == 0 || (len < capacity / 1024 && self.removed >= capacity / 4) {
            self.slab.shrink_to_fit();
            self.removed = 0;
        }
        value
    }
}

impl<T> Default for BurstSlab<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Deref for BurstSlab<T> {
    type Target = Slab<T>;

    fn deref(&self) -> &Slab<T> {
        &self.slab
    }
}

impl<T> DerefMut for BurstSlab<T> {
    fn deref_mut(&mut self) -> &mut Slab<T> {
        &mut self.slab
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_entries(count: usize) -> BurstSlab<()> {
        let mut slab = BurstSlab::new();
        for _ in 0..count {
            slab.insert(());
        }
        slab
    }

    #[test]
    fn only_a_large_slab_frees_its_memory() {
        for (count, capacity_at_end) in [(CAPACITY_KEPT, CAPACITY_KEPT), (CAPACITY_KEPT + 1, 0)] {
            let mut slab = with_entries(count);
            (0..count).for_each(|key| slab.remove(key));
            assert_eq!(slab.capacity(), capacity_at_end);
        }
    }

    #[test]
    fn later_removals_free_the_memory_behind_an_entry_that_stays() {
        let mut slab = with_entries(100_000);
        (1..100_000).for_each(|key| slab.remove(key));
        for _ in 0..40_000 {
            let key = slab.insert(());
            slab.remove(key);
        }
        assert!(slab.capacity() <= CAPACITY_KEPT && slab.contains(0));
    }
}
