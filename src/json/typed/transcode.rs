//! Writes the value that any deserializer reads as JSON.

use std::fmt;

use serde_core::Serialize;
use serde_core::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use super::name::NUMBER;
use super::write::write_value;
use crate::json::value::{OwnedValue, Value};

/// Reads a value of any type. Numbers and escapes get this crate's spelling, and members keep their order.
pub(super) fn transcode<'de, D: Deserializer<'de>>(deserializer: D) -> Result<OwnedValue, D::Error> {
    let mut json = Vec::new();
    Append(&mut json).deserialize(deserializer)?;
    // The check limits the nesting.
    Value::from_bytes(&json).map(Value::detach).map_err(de::Error::custom)
}

struct Append<'o>(&'o mut Vec<u8>);

impl Append<'_> {
    fn write<E: de::Error>(self, value: impl Serialize) -> Result<(), E> {
        write_value(&value, self.0).map_err(E::custom)
    }

    /// Ends an array or object. Each of its parts has a comma after it.
    fn close(self, bracket: u8) {
        self.0.pop_if(|last| *last == b',');
        self.0.push(bracket);
    }
}

impl<'de> DeserializeSeed<'de> for Append<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

macro_rules! scalars {
    ($($method:ident($scalar:ty))*) => {$(
        fn $method<E: de::Error>(self, value: $scalar) -> Result<(), E> {
            self.write(value)
        }
    )*};
}

impl<'de> Visitor<'de> for Append<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    scalars! {
        visit_bool(bool) visit_i64(i64) visit_i128(i128) visit_u64(u64) visit_u128(u128) visit_f64(f64) visit_str(&str)
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        self.write(())
    }

    fn visit_none<E: de::Error>(self) -> Result<(), E> {
        self.write(())
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        self.deserialize(deserializer)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<(), A::Error> {
        self.0.push(b'[');
        while elements.next_element_seed(Append(self.0))?.is_some() {
            self.0.push(b',');
        }
        self.close(b']');
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        let mut key = members.next_key::<String>()?;
        if key.as_deref() == Some(NUMBER) {
            self.0.extend_from_slice(members.next_value::<String>()?.as_bytes());
            return Ok(());
        }

        self.0.push(b'{');
        while let Some(name) = key {
            Append(self.0).write(name)?;
            self.0.push(b':');
            members.next_value_seed(Append(self.0))?;
            self.0.push(b',');
            key = members.next_key()?;
        }
        self.close(b'}');
        Ok(())
    }
}
