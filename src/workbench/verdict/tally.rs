//! Adds up the tests of one program: those of a command, a task, a grade, a search or its shards.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::decision::Decision;
use super::failures::FAILURES_MIN;
use super::gap::{Gap, Gaps};
use super::gap_kind::GapKind;
use super::observed::{Observations, handled_effect, handled_effects};
use super::{Results, Unhandled};
use crate::workbench::checker::Verdict;
use crate::workbench::environment::fault::Fault;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// What one test or several have shown. The serialized fields are those of `explore --summary`, where older files lack some.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Tally {
    /// The worst verdict of a run. A search has none here, because it allows some unknown seeds.
    #[serde(skip)]
    pub(crate) worst: Option<Verdict>,
    #[serde(flatten)]
    pub(crate) gaps: Gaps,
    /// The number of injected faults of each kind.
    pub(crate) faults: BTreeMap<String, usize>,
    /// For each effect, the number of tests that have not shown it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) unobserved: BTreeMap<String, usize>,
    /// The effects that a test has shown. `None` if a missing effect is no gap: for a reduced plan, and in older summaries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) observed: Option<BTreeSet<String>>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) unhandled: Unhandled,
    /// Only the summaries of earlier versions have this in place of effects.
    #[serde(default, skip_serializing)]
    pub(crate) handling: Handling,
}

/// The types of requests that were handled, and that have failed, each with its node. A failure also has its code.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct Handling {
    handled: Vec<(String, usize)>,
    failed: Vec<(String, usize, Option<i64>)>,
}

impl Tally {
    /// Returns the faults and the effects of a test.
    pub(crate) fn shown_by(world: &World, results: &Results, plan: &Plan) -> Self {
        let mut tally = Self { unhandled: results.unhandled.clone(), ..Self::default() };
        let Observations { observed, missing, .. } = Observations::of(world.history(), world.workload());
        add_counts(&mut tally.faults, world.faults().iter().map(|window| (window.fault.name(), 1)));
        tally
            .unobserved
            .extend(missing.iter().chain(results.unhandled.keys()).map(|effect| (effect.clone(), 1)));
        // A reduced plan has only what its failure needs.
        tally.observed =
            (!plan.may_be_reduced()).then(|| observed.into_iter().chain(handled_effects(world)).collect());
        tally
    }

    /// Adds a run. It makes up for no other one.
    pub(crate) fn add(&mut self, verdict: Verdict, gaps: impl IntoIterator<Item = Gap>) {
        self.worst = self.worst.max(Some(verdict));
        self.gaps.extend(gaps);
    }

    /// Adds a further seed of one task. A lack stays a gap only if each seed has it.
    pub(crate) fn add_seed(&mut self, verdict: Verdict, gaps: &Gaps, seed: u64) {
        let is_first = self.worst.is_none();
        self.gaps.retain(|gap| gap.needs_one_test() || gaps.contains(gap));
        let added = gaps.iter().filter(|gap| is_first || gap.needs_one_test());
        self.add(verdict, added.map(|gap| gap.in_seed(seed, None)));
    }

    /// Adds further tests, and replaces the gaps that they can disprove.
    pub(crate) fn merge(&mut self, mut other: Self) {
        self.defer_unhandled();
        other.defer_unhandled();
        for (effect, (count, text)) in other.unhandled {
            let (sum, _) = self.unhandled.entry(effect).or_insert((0, text));
            *sum = sum.saturating_add(count);
        }
        self.worst = self.worst.max(other.worst);
        self.gaps.extend(other.gaps);
        add_counts(&mut self.faults, other.faults);
        add_counts(&mut self.unobserved, other.unobserved);
        let Handling { handled, failed } = other.handling;
        add_counts(&mut self.unobserved, failed.iter().map(|(kind, ..)| (handled_effect(kind), 1)));
        if let Some(observed) = other.observed {
            let handled = handled.iter().map(|(kind, _)| handled_effect(kind));
            self.observed.get_or_insert_default().extend(observed.into_iter().chain(handled));
        }

        let injected = Fault::EVERY.iter().copied().filter(|&fault| self.has_injected(fault));
        let injected: Gaps = injected.map(Gap::of_missed_fault).collect();
        self.gaps.retain(|gap| !injected.contains(gap));
        if let Some(observed) = &self.observed {
            let missing = self.unobserved.keys().filter(|effect| !observed.contains(*effect));
            self.gaps.retain(|gap| gap.kind() != GapKind::Unobserved);
            self.gaps.extend(missing.map(|effect| match self.unhandled.get(effect) {
                Some((FAILURES_MIN.., text)) => Gap::new(GapKind::Unhandled, text),
                _ => Gap::new(GapKind::Unobserved, effect),
            }));
        }
    }

