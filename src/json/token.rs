//! Checks a string, number or literal, from its start and the start of the next [token](super::index::Tokens).
//!
//! An error is the range of the wrong text.

use std::ops::Range;

use super::lanes::WIDTH;
use super::scalar::{leading_digits, scalar_len, short_scalar};
use super::scan::block;
use super::tape::{Entry, Tag, narrow};

/// The first bytes of a token, and the text after it.
pub(crate) type Head = [u8; WIDTH];

#[inline(always)]
pub(crate) fn head_at(bytes: &[u8], start: usize) -> &Head {
    block(bytes, start).expect("the text has padding")
}

/// Whether a byte is white space in JSON. `u8::is_ascii_whitespace` also accepts a form feed.
pub(crate) const fn is_white_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r' | b'\n')
}

/// Returns the entry of a string. simd-json has checked that the string ends and has no control characters.
#[inline(always)]
pub(crate) fn string(bytes: &[u8], tag: Tag, start: usize, next: usize) -> Result<Entry, Range<usize>> {
    if bytes.get(narrow(next.wrapping_sub(1)) as usize) == Some(&b'"') {
        return Ok(Entry::new(tag, start..next));
    }
    let end = trimmed_end(bytes, start..next);
    if bytes[end - 1] == b'"' { Ok(Entry::new(tag, start..end)) } else { Err(start..end) }
}

/// Whether a token is a [`Tag::Natural`] of this length.
#[inline(always)]
pub(crate) fn is_natural(head: &Head, length: usize) -> bool {
    leading_digits(head) == length && (head[0] > b'0' || length == 1)
}

/// Returns the entry of a number, `true`, `false` or `null`.
#[inline(always)]
pub(crate) fn scalar(bytes: &[u8], head: &Head, start: usize, next: usize) -> Result<Entry, Range<usize>> {
    let length = next.wrapping_sub(start);
    if let Some((tag, _)) = short_scalar(head, |end| end == length) {
        return Ok(Entry::new(tag, start..next));
    }
    match other_scalar(bytes, start..next) {
        (true, end) => Ok(Entry::new(Tag::Scalar, start..end)),
        (false, end) => Err(start..end),
    }
}

/// Returns whether the scalar in a range is valid, and its end before white space.
#[inline(never)]
fn other_scalar(bytes: &[u8], range: Range<usize>) -> (bool, usize) {
    let valid_end = scalar_len(&bytes[range.start..]).map(|length| range.start + length);
    let end = if valid_end == Some(range.end) { range.end } else { trimmed_end(bytes, range) };
    (valid_end == Some(end), end)
}

/// The end of a range without its trailing white space.
#[cold]
#[inline(never)]
fn trimmed_end(bytes: &[u8], range: Range<usize>) -> usize {
    range.end - bytes[range].iter().rev().take_while(|&&byte| is_white_space(byte)).count()
}
