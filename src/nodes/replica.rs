//! A growing set of JSON values, and the differences between two nodes' copies of it.

use std::collections::BTreeMap;

use super::value_set::{ValueId, ValueSet};
use crate::json::value::Value;

/// The length of each log that a node has.
pub(super) type Version = BTreeMap<Box<str>, u64>;

/// Parts of logs: the name of the log, the index of the first value, and the values.
pub(super) type Runs<'a> = Vec<(&'a str, u64, Vec<Value<'a>>)>;

/// Approximate maximum bytes of values in a message. Later messages contain the rest.
pub(super) const MESSAGE_BYTES: usize = 256 << 10;

/// The values that a node has. Their number has no limit, because the response to a read contains all of them.
#[derive(Debug, Default)]
pub(super) struct Replica {
    values: ValueSet,
    logs: BTreeMap<Box<str>, Log>,
}

#[derive(Debug, Default)]
struct Log {
    /// The values before the first missing value.
    values: Vec<ValueId>,
    /// The values after it, by their index.
    after_gap: BTreeMap<u64, ValueId>,
}

impl Log {
    #[inline]
    const fn len(&self) -> u64 {
        self.values.len() as u64
    }

    #[inline]
    fn contains(&self, index: u64) -> bool {
        index < self.len() || self.after_gap.contains_key(&index)
    }

    #[inline]
    fn insert(&mut self, index: u64, value: ValueId) {
        if index > self.len() {
            self.after_gap.insert(index, value);
            return;
        }

        self.values.push(value);
        while let Some(next) = self.after_gap.remove(&self.len()) {
            self.values.push(next);
        }
    }
}

impl Replica {
    #[inline]
    pub(super) fn text(&self) -> &str {
        self.values.text()
    }

    #[inline]
    pub(super) fn version(&self) -> Version {
        self.logs.iter().map(|(name, log)| (name.clone(), log.len())).collect()
    }

    #[inline]
    pub(super) fn len_of(&self, log: &str) -> u64 {
        self.logs.get(log).map_or(0, Log::len)
    }

    /// Whether a log has values after a missing value.
    #[inline]
    pub(super) fn has_gap(&self) -> bool {
        self.logs.values().any(|log| !log.after_gap.is_empty())
    }

    /// Appends a value to a log, and returns its index. `None` if the set already has the value.
    #[inline]
    pub(super) fn add(&mut self, log: &str, value: &str) -> Option<u64> {
        let (id, true) = self.values.insert(value) else { return None };
        let index = self.len_of(log);
        self.insert(log, index, id);
        Some(index)
    }

    /// Sets the value at an index of a log. Returns `false` if the log already has a value at this index.
    #[inline]
    pub(super) fn put(&mut self, log: &str, index: u64, value: &str) -> bool {
        if self.logs.get(log).is_some_and(|log| log.contains(index)) {
            return false;
        }

        let (id, _) = self.values.insert(value);
        self.insert(log, index, id);
        true
    }

    #[inline]
    fn insert(&mut self, log: &str, index: u64, value: ValueId) {
        match self.logs.get_mut(log) {
            Some(log) => log.insert(index, value),
            None => self.logs.entry(log.into()).or_default().insert(index, value),
        }
    }

    /// Returns the values that a node with `version` lacks and that fit in a message. Leaves out values after a missing value.
    #[inline]
    pub(super) fn beyond(&self, version: &Version) -> Runs<'_> {
        let mut room = MESSAGE_BYTES;
        let mut runs = Runs::new();
        for (name, log) in &self.logs {
            let start = version.get(name).copied().unwrap_or(0);
            let mut values = Vec::new();
            for &id in log.values.iter().skip(usize::try_from(start).unwrap_or(usize::MAX)) {
                if room == 0 {
                    break;
                }
                let value = self.values.get(id);
                room = room.saturating_sub(value.len() + 1);
                values.push(Value::of_checked(value));
            }
            if !values.is_empty() {
                runs.push((name, start, values));
            }
        }
        runs
    }
}

/// Whether a node with `version` has all values of a node with `other`.
#[inline]
pub(super) fn covers(version: &Version, other: &Version) -> bool {
    other.iter().all(|(log, len)| version.get(log).unwrap_or(&0) >= len)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_after_a_gap_count_when_it_is_closed() {
        let mut replica = Replica::default();
        for (index, len) in [(1, 0), (2, 0), (4, 0), (0, 3), (3, 5)] {
            assert!(replica.put("n2", index, &index.to_string()));
            assert_eq!((replica.len_of("n2"), replica.has_gap()), (len, len < 5));
        }
        assert!(!replica.put("n2", 4, "5"), "the index is taken");
        assert_eq!(replica.text(), "1,2,4,0,3");
    }
}
