//! Checks that registers are linearizable: the operations on each key have an order in which each operation takes effect at one
//! moment between its request and its response.
//!
//! A key has no value at first. A failed operation did not take effect. As in Maelstrom, its error does not show the value. An
//! indeterminate operation can take effect at any time after its request, or never.

mod operation;
mod search;

use std::collections::BTreeMap;

use self::operation::held;
pub use self::operation::{Action, RegisterOperation};
use self::search::{DeadEnd, Search, SearchEnd};
use super::{Completion, Findings, Verdict, unchecked};

/// The result of a linearizability check.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LinearizableResults {
    /// Invalid if a key is not linearizable. Unknown if a search reached its limit, or if no operation succeeded.
    pub verdict: Verdict,
    /// Number of keys.
    pub keys: usize,
    /// Number of operations that succeeded.
    pub explained: usize,
    /// The keys that are not linearizable, in order.
    pub anomalies: Findings<Anomaly>,
    /// The keys whose search reached its limit, in order.
    pub undecided: Findings<i64>,
}

/// The first operation that does not fit into any order of the earlier operations on its key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Anomaly {
    /// The operation.
    pub operation: RegisterOperation,
    /// One of the longest orders that was found. It has all operations that completed before this operation.
    pub order: Vec<RegisterOperation>,
    /// All values that the register could hold when the operation took effect.
    pub values: Vec<Option<i64>>,
    /// The write of the value that the operation saw.
    pub origin: Origin,
}

/// The write of a value that an operation saw.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Origin {
    /// An earlier operation wrote the value, or the operation saw no value.
    Written,
    /// No operation wrote the value.
    Nobody,
    /// All writes of the value failed. This is the first write.
    Failed(RegisterOperation),
    /// The value was written after the operation completed. This is the first write.
    Later(RegisterOperation),
}

impl Origin {
    fn of(seen: &RegisterOperation, operations: &[&RegisterOperation]) -> Self {
        let Some(value) = seen.needs() else { return Self::Written };
        let writes = operations.iter().filter(|of| of.writes() == Some(value) && **of != seen);
        let mut writes: Vec<&RegisterOperation> = writes.copied().collect();
        writes.sort_by_cached_key(|of| of.interval.invoked);
        match (writes.first(), writes.iter().find(|of| of.completion != Completion::Fail)) {
            (None, _) => Self::Nobody,
            (Some(first), None) => Self::Failed(**first),
            (_, Some(first)) if first.interval.invoked > seen.completed() => Self::Later(**first),
            _ => Self::Written,
        }
    }
}

/// Checks the operations on each key.
///
/// `steps` limits the search for each key. A step tries one operation, or compares one stored configuration. 100 million steps
/// take a few seconds and at most a few hundred megabytes.
pub fn check(operations: &[RegisterOperation], steps: u64) -> LinearizableResults {
    let mut keys = BTreeMap::<i64, Vec<&RegisterOperation>>::new();
    for operation in operations {
        keys.entry(operation.key).or_default().push(operation);
    }
    let (mut anomalies, mut undecided) = (Vec::new(), Vec::new());
    for (&key, operations) in &keys {
        match Search::new(operations, steps).run() {
            SearchEnd::Explained => {}
            SearchEnd::Stuck(operation, DeadEnd { order, values, .. }) => anomalies.push(Anomaly {
                operation,
                order,
                values: values.into_iter().collect(),
                origin: Origin::of(&operation, operations),
            }),
            SearchEnd::TookTooLong => undecided.push(key),
        }
    }
    let explained = operations.iter().filter(|operation| operation.completion == Completion::Ok).count();
    LinearizableResults {
        verdict: Verdict::of(!anomalies.is_empty(), !undecided.is_empty() || explained == 0),
        keys: keys.len(),
        explained,
        anomalies: anomalies.into_iter().collect(),
        undecided: undecided.into_iter().collect(),
    }
}

impl LinearizableResults {
    /// Explains why the verdict is not valid.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = unchecked(self.explained == 0, "no operation succeeded");
        self.anomalies.explain(&mut sentences, Anomaly::explain);
        self.undecided.explain(&mut sentences, |key| {
            format!("the search for an order of the operations on key {key} reached its limit")
        });
        sentences
    }
}

impl Anomaly {
    /// Returns the last write that replaced the value that the operation saw, and completed before the operation was invoked.
    /// If no write completed before, returns the last write that replaced the value.
    pub fn missed_write(&self) -> Option<&RegisterOperation> {
        let saw = self.operation.needs();
        let writes = self.order.iter().rev().filter(|of| of.writes().is_some());
        let mut later = writes.take_while(|of| of.writes() != saw).peekable();
        let newest = later.peek().copied();
        let is_before = |of: &&RegisterOperation| {
            of.completion == Completion::Ok && of.completed() < self.operation.interval.invoked
        };
        later.find(is_before).or(newest)
    }

    fn explain(&self) -> String {
        const VALUES: usize = 8;
        const OPERATIONS: usize = 5;

        let (operation, key) = (self.operation, self.operation.key);
        let mut values: Vec<_> = self.values.iter().take(VALUES).map(|&value| held(value)).collect();
        if self.values.len() > VALUES {
            values.push("…".to_owned());
        }
        let values = values.join(" or ");
        let mut parts =
            vec![format!("not linearizable: {operation} on key {key}, which could only hold {values}")];
        let last = self.order.iter().skip(self.order.len().saturating_sub(OPERATIONS));
        let last: Vec<_> = last.map(ToString::to_string).collect();
        if !last.is_empty() {
            parts.push(format!("a possible order of the earlier operations ends with: {}", last.join(", ")));
        }
        parts.extend(match &self.origin {
            Origin::Written => None,
            Origin::Nobody => Some("no operation wrote this value".to_owned()),
            Origin::Failed(writer) => Some(format!("the write of this value failed: {writer}")),
            Origin::Later(writer) => Some(format!("this value was written later: {writer}")),
        });
        let is_empty = operation.action == Action::Read(None);
        parts.join("; ") + if is_empty { ". Maelstrom ignores reads without a value" } else { "" }
    }
}

#[cfg(test)]
mod tests;
