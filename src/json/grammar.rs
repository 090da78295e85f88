//! Checks the JSON grammar of simd-json's tokens, and writes the [tape](super::tape).

use std::ops::Range;
use std::slice;

use super::error::SyntaxError;
use super::index::{PADDING, Tokens};
use super::lanes::WIDTH;
use super::scalar::{find_invalid_escape, leading_digits, literal_len, negative_len, scalar_len};
use super::tape::{Entry, Tag, Tape, narrow};
use super::text::excerpt;

/// Checks the array or object at the first token, and appends it to the tape. Returns its end in the line.
///
/// The value can have `depth_max` levels. `escapes` is whether the text can have a backslash.
pub(crate) fn check_nested(
    tokens: &Tokens<'_>,
    depth_max: usize,
    escapes: bool,
    tape: &mut Tape,
) -> Result<usize, Violation> {
    // Each entry has a token, and a comma, colon or bracket after it. Only unfinished entries lack the second token.
    let token_count = tokens.starts.len();
    let room = tape.room(token_count.min(token_count / 2 + depth_max + 1));
    let count = Checker::new(tokens, depth_max, room).nested()?;

    let entries = tape.commit(count);
    if escapes {
        check_escapes(tokens, entries)?;
    }
    Ok(entries[0].range().end)
}

/// Checks the escapes of all strings of a value at once.
fn check_escapes(tokens: &Tokens<'_>, tape: &[Entry]) -> Result<(), Violation> {
    let Range { start, end } = tape[0].range();
    let Some(escape) = find_invalid_escape(&tokens.text[start - tokens.base..end - tokens.base]) else {
        return Ok(());
    };
    let string = tape.partition_point(|entry| entry.range().start < start + escape) - 1;
    Err(Violation::Scalar(tape[string].range()))
}

/// Walks the tokens of one value, without recursion. All methods are inlined, so that the fields stay in registers.
struct Checker<'a> {
    text: &'a [u8],
    /// The start of `text` in the line.
    base: usize,
    /// The start of the current token in `text`.
    at: usize,
    /// The first byte of the current token, or 0 at the end of the text.
    byte: u8,
    /// The tokens after the current one.
    rest: slice::Iter<'a, u32>,
    tape: &'a mut [Entry],
    /// Number of entries that are written.
    count: usize,
    /// The index of the innermost open array or object. While an entry is open, its `inner` is the index of its parent.
    open: u32,
    /// The tag of the entry `open`.
    open_tag: Tag,
    /// Number of arrays and objects that can be opened inside the open ones.
    levels_left: usize,
}

/// The parent of the outermost value.
const NO_PARENT: u32 = u32::MAX;

impl<'a> Checker<'a> {
    #[inline(always)]
    fn new(tokens: &Tokens<'a>, depth_max: usize, tape: &'a mut [Entry]) -> Self {
        let mut checker = Self {
            text: tokens.text,
            base: tokens.base,
            at: 0,
            byte: 0,
            rest: tokens.starts.iter(),
            tape,
            count: 0,
            open: NO_PARENT,
            open_tag: Tag::Array,
            levels_left: depth_max,
        };
        checker.advance();
        checker
    }

    /// Returns the number of entries.
    #[inline(always)]
    fn nested(mut self) -> Result<usize, Violation> {
        loop {
            // Step over a value, or into it.
            if self.byte == b'"' {
                self.string(Tag::String)?;
            } else if self.byte == b'{' {
                self.open(Tag::Object)?;
                if self.byte != b'}' {
                    self.key()?;
                    continue;
                }
            } else if self.byte == b'[' {
                self.open(Tag::Array)?;
                if self.byte != b']' {
                    continue;
                }
            } else {
                self.scalar()?;
            }

            // Step to the next value.
            while self.byte != b',' {
                self.close()?;
                let Some(parent) = self.tape.get(self.open as usize) else { return Ok(self.count) };
                self.open_tag = parent.tag;
                self.advance();
            }
            self.advance();
            if self.open_tag == Tag::Object {
                self.key()?;
            }
        }
    }

    #[inline(always)]
    fn advance(&mut self) {
        self.at = self.rest.next().map_or_else(|| end_of(self.text), |&start| start) as usize;
        self.byte = self.text[self.at];
    }

    #[inline(always)]
    fn push(&mut self, entry: Entry) {
        self.tape[self.count] = entry;
        self.count += 1;
    }

    /// Steps over an opening bracket.
    #[inline(always)]
    fn open(&mut self, tag: Tag) -> Result<(), Violation> {
        let start = self.base + self.at;
        if self.levels_left == 0 {
            return Err(Violation::TooDeep(start));
        }

        let entry = Entry { inner: self.open, ..Entry::new(tag, start..0) };
        self.open = narrow(self.count);
        self.open_tag = tag;
        self.levels_left -= 1;
        self.push(entry);
        self.advance();
        Ok(())
    }

