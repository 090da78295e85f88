//! A slab that frees its memory after a burst.

use std::ops::{Index, IndexMut};

use slab::Slab;

/// A slab keeps the memory of this many entries. A full pipe has a few thousand requests, which can all start a call.
pub(crate) const CAPACITY_KEPT: usize = 4096;

/// A [`Slab`] whose entries beyond [`CAPACITY_KEPT`] have memory of their own, until the last of them is removed.
///
/// A single slab reuses the key that was removed last. So steady traffic after a burst would keep its end in use.
#[derive(Debug)]
pub(crate) struct BurstSlab<T> {
    kept: Slab<T>,
    /// Has the keys from [`CAPACITY_KEPT`] on. It gets a new entry only if `kept` is full.
    burst: Slab<T>,
}

impl<T> BurstSlab<T> {
    pub(crate) const fn new() -> Self {
        Self { kept: Slab::new(), burst: Slab::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.kept.len() + self.burst.len()
    }

    pub(crate) fn capacity(&self) -> usize {
        self.kept.capacity() + self.burst.capacity()
    }

    /// The key that the next entry gets.
    #[inline(always)]
    pub(crate) fn vacant_key(&self) -> usize {
        if self.kept.len() < CAPACITY_KEPT {
            self.kept.vacant_key()
        } else {
            CAPACITY_KEPT + self.burst.vacant_key()
        }
    }

    #[inline(always)]
    pub(crate) fn insert(&mut self, value: T) -> usize {
        let (slab, first_key) = if self.kept.len() < CAPACITY_KEPT {
            (&mut self.kept, 0)
        } else {
            (&mut self.burst, CAPACITY_KEPT)
        };
        first_key + slab.insert(value)
    }

    #[inline(always)]
    pub(crate) fn get(&self, key: usize) -> Option<&T> {
        self.kept.get(key).or_else(|| self.burst.get(key.checked_sub(CAPACITY_KEPT)?))
    }

    #[inline(always)]
    pub(crate) fn get_mut(&mut self, key: usize) -> Option<&mut T> {
        self.kept.get_mut(key).or_else(|| self.burst.get_mut(key.checked_sub(CAPACITY_KEPT)?))
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.kept.iter_mut().chain(&mut self.burst).map(|(_, value)| value)
    }

    /// Removes an entry.
    ///
    /// # Panics
    /// If there is no such entry.
    #[inline(always)]
    pub(crate) fn remove(&mut self, key: usize) -> T {
        if key < CAPACITY_KEPT { self.kept.remove(key) } else { self.remove_from_burst(key - CAPACITY_KEPT) }
    }

    #[inline(never)]
    fn remove_from_burst(&mut self, key: usize) -> T {
        let value = self.burst.remove(key);
        if self.burst.is_empty() {
            self.burst = Slab::new();
        }
        value
    }
}

impl<T> Default for BurstSlab<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Index<usize> for BurstSlab<T> {
    type Output = T;

    #[inline(always)]
    fn index(&self, key: usize) -> &T {
        self.get(key).expect("the key has an entry")
    }
}

impl<T> IndexMut<usize> for BurstSlab<T> {
    #[inline(always)]
    fn index_mut(&mut self, key: usize) -> &mut T {
        self.get_mut(key).expect("the key has an entry")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    #[test]
    fn keys_continue_after_the_kept_entries() {
        let mut slab = BurstSlab::new();
        for number in 0..CAPACITY_KEPT + 2 {
            assert_eq!((slab.vacant_key(), slab.get(number)), (number, None));
            assert_eq!((slab.insert(number), slab[number], slab.len()), (number, number, number + 1));
        }
        assert!(slab.values_mut().map(|value| *value).eq(0..CAPACITY_KEPT + 2));

        for key in [CAPACITY_KEPT + 1, CAPACITY_KEPT - 1, CAPACITY_KEPT] {
            assert_eq!(slab.remove(key), key);
            assert_eq!(slab.get_mut(key), None);
        }
        assert_eq!((slab.vacant_key(), slab.capacity()), (CAPACITY_KEPT - 1, CAPACITY_KEPT));
    }

    #[test]
    fn the_memory_of_a_burst_is_freed_during_steady_traffic() {
        const STEADY: usize = 200;

        let mut slab = BurstSlab::new();
        let stays = slab.insert(());
        let mut keys: VecDeque<_> = (0..100_000).map(|_| slab.insert(())).collect();
        keys.drain(..keys.len() - STEADY).for_each(|key| slab.remove(key));
        for _ in 0..STEADY {
            assert!(slab.capacity() > CAPACITY_KEPT);
            slab.remove(keys.pop_front().unwrap());
            keys.push_back(slab.insert(()));
        }
        assert_eq!((slab.capacity(), slab.get(stays)), (CAPACITY_KEPT, Some(&())));
    }
}
