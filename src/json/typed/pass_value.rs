//! A serde deserializer that checks and decodes a value in one [pass](crate::json::pass).
//!
//! It reads the usual form of the usual types. For each other value it writes a tape, and calls the [`Reader`] of tapes. So
//! a type gets the same values from both.
//!
//! Debug builds inline nothing: their stack frames would become too large for deeply nested values.

use std::cell::Cell;
use std::fmt;
use std::marker::PhantomData;

use serde_core::de::value::BorrowedBytesDeserializer;
use serde_core::de::{
    self, Deserialize, DeserializeSeed, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor,
};

use super::error::Error;
use super::name::{RAW_VALUE, is_exact};
use super::read::{Reader, Source, visit_escaped};
use crate::json::pass::Pass;
use crate::json::tape::{Entry, Tag, Tree};

/// Ends a pass. It has no cause, because the line is read again by a reader that can explain errors.
pub(crate) struct Fallback;

thread_local! {
    static WAS_SHOWN: Cell<bool> = const { Cell::new(false) };
}

impl Fallback {
    /// Starts to watch whether an error is turned into text. A type can keep that text and go on.
    #[inline(always)]
    pub(super) fn watch() {
        WAS_SHOWN.set(false);
    }

    #[inline(always)]
    pub(super) fn was_shown() -> bool {
        WAS_SHOWN.get()
    }
}

impl fmt::Display for Fallback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        WAS_SHOWN.set(true);
        f.write_str("the line cannot be read in one pass")
    }
}

impl fmt::Debug for Fallback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Fallback {}

impl de::Error for Fallback {
    #[inline]
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self
    }
}

impl<'de> Pass<'de, '_> {
    /// Gives up if `read` fails. A type can ignore an error and go on, but the position is then inside a value.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn step<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T, Fallback>) -> Result<T, Fallback> {
        let result = read(self);
        if result.is_err() {
            self.give_up();
        }
        result
    }

    /// Reads the next value from its tape.
    #[inline(never)]
    fn taped<T>(&mut self, read: impl FnOnce(Reader<'de, '_>) -> Result<T, Error>) -> Result<T, Fallback> {
        self.step(|pass| {
            let (text, tree) = pass.value().ok_or(Fallback)?;
            read(Reader::new(&Source::new(text), &tree)).map_err(|_| Fallback)
        })
    }

    #[cold]
    #[inline(never)]
    fn rarely_taped<T>(
        &mut self,
        read: impl FnOnce(Reader<'de, '_>) -> Result<T, Error>,
    ) -> Result<T, Fallback> {
        self.taped(read)
    }

    /// Reads an element or the value of a field, and the comma or bracket after it. Sets whether another one follows.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn part<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
        closing: u8,
        has_more: &mut bool,
    ) -> Result<T::Value, Fallback> {
        self.step(
            #[cfg_attr(not(debug_assertions), inline(always))]
            |pass| {
                let start = pass.at();
                let value = seed.deserialize(&mut *pass)?;
                // A type that reads nothing would accept `[,1]`.
                if pass.at() == start {
                    return Err(Fallback);
                }
                *has_more = pass.more(closing).ok_or(Fallback)?;
                Ok(value)
            },
        )
    }

    /// Passes a key that is checked to a map.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn map_key<K: DeserializeSeed<'de>>(&self, key: Entry, seed: K) -> Result<K::Value, Fallback> {
        let source = Source::new(self.text());
        seed.deserialize(Reader::new(&source, &Tree::leaf(key))).map_err(|_| Fallback)
    }

    /// Reads an array or object with `visit`.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn parts<T, const IS_STRUCT: bool>(
        &mut self,
        [opening, closing]: [u8; 2],
        visit: impl FnOnce(Parts<'de, '_, '_, IS_STRUCT>) -> Result<T, Fallback>,
    ) -> Result<T, Fallback> {
        self.step(
            #[cfg_attr(not(debug_assertions), inline(always))]
            |pass| {
                let has_more = pass.open(opening, closing).ok_or(Fallback)?;
                visit(Parts { pass, has_more })
            },
        )
    }
}

#[cfg_attr(not(debug_assertions), inline(always))]
fn visit_signed<'de, V: Visitor<'de>>(visitor: V, number: i64) -> Result<V::Value, Fallback> {
    match u64::try_from(number) {
        Ok(natural) => visitor.visit_u64(natural),
        Err(_) => visitor.visit_i64(number),
    }
}

/// Defines methods that read a tape.
macro_rules! taped {
    ($($method:ident($($name:ident: $type:ty),*))*) => {$(
        #[inline]
        fn $method<V: Visitor<'de>>(self, $($name: $type,)* visitor: V) -> Result<V::Value, Fallback> {
            self.taped(|reader| reader.$method($($name,)* visitor))
        }
    )*};
}

/// Defines methods that pass the result of `$read` to `$visit`, and read a tape for all other values.
macro_rules! usually {
    ($read:ident => $visit:path: $($method:ident)*) => {$(
        #[cfg_attr(not(debug_assertions), inline(always))]
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
            match self.$read() {
                Some(value) => self.step(|_| $visit(visitor, value)),
                None => self.rarely_taped(|reader| reader.$method(visitor)),
            }
        }
    )*};
}

impl<'de> de::Deserializer<'de> for &mut Pass<'de, '_> {
    type Error = Fallback;

