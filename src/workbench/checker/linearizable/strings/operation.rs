//! Operations on a string.

use crate::time::Instant;
use crate::workbench::checker::{Completion, Interval};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Get,
    Put,
    Append,
}

/// An operation on one key.
#[derive(Clone, Debug)]
pub(crate) struct StringOperation<'a> {
    /// The index in the history.
    pub index: usize,
    pub process: usize,
    /// The name of the key.
    pub key: String,
    pub kind: Kind,
    /// The string that a get returned, or the argument of a put or append.
    pub text: &'a str,
    pub interval: Interval,
    /// The result. A get must be successful.
    pub completion: Completion,
}

impl StringOperation<'_> {
    /// The latest time at which the operation can take effect.
    pub(super) fn deadline(&self) -> Instant {
        if self.completion == Completion::Ok { self.interval.completed } else { Instant::END }
    }
}
