//! Reads a field that a message lacks.

use serde_core::de::{Deserialize, Deserializer, Visitor};

use super::variants::Lookup;

/// Returns the value of a missing field. As in a derived struct, only an `Option` has such a value.
#[cold]
pub(crate) fn read_missing<'de, T: Deserialize<'de>>() -> Option<T> {
    T::deserialize(Missing).ok()
}

struct Missing;

impl<'de> Deserializer<'de> for Missing {
    type Error = Lookup;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Lookup> {
        Err(Lookup::Other)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Lookup> {
        visitor.visit_none()
    }

    serde_core::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}
