//! Reads and writes Rust types with serde, without an intermediate form.
//!
//! The deserializer borrows from the text, whose grammar is already checked. If a key is repeated, only the last one is
//! read. Integers that are out of range, and strings with half of a surrogate pair, are errors. The untyped readers follow
//! the same rules.
//!
//! [`Value`] and [`OwnedValue`](super::value::OwnedValue) read and write themselves byte for byte. This works only with
//! this module's serializer and deserializer, which they recognize by the names of their types.

mod error;
mod exact;
mod locate;
mod name;
mod read;
mod read_body;
mod write;
mod write_body;

use serde_core::de::Deserialize;

use self::error::Error;
use self::locate::{explain, superseded};
use self::read::Reader;
use self::read_body::BodyReader;
pub(crate) use self::write::{Unwritable, write_value};
pub(crate) use self::write_body::{variant_of, write_body, write_fields, write_variant};
use super::error::SchemaError;
use super::members::Members;
use super::text::Text;
use super::value::Value;

impl<'a> Value<'a> {
    /// Reads the value as a type, which can borrow from the line.
    ///
    /// # Errors
    /// If a value does not fit the type. The error has the path of this value, which begins with `name`.
    pub fn parse<T: Deserialize<'a>>(self, name: &str) -> Result<T, SchemaError> {
        let mut superseded = Vec::new();
        loop {
            match T::deserialize(&mut Reader::new(self.raw(), self.escapes, &superseded)) {
                Ok(value) => return Ok(value),
                Err(error) => {
                    superseded = keys_to_skip(self.raw(), name, None, error, !superseded.is_empty())?;
                }
            }
        }
    }
}

/// Reads the body of a message of type `kind`.
///
/// # Errors
/// If a value does not fit `T`. The error has the path of this value.
#[inline]
pub(crate) fn from_body<'de, T: Deserialize<'de>>(
    line: &Text<'de>,
    members: &Members<'de>,
    kind: &str,
) -> Result<T, SchemaError> {
    let mut superseded = Vec::new();
    // With only one call, the compiler inlines the derived code, and the result stays in registers.
    loop {
        let body = BodyReader { line, members, kind, superseded: &superseded };
        match T::deserialize(body) {
            Ok(value) => return Ok(value),
            Err(error) => {
                superseded = keys_to_skip(body.text(), "body", Some(kind), error, !superseded.is_empty())?;
            }
        }
    }
}

/// Returns the keys that a second attempt has to skip. Code derived by serde refuses repeated keys.
///
/// # Errors
/// The explained `error`, if it comes from the second attempt or no key is repeated.
#[cold]
fn keys_to_skip(
    text: &str,
    name: &str,
    kind: Option<&str>,
    error: Error,
    is_second: bool,
) -> Result<Vec<usize>, SchemaError> {
    let keys = superseded(text);
    if is_second || keys.is_empty() { Err(explain(text, name, kind, *error.0)) } else { Ok(keys) }
}
