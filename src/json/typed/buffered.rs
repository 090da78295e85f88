//! Bodies that serde buffers before it reads them: types with `#[serde(tag)]`, `flatten` or `untagged`.
//!
//! Such a type does not list its fields. It has to see `msg_id` or `in_reply_to` if it has a field of that name. Otherwise
//! it must not see them: `deny_unknown_fields` would refuse them, and a flattened map would collect them. The same
//! holds for `type` inside the variant that it has selected.
//!
//! So the first valid body of each `type` is probed: it is also read with such a field twice. Only a struct with that field
//! reports a duplicate.

use std::cell::RefCell;
use std::sync::Once;

use serde_core::de::value::{BorrowedStrDeserializer, BytesDeserializer, UnitDeserializer};
use serde_core::de::{self, DeserializeSeed, EnumAccess, MapAccess, VariantAccess, Visitor};

use super::error::{Error, watch_duplicates};
use super::read::{Reader, Source};
use crate::json::tape::{Entry, Tag, Tree};
use crate::json::text::Text;

/// Maximum number of results that a thread keeps. At the limit it removes all, and probes again.
const KNOWN_MAX: usize = 256;

/// Maximum bytes of a `type` whose result is kept.
const KIND_MAX: usize = 256;

/// In a probe, this id stands for a key that is no string. Every struct refuses it.
const NO_NAME: &str = "";

thread_local! {
    static KNOWN: RefCell<Vec<Known>> = const { RefCell::new(Vec::new()) };
}

/// Which of `type`, `msg_id` and `in_reply_to` a type sees.
pub(super) type Reserved = &'static [&'static str];

/// The bodies that share the result of a probe.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Shape {
    /// Identifies the Rust type, which has no `TypeId` if it borrows.
    pub(super) reader: usize,
    /// For an `untagged` enum, a hash of the keys, which select its variant. Otherwise 0.
    pub(super) keys: u64,
    /// Whether the Rust type gets the field `type` only if it declares it.
    pub(super) hides_type: bool,
    /// Whether the result is for the enums [inside an `untagged` enum](super::untagged).
    pub(super) is_inner: bool,
}

/// The result of a probe.
struct Known {
    shape: Shape,
    kind: Box<str>,
    reserved: Reserved,
}

/// Returns the result of an earlier probe, for a message of type `kind`.
pub(super) fn known(shape: Shape, kind: &str) -> Option<Reserved> {
    let matches = |known: &&Known| known.shape == shape && *known.kind == *kind;
    KNOWN.try_with(|all| all.borrow().iter().find(matches).map(|known| known.reserved)).ok()?
}

pub(super) fn remember(shape: Shape, kind: &str, reserved: Reserved) {
    if kind.len() > KIND_MAX {
        return;
    }
    // At the end of a thread, the list can be gone.
    let _ = KNOWN.try_with(|all| {
        let mut all = all.borrow_mut();
        if all.len() == KNOWN_MAX {
            all.clear();
        }
        all.push(Known { shape, kind: kind.into(), reserved });
    });
}