    /// Removes the gaps of [`unhandled`](Self::unhandled) types until the next [`merge`](Self::merge).
    pub(crate) fn defer_unhandled(&mut self) {
        self.gaps.retain(|gap| {
            self.unhandled.values().all(|(_, text)| *gap != Gap::new(GapKind::Unhandled, text))
        });
    }

    /// Returns the outcome. Without a run, it is unknown.
    pub(crate) fn decide(&self) -> Decision {
        Decision::of(self.worst.unwrap_or(Verdict::Unknown), self.gaps.iter())
    }

    /// Whether a test had this kind of fault. A power loss is also a kill.
    pub(crate) fn has_injected(&self, kind: Fault) -> bool {
        let counts = |fault: &&Fault| **fault == kind || (kind == Fault::Kill && fault.kills());
        Fault::EVERY.iter().filter(counts).any(|fault| self.faults.contains_key(fault.name()))
    }
}

/// The sums saturate, because the numbers can come from a file.
pub(crate) fn add_counts(
    counts: &mut BTreeMap<String, usize>,
    added: impl IntoIterator<Item = (impl Into<String>, usize)>,
) {
    for (key, count) in added {
        let sum = counts.entry(key.into()).or_default();
        *sum = sum.saturating_add(count);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn gaps_after(tests: &[serde_json::Value], first: &[Gap]) -> Vec<String> {
        let mut tally = Tally { gaps: first.iter().cloned().collect(), ..Tally::default() };
        for test in tests {
            tally.merge(serde_json::from_value(test.clone()).unwrap());
        }
        tally.gaps.sentences()
    }

    #[test]
    fn only_a_test_that_shows_an_effect_disproves_its_gap() {
        let misses = json!({"faults": {}, "unobserved": {"a write": 1}, "observed": []});
        let cannot_show = json!({"faults": {}, "observed": []});
        let shows = json!({"faults": {}, "observed": ["a write"]});
        assert_eq!(gaps_after(&[misses.clone(), cannot_show], &[]), ["never observed: a write"]);
        assert!(gaps_after(&[shows, misses], &[]).is_empty());
    }

    #[test]
    fn the_types_of_an_earlier_summary_become_effects() {
        let shard = |handled, failed| json!({"faults": {}, "observed": [], "handling": {"handled": handled, "failed": failed}});
        let shards = [shard(json!([]), json!([["add", 1, null]])), shard(json!([["add", 1]]), json!([]))];
        assert_eq!(gaps_after(&shards[..1], &[]), ["never observed: a handled add at each node"]);
        assert!(gaps_after(&shards, &[]).is_empty());
    }

    #[test]
    fn a_named_fault_is_a_gap_until_a_test_has_it() {
        let named = [Gap::of_missed_fault(Fault::Kill)];
        let test = |fault: &str| json!({"faults": {fault: 1}});
        let stored = json!({"gaps": gaps_after(&[test("partition")], &named)});
        assert!(serde_json::from_value::<Gaps>(stored).unwrap().into_iter().eq(named.clone()));
        assert!(gaps_after(&[test("partition"), test("power-loss")], &named).is_empty());
    }
}
