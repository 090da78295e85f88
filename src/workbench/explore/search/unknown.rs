//! Groups the seeds whose verdict is unknown by their reason, and decides whether they are too many.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::references::References;
use crate::workbench::checker::Verdict;
use crate::workbench::cluster::FailureKind;
use crate::workbench::explore::signature::of_failure;
use crate::workbench::verdict::endless::{LOOP_LIMIT, STORM_LIMIT};
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::{Reason, Results};
use crate::workbench::world::{World, is_served};

/// Maximum reasons that get a report. Seeds with further reasons are only counted.
const GROUPS_MAX: usize = 10;

/// The [`cause`] of seeds that the checker could not decide, and the start of that of a limit.
const UNDECIDED: &str = "undecided";
const LIMIT: &str = "limit: ";

/// The seeds whose verdict is unknown.
#[derive(Clone, Default, Deserialize, Serialize)]
pub(crate) struct UnknownSeeds {
    #[serde(rename = "unknown")]
    count: usize,
    /// The number of seeds that lack only successes which other seeds have. Faults often keep a correct node from any success.
    #[serde(rename = "harmless_unknown")]
    harmless: usize,
    #[serde(rename = "unknown_reasons")]
    groups: Vec<UnknownGroup>,
    /// The number of seeds that lack only a success of these kinds of operations: see [`lacks_only_successes`].
    #[serde(skip)]
    without_success: BTreeMap<Vec<String>, usize>,
    /// The kinds of operations that succeeded in any seed.
    #[serde(skip)]
    succeeded: BTreeSet<String>,
}

/// Seeds that are unknown for the same reason.
#[derive(Clone, Deserialize, Serialize)]
pub(crate) struct UnknownGroup {
    pub(crate) count: usize,
    /// The seed that has a report.
    pub(crate) seed: u64,
    /// The first sentence of that report.
    pub(crate) reason: String,
    /// See [`cause`]. The summaries of released versions lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cause: Option<String>,
    /// The line about the latency of that seed, if it has drawn a long one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) latency: Option<String>,
    #[serde(flatten)]
    pub(crate) references: References,
}

impl UnknownGroup {
    fn ends_search(&self) -> bool {
        self.cause == Some(of_failure(&FailureKind::OutsidePeer))
    }

    /// Returns a gap if a bug is a likely cause, so that the valid seeds do not make up for these.
    fn gap(&self) -> Option<Gap> {
        let cause = self.cause.as_deref()?;
        match cause.strip_prefix(LIMIT) {
            Some(STORM_LIMIT | LOOP_LIMIT) => Some(Gap::of_endless(self.seed, "")),
            _ => (cause == UNDECIDED).then(|| Gap::of_undecided(self.seed)),
        }
    }

    fn has_cause_of(&self, other: &Self) -> bool {
        match (&self.cause, &other.cause) {
            (Some(own), Some(other)) => own == other,
            _ => pattern(&self.reason) == pattern(&other.reason),
        }
    }
}

impl UnknownSeeds {
    pub(crate) const fn count(&self) -> usize {
        self.count
    }

    /// Adds a test with any verdict. Returns whether it is unknown for a new reason, and so needs a report.
    pub(super) fn add(&mut self, world: &World, results: &Results) -> bool {
        let succeeded = results.stats.kinds.iter().filter(|(_, counts)| counts.ok > 0);
        self.add_successes(succeeded.map(|(kind, _)| kind.clone()));
        if results.verdict != Verdict::Unknown {
            return false;
        }

        let seed = world.settings().seed;
        let reason = results.explain().into_iter().next().unwrap_or_default();
        if !lacks_only_successes(world, results) {
            return self.add_seed(seed, cause(results), reason);
        }

        let kinds: Vec<_> = results.stats.without_success.keys().cloned().collect();
        // A wait in real time is worth its warning in any case.
        let cause =
            if results.reasons.contains(&Reason::RealTime) { cause(results) } else { cause_of_lack(&kinds) };
        let is_new = self.add_seed(seed, cause, reason);
        *self.without_success.entry(kinds).or_default() += 1;
        self.count_harmless();
        // The group of a harmless seed is removed at once.
        is_new && self.groups.iter().any(|group| group.seed == seed)
    }

    /// Adds kinds of operations that have succeeded.
    fn add_successes(&mut self, kinds: impl IntoIterator<Item = String>) {
        self.succeeded.extend(kinds);
        self.count_harmless();
    }

    /// Counts the harmless seeds again, and removes their groups.
    fn count_harmless(&mut self) {
        let is_covered = |kinds: &[String]| kinds.iter().all(|kind| self.succeeded.contains(kind));
        let covered = self.without_success.iter().filter(|(kinds, _)| is_covered(kinds));
        self.harmless = covered.clone().map(|(_, count)| count).sum();

        let causes: Vec<_> = covered.map(|(kinds, _)| Some(cause_of_lack(kinds))).collect();
        self.groups.retain(|group| !causes.contains(&group.cause));
    }

