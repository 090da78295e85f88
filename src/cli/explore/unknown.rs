//! Groups the seeds whose verdict is unknown by their reason, and decides whether they are too many.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::outcome::REPORT_LABEL;
use crate::cli::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::text::format::counted;
use crate::workbench::verdict::Results;
use crate::workbench::world::{World, is_served};

/// Maximum reasons that get a report. Seeds with further reasons are only counted.
const GROUPS_MAX: usize = 10;

#[derive(Default)]
pub(super) struct UnknownSeeds {
    count: usize,
    groups: Vec<Group>,
    /// The number of seeds that lack only a success of these kinds of operations: see [`lacks_only_successes`].
    without_success: BTreeMap<Vec<String>, usize>,
    /// The kinds of operations that succeeded in any seed.
    succeeded: BTreeSet<String>,
}

/// Seeds with the same reason.
struct Group {
    pattern: String,
    count: usize,
    /// The seed that has a report.
    seed: u64,
    reason: String,
    /// The lines with the command that repeats the seed, and with its report.
    references: Vec<String>,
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
        let pattern = pattern(&reason);
        if let Some(group) = self.groups.iter_mut().find(|group| group.pattern == pattern) {
            group.count += 1;
            return false;
        }

        let has_room = self.groups.len() < GROUPS_MAX;
        if has_room {
            self.groups.push(Group { pattern, count: 1, seed, reason, references: Vec::new() });
        }
        has_room
    }

    /// Takes the command and the report of a seed from the summary of this report.
    pub(super) fn set_report(&mut self, seed: u64, summary: &Text) {
        let Some(group) = self.groups.iter_mut().find(|group| group.seed == seed) else { return };
        let line = |label| summary.after(label).map(|rest| format!("  {label}{rest}"));
        group.references = ["  repeat with: ", REPORT_LABEL].into_iter().filter_map(line).collect();
    }

    /// Lists the reasons, the most frequent first.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut groups: Vec<_> = self.groups.iter().collect();
        groups.sort_by_key(|group| (std::cmp::Reverse(group.count), group.seed));

        let mut lines = Vec::new();
        let mut others = self.count;
        for Group { count, seed, reason, references, .. } in groups {
            let like = if *count > 1 { format!(" and {} more", count - 1) } else { String::new() };
            lines.push(format!("  unknown: seed {seed}{like}: {reason}"));
            lines.extend_from_slice(references);
            others -= count;
        }
        if others > 0 {
            lines.push(format!("  unknown: {} for other reasons", counted(others, "seed")));
        }
        lines
    }

    /// Returns the verdict of a search of this many seeds of which none failed, and a line that states it.
    pub(super) fn conclude(&self, seeds: usize) -> (Verdict, String) {
        // Faults often keep a correct node from any success. This is harmless if other seeds have such successes.
        let is_covered = |kinds: &[String]| kinds.iter().all(|kind| self.succeeded.contains(kind));
        let harmless: usize =
            self.without_success.iter().filter(|(kinds, _)| is_covered(kinds)).map(|(_, count)| count).sum();

        let unknown = self.count;
        if unknown == seeds || 2 * (unknown - harmless) > seeds {
            let line =
                format!("no seed failed, but the result is UNKNOWN: {unknown} of {seeds} seeds are unknown");
            return (Verdict::Unknown, line);
        }
        (Verdict::Valid, format!("no seed failed: {} of {seeds} are valid", seeds - unknown))
    }
}

/// Whether a test is unknown only because a kind of operation never succeeded, although the nodes served requests at its end.
fn lacks_only_successes(world: &World, results: &Results) -> bool {
    !results.stats.without_success.is_empty()
        && results.failure.is_none()
        && results.unread.is_empty()
        && world.slow_nodes().is_empty()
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
