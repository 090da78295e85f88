//! Steps over the tokens of a line that is not checked yet.
//!
//! A method returns `None` at any doubt: for invalid JSON, but also for white space other than one space after a comma or
//! colon. Another reader then takes the line. No token has a newline, so a pass never leaves its line.

use std::ops::Range;

use memchr::{memchr_iter, memchr3};

use super::lanes::WIDTH;
use super::nested::{FIELD_LEVELS, NestedReader};
use super::number::{GROUP, POWERS_OF_TEN, leading_magnitude, quotient};
use super::scalar::{integer_len, leading_digits, leading_plain, scalar_len, short_scalar, string_end};
use super::scan::block;
use super::tape::{Entry, TEXT_MAX, Tag, Tape, Tree, narrow};
use super::text::Text;

/// Maximum number of open arrays and objects. Each takes frames of the stack.
const DEPTH_MAX: u8 = 64;

/// A position in complete lines.
pub(crate) struct Pass<'a, 'm> {
    /// The lines and the bytes after them, which can be read but belong to no complete line.
    bytes: &'a [u8],
    /// The complete lines. `escapes` applies to the current line, up to the position.
    text: Text<'a>,
    /// With 32 bits, the compiler needs no checks for overflow.
    at: u32,
    /// Number of open arrays and objects, from the body on.
    depth: u8,
    nested: &'m mut NestedReader,
    tape: &'m mut Tape,
}

impl<'a, 'm> Pass<'a, 'm> {
    /// Starts at the first line of `text`. `bytes` has the same start.
    #[inline(always)]
    pub(crate) const fn new(
        bytes: &'a [u8],
        text: &'a str,
        nested: &'m mut NestedReader,
        tape: &'m mut Tape,
    ) -> Option<Self> {
        if bytes.len() > TEXT_MAX {
            return None;
        }
        Some(Self { bytes, text: Text { line: text, escapes: false }, at: 0, depth: 0, nested, tape })
    }

    /// Forgets the values of the previous line.
    #[inline(always)]
    pub(crate) const fn start_line(&mut self) {
        self.text.escapes = false;
        self.tape.clear();
    }

