//! Groups the seeds whose verdict is unknown by their reason, and decides whether they are too many.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::references::References;
use crate::cli::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::text::format::counted;
use crate::workbench::verdict::{Reason, Results};
use crate::workbench::world::{World, is_served};

/// Maximum reasons that get a report. Seeds with further reasons are only counted.
const GROUPS_MAX: usize = 10;

#[derive(Default)]
pub(super) struct UnknownSeeds {
    count: usize,
    pub(super) groups: Groups,
    /// The number of seeds that lack only a success of these kinds of operations: see [`lacks_only_successes`].
    without_success: BTreeMap<Vec<String>, usize>,
    /// The kinds of operations that succeeded in any seed.
    succeeded: BTreeSet<String>,
}

/// The unknown seeds, by their reason.
#[derive(Clone, Default, Deserialize, Serialize)]
pub(super) struct Groups(Vec<Group>);

/// Seeds with the same reason.
#[derive(Clone, Deserialize, Serialize)]
struct Group {
    count: usize,
    /// The seed that has a report.
    seed: u64,
    reason: String,
    #[serde(flatten)]
    references: References,
}

impl Groups {
    /// Adds seeds to the group with their reason. Returns whether they are a new group.
    fn add(&mut self, added: Group) -> bool {
        let wanted = pattern(&added.reason);
        if let Some(group) = self.0.iter_mut().find(|group| pattern(&group.reason) == wanted) {
            group.count = group.count.saturating_add(added.count);
            return false;
        }

        let has_room = self.0.len() < GROUPS_MAX;
        if has_room {
            self.0.push(added);
        }
        has_room
    }

    /// Adds the groups of another shard.
    pub(super) fn merge(&mut self, other: Self) {
        for group in other.0 {
            self.add(group);
        }
    }

    /// Lists the reasons, the most frequent first. `total` also counts the seeds that are in no group.
    pub(super) fn lines(&self, total: usize) -> Vec<String> {
        let mut groups: Vec<_> = self.0.iter().collect();
        groups.sort_by_key(|group| (std::cmp::Reverse(group.count), group.seed));

        let mut lines = Vec::new();
        let mut others = total;
        for Group { count, seed, reason, references } in groups {
            let like = if *count > 1 { format!(" and {} more", count - 1) } else { String::new() };
            lines.push(format!("  unknown: seed {seed}{like}: {reason}"));
            lines.extend(references.lines());
            others = others.saturating_sub(*count);
        }
        if others > 0 {
            lines.push(format!("  unknown: {} for other reasons", counted(others, "seed")));
        }
        lines
    }
}

impl UnknownSeeds {
    pub(super) const fn count(&self) -> usize {
        self.count
    }

    /// Adds a test with any verdict. Returns whether it is unknown for a new reason, and so needs a report.
    pub(super) fn add(&mut self, world: &World, results: &Results) -> bool {
        let succeeded = results.stats.kinds.iter().filter(|(_, counts)| counts.ok > 0);
        self.succeeded.extend(succeeded.map(|(kind, _)| kind.clone()));
        if results.verdict != Verdict::Unknown {
            return false;
        }

        if lacks_only_successes(world, results) {
            let kinds = results.stats.without_success.keys().cloned().collect();
            *self.without_success.entry(kinds).or_default() += 1;
        }
        let reason = results.explain().into_iter().next().unwrap_or_default();
        self.add_reason(world.settings().seed, reason)
    }

    fn add_reason(&mut self, seed: u64, reason: String) -> bool {
        self.count += 1;
        self.groups.add(Group { count: 1, seed, reason, references: References::default() })
    }

    /// Takes the command and the report of a seed from the summary of this report.
    pub(super) fn set_report(&mut self, seed: u64, summary: &Text) {
        let Some(group) = self.groups.0.iter_mut().find(|group| group.seed == seed) else { return };
        group.references = References::of(summary);
    }

    pub(super) fn lines(&self) -> Vec<String> {
        self.groups.lines(self.count)
    }

