//! Checks the JSON grammar of an array or object, and writes its [tape](super::tape).

use std::ops::Range;
use std::slice;

use super::error::SyntaxError;
use super::index::Tokens;
use super::scalar::short_scalar;
use super::scan::block;
use super::tape::{Entry, Tag, Tape, narrow};
use super::text::excerpt;
use super::token::{head_at, is_natural, scalar, string};

/// The closing bracket outside the outermost value.
const OUTSIDE: u32 = 0;

/// Checks the array or object at the first token, without its escapes. It can have this number of `levels`.
///
/// Writes its entries into the tape from `index` on, and returns the tokens after it.
#[inline(never)]
pub(crate) fn check<'t>(
    tokens: Tokens<'t>,
    levels: usize,
    tape: &mut Tape,
    index: usize,
) -> Result<&'t [u32], Violation> {
    // Each entry has a token, and a comma, colon or bracket after it. Only unfinished entries lack the second token.
    // After the last token, padding can look like a further value.
    let token_count = tokens.starts.len();
    let room = tape.room(index, token_count.min(token_count / 2 + levels + 1) + 1);

    let Tokens { bytes, length, starts } = tokens;
    let (rest, levels_left) = (starts.iter(), levels);
    Checker { bytes, length, rest, at: 0, byte: 0, room, count: 0, open: 0, closing: OUTSIDE, levels_left }
        .nested()
}

/// Walks the tokens of one value, without recursion. All methods are inlined, so that the fields stay in registers.
struct Checker<'t, 'r> {
    bytes: &'t [u8],
    length: usize,
    /// The tokens after the current one.
    rest: slice::Iter<'t, u32>,
    /// The start of the current token.
    at: usize,
    /// The first byte of the current token, or 0 at the end of the text.
    byte: u8,
    room: &'r mut [Entry],
    /// Number of entries that are written.
    count: usize,
    /// The index of the innermost open array or object.
    open: usize,
    /// The bracket that closes it. While an entry is open, its `inner` and `end` hold `open` and `closing` of its parent.
    closing: u32,
    /// Number of arrays and objects that can be opened inside the open ones.
    levels_left: usize,
}

impl<'t> Checker<'t, '_> {
    #[inline(always)]
    fn nested(mut self) -> Result<&'t [u32], Violation> {
        self.advance();
        loop {
            // Step over a value, or into it.
            if self.byte == b'"' {
                self.string(Tag::String)?;
            } else if self.byte == b'{' {
                self.open(Tag::Object, b'}')?;
                if self.byte != b'}' {
                    self.key()?;
                    continue;
                }
            } else if self.byte == b'[' {
                self.open(Tag::Array, b']')?;
                if self.byte != b']' && !self.leading_numbers() {
                    continue;
                }
            } else {
                self.scalar()?;
            }

            // Step to the next value.
            while self.byte != b',' {
                self.close()?;
                if self.closing == OUTSIDE {
                    return Ok(self.rest.as_slice());
                }
                self.advance();
            }
            self.advance();
            if self.is_in_object() {
                self.key()?;
            }
        }
    }

    #[inline(always)]
    fn advance(&mut self) {
        if let Some(&start) = self.rest.next() {
            self.at = start as usize;
            self.byte = self.bytes[self.at];
        } else {
            (self.at, self.byte) = at_end(self.length);
        }
    }

    #[inline(always)]
    fn is_in_object(&self) -> bool {
        self.closing == u32::from(b'}')
    }

    #[inline(always)]
    fn push(&mut self, entry: Entry) {
        self.room[self.count] = entry;
        self.count += 1;
    }

    /// Steps over the short numbers at the start of an array. Returns whether there was one.
    #[inline(always)]
    fn leading_numbers(&mut self) -> bool {
        if !matches!(self.byte, b'-'..=b'9') {
            return false;
        }
        let rest = self.rest.as_slice();
        let count = short_scalars(self.bytes, self.at, rest, &mut self.room[self.count..]);
        if count > 0 {
            self.count += count;
            self.rest = rest[2 * count - 2..].iter();
            self.advance();
        }
        count > 0
    }

    /// Steps over an opening bracket.
    #[inline(always)]
    fn open(&mut self, tag: Tag, closing: u8) -> Result<(), Violation> {
        if self.levels_left == 0 {
            return Err(Violation::TooDeep(self.at));
        }

        let entry = Entry { tag, inner: narrow(self.open), start: narrow(self.at), end: self.closing };
        self.open = self.count;
        self.closing = closing.into();
        self.levels_left -= 1;
        self.push(entry);
        self.advance();
        Ok(())
    }

    /// Completes the innermost open entry at its closing bracket.
    #[inline(always)]
    fn close(&mut self) -> Result<(), Violation> {
        if u32::from(self.byte) != self.closing {
            let expected = if self.is_in_object() { "`,` or `}`" } else { "`,` or `]`" };
            return Err(Violation::Token { at: self.at, expected });
        }

        let inner = narrow(self.count - self.open - 1);
        let entry = &mut self.room[self.open];
        self.open = entry.inner as usize;
        self.closing = entry.end;
        self.levels_left += 1;
        entry.inner = inner;
        entry.end = narrow(self.at + 1);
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

    #[inline(always)]
    fn string(&mut self, tag: Tag) -> Result<(), Violation> {
        let start = self.at;
        self.advance();
        self.push(string(self.bytes, tag, start, self.at).map_err(Violation::Scalar)?);
        Ok(())
    }

    #[inline(always)]
    fn scalar(&mut self) -> Result<(), Violation> {
        let start = self.at;
        let head = head_at(self.bytes, start);
        self.advance();
        self.push(if is_natural(head, self.at - start) {
            Entry::new(Tag::Natural, start..self.at)
        } else {
            scalar(self.bytes, head, start, self.at).map_err(Violation::Scalar)?
        });
        Ok(())
    }

    #[inline(always)]
    const fn expect(&self, byte: u8, expected: &'static str) -> Result<(), Violation> {
        if self.byte == byte { Ok(()) } else { Err(Violation::Token { at: self.at, expected }) }
    }
}

/// Writes the [short scalars](short_scalar) from `start` on into `room`, as long as commas join them. Returns their number.
///
/// `rest` has the tokens after the first one.
#[inline(never)]
fn short_scalars(bytes: &[u8], mut start: usize, rest: &[u32], room: &mut [Entry]) -> usize {
    let mut count = 0;
    for (&[end, next], entry) in rest.as_chunks().0.iter().zip(room) {
        let end = end as usize;
        let Some(head) = block(bytes, start) else { break };
        let Some((tag, _)) = short_scalar(head, |length| length == end.wrapping_sub(start)) else { break };
        *entry = Entry::new(tag, start..end);
        count += 1;
        if bytes.get(end) != Some(&b',') {
            break;
        }
        start = next as usize;
    }
    count
}

/// Returns the token at the end of a text. Only an incomplete value reaches it.
#[cold]
const fn at_end(length: usize) -> (usize, u8) {
    (length, 0)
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
