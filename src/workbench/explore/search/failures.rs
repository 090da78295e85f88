//! Groups the failed seeds by their kind of failure.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use super::references::References;

/// The kind of failure of a seed that `--check-determinism` rejects.
pub(crate) const DIFFERENCE: &str = "two runs differ";

/// Maximum kinds that are listed and reduced. Seeds of further kinds are only counted.
const KINDS_MAX: usize = 20;

/// Maximum seeds that are listed for a kind.
const SEEDS_MAX: usize = 10;

/// The seeds that have failed.
#[derive(Clone, Default, Deserialize, Serialize)]
pub(crate) struct Failures {
    failed: usize,
    #[serde(rename = "failures")]
    kinds: Vec<FailureGroup>,
}

/// Seeds whose tests have the same [signature](crate::workbench::explore::signature).
#[derive(Clone, Deserialize, Serialize)]
pub(crate) struct FailureGroup {
    pub(crate) failure: String,
    pub(crate) count: usize,
    /// The lowest seeds.
    pub(crate) seeds: Vec<u64>,
    /// Whether a test of this kind was run again, and did not fail.
    pub(crate) is_unconfirmed: bool,
    #[serde(flatten)]
    pub(crate) references: References,
}

impl Failures {
    pub(crate) const fn count(&self) -> usize {
        self.failed
    }

    /// Whether seeds have failed, other than those whose failure did not repeat.
    pub(super) fn has_confirmed(&self) -> bool {
        self.unlisted() > 0 || self.kinds.iter().any(|kind| !kind.is_unconfirmed)
    }

    /// Adds a seed. Returns the number of seeds of its kind, or `None` if there is no room for the kind.
    pub(super) fn add(&mut self, failure: &str, seed: u64) -> Option<usize> {
        self.failed += 1;
        let references = References::default();
        self.add_kind(FailureGroup {
            failure: failure.to_owned(),
            count: 1,
            seeds: vec![seed],
            is_unconfirmed: false,
            references,
        })
    }

    /// Removes a failed test that another shard has counted.
    pub(super) fn remove(&mut self, failure: &str, seed: u64) {
        self.failed = self.failed.saturating_sub(1);
        if let Some(kind) = self.kind(failure) {
            kind.count = kind.count.saturating_sub(1);
            if let Some(index) = kind.seeds.iter().position(|&listed| listed == seed) {
                kind.seeds.remove(index);
            }
        }
        self.kinds.retain(|kind| kind.count > 0);
    }

    /// Adds the failures of another shard.
    pub(super) fn add_shard(&mut self, other: Self) {
        self.failed = self.failed.saturating_add(other.failed);
        for kind in other.kinds {
            self.add_kind(kind);
        }
    }

    fn add_kind(&mut self, added: FailureGroup) -> Option<usize> {
        let Some(kind) = self.kind(&added.failure) else {
            let count = (self.kinds.len() < KINDS_MAX).then_some(added.count)?;
            self.kinds.push(added);
            return Some(count);
        };

        kind.count = kind.count.saturating_add(added.count);
        kind.seeds.extend(added.seeds);
        kind.seeds.sort_unstable();
        kind.seeds.truncate(SEEDS_MAX);

        // Keep the report that is most likely to repeat.
        if added.references.report.is_some() && (kind.references.report.is_none() || kind.is_unconfirmed) {
            kind.references = added.references;
        }
        kind.is_unconfirmed &= added.is_unconfirmed;
        Some(kind.count)
    }

    fn kind(&mut self, failure: &str) -> Option<&mut FailureGroup> {
        self.kinds.iter_mut().find(|kind| kind.failure == failure)
    }

    pub(crate) fn set_references(&mut self, failure: &str, references: References) {
        if let Some(kind) = self.kind(failure) {
            kind.references = references;
        }
    }

    pub(crate) fn set_unconfirmed(&mut self, failure: &str) {
        if let Some(kind) = self.kind(failure) {
            kind.is_unconfirmed = true;
        }
    }

    /// The kinds, the most frequent first.
    pub(crate) fn by_frequency(&self) -> Vec<&FailureGroup> {
        let mut kinds: Vec<_> = self.kinds.iter().collect();
        kinds.sort_by_key(|kind| (Reverse(kind.count), &kind.seeds));
        kinds
    }

    /// The number of failed seeds whose kind had no room.
    pub(crate) fn unlisted(&self) -> usize {
        self.kinds.iter().fold(self.failed, |rest, kind| rest.saturating_sub(kind.count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_lists_its_lowest_seeds() {
        let mut failures = Failures::default();
        let counts: Vec<_> =
            (0..=SEEDS_MAX as u64).rev().filter_map(|seed| failures.add("lost", seed)).collect();
        assert!(counts.into_iter().eq(1..=SEEDS_MAX + 1));
        assert_eq!(failures.kinds[0].seeds, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    }

    #[test]
    fn kinds_above_the_limit_are_only_counted() {
        let mut failures = Failures::default();
        for number in 1..=KINDS_MAX + 2 {
            assert_eq!(failures.add(&number.to_string(), 0).is_some(), number <= KINDS_MAX);
        }
        assert_eq!(failures.unlisted(), 2);
    }

    #[test]
    fn another_shard_can_confirm_a_failure() {
        let shard = |seed: u64| {
            let mut failures = Failures::default();
            failures.add("lost", seed);
            failures.set_references("lost", References { command: None, report: Some(seed.to_string()) });
            failures
        };
        let mut merged = shard(1);
        merged.set_unconfirmed("lost");
        assert!(!merged.has_confirmed());

        merged.add_shard(shard(2));
        assert!(merged.has_confirmed());
        assert_eq!(merged.kinds[0].seeds, [1, 2]);
        assert_eq!(merged.kinds[0].references.report.as_deref(), Some("2"));
    }
}
