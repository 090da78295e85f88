//! Finds the values of a text whose grammar is checked.

use std::ops::Range;

use super::lanes::{WIDTH, equal};
use super::naturals::naturals_len;
use super::scan::find_special_from;

/// A position in a text that is one value, whose grammar is checked.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Walk<'a> {
    pub(crate) text: &'a str,
    pub(crate) at: usize,
    /// Whether the text can have a backslash.
    pub(crate) escapes: bool,
}

impl<'a> Walk<'a> {
    /// The first byte of the next token, or 0 at the end of the text.
    #[inline(always)]
    pub(crate) fn peek(&mut self) -> u8 {
        if self.at == 0 {
            return self.text.as_bytes().first().copied().unwrap_or(0);
        }
        while let Some(&byte) = self.text.as_bytes().get(self.at) {
            if byte > b' ' {
                return byte;
            }
            self.at += 1;
        }
        0
    }

    /// Steps over the value that begins here, and returns its text.
    #[inline(always)]
    pub(crate) fn value(&mut self) -> &'a str {
        let start = self.at;
        self.at = match start {
            0 => self.text.len(),
            _ => start + value_len(&self.text.as_bytes()[start..]),
        };
        &self.text[start..self.at]
    }

    /// Steps over the next value inside brackets, which can be a key. Returns `None` at the closing bracket.
    #[inline(always)]
    pub(crate) fn next_inside(&mut self) -> Option<&'a str> {
        let value = next_inside(self.text.as_bytes(), self.at)?;
        self.at = value.end;
        self.text.get(value)
    }
}

/// The range of the next key or value inside brackets, from `at` on. Returns `None` at the closing bracket.
#[inline(always)]
pub(crate) fn next_inside(text: &[u8], mut at: usize) -> Option<Range<usize>> {
    loop {
        let byte = *text.get(at)?;
        if byte == b'"' {
            return Some(at..string_end(text, at));
        }
        match byte {
            b',' | b':' | ..=b' ' => at += 1,
            b']' | b'}' => return None,
            _ => return Some(at..at + value_len(&text[at..])),
        }
    }
}

/// The ranges of the next key and value in an object. `at` is at the opening bracket, or at the end of a value.
#[inline(always)]
pub(crate) fn next_member(text: &[u8], at: usize) -> Option<(Range<usize>, Range<usize>)> {
    if *text.get(at)? == b'}' {
        return None;
    }
    let key = next_inside(text, at + 1)?;
    let value = next_inside(text, key.end + 1)?;
    Some((key, value))
}

/// The length of the value at the start of the text, or 0 at a closing bracket.
#[inline]
pub(crate) fn value_len(text: &[u8]) -> usize {
    match text[0] {
        b'"' => string_end(text, 0),
        b'[' | b'{' => nested_len(text),
        b']' | b'}' => 0,
        _ => text.iter().position(|&byte| ends_scalar(byte)).unwrap_or(text.len()),
    }
}

/// Whether a text has more than `depth_max` levels of arrays and objects.
pub(crate) fn is_deeper_than(text: &[u8], depth_max: usize) -> bool {
    // Each level has two brackets.
    if text.len() / 2 <= depth_max {
        return false;
    }

    let mut at = 0;
    let mut depth = 0_usize;
    while let Some(byte) = text.get(at) {
        match byte {
            b'"' => {
                at = string_end(text, at);
                continue;
            }
            b'[' | b'{' if depth == depth_max => return true,
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        at += 1;
    }
    false
}

/// Whether this byte ends a number, `true`, `false` or `null`.
const fn ends_scalar(byte: u8) -> bool {
    matches!(byte, b',' | b']' | b'}' | b' ' | b'\t' | b'\r' | b'\n')
}

/// The end of the string that begins at `start`, after its closing quote.
#[inline(always)]
fn string_end(text: &[u8], start: usize) -> usize {
    let mut at = start + 1;
    while let Some(special) = find_special_from(text, at) {
        at = special;
        if text[at] == b'"' {
            return at + 1;
        }
        at += 2;
    }
    text.len()
}

#[inline(never)]
fn nested_len(text: &[u8]) -> usize {
    // The loop below is faster for a short array.
    if let Some(start @ [b'[', b'0'..=b'9', ..]) = text.first_chunk::<WIDTH>()
        && equal(start, &[b']'; WIDTH]) == 0
        && let Some((length, _)) = naturals_len(text)
    {
        return length;
    }

    let mut at = 0;
    let mut depth = 0_usize;
    while let Some(byte) = text.get(at) {
        match byte {
            b'"' => {
                at = string_end(text, at);
                continue;
            }
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            _ => {}
        }
        at += 1;
        if depth == 0 {
            break;
        }
    }
    at
}
