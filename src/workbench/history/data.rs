//! Arguments and results of operations, as a history records them.

use std::borrow::Cow;
use std::sync::Arc;
use std::{fmt, mem};

use crate::json::canonical::canonical;
use crate::json::value::{Kind, Value};
use crate::json::write::WriteJson;

/// The argument or the result of an operation: `:value` in Jepsen's histories.
///
/// It is a JSON value whose integers and strings are decoded. A list of integers is always [`Ints`](Self::Ints), even
/// if it is empty. A list of pairs of integers is always [`Pairs`](Self::Pairs). So an element of a long list takes
/// only 8 bytes.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub enum Data {
    /// `null`
    #[default]
    Null,
    /// `true` or `false`
    Bool(bool),
    /// An integer of 64 bits.
    Int(i64),
    /// A string.
    Text(Box<str>),
    /// A list of integers.
    Ints(Vec<i64>),
    /// The first integers of a shared list: the list, and the number of these integers.
    Beginning(Arc<Vec<i64>>, usize),
    /// A list of pairs of integers, such as offsets with their messages. The vector has the pairs one after another.
    Pairs(Vec<i64>),
    /// Any other list. Build it with [`Data::list`].
    List(Vec<Data>),
    /// A [`List`](Self::List) that never changes. A copy takes no memory for the items.
    Constant(&'static [Data]),
    /// The keys and values of an object, in the order of its text.
    Map(Vec<(Data, Data)>),
    /// The exact JSON text of any other value: a fraction, an integer of more than 64 bits, or a string with only
    /// half of a surrogate pair.
    Raw(Box<str>),
}

impl Data {
    /// Returns the value with each map in the order of its keys' texts, so that equal maps have the same text.
    pub(crate) fn with_sorted_maps(&self) -> Self {
        match self {
            Self::List(items) => Self::List(items.iter().map(Self::with_sorted_maps).collect()),
            Self::Map(fields) => {
                let mut fields: Vec<_> =
                    fields.iter().map(|(key, value)| (key.clone(), value.with_sorted_maps())).collect();
                fields.sort_by_cached_key(|(key, _)| key.to_string());
                Self::Map(fields)
            }
            other => other.clone(),
        }
    }

    /// Creates a list of these values.
    pub fn list(items: impl IntoIterator<Item = Self>) -> Self {
        let items: Vec<Self> = items.into_iter().collect();
        if items.iter().all(|item| item.as_int().is_some()) {
            // With a known length, the vector has no spare capacity.
            return Self::Ints(items.iter().map(|item| item.as_int().unwrap_or_default()).collect());
        }

        let pairs: Option<Vec<[i64; 2]>> = items.iter().map(|item| item.as_ints()?.try_into().ok()).collect();
        match pairs {
            Some(pairs) => Self::Pairs(pairs.into_flattened()),
            None => Self::List(items),
        }
    }

    /// The integer, if the value is an integer.
    pub const fn as_int(&self) -> Option<i64> {
        match self {
            Self::Int(integer) => Some(*integer),
            _ => None,
        }
    }

    /// The string, if the value is a string.
    pub const fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The items, if the value is a list of integers.
    pub fn as_ints(&self) -> Option<&[i64]> {
        match self {
            Self::Ints(integers) => Some(integers),
            Self::Beginning(all, count) => Some(&all[..*count]),
            _ => None,
        }
    }

    /// Number of items of a list; `None` for other values.
    pub const fn item_count(&self) -> Option<usize> {
        match self {
            Self::Ints(integers) => Some(integers.len()),
            Self::Beginning(_, count) => Some(*count),
            Self::Pairs(integers) => Some(integers.len() / 2),
            Self::List(items) => Some(items.len()),
            Self::Constant(items) => Some(items.len()),
            _ => None,
        }
    }

