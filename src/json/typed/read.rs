//! A serde deserializer for a value in a tape.
//!
//! Each method tests for the tag that its type usually has. All other tags share code that is not inlined.
//!
//! Debug builds inline nothing: their stack frames would become too large for deeply nested values.

use std::borrow::Cow;
use std::iter;
use std::marker::PhantomData;
use std::ops::Range;

use serde_core::de::value::{BorrowedStrDeserializer, MapDeserializer};
use serde_core::de::{
    self, Deserialize, DeserializeSeed, Deserializer as _, EnumAccess, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};

use super::error::{Error, array_of, numbered_nan};
use super::name::{RAW_VALUE, is_exact};
use super::record_rules::{INTEGER_MARK, KEY_MARK};
use crate::json::naturals::Naturals;
use crate::json::number::{Number, double, natural, varying_natural};
use crate::json::scalar::scalar_len;
use crate::json::tape::{Entry, Pairs, Tag, Tree};
use crate::json::text::Text;
use crate::json::unescape::{string_at, unescape};
use crate::json::value::Value;

/// An array with more entries gives no hint of its length. Counting would wait for a cache miss at each element.
const COUNTED_ENTRIES_MAX: usize = 16 * 1024;

/// The text that all readers of a value share.
pub(super) struct Source<'de, 't> {
    pub(super) text: Text<'de>,
    /// The sorted addresses of keys to skip, because they occur again later in their object. Empty in a first attempt.
    pub(super) superseded: &'t [usize],
    /// With `Some`, a float reads `null` as NaN, and every type reads the nulls at these sorted addresses as NaN.
    pub(super) nans: Option<&'t [usize]>,
    pub(super) marks: Marks,
}

/// Which types read a key with a [`KEY_MARK`] without its quotes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Marks {
    Ignored,
    /// Those that copy its text, such as [`Value`].
    ForText,
    /// Also those that accept any value, such as serde's buffer.
    ForAny,
    /// The same, also for a key with an [`INTEGER_MARK`].
    WithIntegers,
}

