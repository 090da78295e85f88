//! All decisions by the text of [`type_name`].
//!
//! Generic code cannot ask for a type in another way: `TypeId` needs `'static`, and serde's types are private. But the
//! compiler does not promise this text, and serde, std and hashbrown do not promise their private names. If one changes, the
//! crate still compiles, so each function says what would fail.
//!
//! A node does not have our lock file. `.ci/run all` therefore runs the tests below with the newest versions too. It compiles
//! this file alone, so the file must import nothing from the crate.
//!
//! In an optimised build, each function is a constant.

use std::any::type_name;

/// Whether the visitor of a body without a list of fields buffers that body.
///
/// If this misses a visitor, a type with `tag`, `untagged` or `flatten` does not get its field `msg_id`.
#[inline(always)]
pub(super) fn buffers<V>() -> bool {
    match type_name::<V>().strip_prefix("serde") {
        // `tag` and `untagged`
        Some(rest) if rest.starts_with("::") => true,
        // Maps and `serde_json::Value`
        Some(rest) if rest.starts_with("_core::") || rest.starts_with("_json::") => false,
        // `flatten`
        _ => type_name::<V>().contains("::__Visitor"),
    }
}

/// Whether `T` is serde's buffer, into which an `untagged` enum reads a body.
///
/// If this misses the buffer, all variants of such an enum get the ids that the first body needed, and an enum in a
/// variant is not found.
#[inline(always)]
pub(super) fn is_buffer<T>() -> bool {
    let name = type_name::<T>();
    name.starts_with("serde") && name.strip_suffix("<'_>").unwrap_or(name).ends_with("::content::Content")
}

/// Whether the collection `I` is a reference to a hash table.
///
/// If this misses a table, it is written unsorted. A `cas` on a stored set can then fail, and a seed may not repeat a test.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn is_hash_table<I>() -> bool {
    const TABLES: [&str; 4] = [
        "&std::collections::hash::map::HashMap<",
        "&std::collections::hash::set::HashSet<",
        "&hashbrown::map::HashMap<",
        "&hashbrown::set::HashSet<",
    ];
    TABLES.iter().any(|table| type_name::<I>().starts_with(table))
}

/// Whether a single entry with a key of type `K` belongs to a flattened map.
///
/// Code derived by serde passes each key of such a map as a reference. Keys of other entries are not references. If this
/// misses a key, a flattened hash table is written unsorted.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn is_flattened_key<K: ?Sized>() -> bool {
    type_name::<K>().starts_with('&')
}

/// Whether `T` is a usual integer, or a reference to one. A probe of any other type can have an effect.
///
/// If this misses an integer, a long array of them is written more slowly.
#[inline(always)]
pub(super) fn is_integer<T>() -> bool {
    let name = type_name::<T>();
    matches!(name, "&i64" | "&u64" | "&usize" | "&i32" | "&u32" | "i64" | "u64" | "usize" | "i32" | "u32")
}

/// Whether `K` is any integer type, or a reference to one.
#[inline(always)]
pub(super) fn is_integer_key<K: ?Sized>() -> bool {
    let size = type_name::<K>().trim_start_matches('&').strip_prefix(['i', 'u']);
    matches!(size, Some("8" | "16" | "32" | "64" | "128" | "size"))
}

/// Whether `K` is a usual key of a map, whose different values have different texts.
///
/// If this misses a key, a record with such a map is written more slowly.
#[inline(always)]
pub(super) fn is_plain_key<K>() -> bool {
    is_integer::<K>() || is_same_type::<K, &String>() || is_same_type::<K, &Box<str>>()
}

