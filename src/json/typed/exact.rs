//! Values that pass through serde byte for byte.

use std::fmt;

use serde_core::de::{self, Deserialize};
use serde_core::ser::{Serialize, SerializeMap as _, SerializeSeq as _};

use super::name::EXACT;
use super::probe::Probe;
use super::read::Reader;
use super::read_body::BodyReader;
use super::transcode::transcode;
use super::type_names::is_same_type;
use super::write::{RECORD, VALUE, Writer};
use crate::json::value::{Integer, Kind, OwnedValue, Value};

/// This crate's serializer writes the value byte for byte. Other serializers get the value by its type.
impl Serialize for Value<'_> {
    #[inline]
    fn serialize<S: serde_core::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if is_same_type::<S, Writer<'_, VALUE>>() || is_same_type::<S, Writer<'_, RECORD>>() {
            return serializer.serialize_newtype_struct(EXACT, self.raw());
        }
        // The writer would write the decoded string, without the original escapes.
        if is_same_type::<S, Probe<true>>() && self.raw().contains('\\') {
            return serializer.serialize_unit();
        }
        // The writer would write `0`.
        if is_same_type::<S, Probe<false>>() && self.raw() == "-0" {
            return serializer.serialize_unit();
        }

        match self.kind() {
            Kind::Null => serializer.serialize_unit(),
            Kind::Boolean => serializer.serialize_bool(self.raw() == "true"),
            Kind::Integer | Kind::Float => serialize_number(*self, serializer),
            Kind::String => match self.as_str() {
                Some(text) => serializer.serialize_str(&text),
                None => Err(serde_core::ser::Error::custom("half of a surrogate pair is not text")),
            },
            Kind::Array => {
                let mut array = serializer.serialize_seq(None)?;
                for element in self.as_array().into_iter().flatten() {
                    array.serialize_element(&element)?;
                }
                array.end()
            }
            Kind::Object => {
                let mut object = serializer.serialize_map(None)?;
                for (key, value) in self.as_object().into_iter().flatten() {
                    object.serialize_entry(&key, &value)?;
                }
                object.end()
            }
        }
    }
}

/// Passes a number as the first of `u64`, `i64` and `f64` that can represent it.
#[inline(always)]
fn serialize_number<S: serde_core::Serializer>(number: Value<'_>, serializer: S) -> Result<S::Ok, S::Error> {
    if let Some(integer) = number.as_integer() {
        if let Some(unsigned) = integer.as_u64() {
            return serializer.serialize_u64(unsigned);
        }
        if let Some(signed) = integer.as_i64() {
            return serializer.serialize_i64(signed);
        }
    }
    match number.as_f64() {
        Some(float) => serializer.serialize_f64(float),
        None => Err(serde_core::ser::Error::custom("a number beyond a double's range")),
    }
}

impl Serialize for OwnedValue {
    fn serialize<S: serde_core::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.value().serialize(serializer)
    }
}

impl Serialize for Integer<'_> {
    fn serialize<S: serde_core::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Value::of_integer(*self).serialize(serializer)
    }
}

/// Borrows any value from the line, byte for byte.
///
/// # Errors
/// If the deserializer is not this crate's. `#[serde(untagged)]`, `flatten` and `tag` read their contents from a buffer of
/// serde, which does not keep the text.
impl<'de: 'a, 'a> Deserialize<'de> for Value<'a> {
    fn deserialize<D: serde_core::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !is_our_reader::<D>() {
            return Err(de::Error::custom(BUFFERED));
        }
        deserializer.deserialize_newtype_struct(EXACT, ExactVisitor)
    }
}

/// This crate's deserializer copies the value byte for byte. Other deserializers, and serde's buffer for `tag`, `untagged`
/// and `flatten`, pass the value by its type: `1e2` becomes `100.0`, and an integer beyond 64 bits becomes a float. Their
/// format has to describe its types, as JSON does.
impl<'de> Deserialize<'de> for OwnedValue {
    fn deserialize<D: serde_core::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[expect(clippy::redundant_closure_for_method_calls, reason = "the method has one fixed lifetime")]
        deserialize_with(deserializer, |value| value.detach())
    }
}

/// Reads a value as [`OwnedValue`] does, and copies it with `copy`.
#[inline]
pub(crate) fn deserialize_with<'de, D: serde_core::Deserializer<'de>, T>(
    deserializer: D,
    copy: impl FnOnce(Value<'_>) -> T,
) -> Result<T, D::Error> {
    if is_our_reader::<D>() {
        Value::deserialize(deserializer).map(copy)
    } else {
        transcode(deserializer).map(|value| copy(value.value()))
    }
}

#[inline(always)]
fn is_our_reader<D>() -> bool {
    is_same_type::<D, Reader<'_, '_>>() || is_same_type::<D, BodyReader<'_, '_>>()
}

const BUFFERED: &str = "a `Value` cannot borrow from another library's reader, or from serde's buffer for `tag`, \
                        `untagged` and `flatten`: use `OwnedValue`; an enum that is the whole body of a message needs \
                        no `tag`";

struct ExactVisitor;

impl<'de> de::Visitor<'de> for ExactVisitor {
    type Value = Value<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_borrowed_str<E: de::Error>(self, raw: &'de str) -> Result<Value<'de>, E> {
        Ok(Value::of_checked(raw))
    }
}