impl<'de> Source<'de, '_> {
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) const fn new(text: Text<'de>) -> Self {
        // A copy with the padding would wait for the store of the flag.
        let text = Text { line: text.line, escapes: text.escapes };
        Self { text, superseded: &[], nans: None, marks: Marks::Ignored }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn address(&self, entry: Entry) -> usize {
        self.bytes().as_ptr().addr() + entry.range().start
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    const fn bytes(&self) -> &'de [u8] {
        self.text.line.as_bytes()
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn is_superseded(&self, key: Entry) -> bool {
        !self.superseded.is_empty() && is_among(self.superseded, self.address(key))
    }
}

#[cold]
#[inline(never)]
fn is_among(sorted: &[usize], address: usize) -> bool {
    sorted.binary_search(&address).is_ok()
}

/// Reads one key or value. Its two references are passed in registers.
#[derive(Clone, Copy)]
pub(super) struct Reader<'de, 't> {
    source: &'t Source<'de, 't>,
    tree: &'t Tree<'t>,
}

impl<'de, 't> Reader<'de, 't> {
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) const fn new(source: &'t Source<'de, 't>, tree: &'t Tree<'t>) -> Self {
        Self { source, tree }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    const fn tag(self) -> Tag {
        self.tree.root.tag
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn raw(self) -> &'de str {
        let entry = self.marked_key().map_or(self.tree.root, |range| Entry::new(Tag::Scalar, range));
        Value::at(self.source.text, entry).raw()
    }

    /// The range between the quotes, if this is a key of a record that was written as a number, `true` or `false`.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn marked_key(self) -> Option<Range<usize>> {
        if self.source.marks == Marks::Ignored { None } else { self.scalar_before_mark() }
    }

    /// Reads a marked key. serde would take a `u64` for the index of a field or variant, but refuses an `i64` there.
    #[cold]
    fn visit_marked_key<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let inside = self.tree.root.inside();
        match self.source.text.line[inside.clone()].parse() {
            Ok(number @ 0..) if self.source.bytes()[inside.start] != b'-' => visitor.visit_i64(number),
            _ => self.visit_scalar(inside, visitor),
        }
    }

    #[cold]
    #[inline(never)]
    fn scalar_before_mark(self) -> Option<Range<usize>> {
        let is_marked = self.tag() == Tag::Key
            && match self.source.bytes()[self.tree.root.range().end] {
                KEY_MARK => true,
                INTEGER_MARK => self.source.marks == Marks::WithIntegers,
                _ => false,
            };
        if is_marked { self.scalar() } else { None }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn first_byte(self) -> u8 {
        self.source.bytes()[self.tree.root.range().start]
    }

    /// Marks this value as the wrong one, unless the error is in an inner value.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn locate<T>(self, result: Result<T, Error>) -> Result<T, Error> {
        result.map_err(|error| error.at(self.source.address(self.tree.root), true))
    }

    /// Reads the value as a part of an array, object or enum.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn read_part<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self).map_err(|error| error.at(self.source.address(self.tree.root), false))
    }

    /// The range of a number, `true`, `false` or `null`. As a key, it is between quotes.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn scalar(self) -> Option<Range<usize>> {
        match self.tag() {
            Tag::Natural | Tag::Negative | Tag::Scalar => Some(self.tree.root.range()),
            Tag::Key => {
                let inside = self.tree.root.inside();
                (scalar_len(&self.source.bytes()[inside.start..]) == Some(inside.len())).then_some(inside)
            }
            _ => None,
        }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn visit_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let text = self.source.text;
        let string = text.get(self.tree.root.inside()).expect("the entry belongs to the text");
        if text.escapes { visit_escaped(string, visitor) } else { visitor.visit_borrowed_str(string) }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn visit_natural<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u64(natural(self.source.bytes(), self.tree.root.range()))
    }

    /// Reads a [`Tag::Natural`] or [`Tag::Negative`]. Signs are often random, so an `i64` needs no branch on them.
    /// Add none on `sign`: see "A compiler bug" in `.github/CONTRIBUTING.md`.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn visit_signed<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let Range { start, end } = self.tree.root.range();
        let sign = u8::from(self.tag() == Tag::Negative);
        let magnitude = varying_natural(self.source.bytes(), start + usize::from(sign)..end).cast_signed();
        let number = magnitude * (1 - 2 * i64::from(sign));
        match u64::try_from(number) {
            Ok(natural) => visitor.visit_u64(natural),
            Err(_) => visitor.visit_i64(number),
        }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn visit_scalar<V: Visitor<'de>>(self, range: Range<usize>, visitor: V) -> Result<V::Value, Error> {
        match self.source.bytes()[range.start] {
            b't' => visitor.visit_bool(true),
            b'f' => visitor.visit_bool(false),
            b'n' => match self.listed_nan() {
                Some(number) => visitor.visit_f64(number),
                None => visitor.visit_unit(),
            },
            _ => match Number::decode(self.source.text.line, range) {
                Some(Number::Unsigned(number)) => visitor.visit_u64(number),
                Some(Number::Signed(number)) => visitor.visit_i64(number),
                Some(Number::Float(number)) => visitor.visit_f64(number),
                None => Err(Error::expected("a number")),
            },
        }
    }

    /// The NaN that stands for this `null`, if the source lists it.
    #[inline]
    fn listed_nan(self) -> Option<f64> {
        self.source.nans?.binary_search(&self.source.address(self.tree.root)).ok().map(numbered_nan)
    }

    /// Whether a float reads this value as NaN.
    #[inline]
    fn is_nan(self) -> bool {
        self.source.nans.is_some() && self.tag() == Tag::Scalar && self.first_byte() == b'n'
    }

    /// The value as a double, if it is a number in range or [stands for NaN](Self::is_nan).
    #[inline(never)]
    fn double(self) -> Option<f64> {
        double(self.source.text.line, self.scalar()?).or_else(|| self.is_nan().then_some(f64::NAN))
    }

    #[inline(never)]
    fn deserialize_scalar<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.scalar() {
            Some(range) => self.locate(self.visit_scalar(range, visitor)),
            None => self.deserialize_any(visitor),
        }
    }

    /// Reads the text of a number with `read`, and other values by their type.
    #[inline]
    fn deserialize_number<V: Visitor<'de>>(
        self,
        visitor: V,
        read: impl FnOnce(V, &str) -> Result<V::Value, Error>,
    ) -> Result<V::Value, Error> {
        match self.scalar().and_then(|range| self.source.text.get(range)) {
            Some(text) if matches!(text.as_bytes(), [..=b'9', ..]) => self.locate(read(visitor, text)),
            _ => self.deserialize_scalar(visitor),
        }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn visit_array<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.visit_elements(self.tree.elements(), visitor)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn visit_naturals<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.visit_elements(Naturals::new(self.source.bytes(), self.tree.root), visitor)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn visit_elements<'e, V: Visitor<'de>>(
        self,
        all: impl Iterator<Item = Tree<'e>> + Clone,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let is_countable = self.tree.inner.len() <= COUNTED_ENTRIES_MAX;
        let mut elements = Elements { source: self.source, unread: all.clone(), is_countable };
        let value = visitor.visit_seq(&mut elements)?;
        if elements.unread.clone().next().is_none() { Ok(value) } else { Err(too_many(all, elements.unread)) }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn visit_object<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let mut object = Object::new(self);
        let value = visitor.visit_map(&mut object)?;
        match object.pairs.next() {
            None => Ok(value),
            Some(_) => Err(Error::expected("an object with fewer fields")),
        }
    }

    /// Reads a variant of an enum from the only member of an object.
    #[inline(never)]
    fn visit_member<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let mut object = Object::new(self);
        if self.tag() == Tag::Object
            && let Some((key, value)) = object.next()
            && object.next().is_none()
        {
            let key = Tree::leaf(key);
            return visitor.visit_enum(Variant { name: Reader::new(self.source, &key), value: Some(&value) });
        }
        Err(Error::expected("a name, or an object with one field"))
    }
}

