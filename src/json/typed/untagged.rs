//! Reads a body as an enum with `#[serde(untagged)]` whose variants contain other enums.
//!
//! serde buffers the body and tries each variant on the buffer. There, an inner enum cannot find the `type` among the fields.
//! It needs serde's own notation: `{"add":{"delta":1}}`, or `"read"` for a variant without fields.

use std::iter;

use serde_core::de::value::MapDeserializer;
use serde_core::de::{self, Deserialize, IntoDeserializer, Visitor};

use super::error::Error;
use super::read_body::BodyReader;
use super::type_names::is_buffer;
use super::variants::Lookup;

/// Reads a body that did not fit `T` as it is. Returns `None` if `T` is no untagged enum, or if no variant fits.
#[inline(never)]
pub(super) fn read_untagged<'de, T: Deserialize<'de>>(body: BodyReader<'de, '_>) -> Option<T> {
    // A struct with only optional fields fits any object, so a wrong field would go unnoticed.
    if T::deserialize(EmptyObject).is_ok() {
        return None;
    }
    let read = |notation| T::deserialize(Rewritten { body, notation }).ok();
    read(Notation::NameWithFields).or_else(|| read(Notation::Name))
}

/// `{}`, for an untagged enum. Its errors allocate nothing.
struct EmptyObject;

impl<'de> de::Deserializer<'de> for EmptyObject {
    type Error = Lookup;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Lookup> {
        if !is_buffer::<V::Value>() {
            return Err(Lookup::Other);
        }
        visitor.visit_map(MapDeserializer::new(iter::empty::<((), ())>()))
    }

    serde_core::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

#[derive(Clone, Copy)]
enum Notation {
    NameWithFields,
    Name,
}

/// A body in another notation.
struct Rewritten<'de, 't> {
    body: BodyReader<'de, 't>,
    notation: Notation,
}

impl<'de> de::Deserializer<'de> for Rewritten<'de, '_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if !is_buffer::<V::Value>() {
            return Err(Error::expected("an untagged enum"));
        }
        let member = iter::once((self.body.kind, Fields(self.body)));
        match self.notation {
            Notation::NameWithFields => visitor.visit_map(MapDeserializer::new(member)),
            Notation::Name => visitor.visit_str(self.body.kind),
        }
    }

    serde_core::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

/// The members of a body without `type`, `msg_id` and `in_reply_to`.
struct Fields<'de, 't>(BodyReader<'de, 't>);

impl<'de> de::Deserializer<'de> for Fields<'de, '_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_struct("", &[], visitor)
    }

    serde_core::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

impl<'de> IntoDeserializer<'de, Error> for Fields<'de, '_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}
