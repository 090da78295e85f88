//! Splits a file into its operations.

use std::io::BufRead;

use super::error::ReadError;
use crate::workbench::text::text_file::checked;

/// Reads the operations of a file: lines of a log, or maps in braces, also within arrays. JSON and EDN have the same brackets
/// and strings. EDN also has comments, characters such as `\{`, tags, and `#_`, which discards a value.
pub(super) struct Records<R> {
    file: R,
    bytes_max: usize,
    line: u64,
    text: Vec<u8>,
    /// The brackets that close the arrays around the operations.
    open: Vec<u8>,
    layout: Layout,
}

/// A part of a file that can have an operation.
#[derive(Clone, Copy)]
pub(super) enum Record<'a> {
    Map(&'a str),
    /// A line without its end.
    Line(&'a str),
}

/// The layout of a file, which its first record shows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    Unknown,
    Maps,
    /// A log. Its messages are any text, so brackets and quotes need not be closed.
    Lines,
}

/// Maximum number of arrays around all operations.
const BRACKETS_MAX: usize = 8;

fn is_in_word(byte: u8) -> bool {
    !byte.is_ascii_whitespace() && !b",;\"[](){}".contains(&byte)
}

impl<R: BufRead> Records<R> {
    pub(super) const fn new(file: R, bytes_max: usize) -> Self {
        Self { file, bytes_max, line: 1, text: Vec::new(), open: Vec::new(), layout: Layout::Unknown }
    }

    /// Returns the next record with the number of its first line, from 1.
    pub(super) fn next(&mut self) -> Result<Option<(u64, Record<'_>)>, ReadError> {
        if self.layout != Layout::Lines {
            return self.next_among_maps();
        }
        if self.peek()?.is_none() {
            return Ok(None);
        }
        let line = self.line;
        Ok(Some((line, Record::Line(self.take_line()?))))
    }

    fn next_among_maps(&mut self) -> Result<Option<(u64, Record<'_>)>, ReadError> {
        // Number of values that `#_` discards.
        let mut discarded = 0;
        while let Some(byte) = self.peek()? {
            let line = self.line;
            match byte {
                b',' | b' ' | b'\t' => {}
                b'\n' | b'\r' | b';' => {
                    self.take_line()?;
                    continue;
                }
                b'#' => {
                    self.file.consume(1);
                    if self.peek()? == Some(b'_') {
                        self.file.consume(1);
                        discarded += 1;
                    } else {
                        // A tag, such as #jepsen.history.Op.
                        self.skip_word()?;
                    }
                    continue;
                }
                _ if discarded > 0 => {
                    self.skip_value(byte)?;
                    discarded -= 1;
                    continue;
                }
                b'{' => {
                    self.layout = Layout::Maps;
                    return Ok(Some((line, Record::Map(self.take_value()?))));
                }
                b'[' | b'(' if self.open.len() < BRACKETS_MAX => {
                    self.open.push(if byte == b'[' { b']' } else { b')' });
                }
                b']' | b')' if self.open.last() == Some(&byte) => drop(self.open.pop()),
                b'[' | b'(' | b']' | b')' => {
                    return Err(ReadError::malformed(
                        line,
                        "an operation",
                        format!("`{}`", char::from(byte)),
                    ));
                }
                _ => {
                    if self.layout == Layout::Unknown {
                        self.layout = Layout::Lines;
                    }
                    return Ok(Some((line, Record::Line(self.take_line()?))));
                }
            }
            self.file.consume(1);
        }

        match self.open.last() {
            Some(&bracket) => {
                let expected = format!("`{}` or another operation", char::from(bracket));
                Err(ReadError::malformed(self.line, expected, "the end of the file"))
            }
            None => Ok(None),
        }
    }

    fn peek(&mut self) -> Result<Option<u8>, ReadError> {
        Ok(self.file.fill_buf()?.first().copied())
    }

    fn skip_word(&mut self) -> Result<(), ReadError> {
        self.text.clear();
        while let Some(byte) = self.peek()?.filter(|&byte| is_in_word(byte)) {
            if self.text.len() == self.bytes_max {
                return Err(ReadError::TooLarge { line: self.line, what: "a word", limit: self.bytes_max });
            }
            self.text.push(byte);
            self.file.consume(1);
        }
        checked(&self.text, self.line)?;
        Ok(())
    }

    fn skip_value(&mut self, first: u8) -> Result<(), ReadError> {
        if b"{[(\"".contains(&first) { self.take_value().map(drop) } else { self.skip_word() }
    }

    /// Takes the rest of a line, which ends with LF, CR or both.
    fn take_line(&mut self) -> Result<&str, ReadError> {
        self.text.clear();
        loop {
            let buffer = self.file.fill_buf()?;
            let length = memchr::memchr2(b'\n', b'\r', buffer).unwrap_or(buffer.len());
            if length == 0 {
                break;
            }
            if self.text.len() + length > self.bytes_max {
                return Err(ReadError::TooLarge { line: self.line, what: "a line", limit: self.bytes_max });
            }
            self.text.extend_from_slice(&buffer[..length]);
            self.file.consume(length);
        }

        for end in [b'\r', b'\n'] {
            if self.peek()? == Some(end) {
                self.file.consume(1);
            }
        }
        let text = checked(&self.text, self.line)?;
        self.line += 1;
        Ok(text)
    }