#[cold]
fn too_many<I: Iterator>(all: I, unread: I) -> Error {
    Error::expected(array_of(all.count() - unread.count()))
}

#[cold]
pub(super) fn visit_escaped<'de, V: Visitor<'de>>(string: &'de str, visitor: V) -> Result<V::Value, Error> {
    match unescape(string) {
        Some(Cow::Borrowed(string)) => visitor.visit_borrowed_str(string),
        Some(Cow::Owned(string)) => visitor.visit_string(string),
        None => Err(Error::expected("a string")),
    }
}

/// Defines methods that call `$visit` for the usual tags of their type.
macro_rules! usually {
    ($tags:pat => $visit:ident: $($method:ident($($unused:ty),*))*) => {$(
        #[inline]
        fn $method<V: Visitor<'de>>(self, $(_: $unused,)* visitor: V) -> Result<V::Value, Error> {
            match self.tag() {
                $tags => self.locate(self.$visit(visitor)),
                _ => self.deserialize_any(visitor),
            }
        }
    )*};
}

macro_rules! integers {
    ($tags:pat => $visit:ident: $($method:ident)*) => {$(
        #[cfg_attr(not(debug_assertions), inline(always))]
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            match self.tag() {
                $tags => self.locate(self.$visit(visitor)),
                _ => self.deserialize_scalar(visitor),
            }
        }
    )*};
}

impl<'de> de::Deserializer<'de> for Reader<'de, '_> {
    type Error = Error;

