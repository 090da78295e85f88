//! Questions of a checker that the journal of messages can answer.

/// Maximum number of wrong operations for which a checker creates questions.
pub(crate) const QUESTIONS_MAX: usize = 3;

/// A question about the cause of an anomaly. Operations are given by their indices in the history.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Question {
    /// An operation did not see an earlier write.
    Missed(Missed),
    /// An operation saw the value of one write twice.
    Doubled {
        /// The write.
        write: usize,
        /// The written value: a text for the report, and the value in the body of a message.
        what: (String, Mark),
        /// The operation that saw the value twice.
        read: usize,
    },
    /// Two operations got the same result, which only one of them may get.
    GivenTwice {
        /// The first operation.
        first: usize,
        /// The second operation.
        again: usize,
        /// The result, as text.
        what: String,
    },
    /// A sum does not match the additions.
    Sum {
        /// The read.
        read: usize,
        /// The missing amount; negative if the sum is too large.
        missing: i64,
        /// The acknowledged additions, each with its amount.
        adds: Vec<(usize, i64)>,
    },
    /// Two operations succeeded, and neither saw the write of the other.
    Crossed {
        /// The first operation.
        one: usize,
        /// The second operation.
        other: usize,
        /// The names of the clients of these operations.
        names: [String; 2],
    },
    /// An operation saw the value of a write that had failed.
    Denied {
        /// The write.
        write: usize,
        /// What shows the write in the body of a message.
        mark: Mark,
        /// The operation that saw the value.
        read: usize,
    },
}

/// See [`Question::Missed`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missed {
    /// The write.
    pub write: usize,
    /// The text for the written value in a report: `80`, `the write of 4 to key 3`.
    pub name: String,
    /// The written value in the body of a message.
    pub mark: Mark,
    /// Whether only this write can cause messages with the mark: no other write had the same value at that time.
    pub is_unique: bool,
    /// The operation that did not see the write.
    pub read: usize,
    /// Has no effect on the answer. The checkers leave it `None`.
    pub saw: Option<(String, String)>,
}

impl Missed {
    /// Creates the question about a write whose value no other operation writes.
    pub(crate) const fn new(write: usize, name: String, mark: Mark, read: usize) -> Self {
        Self { write, name, mark, is_unique: true, read, saw: None }
    }
}

/// A written value, as it is in the body of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// The key, if one value can be written to several keys.
    pub key: Option<Box<str>>,
    /// The value.
    pub value: Box<str>,
}

impl Mark {
    /// A value that is written once.
    pub fn value(value: &dyn ToString) -> Self {
        Self { key: None, value: value.to_string().into() }
    }

    /// A value that is written once to this key.
    pub fn of(key: &dyn ToString, value: &dyn ToString) -> Self {
        Self { key: Some(key.to_string().into()), value: value.to_string().into() }
    }
}
