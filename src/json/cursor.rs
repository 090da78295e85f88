//! Checks the JSON grammar of a line, token by token.
#![allow(
    clippy::unnecessary_box_returns,
    reason = "the result for each token has to fit registers: a third of the time of a short line"
)]

use memchr::memchr;

use super::error::SyntaxError;
use super::lanes::{WIDTH, others_than_digits};
use super::text::{MAX_DEPTH, Span, Text, excerpt};

/// Walks the tokens of one line, checks the grammar and returns borrowed values.
///
/// Functions that are not inlined get a copy of the cursor. A reference would keep the cursor out of registers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cursor<'a, 'i> {
    text: Text<'a>,
    /// The tokens of the line. Tokens of later lines can follow.
    tokens: &'i [u32],
    next: usize,
    /// The start of the line in the indexed text.
    base: usize,
}

/// The error is boxed to keep the result for each token small.
pub(crate) type Walked<T> = Result<T, Box<SyntaxError>>;

impl<'a, 'i> Cursor<'a, 'i> {
    /// Creates a cursor at the start of a line. `tokens` begins with the tokens of this line.
    #[inline(always)]
    pub(crate) const fn new(text: Text<'a>, tokens: &'i [u32], base: usize) -> Self {
        Self { text, tokens, next: 0, base }
    }

