//! Transactions of clients: lists of micro-operations.

use std::fmt;

use serde_core::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::depth::check_depth;
use crate::json::value::OwnedValue;
use crate::node::Request;
use crate::wire::error::RpcError;

/// Maximum micro-operations of a transaction.
const LENGTH_MAX: usize = 10_000;

/// The kind, the key, and the value, which can be any JSON. `None` stands for `null`.
pub(super) type MicroOp = (Kind, Key, Option<OwnedValue>);

#[inline]
pub(super) fn is_read((kind, ..): &MicroOp) -> bool {
    kind.0 == "r"
}

/// The bytes of a write in a message, without its brackets.
#[inline]
pub(super) fn write_bytes(key: &Key, value: Option<&OwnedValue>) -> usize {
    key.json.raw().len() + value.map_or("null", OwnedValue::raw).len()
}

/// Reads the micro-operations of a `txn`. `write` is the name of the workload's writes.
///
/// # Errors
/// Code 12 if a micro-operation is invalid.
#[inline]
pub(super) fn read_txn(request: &Request<'_>, write: &str) -> Result<Vec<MicroOp>, RpcError> {
    let ops: Vec<MicroOp> = request.field("txn")?;
    for (_, key, value) in ops.iter().filter(|op| !is_read(op)) {
        check_depth("txn", key.json.value())?;
        if let Some(value) = value {
            check_depth("txn", value.value())?;
        }
    }

    if ops.len() <= LENGTH_MAX && ops.iter().all(|(kind, ..)| kind.0 == "r" || kind.0 == write) {
        return Ok(ops);
    }

    let text =
        format!("txn: expected at most {LENGTH_MAX} of [\"r\", key, null] and [\"{write}\", key, value]");
    Err(RpcError::malformed(text))
}

/// The kind of a micro-operation: `r`, `w` or `append`. It is empty for any other string.
#[derive(Clone, Copy, Debug)]
pub(super) struct Kind(&'static str);

impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.0)
    }
}

impl<'de> Deserialize<'de> for Kind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(KindVisitor)
    }
}

struct KindVisitor;

impl de::Visitor<'_> for KindVisitor {
    type Value = Kind;

    #[inline]
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Kind, E> {
        Ok(Kind(["r", "w", "append"].into_iter().find(|known| *known == name).unwrap_or_default()))
    }
}

/// A key of a transaction. It can be any JSON. Keys have the order of their JSON texts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    /// The first eight bytes of the text, padded with zeros. They decide most comparisons without a read from the heap.
    prefix: u64,
    json: OwnedValue,
}

impl Key {
    #[inline]
    fn new(json: OwnedValue) -> Self {
        let bytes = json.raw().bytes().zip((0..8).rev());
        let prefix = bytes.fold(0, |prefix, (byte, place)| prefix | u64::from(byte) << (8 * place));
        Self { prefix, json }
    }
}

impl Serialize for Key {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        OwnedValue::deserialize(deserializer).map(Self::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_the_order_of_their_texts() {
        let texts =
            r#"1 10 2 -1 1234567 12345678 123456789 123456780 12345679 "" "a" "é" "abcdefgé" [1] null"#;
        let key = |text| Key::new(OwnedValue::parse(text).unwrap());
        for one in texts.split(' ') {
            for other in texts.split(' ') {
                assert_eq!(key(one).cmp(&key(other)), one.cmp(other), "{one} and {other}");
            }
        }
    }
}