    /// The number of seeds that lack only successes which other seeds have. Faults often keep a correct node from any success.
    pub(super) fn harmless(&self) -> usize {
        let is_covered = |kinds: &[String]| kinds.iter().all(|kind| self.succeeded.contains(kind));
        self.without_success.iter().filter(|(kinds, _)| is_covered(kinds)).map(|(_, count)| count).sum()
    }

    pub(super) fn conclude(&self, seeds: usize) -> (Verdict, String) {
        conclude(seeds, self.count, self.harmless())
    }
}

/// Returns the verdict of a search in which no seed failed, and a line that states it. `harmless` of the unknown seeds are
/// [harmless](UnknownSeeds::harmless).
pub(super) fn conclude(seeds: usize, unknown: usize, harmless: usize) -> (Verdict, String) {
    if unknown >= seeds || unknown.saturating_sub(harmless) > seeds / 2 {
        let line =
            format!("no seed failed, but the result is UNKNOWN: {unknown} of {seeds} seeds are unknown");
        return (Verdict::Unknown, line);
    }
    (Verdict::Valid, format!("no seed failed: {} of {seeds} are valid", seeds - unknown))
}

/// Whether a test is unknown only because a kind of operation never succeeded, although the nodes served requests at its end.
fn lacks_only_successes(world: &World, results: &Results) -> bool {
    let concerns_results = |reason: &Reason| {
        matches!(
            reason,
            Reason::NotObserved(_) | Reason::NothingChecked | Reason::Undecided | Reason::RealTime
        )
    };
    results.reasons.iter().any(|reason| matches!(reason, Reason::NotObserved(_)))
        && results.reasons.iter().all(concerns_results)
        && world
            .history()
            .iter()
            .any(|invocation| (invocation.is_probe || invocation.is_final) && is_served(invocation))
}

/// Returns a reason without its times, nodes and counts, and without the plurals that depend on the counts.
fn pattern(reason: &str) -> String {
    let words = reason.split(' ').filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
    let stems = words.map(|word| word.trim_end_matches([',', ';', ':', '.']).trim_end_matches('s'));
    stems.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_that_differ_in_nodes_times_and_counts_are_one_group() {
        let mut unknown = UnknownSeeds::default();
        assert!(unknown.add_reason(3, "n1 missed 1 read at 2.000 s".to_owned()));
        assert!(unknown.add_reason(4, "n1 missed 1 write at 2.000 s".to_owned()));
        assert!(!unknown.add_reason(5, "n0 n2 missed 20 writes at 0.500 s".to_owned()));
        let expected = [
            "  unknown: seed 4 and 1 more: n1 missed 1 write at 2.000 s",
            "  unknown: seed 3: n1 missed 1 read at 2.000 s",
        ];
        assert_eq!(unknown.lines(), expected);
    }

    #[test]
    fn reasons_above_the_limit_are_only_counted() {
        let mut unknown = UnknownSeeds::default();
        for length in 1..=GROUPS_MAX + 2 {
            assert_eq!(unknown.add_reason(0, "x".repeat(length)), length <= GROUPS_MAX);
        }
        assert_eq!(unknown.lines()[GROUPS_MAX..], ["  unknown: 2 seeds for other reasons"]);
    }

    #[test]
    fn a_search_is_unknown_if_most_seeds_are() {
        let unknown = UnknownSeeds { count: 6, ..UnknownSeeds::default() };
        assert_eq!(unknown.conclude(11).0, Verdict::Unknown);
        assert_eq!(unknown.conclude(12).0, Verdict::Valid);
    }

    #[test]
    fn seeds_without_a_success_are_harmless_if_another_seed_has_it() {
        let without_success = BTreeMap::from([(vec!["cas".to_owned()], 6)]);
        let mut unknown = UnknownSeeds { count: 6, without_success, ..UnknownSeeds::default() };
        assert_eq!(unknown.conclude(7).0, Verdict::Unknown);
        unknown.succeeded.insert("cas".to_owned());
        assert_eq!(unknown.conclude(7).0, Verdict::Valid);
        assert_eq!(unknown.conclude(6).0, Verdict::Unknown);
    }
}
