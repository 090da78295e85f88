//! Whether each node has handled each type of request that it got.
//!
//! A type that a node has not handled is the gap `never handled` if its failed requests are evidence of a fault. Otherwise,
//! the test has only not observed it.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::calls::CallIndex;
use super::exceptions;
use super::excuses::{Excuses, Faults, can_have_followers, first_election, is_during};
use super::gap::Gap;
use super::gap_kind::GapKind;
use super::hung::{Hung, NODES_MAX, is_contending, may_be_of_machine};
use crate::wire::error::ErrorCode;
use crate::workbench::text::format::list_at_most;
use crate::workbench::world::{EndedRequest, RequestEnd, World, is_served};

/// Minimum failed requests of a type that are evidence of a fault. Fewer can fail by chance.
const FAILURES_MIN: u32 = 3;

/// Numbers of requests by their type and the name of their node. A summary cannot have numbers as keys.
type Evidence = BTreeMap<String, BTreeMap<String, u32>>;

/// What one test or several have shown about the types of requests at each node.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Handling {
    /// The types that each node of one test has handled, with these nodes. A request is handled if it succeeds or is refused.
    ///
    /// All nodes run one program, so the seed can decide which of them fails.
    handled: BTreeSet<(String, usize)>,
    /// The type, the node and the error code of each other request, unless a fault explains it. A timeout has no code.
    failed: BTreeSet<(String, usize, Option<i64>)>,
    /// For each type and node, the number of these requests that a correct node would have handled.
    ///
    /// In the summary of an earlier version, it is missing, and each failure is evidence.
    evidence: Option<Evidence>,
    /// For each type, the description of a test in which all its requests hung at a node. Another test cannot disprove that.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    hung: BTreeMap<String, String>,
}

impl Handling {
    /// The result of no test.
    pub(crate) const NONE: Self =
        Self { handled: BTreeSet::new(), failed: BTreeSet::new(), evidence: None, hung: BTreeMap::new() };

    pub(crate) fn of(world: &World) -> Self {
        let by_type = world.requests_by_type();
        let mut failed: Vec<_> = by_type
            .failed
            .iter()
            .filter(|request| !by_type.has_handled(request.node, request.kind))
            .collect();
        let mut evidence = BTreeMap::new();
        if !failed.is_empty() {
            let (excuses, elected) =
                (Excuses::new(Faults::OfTest(world), world.settings()), first_election(world));
            // A node can write an exception that it has handled, so one proves a gap, but never an invalid test.
            let exceptions = exceptions::times(world);
            let has_exception =
                |request: &EndedRequest| is_during(&exceptions, request.node, request.interval);
            failed.retain(|request| has_exception(request) || !excuses.covers(request, elected));
            evidence = count_evidence(world, &failed, |request| {
                has_exception(request)
                    || excuses.is_mistake(request.node, request.interval, request.error_code())
            });
        }

        // Only the journal shows that a node contends for a key.
        let hung = if failed.is_empty() || world.journal().entries().is_empty() {
            Hung::default()
        } else {
            Hung::of(world)
        };
        let describe_hung = |wanted: &'static str| {
            let description =
                hung.describe(|kind, node| kind == wanted && !by_type.has_handled(node, kind))?;
            Some((wanted.to_owned(), format!("in seed {}, {description}", world.settings().seed)))
        };
        let kinds: BTreeSet<_> = failed.iter().map(|request| request.kind).collect();

        let entry = |request: &EndedRequest| {
            (request.kind.to_owned(), request.node, request.error_code().map(|code| code.0))
        };
        let is_handled_by_all =
            |kind| world.settings().node_numbers().all(|node| by_type.has_handled(node, kind));
        let by_all = by_type.handled().filter(|&(_, kind)| is_handled_by_all(kind));
        Self {
            handled: by_all.map(|(node, kind)| (kind.to_owned(), node)).collect(),
            failed: failed.into_iter().map(entry).collect(),
            evidence: Some(evidence),
            hung: kinds.into_iter().filter_map(describe_hung).collect(),
        }
    }

    /// Adds another test of the same program.
    pub(crate) fn add(&mut self, other: Self) {
        let mut of_failures = Evidence::new();
        for (kind, node, _) in &other.failed {
            of_failures.entry(kind.clone()).or_default().insert(format!("n{node}"), FAILURES_MIN);
        }
        self.handled.extend(other.handled);
        self.failed.extend(other.failed);
        let evidence = self.evidence.get_or_insert_default();
        for (kind, counts) in other.evidence.unwrap_or(of_failures) {
            let sums = evidence.entry(kind).or_default();
            for (node, count) in counts {
                let sum = sums.entry(node).or_default();
                *sum = sum.saturating_add(count);
            }
        }
        for (kind, description) in other.hung {
            self.hung.entry(kind).or_insert(description);
        }
        self.failed.retain(|(kind, node, _)| !self.handled.contains(&(kind.clone(), *node)));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.handled.is_empty() && self.failed.is_empty()
    }

    /// Returns a gap for each type that a node has never handled, or that hung in one test.
    pub(crate) fn gaps(&self) -> Vec<Gap> {
        let mut by_kind = BTreeMap::<&str, (BTreeSet<usize>, BTreeSet<Option<i64>>)>::new();
        for (kind, node, code) in &self.failed {
            let (nodes, codes) = by_kind.entry(kind).or_default();
            nodes.insert(*node);
            codes.insert(*code);
        }
        let mut gaps = Vec::new();
        let mut hung = self.hung.clone();
        for (kind, (nodes, codes)) in by_kind {
            let description = describe(kind, &nodes, &codes);
            let counts =
                nodes.iter().filter_map(|node| self.evidence.as_ref()?.get(kind)?.get(&format!("n{node}")));
            if counts.copied().fold(0, u32::saturating_add) >= FAILURES_MIN {
                hung.remove(kind);
                gaps.push(Gap::new(GapKind::Unhandled, description));
            } else {
                gaps.push(Gap::new(GapKind::Unobserved, format!("a handled {description}")));
            }
        }
        gaps.extend(hung.into_values().map(|description| Gap::new(GapKind::Stopped, description)));
        gaps
    }
}

