//! Reads bodies of messages by the positions of their members.

use std::hash::BuildHasher as _;
use std::marker::PhantomData;
use std::ops::Range;
use std::vec;

use foldhash::fast::FixedState;
use serde_core::de::value::StrDeserializer;
use serde_core::de::{self, Deserialize, DeserializeSeed, EnumAccess, MapAccess, VariantAccess, Visitor};

use super::buffered::{Probe, Reserved, Shape, known};
use super::error::{Error, KIND};
use super::key::PlainKey;
use super::locate::superseded;
use super::name::{RAW_VALUE, is_exact};
use super::read::{Reader, Source, visit_raw_value};
use super::type_names::{buffers, is_buffer};
use crate::json::members;
use crate::json::scan::has_backslash;
use crate::json::tape::{Entry, Pairs, Tag, Tree};
use crate::json::value::Value;

#[derive(Clone, Copy)]
pub(super) struct BodyReader<'de, 't> {
    pub(super) source: &'t Source<'de, 't>,
    pub(super) members: &'t Tree<'de>,
    /// The type of the message.
    pub(super) kind: &'t str,
    pub(super) type_field: TypeField,
    /// Probes a [buffered](super::buffered) type. Types share its address only if they have the same code.
    pub(super) probe: fn(BodyReader<'de, '_>, Shape) -> Reserved,
}

/// Whether a type without a list of fields, such as a map, gets the field `type`.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum TypeField {
    /// It does, until the field selects a variant.
    Unused,
    /// The field has selected a variant. As with `#[serde(tag)]`, the content does not get it, unless it declares it.
    Hidden,
    /// It does, because the body was refused without the field.
    Kept,
}

impl<'de> BodyReader<'de, '_> {
    /// Reads a `T` from these reserved fields, and from the other members if `has_others` is `true`.
    ///
    /// Ids are invented. A repeated name is read repeatedly.
    pub(super) fn read_probe<T: Deserialize<'de>>(
        self,
        reserved: &[&'static str],
        has_others: bool,
    ) -> Result<(), Error> {
        self.with_probe(reserved, has_others, |probe| T::deserialize(probe).map(drop))
    }

    /// Calls `read` with the body of [`read_probe`](Self::read_probe).
    pub(super) fn with_probe<R>(
        self,
        reserved: &[&'static str],
        has_others: bool,
        read: impl FnOnce(Probe<'_, BodyMembers<'de, '_, vec::IntoIter<Member<'de>>>>) -> R,
    ) -> R {
        // A repeated key of the body would count as a duplicate too.
        let source = &Source { superseded: &superseded(self.text()), ..*self.source };
        let (types, ids): (Vec<_>, Vec<_>) = reserved.iter().partition(|&&name| name == "type");

        let mut members = Vec::new();
        let is_type = |(key, _): &Member<'_>| key.reserved() == Some(members::Reserved::Type);
        if let Some(member) = self.members.pairs().filter(is_type).last() {
            members.resize(types.len(), member);
        }
        if has_others {
            members.extend(Visible { source, members: self.members.pairs(), fields: &[] });
        }
        let members = BodyMembers { source, members: members.into_iter(), value: Tree::EMPTY };
        read(Probe { kind: self.kind, ids: &ids, members })
    }

    /// Returns the reserved fields of a buffered type.
    fn reserved(self, is_untagged: bool) -> Reserved {
        let keys = if is_untagged { self.hash_of_keys() } else { 0 };
        let hides_type = self.type_field == TypeField::Hidden;
        let shape = Shape { reader: self.probe as usize, keys, hides_type, is_inner: false };
        known(shape, self.kind).unwrap_or_else(|| (self.probe)(self, shape))
    }

    /// Hashes the keys, each with the kind of its value. Their order does not change the hash.
    fn hash_of_keys(self) -> u64 {
        let text = self.source.text;
        let keys = self.members.pairs().map(|(key, value)| {
            (&text.line.as_bytes()[key.range()], Value::at(text, value.root).kind() as u8)
        });
        keys.fold(0, |sum, key| FixedState::default().hash_one(key).wrapping_add(sum))
    }

    #[inline]
    fn visit<V: Visitor<'de>>(self, fields: &'static [&'static str], visitor: V) -> Result<V::Value, Error> {
        let source = self.source;
        let result = if source.superseded.is_empty() && !has_reserved(fields) {
            let members = Unreserved(self.members.pairs());
            visitor.visit_map(BodyMembers { source, members, value: Tree::EMPTY })
        } else {
            self.visit_visible(fields, visitor)
        };
        result.map_err(|error| error.at(self.source.address(self.members.root), true))
    }

    #[inline(never)]
    fn visit_visible<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let members = Visible { source: self.source, members: self.members.pairs(), fields };
        visitor.visit_map(BodyMembers { source: self.source, members, value: Tree::EMPTY })
    }

    fn text(self) -> &'de str {
        &self.source.text.line[self.members.root.range()]
    }
}

