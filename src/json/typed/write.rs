//! A serde serializer that appends to the output.
//!
//! Debug builds inline nothing: their stack frames would become too large for deeply nested values.

use std::mem;
use std::ops::Range;

use serde_core::ser::{self, Serialize};

use super::name::{RAW_VALUE, is_exact, is_json_text};
use super::probe::{as_natural, as_short_string, take_accepted};
use super::record_rules::{
    INTEGER_MARK, KEY_MARK, check_keys, check_wide_integer, flattened_key, not_finite, repeated_key,
    some_null, write_as,
};
use super::short_string::write_sorted_strings;
use super::sort_naturals::{as_sortable, write_sorted};
use super::sort_text::Unsorted;
use super::tables::{sorts_collection, sorts_entries};
use super::type_names::{is_flattened_key, is_integer, is_integer_key, is_plain_key, is_same_type};
use super::unwritable::{Unwritable, WRONG_KEY, Written};
use crate::json::scalar::scalar_len;
use crate::json::write::{Raw, WriteJson as _, write_name};
use crate::json::write_number::NumberList;

/// Appends a value.
///
/// # Errors
/// If JSON cannot represent the value. The caller then has to remove the appended bytes.
#[inline]
pub(crate) fn write_value<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> Result<(), Unwritable> {
    value.serialize(Writer::<VALUE> { out })
}

/// Removes the key that begins at `start`, and returns its error.
#[cold]
fn wrong_key(out: &mut Vec<u8>, start: usize) -> Unwritable {
    let found = match out.drain(start..).next() {
        Some(b'{') => "an object, such as a struct",
        Some(b'[') => "an array, such as a tuple",
        _ => "null",
    };
    Unwritable::new(format!("{WRONG_KEY}: expected a string, a number, true or false, found {found}"))
}

/// Appends a value inside an array, an object or a body.
#[cfg_attr(not(debug_assertions), inline(always))]
fn write_part<const FORM: Form>(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) -> Written {
    if const { FORM == RECORD } { value.serialize(Writer::<RECORD> { out }) } else { write_value(value, out) }
}

/// Appends the key of an object. Numbers and booleans get quotes. Returns whether it has added them.
#[cfg_attr(not(debug_assertions), inline(always))]
fn write_key<const FORM: Form>(
    key: &(impl Serialize + ?Sized),
    out: &mut Vec<u8>,
) -> Result<bool, Unwritable> {
    if let Some(number) = as_natural(key) {
        out.push(b'"');
        number.write_json(out);
        out.push(b'"');
        return Ok(true);
    }

    let start = out.len();
    write_part::<FORM>(key, out)?;
    match out.get(start) {
        Some(b'"') => Ok(false),
        Some(b'-' | b'0'..=b'9' | b't' | b'f') => {
            out.insert(start, b'"');
            out.push(b'"');
            Ok(true)
        }
        _ => Err(wrong_key(out, start)),
    }
}

/// Up to this many elements, a set is sorted as text, which allocates nothing.
const SMALL_SET: usize = 12;

/// From this many elements on, an array of integers is written through a [`NumberList`].
const LONG_ARRAY: usize = 16;

/// What a [`Writer`] writes.
pub(super) type Form = u8;
/// One JSON value.
pub(super) const VALUE: Form = 0;
/// A string that is already JSON text.
const TEXT: Form = 1;
/// The members of a body, `type` included.
pub(super) const WHOLE: Form = 2;
/// More members of a body, each after a comma.
pub(super) const FIELDS: Form = 3;
/// The fields of an enum's variant, each after a comma.
pub(super) const VARIANT: Form = 4;
/// One JSON value of a [record](super::record_rules). After an error, the output ends at the refused value.
pub(super) const RECORD: Form = 5;
/// Like [`TEXT`], in a record, where newlines stay.
const RECORD_TEXT: Form = 6;

#[cfg_attr(not(debug_assertions), inline(always))]
const fn is_value(form: Form) -> bool {
    matches!(form, VALUE | RECORD)
}

pub(super) struct Writer<'o, const FORM: Form> {
    pub(super) out: &'o mut Vec<u8>,
}