    #[inline(always)]
    pub(crate) const fn text(&self) -> Text<'a> {
        self.text
    }

    /// The start of a token. It is beyond the end of the line if the token belongs to a later line.
    #[inline(always)]
    fn offset(&self, token: usize) -> usize {
        self.tokens.get(token).map_or(self.text.line.len(), |&token| token as usize - self.base)
    }

    /// The start of the next token.
    #[inline(always)]
    pub(crate) fn at(&self) -> usize {
        self.offset(self.next)
    }

    /// The first byte of the next token, or 0 at the end of the line.
    #[inline(always)]
    pub(crate) fn peek(&self) -> u8 {
        self.text.line.as_bytes().get(self.at()).copied().unwrap_or(0)
    }

    /// The end of the previous token, which must be a bracket.
    #[inline(always)]
    pub(crate) fn stepped(&self) -> usize {
        self.offset(self.next - 1) + 1
    }

    /// Steps into the next value, which must be an object, and returns the start of the object.
    #[inline(always)]
    pub(crate) fn open_object(&mut self) -> Walked<usize> {
        if self.peek() != b'{' {
            return Err(if self.next == 0 { self.no_object() } else { self.refuse("an object") });
        }
        let start = self.at();
        self.next += 1;
        Ok(start)
    }

    /// Steps over the next key of an object and returns the key. At the end of the object, steps out and returns `None`.
    #[inline(always)]
    pub(crate) fn member(&mut self, is_first: bool) -> Walked<Option<Span>> {
        let Text { line, escapes } = self.text;
        // Fast path: without escapes and white space, it is enough to check the comma, the quotes and the colon.
        if !escapes
            && !is_first
            && let Some([comma, key, colon]) =
                self.tokens.get(self.next..).and_then(|tokens| tokens.first_chunk())
        {
            let [comma, key, colon] = [comma, key, colon].map(|&token| token as usize - self.base);
            if let Some([b',', .., b':']) = line.as_bytes().get(comma..=colon)
                && let [b'"', .., b'"'] = &line.as_bytes()[key..colon]
            {
                self.next += 3;
                return Ok(Some(Span::plain(key, colon)));
            }
        }
        match self.peek() {
            b'}' => {
                self.next += 1;
                return Ok(None);
            }
            b',' if !is_first => self.next += 1,
            _ if is_first => {}
            _ => return Err(self.refuse("`,` or `}`")),
        }
        Ok(Some(self.key()?))
    }

    /// Steps over the next value, which is inside `depth` arrays and objects.
    #[inline(always)]
    pub(crate) fn value(&mut self, depth: usize) -> Walked<Span> {
        match self.peek() {
            b'{' | b'[' => {
                let start = self.at();
                let mut copy = *self;
                let end = copy.nested(depth)?;
                self.next = copy.next;
                Ok(Span::new(start, end))
            }
            _ => self.scalar(),
        }
    }

    /// Steps over a value that is the whole text.
    pub(crate) fn whole(&mut self) -> Walked<Span> {
        let value = self.value(0)?;
        self.end()?;
        Ok(value)
    }

    /// Checks that the line ends here, and returns its number of tokens.
    #[inline(always)]
    pub(crate) fn end(&self) -> Walked<usize> {
        if self.at() >= self.text.line.len() {
            Ok(self.next)
        } else {
            Err(self.refuse("the end of the line"))
        }
    }

    /// Steps over an array or object, without recursion. Returns its end.
    #[inline(never)]
    fn nested(&mut self, depth: usize) -> Walked<usize> {
        let mut open = Nesting::new(depth);
        loop {
            let object = match self.peek() {
                b'{' => true,
                b'[' => false,
                _ => {
                    self.scalar()?;
                    if let Some(end) = self.close_and_separate(&mut open)? {
                        return Ok(end);
                    }
                    continue;
                }
            };
            if !open.push(object) {
                return Err(self.too_deep());
            }
            self.next += 1;
            let empty = self.peek() == if object { b'}' } else { b']' };
            if empty {
                if let Some(end) = self.close_and_separate(&mut open)? {
                    return Ok(end);
                }
            } else if object {
                self.key()?;
            }
        }
    }

    /// Steps from the end of a value to the next value. If the outermost bracket closes before that, returns its end.
    #[inline(always)]
    fn close_and_separate(&mut self, open: &mut Nesting) -> Walked<Option<usize>> {
        loop {
            let object = open.in_object();
            match (self.peek(), object) {
                (b'}', true) | (b']', false) => {
                    self.next += 1;
                    if open.pop() {
                        return Ok(Some(self.stepped()));
                    }
                }
                (b',', _) => {
                    self.next += 1;
                    if object {
                        self.key()?;
                    }
                    return Ok(None);
                }
                (_, true) => return Err(self.refuse("`,` or `}`")),
                (_, false) => return Err(self.refuse("`,` or `]`")),
            }
        }
    }

    /// Steps over a key and its colon, and returns the key.
    #[inline(always)]
    fn key(&mut self) -> Walked<Span> {
        if self.peek() != b'"' {
            return Err(self.refuse("a key in quotes"));
        }
        let key = self.scalar()?;
        if self.peek() != b':' {
            return Err(self.refuse("`:`"));
        }
        self.next += 1;
        Ok(key)
    }

    /// Checks the next string, number, `true`, `false` or `null`, and steps over it.
    #[inline(always)]
    fn scalar(&mut self) -> Walked<Span> {
        let Text { line, escapes } = self.text;
        let (start, following) = (self.at(), self.offset(self.next + 1).min(line.len()));
        let Some(slot) = line.as_bytes().get(start..following) else {
            return Err(self.refuse("a value"));
        };
        // Fast path for a string without escapes, or an integer without a sign, that has no white space after it.
        match slot {
            [b'"', .., b'"'] if !escapes => {
                self.next += 1;
                return Ok(Span::plain(start, following));
            }
            [b'1'..=b'9', ..] if are_digits(&line.as_bytes()[start..], slot.len()) => {
                self.next += 1;
                return Ok(Span::plain(start, following));
            }
            _ => {}
        }
        let mut copy = *self;
        let span = copy.unusual_scalar(slot)?;
        self.next += 1;
        Ok(span)
    }

    /// Checks a scalar that can have escapes, a sign, or white space after it.
    #[inline(never)]
    fn unusual_scalar(&mut self, slot: &[u8]) -> Walked<Span> {
        let scalar = trim_end(slot);
        if !is_scalar(scalar, self.text.escapes) {
            return Err(self.bad_scalar(scalar));
        }
        let start = self.at();
        Ok(Span::new(start, start + scalar.len()))
    }

    #[cold]
    pub(crate) fn refuse(&self, expected: &'static str) -> Box<SyntaxError> {
        Box::new(unexpected(self.text.line, self.at().min(self.text.line.len()), expected))
    }

    #[cold]
    fn no_object(&self) -> Box<SyntaxError> {
        Box::new(not_indexed(self.text.line.as_bytes()))
    }

    #[cold]
    fn too_deep(&self) -> Box<SyntaxError> {
        Box::new(SyntaxError::TooDeep { at: self.at() + 1 })
    }

    #[cold]
    fn bad_scalar(&self, scalar: &[u8]) -> Box<SyntaxError> {
        let expected = match scalar.first() {
            Some(b'"') => "a string with valid escapes",
            Some(b'-' | b'0'..=b'9') => "a number",
            _ => return self.refuse("a value"),
        };
        let found = format!("`{}`", excerpt(&String::from_utf8_lossy(scalar)));
        Box::new(SyntaxError::Unexpected { expected, at: self.at() + 1, found })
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

/// Whether a text is a string, number, `true`, `false` or `null`. Strings are not searched for quotes and control characters.
pub(crate) fn is_scalar(text: &[u8], escapes: bool) -> bool {
    match text {
        [b'"', inner @ .., b'"'] => !escapes || are_escapes_valid(inner),
        [b'-' | b'0'..=b'9', ..] => is_number(text),
        b"true" | b"false" | b"null" => true,
        _ => false,
    }
}

/// Whether the first `count` bytes are digits. Always `false` if `count` is above 16 or `text` has fewer than 16 bytes.
#[inline(always)]
fn are_digits(text: &[u8], count: usize) -> bool {
    text.first_chunk()
        .is_some_and(|bytes| others_than_digits(bytes).trailing_zeros() as usize >= count && count <= WIDTH)
}

/// Removes JSON's white space at the end. `trim_ascii_end` would also remove a form feed.
#[inline]
fn trim_end(mut slot: &[u8]) -> &[u8] {
    while let [rest @ .., b' ' | b'\t' | b'\r' | b'\n'] = slot {
        slot = rest;
    }
    slot
}

/// Whether all escapes of a string are valid by RFC 8259. `inner` is the text between the quotes.
fn are_escapes_valid(mut inner: &[u8]) -> bool {
    while let Some(backslash) = memchr(b'\\', inner) {
        let Some(length) = escape_len(&inner[backslash..]) else { return false };
        inner = &inner[backslash + length..];
    }
    true
}

/// The open brackets. Each level has one bit, which is set for an object.
pub(crate) struct Nesting {
    objects: [u64; MAX_DEPTH / 64],
    outside: usize,
    depth: usize,
}

impl Nesting {
    fn new(outside: usize) -> Self {
        Self { objects: [0; MAX_DEPTH / 64], outside, depth: outside }
    }

    /// Opens a level. Returns `false` if [`MAX_DEPTH`] levels are open.
    fn push(&mut self, object: bool) -> bool {
        if self.depth == MAX_DEPTH {
            return false;
        }
        let (word, bit) = (self.depth / 64, self.depth % 64);
        self.objects[word] = self.objects[word] & !(1 << bit) | u64::from(object) << bit;
        self.depth += 1;
        true
    }

    /// Closes a level. Returns whether it was the outermost.
    fn pop(&mut self) -> bool {
        self.depth -= 1;
        self.depth == self.outside
    }

    fn in_object(&self) -> bool {
        let innermost = self.depth - 1;
        self.objects[innermost / 64] >> (innermost % 64) & 1 == 1
    }
}

/// The length of the escape at the start of `text`, if it is valid. Half of a surrogate pair is refused only when decoded.
#[inline]
pub(crate) fn escape_len(text: &[u8]) -> Option<usize> {
    match text {
        [b'\\', b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..] => Some(2),
        [b'\\', b'u', a, b, c, d, ..] if [a, b, c, d].iter().all(|x| x.is_ascii_hexdigit()) => Some(6),
        _ => None,
    }
}

pub(crate) fn is_number(text: &[u8]) -> bool {
    let text = text.strip_prefix(b"-").unwrap_or(text);
    let (whole, rest) = split_digits(text);
    if whole.is_empty() || (whole.len() > 1 && whole[0] == b'0') {
        return false;
    }
    let rest = match rest {
        [b'.', fraction @ ..] => match split_digits(fraction) {
            ([], _) => return false,
            (_, rest) => rest,
        },
        rest => rest,
    };
    match rest {
        [] => true,
        [b'e' | b'E', b'+' | b'-', exponent @ ..] | [b'e' | b'E', exponent @ ..] => {
            !exponent.is_empty() && exponent.iter().all(u8::is_ascii_digit)
        }
        _ => false,
    }
}

fn split_digits(text: &[u8]) -> (&[u8], &[u8]) {
    text.split_at(text.iter().position(|x| !x.is_ascii_digit()).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::parser::Parser;

    #[test]
    fn errors_have_the_place_and_the_token() {
        for (text, error) in [
            ("[1,]", "expected a value at byte 4, found `]`"),
            ("[01]", "expected a number at byte 2, found `01`"),
            (
                &"[".repeat(MAX_DEPTH + 1),
                "expected at most 1024 levels of nesting, found one more at byte 1025",
            ),
        ] {
            assert_eq!(Parser::new().value(text.as_bytes()).unwrap_err().to_string(), error);
        }
    }
}
