//! Checks the requirements of an exercise.
//!
//! A test has Maelstrom's verdicts, which some nodes get without solving the exercise. A requirement fails these nodes. It
//! tolerates stale responses, because the exercises allow them. So it needs many cases, and a short test meets it.

mod commits;
#[cfg(test)]
mod tests;
mod writes;

use std::collections::BTreeMap;

use super::Results;
use super::spans::Spans;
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

/// Returns all `cases`, and then those of each node, because other nodes must not outvote it.
fn all_and_by_node<T: Copy>(cases: Vec<T>, node_of: impl Fn(&T) -> usize) -> Vec<(Option<usize>, Vec<T>)> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for case in &cases {
        groups.entry(Some(node_of(case))).or_default().push(*case);
    }
    [(None, cases)].into_iter().chain(groups).collect()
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
    fn violation(self, sentence: impl Into<String>, examples: &[&Invocation]) -> Violation {
        let index =
            |&example: &&Invocation| self.history.iter().position(|other| std::ptr::eq(other, example));
        Violation { sentence: sentence.into(), operations: examples.iter().filter_map(index).collect() }
    }

    /// Returns a violation if there are at least `min` attempts, and none has succeeded.
    fn all_failed(self, sentence: &str, min: usize, attempts: &[(&Invocation, bool)]) -> Option<Violation> {
        let (first, _) = attempts.iter().min_by_key(|(one, _)| (one.interval.invoked, one.process))?;
        let have_failed = attempts.len() >= min && !attempts.iter().any(|&(_, is_ok)| is_ok);
        have_failed.then(|| self.violation(sentence, &[first]))
    }

    fn judge(self, requirement: Requirement) -> Option<Violation> {
        match requirement {
            Requirement::StoresWrites => writes::not_stored(self),
            Requirement::ReplicatesWrites => writes::not_replicated(self),
            Requirement::StoresCommits => commits::not_stored(self),
        }
    }
}

impl Results {
    /// Returns the first requirement that the test fails, and why. See [`Observed::is_drawn`].
    pub(crate) fn unmet(
        &self,
        world: &World,
        requirements: Requirements,
        is_drawn: bool,
    ) -> Option<(Requirement, Violation)> {
        // Faults can cover all of a drawn test, so there they excuse only nodes that have sent a message.
        let faults =
            &world.faults().iter().filter(|_| !(is_drawn && self.is_isolated)).map(Window::span).collect();
        let test = Observed { history: world.history(), names: &self.names, faults, is_drawn };
        requirements.iter().find_map(|requirement| Some((requirement, test.judge(requirement)?)))
    }
}
