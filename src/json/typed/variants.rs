//! Finds whether an enum has a variant, without reading its fields and without making an error text.

use std::fmt;

use serde_core::de::value::StrDeserializer;
use serde_core::de::{self, Deserialize, DeserializeSeed, EnumAccess, Visitor};

/// Whether `T` is an enum without a variant of this name.
#[inline]
pub(crate) fn lacks_variant<'de, T: Deserialize<'de>>(name: &str) -> bool {
    matches!(T::deserialize(Name(name)), Err(Lookup::Missing))
}

struct Name<'a>(&'a str);

/// The result of a lookup. It is an error, so that it ends the deserialization.
#[derive(Debug)]
pub(super) enum Lookup {
    Missing,
    /// The variant exists, or the type is no plain enum.
    Other,
}

impl<'de> de::Deserializer<'de> for Name<'_> {
    type Error = Lookup;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Lookup> {
        Err(Lookup::Other)
    }

    #[inline]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Lookup> {
        visitor.visit_enum(self)
    }

    serde_core::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

impl<'a, 'de> EnumAccess<'de> for Name<'a> {
    type Error = Lookup;
    type Variant = <StrDeserializer<'a, Lookup> as EnumAccess<'de>>::Variant;

    #[inline]
    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self::Variant), Lookup> {
        seed.deserialize(StrDeserializer::<Lookup>::new(self.0))?;
        Err(Lookup::Other)
    }
}

impl de::Error for Lookup {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self::Other
    }

    fn unknown_variant(_: &str, _: &'static [&'static str]) -> Self {
        Self::Missing
    }
}

impl fmt::Display for Lookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl std::error::Error for Lookup {}
