//! Finds what a value is, without writing it. For derived code, the compiler evaluates this.

use std::fmt;

use serde_core::ser::{self, Impossible, Serialize};

use super::short_string::ShortString;

/// The type of a body that is an enum: the name of its variant. Empty for other bodies.
#[inline(always)]
pub(crate) fn variant_of<T: Serialize + ?Sized>(body: &T) -> &'static str {
    match body.serialize(Probe::<false>) {
        Err(Found::Variant(name)) => name,
        _ => "",
    }
}

/// The value, if it is written as an integer of 64 bits without a sign.
#[inline(always)]
pub(super) fn as_natural<T: Serialize + ?Sized>(value: &T) -> Option<u64> {
    match value.serialize(Probe::<false>) {
        Err(Found::Natural(number)) => Some(number),
        _ => None,
    }
}

/// The value, if it is written as a short string.
#[inline(always)]
pub(super) fn as_short_string<T: Serialize + ?Sized>(value: &T) -> Option<ShortString> {
    match value.serialize(Probe::<true>) {
        Err(Found::ShortString(string)) => Some(string),
        _ => None,
    }
}

/// Takes elements while `probe` accepts them. Also returns the first other element.
#[inline(never)]
pub(super) fn take_accepted<T, P>(
    elements: &mut impl Iterator<Item = T>,
    probe: impl Fn(&T) -> Option<P>,
) -> (Vec<P>, Option<T>) {
    // A caller can add an element that it has taken before.
    let mut accepted = Vec::with_capacity(elements.size_hint().0 + 1);
    for element in elements {
        match probe(&element) {
            // Without a reallocation, the loop keeps its state in registers.
            Some(value) if accepted.len() < accepted.capacity() => accepted.push(value),
            _ => return (accepted, Some(element)),
        }
    }
    (accepted, None)
}

/// Without `STRINGS`, the code for a string is short enough to be inlined and removed.
pub(super) struct Probe<const STRINGS: bool>;

/// The result of a probe. It is an error, so that it ends the serialization.
#[derive(Debug)]
pub(super) enum Found {
    Variant(&'static str),
    Natural(u64),
    ShortString(ShortString),
    Other,
}

type Parts = Impossible<(), Found>;

macro_rules! integers {
    ($($method:ident($integer:ty);)*) => {$(
        #[inline(always)]
        fn $method(self, number: $integer) -> Result<(), Found> {
            Err(u64::try_from(number).map_or(Found::Other, Found::Natural))
        }
    )*};
}

macro_rules! others {
    ($($method:ident($($argument:ty),*) -> $ok:ty;)*) => {$(
        #[inline(always)]
        fn $method(self, $(_: $argument),*) -> Result<$ok, Found> {
            Err(Found::Other)
        }
    )*};
}

impl<const STRINGS: bool> ser::Serializer for Probe<STRINGS> {
    type Ok = ();
    type Error = Found;
    type SerializeSeq = Parts;
    type SerializeTuple = Parts;
    type SerializeTupleStruct = Parts;
    type SerializeTupleVariant = Parts;
    type SerializeMap = Parts;
    type SerializeStruct = Parts;
    type SerializeStructVariant = Parts;

    integers! {
        serialize_i8(i8); serialize_i16(i16); serialize_i32(i32); serialize_i64(i64);
        serialize_u8(u8); serialize_u16(u16); serialize_u32(u32); serialize_u64(u64);
    }

    others! {
        serialize_bool(bool) -> ();
        serialize_f32(f32) -> ();
        serialize_f64(f64) -> ();
        serialize_char(char) -> ();
        serialize_bytes(&[u8]) -> ();
        serialize_none() -> ();
        serialize_unit() -> ();
        serialize_unit_struct(&'static str) -> ();
        serialize_seq(Option<usize>) -> Parts;
        serialize_tuple(usize) -> Parts;
        serialize_tuple_struct(&'static str, usize) -> Parts;
        serialize_tuple_variant(&'static str, u32, &'static str, usize) -> Parts;
        serialize_map(Option<usize>) -> Parts;
        serialize_struct(&'static str, usize) -> Parts;
    }

    #[inline(always)]
    fn serialize_str(self, text: &str) -> Result<(), Found> {
        let string = if STRINGS { ShortString::new(text) } else { None };
        Err(string.map_or(Found::Other, Found::ShortString))
    }

    #[inline(always)]
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Found> {
        value.serialize(self)
    }

    #[inline(always)]
    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        value: &T,
    ) -> Result<(), Found> {
        value.serialize(self)
    }

    #[inline(always)]
    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> Result<(), Found> {
        Err(Found::Variant(variant))
    }

    #[inline(always)]
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: &T,
    ) -> Result<(), Found> {
        Err(Found::Variant(variant))
    }

    #[inline(always)]
    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Parts, Found> {
        Err(Found::Variant(variant))
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl std::error::Error for Found {}

impl ser::Error for Found {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self::Other
    }
}
