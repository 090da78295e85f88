//! The sums of the results of all seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::failures::Failures;
use super::references::References;
use super::unknown::UnknownSeeds;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::fault::Time;
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::Tried;
use crate::workbench::history::{Invocation, count_successes, count_unsent};
use crate::workbench::verdict::counts::add_counts;
use crate::workbench::verdict::decision::Decision;
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::verdict::tally::Tally;

/// Maximum outside peers that a search names.
const OUTSIDE_PEERS_MAX: usize = 16;

/// What one shard or several have found. The serialized fields are those of `explore --summary`.
#[derive(Clone, Default, Deserialize, Serialize)]
pub(crate) struct Findings {
    pub(crate) seeds: usize,
    #[serde(flatten)]
    pub(crate) failures: Failures,
    #[serde(flatten)]
    pub(crate) unknown: UnknownSeeds,
    pub(crate) messages: u64,
    /// Has the gaps of the search, and of any of its seeds.
    #[serde(flatten)]
    pub(crate) tally: Tally,
    /// The counts for each text of `sometimes!`.
    pub(crate) sometimes: BTreeMap<String, Sometimes>,
    /// Older summaries lack this field.
    #[serde(default)]
    pub(super) effects: Effects,
    /// The programs outside the test that nodes have reached. An entry above the maximum stands for all further ones.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    outside_peers: BTreeSet<String>,
    /// The note of a seed in which localhost has led to another node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) crossing: Option<String>,
    /// Only the summaries of earlier versions have this in place of a gap.
    #[serde(default, skip_serializing)]
    has_unchecked_refusals: bool,
    /// The number of seeds with fewer clients than nodes.
    #[serde(default)]
    pub(crate) without_clients: usize,
    /// For each type of request of a workload program, the number of checked responses.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) steps: BTreeMap<String, usize>,
    /// For each type, the number of requests that a `"$field"` has kept from being sent.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) unsent: BTreeMap<String, usize>,
    /// The saved plans that have failed: the name of each file, its kind of failure and its seed. Each shard runs them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    saved_failures: BTreeSet<(String, String, u64)>,

    /// The virtual time of all tests.
    #[serde(skip)]
    pub(crate) simulated: Duration,
    /// The number of seeds that passed only with the long recovery.
    #[serde(skip)]
    pub(crate) slow_seeds: usize,
    /// The number of seeds that had the start seed of their group.
    #[serde(skip)]
    pub(crate) shared_starts: u64,
}

/// What the faults could act on, and which of them did.
#[derive(Clone, Default, Deserialize, Serialize)]
pub(super) struct Effects {
    /// The number of seeds that the other fields cover.
    pub(super) seeds: usize,
    /// The kinds of faults that had an effect in any seed.
    pub(super) faults: BTreeSet<String>,
    /// Whether nodes connected to each other by sockets in any seed.
    pub(super) has_connected_nodes: bool,
    pub(super) has_messages_between_nodes: bool,
    pub(super) has_calls_to_services: bool,
}

impl Effects {
    fn of(tried: &Tried) -> Self {
        let effective = tried.effects.iter().filter(|&(_, &effect)| effect > 0);
        Self {
            seeds: 1,
            faults: effective.map(|(&fault, _)| fault.to_owned()).collect(),
            has_connected_nodes: tried.has_connected_nodes,
            has_messages_between_nodes: tried.has_messages_between_nodes,
            has_calls_to_services: tried.has_calls_to_services,
        }
    }

    fn add(&mut self, other: Self) {
        self.seeds = self.seeds.saturating_add(other.seeds);
        self.faults.extend(other.faults);
        self.has_connected_nodes |= other.has_connected_nodes;
        self.has_messages_between_nodes |= other.has_messages_between_nodes;
        self.has_calls_to_services |= other.has_calls_to_services;
    }
}

/// The number of seeds that checked a condition, and the number of seeds in which it was true.
#[derive(Clone, Copy, Default, Deserialize, Serialize)]
pub(crate) struct Sometimes {
    pub(crate) checked: u64,
    pub(crate) occurred: u64,
}

impl Findings {
    /// Adds a seed, and what it has `shown`. Its failure, or its reason to be unknown, is added separately.
    pub(super) fn add_seed(&mut self, tried: &Tried, shown: Tally) {
        self.seeds += 1;
        self.messages += tried.messages;
        self.without_clients += usize::from(tried.settings.workers < tried.settings.nodes);
        self.simulated += Duration::from(tried.simulated);

        self.effects.add(Effects::of(tried));
        self.combine(Tally {
            faults: tried.faults.iter().map(|(&fault, &count)| (fault.to_owned(), count)).collect(),
            // The search prints these counts, so they are those of the notes in its reports.
            unobserved: tried.unobserved.iter().map(|effect| (effect.clone(), 1)).collect(),
            ..shown
        });
        for (text, &occurred) in &tried.sometimes {
            self.add_sometimes(text.clone(), Sometimes { checked: 1, occurred: occurred.into() });
        }
    }

