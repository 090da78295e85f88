//! Whether each node has handled each type of request that it got.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::excuses::{Excuses, Faults, is_during, recovery_time};
use super::gap::Gap;
use super::logged;
use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::text::format::list;
use crate::workbench::world::{EndedRequest, RequestEnd, RequestsByType, World, is_served};

/// Maximum nodes that a gap names.
const NODES_MAX: usize = 10;

/// What one test or several have shown about the types of requests at each node.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Handling {
    /// The types that each node of one test has handled, with these nodes. A request is handled if it succeeds or is refused.
    ///
    /// All nodes run one program, so the seed can decide which of them fails.
    handled: BTreeSet<(String, usize)>,
    /// The type, the node and the error code of each other request, unless a fault explains it. A timeout has no code.
    failed: BTreeSet<(String, usize, Option<i64>)>,
}

impl Handling {
    /// The result of no test.
    pub(crate) const NONE: Self = Self { handled: BTreeSet::new(), failed: BTreeSet::new() };

    pub(crate) fn of(world: &World) -> Self {
        let RequestsByType { handled, failed } = world.requests_by_type();
        let mut failed: Vec<_> =
            failed.iter().filter(|request| !handled.contains(&(request.node, request.kind))).collect();
        if !failed.is_empty() {
            let (excuses, elected) =
                (Excuses::new(Faults::OfTest(world), world.settings()), first_election(world));
            // A node can write an exception that it has handled, so one proves a gap, but never an invalid test.
            let exceptions = logged::exceptions(world);
            failed.retain(|request| {
                let (&&EndedRequest { node, interval, .. }, code) = (request, error_code(request));
                let lacks_leader = interval.invoked < elected && code != Some(ErrorCode::CRASH);
                excuses.is_mistake(node, interval, code)
                    || is_during(&exceptions, node, interval)
                    || !(lacks_leader || excuses.has_fault(node, interval, code))
            });
        }

        let entry = |request: &EndedRequest| {
            (request.kind.to_owned(), request.node, error_code(request).map(|code| code.0))
        };
        let is_handled_by_all =
            |kind| world.settings().node_numbers().all(|node| handled.contains(&(node, kind)));
        let by_all = handled.iter().filter(|&&(_, kind)| is_handled_by_all(kind));
        Self {
            handled: by_all.map(|&(node, kind)| (kind.to_owned(), node)).collect(),
            failed: failed.into_iter().map(entry).collect(),
        }
    }

    /// Adds another test of the same program.
    pub(crate) fn add(&mut self, other: Self) {
        self.handled.extend(other.handled);
        self.failed.extend(other.failed);
        self.failed.retain(|(kind, node, _)| !self.handled.contains(&(kind.clone(), *node)));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.handled.is_empty() && self.failed.is_empty()
    }

    /// Returns a gap for each type that a node has never handled.
    pub(crate) fn gaps(&self) -> Vec<Gap> {
        let mut by_kind = BTreeMap::<&str, (BTreeSet<usize>, BTreeSet<Option<i64>>)>::new();
        for (kind, node, code) in &self.failed {
            let (nodes, codes) = by_kind.entry(kind).or_default();
            nodes.insert(*node);
            codes.insert(*code);
        }
        by_kind.iter().map(|(kind, (nodes, codes))| Gap::Unhandled(describe(kind, nodes, codes))).collect()
    }
}

const fn error_code(request: &EndedRequest) -> Option<ErrorCode> {
    if let RequestEnd::Error(code) = request.end { Some(code) } else { None }
}

/// `add at n1 and n2; the requests timed out`.
fn describe(kind: &str, nodes: &BTreeSet<usize>, codes: &BTreeSet<Option<i64>>) -> String {
    let mut names: Vec<_> = nodes.iter().take(NODES_MAX).map(|node| format!("n{node}")).collect();
    if nodes.len() > NODES_MAX {
        names.push(format!("{} more", nodes.len() - NODES_MAX));
    }
    let results: Vec<_> = codes
        .iter()
        .map(|code| code.map_or("timed out".to_owned(), |code| format!("got error {code}")))
        .collect();
    format!("{kind} at {}; the requests {}", list(names), results.join(" or "))
}

/// Returns the time until which a request can time out because the nodes lack their first leader.
fn first_election(world: &World) -> Instant {
    let (settings, history) = (world.settings(), world.history());
    let Some(first) = history.first().filter(|_| world.workload().may_need_a_leader() && settings.nodes > 1)
    else {
        return Instant::START;
    };
    // A follower can serve the `assign` of `kafka` by itself.
    let served = history.iter().filter(|other| is_served(other) && other.operation.f != "assign");
    served
        .map(|other| other.interval.completed)
        .fold(first.interval.invoked + recovery_time(settings), Instant::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(kind: &str, nodes: impl IntoIterator<Item = usize>, code: Option<i64>) -> Handling {
        let failed = nodes.into_iter().map(|node| (kind.to_owned(), node, code)).collect();
        Handling { failed, ..Handling::default() }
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
    fn a_gap_names_a_limited_number_of_nodes() {
        assert!(sentences(&failed("add", 0..NODES_MAX, None))[0].contains("n8 and n9;"));
        assert!(sentences(&failed("add", 0..=NODES_MAX, None))[0].contains("n8, n9 and 1 more;"));
    }
}
