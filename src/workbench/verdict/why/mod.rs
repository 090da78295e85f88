//! Finds the cause of a wrong result in the journal.
//!
//! A checker asks a [`Question`]. An answer has to be true for any program, so it rests only on this evidence:
//!
//! - `msg_id` and `in_reply_to`, which pair requests and responses
//! - the protocol of a service: a read returned an old value, or a replay of the writes shows a lost update
//! - a definite error (not 0 or 13) that a node sent while it waited for a call that succeeded
//! - the nodes that a message can have reached since a write, directly or through other nodes
//! - a value that is unique in the test: an element of a set that is at least 100, and was in no message before its `add`
//!
//! Keys, offsets and other small numbers are no evidence, because they occur in many fields. The lost values of a set are
//! explained, but not the values that were in transit during a read.

mod calls;
mod chain;
mod denied;
mod doubled;
mod element;
mod erased;
mod evidence;
mod missed;
mod overwritten;
mod reason;
mod service;
mod sockets;
mod stale;
mod sum;
mod unique;
mod unresponsive;

use std::collections::BTreeSet;

use self::evidence::Evidence;
pub use self::reason::Why;
use crate::time::Instant;
use crate::workbench::checker::question::{QUESTIONS_MAX, Question};
use crate::workbench::history::Names;
use crate::workbench::world::{Failure, World};

/// Maximum number of unresponsive nodes that are explained.
const UNRESPONSIVE_MAX: usize = 3;

/// Answers the questions for which the journal has evidence. Returns each answer once.
///
/// `silent` are nodes that stopped responding, with the time of the first request without a response.
pub fn answer(world: &World, silent: &[(usize, Instant)], questions: &[Question]) -> Vec<Why> {
    find_causes(world, Symptoms { unresponsive: silent, questions, offending: &[] }, &Names::default())
}

/// What is wrong in a test that ran to its end.
#[derive(Clone, Copy)]
pub(super) struct Symptoms<'a> {
    /// Nodes that stopped responding, with the time of the first request without a response.
    pub(super) unresponsive: &'a [(usize, Instant)],
    pub(super) questions: &'a [Question],
    /// The indexes of the wrong operations.
    pub(super) offending: &'a [usize],
}

/// Returns a possible cause of the failure that ended a test.
pub(super) fn failed(world: &World, failure: &Failure, names: &Names) -> Option<Why> {
    doubled::before_failure(&Evidence::new(world, names)?, failure)
}

/// Like [`answer`], with the names that the checker's sentences use. Without an answer, returns the calls of a wrong
/// operation, if they are irregular.
pub(super) fn find_causes(world: &World, symptoms: Symptoms<'_>, names: &Names) -> Vec<Why> {
    let Symptoms { unresponsive, questions, offending } = symptoms;
    let Some(evidence) = &Evidence::new(world, names) else { return Vec::new() };

    let mut causes = Vec::new();
    for &(node, since) in unresponsive.iter().take(UNRESPONSIVE_MAX) {
        causes.extend(unresponsive::why(evidence, node, since));
    }
    for question in questions {
        causes.extend(find_cause(evidence, question));
    }

    // A summary prints the first cause below the first finding.
    if let Some(first) = causes.get_mut(0).filter(|why| !why.operations.is_empty() && !offending.is_empty())
        && !first.operations.iter().any(|operation| offending.contains(operation))
    {
        first.sentence.insert_str(0, "in another case: ");
    }

    if causes.is_empty() {
        let wrong = || offending.iter().copied().take(QUESTIONS_MAX);
        let cause = wrong()
            .next()
            .and_then(|operation| erased::of_transaction(evidence, operation))
            .or_else(|| wrong().find_map(|operation| stale::why(evidence, operation)))
            .or_else(|| wrong().find_map(|operation| chain::why(evidence, &[operation])));
        causes.extend(cause);
    }

    let mut seen = BTreeSet::new();
    causes.retain(|why| seen.insert(why.sentence.clone()));
    causes
}

fn find_cause(evidence: &Evidence<'_>, question: &Question) -> Option<Why> {
    match question {
        Question::Missed(missed) => erased::why(evidence, missed).or_else(|| missed::why(evidence, missed)),
        Question::Doubled { write, read, .. } => chain::doubled(evidence, *write, *read),
        Question::GivenTwice { first, again, what } => doubled::given_twice(evidence, *first, *again, what)
            .or_else(|| [first, again].into_iter().find_map(|&send| erased::of_send(evidence, send))),
        Question::Sum { read, missing, adds } => sum::why(evidence, *read, *missing, adds),
        Question::Crossed { one, other, names } => missed::crossed(evidence, [*one, *other], names),
        Question::Denied { write, mark, read } => {
            denied::why(evidence, *write, mark, *read).or_else(|| chain::why(evidence, &[*write, *read]))
        }
    }
}