    /// Completes the innermost open entry at its closing bracket.
    #[inline(always)]
    fn close(&mut self) -> Result<(), Violation> {
        if self.open_tag == Tag::Object {
            self.expect(b'}', "`,` or `}`")?;
        } else {
            self.expect(b']', "`,` or `]`")?;
        }

        let inner = narrow(self.count) - self.open - 1;
        let entry = &mut self.tape[self.open as usize];
        self.open = entry.inner;
        self.levels_left += 1;
        entry.inner = inner;
        entry.end = narrow(self.base + self.at + 1);
        Ok(())
    }

    /// Steps over a key and its colon.
    #[inline(always)]
    fn key(&mut self) -> Result<(), Violation> {
        self.expect(b'"', "a key in quotes")?;
        self.string(Tag::Key)?;
        self.expect(b':', "`:`")?;
        self.advance();
        Ok(())
    }

    /// Steps over a string. simd-json has checked that it ends and has no control characters.
    #[inline(always)]
    fn string(&mut self, tag: Tag) -> Result<(), Violation> {
        let start = self.at;
        self.advance();

        let mut end = self.at;
        if self.text[..end].last() != Some(&b'"') {
            end = trimmed_end(self.text, start..end);
            if self.text[end - 1] != b'"' {
                return Err(Violation::Scalar(self.in_line(start..end)));
            }
        }
        self.push(Entry::new(tag, self.in_line(start..end)));
        Ok(())
    }

    /// Steps over a number, `true`, `false` or `null`.
    #[inline(always)]
    fn scalar(&mut self) -> Result<(), Violation> {
        let start = self.at;
        let first = self.byte;
        let block: &[u8; WIDTH] = self.text[start..start + WIDTH].first_chunk().expect("it has this length");
        self.advance();

        let length = self.at - start;
        let entry = if leading_digits(block) == length && (first > b'0' || length == 1) {
            Entry::new(Tag::Natural, self.in_line(start..self.at))
        } else if literal_len(block) == Some(length) {
            Entry::new(Tag::Scalar, self.in_line(start..self.at))
        } else {
            let (tag, end) = other_scalar(self.text, start..self.at);
            let range = self.in_line(start..end);
            let Some(tag) = tag else { return Err(Violation::Scalar(range)) };
            Entry::new(tag, range)
        };
        self.push(entry);
        Ok(())
    }

    #[inline(always)]
    const fn expect(&self, byte: u8, expected: &'static str) -> Result<(), Violation> {
        if self.byte == byte { Ok(()) } else { Err(Violation::Token { at: self.base + self.at, expected }) }
    }