    fn add_seed(&mut self, seed: u64, cause: String, reason: String) -> bool {
        self.count += 1;
        self.add_group(UnknownGroup {
            count: 1,
            seed,
            reason,
            cause: Some(cause),
            latency: None,
            references: References::default(),
        })
    }

    /// Adds seeds to the group with their reason. Returns whether they are a new group.
    fn add_group(&mut self, added: UnknownGroup) -> bool {
        if let Some(group) = self.groups.iter_mut().find(|group| group.has_cause_of(&added)) {
            group.count = group.count.saturating_add(added.count);
            return false;
        }

        let has_room = self.groups.len() < GROUPS_MAX || added.ends_search() || added.gap().is_some();
        if has_room {
            self.groups.push(added);
        }
        has_room
    }

    pub(super) fn add_shard(&mut self, shard: Self) {
        self.count = self.count.saturating_add(shard.count);
        self.harmless = self.harmless.saturating_add(shard.harmless);
        for group in shard.groups {
            self.add_group(group);
        }
    }

    /// Sets the references and the latency of the group that this seed has started.
    pub(super) fn describe(&mut self, seed: u64, references: References, latency: Option<String>) {
        if let Some(group) = self.groups.iter_mut().find(|group| group.seed == seed) {
            group.references = references;
            group.latency = latency;
        }
    }

    pub(super) fn gaps(&self) -> impl Iterator<Item = Gap> {
        self.groups.iter().filter_map(UnknownGroup::gap)
    }

    /// The groups, the largest first.
    pub(crate) fn by_frequency(&self) -> Vec<&UnknownGroup> {
        let mut groups: Vec<_> = self.groups.iter().collect();
        groups.sort_by_key(|group| (Reverse(group.count), group.seed));
        groups
    }

    /// The number of seeds that were only too short or had too many faults for a success of each kind.
    pub(crate) const fn harmless(&self) -> usize {
        self.harmless
    }

    /// The number of seeds whose reason had no room.
    pub(crate) fn unlisted(&self) -> usize {
        self.groups
            .iter()
            .fold(self.count.saturating_sub(self.harmless), |rest, group| rest.saturating_sub(group.count))
    }

    /// Whether the traffic of a seed has reached another program by accident. Further seeds could damage its data.
    pub(super) fn ends_search(&self) -> bool {
        self.groups.iter().any(UnknownGroup::ends_search)
    }

    /// Whether all of the search's seeds are unknown, or more than half of them without the harmless ones.
    pub(super) const fn are_too_many(&self, seeds: usize) -> bool {
        self.count >= seeds || self.count.saturating_sub(self.harmless) > seeds / 2
    }
}

/// Whether a test is unknown only because a kind of operation never succeeded, although the nodes served requests at its end.
fn lacks_only_successes(world: &World, results: &Results) -> bool {
    // The other three can follow from the same lack: the checker has too few results, or a timeout has an excuse.
    let may_accompany = |reason: &Reason| {
        matches!(
            reason,
            Reason::NotObserved(_) | Reason::NothingChecked | Reason::Undecided | Reason::RealTime
        )
    };
    results.reasons.iter().any(|reason| matches!(reason, Reason::NotObserved(_)))
        && results.reasons.iter().all(may_accompany)
        && world
            .history()
            .iter()
            .any(|invocation| (invocation.is_probe || invocation.is_final) && is_served(invocation))
}

/// The cause of the seeds that [lack only successes](lacks_only_successes) of these kinds.
fn cause_of_lack(kinds: &[String]) -> String {
    format!("only no successful {}", kinds.join(", "))
}

/// Names the main reason of an unknown test, without nodes, times and counts.
fn cause(results: &Results) -> String {
    match results.main_reason() {
        Some(Reason::Ended(_)) => match results.failure.as_ref().map(|failure| &failure.kind) {
            Some(FailureKind::Limit(name)) => format!("{LIMIT}{name}"),
            kind => kind.map(of_failure).unwrap_or_default(),
        },
        Some(Reason::Unsupported(kind)) => format!("{kind} is not supported"),
        Some(Reason::Unread(kind)) => format!("no final {kind}"),
        Some(Reason::UnreadKeys(_)) => "unread keys".to_owned(),
        Some(Reason::NotObserved(kind)) => format!("no successful {kind}"),
        Some(Reason::Undecided) => UNDECIDED.to_owned(),
        Some(Reason::NothingChecked) => "nothing checked".to_owned(),
        Some(Reason::CutPlan) => "cut plan".to_owned(),
        Some(Reason::RealTime) => "wait in real time".to_owned(),
        Some(Reason::BusyMachine) => "busy machine".to_owned(),
        Some(Reason::EarlierFile(_)) => "earlier file".to_owned(),
        Some(Reason::Gap(_)) => "gap".to_owned(),
        Some(Reason::PowerLossNotApplied) => "power loss not applied".to_owned(),
        // A test with one of these is not unknown.
        Some(
            Reason::ProtocolError
            | Reason::Unresponsive
            | Reason::NoRecovery
            | Reason::Anomaly
            | Reason::NoSuccess(_)
            | Reason::Unavailable
            | Reason::Unmet(..),
        )
        | None => String::new(),
    }
}