/// Whether two types are the same, apart from their lifetimes.
///
/// If this misses our reader, a `Value` in a body is an error. If it misses our writer, a `Value` loses its spelling.
#[inline(always)]
pub(super) fn is_same_type<A: ?Sized, B: ?Sized>() -> bool {
    type_name::<A>() == type_name::<B>()
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
    use std::hash::RandomState;

    use serde::de::value::Error;
    use serde::de::{DeserializeOwned, Error as _, Visitor};
    use serde::ser::{Impossible, SerializeMap};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::*;

    /// Notes whether the visitor of a type [`buffers`], and whether its value [`is_buffer`].
    struct VisitorSpy<'a>(&'a mut Option<(bool, bool)>);

    impl<'de> Deserializer<'de> for VisitorSpy<'_> {
        type Error = Error;

        fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
            *self.0 = Some((buffers::<V>(), is_buffer::<V::Value>()));
            Err(Error::custom("no input"))
        }

        serde::forward_to_deserialize_any! {
            bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct newtype_struct
            seq tuple tuple_struct map struct enum identifier ignored_any
        }
    }

    fn visitor_of<T: DeserializeOwned>() -> (bool, bool) {
        let mut seen = None;
        assert!(T::deserialize(VisitorSpy(&mut seen)).is_err());
        seen.unwrap()
    }

    /// Notes whether each collection [`is_hash_table`], and whether each key [`is_flattened_key`].
    #[derive(Default)]
    struct TableSpy(Vec<bool>);

    macro_rules! unused {
        ($($method:ident $(<$T:ident>)? ($($argument:ty),*) -> $Ok:ty;)*) => {$(
            fn $method $(<$T: Serialize + ?Sized>)? (self, $(_: $argument),*) -> Result<$Ok, Error> {
                unreachable!("the tests write only tables")
            }
        )*};
    }

    type Name = &'static str;
    type Never = Impossible<Vec<bool>, Error>;

    impl Serializer for TableSpy {
        type Ok = Vec<bool>;
        type Error = Error;
        type SerializeMap = Self;
        type SerializeSeq = Never;
        type SerializeTuple = Never;
        type SerializeTupleStruct = Never;
        type SerializeTupleVariant = Never;
        type SerializeStruct = Never;
        type SerializeStructVariant = Never;

        fn collect_seq<I: IntoIterator>(self, _: I) -> Result<Vec<bool>, Error> {
            Ok(vec![is_hash_table::<I>()])
        }

        fn collect_map<K, V, I: IntoIterator<Item = (K, V)>>(self, _: I) -> Result<Vec<bool>, Error> {
            Ok(vec![is_hash_table::<I>()])
        }

        fn serialize_map(self, _: Option<usize>) -> Result<Self, Error> {
            Ok(self)
        }

        unused! {
            serialize_bool(bool) -> Self::Ok;
            serialize_i8(i8) -> Self::Ok;
            serialize_i16(i16) -> Self::Ok;
            serialize_i32(i32) -> Self::Ok;
            serialize_i64(i64) -> Self::Ok;
            serialize_u8(u8) -> Self::Ok;
            serialize_u16(u16) -> Self::Ok;
            serialize_u32(u32) -> Self::Ok;
            serialize_u64(u64) -> Self::Ok;
            serialize_f32(f32) -> Self::Ok;
            serialize_f64(f64) -> Self::Ok;
            serialize_char(char) -> Self::Ok;
            serialize_str(&str) -> Self::Ok;
            serialize_bytes(&[u8]) -> Self::Ok;
            serialize_none() -> Self::Ok;
            serialize_some<T>(&T) -> Self::Ok;
            serialize_unit() -> Self::Ok;
            serialize_unit_struct(Name) -> Self::Ok;
            serialize_unit_variant(Name, u32, Name) -> Self::Ok;
            serialize_newtype_struct<T>(Name, &T) -> Self::Ok;
            serialize_newtype_variant<T>(Name, u32, Name, &T) -> Self::Ok;
            serialize_seq(Option<usize>) -> Never;
            serialize_tuple(usize) -> Never;
            serialize_tuple_struct(Name, usize) -> Never;
            serialize_tuple_variant(Name, u32, Name, usize) -> Never;
            serialize_struct(Name, usize) -> Never;
            serialize_struct_variant(Name, u32, Name, usize) -> Never;
        }
    }

    impl SerializeMap for TableSpy {
        type Ok = Vec<bool>;
        type Error = Error;

        fn serialize_key<K: ?Sized>(&mut self, _: &K) -> Result<(), Error> {
            self.0.push(is_flattened_key::<K>());
            Ok(())
        }

        fn serialize_value<V: ?Sized>(&mut self, _: &V) -> Result<(), Error> {
            Ok(())
        }

        fn end(self) -> Result<Vec<bool>, Error> {
            Ok(self.0)
        }
    }

    fn tables_of(value: &impl Serialize) -> Vec<bool> {
        value.serialize(TableSpy::default()).unwrap()
    }

    #[derive(Deserialize, Serialize)]
    struct Flattened {
        field: u8,
        #[serde(flatten)]
        rest: HashMap<String, u8>,
    }

    #[test]
    fn visitors_of_tag_untagged_and_flatten_buffer() {
        #[derive(Deserialize)]
        #[serde(tag = "type")]
        enum Tagged {
            Read,
        }
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Untagged {
            Nothing,
        }

        assert_eq!(visitor_of::<Tagged>(), (true, false));
        assert_eq!(visitor_of::<Untagged>(), (true, true));
        assert_eq!(visitor_of::<Flattened>(), (true, false));
    }

    #[test]
    fn visitors_of_maps_and_values_do_not_buffer() {
        assert_eq!(visitor_of::<BTreeMap<String, Flattened>>(), (false, false));
        assert_eq!(visitor_of::<HashMap<String, u8>>(), (false, false));
        assert_eq!(visitor_of::<serde_json::Value>(), (false, false));
        assert_eq!(visitor_of::<serde_json::Map<String, serde_json::Value>>(), (false, false));
    }

    #[test]
    fn serde_passes_the_hash_tables_of_std_by_reference() {
        assert_eq!(tables_of(&HashMap::<u8, u8>::new()), [true]);
        assert_eq!(tables_of(&HashSet::<u8>::new()), [true]);
        assert_eq!(tables_of(&BTreeMap::<u8, HashSet<u8>>::new()), [false]);
        assert_eq!(tables_of(&BTreeSet::<u8>::new()), [false]);
    }

    #[test]
    fn the_tables_of_hashbrown_are_hash_tables() {
        assert!(is_hash_table::<&hashbrown::HashMap<u8, u8, RandomState>>());
        assert!(is_hash_table::<&hashbrown::HashSet<u8, RandomState>>());
    }

    #[test]
    fn only_the_keys_of_a_flattened_map_are_references() {
        let value = Flattened { field: 0, rest: HashMap::from([("key".to_owned(), 0)]) };
        assert_eq!(tables_of(&value), [false, true]);
    }

    #[test]
    fn integers_are_recognised_with_their_references() {
        fn with_reference<T>() -> bool {
            is_integer::<T>() && is_integer::<&T>()
        }

        assert!(with_reference::<i32>() && with_reference::<i64>());
        assert!(with_reference::<u32>() && with_reference::<u64>() && with_reference::<usize>());
        assert!(!is_integer::<Option<u64>>() && !is_integer::<f64>());
    }

    #[test]
    fn types_differ_by_their_constants_and_references() {
        struct Writer<const FORM: u8>;

        assert!(is_same_type::<&Writer<0>, &'static Writer<0>>());
        assert!(!is_same_type::<Writer<0>, Writer<1>>());
        assert!(!is_same_type::<Writer<0>, &mut Writer<0>>());
    }
}
