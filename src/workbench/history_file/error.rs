//! Errors of history files.

use std::fmt::Display;
use std::io;

use thiserror::Error;

use crate::workbench::text::text_file::EncodingError;

/// An error in a history file.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The file cannot be read.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// A record is wrong.
    #[error("line {line}: expected {expected}, found {found}")]
    Malformed {
        /// The number of the line, from 1.
        line: u64,
        /// What is allowed.
        expected: String,
        /// What the file has.
        found: String,
    },
    /// A record or the whole history exceeds its limit.
    #[error("line {line}: {what} takes more than {limit} bytes")]
    TooLarge {
        /// The number of the line, from 1.
        line: u64,
        /// The part that is too large: the record or the history.
        what: &'static str,
        /// The limit in bytes.
        limit: usize,
    },
}

impl From<EncodingError> for ReadError {
    fn from(error: EncodingError) -> Self {
        Self::Io(error.into())
    }
}

/// An error in an event, without its line.
#[derive(Debug)]
pub(super) struct InvalidEvent {
    expected: String,
    found: String,
}

impl InvalidEvent {
    pub(super) fn new(expected: impl Into<String>, found: impl Display) -> Self {
        Self { expected: expected.into(), found: found.to_string() }
    }

    pub(super) fn at_line(self, line: u64) -> ReadError {
        ReadError::Malformed { line, expected: self.expected, found: self.found }
    }
}

impl ReadError {
    pub(super) fn malformed(line: u64, expected: impl Into<String>, found: impl Into<String>) -> Self {
        Self::Malformed { line, expected: expected.into(), found: found.into() }
    }
}
