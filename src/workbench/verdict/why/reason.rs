//! The cause of a wrong result, with its evidence.

use crate::workbench::environment::journal::Entry;

/// The cause of a wrong result, and the messages and operations that prove it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Why {
    /// A description of the cause, without a full stop.
    pub sentence: String,
    /// The ids of the messages.
    pub messages: Vec<u64>,
    /// The indexes of the operations in the history.
    pub operations: Vec<usize>,
}

impl Why {
    pub(super) fn new(sentence: String, messages: &[&Entry], operations: &[usize]) -> Self {
        let messages = messages.iter().map(|entry| entry.id).collect();
        Self { sentence, messages, operations: operations.to_vec() }
    }
}
