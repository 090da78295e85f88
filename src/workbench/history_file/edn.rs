//! Reads EDN, the notation in which Jepsen writes histories.

use std::iter;

use super::error::ReadError;
use super::event::Members;
use crate::json::text::MAX_DEPTH;
use crate::workbench::history::data::Data;

/// Returns the members of an operation, which must be a map.
pub(super) fn members(line: u64, text: &[u8]) -> Result<Members, ReadError> {
    let name = |key| match key {
        Data::Text(name) => name,
        other => other.to_string().into(),
    };
    match forms(line, text)?.into_iter().next() {
        Some(Data::Map(members)) => Ok(members.into_iter().map(|(key, value)| (name(key), value)).collect()),
        _ => Err(ReadError::malformed(line, "an operation in EDN", "something else")),
    }
}

/// Returns all values in a text.
pub(super) fn forms(line: u64, text: &[u8]) -> Result<Vec<Data>, ReadError> {
    let text = std::str::from_utf8(text).map_err(|error| {
        let found = format!("other bytes, {} bytes after its beginning", error.valid_up_to());
        ReadError::malformed(line, "an operation in UTF-8", found)
    })?;
    let mut reader = Reader { rest: text };
    let mut forms = Vec::new();
    let read = loop {
        match reader.form(0) {
            Ok(Some(form)) => forms.push(form),
            Ok(None) if reader.rest.is_empty() => break Ok(forms),
            Ok(None) => break Err("a value"),
            Err(expected) => break Err(expected),
        }
    };
    read.map_err(|expected| {
        let (before, found) = text.split_at(text.len() - reader.rest.len());
        let line = line + before.matches('\n').count() as u64;
        let end = found.char_indices().skip(1).find(|(_, c)| c.is_whitespace() || ",)]}".contains(*c));
        let found = &found[..end.map_or(found.len(), |(end, _)| end)];
        let found = match found {
            _ if expected == SHALLOW => "one more".to_owned(),
            "" => "nothing".to_owned(),
            found => format!("`{found}`"),
        };
        ReadError::malformed(line, expected, found)
    })
}

/// The error for values that are nested deeper than [`MAX_DEPTH`].
const SHALLOW: &str = "at most 1024 levels of nesting";

struct Reader<'a> {
    rest: &'a str,
}

/// A value, or a description of the value that is expected at this place.
type Read<T> = Result<T, &'static str>;