    /// Adds the warning for a seed that has passed only with a long recovery.
    pub(super) fn add_slow_seed(&mut self, settings: &Settings) {
        self.slow_seeds += 1;
        let (seed, recovery) = (settings.seed, Time(settings.recovery));
        let text =
            format!("in seed {seed}, values were missing {recovery} after the faults, which `test` fails");
        self.tally.gaps.add(Gap::new(GapKind::SlowRecovery, text));
    }

    /// Adds the checked responses and the unsent requests of a workload program.
    pub(super) fn add_requests(&mut self, history: &[Invocation]) {
        add_counts(&mut self.steps, count_successes(history));
        add_counts(&mut self.unsent, count_unsent(history));
    }

    /// Adds what a seed or a shard has shown, and updates the gaps.
    fn combine(&mut self, shown: Tally) {
        self.tally.merge(shown);
        self.tally.gaps.extend(self.unknown.gaps());
    }

    /// Adds a saved plan that has failed, as a failed seed.
    pub(crate) fn add_saved_failure(
        &mut self,
        file: &str,
        tried: &Tried,
        signature: &str,
        references: References,
    ) {
        self.add_seed(tried, Tally::default());
        self.failures.add(signature, tried.seed);
        self.failures.set_references(signature, references);
        self.saved_failures.insert((file.to_owned(), signature.to_owned(), tried.seed));
    }

    /// Adds the summary of another shard. The sums saturate, because its numbers come from a file.
    pub(crate) fn add_shard(&mut self, mut shard: Self) {
        for (_, failure, seed) in shard.saved_failures.intersection(&self.saved_failures) {
            shard.seeds = shard.seeds.saturating_sub(1);
            shard.effects.seeds = shard.effects.seeds.saturating_sub(1);
            shard.failures.remove(failure, *seed);
        }
        self.saved_failures.append(&mut shard.saved_failures);

        self.seeds = self.seeds.saturating_add(shard.seeds);
        self.failures.add_shard(shard.failures);
        self.unknown.add_shard(shard.unknown);
        self.messages = self.messages.saturating_add(shard.messages);
        self.without_clients = self.without_clients.saturating_add(shard.without_clients);
        self.effects.add(shard.effects);
        add_counts(&mut self.steps, shard.steps);
        add_counts(&mut self.unsent, shard.unsent);
        if shard.has_unchecked_refusals {
            self.tally
                .gaps
                .add(Gap::new(GapKind::Undecided, "the check of refusals reached its limit in some seeds"));
        }
        self.combine(shard.tally);
        self.add_outside_peers(shard.outside_peers);
        self.crossing = self.crossing.take().or(shard.crossing);
        for (text, sometimes) in shard.sometimes {
            self.add_sometimes(text, sometimes);
        }
    }

    /// Returns the effects that most seeds have not shown, each with the number of these seeds.
    pub(crate) fn unobserved(&self) -> impl Iterator<Item = (&String, &usize)> {
        self.tally.unobserved.iter().filter(|&(_, &seeds)| seeds > self.seeds / 2)
    }

    pub(super) fn add_outside_peers(&mut self, peers: impl IntoIterator<Item = String>) {
        self.outside_peers.extend(peers);
        while self.outside_peers.len() > OUTSIDE_PEERS_MAX + 1 {
            self.outside_peers.pop_last();
        }
    }

    /// The first outside peers, and `…` if there are more.
    pub(crate) fn outside_peers(&self) -> Vec<&str> {
        let more = (self.outside_peers.len() > OUTSIDE_PEERS_MAX).then_some("…");
        self.outside_peers.iter().take(OUTSIDE_PEERS_MAX).map(String::as_str).chain(more).collect()
    }

    fn add_sometimes(&mut self, text: String, added: Sometimes) {
        let sum = self.sometimes.entry(text).or_default();
        sum.checked = sum.checked.saturating_add(added.checked);
        sum.occurred = sum.occurred.saturating_add(added.occurred);
    }

    /// The outcome of a complete search.
    pub(crate) fn verdict(&self) -> Verdict {
        self.decide(self.verdict_of_seeds()).verdict()
    }

    /// Returns the outcome of this verdict with the gaps of the search.
    pub(crate) fn decide(&self, verdict: Verdict) -> Decision {
        Decision::of(verdict, self.tally.gaps.iter())
    }

    fn verdict_of_seeds(&self) -> Verdict {
        match self.failures.count() {
            0 if self.unknown.are_too_many(self.seeds) || self.unknown.ends_search() => Verdict::Unknown,
            0 => Verdict::Valid,
            _ if self.failures.has_confirmed() => Verdict::Invalid,
            _ => Verdict::Unknown,
        }
    }
}