/// Finds the reserved fields of a type. `read` reads it from a body with these reserved fields.
pub(super) fn find_reserved(hides_type: bool, read: &dyn Fn(&[&'static str]) -> bool) -> Reserved {
    const ID_SETS: [Reserved; 4] = [&[], &["msg_id"], &["in_reply_to"], &["msg_id", "in_reply_to"]];

    let has_duplicate =
        |first: &[&'static str], rest: &[&'static str]| watch_duplicates(|| read(&[first, rest].concat())).1;
    // A struct that requires an id reads its flattened parts only if it gets that id.
    let has_type = !hides_type || ID_SETS.iter().any(|ids| has_duplicate(ids, &["type", "type"]));
    if has_type {
        find_ids(&|ids| has_duplicate(ids, &["type"]))
    } else {
        &find_ids(&|ids| has_duplicate(ids, &[]))[1..]
    }
}

/// Returns the fields for a probe that each variant of an `untagged` enum refuses after the ids, so that serde tries all.
pub(super) fn in_any_variant(reserved: &[&'static str]) -> Vec<&'static str> {
    [reserved, &[NO_NAME]].concat()
}

/// Returns `type`, and then the ids for which a type has a field.
pub(super) fn find_ids(has_duplicate: &dyn Fn(&[&'static str]) -> bool) -> Reserved {
    if has_duplicate(&["msg_id", "msg_id"]) {
        if !has_duplicate(&["msg_id", "in_reply_to", "in_reply_to"]) {
            return &["type", "msg_id"];
        }
    } else if !has_duplicate(&["in_reply_to", "in_reply_to"]) {
        return &["type"];
    } else if !has_duplicate(&["in_reply_to", "msg_id", "msg_id"]) {
        return &["type", "in_reply_to"];
    }
    &["type", "msg_id", "in_reply_to"]
}

/// Logs once that serde buffers the type of this name.
pub(super) fn log_remedy(name: &str) {
    static LOGGED: Once = Once::new();
    LOGGED.call_once(|| {
        log::info!(
            "serde buffers each `{name}`, which is slow: delete `#[serde(tag)]`, and read the body as one enum, without a \
             `flatten` or `untagged` type around or in it; see docs/performance.md in Messenger's manual"
        );
    });
}

/// A body that begins with invented ids.
pub(super) struct Probe<'k, M> {
    pub(super) kind: &'k str,
    /// The ids whose values are not read yet.
    pub(super) ids: &'k [&'static str],
    /// The members of the real body, without its ids.
    pub(super) members: M,
}

impl<'de, M: MapAccess<'de, Error = Error>> MapAccess<'de> for Probe<'_, M> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        match self.ids.first() {
            Some(&NO_NAME) => seed.deserialize(UnitDeserializer::new()).map(Some),
            Some(id) => seed.deserialize(BorrowedStrDeserializer::new(id)).map(Some),
            None => self.members.next_key_seed(seed),
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        match self.ids.split_off_first() {
            Some(_) => read_id(seed),
            None => self.members.next_value_seed(seed),
        }
    }
}

/// Reads a valid id with the reader of real values, which also fills an `Option` or a newtype.
fn read_id<'de, V: DeserializeSeed<'de>>(seed: V) -> Result<V::Value, Error> {
    let source = Source::new(Text { line: "1", escapes: false });
    seed.deserialize(Reader::new(&source, &Tree::leaf(Entry::new(Tag::Scalar, 0..1))))
}

/// Follows the way of the real reader to the visitor that buffers. The other methods call no visitor, so the compiler
/// generates no second reader for a plain type.
impl<'de, M: MapAccess<'de, Error = Error>> de::Deserializer<'de> for Probe<'_, M> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_map(self)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_enum(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, Error> {
        Err(not_buffered())
    }

    serde_core::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple
        tuple_struct map identifier ignored_any
    }
}

impl<'de, M: MapAccess<'de, Error = Error>> EnumAccess<'de> for Probe<'_, M> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Error> {
        // As bytes: with a second caller, the compiler would not inline the code for a string into the real reader.
        Ok((seed.deserialize(BytesDeserializer::new(self.kind.as_bytes()))?, self))
    }
}

impl<'de, M: MapAccess<'de, Error = Error>> VariantAccess<'de> for Probe<'_, M> {
    type Error = Error;

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self)
    }

    fn unit_variant(self) -> Result<(), Error> {
        Err(not_buffered())
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, _: V) -> Result<V::Value, Error> {
        Err(not_buffered())
    }

    fn struct_variant<V: Visitor<'de>>(self, _: &'static [&'static str], _: V) -> Result<V::Value, Error> {
        Err(not_buffered())
    }
}

fn not_buffered() -> Error {
    Error::expected("a type that serde buffers")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_kept_up_to_the_limits() {
        let kind = "k".repeat(KIND_MAX);
        let shape = |reader| Shape { reader, keys: 0, hides_type: false, is_inner: false };
        for reader in 0..KNOWN_MAX {
            remember(shape(reader), &kind, &["type"]);
        }
        remember(shape(0), &"k".repeat(KIND_MAX + 1), &[]);
        assert_eq!(known(shape(0), &kind), Some(&["type"][..]));

        remember(shape(0), "other", &[]);
        assert_eq!((known(shape(0), &kind), known(shape(0), "other")), (None, Some(&[][..])));
    }
}
