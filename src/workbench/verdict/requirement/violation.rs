//! How a test fails a requirement.

use crate::workbench::history::Invocation;

pub(crate) struct Violation {
    pub(crate) sentence: String,
    /// The operations that show it, as indices into the history.
    pub(crate) operations: Vec<usize>,
}

impl Violation {
    pub(super) fn new(sentence: impl Into<String>, examples: &[&Invocation], history: &[Invocation]) -> Self {
        let index = |&example: &&Invocation| history.iter().position(|other| std::ptr::eq(other, example));
        Self { sentence: sentence.into(), operations: examples.iter().filter_map(index).collect() }
    }
}
