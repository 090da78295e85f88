//! Splits a file into its operations.

use std::io::{self, BufRead};

use super::error::ReadError;

/// Reads the operations of a file: lines of a log, or maps in braces, also within arrays. JSON and EDN have the same brackets
/// and strings. EDN also has comments, characters such as `\{`, tags, and `#_`, which discards a value.
pub(super) struct Records<R> {
    file: R,
    bytes_max: usize,
    line: u64,
    text: Vec<u8>,
    /// The brackets that close the arrays around the operations.
    open: Vec<u8>,
}

/// Maximum number of arrays around all operations.
const BRACKETS_MAX: usize = 8;

fn is_in_word(byte: u8) -> bool {
    !byte.is_ascii_whitespace() && !b",;\"[](){}".contains(&byte)
}

impl<R: BufRead> Records<R> {
    pub(super) const fn new(file: R, bytes_max: usize) -> Self {
        Self { file, bytes_max, line: 1, text: Vec::new(), open: Vec::new() }
    }

    /// Returns the line number of the next operation, from 1, and its text: a map in braces, or a line of a log.
    pub(super) fn next(&mut self) -> Result<Option<(u64, &[u8])>, ReadError> {
        // Number of values that `#_` discards.
        let mut discarded = 0;
        while let Some(byte) = self.peek()? {
            let line = self.line;
            match byte {
                b'\n' => self.line += 1,
                b',' | b' ' | b'\t' | b'\r' => {}
                b';' => {
                    self.file.skip_until(b'\n')?;
                    self.line += 1;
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
                    self.take_value()?;
                    return Ok(Some((line, &self.text)));
                }
                b'[' | b'(' if self.open.len() < BRACKETS_MAX => {
                    self.open.push(if byte == b'[' { b']' } else { b')' });
                }
                b']' | b')' if self.open.last() == Some(&byte) => drop(self.open.pop()),
                other => {
                    self.take_line()?;
                    check_log_line(line, other, &self.text)?;
                    return Ok(Some((line, &self.text)));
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
        while self.peek()?.is_some_and(is_in_word) {
            self.file.consume(1);
        }
        Ok(())
    }

    fn skip_value(&mut self, first: u8) -> Result<(), ReadError> {
        if b"{[(\"".contains(&first) { self.take_value() } else { self.skip_word() }
    }

    fn take_line(&mut self) -> Result<(), ReadError> {
        self.text.clear();
        let limit = self.bytes_max as u64 + 1;
        let length = io::Read::take(&mut self.file, limit).read_until(b'\n', &mut self.text)?;
        if length > self.bytes_max {
            return Err(ReadError::TooLarge { line: self.line, what: "a line", limit: self.bytes_max });
        }
        self.line += 1;
        Ok(())
    }

    /// Takes a string, or a value in brackets up to its closing bracket.
    fn take_value(&mut self) -> Result<(), ReadError> {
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
                return Ok(());
            }
        }
    }
}

/// Checks that a line has words such as `3 :invoke :read nil`, or the message of a log.
fn check_log_line(line: u64, first: u8, text: &[u8]) -> Result<(), ReadError> {
    if text.windows(2).any(|pair| matches!(pair, b"\t:" | b" :" | b" -")) {
        return Ok(());
    }
    let expected = "an operation, such as {\"type\":\"invoke\", …} or {:type :invoke, …}";
    Err(ReadError::malformed(line, expected, format!("`{}`", char::from(first).escape_default())))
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
            (Within::Text, b'"') | (Within::Comment, b'\n') | (Within::Character, _) => {
                self.within = Within::Value;
            }
            _ => {}
        }
        self.depth == 0 && self.within == Within::Value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a file byte by byte. Returns each record after its line, or the error.
    fn split(file: &str, bytes_max: usize) -> Result<Vec<String>, String> {
        let mut records = Records::new(io::BufReader::with_capacity(1, file.as_bytes()), bytes_max);
        let mut texts = Vec::new();
        while let Some((line, text)) = records.next().map_err(|error| error.to_string())? {
            texts.push(format!("{line} {}", String::from_utf8_lossy(text)));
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
    fn records_and_lines_have_a_limit() {
        assert!(split("{abc}\n3 :ok", 5).is_ok());
        assert_eq!(split("{abcd}", 5).unwrap_err(), "line 1: an operation takes more than 5 bytes");
        assert_eq!(split("33 :ok", 5).unwrap_err(), "line 1: a line takes more than 5 bytes");
    }
}
