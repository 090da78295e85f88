//! Adds up the tests of one program: those of a command, a task, a grade, a search or its shards.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Results;
use super::counts::add_counts;
use super::decision::Decision;
use super::gap::{Gap, Gaps};
use super::gap_kind::GapKind;
use super::handling::Handling;
use super::observed::Observations;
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
    #[serde(default)]
    pub(crate) handling: Handling,
}

impl Tally {
    /// Returns the faults and the effects of a test.
    pub(crate) fn shown_by(world: &World, results: &Results, plan: &Plan) -> Self {
        let mut tally = Self { handling: results.handling.clone(), ..Self::default() };
        let Observations { observed, missing, .. } = Observations::of(world.history(), world.workload());
        add_counts(&mut tally.faults, world.faults().iter().map(|window| (window.fault.name(), 1)));
        tally.unobserved.extend(missing.into_iter().map(|effect| (effect, 1)));
        // A reduced plan has only what its failure needs.
        tally.observed = (!plan.may_be_reduced()).then(|| observed.into_iter().collect());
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
    pub(crate) fn merge(&mut self, other: Self) {
        let outdated = [self.handling.gaps(), other.handling.gaps()].concat();
        self.handling.merge(&other.handling);
        self.worst = self.worst.max(other.worst);
        self.gaps.extend(other.gaps);
        self.gaps.retain(|gap| !outdated.contains(gap));
        add_counts(&mut self.faults, other.faults);
        add_counts(&mut self.unobserved, other.unobserved);
        if let Some(observed) = other.observed {
            self.observed.get_or_insert_default().extend(observed);
        }

        let injected = Fault::EVERY.iter().copied().filter(|&fault| self.has_injected(fault));
        let injected: Gaps = injected.map(Gap::of_missed_fault).collect();
        self.gaps.retain(|gap| !injected.contains(gap));
        if let Some(observed) = &self.observed {
            let missing = self.unobserved.keys().filter(|effect| !observed.contains(*effect));
            self.gaps.retain(|gap| gap.kind() != GapKind::Unobserved);
            self.gaps.extend(missing.map(|effect| Gap::new(GapKind::Unobserved, effect)));
        }
        self.gaps.extend(self.handling.gaps());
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
    fn three_failures_of_a_type_block_a_pass_until_a_test_handles_it() {
        let failed =
            json!({"faults": {}, "handling": {"failed": [["add", 1, null]], "evidence": {"add": {"n1": 1}}}});
        let handled = json!({"faults": {}, "handling": {"handled": [["add", 1]]}});
        let shards = [failed.clone(), failed.clone(), failed, handled];
        assert_eq!(
            gaps_after(&shards[..2], &[]),
            ["never observed: a handled add at n1; the requests timed out"]
        );
        assert_eq!(gaps_after(&shards[..3], &[]), ["never handled: add at n1; the requests timed out"]);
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