    /// The item of a list at this index, counted from 0.
    pub fn item(&self, index: usize) -> Option<Cow<'_, Self>> {
        match self {
            Self::Pairs(integers) => {
                integers.chunks(2).nth(index).map(|pair| Cow::Owned(Self::Ints(pair.to_vec())))
            }
            Self::List(items) => items.get(index).map(Cow::Borrowed),
            Self::Constant(items) => items.get(index).map(Cow::Borrowed),
            list => list.as_ints()?.get(index).map(|&integer| Cow::Owned(Self::Int(integer))),
        }
    }

    /// The items of a list. Other values have no items.
    pub fn items(&self) -> impl Iterator<Item = Cow<'_, Self>> {
        (0..self.item_count().unwrap_or_default()).filter_map(|index| self.item(index))
    }

    /// The value of a key of a map.
    pub fn get(&self, key: &str) -> Option<&Self> {
        let Self::Map(members) = self else { return None };
        members.iter().find(|(name, _)| name.as_text() == Some(key)).map(|(_, value)| value)
    }

    /// Approximate size in memory: 1 for each contained value, and 1 for each 8 bytes of text.
    pub fn weight(&self) -> usize {
        match self {
            Self::Ints(integers) | Self::Pairs(integers) => 1 + integers.len(),
            Self::Beginning(_, count) => 1 + count,
            Self::List(items) => 1 + items.iter().map(Self::weight).sum::<usize>(),
            Self::Constant(items) => 1 + items.iter().map(Self::weight).sum::<usize>(),
            Self::Map(members) => {
                1 + members.iter().map(|(key, value)| key.weight() + value.weight()).sum::<usize>()
            }
            Self::Text(text) | Self::Raw(text) => 1 + text.len() / 8,
            Self::Null | Self::Bool(_) | Self::Int(_) => 1,
        }
    }

    /// Lets each list that is a prefix of the last list share the memory of the last list.
    pub(crate) fn share(lists: &mut [Self]) {
        let Some((last, others)) = lists.split_last_mut() else { return };
        let Self::Ints(all) = last else { return };
        let all = Arc::new(mem::take(all));

        for list in others {
            if let Self::Ints(integers) = list
                && all.starts_with(integers)
            {
                *list = Self::Beginning(Arc::clone(&all), integers.len());
            }
        }
        *last = Self::Beginning(Arc::clone(&all), all.len());
    }

    /// Whether two values are equal. White space, escapes, order of keys and notation of floats do not matter.
    pub fn is_same(&self, other: &Self) -> bool {
        self == other || canonical(&self.to_string()) == canonical(&other.to_string())
    }
}

impl PartialEq for Data {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Null, Self::Null) => true,
            (Self::Bool(one), Self::Bool(other)) => one == other,
            (Self::Int(one), Self::Int(other)) => one == other,
            (Self::Text(one), Self::Text(other)) | (Self::Raw(one), Self::Raw(other)) => one == other,
            (Self::Pairs(one), Self::Pairs(other)) => one == other,
            (Self::List(one), Self::List(other)) => one == other,
            (Self::Constant(one), Self::Constant(other)) => one == other,
            (Self::List(one), Self::Constant(other)) | (Self::Constant(other), Self::List(one)) => {
                one == other
            }
            (Self::Map(one), Self::Map(other)) => one == other,
            _ => self.as_ints().is_some_and(|integers| other.as_ints() == Some(integers)),
        }
    }
}

impl From<Value<'_>> for Data {
    fn from(value: Value<'_>) -> Self {
        let raw = || Self::Raw(value.raw().into());
        match value.kind() {
            Kind::Null => Self::Null,
            Kind::Boolean => Self::Bool(value.as_bool().unwrap_or_default()),
            Kind::Integer => value.as_i64().map_or_else(raw, Self::Int),
            Kind::Float => raw(),
            Kind::String => value.as_str().map_or_else(raw, |text| Self::Text(text.into())),
            Kind::Array => from_array(value),
            Kind::Object => {
                let members = value.as_object().into_iter().flatten();
                let mut members: Vec<_> =
                    members.map(|(key, value)| (Self::from(key), Self::from(value))).collect();
                members.shrink_to_fit();
                Self::Map(members)
            }
        }
    }
}

fn from_array(array: Value<'_>) -> Data {
    if let Some(integers) = read_integers(array.raw(), 1) {
        Data::Ints(integers)
    } else if let Some(integers) = read_integers(array.raw(), 2) {
        Data::Pairs(integers)
    } else {
        Data::list(array.as_array().into_iter().flatten().map(Data::from))
    }
}

/// Collects the integers that [`for_each_integer`] finds, in a vector without spare capacity.
fn read_integers(array: &str, depth: i32) -> Option<Vec<i64>> {
    let mut integers = Vec::new();
    let has_only_integers = for_each_integer(array, depth, |integer| {
        if integers.is_empty() {
            integers.reserve_exact(1 + memchr::memchr_iter(b',', array.as_bytes()).count());
        }
        integers.push(integer);
    });
    has_only_integers.then_some(integers)
}

/// Calls `found` for each integer. `depth` is 1 for an array of integers, 2 for an array of pairs, and 0 for the last
/// part of an array of integers. Returns `false` for other arrays and for integers of more than 18 digits.
pub(crate) fn for_each_integer(array: &str, depth: i32, mut found: impl FnMut(i64)) -> bool {
    let mut level = 0;
    // Number of integers since the last opening bracket.
    let mut items = 0;
    let mut number = 0_i64;
    let mut digits = 0;
    let mut sign = 1;

    for byte in array.bytes() {
        match byte {
            b'0'..=b'9' => {
                number = number.wrapping_mul(10).wrapping_add(i64::from(byte - b'0'));
                digits += 1;
            }
            b'-' => sign = -1,
            b'[' => {
                level += 1;
                items = 0;
            }
            b',' | b']' => {
                if digits > 0 {
                    if level != depth || digits > 18 {
                        return false;
                    }
                    found(sign * number);
                    items += 1;
                    number = 0;
                    digits = 0;
                    sign = 1;
                }
                if byte == b']' {
                    if level == 2 && items != 2 {
                        return false;
                    }
                    level -= 1;
                }
            }
            b' ' | b'\t' | b'\r' | b'\n' => {}
            _ => return false,
        }
    }
    true
}

