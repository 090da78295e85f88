//! JSON values, borrowed from their line.

use std::borrow::Cow;
use std::fmt;

use super::number::double;
use super::tape::{Entry, Tag};
use super::text::Text;
use super::unescape::unescape;
use super::walk::Walk;

/// A JSON value, borrowed from its line and unchanged.
///
/// The grammar of the value is checked. The value is decoded on access, and copied byte for byte into a response.
#[derive(Clone, Copy)]
pub struct Value<'a> {
    raw: &'a str,
    /// Whether the value can have a backslash.
    pub(super) escapes: bool,
    /// `true` if the value is certainly a [`Tag::Natural`] or [`Tag::Naturals`].
    is_plain: bool,
}

/// The kinds of JSON values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `null`
    Null,
    /// `true` or `false`
    Boolean,
    /// A number that is written without fraction and exponent.
    Integer,
    /// A number with fraction or exponent.
    Float,
    /// A string
    String,
    /// An array
    Array,
    /// An object
    Object,
}

impl<'a> Value<'a> {
    #[inline(always)]
    pub(crate) const fn new(raw: &'a str, escapes: bool, is_plain: bool) -> Self {
        Self { raw, escapes, is_plain }
    }

    /// Creates a value from a text whose grammar is checked.
    pub(crate) const fn of_checked(raw: &'a str) -> Self {
        Self::new(raw, true, false)
    }

    pub(super) const fn of_integer(integer: Integer<'a>) -> Self {
        Self::new(integer.0, false, false)
    }

    /// The value of an entry in a text.
    #[inline(always)]
    pub(crate) fn at(text: Text<'a>, entry: Entry) -> Self {
        let raw = text.get(entry.range()).expect("the entry belongs to the text");
        Self::new(raw, text.escapes, matches!(entry.tag, Tag::Natural | Tag::Naturals))
    }

    /// The text of the value, byte for byte as it arrived.
    pub const fn raw(self) -> &'a str {
        self.raw
    }

    pub(crate) const fn may_have_escapes(self) -> bool {
        self.escapes
    }

    /// Whether the value is certainly an array of [natural numbers](super::naturals).
    pub(crate) fn is_naturals(self) -> bool {
        self.raw.starts_with('[')
            && (self.is_plain || super::naturals::naturals_len(self.raw.as_bytes()).is_some())
    }

    /// Returns a copy that outlives the line.
    ///
    /// ```
    /// # use messenger::{OwnedValue, handler_fn};
    /// let mut last: Option<OwnedValue> = None;
    /// let node = handler_fn(move |request, cx| {
    ///     last = Some(request.required("value")?.detach());
    ///     cx.reply(request, "write_ok").send()
    /// });
    /// ```
    pub fn detach(self) -> OwnedValue {
        OwnedValue(self.raw.into())
    }

    /// The type of the value.
    pub fn kind(self) -> Kind {
        match self.raw.as_bytes() {
            [b'n', ..] => Kind::Null,
            [b't' | b'f', ..] => Kind::Boolean,
            [b'"', ..] => Kind::String,
            [b'[', ..] => Kind::Array,
            [b'{', ..] => Kind::Object,
            number if number.iter().any(|x| matches!(x, b'.' | b'e' | b'E')) => Kind::Float,
            _ => Kind::Integer,
        }
    }

    /// The decoded text of a string, borrowed if it has no escapes. `None` for other types, and for a string with half of a
    /// surrogate pair, which UTF-8 cannot represent.
    #[inline]
    pub fn as_str(self) -> Option<Cow<'a, str>> {
        let inner = self.raw.strip_prefix('"')?.strip_suffix('"')?;
        if self.escapes { unescape(inner) } else { Some(Cow::Borrowed(inner)) }
    }

    /// Returns an integer that fits into an `i64`, or `None` for other values.
    pub fn as_i64(self) -> Option<i64> {
        self.raw.parse().ok()
    }

    /// Returns an integer of any length, or `None` for other values.
    #[inline]
    pub fn as_integer(self) -> Option<Integer<'a>> {
        // Only an integer consists of digits and `-` alone.
        let is_integer = match self.raw.as_bytes() {
            [b'"' | b'[' | b'{', ..] => false,
            _ if self.is_plain => true,
            bytes => bytes.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'-')),
        };
        is_integer.then_some(Integer(self.raw))
    }

    /// Returns the nearest double of a number, or `None` for other types and beyond the range of a double.
    pub fn as_f64(self) -> Option<f64> {
        match self.kind() {
            Kind::Integer | Kind::Float => double(self.raw, 0..self.raw.len()),
            _ => None,
        }
    }

    /// Returns a boolean, or `None` for other types.
    pub fn as_bool(self) -> Option<bool> {
        match self.raw {
            "true" => Some(true),
            "false" => Some(false),
            _ => None,
        }
    }

    /// Returns the elements of an array, or `None` for other types.
    pub fn as_array(self) -> Option<impl Iterator<Item = Value<'a>>> {
        let mut elements = self.elements(Kind::Array)?;
        Some(std::iter::from_fn(move || elements.element()))
    }

    /// Returns the keys and values of an object in their order, repeated keys included, or `None` for other types.
    pub fn as_object(self) -> Option<impl Iterator<Item = (Value<'a>, Value<'a>)>> {
        let mut elements = self.elements(Kind::Object)?;
        Some(std::iter::from_fn(move || elements.member()))
    }

    /// The value of the member with this name. If the name is repeated, the last member counts, as in Maelstrom.
    pub fn member(self, name: &str) -> Option<Value<'a>> {
        let members = self.as_object()?;
        let (_, value) = members.filter(|(key, _)| key.as_str().is_some_and(|key| key == name)).last()?;
        Some(value)
    }

    fn elements(self, kind: Kind) -> Option<Elements<'a>> {
        let walk = Walk { text: self.raw, at: 1, escapes: self.escapes };
        (self.kind() == kind).then_some(Elements(walk))
    }
}