    taped! {
        deserialize_any() deserialize_i128() deserialize_u128() deserialize_f32() deserialize_char()
        deserialize_bytes() deserialize_byte_buf() deserialize_unit() deserialize_unit_struct(name: &'static str)
        deserialize_identifier() deserialize_ignored_any()
    }

    usually! { unsigned => V::visit_u64: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 }
    usually! { signed => visit_signed: deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 }
    usually! { decimal => V::visit_f64: deserialize_f64 }
    usually! { boolean => V::visit_bool: deserialize_bool }

    #[inline]
    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
        self.step(|pass| {
            let (inside, escapes) = pass.string().ok_or(Fallback)?;
            let string = pass.text().get(inside).ok_or(Fallback)?;
            if escapes {
                visit_escaped(string, visitor).map_err(|_| Fallback)
            } else {
                visitor.visit_borrowed_str(string)
            }
        })
    }

    #[inline]
    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
        self.deserialize_str(visitor)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
        self.step(
            #[cfg_attr(not(debug_assertions), inline(always))]
            |pass| if pass.token("null").is_some() { visitor.visit_none() } else { visitor.visit_some(pass) },
        )
    }

    #[inline]
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        if name == RAW_VALUE {
            return self.taped(move |reader| reader.deserialize_newtype_struct(name, visitor));
        }
        self.step(|pass| {
            if !is_exact(name) {
                return visitor.visit_newtype_struct(pass);
            }
            let (text, tree) = pass.value().ok_or(Fallback)?;
            visitor.visit_borrowed_str(text.get(tree.root.range()).ok_or(Fallback)?)
        })
    }

    #[inline]
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
        self.parts::<_, false>(*b"[]", |elements| visitor.visit_seq(elements))
    }

    #[inline]
    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Fallback> {
        self.deserialize_seq(visitor)
    }

    #[inline]
    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        self.deserialize_seq(visitor)
    }

    #[inline]
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fallback> {
        self.parts::<_, false>(*b"{}", |members| visitor.visit_map(members))
    }

    #[inline]
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        self.parts::<_, true>(*b"{}", |members| visitor.visit_map(members))
    }

    #[inline]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fallback> {
        if self.peek() != Some(b'"') {
            return self.taped(move |reader| reader.deserialize_enum(name, variants, visitor));
        }
        self.step(|pass| visitor.visit_enum(UnitVariant(pass.name().ok_or(Fallback)?)))
    }
}

/// The unread elements of an array, or fields of an object. A struct gets its keys as bytes, which need fewer checks.
struct Parts<'de, 'm, 'p, const IS_STRUCT: bool> {
    pass: &'p mut Pass<'de, 'm>,
    has_more: bool,
}

impl<'de> SeqAccess<'de> for Parts<'de, '_, '_, false> {
    type Error = Fallback;

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Fallback> {
        if !self.has_more {
            return Ok(None);
        }
        self.pass.part(seed, b']', &mut self.has_more).map(Some)
    }

    /// The default method is not inlined.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_element<T: Deserialize<'de>>(&mut self) -> Result<Option<T>, Fallback> {
        self.next_element_seed(PhantomData)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn size_hint(&self) -> Option<usize> {
        if self.has_more { self.pass.count_numbers() } else { Some(0) }
    }
}

impl<'de, const IS_STRUCT: bool> MapAccess<'de> for Parts<'de, '_, '_, IS_STRUCT> {
    type Error = Fallback;

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Fallback> {
        if !self.has_more {
            return Ok(None);
        }
        // If the type does not read the value, the object stays open.
        self.has_more = false;
        self.pass.step(
            #[cfg_attr(not(debug_assertions), inline(always))]
            |pass| {
                if IS_STRUCT {
                    return seed
                        .deserialize(BorrowedBytesDeserializer::new(pass.key().ok_or(Fallback)?))
                        .map(Some);
                }
                let start = pass.at();
                pass.string().ok_or(Fallback)?;
                let key = Entry::new(Tag::Key, start..pass.at());
                pass.separator(":").ok_or(Fallback)?;
                pass.map_key(key, seed).map(Some)
            },
        )
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Fallback> {
        self.pass.part(seed, b'}', &mut self.has_more)
    }

    /// The default method is not inlined.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_key<K: Deserialize<'de>>(&mut self) -> Result<Option<K>, Fallback> {
        self.next_key_seed(PhantomData)
    }

    /// The default method is not inlined.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn next_value<V: Deserialize<'de>>(&mut self) -> Result<V, Fallback> {
        self.next_value_seed(PhantomData)
    }
}

/// The name of a variant without fields.
struct UnitVariant<'de>(&'de [u8]);

impl<'de> EnumAccess<'de> for UnitVariant<'de> {
    type Error = Fallback;
    type Variant = Self;

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Fallback> {
        Ok((seed.deserialize(BorrowedBytesDeserializer::new(self.0))?, self))
    }
}

impl<'de> VariantAccess<'de> for UnitVariant<'de> {
    type Error = Fallback;

    #[inline]
    fn unit_variant(self) -> Result<(), Fallback> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, _: T) -> Result<T::Value, Fallback> {
        Err(Fallback)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, _: V) -> Result<V::Value, Fallback> {
        Err(Fallback)
    }

    fn struct_variant<V: Visitor<'de>>(self, _: &'static [&'static str], _: V) -> Result<V::Value, Fallback> {
        Err(Fallback)
    }
}