    /// Takes a string, or a value in brackets up to its closing bracket.
    fn take_value(&mut self) -> Result<&str, ReadError> {
        self.text.clear();
        let first_line = self.line;
        let mut scanner = Scanner { depth: 0, within: Within::Value };
        loop {
            let buffer = self.file.fill_buf()?;
            if buffer.is_empty() {
                let expected = "the brace that closes this operation";
                return Err(ReadError::malformed(first_line, expected, "the end of the file"));
            }

            let last = buffer.iter().position(|&byte| scanner.advance(byte));
            let length = last.map_or(buffer.len(), |last| last + 1);
            if self.text.len() + length > self.bytes_max {
                return Err(ReadError::TooLarge {
                    line: first_line,
                    what: "an operation",
                    limit: self.bytes_max,
                });
            }

            self.line += memchr::memchr_iter(b'\n', &buffer[..length]).count() as u64;
            self.text.extend_from_slice(&buffer[..length]);
            self.file.consume(length);
            if last.is_some() {
                return Ok(checked(&self.text, first_line)?);
            }
        }
    }
}

/// Finds the end of a string or of a value in brackets.
struct Scanner {
    /// Number of open brackets.
    depth: usize,
    within: Within,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Within {
    Value,
    Text,
    TextEscape,
    /// After the backslash of a character in EDN.
    Character,
    Comment,
}

impl Scanner {
    /// Reads a byte, and returns whether it is the last byte of the value.
    #[inline]
    fn advance(&mut self, byte: u8) -> bool {
        match (self.within, byte) {
            (Within::Value, b'{' | b'[' | b'(') => self.depth += 1,
            (Within::Value, b'}' | b']' | b')') => self.depth = self.depth.saturating_sub(1),
            (Within::Value, b'\\') => self.within = Within::Character,
            (Within::Value, b';') => self.within = Within::Comment,
            (Within::Value, b'"') | (Within::TextEscape, _) => self.within = Within::Text,
            (Within::Text, b'\\') => self.within = Within::TextEscape,
            (Within::Text, b'"') | (Within::Comment, b'\n' | b'\r') | (Within::Character, _) => {
                self.within = Within::Value;
            }
            _ => {}
        }
        self.depth == 0 && self.within == Within::Value
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    /// Reads a file byte by byte. Returns each record after its line, or the error.
    fn split(file: &str, bytes_max: usize) -> Result<Vec<String>, String> {
        let mut records = Records::new(io::BufReader::with_capacity(1, file.as_bytes()), bytes_max);
        let mut texts = Vec::new();
        while let Some((line, Record::Map(text) | Record::Line(text))) =
            records.next().map_err(|error| error.to_string())?
        {
            texts.push(format!("{line} {text}"));
        }
        Ok(texts)
    }

    #[test]
    fn a_record_has_the_line_of_its_first_brace() {
        assert_eq!(split("{a\nb} {c}\n; {d}\n{e}", 99).unwrap(), ["1 {a\nb}", "2 {c}", "4 {e}"]);
    }

    #[test]
    fn brackets_in_strings_characters_and_comments_do_not_count() {
        for record in [r#"{"}"}"#, r#"{"\"}"}"#, r"{\}}", "{; }\n}", "{[{}]}"] {
            assert_eq!(split(record, 99).unwrap(), [format!("1 {record}")]);
        }
        assert!(split("{[{}]", 99).is_err());
    }

    #[test]
    fn tags_and_discarded_values_are_skipped() {
        assert_eq!(split(r#"#_{a} #_ #_ word "{" #jepsen.Op{b}"#, 99).unwrap(), ["1 {b}"]);
    }

    #[test]
    fn at_most_eight_arrays_enclose_the_records() {
        let nested = |depth| split(&format!("{}{{}}{}", "[".repeat(depth), "]".repeat(depth)), 99);
        assert_eq!(nested(8).unwrap(), ["1 {}"]);
        assert!(nested(9).is_err());
    }

    #[test]
    fn an_array_ends_with_its_own_bracket() {
        assert!(split("({})", 99).is_ok());
        assert!(split("({}]", 99).is_err());
        assert_eq!(
            split("({}", 99).unwrap_err(),
            "line 1: expected `)` or another operation, found the end of the file"
        );
    }

    #[test]
    fn a_line_ends_with_lf_or_cr_or_both() {
        assert_eq!(split("; a\rb\r\n{c\n\nd", 99).unwrap(), ["2 b", "3 {c", "4 ", "5 d"]);
    }

    #[test]
    fn records_and_lines_have_a_limit() {
        assert!(split("{abc}\n3 :ok", 5).is_ok());
        assert_eq!(split("{abcd}", 5).unwrap_err(), "line 1: an operation takes more than 5 bytes");
        assert_eq!(split("33 :ok", 5).unwrap_err(), "line 1: a line takes more than 5 bytes");
    }
}