impl fmt::Debug for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.raw)
    }
}

/// Values are equal if their texts are: `1.0` is not `1`, and the order of keys counts.
impl PartialEq for Value<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.raw == other.raw
    }
}

/// A JSON value that outlives its line, byte for byte as it arrived. Two values are equal if their texts are.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OwnedValue(Box<str>);

impl OwnedValue {
    /// Borrows the value, to read it.
    pub fn value(&self) -> Value<'_> {
        Value::new(&self.0, true, false)
    }

    /// The text of the value, byte for byte as it arrived.
    pub const fn raw(&self) -> &str {
        &self.0
    }
}

/// The remaining values inside brackets.
struct Elements<'a>(Walk<'a>);

impl<'a> Elements<'a> {
    #[inline(never)]
    fn element(&mut self) -> Option<Value<'a>> {
        self.next()
    }

    #[inline(never)]
    fn member(&mut self) -> Option<(Value<'a>, Value<'a>)> {
        Some((self.next()?, self.next()?))
    }

    #[inline(always)]
    fn next(&mut self) -> Option<Value<'a>> {
        Some(Value::new(self.0.next_inside()?, self.0.escapes, false))
    }
}

/// A JSON integer of any length, as it was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Integer<'a>(&'a str);

impl<'a> Integer<'a> {
    /// The integer with these digits.
    #[inline(always)]
    pub(crate) const fn new(digits: &'a str) -> Self {
        Self(digits)
    }

    /// The digits, with their sign.
    pub const fn as_str(self) -> &'a str {
        self.0
    }

    /// The value, if it fits into an `i64`.
    pub fn as_i64(self) -> Option<i64> {
        self.0.parse().ok()
    }

    /// The value, if it fits into a `u64`.
    #[inline]
    pub fn as_u64(self) -> Option<u64> {
        match self.0.as_bytes() {
            // The digits are checked, and 19 of them cannot overflow.
            digits @ [b'0'..=b'9', ..] if digits.len() < 20 => {
                Some(digits.iter().fold(0, |number, digit| 10 * number + u64::from(digit & 15)))
            }
            _ => self.0.parse().ok(),
        }
    }
}

impl fmt::Display for Integer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_member_of_a_name_counts() {
        let object = Value::of_checked(r#"{"a" : [ 1, {"cd":2} ], "b":null, "a" : 7, "c\u0064": true }"#);
        let members = ["a", "b", "cd", "d"].map(|name| object.member(name).map(Value::raw));
        assert_eq!(members, [Some("7"), Some("null"), Some("true"), None]);
    }
}