impl<'a> Reader<'a> {
    /// Returns the next value, or `None` before a closing bracket and at the end. `depth` is the number of values around it.
    fn form(&mut self, depth: usize) -> Read<Option<Data>> {
        if depth > MAX_DEPTH {
            return Err(SHALLOW);
        }
        loop {
            self.rest = self.rest.trim_start_matches(|c: char| c == ',' || c.is_whitespace());
            let mut next = self.rest.chars();
            let form = match (next.next(), next.next()) {
                (None | Some(')' | ']' | '}'), _) => return Ok(None),
                (Some(';'), _) => {
                    self.rest = self.rest.split_once('\n').map_or("", |(_, rest)| rest);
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
                (Some('{'), _) => {
                    let items = self.items(1, '}', depth)?;
                    if !items.len().is_multiple_of(2) {
                        return Err("a value for each key of the map before this");
                    }
                    let mut items = items.into_iter();
                    Data::Map(iter::from_fn(|| items.next().zip(items.next())).collect())
                }
                // The values `##NaN` and `##Inf`.
                (Some('#'), Some('#')) => self.word(0).into(),
                (Some('#'), Some('"')) => {
                    self.skip(1);
                    self.string()?
                }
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
    fn value(&mut self, depth: usize) -> Read<Data> {
        self.form(depth + 1)?.ok_or("a value")
    }

    fn items(&mut self, opening: usize, closing: char, depth: usize) -> Read<Vec<Data>> {
        self.skip(opening);
        let mut items = Vec::new();
        while let Some(item) = self.form(depth + 1)? {
            items.push(item);
        }
        self.rest = self.rest.strip_prefix(closing).ok_or("the bracket that closes this list or map")?;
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

    fn number_or_symbol(&mut self) -> Read<Data> {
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
        data.ok_or_else(|| {
            self.rest = start;
            "a number"
        })
    }

    fn character(&mut self) -> Read<Data> {
        const NAMES: [(&str, &str); 6] = [
            ("newline", "\n"),
            ("return", "\r"),
            ("space", " "),
            ("tab", "\t"),
            ("formfeed", "\u{C}"),
            ("backspace", "\u{8}"),
        ];
        let start = self.rest;
        self.skip(1);
        let first = self.rest.chars().next().ok_or("a character")?;
        let end = self.rest.find(|c: char| !c.is_alphanumeric()).unwrap_or(self.rest.len());
        let (name, rest) = self.rest.split_at(end.max(first.len_utf8()));
        self.rest = rest;
        if name.len() == first.len_utf8() {
            return Ok(name.into());
        }
        if let Some((_, character)) = NAMES.iter().find(|(of, _)| *of == name) {
            return Ok((*character).into());
        }
        let unit = match name.split_at(first.len_utf8()) {
            ("u", digits) if digits.len() == 4 => u16::from_str_radix(digits, 16).ok(),
            ("o", digits) => u16::from_str_radix(digits, 8).ok(),
            _ => None,
        };
        unit.map(|unit| text(format!("\"\\u{unit:04x}\""))).ok_or_else(|| {
            self.rest = start;
            "a character such as \\a, \\newline or \\u00e9"
        })
    }

    fn string(&mut self) -> Read<Data> {
        const END: &str = "the quote that closes this string";
        self.skip(1);
        let end = self.rest.find(['"', '\\']).ok_or(END)?;
        if self.rest[end..].starts_with('"') {
            let text = &self.rest[..end];
            self.skip(end + 1);
            return Ok(text.into());
        }
        let mut json = "\"".to_owned();
        loop {
            let end = self.rest.find(|c: char| c == '"' || c == '\\' || c.is_ascii_control()).ok_or(END)?;
            json += &self.rest[..end];
            self.skip(end);
            let (unit, length) = match self.rest.as_bytes() {
                [b'"', ..] => {
                    self.skip(1);
                    return Ok(text(json + "\""));
                }
                [b'\\', b'n' | b'r' | b't' | b'b' | b'f' | b'"' | b'\\' | b'/', ..] => {
                    json += &self.rest[..2];
                    self.skip(2);
                    continue;
                }
                [b'\\', b'\'', ..] => (Some(u16::from(b'\'')), 2),
                [b'\\', b'u', ..] => {
                    (self.rest.get(2..6).and_then(|digits| u16::from_str_radix(digits, 16).ok()), 6)
                }
                [b'\\', octal @ ..] => {
                    let digits = octal.iter().take(3).take_while(|byte| matches!(byte, b'0'..b'8')).count();
                    (u16::from_str_radix(&self.rest[1..=digits], 8).ok(), 1 + digits)
                }
                control => (control.first().copied().map(u16::from), 1),
            };
            let unit = unit.ok_or("an escape such as \\n or \\u00e9")?;
            json.extend(format!("\\u{unit:04x}").chars());
            self.skip(length);
        }
    }
}

/// Converts a JSON string to text. A string with half of a surrogate pair stays JSON.
fn text(json: String) -> Data {
    serde_json::from_str::<String>(&json)
        .map_or_else(|_| Data::Raw(json.into()), |text| Data::Text(text.into()))
}

/// Reads an integer of any size, a float or a ratio.
fn number(word: &str) -> Option<Data> {
    let digits = word.strip_suffix('N').unwrap_or(word);
    let digits = digits.strip_prefix('+').unwrap_or(digits);
    let plain = digits.strip_prefix('-').unwrap_or(digits);
    if plain.bytes().all(|byte| byte.is_ascii_digit()) {
        let is_canonical = plain == "0" || !plain.starts_with('0');
        let integer = || digits.parse().map_or_else(|_| Data::Raw(digits.into()), Data::Int);
        return is_canonical.then(integer);
    }
    if let Some(hexadecimal) = plain.strip_prefix("0x") {
        return i64::from_str_radix(hexadecimal, 16).ok().map(Data::Int);
    }
    if let Some((numerator, denominator)) = plain.split_once('/') {
        let is_integer = |text: &str| text.parse::<u64>().is_ok();
        return (is_integer(numerator) && is_integer(denominator)).then(|| digits.into());
    }
    let float = digits.strip_suffix('M').unwrap_or(digits).parse::<f64>().ok()?;
    float.is_finite().then(|| Data::Raw(format!("{float:?}").into()))
}
