//! Reads EDN, the notation in which Jepsen writes histories.

use std::iter;

use super::error::ReadError;
use super::event::Members;
use crate::json::text::MAX_DEPTH;
use crate::workbench::history::data::Data;

/// Returns the members of an operation, which must be a map.
pub(super) fn members(line: u64, text: &str) -> Result<Members, ReadError> {
    let name = |key| match key {
        Data::Text(name) => name,
        other => other.to_string().into(),
    };
    match <[Data; 1]>::try_from(forms(line, text)?) {
        Ok([Data::Map(members)]) => Ok(members.into_iter().map(|(key, value)| (name(key), value)).collect()),
        _ => Err(ReadError::malformed(line, "one operation in EDN", "something else")),
    }
}

/// Returns all values in a text.
fn forms(line: u64, text: &str) -> Result<Vec<Data>, ReadError> {
    let mut reader = Reader { rest: text };
    reader.forms().map_err(|error| error.at(line, text, reader.rest))
}

/// Returns the first value of a text, if it has one, and the text after the value.
pub(super) fn first_form(line: u64, text: &str) -> Result<(Option<Data>, &str), ReadError> {
    let mut reader = Reader { rest: text };
    let form = reader.form(0).map_err(|error| error.at(line, text, reader.rest))?;
    Ok((form, reader.rest))
}

/// Describes the text at which the reader stopped.
fn quote_first_word(text: &str) -> String {
    if text.is_empty() {
        return "nothing".to_owned();
    }
    let end = text.char_indices().skip(1).find(|(_, c)| c.is_whitespace() || ",)]}".contains(*c));
    format!("`{}`", &text[..end.map_or(text.len(), |(end, _)| end)])
}

/// An error at the position of the reader.
#[derive(Clone, Copy)]
enum SyntaxError {
    /// The text does not continue with the syntax that this describes.
    Expected(&'static str),
    /// Values are nested deeper than [`MAX_DEPTH`].
    TooDeep,
}

impl SyntaxError {
    /// Adds the place of the error. `text` begins on this line, and `rest` is its part that was not read.
    fn at(self, line: u64, text: &str, rest: &str) -> ReadError {
        let line = line + text[..text.len() - rest.len()].matches('\n').count() as u64;
        match self {
            Self::Expected(expected) => ReadError::malformed(line, expected, quote_first_word(rest)),
            Self::TooDeep => {
                ReadError::malformed(line, format!("at most {MAX_DEPTH} levels of nesting"), "one more")
            }
        }
    }
}

const UNCLOSED_STRING: SyntaxError = SyntaxError::Expected("the quote that closes this string");

struct Reader<'a> {
    rest: &'a str,
}

impl<'a> Reader<'a> {
    fn forms(&mut self) -> Result<Vec<Data>, SyntaxError> {
        let mut forms = Vec::new();
        while let Some(form) = self.form(0)? {
            forms.push(form);
        }
        if self.rest.is_empty() { Ok(forms) } else { Err(SyntaxError::Expected("a value")) }
    }

    /// Returns the next value, or `None` before a closing bracket and at the end. `depth` is the number of values around it.
    fn form(&mut self, depth: usize) -> Result<Option<Data>, SyntaxError> {
        if depth > MAX_DEPTH {
            return Err(SyntaxError::TooDeep);
        }

        loop {
            self.rest = self.rest.trim_start_matches(|c: char| c == ',' || c.is_whitespace());
            let mut next = self.rest.chars();
            let form = match (next.next(), next.next()) {
                (None | Some(')' | ']' | '}'), _) => return Ok(None),
                (Some(';'), _) => {
                    self.rest = self.rest.split_once(['\n', '\r']).map_or("", |(_, rest)| rest);
                    continue;
                }
                // Skip the value after `#_`, or the metadata after `^`.
                (Some('#'), Some('_')) | (Some('^'), _) => {
                    self.skip(if self.rest.starts_with('#') { 2 } else { 1 });
                    self.value(depth)?;
                    continue;
                }
                (Some('('), _) => Data::list(self.items(1, ')', depth)?),
                (Some('['), _) => Data::list(self.items(1, ']', depth)?),
                (Some('#'), Some('{')) => Data::list(self.items(2, '}', depth)?),
                (Some('{'), _) => self.map(depth)?,
                // The values `##NaN` and `##Inf`, or a variable of Clojure, such as `#'foo/bar`.
                (Some('#'), Some('#' | '\'')) => self.word(0).into(),
                (Some('#'), Some('"')) => self.regex()?,
                // A tag precedes its value. Ignore the tag.
                (Some('#'), _) => {
                    self.word(1);
                    self.value(depth)?
                }
                (Some('"'), _) => self.string()?,
                (Some('\\'), _) => self.character()?,
                (Some(':'), _) => Data::from(self.word(0).trim_start_matches(':')),
                _ => self.number_or_symbol()?,
            };
            return Ok(Some(form));
        }
    }

