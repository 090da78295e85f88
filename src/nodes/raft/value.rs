//! The keys and values of the registers.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::SmolStr;

use crate::json::typed::exact::deserialize_with;
use crate::json::value::Value;

/// A JSON value, byte for byte. A short one needs no allocation, and the copies of a long one share theirs.
#[derive(Clone, Debug, Hash)]
pub(super) struct SharedValue(SmolStr);

impl SharedValue {
    #[inline]
    pub(super) fn raw(&self) -> &str {
        &self.0
    }

    #[inline]
    pub(super) fn value(&self) -> Value<'_> {
        Value::of_checked(&self.0)
    }
}

impl Serialize for SharedValue {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.value().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for SharedValue {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_with(deserializer, |value| Self(value.raw().into()))
    }
}
