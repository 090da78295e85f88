//! What the nodes did for a wrong operation: its request, the messages for it, and its response.
//!
//! These lines are facts of the journal, and claim no cause.

mod fold;
mod steps;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use self::steps::{Messages, Step};
use crate::workbench::checker::Verdict;
use crate::workbench::checker::question::Question;
use crate::workbench::verdict::first_error::FirstError;
use crate::workbench::verdict::{Reason, Results};
use crate::workbench::world::World;

/// Maximum operations of one failure.
const OPERATIONS_MAX: usize = 3;

/// An entry of `calls` in `results.json`.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Calls {
    /// The index in the history.
    pub(crate) operation: usize,
    pub(crate) steps: Vec<Step>,
    /// Whether this is the operation that the verdict is about. It contradicts the others.
    #[serde(skip)]
    pub(crate) is_wrong: bool,
    /// Whether the request has caused any message apart from its response.
    #[serde(skip)]
    pub(crate) has_caused_messages: bool,
}

impl Calls {
    /// Returns the calls of the operations that a verdict is about, in the order of their starts.
    pub(crate) fn of_failure(world: &World, results: &Results) -> Vec<Self> {
        let operations = wrong_operations(world, results);
        let Some(&wrong) = operations.first() else { return Vec::new() };
        let index = results.call_index(world);
        let messages =
            Messages::new(world, index, results.finding.headline().and_then(|headline| headline.key));

        // The wrong operation is first, so it gets the messages that several operations share.
        let mut described = BTreeSet::new();
        let all = operations.into_iter().map(|operation| Self {
            operation,
            steps: messages.steps(operation, &mut described),
            is_wrong: operation == wrong,
            has_caused_messages: index.messages_of(operation).nth(1).is_some(),
        });
        let mut all: Vec<_> = all.filter(|calls| !calls.steps.is_empty()).collect();
        all.sort_by_key(|calls| calls.operation);
        all.dedup_by_key(|calls| calls.operation);
        all
    }

    pub(crate) fn title(&self) -> String {
        let is_certain = self.steps.iter().all(|step| step.is_certain);
        let legend = if is_certain { "" } else { " (? = probably for this operation)" };
        format!("messages of operation {}{legend}", self.operation)
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        self.steps.iter().map(Step::line)
    }
}

/// Returns the messages that a failure would show for each operation, and whether each one is certain.
#[cfg(feature = "internals")]
pub fn messages_of_operations(world: &World) -> Vec<Vec<(usize, bool)>> {
    let index = crate::workbench::verdict::calls::CallIndex::of(world);
    let messages = Messages::new(world, &index, None);
    (0..world.history().len()).map(|operation| messages.unfolded(operation)).collect()
}

/// Returns the wrong operation, and then those that it contradicts or that can have caused it.
fn wrong_operations(world: &World, results: &Results) -> Vec<usize> {
    let mut operations = match results.main_reason() {
        Some(Reason::Ended(_)) | None => Vec::from_iter(results.endless),
        Some(Reason::Unread(_)) => Vec::from_iter(results.refused_final()),
        _ if results.verdict != Verdict::Invalid => Vec::new(),
        Some(Reason::Anomaly | Reason::Unresponsive) => {
            operations_of_anomaly(world, results).unwrap_or_default()
        }
        Some(Reason::Unmet(_, violation)) => violation.operations.clone(),
        Some(Reason::NoRecovery) => world.refusals().iter().copied().take(1).collect(),
        _ => Vec::from_iter(results.failed_request(world)),
    };
    // An unresponsive node can also be in a loop for a later request.
    let looping =
        results.endless.filter(|&endless| results.call_index(world).messages_of(endless).nth(1).is_some());
    for other in results.first_hung.into_iter().chain(looping) {
        if !operations.contains(&other) {
            operations.push(other);
        }
    }
    operations
}

/// Returns the first wrong operation, and those that it contradicts.
fn operations_of_anomaly(world: &World, results: &Results) -> Option<Vec<usize>> {
    let wrong = FirstError::of(world, results)?.at_end_of_anomaly(world, results).operation?;
    let questions = results.finding.questions(world.history());
    let pairs = questions.iter().map(|question| match *question {
        Question::Missed(ref missed) => vec![missed.write, missed.read],
        Question::Doubled { write, read, .. } | Question::Denied { write, read, .. } => vec![write, read],
        Question::GivenTwice { first, again, .. } => vec![first, again],
        Question::Crossed { one, other, .. } => vec![one, other],
        Question::Sum { read, .. } => vec![read],
    });
    let witnesses = results.finding.first_witnesses(world.history());
    let pair = pairs.filter(|pair| pair.contains(&wrong)).take(1);

    let mut operations = vec![wrong];
    let of_cause = results.why.first().map(|why| why.operations.clone());
    let groups = [witnesses].into_iter().chain(pair).chain(of_cause);
    for other in groups.filter(|group| group.contains(&wrong)).flatten().chain(results.finding.suspects()) {
        if operations.len() < OPERATIONS_MAX && !operations.contains(&other) {
            operations.push(other);
        }
    }
    Some(operations)
}
