//! The place in a test that a reader needs first.

use super::Results;
use crate::time::Instant;
use crate::workbench::checker::{UNKNOWN_NODE, Verdict};
use crate::workbench::world::World;

/// The first error of a test that is not valid.
pub(crate) struct FirstError {
    /// The wrong operation, as an index into the history. A crash, a protocol error or an exception has none.
    pub operation: Option<usize>,
    /// The node that failed, or that got the wrong operation.
    pub node: Option<usize>,
    pub at: Instant,
}

impl FirstError {
    pub(crate) fn of(world: &World, results: &Results) -> Option<Self> {
        if results.verdict == Verdict::Valid {
            return None;
        }
        if let (Some(_), Some(endless)) = (&results.failure, results.endless) {
            return Self::of_operation(world, endless);
        }
        if let Some(failure) = results.failure.as_ref().or(results.breaches.first()) {
            return Some(Self { operation: None, node: Some(failure.node), at: failure.at });
        }

        let wrong = results.offending(world.history());
        let explained = results.why.first().map_or(&[][..], |why| &why.operations);
        let found =
            wrong.iter().find(|index| explained.contains(index)).or(wrong.first()).or(explained.last());
        let Some(&index) = found else {
            let cause = results.logged.cause.as_ref()?;
            return Some(Self { operation: None, node: Some(cause.node), at: cause.at });
        };
        Self::of_operation(world, index)
    }

    /// Moves to the operation that completes an anomaly of several operations. The earlier ones can be right.
    pub(crate) fn at_end_of_anomaly(self, world: &World, results: &Results) -> Self {
        let history = world.history();
        let witnesses = results.finding.first_witnesses(history);
        if !self.operation.is_some_and(|index| witnesses.contains(&index)) {
            return self;
        }

        let successful = witnesses
            .into_iter()
            .filter(|&index| history.get(index).is_some_and(|witness| witness.answer().is_some()));
        // Of several that end at one instant, the checker's own choice stays.
        let last = successful
            .max_by_key(|&index| (history[index].interval.completed, Some(index) == self.operation));
        last.and_then(|index| Self::of_operation(world, index)).unwrap_or(self)
    }

    fn of_operation(world: &World, index: usize) -> Option<Self> {
        let invocation = world.history().get(index)?;
        let node = Some(invocation.node).filter(|node| *node != UNKNOWN_NODE);
        Some(Self { operation: Some(index), node, at: invocation.interval.invoked })
    }
}