/// Counts the failed requests that a correct node would have handled. A mistake, such as error 10, is enough by itself.
fn count_evidence(
    world: &World,
    failed: &[&EndedRequest],
    is_mistake: impl Fn(&EndedRequest) -> bool,
) -> Evidence {
    let by_type = world.requests_by_type();
    // A follower can refuse with the error that its library has for any failure. It serves nothing from then on.
    let served = world.history().iter().filter(|one| is_served(one) && !one.is_local);
    let last_served: BTreeMap<_, _> = served.map(|one| (one.node, one.interval.invoked)).collect();
    let is_follower = |request: &EndedRequest| {
        can_have_followers(world)
            && !(request.error_code() == Some(ErrorCode::CRASH)
                && world.workload().properties().needs_each_node)
            && last_served.get(&request.node).is_none_or(|&at| at < request.interval.invoked)
    };
    let index = LazyCell::new(|| CallIndex::of(world));
    let mut contends = BTreeMap::new();
    let mut is_slow = |request: &EndedRequest| {
        let key = (request.kind, request.node);
        by_type.has_later_response(request)
            || *contends.entry(key).or_insert_with(|| is_contending(world, &index, request))
    };

    let mut evidence = Evidence::new();
    for request in failed {
        let count = if is_mistake(request) {
            FAILURES_MIN
        } else if is_follower(request)
            || may_be_of_machine(world, request.interval)
            || (request.end == RequestEnd::Timeout && is_slow(request))
        {
            continue;
        } else {
            1
        };
        *evidence
            .entry(request.kind.to_owned())
            .or_default()
            .entry(format!("n{}", request.node))
            .or_default() += count;
    }
    evidence
}

/// `add at n1 and n2; the requests timed out`.
fn describe(kind: &str, nodes: &BTreeSet<usize>, codes: &BTreeSet<Option<i64>>) -> String {
    let names = list_at_most(nodes.iter().map(|node| format!("n{node}")), NODES_MAX);
    let results: Vec<_> = codes
        .iter()
        .map(|code| code.map_or("timed out".to_owned(), |code| format!("got error {code}")))
        .collect();
    format!("{kind} at {names}; the requests {}", results.join(" or "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(kind: &str, nodes: impl IntoIterator<Item = usize>, code: Option<i64>) -> Handling {
        let failed: BTreeSet<_> = nodes.into_iter().map(|node| (kind.to_owned(), node, code)).collect();
        let counts = failed.iter().map(|(_, node, _)| (format!("n{node}"), FAILURES_MIN)).collect();
        Handling { failed, evidence: Some([(kind.to_owned(), counts)].into()), ..Handling::default() }
    }

    fn sentences(handling: &Handling) -> Vec<String> {
        handling.gaps().iter().map(Gap::to_string).collect()
    }

    #[test]
    fn another_test_disproves_a_gap_only_for_its_node_and_type() {
        let handled = || Handling { handled: [("add".to_owned(), 1)].into(), ..Handling::default() };
        let tests =
            [failed("add", [1, 2], None), failed("add", [3], Some(13)), failed("read", [1], Some(10))];
        for position in 0..=tests.len() {
            let mut all = tests.to_vec();
            all.insert(position, handled());
            let mut sum = Handling::default();
            for test in all {
                sum.add(test);
            }
            assert_eq!(
                sentences(&sum),
                [
                    "never handled: add at n2 and n3; the requests timed out or got error 13",
                    "never handled: read at n1; the requests got error 10",
                ]
            );
        }
    }

    #[test]
    fn requests_that_hung_in_one_test_stay_a_gap_after_another_test_has_handled_them() {
        let hung = [("add".to_owned(), "in seed 1, add at n1".to_owned())].into();
        let mut sum = Handling { hung, ..failed("add", [1], None) };
        assert_eq!(sentences(&sum), ["never handled: add at n1; the requests timed out"]);
        sum.add(Handling { handled: [("add".to_owned(), 1)].into(), ..Handling::default() });
        assert_eq!(sentences(&sum), ["stopped handling: in seed 1, add at n1"]);
    }

    #[test]
    fn each_failure_in_an_earlier_summary_is_evidence() {
        let mut sum = Handling::default();
        sum.add(serde_json::from_str(r#"{"handled": [], "failed": [["cas", 1, 10]]}"#).unwrap());
        assert_eq!(sentences(&sum), ["never handled: cas at n1; the requests got error 10"]);
    }

    #[test]
    fn the_evidence_of_several_tests_adds_up() {
        let evidence = Some([("add".to_owned(), [("n1".to_owned(), 1)].into())].into());
        let test = Handling { evidence, ..failed("add", [1], None) };
        let mut sum = Handling::default();
        for _ in 1..FAILURES_MIN {
            sum.add(test.clone());
            assert_eq!(sentences(&sum), ["never observed: a handled add at n1; the requests timed out"]);
        }
        sum.add(test);
        assert_eq!(sentences(&sum), ["never handled: add at n1; the requests timed out"]);
    }

    #[test]
    fn a_gap_names_a_limited_number_of_nodes() {
        assert!(sentences(&failed("add", 0..NODES_MAX, None))[0].contains("n8 and n9;"));
        assert!(sentences(&failed("add", 0..=NODES_MAX, None))[0].contains("n8, n9 and 1 more;"));
    }
}
