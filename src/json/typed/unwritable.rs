//! The error of the writer.

use std::fmt;

use serde_core::ser;

/// The start of the error for a key that JSON cannot represent.
pub(super) const WRONG_KEY: &str = "the key of a map";

/// Why JSON cannot represent a value, or a message cannot contain it.
#[derive(Debug)]
pub(crate) struct Unwritable(Box<str>);

impl Unwritable {
    #[cold]
    pub(super) fn new(text: impl Into<Box<str>>) -> Self {
        Self(text.into())
    }

    /// Names the innermost field or variant around a map whose key JSON cannot represent.
    #[cold]
    pub(super) fn inside(self, name: &str) -> Self {
        if self.0.starts_with(WRONG_KEY) { Self::new(format!("in `{name}`, {self}")) } else { self }
    }
}

impl fmt::Display for Unwritable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unwritable {}

impl ser::Error for Unwritable {
    fn custom<T: fmt::Display>(text: T) -> Self {
        Self::new(text.to_string())
    }
}

pub(super) type Written = Result<(), Unwritable>;
