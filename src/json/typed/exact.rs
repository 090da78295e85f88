//! Values that pass through serde byte for byte.

use std::any::type_name;
use std::fmt;

use serde_core::de::{self, Deserialize};
use serde_core::ser::{Serialize, SerializeMap as _, SerializeSeq as _};

use super::name::EXACT;
use super::read::Reader;
use super::read_body::BodyReader;
use super::transcode::transcode;
use super::write::{VALUE, Writer};
use crate::json::value::{Integer, Kind, OwnedValue, Value};

/// Whether two types have the same name, without lifetimes. The compiler evaluates this function.
#[inline(always)]
fn is<A, B>() -> bool {
    type_name::<A>() == type_name::<B>()
}

/// This crate's serializer writes the value byte for byte. Other serializers get the value by its type.
impl Serialize for Value<'_> {
    #[inline]
    fn serialize<S: serde_core::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if is::<S, Writer<'_, VALUE>>() {
            return serializer.serialize_newtype_struct(EXACT, self.raw());
        }
        match self.kind() {
            Kind::Null => serializer.serialize_unit(),
            Kind::Boolean => serializer.serialize_bool(self.raw() == "true"),
            Kind::Integer | Kind::Float => {
                let integer = self.as_integer().map(|integer| (integer.as_u64(), integer.as_i64()));
                match (integer, self.as_f64()) {
                    (Some((Some(integer), _)), _) => serializer.serialize_u64(integer),
                    (Some((_, Some(integer))), _) => serializer.serialize_i64(integer),
                    (_, Some(number)) => serializer.serialize_f64(number),
                    (_, None) => Err(serde_core::ser::Error::custom("a number beyond a double's range")),
                }
            }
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
        if is_our_reader::<D>() {
            Value::deserialize(deserializer).map(Value::detach)
        } else {
            transcode(deserializer)
        }
    }
}

#[inline(always)]
fn is_our_reader<D>() -> bool {
    is::<D, Reader<'_, '_>>() || is::<D, BodyReader<'_, '_>>()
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
