//! A map whose keys mostly arrive, and leave, in ascending order.

use std::collections::{BTreeMap, VecDeque};

use crate::burst::shrink;

/// Ascending keys take constant time, and others logarithmic time.
#[derive(Debug, Default)]
pub(super) struct NumberMap<T> {
    /// The entries whose keys were higher than all others.
    ascending: VecDeque<(u64, T)>,
    others: BTreeMap<u64, T>,
}

impl<T: Default> NumberMap<T> {
    /// The index of a key in `ascending`.
    #[inline]
    fn index(&self, number: u64) -> Option<usize> {
        match self.ascending.back() {
            Some(&(last, _)) if last == number => Some(self.ascending.len() - 1),
            Some(&(last, _)) if last > number => {
                self.ascending.binary_search_by_key(&number, |entry| entry.0).ok()
            }
            _ => None,
        }
    }

    pub(super) fn get(&self, number: u64) -> Option<&T> {
        self.index(number).map(|index| &self.ascending[index].1).or_else(|| self.others.get(&number))
    }

    #[inline]
    pub(super) fn get_mut(&mut self, number: u64) -> Option<&mut T> {
        self.index(number).map(|index| &mut self.ascending[index].1).or_else(|| self.others.get_mut(&number))
    }

    #[inline]
    pub(super) fn get_or_default(&mut self, number: u64) -> &mut T {
        let is_highest = self.ascending.back().is_none_or(|&(last, _)| last < number);
        if is_highest && (self.others.is_empty() || !self.others.contains_key(&number)) {
            self.ascending.push_back((number, T::default()));
        }
        match self.index(number) {
            Some(index) => &mut self.ascending[index].1,
            None => self.others.entry(number).or_default(),
        }
    }

    #[inline]
    pub(super) fn lowest(&self) -> Option<u64> {
        let lowest = self.ascending.front().map(|entry| entry.0);
        self.others.first_key_value().map_or(lowest, |(&other, _)| Some(lowest.unwrap_or(other).min(other)))
    }

    /// Removes the keys below `floor`, apart from the sorted `exceptions`.
    #[inline]
    pub(super) fn remove_below(&mut self, floor: u64, exceptions: &[u64]) {
        if self.lowest().is_none_or(|lowest| lowest >= floor) {
            return;
        }
        if exceptions.is_empty() {
            while self.ascending.front().is_some_and(|entry| entry.0 < floor) {
                self.ascending.pop_front();
            }
            while let Some(first) = self.others.first_entry().filter(|first| *first.key() < floor) {
                first.remove();
            }
        } else {
            let stays = |number: u64| number >= floor || exceptions.binary_search(&number).is_ok();
            self.ascending.retain(|entry| stays(entry.0));
            self.others.retain(|&number, _| stays(number));
        }
        shrink(&mut self.ascending);
    }

    pub(super) fn into_entries(self) -> impl Iterator<Item = (u64, T)> {
        self.ascending.into_iter().chain(self.others)
    }

    /// The entries, in no particular order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let ascending = self.ascending.iter().map(|(number, value)| (*number, value));
        ascending.chain(self.others.iter().map(|(number, value)| (*number, value)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_behaves_as_a_sorted_map() {
        let mut rng = fastrand::Rng::with_seed(1);
        let (mut map, mut model) = (NumberMap::<u64>::default(), BTreeMap::<u64, u64>::new());
        for step in 0..20_000 {
            let number = step / 4 + rng.u64(..12);
            if rng.u8(..4) > 0 {
                *map.get_or_default(number) += step;
                *model.entry(number).or_default() += step;
            } else {
                let exceptions: Vec<_> =
                    (number.saturating_sub(20)..number).filter(|_| rng.u8(..20) == 0).collect();
                map.remove_below(number, &exceptions);
                model.retain(|key, _| *key >= number || exceptions.contains(key));
            }
            assert_eq!((map.iter().count(), map.lowest()), (model.len(), model.keys().next().copied()));
            assert!(
                model
                    .iter_mut()
                    .all(|(&key, value)| map.get(key) == Some(value) && map.get_mut(key) == Some(value))
            );
        }
    }
}