impl<'o, const FORM: Form> Writer<'o, FORM> {
    /// Starts an object, or the members of a body.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn object(self) -> Result<Parts<'o, FORM>, Unwritable> {
        match FORM {
            VALUE | RECORD => {
                let object = Parts::new(self.out, "}");
                object.out.push(b'{');
                Ok(object)
            }
            WHOLE | FIELDS => Ok(Parts::new(self.out, "")),
            _ => Err(no_object()),
        }
    }

    /// Starts the fields of a variant. The name of the variant is the type of the message.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn fields(self) -> Result<Writer<'o, FIELDS>, Unwritable> {
        match FORM {
            VARIANT => Ok(Writer { out: self.out }),
            _ => Err(reserved()),
        }
    }

    /// Writes `{"variant":`.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn open_variant(&mut self, variant: &str) {
        write_name("{", variant, ":", self.out);
    }
}

#[cold]
fn no_object() -> Unwritable {
    Unwritable::new("expected an object: a struct, a map, or an enum of structs")
}

#[cold]
fn reserved() -> Unwritable {
    Unwritable::new("expected one `type`, and no `msg_id` or `in_reply_to`, which the node sets")
}

macro_rules! scalars {
    ($($method:ident $scalar:ty)*) => {$(
        #[inline]
        fn $method(self, value: $scalar) -> Written {
            if !is_value(FORM) {
                return Err(no_object());
            }
            if const { FORM == RECORD && size_of::<$scalar>() == 16 } {
                check_wide_integer()?;
            }
            value.write_json(self.out);
            Ok(())
        }
    )*};
}

macro_rules! floats {
    ($($method:ident $float:ty)*) => {$(
        #[inline]
        fn $method(self, value: $float) -> Written {
            match FORM {
                VALUE | RECORD if value.is_finite() => value.write_json(self.out),
                VALUE => self.out.extend_from_slice(b"null"),
                RECORD => return Err(not_finite(value.into())),
                _ => return Err(no_object()),
            }
            Ok(())
        }
    )*};
}

impl<'o, const FORM: Form> ser::Serializer for Writer<'o, FORM> {
    type Ok = ();
    type Error = Unwritable;
    type SerializeSeq = Parts<'o, FORM>;
    type SerializeTuple = Parts<'o, FORM>;
    type SerializeTupleStruct = Parts<'o, FORM>;
    type SerializeTupleVariant = Parts<'o, FORM>;
    type SerializeMap = Map<'o, FORM>;
    type SerializeStruct = Parts<'o, FORM>;
    type SerializeStructVariant = Parts<'o, FORM>;

    scalars! {
        serialize_bool bool  serialize_i8 i8  serialize_i16 i16  serialize_i32 i32  serialize_i64 i64
        serialize_i128 i128  serialize_u8 u8  serialize_u16 u16  serialize_u32 u32  serialize_u64 u64
        serialize_u128 u128
    }

    floats! { serialize_f32 f32  serialize_f64 f64 }

    #[inline]
    fn serialize_str(self, text: &str) -> Written {
        match FORM {
            VALUE | RECORD => text.write_json(self.out),
            RECORD_TEXT => self.out.extend_from_slice(text.as_bytes()),
            TEXT => Raw(text.as_bytes()).write_json(self.out),
            _ => return Err(no_object()),
        }
        Ok(())
    }

    fn serialize_char(self, value: char) -> Written {
        self.serialize_str(value.encode_utf8(&mut [0; 4]))
    }

