//! Bodies that serde buffers before it reads them: types with `#[serde(tag)]`, `flatten` or `untagged`.
//!
//! Such a type does not list its fields. It has to see `msg_id` and `in_reply_to` if it has a field for one of them. All
//! others must not see them: `deny_unknown_fields` would refuse them, and a flattened map would collect them.
//!
//! So the first body of each `type` is also read with each id twice. Only a struct with that field reports a duplicate.

use std::any::type_name;
use std::cell::RefCell;
use std::sync::Once;

use serde_core::de::value::{BorrowedStrDeserializer, BytesDeserializer};
use serde_core::de::{self, Deserialize, DeserializeSeed, EnumAccess, MapAccess, VariantAccess, Visitor};

use super::error::{Error, Expected, watch_duplicates};
use super::read::{Reader, Source};
use crate::json::tape::{Entry, Tag, Tree};
use crate::json::text::Text;

/// Maximum number of results that a thread keeps. At the limit it removes all, and probes again.
const KNOWN_MAX: usize = 256;

/// Maximum bytes of a `type` whose result is kept.
const KIND_MAX: usize = 256;

thread_local! {
    static KNOWN: RefCell<Vec<Known>> = const { RefCell::new(Vec::new()) };
}

/// The result of a probe.
struct Known {
    /// Identifies the Rust type, which has no `TypeId` if it borrows.
    type_key: usize,
    kind: Box<str>,
    has_ids: bool,
}

/// Whether the visitor of a body without a list of fields buffers that body.
///
/// These visitors are private, so only their names identify them. For maps and `serde_json::Value`, this is a constant.
#[inline(always)]
pub(super) fn buffers<V>() -> bool {
    match type_name::<V>().strip_prefix("serde") {
        // `tag` and `untagged`
        Some(rest) if rest.starts_with("::") => true,
        Some(rest) if rest.starts_with("_core::") || rest.starts_with("_json::") => false,
        // `flatten`
        _ => type_name::<V>().contains("::__Visitor"),
    }
}

/// Whether a type has a field for an id in messages of this `kind`. Calls `probe` unless the result is known.
#[inline]
pub(super) fn has_ids(type_key: usize, kind: &str, probe: impl FnOnce() -> Option<bool>) -> bool {
    known(type_key, kind)
        .unwrap_or_else(|| probe().inspect(|&has_ids| remember(type_key, kind, has_ids)).unwrap_or(false))
}

fn known(type_key: usize, kind: &str) -> Option<bool> {
    let matches = |known: &&Known| known.type_key == type_key && *known.kind == *kind;
    KNOWN.try_with(|all| all.borrow().iter().find(matches).map(|known| known.has_ids)).ok()?
}

#[cold]
fn remember(type_key: usize, kind: &str, has_ids: bool) {
    if kind.len() > KIND_MAX {
        return;
    }
    // At the end of a thread, the list can be gone.
    let _ = KNOWN.try_with(|all| {
        let mut all = all.borrow_mut();
        if all.len() == KNOWN_MAX {
            all.clear();
        }
        all.push(Known { type_key, kind: kind.into(), has_ids });
    });
}

/// Finds whether `T` has a field for an id. `members` are those of a body without its ids.
///
/// Returns `None` if a wrong field of this body can have hidden the answer.
pub(super) fn probe<'de, T: Deserialize<'de>>(
    kind: &str,
    members: impl MapAccess<'de, Error = Error>,
) -> Option<bool> {
    log_remedy(type_name::<T>());

    let body = Probe { kind, ids: &["msg_id", "msg_id", "in_reply_to", "in_reply_to"], members };
    let (result, has_duplicate) = watch_duplicates(|| T::deserialize(body));
    match result.err().map(|error| error.0.expected) {
        _ if has_duplicate => Some(true),
        // The type refuses the ids, or has no variant for this body.
        None | Some(Expected::Fields(_) | Expected::Variants(_) | Expected::Valid(_)) => Some(false),
        Some(Expected::Field(_) | Expected::Type(_) | Expected::Text(_)) => None,
    }
}

fn log_remedy(name: &str) {
    static LOGGED: Once = Once::new();
    LOGGED.call_once(|| {
        log::info!(
            "serde buffers each `{name}`, which is slow: read the body as a plain enum, and delete `#[serde(tag)]`, \
             `flatten` and `untagged`; see \"Make your node faster\" in docs/performance.md"
        );
    });
}

/// A body that begins with each id twice.
struct Probe<'k, M> {
    kind: &'k str,
    /// The ids whose values are not read yet.
    ids: &'static [&'static str],
    members: M,
}

impl<'de, M: MapAccess<'de, Error = Error>> MapAccess<'de> for Probe<'_, M> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        match self.ids.first() {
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
    let source = Source { text: Text { line: "1", escapes: false }, superseded: &[], nans: None };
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
        for type_key in 0..KNOWN_MAX {
            assert!(has_ids(type_key, &kind, || Some(true)));
        }
        assert!(has_ids(0, &"k".repeat(KIND_MAX + 1), || Some(true)));
        assert_eq!(known(0, &kind), Some(true));

        assert!(!has_ids(0, "other", || Some(false)));
        assert_eq!((known(0, &kind), known(0, "other")), (None, Some(false)));
    }
}
