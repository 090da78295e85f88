//! The part of a service's response that [`kv`](crate::kv) reads.

use super::body::{Body, read_field};
use super::body_copy::BodyCopy;
use crate::json::error::SchemaError;
use crate::json::read::FromJson;
use crate::json::typed::Parsed;
use crate::json::value::Value;

/// A copy of the field `value` of a body. It has no parts if the body has no such field.
pub(crate) struct OwnedField(BodyCopy);

impl OwnedField {
    const NAME: &str = "value";

    pub(crate) const MISSING: Self = Self(BodyCopy::NONE);

    #[inline(never)]
    pub(crate) fn of(body: &Body<'_>) -> Self {
        // A number is decoded faster after eight other bytes. The key and its colon are at least that much ASCII.
        let Some(value) = body.members.find(body.text, Self::NAME) else { return Self::MISSING };
        Self(BodyCopy::new(body.text, value, 8))
    }

    /// See [`Body::field`].
    #[inline(always)]
    pub(crate) fn read<T: FromJson>(&self) -> Result<T, SchemaError> {
        read_field(self.parsed(), Self::NAME)
    }

    /// See [`Body::required`].
    #[inline]
    pub(crate) fn required(&self) -> Result<Value<'_>, SchemaError> {
        self.parsed()
            .map(Parsed::value)
            .ok_or_else(|| SchemaError::new(Self::NAME.to_owned(), "a value", None))
    }

    #[inline]
    fn parsed(&self) -> Option<Parsed<'_, '_>> {
        self.0.has_parts().then(|| self.0.view()).map(|(text, tree)| Parsed { text, tree })
    }
}
