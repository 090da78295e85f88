//! The grammar of numbers, literals and escapes.

use super::lanes::{Bits, WIDTH, non_digits};
use super::scan::find_backslash;
use super::tape::Tag;

/// The length of the number, `true`, `false` or `null` at the start of `text`.
#[inline(always)]
pub(crate) fn scalar_len(text: &[u8]) -> Option<usize> {
    match text.first()? {
        ..=b'9' => Some(text.len() - skip_number(text)?.len()),
        _ => literal_len(text),
    }
}

/// The length of `true`, `false` or `null` at the start of `text`.
#[inline(always)]
pub(crate) fn literal_len(text: &[u8]) -> Option<usize> {
    if text.starts_with(b"null") || text.starts_with(b"true") {
        Some(4)
    } else {
        text.starts_with(b"false").then_some(5)
    }
}

/// Returns the text after a number.
#[inline(always)]
fn skip_number(text: &[u8]) -> Option<&[u8]> {
    let mut rest = match text.strip_prefix(b"-").unwrap_or(text) {
        [b'0', rest @ ..] => rest,
        digits => skip_digits(digits)?,
    };
    if let [b'.', fraction @ ..] = rest {
        rest = skip_digits(fraction)?;
    }
    match rest {
        [b'e' | b'E', b'+' | b'-', exponent @ ..] | [b'e' | b'E', exponent @ ..] => skip_digits(exponent),
        _ => Some(rest),
    }
}

/// Returns the text after one or more digits.
#[inline(always)]
fn skip_digits(text: &[u8]) -> Option<&[u8]> {
    match digits_len(text) {
        0 => None,
        length => text.get(length..),
    }
}

/// The number of digits at the start of `text`.
#[inline(always)]
pub(crate) fn digits_len(text: &[u8]) -> usize {
    match text.first_chunk().map(non_digits) {
        Some(0) => WIDTH + more_digits_len(&text[WIDTH..]),
        Some(others) => others.trailing_zeros() as usize,
        None => more_digits_len(text),
    }
}

#[cold]
#[inline(never)]
fn more_digits_len(text: &[u8]) -> usize {
    match text.first_chunk().map(leading_digits) {
        Some(length @ ..WIDTH) => length,
        _ => text.iter().take_while(|byte| byte.is_ascii_digit()).count(),
    }
}

/// The number of digits at the start of a block.
#[inline(always)]
pub(crate) fn leading_digits(block: &[u8; WIDTH]) -> usize {
    (non_digits(block) | 1 << WIDTH).trailing_zeros() as usize
}

/// The tag and the length of a literal, or of a number without an exponent, that ends within a block.
///
/// `ends_at` returns whether the token ends at an offset. `None` does not mean that the text is invalid.
#[inline(always)]
pub(crate) fn short_scalar(block: &[u8; WIDTH], ends_at: impl Fn(usize) -> bool) -> Option<(Tag, usize)> {
    // Signs are often random, so nothing branches on them. See also "A compiler bug" in `.github/CONTRIBUTING.md`.
    let sign = u8::from(block[0] == b'-');
    let ends = non_digits(block) & !Bits::from(sign) | 1 << WIDTH;
    let whole = ends.trailing_zeros() as usize;
    if !matches!(block[usize::from(sign)], b'1'..=b'9') && (block[0], whole) != (b'0', 1) {
        return literal_len(block).filter(|&length| ends_at(length)).map(|length| (Tag::Scalar, length));
    }
    if ends_at(whole) {
        return Some(([Tag::Natural, Tag::Negative][usize::from(sign)], whole));
    }

    let length = (ends & (ends - 1)).trailing_zeros() as usize;
    (block.get(whole) == Some(&b'.') && length > whole + 1 && ends_at(length))
        .then_some((Tag::Scalar, length))
}

/// The length of the escape at the start of `text`, if it is valid. Half of a surrogate pair is refused only when decoded.
#[inline]
pub(crate) fn escape_len(text: &[u8]) -> Option<usize> {
    if let [b'\\', b'u', a, b, c, d, ..] = *text {
        return [a, b, c, d].iter().all(|&digit| IS_HEXADECIMAL[usize::from(digit)]).then_some(6);
    }
    matches!(text, [b'\\', b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..]).then_some(2)
}

/// With comparisons, the processor would have to predict whether a digit is a letter.
const IS_HEXADECIMAL: &[bool; 256] = &{
    let mut table = [false; 256];
    let mut byte = 0_u8;
    while byte.is_ascii() {
        table[byte as usize] = byte.is_ascii_hexdigit();
        byte += 1;
    }
    table
};

/// Finds the first escape that RFC 8259 does not allow.
pub(crate) fn find_invalid_escape(text: &[u8]) -> Option<usize> {
    skip_escapes(text, find_backslash(text, 0), text.len()).err()
}

/// Checks the escapes from the backslash at `at` up to `end`. Returns the next backslash, as [`find_backslash`] does.
///
/// # Errors
/// The position of the first invalid escape.
#[inline(never)]
pub(crate) fn skip_escapes(text: &[u8], mut at: usize, end: usize) -> Result<usize, usize> {
    while at < end {
        at = find_backslash(text, at + escape_len(&text[at..]).ok_or(at)?);
    }
    Ok(at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_ends_where_its_grammar_does() {
        for (text, length) in [("-0.5E+3,", 7), ("01", 1), ("1.5.", 3), ("12345678901234567890]", 20)] {
            assert_eq!(scalar_len(text.as_bytes()), Some(length), "{text}");
        }
    }

    #[test]
    fn each_part_of_a_number_needs_a_digit() {
        for text in ["", "-", "+1", ".5", "1.", "1.e3", "1e", "1e+"] {
            assert_eq!(scalar_len(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn an_escaped_backslash_begins_no_escape() {
        assert_eq!(find_invalid_escape(br"\\x"), None);
        assert_eq!(find_invalid_escape(br"\\\x"), Some(2));
    }

    #[test]
    fn a_literal_is_true_false_or_null() {
        let lengths = ["true,", "false]", "null", "nul", "None"].map(|text| scalar_len(text.as_bytes()));
        assert_eq!(lengths, [Some(4), Some(5), Some(4), None, None]);
    }

    #[test]
    fn digits_are_counted_across_blocks() {
        for length in 0..3 * WIDTH {
            for after in ["", ",", ",1234567890123456"] {
                let text = "7".repeat(length) + after;
                assert_eq!(digits_len(text.as_bytes()), length, "{text}");
            }
        }
    }

    #[test]
    fn eight_characters_have_a_short_escape() {
        let escaped: Vec<u8> = (0..=u8::MAX).filter(|&byte| escape_len(&[b'\\', byte]) == Some(2)).collect();
        assert_eq!(escaped, br#""/\bfnrt"#);
    }

    #[test]
    fn a_unicode_escape_has_four_hexadecimal_digits() {
        let lengths =
            [r"\u09aF", r"\ud800", r"\u123", r"\u123g", r"\U1234"].map(|text| escape_len(text.as_bytes()));
        assert_eq!(lengths, [Some(6), Some(6), None, None, None]);
    }
}