    #[inline(never)]
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.locate(match self.tag() {
            Tag::Key if self.source.marks >= Marks::ForAny && self.marked_key().is_some() => {
                self.visit_marked_key(visitor)
            }
            Tag::Key | Tag::String => self.visit_string(visitor),
            Tag::Natural => self.visit_natural(visitor),
            Tag::Negative | Tag::Scalar => self.visit_scalar(self.tree.root.range(), visitor),
            Tag::Naturals => self.visit_naturals(visitor),
            Tag::Array => self.visit_array(visitor),
            Tag::Object => self.visit_object(visitor),
        })
    }

    usually! { Tag::Key | Tag::String => visit_string: deserialize_char() deserialize_str() deserialize_string() }
    usually! {
        Tag::Array => visit_array:
        deserialize_seq() deserialize_tuple(usize) deserialize_tuple_struct(&'static str, usize)
    }
    usually! { Tag::Object => visit_object: deserialize_map() deserialize_struct(&'static str, &'static [&'static str]) }
    integers! { Tag::Natural => visit_natural: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 }
    integers! {
        Tag::Natural | Tag::Negative => visit_signed:
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64
    }

    #[inline]
    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.first_byte() {
            first @ (b't' | b'f') => self.locate(visitor.visit_bool(first == b't')),
            _ => self.deserialize_scalar(visitor),
        }
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_number(visitor, |visitor, text| match (text.parse(), text.parse()) {
            (Ok(number), _) => visitor.visit_u128(number),
            (_, Ok(number)) => visitor.visit_i128(number),
            _ => Err(Error::expected("an integer of 128 bits")),
        })
    }

    fn deserialize_u128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_i128(visitor)
    }

    #[inline]
    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.is_nan() {
            return self.locate(visitor.visit_f32(f32::NAN));
        }
        self.deserialize_number(visitor, |visitor, text| match text.parse() {
            Ok(number) if f32::is_finite(number) => visitor.visit_f32(number),
            _ => Err(Error::expected("a number")),
        })
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.double() {
            Some(number) => self.locate(visitor.visit_f64(number)),
            None => self.deserialize_scalar(visitor),
        }
    }

    /// Reads a name. Refuses a number, which code derived by serde would accept.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.locate(match self.tag() {
            Tag::Key | Tag::String => self.visit_string(visitor),
            _ => Err(Error::expected("a string")),
        })
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if !matches!(self.tag(), Tag::Key | Tag::String) {
            return self.deserialize_any(visitor);
        }
        self.locate(match string_at(self.source.text, self.tree.root) {
            Some(Cow::Borrowed(text)) => visitor.visit_borrowed_bytes(text.as_bytes()),
            Some(Cow::Owned(text)) => visitor.visit_byte_buf(text.into_bytes()),
            None => Err(Error::expected("a string")),
        })
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_bytes(visitor)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.tag() == Tag::Scalar && self.first_byte() == b'n' {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    #[inline]
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        if is_exact(name) {
            return visitor.visit_borrowed_str(self.raw());
        }
        if name == RAW_VALUE {
            return visit_raw_value(self.raw(), visitor);
        }
        visitor.visit_newtype_struct(self)
    }

    #[inline]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.locate(match self.tag() {
            Tag::Key | Tag::String => visitor.visit_enum(Variant { name: self, value: None }),
            _ => self.visit_member(visitor),
        })
    }

    #[inline]
    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    serde_core::forward_to_deserialize_any! { unit unit_struct }
}

/// Passes JSON text to `serde_json::value::RawValue`, which expects a map with the text as its only member.
pub(super) fn visit_raw_value<'de, V: Visitor<'de>>(text: &'de str, visitor: V) -> Result<V::Value, Error> {
    let member = (RAW_VALUE, BorrowedStrDeserializer::new(text));
    visitor.visit_map(MapDeserializer::new(iter::once(member)))
}