    /// Returns the value that must follow a tag, `#_` or `^`.
    fn value(&mut self, depth: usize) -> Result<Data, SyntaxError> {
        self.form(depth + 1)?.ok_or(SyntaxError::Expected("a value"))
    }

    fn map(&mut self, depth: usize) -> Result<Data, SyntaxError> {
        let items = self.items(1, '}', depth)?;
        if !items.len().is_multiple_of(2) {
            return Err(SyntaxError::Expected("a value for each key of the map before this"));
        }
        let mut items = items.into_iter();
        Ok(Data::Map(iter::from_fn(|| items.next().zip(items.next())).collect()))
    }

    /// Reads the values between an opening bracket of `opening` bytes and the closing bracket.
    fn items(&mut self, opening: usize, closing: char, depth: usize) -> Result<Vec<Data>, SyntaxError> {
        self.skip(opening);
        let mut items = Vec::new();
        while let Some(item) = self.form(depth + 1)? {
            items.push(item);
        }

        let unclosed = SyntaxError::Expected("the bracket that closes this list or map");
        self.rest = self.rest.strip_prefix(closing).ok_or(unclosed)?;
        Ok(items)
    }

    fn skip(&mut self, bytes: usize) {
        self.rest = &self.rest[bytes..];
    }

    /// Takes the text up to the next delimiter, and returns it without its first `prefix` bytes.
    fn word(&mut self, prefix: usize) -> &'a str {
        let is_end = |c: char| c.is_whitespace() || ",;\"()[]{}\\".contains(c);
        let length = self.rest[prefix..].find(is_end).map_or(self.rest.len(), |length| prefix + length);
        let word = &self.rest[prefix..length];
        self.skip(length);
        word
    }

    fn number_or_symbol(&mut self) -> Result<Data, SyntaxError> {
        let start = self.rest;
        let word = self.word(0);
        let is_number = word.trim_start_matches(['+', '-']).starts_with(|c: char| c.is_ascii_digit());
        let data = match word {
            "nil" => Some(Data::Null),
            "true" => Some(Data::Bool(true)),
            "false" => Some(Data::Bool(false)),
            word if !is_number => Some(word.into()),
            word => number(word),
        };
        data.ok_or_else(|| self.error_at(start, "a number"))
    }

    /// Moves back to the start of an invalid value, so that the error shows the value.
    const fn error_at(&mut self, start: &'a str, expected: &'static str) -> SyntaxError {
        self.rest = start;
        SyntaxError::Expected(expected)
    }

    fn character(&mut self) -> Result<Data, SyntaxError> {
        let start = self.rest;
        self.skip(1);
        let first = self.rest.chars().next().ok_or(SyntaxError::Expected("a character"))?;
        let end = self.rest.find(|c: char| !c.is_alphanumeric()).unwrap_or(self.rest.len());
        let (name, rest) = self.rest.split_at(end.max(first.len_utf8()));
        self.rest = rest;

        if name.len() == first.len_utf8() {
            return Ok(name.into());
        }
        named_character(name)
            .ok_or_else(|| self.error_at(start, "a character such as \\a, \\newline or \\u00e9"))
    }

    /// Reads `#"a\d"` as its text. A backslash stays, and keeps the next character from ending the text.
    fn regex(&mut self) -> Result<Data, SyntaxError> {
        self.skip(2);
        let mut is_escaped = false;
        let is_end = |c: char| {
            let is_end = c == '"' && !is_escaped;
            is_escaped = c == '\\' && !is_escaped;
            is_end
        };
        let end = self.rest.find(is_end).ok_or(UNCLOSED_STRING)?;

        let text = &self.rest[..end];
        self.skip(end + 1);
        Ok(text.into())
    }

    fn string(&mut self) -> Result<Data, SyntaxError> {
        self.skip(1);
        let end = self.rest.find(['"', '\\']).ok_or(UNCLOSED_STRING)?;
        if !self.rest[end..].starts_with('"') {
            return self.string_with_escapes();
        }

        let text = &self.rest[..end];
        self.skip(end + 1);
        Ok(text.into())
    }

    /// Reads the rest of a string. Converts it to JSON first, so that a JSON parser joins the surrogate pairs.
    fn string_with_escapes(&mut self) -> Result<Data, SyntaxError> {
        let mut json = "\"".to_owned();
        loop {
            let end = self
                .rest
                .find(|c: char| c == '"' || c == '\\' || c.is_ascii_control())
                .ok_or(UNCLOSED_STRING)?;
            json += &self.rest[..end];
            self.skip(end);

            match self.rest.as_bytes() {
                [b'"', ..] => {
                    self.skip(1);
                    return Ok(text(json + "\""));
                }
                [b'\\', b'n' | b'r' | b't' | b'b' | b'f' | b'"' | b'\\' | b'/', ..] => {
                    json += &self.rest[..2];
                    self.skip(2);
                }
                _ => {
                    let unit =
                        self.code_unit().ok_or(SyntaxError::Expected("an escape such as \\n or \\u00e9"))?;
                    json.extend(format!("\\u{unit:04x}").chars());
                }
            }
        }
    }

    /// Reads a control character, or an escape that stands for a code unit of UTF-16.
    fn code_unit(&mut self) -> Option<u16> {
        let (unit, length) = match self.rest.as_bytes() {
            [b'\\', b'\'', ..] => (u16::from(b'\''), 2),
            [b'\\', b'u', ..] => (u16::from_str_radix(self.rest.get(2..6)?, 16).ok()?, 6),
            [b'\\', octal @ ..] => {
                let digits = octal.iter().take(3).take_while(|byte| matches!(byte, b'0'..=b'7')).count();
                (u16::from_str_radix(&self.rest[1..=digits], 8).ok()?, 1 + digits)
            }
            control => (u16::from(*control.first()?), 1),
        };
        self.skip(length);
        Some(unit)
    }
}

