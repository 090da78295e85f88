//! Errors of JSON texts and of values.

use std::borrow::Cow;
use std::fmt;

use super::text::{MAX_DEPTH, excerpt};

/// Why a text is not valid JSON. Positions are in bytes, and the first byte is 1.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SyntaxError {
    /// The text has only white space.
    Empty,
    /// The text is not UTF-8.
    NotUtf8 {
        /// Start of the invalid sequence.
        at: usize,
    },
    /// A string has no closing quote, or contains a control character that is not escaped.
    BrokenString,
    /// A token that the grammar does not allow here.
    Unexpected {
        /// What the grammar allows.
        expected: &'static str,
        /// Start of the token.
        at: usize,
        /// The token.
        found: String,
    },
    /// The text has 2 GiB or more.
    TooLong {
        /// Length in bytes.
        length: usize,
    },
    /// Arrays and objects are nested beyond 1,024 levels.
    TooDeep {
        /// Start of the first level that is too deep.
        at: usize,
    },
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("expected an object, found nothing"),
            Self::NotUtf8 { at } => write!(f, "expected UTF-8, found an invalid sequence at byte {at}"),
            Self::BrokenString => f.write_str(
                "expected a string's closing quote, found a control character or the end of the line",
            ),
            Self::Unexpected { expected, at, found } => {
                write!(f, "expected {expected} at byte {at}, found {found}")
            }
            Self::TooLong { length } => write!(f, "expected less than 2 GiB, found {length} bytes"),
            Self::TooDeep { at } => {
                write!(f, "expected at most {MAX_DEPTH} levels of nesting, found one more at byte {at}")
            }
        }
    }
}

impl std::error::Error for SyntaxError {}

/// A field is missing or has the wrong type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaError {
    /// Path of the value, such as `body.type` or `body.txn[2][0]`.
    pub field: Cow<'static, str>,
    /// The type that is allowed.
    pub expected: Cow<'static, str>,
    /// The value in the message.
    pub found: String,
}

impl fmt::Display for SchemaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: expected {}, found {}", self.field, self.expected, self.found)
    }
}

impl std::error::Error for SchemaError {}

impl SchemaError {
    #[cold]
    pub(crate) fn new(
        field: impl Into<Cow<'static, str>>,
        expected: &'static str,
        found: Option<&str>,
    ) -> Self {
        let found = found.map_or(Cow::Borrowed("nothing"), excerpt).into_owned();
        Self { field: field.into(), expected: expected.into(), found }
    }
}
