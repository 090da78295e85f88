//! Converts JSON texts with the same value to the same text.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::parser::with_parser;
use super::value::{Kind, Value};
use super::write::WriteJson as _;

/// Returns the canonical text of a JSON value: white space, escapes, the order of keys and the notation of floats do not count.
/// As in Maelstrom, `1` is not `1.0`, and the last of equal keys counts. Text that is not JSON stays unchanged.
pub(crate) fn canonical(text: &str) -> Cow<'_, str> {
    let text = text.trim_ascii();
    let is_plain = match text.as_bytes() {
        [b'"', inner @ ..] => !inner.contains(&b'\\'),
        bytes => bytes.iter().all(u8::is_ascii_digit),
    };
    if is_plain {
        return Cow::Borrowed(text);
    }

    // The parser accepts only objects and arrays, so put the value in an array. The parser also limits the recursion.
    let line = format!("[{text}]");
    match with_parser(|parser| parser.value(line.as_bytes()).map(canonical_value)) {
        Ok(array) => Cow::Owned(array[1..array.len() - 1].to_owned()),
        Err(_) => Cow::Borrowed(text),
    }
}

fn canonical_value(value: Value<'_>) -> String {
    if let Some(elements) = value.as_array() {
        format!("[{}]", elements.map(canonical_value).collect::<Vec<_>>().join(","))
    } else if let Some(members) = value.as_object() {
        let members: BTreeMap<_, _> =
            members.map(|(key, value)| (canonical_scalar(key), canonical_value(value))).collect();
        let members: Vec<_> = members.iter().map(|(key, value)| format!("{key}:{value}")).collect();
        format!("{{{}}}", members.join(","))
    } else {
        canonical_scalar(value)
    }
}

fn canonical_scalar(value: Value<'_>) -> String {
    if let Some(string) = value.as_str() {
        let mut json = Vec::with_capacity(string.len() + 2);
        string.write_json(&mut json);
        return String::from_utf8_lossy(&json).into_owned();
    }
    if value.kind() == Kind::Float
        && let Some(float) = value.as_f64()
    {
        return format!("{float:?}");
    }
    match value.raw() {
        "-0" => "0".to_owned(),
        raw => raw.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_have_the_same_text() {
        for (one, other) in [
            ("17", " 17 "),
            ("1.0", "10e-1"),
            ("-0", "0"),
            ("\"a\u{2028}\u{300}\u{7f}\"", r#""a\u2028\u0300\u007f""#),
            ("-1.50", "-1.5"),
            (r#""a\u00e9\/""#, "\"aé/\""),
            ("[1, [ ]]", "[1,[]]"),
            (r#"{"node": "n1", "count": 1e0}"#, r#"{"count":1.0,"n\u006fde":"n1"}"#),
            (r#"{"a":1,"a":2}"#, r#"{"a":2}"#),
        ] {
            assert_eq!(canonical(one), canonical(other));
        }
    }

    #[test]
    fn different_values_have_different_texts() {
        let texts = r#"1 1.0 "1" [1] ["1"] ["1,2"] [1,2] [12] {} [] null "null" "\"" "\\" {"a":1} {"a":"1"} "{\"a\":1}"
            18446744073709551616 18446744073709551617 1e400 1e401 "\ud83d" "\ud83e""#;
        let texts: Vec<&str> = texts.split_whitespace().collect();
        for (index, one) in texts.iter().enumerate() {
            for other in &texts[..index] {
                assert_ne!(canonical(one), canonical(other));
            }
        }
    }

    #[test]
    fn invalid_json_stays_unchanged() {
        for text in ["", "]", "{\"a\"", "1]", "[", "\"\\", "\u{7f}"] {
            assert_eq!(canonical(text), text);
        }
        let deep = "[".repeat(5_000) + &"]".repeat(5_000);
        assert_eq!(canonical(&deep), deep);
        let nearly = "[".repeat(1_000) + " " + &"]".repeat(1_000);
        assert_eq!(canonical(&nearly).len(), 2_000);
    }
}
