//! Finds the open invocations that a completion matches, in a file without processes.
//!
//! Operations that never complete stay open, so a scan of them would take quadratic time. An index has the *features* of
//! each invocation: a hash for each nil, scalar and length of a list, with its place in the value. A completion is compared
//! only with the invocations that share a rare feature with it, or have nil there.

use std::collections::{BTreeSet, HashMap};
use std::hash::BuildHasher as _;

use foldhash::quality::RandomState;

use super::content::Content;
use crate::workbench::history::data::Data;

/// The invocations without a completion. Each has the index of its operation in the history.
#[derive(Default)]
pub(super) struct Open {
    contents: HashMap<usize, Content, RandomState>,
    /// Each feature, with each invocation that has it.
    features: BTreeSet<(u64, usize)>,
    hasher: RandomState,
}

impl Open {
    pub(super) fn feature_count(&self) -> usize {
        self.features.len()
    }

    pub(super) fn insert(&mut self, index: usize, invocation: Content) {
        let features = self.features_of(&invocation);
        self.features.extend(features.into_iter().map(|feature| (feature, index)));
        self.contents.insert(index, invocation);
    }

    pub(super) fn remove(&mut self, index: usize) {
        let Some(invocation) = self.contents.remove(&index) else { return };
        for feature in self.features_of(&invocation) {
            self.features.remove(&(feature, index));
        }
    }

    /// Returns the invocations that are equal to a completion.
    pub(super) fn equal(&self, completion: &Content) -> Vec<usize> {
        let whole = self.features_of(completion).pop();
        let candidates = whole.into_iter().flat_map(|whole| self.with(whole));
        candidates.filter(|index| self.contents[index] == *completion).collect()
    }

    /// Returns the invocations that [match](Content::matches) a completion.
    pub(super) fn matching(&self, completion: &Content) -> Vec<usize> {
        let place = self.hasher.hash_one(completion.f);
        let mut limits = (1..usize::BITS).map(|power| 1 << power);
        let candidates = limits.find_map(|limit| self.candidates(place, &completion.parts, limit));
        candidates.into_iter().flatten().filter(|index| self.contents[index].matches(completion)).collect()
    }

    /// Returns the invocations that can match a value at this place, if one of its features leaves at most `limit`.
    fn candidates(&self, place: u64, value: &Data, limit: usize) -> Option<BTreeSet<usize>> {
        if *value == Data::Null {
            return None;
        }
        let with_nil = self.with(self.feature(place, &Data::Null));
        let limit = limit.checked_sub(with_nil.clone().take(limit + 1).count())?;

        let feature = self.feature(place, value);
        let mut candidates = if self.with(feature).nth(limit).is_none() {
            self.with(feature).collect()
        } else {
            let mut items = value.items().enumerate();
            items.find_map(|(position, item)| self.candidates(self.place(feature, position), &item, limit))?
        };
        candidates.extend(with_nil);
        Some(candidates)
    }

    fn with(&self, feature: u64) -> impl Iterator<Item = usize> + Clone {
        self.features.range((feature, 0)..=(feature, usize::MAX)).map(|&(_, index)| index)
    }

    /// Returns the features of the parts, and then one of the whole.
    fn features_of(&self, content: &Content) -> Vec<u64> {
        let mut features = Vec::new();
        self.add_features(self.hasher.hash_one(content.f), &content.parts, &mut features);
        features.push(self.hasher.hash_one(&features));
        features
    }

    fn add_features(&self, place: u64, value: &Data, features: &mut Vec<u64>) {
        let feature = self.feature(place, value);
        features.push(feature);
        for (position, item) in value.items().enumerate() {
            self.add_features(self.place(feature, position), &item, features);
        }
    }

    fn feature(&self, place: u64, value: &Data) -> u64 {
        let (length, integer) = (value.item_count(), value.as_int());
        let is_other = length.is_none() && integer.is_none() && *value != Data::Null;
        self.hasher.hash_one((place, length, integer, is_other.then(|| value.to_string())))
    }

    /// Returns the place of an item in the list with this feature.
    fn place(&self, list: u64, position: usize) -> u64 {
        self.hasher.hash_one((list, position))
    }
}

#[cfg(test)]
mod tests {
    use fastrand::Rng;

    use super::*;

    fn value(depth: u32, rng: &mut Rng) -> Data {
        match rng.u32(..4 + 2 * depth) {
            0 => Data::Null,
            1 => "name".into(),
            2 | 3 => Data::Int(rng.i64(0..3)),
            _ => Data::list((0..rng.u32(..3)).map(|_| value(depth - 1, rng))),
        }
    }

    fn content(rng: &mut Rng) -> Content {
        let f = if rng.bool() { "read" } else { "write" };
        Content { f, parts: Data::List(vec![value(0, rng), value(2, rng)]) }
    }

    #[test]
    fn the_index_finds_the_same_invocations_as_a_scan() {
        let (mut open, mut rng) = (Open::default(), Rng::with_seed(1));
        for index in 0..1_000 {
            open.insert(index, content(&mut rng));
            open.remove(rng.usize(..=index));

            let completion = content(&mut rng);
            let scan = |is_found: fn(&Content, &Content) -> bool| -> Vec<_> {
                let is_found =
                    |index: &usize| open.contents.get(index).is_some_and(|own| is_found(own, &completion));
                (0..=index).filter(is_found).collect()
            };
            assert_eq!(open.matching(&completion), scan(Content::matches));
            assert_eq!(open.equal(&completion), scan(Content::eq));
        }
    }

    #[test]
    fn operations_that_stay_open_are_no_candidates() {
        let transaction = |key: i64, read: Data| {
            let value = Data::list([Data::list(["r".into(), key.into(), read])]);
            Content { f: "txn", parts: Data::List(vec![Data::Null, value]) }
        };
        let mut open = Open::default();
        for (index, key) in (0..100).enumerate() {
            open.insert(index, transaction(key, Data::Null));
        }
        let completion = transaction(7, Data::Ints(vec![1, 2]));
        assert_eq!(open.candidates(open.hasher.hash_one("txn"), &completion.parts, 1), Some([7].into()));
    }
}
