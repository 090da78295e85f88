//! Reads a body as an enum with `#[serde(untagged)]` whose variants contain other enums.
//!
//! serde buffers the body and tries each variant on the buffer. There, an inner enum cannot find the `type` among the fields.
//! It needs serde's own notation: `{"add":{"delta":1}}`, or `"read"` for a variant without fields.
//!
//! The fields include the ids that a variant of this name declares, which a [probe](super::buffered) finds.

use std::iter;

use serde_core::de::value::MapDeserializer;
use serde_core::de::{self, Deserialize, IntoDeserializer, Visitor};

use super::buffered::{Reserved, Shape, find_ids, in_any_variant, known, remember};
use super::error::{Error, watch_duplicates};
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

    let shape = Shape { reader: body.probe as usize, keys: 0, hides_type: true, is_inner: true };
    let known = known(shape, body.kind);
    let ids = known.unwrap_or_else(|| probe_ids::<T>(body));

    let read = |notation| T::deserialize(Rewritten { body, notation }).ok();
    let value = read(Notation::NameWithFields(Ids::Real(ids))).or_else(|| read(Notation::Name));
    // A wrong value can end a probe before the field for an id.
    if known.is_none() && value.is_some() {
        remember(shape, body.kind, ids);
    }
    value
}

/// Finds the ids that the inner enums declare for the `type` of this body.
#[cold]
fn probe_ids<'de, T: Deserialize<'de>>(body: BodyReader<'de, '_>) -> Reserved {
    let has_duplicate = |ids: &[&'static str]| {
        let notation = Notation::NameWithFields(Ids::Invented(ids));
        watch_duplicates(|| T::deserialize(Rewritten { body, notation }).is_ok()).1
    };
    // Only the first probe reaches the flattened parts of a variant.
    &find_ids(&|ids| has_duplicate(ids) || has_duplicate(&in_any_variant(ids)))[1..]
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
enum Notation<'t> {
    NameWithFields(Ids<'t>),
    Name,
}

/// The ids among the fields.
#[derive(Clone, Copy)]
enum Ids<'t> {
    /// These fields of the body.
    Real(Reserved),
    /// The ids of a probe.
    Invented(&'t [&'static str]),
}

/// A body in another notation.
struct Rewritten<'de, 't> {
    body: BodyReader<'de, 't>,
    notation: Notation<'t>,
}

impl<'de> de::Deserializer<'de> for Rewritten<'de, '_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if !is_buffer::<V::Value>() {
            return Err(Error::expected("an untagged enum"));
        }
        match self.notation {
            Notation::NameWithFields(ids) => {
                let member = (self.body.kind, Fields { body: self.body, ids });
                visitor.visit_map(MapDeserializer::new(iter::once(member)))
            }
            Notation::Name => visitor.visit_str(self.body.kind),
        }
    }

    serde_core::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

/// The members of a body without `type`.
struct Fields<'de, 't> {
    body: BodyReader<'de, 't>,
    ids: Ids<'t>,
}

impl<'de> de::Deserializer<'de> for Fields<'de, '_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.ids {
            Ids::Real(ids) => self.body.deserialize_struct("", ids, visitor),
            Ids::Invented(ids) => self.body.with_probe(ids, true, |probe| visitor.visit_map(probe)),
        }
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