/// The unread elements of an array.
struct Elements<'de, 't, I> {
    source: &'t Source<'de, 't>,
    unread: I,
    is_countable: bool,
}

impl<'de, 'e, I: Iterator<Item = Tree<'e>> + Clone> SeqAccess<'de> for &mut Elements<'de, '_, I> {
    type Error = Error;

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        let Some(element) = self.unread.next() else { return Ok(None) };
        Reader::new(self.source, &element).read_part(seed).map(Some)
    }

    /// The default method is not inlined.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_element<T: Deserialize<'de>>(&mut self) -> Result<Option<T>, Error> {
        self.next_element_seed(PhantomData)
    }

    /// The exact number lets a collection allocate once. A long array gives none: see [`COUNTED_ENTRIES_MAX`].
    #[inline]
    fn size_hint(&self) -> Option<usize> {
        self.is_countable.then(|| self.unread.clone().count())
    }
}

/// The unread members of an object.
struct Object<'de, 't> {
    source: &'t Source<'de, 't>,
    pairs: Pairs<'t>,
    /// The value of the key that was read last.
    value: Tree<'t>,
}

impl<'de, 't> Object<'de, 't> {
    #[cfg_attr(not(debug_assertions), inline(always))]
    const fn new(reader: Reader<'de, 't>) -> Self {
        Self { source: reader.source, pairs: reader.tree.pairs(), value: Tree::EMPTY }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next(&mut self) -> Option<(Entry, Tree<'t>)> {
        loop {
            let (key, value) = self.pairs.next()?;
            if !self.source.is_superseded(key) {
                return Some((key, value));
            }
        }
    }
}

impl<'de> MapAccess<'de> for &mut Object<'de, '_> {
    type Error = Error;

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        let Some((key, value)) = self.next() else { return Ok(None) };
        self.value = value;
        let key = seed.deserialize(Reader::new(self.source, &Tree::leaf(key)));
        key.map(Some).map_err(|error| error.in_key(self.source.address(value.root)))
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        Reader::new(self.source, &self.value).read_part(seed)
    }

    #[inline]
    fn size_hint(&self) -> Option<usize> {
        Some(self.pairs.clone().count())
    }

    /// The default method is not inlined.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_value<V: Deserialize<'de>>(&mut self) -> Result<V, Error> {
        self.next_value_seed(PhantomData)
    }
}

/// A variant of an enum. In JSON, it is a string or the only member of an object.
struct Variant<'de, 't> {
    name: Reader<'de, 't>,
    value: Option<&'t Tree<'t>>,
}

impl<'de, 't> Variant<'de, 't> {
    #[inline]
    fn value(self, expected: &'static str) -> Result<Reader<'de, 't>, Error> {
        let value = self.value.ok_or_else(|| Error::expected(expected))?;
        Ok(Reader::new(self.name.source, value))
    }
}

impl<'de> EnumAccess<'de> for Variant<'de, '_> {
    type Error = Error;
    type Variant = Self;

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Error> {
        match (seed.deserialize(self.name), self.value) {
            (Ok(name), _) => Ok((name, self)),
            (Err(error), Some(value)) => Err(error.in_key(self.name.source.address(value.root))),
            (Err(error), None) => Err(error),
        }
    }
}

impl<'de> VariantAccess<'de> for Variant<'de, '_> {
    type Error = Error;

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn unit_variant(self) -> Result<(), Error> {
        self.value.map_or(Ok(()), |value| Deserialize::deserialize(Reader::new(self.name.source, value)))
    }

    #[inline]
    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        self.value("an object with one field")?.read_part(seed)
    }

    #[inline]
    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Error> {
        self.value("an object with one field, whose value is an array")?.deserialize_seq(visitor)
    }

    #[inline]
    fn struct_variant<V: Visitor<'de>>(
        self,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.value("an object with one field, whose value is an object")?.deserialize_map(visitor)
    }
}