/// Returns a sentence without its times, nodes, counts and plurals. It groups the seeds of summaries without causes.
fn pattern(reason: &str) -> String {
    let words = reason.split(' ').filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
    let stems = words.map(|word| word.trim_end_matches([',', ';', ':', '.']).trim_end_matches('s'));
    stems.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::workbench::environment::settings::Settings;
    use crate::workbench::workload::echo::Echo;

    /// The first seed and the size of each group.
    fn groups(unknown: &UnknownSeeds) -> Vec<(u64, usize)> {
        unknown.by_frequency().iter().map(|group| (group.seed, group.count)).collect()
    }

    #[test]
    fn seeds_are_grouped_by_their_cause_and_not_by_their_sentence() {
        let mut unknown = UnknownSeeds::default();
        assert!(unknown.add_seed(3, "no final read".to_owned(), "n1 missed 1 read".to_owned()));
        assert!(unknown.add_seed(4, "undecided".to_owned(), "n1 missed 1 read".to_owned()));
        assert!(!unknown.add_seed(5, "undecided".to_owned(), "the search reached its limit".to_owned()));
        assert_eq!(groups(&unknown), [(4, 2), (3, 1)]);
    }

    #[test]
    fn each_limit_of_a_test_has_its_own_group() {
        let mut unknown = UnknownSeeds::default();
        let mut is_new = |node, limit| {
            let mut world = World::new(&Echo, Settings::default()).unwrap();
            world.end_at_limit(node, limit, String::new());
            unknown.add(&world, &Results::of(&world))
        };
        assert_eq!([is_new(0, "memory"), is_new(1, "memory"), is_new(0, "time")], [true, false, true]);
    }

    #[test]
    fn released_summaries_are_grouped_without_nodes_times_and_counts() {
        let mut unknown = UnknownSeeds::default();
        let reasons = [
            "n1 missed 1 read at 2.000 s",
            "n1 missed 1 write at 2.000 s",
            "n0 n2 missed 20 writes at 0.500 s",
        ];
        for (seed, reason) in (3..).zip(reasons) {
            let group = json!({"count": 1, "seed": seed, "reason": reason});
            let shard = json!({"unknown": 1, "harmless_unknown": 0, "unknown_reasons": [group]});
            unknown.add_shard(serde_json::from_value(shard).unwrap());
        }
        assert_eq!(groups(&unknown), [(4, 2), (3, 1)]);
    }

    #[test]
    fn reasons_above_the_limit_are_only_counted() {
        let mut unknown = UnknownSeeds::default();
        for length in 1..=GROUPS_MAX + 2 {
            assert_eq!(unknown.add_seed(0, "x".repeat(length), String::new()), length <= GROUPS_MAX);
        }
        assert_eq!(unknown.unlisted(), 2);

        assert_eq!(unknown.gaps().count(), 0);
        assert!(unknown.add_seed(7, UNDECIDED.to_owned(), String::new()), "a gap always has room");
        assert_eq!(unknown.gaps().collect::<Vec<_>>(), [Gap::of_undecided(7)]);
    }

    #[test]
    fn a_search_is_unknown_if_most_seeds_are() {
        let unknown = UnknownSeeds { count: 6, ..UnknownSeeds::default() };
        assert!(unknown.are_too_many(11));
        assert!(!unknown.are_too_many(12));
    }

    #[test]
    fn seeds_without_a_success_are_harmless_if_another_seed_has_it() {
        let without_success = BTreeMap::from([(vec!["cas".to_owned()], 6)]);
        let mut unknown = UnknownSeeds { count: 6, without_success, ..UnknownSeeds::default() };
        unknown.add_group(UnknownGroup {
            count: 6,
            seed: 0,
            reason: String::new(),
            cause: Some(cause_of_lack(&["cas".to_owned()])),
            latency: None,
            references: References::default(),
        });
        assert!(unknown.are_too_many(7));
        assert_eq!(groups(&unknown), [(0, 6)]);
        unknown.add_successes(["cas".to_owned()]);
        assert!(!unknown.are_too_many(7));
        assert_eq!((groups(&unknown), unknown.unlisted()), (vec![], 0));
        assert!(unknown.are_too_many(6));
    }
}
