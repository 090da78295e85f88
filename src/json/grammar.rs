//! Checks the JSON grammar of an array or object, and writes its [tape](super::tape).
//!
//! The tokens come from [simd-json's index](super::indexed), or [straight from the text](super::direct).

use std::ops::Range;

use super::error::SyntaxError;
use super::tape::{Entry, Tag, narrow};
use super::text::excerpt;

/// A position among the tokens of a line. All offsets count from the start of the line.
pub(super) trait Cursor {
    /// A check stops before the next value when it has this number of entries.
    const ENTRIES_MAX: Option<usize>;

    /// The start of the current token.
    fn at(&self) -> usize;

    /// The first byte of the current token, or 0 at the end of the text.
    fn byte(&self) -> u8;

    /// Steps over a bracket.
    fn bracket(&mut self);

    /// Steps over a comma or colon.
    fn separator(&mut self);

    /// Steps over a string, and returns its end.
    fn string(&mut self) -> Result<usize, Violation>;

    /// Steps over a number, `true`, `false` or `null`, and returns its tag and its end.
    fn scalar(&mut self) -> Result<(Tag, usize), Violation>;
}

/// The state of a check before a value. Another cursor can continue from it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    /// The start of the next token.
    pub(crate) at: usize,
    /// Number of entries that are written.
    pub(super) count: usize,
    /// The index of the innermost open array or object.
    open: usize,
    /// The bracket that closes it. While an entry is open, its `inner` and `end` hold `open` and `closing` of its parent.
    closing: u32,
    /// Number of arrays and objects that can be opened inside the open ones.
    pub(super) levels_left: usize,
}

/// The closing bracket outside the outermost value.
const OUTSIDE: u32 = 0;

impl Progress {
    /// The state before a value at `start`, which can have `depth_max` levels.
    pub(crate) const fn new(start: usize, depth_max: usize) -> Self {
        Self { at: start, count: 0, open: 0, closing: OUTSIDE, levels_left: depth_max }
    }
}

/// The result of a check that has found no violation.
pub(super) enum Checked {
    /// The value is complete, and has this number of entries.
    Whole(usize),
    /// The value has more than [`Cursor::ENTRIES_MAX`] entries.
    Part(Progress),
}

/// Checks the rest of an array or object, and writes its entries into `room`, after those of `progress`.
#[inline(always)]
pub(super) fn check(
    cursor: impl Cursor,
    progress: Progress,
    room: &mut [Entry],
) -> Result<Checked, Violation> {
    Checker { cursor, progress, room }.nested()
}

/// Walks the tokens of one value, without recursion. All methods are inlined, so that the fields stay in registers.
struct Checker<'a, C> {
    cursor: C,
    progress: Progress,
    room: &'a mut [Entry],
}

impl<C: Cursor> Checker<'_, C> {
    #[inline(always)]
    fn nested(mut self) -> Result<Checked, Violation> {
        while C::ENTRIES_MAX.is_none_or(|max| self.progress.count < max) {
            // Step over a value, or into it.
            if self.cursor.byte() == b'"' {
                self.string(Tag::String)?;
            } else if self.cursor.byte() == b'{' {
                self.open(Tag::Object, b'}')?;
                if self.cursor.byte() != b'}' {
                    self.key()?;
                    continue;
                }
            } else if self.cursor.byte() == b'[' {
                self.open(Tag::Array, b']')?;
                if self.cursor.byte() != b']' {
                    continue;
                }
            } else {
                self.scalar()?;
            }

            // Step to the next value.
            while self.cursor.byte() != b',' {
                self.close()?;
                if self.progress.closing == OUTSIDE {
                    return Ok(Checked::Whole(self.progress.count));
                }
                self.cursor.bracket();
            }
            self.cursor.separator();
            if self.is_in_object() {
                self.key()?;
            }
        }
        Ok(Checked::Part(Progress { at: self.cursor.at(), ..self.progress }))
    }

    #[inline(always)]
    fn is_in_object(&self) -> bool {
        self.progress.closing == u32::from(b'}')
    }

    #[inline(always)]
    fn push(&mut self, entry: Entry) {
        self.room[self.progress.count] = entry;
        self.progress.count += 1;
    }

    /// Steps over an opening bracket.
    #[inline(always)]
    fn open(&mut self, tag: Tag, closing: u8) -> Result<(), Violation> {
        let start = self.cursor.at();
        if self.progress.levels_left == 0 {
            return Err(Violation::TooDeep(start));
        }

        let entry = Entry {
            tag,
            inner: narrow(self.progress.open),
            start: narrow(start),
            end: self.progress.closing,
        };
        self.progress.open = self.progress.count;
        self.progress.closing = closing.into();
        self.progress.levels_left -= 1;
        self.push(entry);
        self.cursor.bracket();
        Ok(())
    }

    /// Completes the innermost open entry at its closing bracket.
    #[inline(always)]
    fn close(&mut self) -> Result<(), Violation> {
        let Progress { count, open, closing, .. } = self.progress;
        if u32::from(self.cursor.byte()) != closing {
            let expected = if self.is_in_object() { "`,` or `}`" } else { "`,` or `]`" };
            return Err(Violation::Token { at: self.cursor.at(), expected });
        }

        let entry = &mut self.room[open];
        self.progress.open = entry.inner as usize;
        self.progress.closing = entry.end;
        self.progress.levels_left += 1;
        entry.inner = narrow(count - open - 1);
        entry.end = narrow(self.cursor.at() + 1);
        Ok(())
    }

    /// Steps over a key and its colon.
    #[inline(always)]
    fn key(&mut self) -> Result<(), Violation> {
        self.expect(b'"', "a key in quotes")?;
        self.string(Tag::Key)?;
        self.expect(b':', "`:`")?;
        self.cursor.separator();
        Ok(())
    }

    #[inline(always)]
    fn string(&mut self, tag: Tag) -> Result<(), Violation> {
        let start = self.cursor.at();
        let end = self.cursor.string()?;
        self.push(Entry::new(tag, start..end));
        Ok(())
    }

    #[inline(always)]
    fn scalar(&mut self) -> Result<(), Violation> {
        let start = self.cursor.at();
        let (tag, end) = self.cursor.scalar()?;
        self.push(Entry::new(tag, start..end));
        Ok(())
    }

    #[inline(always)]
    fn expect(&self, byte: u8, expected: &'static str) -> Result<(), Violation> {
        if self.cursor.byte() == byte {
            Ok(())
        } else {
            Err(Violation::Token { at: self.cursor.at(), expected })
        }
    }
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
