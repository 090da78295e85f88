//! Reads the body of a request in one [pass](crate::json::pass), by the rules of [`read_body`](super::read_body).

use std::marker::PhantomData;
use std::ops::Range;

use serde_core::de::value::{BorrowedBytesDeserializer, StrDeserializer};
use serde_core::de::{
    self, Deserialize, DeserializeSeed, EnumAccess, IgnoredAny, MapAccess, VariantAccess, Visitor,
};

use super::find_type::{TYPE_KEY, find_type};
use super::name::{RAW_VALUE, is_exact};
use super::pass_value::Fallback;
use super::read_body::has_reserved;
use super::type_names::buffers;
use crate::json::pass::Pass;
use crate::json::tape::{Entry, Tag};

/// A pass over a line, and the fields of its body that the node needs.
pub(crate) struct BodyPass<'de, 'm> {
    pub(crate) pass: Pass<'de, 'm>,
    /// The value of `type`.
    kind: &'de str,
    /// Whether the pass has stepped over `kind`. Until then, it is missing or only probable.
    has_kind: bool,
    /// The field `type` that has selected a variant, or an empty range. The body must have no other one.
    guess: Range<usize>,
    pub(crate) msg_id: Option<&'de str>,
    /// The position of the opening bracket.
    pub(crate) start: usize,
    has_more: bool,
}

impl<'de, 'm> BodyPass<'de, 'm> {
    #[inline(always)]
    pub(crate) const fn new(pass: Pass<'de, 'm>) -> Self {
        Self { pass, kind: "", has_kind: false, guess: 0..0, msg_id: None, start: 0, has_more: true }
    }

    /// Steps into the body, which is the next value. A type can then be deserialized from `self`.
    #[inline(always)]
    pub(crate) fn open(&mut self) -> Option<()> {
        (self.has_kind, self.guess, self.msg_id) = (false, 0..0, None);
        self.start = self.pass.at();
        Fallback::watch();
        self.rewind().ok()
    }

    #[inline(always)]
    fn rewind(&mut self) -> Result<(), Fallback> {
        self.has_more = true;
        self.pass.enter_body(self.start).ok_or(Fallback)
    }

    /// Steps out of the body, and returns its `type`. Returns `None` for a response, and at any doubt.
    #[inline(always)]
    pub(crate) fn close(&mut self) -> Option<&'de str> {
        if self.has_more {
            self.skip_members().ok()?;
        }
        (self.has_kind && self.pass.has_left_body() && !Fallback::was_shown()).then_some(self.kind)
    }

    #[inline(never)]
    fn skip_members(&mut self) -> Result<(), Fallback> {
        while self.next_name(&[])?.is_some() {
            self.pass.part(PhantomData::<IgnoredAny>, b'}', &mut self.has_more)?;
        }
        Ok(())
    }

    /// Gives up if `read` fails, because a type can ignore the error.
    #[inline(always)]
    fn step<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T, Fallback>) -> Result<T, Fallback> {
        let result = read(self);
        if result.is_err() {
            self.pass.give_up();
        }
        result
    }

    /// Steps to the value of the next field that a type with these `fields` gets. Returns the start of its key, and its name.
    #[inline(always)]
    fn next_name(&mut self, fields: &[&str]) -> Result<Option<(usize, &'de [u8])>, Fallback> {
        while self.has_more {
            let key = self.pass.at();
            let name: &[u8] = if key == self.guess.start {
                self.has_kind = true;
                self.pass.move_to(self.guess.end);
                b"type"
            } else if self.pass.separator(r#""msg_id":"#).is_some() {
                // Of repeated keys, the last one counts.
                let digits = self.pass.digits().ok_or(Fallback)?;
                self.msg_id = Some(self.pass.text().get(digits).ok_or(Fallback)?);
                b"msg_id"
            } else {
                match self.pass.key().ok_or(Fallback)? {
                    b"type" if self.guess.is_empty() => self.read_kind()?,
                    b"type" | b"in_reply_to" => return Err(Fallback),
                    name => return Ok(Some((key, name))),
                }
                b"type"
            };

            if fields.iter().any(|field| field.as_bytes() == name) {
                // No later step sees the end of this `msg_id`, which can have further digits.
                if !self.pass.is_after_value() {
                    return Err(Fallback);
                }
                self.pass.move_to(key);
                return Ok(Some((key, self.pass.key().ok_or(Fallback)?)));
            }
            self.has_more = self.pass.more(b'}').ok_or(Fallback)?;
        }
        Ok(None)
    }

    #[inline(never)]
    fn read_kind(&mut self) -> Result<(), Fallback> {
        self.kind = self.pass.plain().ok_or(Fallback)?;
        self.has_kind = true;
        Ok(())
    }

    /// Reads the probable `type`, before the other fields. Steps over it only if it is the first one.
    #[inline(always)]
    fn guess_kind(&mut self) -> Option<()> {
        let first = self.pass.at();
        let mut key = first;
        if self.pass.separator(TYPE_KEY).is_none() {
            key = find_type(self.pass.bytes(), first)?;
            self.pass.move_to(key);
            self.pass.separator(TYPE_KEY)?;
        }
        self.kind = self.pass.plain()?;
        self.guess = key..self.pass.at();

        if key == first {
            self.has_kind = true;
            self.has_more = self.pass.more(b'}')?;
        } else {
            self.pass.move_to(first);
        }
        Some(())
    }

    #[inline(always)]
    fn visit<V: Visitor<'de>, const IS_STRUCT: bool>(
        &mut self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        if has_reserved(fields) {
            // The guess can have stepped over `type`.
            self.rewind()?;
            return self.step(|body| visitor.visit_map(Members::<IS_STRUCT, true> { body, fields }));
        }
        self.step(
            #[inline(always)]
            |body| visitor.visit_map(Members::<IS_STRUCT, false> { body, fields }),
        )
    }
}

