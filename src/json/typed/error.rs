//! Errors of reading values, with the location of the wrong value.

use std::borrow::Cow;
use std::fmt;

use serde_core::de::{self, Unexpected};

use crate::json::text::{beginning, excerpt};

/// The reason why a value could not be read. The box keeps results small.
#[derive(Debug)]
pub(super) struct Error(pub(super) Box<Details>);

#[derive(Debug)]
pub(super) struct Details {
    pub(super) expected: Cow<'static, str>,
    /// The wrong value, if serde reports it.
    pub(super) found: Option<String>,
    /// The field that is missing.
    pub(super) missing: Option<&'static str>,
    /// The index of the [`numbered_nan`] that is the wrong value.
    pub(super) refused_nan: Option<usize>,
    pub(super) location: Option<Location>,
}

/// Where the wrong value is.
#[derive(Clone, Copy, Debug)]
pub(super) struct Location {
    pub(super) address: usize,
    /// `false` if the error can be inside the value, because serde has buffered the value.
    pub(super) is_exact: bool,
}

/// Used as the address if the type of the message is the wrong value.
pub(super) const KIND: usize = 0;

impl Error {
    #[cold]
    pub(super) fn expected(expected: impl Into<Cow<'static, str>>) -> Self {
        Self(Box::new(Details {
            expected: expected.into(),
            found: None,
            missing: None,
            refused_nan: None,
            location: None,
        }))
    }

    /// Sets the location of the error, unless the location of an inner value is already set.
    #[cold]
    pub(super) fn at(mut self, address: usize, is_exact: bool) -> Self {
        self.0.location.get_or_insert(Location { address, is_exact });
        self
    }

    /// For an error in a key, sets the address of the value after the key. The path of that value ends with the key.
    #[cold]
    pub(super) fn in_key(mut self, address: usize) -> Self {
        self.0.location = Some(Location { address, is_exact: true });
        self
    }

    /// The error for a value that is not one of these names.
    fn among(names: &[&str], before: &'static str, if_empty: &'static str) -> Self {
        if names.is_empty() {
            return Self::expected(if_empty);
        }
        let names: Vec<_> = names.iter().map(|name| format!("`{name}`")).collect();
        Self::expected(format!("{before} {}", names.join(", ")))
    }
}

impl de::Error for Error {
    fn custom<T: fmt::Display>(text: T) -> Self {
        Self::expected(format!("a valid value ({})", beginning(&text.to_string(), 200)))
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn de::Expected) -> Self {
        let mut error = Self::expected(in_json(expected.to_string()));
        if let Unexpected::Float(number) = found {
            error.0.refused_nan = index_of_nan(number);
        }
        error.0.found = match found {
            Unexpected::Bool(value) => Some(value.to_string()),
            Unexpected::Unsigned(value) => Some(value.to_string()),
            Unexpected::Signed(value) => Some(value.to_string()),
            Unexpected::Float(value) => Some(format!("{value:?}")),
            Unexpected::Str(text) => Some(format!("{:?}", excerpt(text))),
            Unexpected::Unit => Some("null".to_owned()),
            Unexpected::Seq => Some("an array".to_owned()),
            Unexpected::Map => Some("an object".to_owned()),
            _ => None,
        };
        error
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn de::Expected) -> Self {
        Self::invalid_type(found, expected)
    }

    fn invalid_length(_: usize, expected: &dyn de::Expected) -> Self {
        Self::expected(in_json(expected.to_string()))
    }

    fn unknown_variant(_: &str, expected: &'static [&'static str]) -> Self {
        Self::among(expected, "one of", "no variant, because its type has no variants")
    }

    fn unknown_field(_: &str, expected: &'static [&'static str]) -> Self {
        Self::among(expected, "no field but", "no such field")
    }

    fn missing_field(field: &'static str) -> Self {
        let mut error = Self::expected(format!("a field `{field}`"));
        error.0.missing = Some(field);
        error
    }

    /// The text has two names of one field. A repeated name causes no error, because only the last one is read.
    fn duplicate_field(field: &'static str) -> Self {
        Self::expected(format!("only one of the names of the field `{field}`"))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.expected)
    }
}

impl std::error::Error for Error {}

/// A NaN with an index as its payload. The error for a wrong type keeps the index.
pub(super) fn numbered_nan(index: usize) -> f64 {
    f64::from_bits(f64::NAN.to_bits() | index as u64)
}

fn index_of_nan(number: f64) -> Option<usize> {
    usize::try_from(number.to_bits() ^ f64::NAN.to_bits()).ok().filter(|_| number.is_nan())
}

pub(super) fn array_of(count: usize) -> String {
    format!("an array of {count} element{}", if count == 1 { "" } else { "s" })
}

/// Translates serde's description of a type into the terms of JSON.
fn in_json(expected: String) -> Cow<'static, str> {
    if let Some(integer) = describe_integer(&expected) {
        return integer.into();
    }
    if let Some(count) = element_count(&expected) {
        return array_of(count).into();
    }

    let starts_with = |words: &[&str]| words.iter().any(|word| expected.starts_with(word));
    match &*expected {
        "f32" | "f64" => "a number".into(),
        "a boolean" => "true or false".into(),
        "a sequence" => "an array".into(),
        "a borrowed string" => "a string without escapes".into(),
        "a char" | "a character" => "a string of one character".into(),
        "unit" | "null" => "null".into(),
        "variant identifier" | "field identifier" => "a string".into(),
        "string or map" => "a name, or an object with one member".into(),
        _ if starts_with(&["enum "]) => "a name, or an object with one member".into(),
        _ if starts_with(&["unit struct "]) => "null".into(),
        _ if starts_with(&["tuple struct ", "tuple variant "]) => "an array".into(),
        _ if starts_with(&["struct ", "a map", "internally tagged ", "adjacently tagged "]) => {
            "an object".into()
        }
        _ => expected.into(),
    }
}

/// Describes a type such as `u32`. Returns `None` for other types than integers.
fn describe_integer(name: &str) -> Option<String> {
    let bits = match name.strip_prefix(['i', 'u'])? {
        "size" => "64",
        bits @ ("8" | "16" | "32" | "64" | "128") => bits,
        _ => return None,
    };
    let sign = if name.starts_with('u') { ", not negative" } else { "" };
    Some(format!("an integer of {bits} bits{sign}"))
}

/// Finds the 2 in `a tuple of size 2`, `an array of length 2`, `struct Point with 2 elements`, `2 elements in sequence`.
fn element_count(expected: &str) -> Option<usize> {
    let text = expected.trim_end_matches(" in sequence").trim_end_matches('s').trim_end_matches(" element");
    [" of size ", " of length ", " with "].into_iter().find_map(|before| match text.rsplit_once(before) {
        Some((_, count)) => count.parse().ok(),
        None => text.parse().ok(),
    })
}
