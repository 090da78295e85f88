//! Reads bodies of messages by the places of their members.

use serde_core::de::value::StrDeserializer;
use serde_core::de::{self, DeserializeSeed, EnumAccess, MapAccess, VariantAccess, Visitor};

use super::error::{Error, KIND};
use super::name::{RAW_VALUE, is_exact};
use super::read::{Reader, visit_raw_value};
use crate::json::members::{Members, is_reserved};
use crate::json::text::Text;
use crate::json::value::Value;

#[derive(Clone, Copy)]
pub(super) struct BodyReader<'de, 'k> {
    pub(super) line: &'k Text<'de>,
    pub(super) members: &'k Members<'de>,
    /// The type of the message.
    pub(super) kind: &'k str,
    pub(super) superseded: &'k [usize],
}

impl<'de> BodyReader<'de, '_> {
    #[inline]
    fn visit<V: Visitor<'de>>(self, fields: &'static [&'static str], visitor: V) -> Result<V::Value, Error> {
        let reads_unreserved = self.superseded.is_empty() && !fields.iter().any(|field| is_reserved(field));
        let members = BodyMembers { body: self, fields, reads_unreserved, place: 0, value: "" };
        visitor.visit_map(members).map_err(|error| error.at(self.text().as_ptr().addr(), true))
    }

    #[inline]
    pub(super) fn text(self) -> &'de str {
        &self.line.line[self.members.body(*self.line).range()]
    }
}

/// Returns the place, key and value of the first member from `place` on that a struct with these fields gets.
fn find_visible<'de>(
    line: &Text<'de>,
    members: &Members<'de>,
    superseded: &[usize],
    fields: &[&str],
    mut place: usize,
) -> Option<(usize, &'de str, &'de str)> {
    loop {
        let (key, value) = members.get(*line, place)?;
        let key = Value::at(*line, key);
        let is_hidden = key.as_str().is_some_and(|name| is_reserved(&name) && !fields.contains(&&*name));
        if !is_hidden && superseded.binary_search(&key.raw().as_ptr().addr()).is_err() {
            return Some((place, key.raw(), &line.line[value.range()]));
        }
        place += 1;
    }
}

struct BodyMembers<'de, 'k> {
    body: BodyReader<'de, 'k>,
    /// The fields of the struct to read. It gets `type`, `msg_id` and `in_reply_to` only if it has these fields.
    fields: &'static [&'static str],
    /// Whether exactly the members that are not reserved are visible.
    reads_unreserved: bool,
    /// The place of the next member.
    place: usize,
    /// The value of the member whose key was read last.
    value: &'de str,
}

impl<'de, 'k> BodyMembers<'de, 'k> {
    /// Returns the key, with its quotes, and the value of the next visible member.
    #[inline(always)]
    fn next(&mut self) -> Option<(&'de str, &'de str)> {
        let BodyReader { line, members, superseded, .. } = self.body;
        if let (Members::Templated(layout, boundaries), true) = (members, self.reads_unreserved) {
            let field = layout.unreserved.get(self.place)?;
            self.place += 1;
            return Some((&field.name, &line.line[field.value.range(boundaries)]));
        }
        let (place, key, value) = find_visible(line, members, superseded, self.fields, self.place)?;
        self.place = place + 1;
        Some((key, value))
    }

    /// Returns a reader for the value whose key was read last.
    #[inline(always)]
    fn value(&self) -> Reader<'de, 'k> {
        Reader::new(self.value, self.body.line.escapes, self.body.superseded)
    }
}

impl<'de> MapAccess<'de> for BodyMembers<'de, '_> {
    type Error = Error;

    #[inline]
    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        let Some((key, value)) = self.next() else { return Ok(None) };
        self.value = value;
        let key = seed.deserialize(&mut Reader::of_key(key, self.body.line.escapes));
        key.map(Some).map_err(|error| error.in_key(value.as_ptr().addr()))
    }

    #[inline]
    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        self.value().next_value_seed(seed)
    }
}

impl<'de> de::Deserializer<'de> for BodyReader<'de, '_> {
    type Error = Error;

    /// `#[serde(tag)]` and `flatten` call this method and need the field `type`.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.visit(&["type"], visitor)
    }

    #[inline]
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.visit(fields, visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        if is_exact(name) {
            return visitor.visit_borrowed_str(self.text());
        }
        if name == RAW_VALUE {
            return visit_raw_value(self.text(), visitor);
        }
        visitor.visit_newtype_struct(self)
    }

    /// Ignores all fields.
    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    #[inline]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_enum(self)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    serde_core::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf seq tuple tuple_struct map
        identifier
    }
}

impl<'de> EnumAccess<'de> for BodyReader<'de, '_> {
    type Error = Error;
    type Variant = Self;

    #[inline]
    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Error> {
        let variant = seed.deserialize(StrDeserializer::new(self.kind));
        Ok((variant.map_err(|error: Error| error.at(KIND, true))?, self))
    }
}

impl<'de> VariantAccess<'de> for BodyReader<'de, '_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    #[inline]
    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, _: V) -> Result<V::Value, Error> {
        Err(de::Error::custom("the fields of a body need names, but the fields of a tuple have no names"))
    }

    #[inline]
    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.visit(fields, visitor)
    }
}
