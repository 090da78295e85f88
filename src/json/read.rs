//! Reads JSON values as Rust types.

use std::str::FromStr;

use super::error::{SchemaError, SyntaxError};
use super::parser::with_parser;
use super::text::excerpt;
use super::typed::{Parsed, read_missing};
use super::value::{OwnedValue, Value};

/// A type that can be read from a JSON value. Every type that implements `serde::Deserialize` and does not borrow is such a
/// type. Other types can implement this trait themselves.
pub trait FromJson: Sized {
    /// The kind of value that the type needs, for error messages.
    const EXPECTED: &'static str;

    /// Reads the value. Returns `None` if the value has another type or is out of range.
    fn from_json(value: Value<'_>) -> Option<Self>;

    /// Reads the field `name` of a message.
    ///
    /// # Errors
    /// If the value has another type or is out of range.
    fn read(value: Value<'_>, name: &str) -> Result<Self, SchemaError> {
        Self::from_json(value)
            .ok_or_else(|| SchemaError::new(name.to_owned(), Self::EXPECTED, Some(value.raw())))
    }

    /// Like [`read`](Self::read), for a value whose tape exists.
    #[doc(hidden)]
    fn read_parsed(parsed: Parsed<'_, '_>, name: &str) -> Result<Self, SchemaError> {
        Self::read(parsed.value(), name)
    }

    /// The value of a missing field, if the type has one.
    #[doc(hidden)]
    fn missing() -> Option<Self> {
        None
    }
}

impl OwnedValue {
    /// Parses a JSON text and keeps it as it is written, for values that Rust's types cannot express, such as
    /// `["r",1,null]`.
    ///
    /// # Errors
    /// If the text is not one JSON value, or is nested beyond 1,024 levels.
    pub fn parse(text: &str) -> Result<Self, SyntaxError> {
        Value::from_bytes(text.as_bytes()).map(Value::detach)
    }
}

impl<'a> Value<'a> {
    /// Checks that a text is one JSON value, and returns it without the white space around it.
    pub(crate) fn from_bytes(bytes: &'a [u8]) -> Result<Self, SyntaxError> {
        if let Some(b'{' | b'[') = bytes.trim_ascii_start().first() {
            return with_parser(|parser| parser.value(bytes)).map_err(|error| *error);
        }

        let text =
            str::from_utf8(bytes).map_err(|error| SyntaxError::NotUtf8 { at: error.valid_up_to() + 1 })?;

        // The parser reads arrays and objects only.
        let array = format!("[{text}]");
        let elements = with_parser(|parser| parser.value(array.as_bytes())).ok().and_then(Value::as_array);
        if elements.is_some_and(|elements| elements.count() == 1) {
            return Ok(Self::of_checked(text.trim_ascii()));
        }
        Err(SyntaxError::Unexpected {
            expected: "one JSON value",
            at: 1,
            found: format!("`{}`", excerpt(text)),
        })
    }
}

impl FromStr for OwnedValue {
    type Err = SyntaxError;

    fn from_str(text: &str) -> Result<Self, SyntaxError> {
        Self::parse(text)
    }
}

impl<T: serde_core::de::DeserializeOwned> FromJson for T {
    const EXPECTED: &'static str = "a value";

    fn from_json(value: Value<'_>) -> Option<Self> {
        value.parse("").ok()
    }

    fn read(value: Value<'_>, name: &str) -> Result<Self, SchemaError> {
        value.parse(name)
    }

    #[inline(always)]
    fn read_parsed(parsed: Parsed<'_, '_>, name: &str) -> Result<Self, SchemaError> {
        parsed.read(name)
    }

    fn missing() -> Option<Self> {
        read_missing()
    }
}
