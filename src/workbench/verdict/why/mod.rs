//! Finds the cause of a wrong result in the journal: messages that were lost, late or never sent.
//!
//! A checker asks a [`Question`]. The answer comes from the bodies of messages, from requests and their responses, and from the
//! nodes that a message can have reached. There is no answer if the journal does not prove it. For example, the journal can be
//! incomplete, or nodes can encode the values in messages.

mod carried;
mod denied;
mod doubled;
mod erased;
mod evidence;
mod missed;
mod overwritten;
mod reason;
mod sockets;
mod stale;
mod sum;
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

/// Answers the questions for which the journal proves an answer. Returns each answer once.
///
/// Without such an answer, stale reads of a service and duplicated messages are possible causes.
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
    doubled::before_failure(Evidence::new(world, names)?, failure)
}

/// Like [`answer`], with the names that the checker's sentences use.
pub(super) fn find_causes(world: &World, symptoms: Symptoms<'_>, names: &Names) -> Vec<Why> {
    let Symptoms { unresponsive, questions, offending } = symptoms;
    let Some(evidence) = Evidence::new(world, names) else { return Vec::new() };

    let mut causes = Vec::new();
    for &(node, since) in unresponsive.iter().take(UNRESPONSIVE_MAX) {
        causes.extend(unresponsive::why(evidence, node, since));
    }
    for question in questions {
        causes.extend(find_cause(evidence, question));
    }

    if causes.is_empty() {
        causes.extend(offending.first().and_then(|&wrong| erased::of_transaction(evidence, wrong)));
    }
    if causes.is_empty() {
        let mut wrong = offending.iter().take(QUESTIONS_MAX);
        causes.extend(wrong.clone().find_map(|&operation| stale::during(evidence, operation)));
        causes.extend(
            doubled::only_fault(evidence, offending)
                .or_else(|| wrong.find_map(|&operation| doubled::before(evidence, operation))),
        );
    }

    let mut seen = BTreeSet::new();
    causes.retain(|why| seen.insert(why.sentence.clone()));
    causes
}

fn find_cause(evidence: Evidence<'_>, question: &Question) -> Option<Why> {
    match question {
        Question::Missed(missed) => erased::why(evidence, missed)
            .or_else(|| sockets::why(evidence, missed))
            .or_else(|| missed::why(evidence, missed)),
        Question::Doubled { write, what: (name, mark), read } => {
            doubled::shown_twice(evidence, *write, name, mark, *read)
        }
        Question::GivenTwice { first, again, what } => doubled::given_twice(evidence, *first, *again, what),
        Question::Sum { read, missing, adds } => sum::why(evidence, *read, *missing, adds),
        Question::Crossed { one, other, names } => missed::crossed(evidence, [*one, *other], names),
        Question::Denied { write, mark, read } => denied::why(evidence, *write, mark, *read),
    }
}
