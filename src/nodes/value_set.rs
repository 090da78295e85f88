//! A growing set of JSON values, stored in one text.

use std::hash::BuildHasher as _;

use foldhash::fast::RandomState;
use hashbrown::hash_table::{Entry, HashTable};

/// The position of a value in the order of arrival.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ValueId(u32);

/// Two values are equal if their JSON texts are equal.
#[derive(Debug, Default)]
pub(super) struct ValueSet {
    /// All values in the order of their arrival, separated by commas.
    text: String,
    /// The end of each value in `text`.
    ends: Vec<usize>,
    /// Each value with its hash, so that the table grows without reading `text`.
    table: HashTable<(u32, ValueId)>,
    hasher: RandomState,
}

impl ValueSet {
    #[inline]
    pub(super) fn text(&self) -> &str {
        &self.text
    }

    #[inline]
    pub(super) fn get(&self, id: ValueId) -> &str {
        value_in(&self.text, &self.ends, id)
    }

    /// Adds a value. Returns its id, and whether it is new.
    #[inline]
    pub(super) fn insert(&mut self, value: &str) -> (ValueId, bool) {
        let hash = (self.hasher.hash_one(value) >> 32) as u32;
        let is_equal =
            |&(other, id): &(u32, ValueId)| other == hash && value_in(&self.text, &self.ends, id) == value;
        let vacant = match self.table.entry(widen(hash), is_equal, |&(hash, _)| widen(hash)) {
            Entry::Occupied(found) => return (found.get().1, false),
            Entry::Vacant(vacant) => vacant,
        };

        let id = ValueId(u32::try_from(self.ends.len()).expect("2^32 values would need over 100 GB"));
        vacant.insert((hash, id));
        if !self.text.is_empty() {
            self.text.push(',');
        }
        self.text.push_str(value);
        self.ends.push(self.text.len());
        (id, true)
    }
}

#[inline]
fn value_in<'a>(text: &'a str, ends: &[usize], ValueId(id): ValueId) -> &'a str {
    let index = id as usize;
    let start = index.checked_sub(1).map_or(0, |previous| ends[previous] + 1);
    &text[start..ends[index]]
}

/// Fills 64 bits, because the table uses both the lowest and the highest bits of a hash.
#[inline]
fn widen(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_is_stored_once() {
        // Among this many values, about ten pairs have the same hash.
        let values: Vec<_> = (0..300_000).map(|number| format!("[{number},\"é\"]")).collect();
        let mut set = ValueSet::default();
        for is_new in [true, false] {
            for (value, id) in values.iter().zip((0..).map(ValueId)) {
                assert_eq!((set.insert(value), set.get(id)), ((id, is_new), value.as_str()));
            }
        }
        assert_eq!(set.text(), values.join(","));
    }
}