/// Converts the name of a character, such as `newline`, `u00e9` or `o351`.
fn named_character(name: &str) -> Option<Data> {
    let unit = match name {
        "newline" => return Some("\n".into()),
        "return" => return Some("\r".into()),
        "space" => return Some(" ".into()),
        "tab" => return Some("\t".into()),
        "formfeed" => return Some("\u{C}".into()),
        "backspace" => return Some("\u{8}".into()),
        _ => match name.split_at_checked(1)? {
            ("u", digits) if digits.len() == 4 => u16::from_str_radix(digits, 16).ok()?,
            ("o", digits) => u16::from_str_radix(digits, 8).ok()?,
            _ => return None,
        },
    };
    Some(text(format!("\"\\u{unit:04x}\"")))
}

/// Converts a JSON string to text. A string with half of a surrogate pair stays JSON.
fn text(json: String) -> Data {
    match serde_json::from_str::<String>(&json) {
        Ok(text) => Data::Text(text.into()),
        Err(_) => Data::Raw(json.into()),
    }
}

/// Reads an integer of any size, a float or a ratio.
fn number(word: &str) -> Option<Data> {
    let unsigned = word.strip_prefix(['+', '-']).unwrap_or(word);
    let sign = if word.starts_with('-') { "-" } else { "" };
    if !unsigned.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }

    let integer = |text: &str| text.parse().map_or_else(|_| Data::Raw(text.into()), Data::Int);
    let digits = unsigned.strip_suffix('N').unwrap_or(unsigned);
    if digits.bytes().all(|byte| byte.is_ascii_digit()) {
        // After a zero, the digits are octal in Clojure and decimal in other programs.
        let is_ambiguous = digits.starts_with('0') && digits != "0";
        return (!is_ambiguous).then(|| integer(word.trim_start_matches('+').trim_end_matches('N')));
    }
    if let Some((radix, digits)) = radix_and_digits(unsigned) {
        let magnitude = u128::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))?;
        return Some(integer(&format!("{sign}{magnitude}")));
    }
    if let Some((numerator, denominator)) = unsigned.split_once('/') {
        let is_ratio = numerator.parse::<u64>().is_ok() && denominator.parse::<u64>().is_ok();
        return is_ratio.then(|| Data::Text([sign, unsigned].concat().into()));
    }

    let float = word.strip_suffix('M').unwrap_or(word).parse::<f64>().ok()?;
    float.is_finite().then(|| Data::Raw(format!("{float:?}").into()))
}