    fn serialize_bytes(self, value: &[u8]) -> Written {
        self.collect_seq(value)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_none(self) -> Written {
        if is_value(FORM) { self.serialize_unit() } else { Err(no_object()) }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Written {
        if const { FORM != RECORD } {
            return value.serialize(self);
        }

        let start = self.out.len();
        write_part::<FORM>(value, self.out)?;
        if self.out[start..] == *b"null" {
            self.out.truncate(start);
            return Err(some_null());
        }
        Ok(())
    }

    /// Writes `null` for a value, and no members for a body.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_unit(self) -> Written {
        if is_value(FORM) {
            self.out.extend_from_slice(b"null");
        }
        Ok(())
    }

    fn serialize_unit_struct(self, _: &'static str) -> Written {
        self.serialize_unit()
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> Written {
        if !is_value(FORM) {
            return self.fields().map(drop);
        }
        write_name("", variant, "", self.out);
        Ok(())
    }

    #[inline]
    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &'static str, value: &T) -> Written {
        if is_value(FORM) && is_exact(name) {
            return write_text::<FORM>(value, self.out);
        }
        value.serialize(self)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        mut self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Written {
        if !is_value(FORM) {
            return value.serialize(self.fields()?);
        }
        self.open_variant(variant);
        write_part::<FORM>(value, self.out).map_err(|error| error.inside(variant))?;
        self.out.push(b'}');
        Ok(())
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_seq(self, _: Option<usize>) -> Result<Parts<'o, FORM>, Unwritable> {
        if !is_value(FORM) {
            return Err(no_object());
        }
        self.out.push(b'[');
        Ok(Parts::new(self.out, "]"))
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_tuple(self, length: usize) -> Result<Parts<'o, FORM>, Unwritable> {
        self.serialize_seq(Some(length))
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_tuple_struct(self, _: &'static str, length: usize) -> Result<Parts<'o, FORM>, Unwritable> {
        self.serialize_seq(Some(length))
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_tuple_variant(
        mut self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<Parts<'o, FORM>, Unwritable> {
        self.open_variant(variant);
        Ok(Parts { end: "]}", ..self.serialize_seq(Some(length))? })
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_map(self, length: Option<usize>) -> Result<Map<'o, FORM>, Unwritable> {
        let object = Parts { is_buffered: FORM == RECORD && length.is_none(), ..self.object()? };
        Ok(Map { object, unsorted: None, lacks_length: length.is_none() })
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Parts<'o, FORM>, Unwritable> {
        match FORM {
            VALUE | RECORD if is_json_text(name) => Ok(Parts::new(self.out, "")),
            _ if is_json_text(name) => Err(no_object()),
            _ => self.object(),
        }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_struct_variant(
        mut self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Parts<'o, FORM>, Unwritable> {
        if !is_value(FORM) {
            return Ok(Parts::new(self.fields()?.out, ""));
        }
        self.open_variant(variant);
        Ok(Parts { end: "}}", ..self.object()? })
    }

    /// In its own function, the loop keeps the output in registers.
    #[inline(never)]
    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, elements: I) -> Written {
        let mut array = self.serialize_seq(None)?;
        if sorts_collection::<I>() {
            array.sorted_elements(elements.into_iter())?;
        } else if is_integer::<I::Item>() {
            array.integers(elements.into_iter())?;
        } else {
            for element in elements {
                array.element(&element)?;
            }
        }
        array.close();
        Ok(())
    }

    #[inline]
    fn collect_map<K: Serialize, V: Serialize, I>(self, members: I) -> Written
    where
        I: IntoIterator<Item = (K, V)>,
    {
        let mut object = self.object()?;
        if sorts_collection::<I>() {
            object.sorted_members(members.into_iter())?;
        } else {
            for (key, value) in members {
                object.member(&key, &value)?;
            }
        }
        if is_plain_key::<K>() {
            object.close();
            return Ok(());
        }
        object.close_map()
    }
}

/// The elements of an array, or the members of an object or a body.
pub(super) struct Parts<'o, const FORM: Form> {
    out: &'o mut Vec<u8>,
    is_first: bool,
    /// Whether a body has its `type`.
    has_type: bool,
    /// The closing brackets. If a value has no closing bracket, it is a struct whose only field is JSON text.
    end: &'static str,
    /// In a record, the position of the opening bracket of an object.
    start: usize,
    /// In a record, whether serde would read the further values of an object from its buffer.
    is_buffered: bool,
}

impl<'o, const FORM: Form> Parts<'o, FORM> {
    #[cfg_attr(not(debug_assertions), inline(always))]
    const fn new(out: &'o mut Vec<u8>, end: &'static str) -> Self {
        let start = if FORM == RECORD { out.len() } else { 0 };
        Self {
            out,
            is_first: !matches!(FORM, FIELDS | VARIANT),
            has_type: FORM != WHOLE,
            end,
            start,
            is_buffered: false,
        }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn separate(&mut self) {
        if !mem::replace(&mut self.is_first, false) {
            self.out.push(b',');
        }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn element<T: Serialize + ?Sized>(&mut self, value: &T) -> Written {
        self.separate();
        write_part::<FORM>(value, self.out)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn field<T: Serialize + ?Sized>(&mut self, key: &'static str, value: &T) -> Written {
        if is_value(FORM) && self.end.is_empty() {
            return write_json_text::<FORM>(key, value, self.out);
        }

        check_key::<FORM>(key.as_bytes(), &mut self.has_type)?;
        if FORM == RECORD {
            self.check_against_tag(key)?;
            // In derived code, only the field of `#[serde(tag)]` is a string without a reference.
            self.is_buffered |= self.is_first && is_same_type::<T, str>();
        }
        if mem::replace(&mut self.is_first, false) {
            write_name("", key, ":", self.out);
        } else {
            write_name(",", key, ":", self.out);
        }
        self.value(value).map_err(|error| error.inside(key))
    }

    /// Writes the value of a member.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn value(&mut self, value: &(impl Serialize + ?Sized)) -> Written {
        if const { FORM == RECORD } && self.is_buffered {
            return write_as(true, || write_part::<FORM>(value, self.out));
        }
        write_part::<FORM>(value, self.out)
    }

    /// Refuses a field with the name of the first field. `#[serde(tag)]` puts that field before those of any struct.
    #[inline]
    fn check_against_tag(&self, key: &str) -> Written {
        let members = &self.out[self.start + 1..];
        match members.get(..key.len() + 2) {
            Some(first @ [b'"', name @ .., b'"']) if name == key.as_bytes() => Err(repeated_key(first)),
            _ => Ok(()),
        }
    }

    /// Writes a key of a map. Returns its range without the closing quote, with which `"a b"` would come before `"a"`.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<Range<usize>, Unwritable> {
        self.separate();
        let start = self.out.len();
        let is_scalar = write_key::<FORM>(key, self.out)?;
        let end = self.out.len() - 1;

        if FORM == RECORD && is_scalar {
            self.out.push(if is_integer_key::<T>() { INTEGER_MARK } else { KEY_MARK });
        }
        if !is_value(FORM) {
            check_key::<FORM>(&self.out[start + 1..end], &mut self.has_type)?;
        }
        self.out.push(b':');
        Ok(start..end)
    }

    /// Writes a member of a map. Returns the range of its [key](Self::key).
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn member(
        &mut self,
        key: &(impl Serialize + ?Sized),
        value: &(impl Serialize + ?Sized),
    ) -> Result<Range<usize>, Unwritable> {
        let key = self.key(key)?;
        self.value(value)?;
        Ok(key)
    }

    /// Writes all elements of an array of [integers](is_integer).
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn integers(&mut self, mut elements: impl Iterator<Item: Serialize>) -> Written {
        if elements.size_hint().0 < LONG_ARRAY {
            return elements.try_for_each(|element| self.element(&element));
        }

        let mut list = NumberList::new();
        for element in elements {
            if !as_natural(&element).is_some_and(|number| list.push(number)) {
                list.drain(self.out);
                write_part::<FORM>(&element, self.out)?;
                self.out.push(b',');
            }
        }
        list.drain(self.out);
        self.out.pop_if(|last| *last == b',');
        Ok(())
    }

    /// Writes all members of a map in the order of the texts of their keys.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn sorted_members(&mut self, members: impl Iterator<Item = (impl Serialize, impl Serialize)>) -> Written {
        let mut unsorted = Unsorted::default();
        unsorted.reserve(members.size_hint().0);
        for (key, value) in members {
            let key = self.member(&key, &value)?;
            unsorted.push(key, self.out.len());
        }
        unsorted.sort(self.out);
        Ok(())
    }

    /// Writes all elements of an array in the order of their texts.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn sorted_elements(&mut self, mut elements: impl Iterator<Item: Serialize>) -> Written {
        let count = elements.size_hint().0;
        let mut unsorted = Unsorted::default();
        if count > SMALL_SET {
            let (naturals, first_other) = take_accepted(&mut elements, as_sortable);
            let Some(first_other) = first_other else {
                write_sorted(naturals, self.out);
                return Ok(());
            };

            let (strings, first_other) = match as_short_string(&first_other).filter(|_| naturals.is_empty()) {
                Some(first) => {
                    let (mut strings, first_other) = take_accepted(&mut elements, as_short_string);
                    strings.push(first);
                    (strings, first_other)
                }
                None => (Vec::new(), Some(first_other)),
            };
            if first_other.is_none() {
                write_sorted_strings(strings, self.out);
                return Ok(());
            }

            unsorted.reserve(count);
            self.unsorted_elements(naturals, &mut unsorted)?;
            self.unsorted_elements(strings, &mut unsorted)?;
            self.unsorted_elements(first_other, &mut unsorted)?;
        }

        self.unsorted_elements(elements, &mut unsorted)?;
        unsorted.sort(self.out);
        Ok(())
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn unsorted_elements(
        &mut self,
        elements: impl IntoIterator<Item: Serialize>,
        unsorted: &mut Unsorted,
    ) -> Written {
        for element in elements {
            self.separate();
            let start = self.out.len();
            write_part::<FORM>(&element, self.out)?;
            unsorted.push(start..self.out.len(), self.out.len());
        }
        Ok(())
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn close(self) {
        self.out.extend_from_slice(self.end.as_bytes());
    }

    /// Closes an object in which different keys can have the same text.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn close_map(self) -> Written {
        if FORM == RECORD {
            check_keys(&self.out[self.start..])?;
        }
        self.close();
        Ok(())
    }
}

/// Appends a string that is already JSON text.
#[cfg_attr(not(debug_assertions), inline(always))]
fn write_text<const FORM: Form>(text: &(impl Serialize + ?Sized), out: &mut Vec<u8>) -> Written {
    if const { FORM == RECORD } {
        text.serialize(Writer::<RECORD_TEXT> { out })
    } else {
        text.serialize(Writer::<TEXT> { out })
    }
}

/// Appends the field of a `RawValue`, whose text `serde_json` has checked, or of a `Number`.
fn write_json_text<const FORM: Form>(
    key: &str,
    value: &(impl Serialize + ?Sized),
    out: &mut Vec<u8>,
) -> Written {
    let start = out.len();
    write_text::<FORM>(value, out)?;

    let text = &out[start..];
    if key == RAW_VALUE || scalar_len(text) == Some(text.len()) {
        Ok(())
    } else {
        out.truncate(start);
        Err(Unwritable::new("expected a number"))
    }
}

/// Refuses fields that the node sets, and a second `type`.
#[cfg_attr(not(debug_assertions), inline(always))]
fn check_key<const FORM: Form>(key: &[u8], has_type: &mut bool) -> Written {
    match key {
        _ if is_value(FORM) => {}
        b"type" if !*has_type => *has_type = true,
        b"type" | b"msg_id" | b"in_reply_to" => return Err(reserved()),
        _ => {}
    }
    Ok(())
}

macro_rules! parts {
    ($($interface:ident: $method:ident $write:ident $($key:ident)?;)*) => {$(
        impl<const FORM: Form> ser::$interface for Parts<'_, FORM> {
            type Ok = ();
            type Error = Unwritable;

            #[cfg_attr(not(debug_assertions), inline(always))]
            fn $method<T: Serialize + ?Sized>(&mut self, $($key: &'static str,)? value: &T) -> Written {
                self.$write($($key,)? value)
            }

            #[cfg_attr(not(debug_assertions), inline(always))]
            fn end(self) -> Written {
                self.close();
                Ok(())
            }
        }
    )*};
}

parts! {
    SerializeSeq: serialize_element element;
    SerializeTuple: serialize_element element;
    SerializeTupleStruct: serialize_field element;
    SerializeTupleVariant: serialize_field element;
    SerializeStruct: serialize_field field key;
    SerializeStructVariant: serialize_field field key;
}

/// Writes a map, or a struct with flattened fields.
pub(super) struct Map<'o, const FORM: Form> {
    object: Parts<'o, FORM>,
    /// The latest members, if they can come from a hash table.
    unsorted: Option<Box<Unsorted>>,
    /// A struct with flattened fields has no length.
    lacks_length: bool,
}

/// Refuses a key that serde's buffer does not accept as the name of a field. Leaves `out` unchanged.
fn check_flattened_key(key: &(impl Serialize + ?Sized), out: &mut Vec<u8>) -> Written {
    let start = out.len();
    let checked = write_value(key, out)
        .and_then(|()| if out[start] == b'"' { Ok(()) } else { Err(flattened_key(&out[start..])) });
    out.truncate(start);
    checked
}

impl<const FORM: Form> Map<'_, FORM> {
    #[inline]
    fn sort(&mut self) {
        if let Some(unsorted) = &mut self.unsorted {
            unsorted.sort(self.object.out);
        }
    }
}

impl<const FORM: Form> ser::SerializeMap for Map<'_, FORM> {
    type Ok = ();
    type Error = Unwritable;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Written {
        self.sort();
        self.object.key(key).map(drop)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Written {
        self.object.value(value)
    }

    fn serialize_entry<K, V>(&mut self, key: &K, value: &V) -> Written
    where
        K: Serialize + ?Sized,
        V: Serialize + ?Sized,
    {
        if const { FORM == RECORD } && self.lacks_length && is_flattened_key::<K>() {
            check_flattened_key(key, self.object.out)?;
        }
        if const { FORM == RECORD } {
            self.object.is_buffered |=
                self.object.is_first && is_same_type::<K, str>() && is_same_type::<V, str>();
        }
        if sorts_entries::<K>() {
            let key = self.object.member(key, value)?;
            self.unsorted.get_or_insert_default().push(key, self.object.out.len());
            return Ok(());
        }
        self.serialize_key(key)?;
        self.serialize_value(value)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn end(mut self) -> Written {
        self.sort();
        self.object.close_map()
    }
}
