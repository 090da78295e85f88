//! The results of the checks of a bank, a queue and a counter.

use crate::workbench::checker::{Findings, Verdict};

/// An operation that is impossible for a correct object.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Wrong {
    /// The index of the operation in the history.
    pub operation: usize,
    /// The name of the anomaly.
    pub anomaly: &'static str,
    /// A description of what is wrong.
    pub text: String,
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ObjectResults {
    /// Invalid if an operation is wrong. Unknown if the history is not sufficient for a verdict.
    pub verdict: Verdict,
    /// Number of operations that were checked.
    pub checked: usize,
    /// The wrong operations.
    pub wrong: Findings<Wrong>,
    /// The reason why the verdict is unknown.
    pub doubt: Option<String>,
}

impl ObjectResults {
    /// `unknown_reason` makes the verdict unknown, unless an operation is wrong.
    pub(super) fn new(
        checked: usize,
        wrong: impl IntoIterator<Item = Wrong>,
        unknown_reason: Option<String>,
    ) -> Self {
        let wrong: Findings<_> = wrong.into_iter().collect();
        let doubt = match unknown_reason {
            None if checked == 0 => Some("no read succeeded, so nothing was checked".to_owned()),
            reason => reason,
        };
        Self { verdict: Verdict::from_flags(!wrong.is_empty(), doubt.is_some()), checked, wrong, doubt }
    }

    /// Explains why the verdict is not valid.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        self.wrong.explain(&mut sentences, |wrong| format!("{}: {}", wrong.anomaly, wrong.text));
        sentences.extend(self.doubt.clone());
        sentences
    }
}