    #[inline(always)]
    const fn in_line(&self, range: Range<usize>) -> Range<usize> {
        self.base + range.start..self.base + range.end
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
    if rest.first_chunk().and_then(negative_len) == Some(range.end - range.start) {
        return (Some(Tag::Negative), range.end);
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

/// Whether a byte is white space in JSON. `u8::is_ascii_whitespace` also accepts a form feed.
pub(crate) const fn is_white_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r' | b'\n')
}

/// An error in the grammar, with its offset in the line.
#[derive(Debug)]
pub(crate) enum Violation {
    Token {
        at: usize,
        expected: &'static str,
    },
    /// The text where a value has to be is no valid string, number or literal.
    Scalar(Range<usize>),
    TooDeep(usize),
}

impl Violation {
    #[cold]
    pub(crate) fn explain(self, line: &str) -> SyntaxError {
        match self {
            Self::Token { at, expected } => unexpected(line, at, expected),
            Self::TooDeep(at) => SyntaxError::TooDeep { at: at + 1 },
            Self::Scalar(Range { start, end }) => {
                let scalar = &line.as_bytes()[start..end];
                let expected = match scalar.first() {
                    Some(b'"') => "a string with valid escapes",
                    Some(b'-' | b'0'..=b'9') => "a number",
                    _ => return unexpected(line, start, "a value"),
                };
                let found = format!("`{}`", excerpt(&String::from_utf8_lossy(scalar)));
                SyntaxError::Unexpected { expected, at: start + 1, found }
            }
        }
    }
}

/// Returns why a text could not be indexed.
#[cold]
pub(crate) fn not_indexed(bytes: &[u8]) -> SyntaxError {
    let text = match std::str::from_utf8(bytes) {
        Ok(text) => text,
        Err(error) => return SyntaxError::NotUtf8 { at: error.valid_up_to() + 1 },
    };
    match text.find(|c: char| !c.is_ascii_whitespace()) {
        None => SyntaxError::Empty,
        Some(start) if text[start..].starts_with('{') => SyntaxError::BrokenString,
        Some(start) => unexpected(text, start, "an object"),
    }
}

#[cold]
fn unexpected(text: &str, at: usize, expected: &'static str) -> SyntaxError {
    let found = match text.get(at..).and_then(|rest| rest.chars().next()) {
        Some(c) if c.is_control() => format!("`{}`", c.escape_unicode()),
        Some(c) => format!("`{c}`"),
        None => "the end of the line".to_owned(),
    };
    SyntaxError::Unexpected { expected, at: at + 1, found }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::parser::Parser;
    use crate::json::text::MAX_DEPTH;
    use crate::json::text::Text;

    #[test]
    fn the_tape_has_each_key_and_value_without_white_space() {
        let line = r#"{ "a" : [1, "x" ], "b" : null }"#;
        let mut parser = Parser::new();
        let tape = parser.tree(Text { line, escapes: false }).unwrap().inner;
        let entries: Vec<_> =
            tape.iter().map(|entry| (entry.tag, &line[entry.range()], entry.inner)).collect();
        let expected = [
            (Tag::Key, r#""a""#, 0),
            (Tag::Array, r#"[1, "x" ]"#, 2),
            (Tag::Natural, "1", 0),
            (Tag::String, r#""x""#, 0),
            (Tag::Key, r#""b""#, 0),
            (Tag::Scalar, "null", 0),
        ];
        assert_eq!(entries, expected);
    }

    #[test]
    fn the_tape_has_room_for_a_text_with_the_most_entries_per_token() {
        for end in ["", "1", "1 1", "[", "[]"] {
            for depth in [1, MAX_DEPTH - 1, MAX_DEPTH] {
                let text = "[".repeat(depth) + &"1,".repeat(3 * MAX_DEPTH) + end;
                assert!(Parser::new().value(text.as_bytes()).is_err());
            }
        }
    }

    #[test]
    fn errors_have_the_position_and_the_token() {
        for (text, error) in [
            ("[1,]", "expected a value at byte 4, found `]`"),
            ("[1", "expected `,` or `]` at byte 3, found the end of the line"),
            (r#"{"a":[]]"#, "expected `,` or `}` at byte 8, found `]`"),
            (r#"{"a":1,}"#, "expected a key in quotes at byte 8, found `}`"),
            (r#"{"a" 1}"#, "expected `:` at byte 6, found `1`"),
            (r#"["\n","\x",1]"#, r#"expected a string with valid escapes at byte 7, found `"\x"`"#),
            ("[01]", "expected a number at byte 2, found `01`"),
            (
                &"[".repeat(MAX_DEPTH + 1),
                "expected at most 1024 levels of nesting, found one more at byte 1025",
            ),
        ] {
            assert_eq!(Parser::new().value(text.as_bytes()).unwrap_err().to_string(), error);
        }
    }

    fn check(text: &str) -> Result<(), SyntaxError> {
        Parser::new().value(text.as_bytes()).map(drop).map_err(|error| *error)
    }

    #[track_caller]
    fn assert_grammar(valid: &[&str], invalid: &[&str]) {
        for text in valid {
            assert_eq!(check(text), Ok(()), "{text}");
        }
        for text in invalid {
            assert!(check(text).is_err(), "{text}");
        }
    }

    #[test]
    fn exactly_one_comma_separates_elements() {
        assert_grammar(&["[]", "[1]", "[1,[],{}]"], &["[,]", "[,1]", "[1 2]", "[1,,2]", "[1:2]"]);
    }

    #[test]
    fn a_member_is_a_string_a_colon_and_a_value() {
        assert_grammar(
            &["{}", r#"{"":0,"":{}}"#],
            &["{a:1}", "{1:1}", r#"{"a"}"#, r#"{"a":}"#, r#"{"a",1}"#],
        );
    }

    #[test]
    fn each_bracket_is_closed_by_its_own_kind() {
        assert_grammar(&[r#"[{"a":[]}]"#], &["[}", "{]", "[[]", "[]]", r#"[{"a":1]}"#]);
    }

    #[test]
    fn literals_are_whole_words_in_lower_case() {
        assert_grammar(&["[true,false,null]"], &["[tru]", "[truex]", "[True]", "[NaN]"]);
    }

    #[test]
    fn a_number_has_any_length_and_no_leading_zero() {
        assert_grammar(
            &["[0,-0,0.01,1e01,1e999,123456789012345678901234567890]"],
            &["[00]", "[-01]", "[0x1]", "[1-]"],
        );
    }

    #[test]
    fn only_space_tab_return_and_newline_are_white_space() {
        assert_grammar(&[" [\t1\r,\n\"a\" ] "], &["[1\x0c]", "[\"a\"\x0c]", "[]\x0c", "[\u{a0}]"]);
    }

    #[test]
    fn a_string_ends_with_a_quote_and_has_no_control_characters() {
        for text in [r#"{"a":"b}"#, r#"{"a":"b\"}"#, "{\"a\":\"\t\"}"] {
            assert_eq!(check(text), Err(SyntaxError::BrokenString), "{text}");
        }
    }

    #[test]
    fn nesting_is_limited() {
        let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
        assert_eq!(check(&nested(MAX_DEPTH)), Ok(()));
        assert_eq!(check(&nested(MAX_DEPTH + 1)), Err(SyntaxError::TooDeep { at: MAX_DEPTH + 1 }));
    }

    #[test]
    fn a_text_has_to_be_utf_8() {
        let error = Parser::new().value(b"[\"\xff\"]").unwrap_err();
        assert_eq!(*error, SyntaxError::NotUtf8 { at: 3 });
    }
}