    #[inline(always)]
    pub(crate) const fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    #[inline(always)]
    pub(crate) const fn text(&self) -> Text<'a> {
        self.text
    }

    #[inline(always)]
    pub(crate) const fn at(&self) -> usize {
        self.at as usize
    }

    #[inline(always)]
    pub(crate) const fn move_to(&mut self, at: usize) {
        self.at = narrow(at);
    }

    /// Makes all further steps fail.
    #[inline(always)]
    pub(crate) const fn give_up(&mut self) {
        self.move_to(TEXT_MAX + 1);
    }

    #[inline(always)]
    fn ahead<const SIZE: usize>(&self) -> Option<&'a [u8; SIZE]> {
        block(self.bytes, self.at())
    }

    /// The first byte of the next token.
    #[inline(always)]
    pub(crate) fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at()).copied()
    }

    /// Steps over `text`, if it is next.
    #[inline(always)]
    pub(crate) fn token(&mut self, text: &str) -> Option<()> {
        let end = self.at() + text.len();
        (self.bytes.get(self.at()..end)? == text.as_bytes()).then(|| self.move_to(end))
    }

    /// Steps over `text`, which ends with a comma or colon, and over a space after it.
    #[inline(always)]
    pub(crate) fn separator(&mut self, text: &str) -> Option<()> {
        let end = self.at() + text.len();
        let (&next, found) = self.bytes.get(self.at()..=end)?.split_last()?;
        (found == text.as_bytes()).then(|| self.move_over_space(end, next))
    }

    /// Moves to `at`, or one byte further if `byte` at this position is a space.
    #[inline(always)]
    fn move_over_space(&mut self, at: usize, byte: u8) {
        if byte == b' ' {
            keep_branch();
            self.move_to(at + 1);
        } else {
            self.move_to(at);
        }
    }

    /// Steps into an array or object, or over an empty one. Returns whether a value follows.
    #[inline(always)]
    pub(crate) fn open(&mut self, opening: u8, closing: u8) -> Option<bool> {
        let &[first, second] = self.ahead()?;
        if first != opening || self.depth == DEPTH_MAX {
            return None;
        }
        if second == closing {
            self.at += 2;
            return Some(false);
        }
        self.at += 1;
        self.depth += 1;
        Some(true)
    }

    /// Steps over a comma, or out of an array or object. Returns whether a value follows.
    #[inline(always)]
    pub(crate) fn more(&mut self, closing: u8) -> Option<bool> {
        let &[first, second] = self.ahead()?;
        if first == b',' {
            self.move_over_space(self.at() + 1, second);
            return Some(true);
        }
        if first != closing {
            return None;
        }
        self.at += 1;
        self.depth = self.depth.wrapping_sub(1);
        Some(false)
    }

    /// Steps into the body. Unlike [`open`](Self::open), this does not depend on earlier steps.
    #[inline(always)]
    pub(crate) fn enter_body(&mut self, at: usize) -> Option<()> {
        self.move_to(at);
        self.depth = 1;
        self.token("{")
    }

    /// Whether the body and each array and object in it are closed. A type can stop reading before the end.
    #[inline(always)]
    pub(crate) const fn has_left_body(&self) -> bool {
        self.depth == 0
    }

    /// The text from a short string without escapes on, and the length between its quotes.
    #[inline(always)]
    fn short_string(&self) -> Option<(&'a [u8; WIDTH + 4], usize)> {
        let ahead: &[u8; WIDTH + 4] = self.ahead()?;
        let length = leading_plain(block(ahead, 1)?);
        (ahead[0] == b'"' && ahead[1 + length] == b'"').then_some((ahead, length))
    }

    /// Steps over a string. Returns the range between its quotes, and whether it has escapes.
    #[inline(always)]
    pub(crate) fn string(&mut self) -> Option<(Range<usize>, bool)> {
        let start = self.at() + 1;
        if let Some((_, length)) = self.short_string() {
            self.move_to(start + length + 1);
            return Some((start..start + length, false));
        }
        let escapes = self.other_string()?;
        Some((start..self.at() - 1, escapes))
    }

    /// Steps over any string. Returns whether it has escapes.
    #[inline(never)]
    fn other_string(&mut self) -> Option<bool> {
        self.token("\"")?;
        let mut escapes = false;
        self.move_to(string_end(self.bytes, self.at(), &mut escapes)? + 1);
        self.text.escapes |= escapes;
        Some(escapes)
    }

    /// Steps over a string without escapes.
    #[inline(always)]
    pub(crate) fn plain(&mut self) -> Option<&'a str> {
        let (inside, false) = self.string()? else { return None };
        self.text.get(inside)
    }

    /// Like [`plain`](Self::plain), with fewer checks of bounds.
    #[inline(always)]
    pub(crate) fn name(&mut self) -> Option<&'a [u8]> {
        let Some((ahead, length)) = self.short_string() else { return self.long_name() };
        self.move_to(self.at() + length + 2);
        Some(&ahead[1..=length])
    }

    #[cold]
    #[inline(never)]
    fn long_name(&mut self) -> Option<&'a [u8]> {
        self.plain().map(str::as_bytes)
    }

    /// Steps over a [name](Self::name) and its colon.
    #[inline(always)]
    pub(crate) fn key(&mut self) -> Option<&'a [u8]> {
        let Some((ahead, length)) = self.short_string() else {
            let name = self.long_name()?;
            return self.separator(":").map(|()| name);
        };
        if ahead[length + 2] != b':' {
            return None;
        }
        self.move_over_space(self.at() + length + 3, ahead[length + 3]);
        Some(&ahead[1..=length])
    }

    /// Steps over an integer without a sign. A fraction, or a digit after the first 16, fails at the next step.
    #[inline(always)]
    pub(crate) fn digits(&mut self) -> Option<Range<usize>> {
        let start = self.at();
        let end = start + integer_len(self.ahead()?, 0)?;
        self.move_to(end);
        Some(start..end)
    }

    /// Steps over an integer of up to eight bytes, and returns its magnitude. Otherwise stays in place. A fraction fails
    /// at the next step.
    #[inline(always)]
    fn magnitude(&mut self, ahead: &[u8; WIDTH], sign: u8) -> Option<u64> {
        let length @ ..=GROUP = integer_len(ahead, sign)? else { return None };
        self.move_to(self.at() + length);
        Some(leading_magnitude(*ahead.first_chunk()?, sign, length))
    }

    /// Steps over a short integer without a sign, or stays in place.
    #[inline(always)]
    pub(crate) fn unsigned(&mut self) -> Option<u64> {
        self.magnitude(self.ahead()?, 0)
    }

    /// Steps over a short integer, or stays in place. Signs are often random, so nothing branches on them. See also
    /// "A compiler bug" in `.github/CONTRIBUTING.md`.
    #[inline(always)]
    pub(crate) fn signed(&mut self) -> Option<i64> {
        let ahead = self.ahead()?;
        let sign = u8::from(ahead[0] == b'-');
        Some(self.magnitude(ahead, sign)?.cast_signed() * (1 - 2 * i64::from(sign)))
    }

    /// Steps over a number without a sign that has up to eight digits on each side of its point, or stays in place.
    #[inline(never)]
    pub(crate) fn decimal(&mut self) -> Option<f64> {
        let ahead: &[u8; 2 * WIDTH] = self.ahead()?;
        let point @ ..=GROUP = integer_len(ahead.first_chunk()?, 0)? else { return None };
        let fraction = block(ahead, point + 1)?;
        let places @ 1..=GROUP = leading_digits(fraction) else { return None };
        if ahead[point] != b'.' || !ends_value(fraction.get(places)) {
            return None;
        }

        self.move_to(self.at() + point + 1 + places);
        let scale = POWERS_OF_TEN[places];
        let whole = leading_magnitude(*ahead.first_chunk()?, 0, point);
        Some(quotient(whole * scale + leading_magnitude(*fraction.first_chunk()?, 0, places), scale))
    }

    /// Steps over `true` or `false`, or stays in place.
    #[inline]
    pub(crate) fn boolean(&mut self) -> Option<bool> {
        self.token("true").map(|()| true).or_else(|| self.token("false").map(|()| false))
    }

    /// Steps over a [short scalar](short_scalar), or stays in place.
    #[inline(always)]
    fn short_scalar(&mut self) -> Option<Entry> {
        let start = self.at();
        let ahead: &[u8; WIDTH + 1] = self.ahead()?;
        let (tag, length) = short_scalar(ahead.first_chunk()?, |length| ends_value(ahead.get(length)))?;
        self.move_to(start + length);
        Some(Entry::new(tag, start..start + length))
    }

    /// Whether a number or literal ends here.
    #[inline(always)]
    pub(crate) fn is_after_value(&self) -> bool {
        ends_value(self.bytes.get(self.at()))
    }

    /// The number of elements from here to the end of an array that begins with a number. `None` for other arrays, and if
    /// it has a string or an array.
    #[inline(always)]
    pub(crate) fn count_numbers(&self) -> Option<usize> {
        let rest @ [b'-' | b'0'..=b'9', ..] = self.bytes.get(self.at()..)? else { return None };
        let end = memchr3(b']', b'"', b'[', rest)?;
        (rest[end] == b']').then(|| 1 + memchr_iter(b',', &rest[..end]).count())
    }

    /// Steps over any value, and returns its tape.
    #[inline(never)]
    pub(crate) fn value(&mut self) -> Option<(Text<'a>, Tree<'_>)> {
        let start = self.at();
        let leaf = match self.peek()? {
            b'"' => self.string().map(|_| Entry::new(Tag::String, start..self.at())),
            b'[' | b'{' => return self.nested_value(),
            _ => self.short_scalar().or_else(|| self.other_scalar()),
        };
        Some((self.text, Tree::leaf(leaf?)))
    }

    fn other_scalar(&mut self) -> Option<Entry> {
        let start = self.at();
        let end = start + scalar_len(self.bytes.get(start..)?)?;
        self.move_to(end);
        self.is_after_value().then_some(Entry::new(Tag::Scalar, start..end))
    }

    fn nested_value(&mut self) -> Option<(Text<'a>, Tree<'_>)> {
        let root = self.tape.len();
        self.nested.levels = FIELD_LEVELS + 1 - usize::from(self.depth);
        let end = self.nested.read(self.bytes, None, self.at(), &mut self.text.escapes, self.tape);
        self.nested.levels = FIELD_LEVELS;
        self.move_to(end?);
        Some((self.text, self.tape.tree(root)))
    }
}

/// Keeps the compiler from turning a branch into arithmetic. The next token would then wait for the comparison.
#[cold]
#[inline(always)]
const fn keep_branch() {
    std::hint::black_box(());
}

/// Whether a number or literal ends before this byte.
#[inline(always)]
const fn ends_value(byte: Option<&u8>) -> bool {
    matches!(byte, Some(b',' | b']' | b'}'))
}