/// Whether a struct has a field that the node sets.
#[inline(always)]
#[allow(
    clippy::needless_bitwise_bool,
    reason = "the compiler evaluates only a loop with one name and no early exit"
)]
fn has_reserved(fields: &[&str]) -> bool {
    let has = |name| fields.iter().fold(false, |has, &field| has | (field == name));
    has("type") || has("msg_id") || has("in_reply_to")
}

/// A key and its value.
type Member<'de> = (Entry, Tree<'de>);

/// The members that a struct gets: `type`, `msg_id` and `in_reply_to` only if it has these fields.
struct Visible<'de, 't> {
    source: &'t Source<'de, 't>,
    members: Pairs<'de>,
    fields: &'static [&'static str],
}

impl<'de> Iterator for Visible<'de, '_> {
    type Item = Member<'de>;

    #[inline(always)]
    fn next(&mut self) -> Option<Member<'de>> {
        loop {
            let (key, value) = self.members.next()?;
            let is_hidden = key.reserved().is_some_and(|field| !self.fields.contains(&field.name()));
            if !is_hidden && !self.source.is_superseded(key) {
                return Some((key, value));
            }
        }
    }
}

/// The [`Visible`] members for most structs.
struct Unreserved<'de>(Pairs<'de>);

impl<'de> Iterator for Unreserved<'de> {
    type Item = Member<'de>;

    #[inline(always)]
    fn next(&mut self) -> Option<Member<'de>> {
        loop {
            let (key, value) = self.0.next()?;
            if key.reserved().is_none() {
                return Some((key, value));
            }
        }
    }
}

pub(super) struct BodyMembers<'de, 't, I> {
    source: &'t Source<'de, 't>,
    members: I,
    /// The value of the key that was read last.
    value: Tree<'de>,
}

impl<'de, I: Iterator<Item = Member<'de>>> MapAccess<'de> for BodyMembers<'de, '_, I> {
    type Error = Error;

    #[inline(always)]
    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        let Some((key, value)) = self.members.next() else { return Ok(None) };
        self.value = value;

        let (text, leaf) = (self.source.text, Tree::leaf(key));
        let reader = Reader::new(self.source, &leaf);
        let key = match text.get(key.inside()) {
            Some(name) if !text.escapes || !has_backslash(text.line.as_bytes(), key.inside()) => {
                seed.deserialize(PlainKey { name, reader })
            }
            _ => read_escaped_key(self.source, key.range(), seed),
        };
        key.map(Some).map_err(|error| error.in_key(self.source.address(value.root)))
    }

    #[inline(always)]
    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        Reader::new(self.source, &self.value).read_part(seed)
    }

    /// The default method is not inlined.
    #[inline(always)]
    fn next_value<V: Deserialize<'de>>(&mut self) -> Result<V, Error> {
        self.next_value_seed(PhantomData)
    }
}

#[cold]
#[inline(never)]
fn read_escaped_key<'de, K: DeserializeSeed<'de>>(
    source: &Source<'de, '_>,
    key: Range<usize>,
    seed: K,
) -> Result<K::Value, Error> {
    seed.deserialize(Reader::new(source, &Tree::leaf(Entry::new(Tag::Key, key))))
}

impl<'de> de::Deserializer<'de> for BodyReader<'de, '_> {
    type Error = Error;

    /// Maps and [buffered](super::buffered) types call this method.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let fields: Reserved = if buffers::<V>() {
            self.reserved(is_buffer::<V::Value>())
        } else if self.type_field == TypeField::Hidden {
            &[]
        } else {
            &["type"]
        };
        self.visit(fields, visitor)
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
        let variant = variant.map_err(|error: Error| error.at(KIND, true))?;
        let type_field = if self.type_field == TypeField::Kept { TypeField::Kept } else { TypeField::Hidden };
        Ok((variant, Self { type_field, ..self }))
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
