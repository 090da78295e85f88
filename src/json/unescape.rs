//! Decodes strings.

use std::borrow::Cow;

use super::scan::find_special_from;
use super::tape::{Entry, Tag};
use super::text::Text;

/// Decodes the checked text between the quotes of a string. Returns `None` if it has half of a surrogate pair.
pub(crate) fn unescape(text: &str) -> Option<Cow<'_, str>> {
    let bytes = text.as_bytes();
    let mut next_escape = find_special_from(bytes, 0);
    if next_escape.is_none() {
        return Some(Cow::Borrowed(text));
    }

    let mut decoded = String::with_capacity(text.len());
    let mut copied = 0;
    while let Some(escape) = next_escape {
        if escape > copied {
            decoded.push_str(&text[copied..escape]);
        }
        let (character, length) = decode_escape(&bytes[escape..])?;
        decoded.push(character);
        copied = escape + length;
        // Text in other scripts is a run of escapes.
        next_escape =
            if bytes.get(copied) == Some(&b'\\') { Some(copied) } else { find_special_from(bytes, copied) };
    }
    decoded.push_str(&text[copied..]);
    Some(Cow::Owned(decoded))
}

/// The character of the escape at the start of `text`, and the length of the escape.
#[inline]
fn decode_escape(text: &[u8]) -> Option<(char, usize)> {
    if text.starts_with(br"\u") {
        return decode_utf16(text);
    }
    let character = match *text.get(1)? {
        b'b' => '\x08',
        b'f' => '\x0c',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        itself => char::from(itself),
    };
    Some((character, 2))
}

/// Decodes `\u00e9`, or a surrogate pair such as `\ud83d\ude00`.
#[inline]
fn decode_utf16(text: &[u8]) -> Option<(char, usize)> {
    const LENGTH: usize = r"\u0000".len();
    let first = code_unit(text)?;
    if let Some(character) = char::from_u32(first.into()) {
        return Some((character, LENGTH));
    }

    let second = code_unit(&text[LENGTH..])?;
    let character = char::decode_utf16([first, second]).next()?.ok()?;
    Some((character, 2 * LENGTH))
}

#[inline]
fn code_unit(text: &[u8]) -> Option<u16> {
    let digits = u32::from_be_bytes(*text.strip_prefix(br"\u")?.first_chunk()?);
    // Only letters have bit 6, and their lowest four bits count from 1.
    let nibbles = (digits & 0x0f0f_0f0f) + 9 * (digits >> 6 & 0x0101_0101);
    let [_, high, _, low] = (nibbles | nibbles >> 4).to_be_bytes();
    Some(u16::from_be_bytes([high, low]))
}

/// Decodes a key or string. Returns `None` for other values, like [`Value::as_str`](super::value::Value::as_str).
#[inline(always)]
pub(crate) fn string_at(text: Text<'_>, entry: Entry) -> Option<Cow<'_, str>> {
    if !matches!(entry.tag, Tag::Key | Tag::String) {
        return None;
    }
    let inside = text.get(entry.inside())?;
    if text.escapes { unescape(inside) } else { Some(Cow::Borrowed(inside)) }
}

/// Whether a key is equal to `name`.
#[inline(always)]
pub(crate) fn is_named(text: Text<'_>, key: Entry, name: &str) -> bool {
    if text.escapes {
        return name_at(text, key) == name;
    }
    key.inside().len() == name.len() && text.line.as_bytes()[key.inside()] == *name.as_bytes()
}

/// Decodes a key. A key with half of a surrogate pair stays encoded, so the key matches no name.
#[inline]
pub(crate) fn name_at(text: Text<'_>, key: Entry) -> Cow<'_, str> {
    string_at(text, key).unwrap_or_else(|| Cow::Borrowed(&text.line[key.range()]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_escape_is_decoded() {
        let decoded = unescape(r#"é\"\\\/\b\f\n\r\t \u00e9\u20AC\ud83d\uDE00."#).unwrap();
        assert_eq!(decoded, "é\"\\/\x08\x0c\n\r\t é€\u{1f600}.");
    }

    #[test]
    fn half_of_a_surrogate_pair_is_refused() {
        for text in [r"\ud83d", r"\ud83dabcdef", r"\ud83d\u0041", r"\ude00\ud83d"] {
            assert_eq!(unescape(text), None, "{text}");
        }
    }

    #[test]
    fn a_string_without_escapes_is_borrowed() {
        assert!(matches!(unescape("plain é"), Some(Cow::Borrowed("plain é"))));
    }
}
