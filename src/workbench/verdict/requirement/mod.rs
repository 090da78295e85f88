//! Checks the requirements of an exercise.
//!
//! A test has Maelstrom's verdicts, which some nodes get without solving the exercise. A requirement fails these nodes. It
//! tolerates stale responses, because the exercises allow them. So it needs many cases, and a short test meets it.

mod commits;
#[cfg(test)]
mod tests;
mod writes;

use super::Reason;
use super::spans::Spans;
use crate::time::Instant;
use crate::workbench::checker::requirement::{Requirement, Requirements};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::history::{Invocation, Names};
use crate::workbench::world::World;

/// Minimum requests that have to fail, or to miss a commit. Fewer can do so by chance.
const REQUESTS_MIN: usize = 10;

/// How a test fails a requirement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) sentence: String,
    /// The operations that show it, as indices into the history.
    pub(crate) operations: Vec<usize>,
}

/// Returns the first violation among all `cases`, or else among those of one node. Other nodes must not outvote that one.
///
/// `judge` also gets the node.
fn of_all_or_one_node<T: Copy>(
    cases: &[T],
    node_of: impl Fn(&T) -> usize,
    judge: impl Fn(&[T], Option<usize>) -> Option<Violation>,
) -> Option<Violation> {
    judge(cases, None).or_else(|| {
        let mut by_node = cases.to_vec();
        by_node.sort_by_key(&node_of);
        let mut groups = by_node.chunk_by(|one, other| node_of(one) == node_of(other));
        groups.find_map(|cases| judge(cases, Some(node_of(&cases[0]))))
    })
}

/// ` at n1`, or nothing for all nodes.
fn at_node(node: Option<usize>) -> String {
    node.map(|node| format!(" at n{node}")).unwrap_or_default()
}

/// A completed test.
#[derive(Clone, Copy)]
struct Observed<'a> {
    history: &'a [Invocation],
    names: &'a Names,
    /// When faults were active.
    faults: &'a Spans,
    /// Whether a search has drawn or reduced the test. It can have so few keys that a correct node misses most by chance.
    is_drawn: bool,
}

impl Observed<'_> {
    /// Returns the first requirement that the test fails, and why.
    fn unmet(self, requirements: Requirements) -> Option<(Requirement, Violation)> {
        requirements.iter().find_map(|requirement| Some((requirement, self.judge(requirement)?)))
    }

    fn violation(self, sentence: impl Into<String>, examples: &[&Invocation]) -> Violation {
        let index =
            |&example: &&Invocation| self.history.iter().position(|other| std::ptr::eq(other, example));
        Violation { sentence: sentence.into(), operations: examples.iter().filter_map(index).collect() }
    }

    fn judge(self, requirement: Requirement) -> Option<Violation> {
        match requirement {
            Requirement::StoresWrites => writes::not_stored(self),
            Requirement::ReplicatesWrites => writes::not_replicated(self),
            Requirement::StoresCommits => commits::not_stored(self),
        }
    }
}

/// Returns the first requirement of its settings that a test fails, and why.
///
/// `is_isolated` is whether the nodes sent each other no message. Then no fault has hindered one.
pub(super) fn unmet(world: &World, names: &Names, is_isolated: bool) -> Option<Reason> {
    let faults = spans(if is_isolated { &[] } else { world.faults() });
    let test = Observed { history: world.history(), names, faults: &faults, is_drawn: true };
    test.unmet(world.settings().search.requirements).map(|(requirement, why)| Reason::Unmet(requirement, why))
}

/// Returns why the test of a task fails a requirement. Such a test has enough keys and requests for stricter rules.
pub(crate) fn unmet_in_task(world: &World, names: &Names, requirements: Requirements) -> Option<String> {
    let faults = spans(world.faults());
    let test = Observed { history: world.history(), names, faults: &faults, is_drawn: false };
    test.unmet(requirements).map(|(_, violation)| violation.sentence)
}

fn spans(faults: &[Window]) -> Spans {
    faults.iter().map(|window| (window.from, window.to.unwrap_or(Instant::END))).collect()
}
