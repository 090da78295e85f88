//! Reads the key of a field of a body.

use serde_core::de::{Deserializer, Visitor};

use super::error::Error;
use super::read::{Reader, Source};
use crate::json::tape::{Entry, Tag, Tree};
use crate::json::text::Text;

/// A key in its text. As a string without escapes, it needs no [`Reader`].
#[derive(Clone, Copy)]
pub(super) struct Key<'de> {
    pub(super) text: Text<'de>,
    pub(super) entry: Entry,
}

impl<'de> Key<'de> {
    #[inline(always)]
    fn with_reader<T>(self, read: impl FnOnce(Reader<'de, '_>) -> T) -> T {
        with_reader(&self.text.line[self.entry.range()], self.text.escapes, read)
    }
}

/// Takes the parts of a key one by one, so that they stay in registers.
#[inline(never)]
fn with_reader<'de, T>(line: &'de str, escapes: bool, read: impl FnOnce(Reader<'de, '_>) -> T) -> T {
    let whole = Tree::leaf(Entry::new(Tag::Key, 0..line.len()));
    read(Reader::new(&Source::new(Text { line, escapes }), &whole))
}

macro_rules! forward_to_reader {
    ($($method:ident($($name:ident: $type:ty),*))*) => {$(
        #[inline]
        fn $method<V: Visitor<'de>>(self, $($name: $type,)* visitor: V) -> Result<V::Value, Error> {
            self.with_reader(|reader| reader.$method($($name,)* visitor))
        }
    )*};
}

impl<'de> Deserializer<'de> for Key<'de> {
    type Error = Error;

    #[inline(always)]
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.text.get(self.entry.inside()) {
            Some(name) if !self.text.escapes => visitor.visit_borrowed_str(name),
            _ => self.with_reader(|reader| reader.deserialize_str(visitor)),
        }
    }

    #[inline(always)]
    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_any(visitor)
    }

    serde_core::forward_to_deserialize_any! { char str string }

    forward_to_reader! {
        deserialize_ignored_any() deserialize_bool() deserialize_f32() deserialize_f64()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128()
        deserialize_bytes() deserialize_byte_buf()
        deserialize_option() deserialize_unit() deserialize_seq() deserialize_map() deserialize_tuple(length: usize)
        deserialize_unit_struct(name: &'static str) deserialize_newtype_struct(name: &'static str)
        deserialize_tuple_struct(name: &'static str, length: usize)
        deserialize_struct(name: &'static str, fields: &'static [&'static str])
        deserialize_enum(name: &'static str, variants: &'static [&'static str])
    }
}