impl From<bool> for Data {
    fn from(boolean: bool) -> Self {
        Self::Bool(boolean)
    }
}

impl From<i64> for Data {
    fn from(integer: i64) -> Self {
        Self::Int(integer)
    }
}

impl From<&str> for Data {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

/// Serializes the value as it is in a message.
impl serde::Serialize for Data {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Int(integer) => serializer.serialize_i64(*integer),
            Self::Text(text) => serializer.serialize_str(text),
            other => Value::of_checked(&other.to_string()).serialize(serializer),
        }
    }
}

impl WriteJson for Data {
    fn write_json(&self, out: &mut Vec<u8>) {
        match self {
            Self::Null => out.extend_from_slice(b"null"),
            Self::Bool(boolean) => boolean.write_json(out),
            Self::Int(integer) => integer.write_json(out),
            Self::Text(text) => (**text).write_json(out),
            Self::Raw(json) => out.extend_from_slice(json.as_bytes()),
            Self::Ints(integers) => integers.write_json(out),
            Self::Beginning(all, count) => all[..*count].write_json(out),
            Self::Pairs(integers) => integers.chunks(2).collect::<Vec<_>>().write_json(out),
            Self::List(items) => items.write_json(out),
            Self::Constant(items) => items.write_json(out),
            Self::Map(members) => write_object(members, out),
        }
    }
}

/// Writes a map as a JSON object. A key that is not a string becomes a string with its JSON.
fn write_object(members: &[(Data, Data)], out: &mut Vec<u8>) {
    let start = out.len();
    for (key, value) in members {
        out.push(b',');
        match key {
            Data::Text(text) => (**text).write_json(out),
            // A string that could not be decoded.
            Data::Raw(json) if json.starts_with('"') => out.extend_from_slice(json.as_bytes()),
            other => other.to_string().write_json(out),
        }
        out.push(b':');
        value.write_json(out);
    }
    end_object(start, out);
}

/// Ends an object whose members begin at `start`, each with a comma before it.
pub(crate) fn end_object(start: usize, out: &mut Vec<u8>) {
    match out.get_mut(start) {
        Some(comma) => *comma = b'{',
        None => out.push(b'{'),
    }
    out.push(b'}');
}

/// Writes the value as JSON.
impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut json = Vec::new();
        self.write_json(&mut json);
        f.write_str(str::from_utf8(&json).map_err(|_| fmt::Error)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::parser::Parser;

    fn read(text: &str) -> Data {
        let line = format!("[{text}]");
        let mut parser = Parser::new();
        let array = parser.value(line.as_bytes()).unwrap();
        Data::from(array.as_array().unwrap().next().unwrap())
    }

    #[test]
    fn written_values_have_their_text() {
        let texts = r#"null true -7 "a\"b" [] [1,2,3] [1,null,"x",[2]] [[1,-2],[3,4]] [[1,2],[3]] [[1,2],[]] [[[1,2]]]
            [-9223372036854775808,1] [[1,9223372036854775807]] [9223372036854775808] [1,2.5] {"a":1,"b":[{}]} 1.50
            18446744073709551616 "\ud800" {"\ud800":1}"#;
        for text in texts.split_whitespace() {
            assert_eq!(read(text).to_string(), text);
        }
    }

    #[test]
    fn equal_lists_are_equal_in_every_form() {
        assert_eq!(Data::list([1.into(), 2.into()]), read("[1, 2]"));
        assert_eq!(Data::list([]), read("[ ]"));
        assert_eq!(Data::list([read("[1,2]"), read("[3,4]")]), read("[ [1, 2] ,[3,4]]"));
        for (list, last) in [("[1,\"a\"]", "\"a\""), ("[1,2]", "2"), ("[[1,2],[3,4]]", "[3,4]")] {
            assert_eq!(read(list).items().last().as_deref(), Some(&read(last)));
        }

        let constant = Data::Constant(&[Data::Null]);
        let list = read("[null]");
        assert_eq!([&constant, &list], [&list, &constant]);
        assert!(constant.items().eq(list.items()) && constant.to_string() == "[null]");

        let mut lists = ["[1]", "[2]", "[1,2]"].map(read);
        Data::share(&mut lists);
        assert_eq!(lists, ["[1]", "[2]", "[1,2]"].map(read));
        assert!(matches!(lists, [Data::Beginning(_, 1), Data::Ints(_), Data::Beginning(_, 2)]));
    }

    #[test]
    fn same_values_can_have_different_texts() {
        assert!(read("1.0").is_same(&read("10e-1")));
        assert!(read("{\"a\":1,\"b\":2}").is_same(&read("{\"b\":2,\"a\":1}")));
        assert!(!read("1").is_same(&read("1.0")) && !read("1").is_same(&read("\"1\"")));
    }
}