/// Returns the radix and the digits of an integer such as `0x1f` or `2r101`.
fn radix_and_digits(unsigned: &str) -> Option<(u32, &str)> {
    if let Some(digits) = unsigned.strip_prefix("0x").or_else(|| unsigned.strip_prefix("0X")) {
        return Some((16, digits.strip_suffix('N').unwrap_or(digits)));
    }
    let (radix, digits) = unsigned.split_once(['r', 'R'])?;
    Some((radix.parse().ok().filter(|radix| (2..=36).contains(radix))?, digits))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the values of a text as a JSON array, or the error.
    fn read(edn: &str) -> String {
        match forms(1, edn) {
            Ok(forms) => Data::List(forms).to_string(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn keywords_and_symbols_are_strings() {
        assert_eq!(read(":ok a/b - nil true false ##NaN"), r###"["ok","a/b","-",null,true,false,"##NaN"]"###);
    }

    #[test]
    fn lists_vectors_and_sets_are_lists() {
        assert_eq!(read("(1 2) [1, 2] #{1 2}"), "[[1,2],[1,2],[1,2]]");
        assert_eq!(read("[1 2)"), "line 1: expected the bracket that closes this list or map, found `)`");
        assert_eq!(read("1]"), "line 1: expected a value, found `]`");
    }

    #[test]
    fn a_map_has_a_value_for_each_key() {
        assert_eq!(read("{:a 1 2 3}"), r#"[{"a":1,"2":3}]"#);
        assert_eq!(
            read("{:a 1 2}"),
            "line 1: expected a value for each key of the map before this, found nothing"
        );
    }

    #[test]
    fn comments_tags_metadata_and_discarded_values_are_ignored() {
        assert_eq!(read("; 1\n#inst 2 ^:meta 3 #_4 5"), "[2,3,5]");
        assert_eq!(read("; 1\n#inst"), "line 2: expected a value, found nothing");
    }

    #[test]
    fn numbers_have_the_notations_of_clojure() {
        assert_eq!(
            read("0 +7 -7N 0x1f 1/2 1.50M 18446744073709551616"),
            r#"[0,7,-7,31,"1/2",1.5,18446744073709551616]"#
        );
        for number in ["07", "7z", "1/x", "1e999"] {
            assert_eq!(read(number), format!("line 1: expected a number, found `{number}`"));
        }
    }

    #[test]
    fn a_sign_applies_in_every_radix() {
        assert_eq!(
            read("-0x10 +0X10 -0x10N -2r101 36rN -1/2 -0x8000000000000000 0xffffffffffffffff"),
            r#"[-16,16,-16,-5,23,"-1/2",-9223372036854775808,18446744073709551615]"#
        );
        for number in ["0x-10", "0x+10", "+-5", "-07", "2r2", "1r0", "37r1", "0x", "1.5N"] {
            assert_eq!(read(number), format!("line 1: expected a number, found `{number}`"));
        }
    }

    #[test]
    fn strings_have_the_escapes_of_clojure() {
        assert_eq!(
            read(r#""\"\n\'\u00e9\101" "\ud83d\ude00" "\ud83d" #"a+""#),
            r#"["\"\n'éA","😀","\ud83d","a+"]"#
        );
        assert_eq!(read(r#""\8""#), r#"line 1: expected an escape such as \n or \u00e9, found `\8"`"#);
        assert_eq!(read(r#""a"#), "line 1: expected the quote that closes this string, found `a`");
    }

    #[test]
    fn a_character_is_a_string() {
        assert_eq!(read(r"\a \{ \space \newline \u00e9 \o101"), r#"["a","{"," ","\n","é","A"]"#);
        assert!(read(r"\u0e9").starts_with("line 1: expected a character such as"));
    }

    #[test]
    fn nesting_has_a_limit() {
        let tagged = |depth| read(&("#tag ".repeat(depth) + "1"));
        assert_eq!(tagged(MAX_DEPTH), "[1]");
        assert_eq!(tagged(MAX_DEPTH + 1), "line 1: expected at most 1024 levels of nesting, found one more");
    }
}
