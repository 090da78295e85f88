//! Checks an array or object by the tokens in simd-json's [index](super::index).

use std::ops::Range;
use std::slice;

use super::grammar::{Checked, Cursor, Progress, Violation, check, is_white_space};
use super::index::{PADDING, Tokens};
use super::lanes::WIDTH;
use super::scalar::{find_invalid_escape, leading_digits, literal_len, scalar_len, short_scalar};
use super::tape::{Entry, Tag, Tape, narrow};

/// Checks an array or object from `progress` on, and appends it to the tape. Returns its end in the line.
///
/// `escapes` is whether the text can have a backslash.
pub(crate) fn check_indexed(
    tokens: &Tokens<'_>,
    progress: Progress,
    escapes: bool,
    tape: &mut Tape,
) -> Result<usize, Violation> {
    // Each entry has a token, and a comma, colon or bracket after it. Only unfinished entries lack the second token.
    let token_count = tokens.starts.len();
    let entries_max = token_count.min(token_count / 2 + progress.levels_left + 1);
    let room = tape.room(progress.count + entries_max);
    let Checked::Whole(count) = check(Indexed::new(tokens), progress, room)? else {
        unreachable!("the number of entries has no limit");
    };

    if escapes {
        check_escapes(tokens, &room[..count])?;
    }
    let end = room[0].range().end;
    tape.commit(count);
    Ok(end)
}

/// Checks the escapes of all strings of a value at once.
fn check_escapes(tokens: &Tokens<'_>, tape: &[Entry]) -> Result<(), Violation> {
    let Range { start, end } = tape[0].range();
    let Some(escape) = find_invalid_escape(&tokens.text[start..end]) else {
        return Ok(());
    };
    let string = tape.partition_point(|entry| entry.range().start < start + escape) - 1;
    Err(Violation::Scalar(tape[string].range()))
}

struct Indexed<'a> {
    text: &'a [u8],
    /// See [`Tokens::starts`].
    base: u32,
    at: usize,
    byte: u8,
    /// The tokens after the current one.
    rest: slice::Iter<'a, u32>,
}

impl<'a> Indexed<'a> {
    #[inline(always)]
    fn new(tokens: &Tokens<'a>) -> Self {
        let mut cursor =
            Self { text: tokens.text, base: tokens.base, at: 0, byte: 0, rest: tokens.starts.iter() };
        cursor.advance();
        cursor
    }

    #[inline(always)]
    fn advance(&mut self) {
        self.at = self.rest.next().map_or_else(|| end_of(self.text), |&start| self.base + start) as usize;
        self.byte = self.text[self.at];
    }
}

impl Cursor for Indexed<'_> {
    const ENTRIES_MAX: Option<usize> = None;

    #[inline(always)]
    fn at(&self) -> usize {
        self.at
    }

    #[inline(always)]
    fn byte(&self) -> u8 {
        self.byte
    }

    #[inline(always)]
    fn bracket(&mut self) {
        self.advance();
    }

    #[inline(always)]
    fn separator(&mut self) {
        self.advance();
    }

    /// simd-json has checked that the string ends and has no control characters.
    #[inline(always)]
    fn string(&mut self) -> Result<usize, Violation> {
        let start = self.at;
        self.advance();

        let mut end = self.at;
        if self.text[..end].last() != Some(&b'"') {
            end = trimmed_end(self.text, start..end);
            if self.text[end - 1] != b'"' {
                return Err(Violation::Scalar(start..end));
            }
        }
        Ok(end)
    }

    #[inline(always)]
    fn scalar(&mut self) -> Result<(Tag, usize), Violation> {
        let start = self.at;
        let first = self.byte;
        let block: &[u8; WIDTH] = self.text[start..start + WIDTH].first_chunk().expect("it has this length");
        self.advance();

        let length = self.at - start;
        if leading_digits(block) == length && (first > b'0' || length == 1) {
            Ok((Tag::Natural, self.at))
        } else if literal_len(block) == Some(length) {
            Ok((Tag::Scalar, self.at))
        } else {
            let (tag, end) = other_scalar(self.text, start..self.at);
            tag.map(|tag| (tag, end)).ok_or(Violation::Scalar(start..end))
        }
    }
}

/// The end of a text without its padding. Only an incomplete value reaches it.
#[cold]
const fn end_of(text: &[u8]) -> u32 {
    narrow(text.len() - PADDING)
}

/// The tag of the scalar in a range, or `None` if it is invalid, and its end before white space.
#[cold]
#[inline(never)]
fn other_scalar(text: &[u8], range: Range<usize>) -> (Option<Tag>, usize) {
    let rest = &text[range.start..];
    let ends_at = |length| length == range.end - range.start;
    if let Some((tag, _)) = rest.first_chunk().and_then(|block| short_scalar(block, ends_at)) {
        return (Some(tag), range.end);
    }

    let valid_end = scalar_len(rest).map(|length| range.start + length);
    let end = if valid_end == Some(range.end) { range.end } else { trimmed_end(text, range) };
    let tag = (valid_end == Some(end)).then_some(Tag::Scalar);
    (tag, end)
}

/// The end of a range without its trailing white space.
#[cold]
#[inline(never)]
fn trimmed_end(text: &[u8], range: Range<usize>) -> usize {
    range.end - text[range].iter().rev().take_while(|&&byte| is_white_space(byte)).count()
}
