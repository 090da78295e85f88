//! Counts the failed requests of the types that a node has never handled, over one test or several.
//!
//! A correct node can need longer to start than a short test lasts, so a test that has a type handled disproves the count.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::counts::add_counts;
use super::excuses::{Cause, Failed};
use super::failures::{FAILURES_MIN, NODES_MAX, Rules, describe_ends};
use super::gap::Gap;
use super::gap_kind::GapKind;
use crate::workbench::text::format::list_at_most;
use crate::workbench::world::{EndedRequest, World, is_served};

/// See the [module](self). Summaries store these fields.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Handling {
    /// The types that each node of one test has handled. All nodes run one program, so the seed can decide which fails.
    handled: BTreeSet<(String, usize)>,
    /// The type, the node and the error code of each other request, unless a fault or an election explains it.
    failed: BTreeSet<(String, usize, Option<i64>)>,
    /// For each type and the name of a node, the number of these requests that have no excuse.
    evidence: BTreeMap<String, BTreeMap<String, usize>>,
    /// Only version 0.2.0 fills this: for each type, a test whose hung requests no other test disproves.
    hung: BTreeMap<String, String>,
}

impl Handling {
    pub(super) fn of(world: &World, rules: Rules<'_>) -> Self {
        let (by_type, nodes) = (world.requests_by_type(), world.settings().node_numbers());
        let mut handling = Self::default();
        for kind in by_type.handled_at(world.settings().first_node) {
            if nodes.clone().all(|node| by_type.has_handled(node, kind)) {
                handling.handled.extend(nodes.clone().map(|node| (kind.to_owned(), node)));
            }
        }

        let served =
            world.history().iter().filter(|one| is_served(one)).map(|one| (one.node, one.interval.invoked));
        let last_served = LazyCell::new(|| served.collect::<BTreeMap<_, _>>());
        for row @ Failed { request, cause, .. } in rules.table {
            let EndedRequest { node, kind, interval, .. } = *request;
            if matches!(cause, Cause::Fault | Cause::Election) || by_type.has_handled(node, kind) {
                continue;
            }
            // A follower can ignore each request, but then it serves no later one.
            let serves_later = || last_served.get(&node) >= Some(&interval.invoked);
            let counts = rules.is_open(row) && (*cause != Cause::LeaderChange || serves_later());
            handling.failed.insert((kind.to_owned(), node, request.error_code().map(|code| code.0)));
            let evidence = handling.evidence.entry(kind.to_owned()).or_default();
            add_counts(evidence, [(format!("n{node}"), counts.into())]);
        }
        handling
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.handled.extend(other.handled.iter().cloned());
        self.failed.extend(other.failed.iter().cloned());
        self.hung.extend(other.hung.clone());
        self.failed.retain(|(kind, node, _)| !self.handled.contains(&(kind.clone(), *node)));
        for (kind, counts) in &other.evidence {
            add_counts(self.evidence.entry(kind.clone()).or_default(), counts.clone());
        }
    }

    /// Returns a gap for each type that has failed. It blocks a pass if there is enough evidence.
    pub(crate) fn gaps(&self) -> Vec<Gap> {
        let kinds: BTreeSet<_> = self.failed.iter().map(|(kind, ..)| kind).collect();
        let hung = self.hung.values().map(|text| Gap::new(GapKind::Stopped, text));
        kinds.into_iter().map(|kind| self.gap(kind)).chain(hung).collect()
    }

    fn gap(&self, kind: &str) -> Gap {
        let failed = self.failed.iter().filter(|(other, ..)| other == kind);
        let (nodes, codes): (BTreeSet<_>, Vec<_>) = failed.map(|&(_, node, code)| (node, code)).unzip();
        let names = nodes.iter().map(|node| format!("n{node}"));
        let counts = names.clone().filter_map(|name| self.evidence.get(kind)?.get(&name));
        let text =
            format!("{kind} at {}; the requests {}", list_at_most(names, NODES_MAX), describe_ends(codes));
        match counts.copied().fold(0, usize::saturating_add) {
            FAILURES_MIN.. => Gap::new(GapKind::Unhandled, text),
            _ => Gap::new(GapKind::Unobserved, format!("a handled {text}")),
        }
    }
}