/// The part of the body that a type with these `fields` gets. A struct gets its keys as bytes, which need fewer checks.
struct Members<'de, 'm, 'b, const IS_STRUCT: bool, const HAS_RESERVED: bool> {
    body: &'b mut BodyPass<'de, 'm>,
    fields: &'static [&'static str],
}

impl<'de, const IS_STRUCT: bool, const HAS_RESERVED: bool> MapAccess<'de>
    for Members<'de, '_, '_, IS_STRUCT, HAS_RESERVED>
{
    type Error = Fallback;

    #[inline(always)]
    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Fallback> {
        let fields = if HAS_RESERVED { self.fields } else { &[] };
        self.body.step(
            #[inline(always)]
            |body| {
                let Some((key, name)) = body.next_name(fields)? else { return Ok(None) };
                // If the type does not read the value, the body stays open.
                body.has_more = false;
                if IS_STRUCT {
                    return seed.deserialize(BorrowedBytesDeserializer::new(name)).map(Some);
                }
                body.pass.map_key(Entry::new(Tag::Key, key..key + name.len() + 2), seed).map(Some)
            },
        )
    }

    #[inline(always)]
    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Fallback> {
        self.body.pass.part(seed, b'}', &mut self.body.has_more)
    }

    /// The default method is not inlined.
    #[inline(always)]
    fn next_key<K: Deserialize<'de>>(&mut self) -> Result<Option<K>, Fallback> {
        self.next_key_seed(PhantomData)
    }

    /// The default method is not inlined.
    #[inline(always)]
    fn next_value<V: Deserialize<'de>>(&mut self) -> Result<V, Fallback> {
        self.next_value_seed(PhantomData)
    }
}

impl<'de> de::Deserializer<'de> for &mut BodyPass<'de, '_> {
    type Error = Fallback;

    /// A map gets the field `type`, unless that has selected a variant.
    ///
    /// Only the other reader can find which ids a [buffered](super::buffered) type needs.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
        if buffers::<V>() {
            return self.step(|_| Err(Fallback));
        }
        let is_in_variant = !self.guess.is_empty();
        self.visit::<V, false>(if is_in_variant { &[] } else { &["type"] }, visitor)
    }

    #[inline]
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        self.visit::<V, true>(fields, visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
        self.step(|body| visitor.visit_some(body))
    }

    /// A type that takes the text of the whole body gains nothing from one pass.
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        let is_text = is_exact(name) || name == RAW_VALUE;
        self.step(|body| if is_text { Err(Fallback) } else { visitor.visit_newtype_struct(body) })
    }

    /// Ignores all fields.
    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
        self.step(|_| visitor.visit_unit())
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
        self.deserialize_unit(visitor)
    }

    #[inline]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        self.step(|body| visitor.visit_enum(body))
    }

    serde_core::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf seq tuple tuple_struct map
        identifier
    }
}

impl<'de> EnumAccess<'de> for &mut BodyPass<'de, '_> {
    type Error = Fallback;
    type Variant = Self;

    #[inline(always)]
    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Fallback> {
        // An enum inside a variant has the same `type`.
        if self.guess.is_empty() {
            self.step(
                #[inline(always)]
                |body| body.guess_kind().ok_or(Fallback),
            )?;
        }
        Ok((seed.deserialize(StrDeserializer::new(self.kind))?, self))
    }
}

impl<'de> VariantAccess<'de> for &mut BodyPass<'de, '_> {
    type Error = Fallback;

    #[inline]
    fn unit_variant(self) -> Result<(), Fallback> {
        Ok(())
    }

    #[inline]
    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Fallback> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, _: V) -> Result<V::Value, Fallback> {
        Err(Fallback)
    }

    #[inline]
    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        self.visit::<V, true>(fields, visitor)
    }
}
