//! A text and the places of its values.

use std::borrow::Cow;
use std::num::NonZeroU32;
use std::ops::Range;

/// Maximum nesting of arrays and objects, the envelope and its body included. Maelstrom's own limit is 1,000 levels.
pub const MAX_DEPTH: usize = 1024;

/// A JSON text. A [`Span`] is the place of a value in it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Text<'a> {
    pub(crate) line: &'a str,
    /// Whether the text can have a backslash.
    pub(crate) escapes: bool,
}

/// The place of a value in its text.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    start: u32,
    /// The end. The highest bit is set if the value is [plain](Self::plain).
    end: NonZeroU32,
}

/// The bit that marks a plain value. All offsets are smaller.
const PLAIN: u32 = 1 << 31;

impl Span {
    #[inline(always)]
    #[allow(clippy::cast_possible_truncation, reason = "offsets fit")]
    pub(crate) fn new(start: usize, end: usize) -> Self {
        let end = NonZeroU32::new(end as u32).expect("a value has at least one byte");
        Self { start: start as u32, end }
    }

    /// The place of a string without escapes, an integer without a sign, an array of [naturals](super::naturals), or
    /// a [plain body](super::value::Value::is_plain_body).
    #[inline(always)]
    #[allow(clippy::cast_possible_truncation, reason = "offsets fit")]
    pub(crate) fn plain(start: usize, end: usize) -> Self {
        const NONE: NonZeroU32 = NonZeroU32::new(PLAIN).unwrap();
        Self { start: start as u32, end: NONE | end as u32 }
    }

    #[inline(always)]
    pub(crate) const fn is_plain(self) -> bool {
        self.end.get() & PLAIN != 0
    }

    #[inline(always)]
    pub(crate) const fn start(self) -> usize {
        self.start as usize
    }

    #[inline(always)]
    pub(crate) const fn end(self) -> usize {
        (self.end.get() & !PLAIN) as usize
    }

    #[inline(always)]
    pub(crate) const fn range(self) -> Range<usize> {
        self.start()..self.end()
    }
}

/// Whether the offsets of a text fit into a [`Span`].
pub(crate) const fn has_spans(text: &[u8]) -> bool {
    text.len() < PLAIN as usize
}

impl<'a> Text<'a> {
    pub(crate) const fn as_str(self) -> &'a str {
        self.line
    }

    pub(crate) fn detach(self) -> OwnedText {
        OwnedText { line: self.line.into(), escapes: self.escapes }
    }

    /// The first byte of a value.
    #[inline]
    pub(crate) fn first(self, span: Span) -> u8 {
        self.line.as_bytes()[span.start()]
    }

    /// The bytes of a key without its quotes.
    #[inline(always)]
    pub(crate) fn inner(self, key: Span) -> &'a [u8] {
        &self.line.as_bytes()[key.start() + 1..key.end() - 1]
    }
}

#[derive(Clone, Debug)]
pub(crate) struct OwnedText {
    line: Box<str>,
    escapes: bool,
}

impl OwnedText {
    pub(crate) fn text(&self) -> Text<'_> {
        Text { line: &self.line, escapes: self.escapes }
    }
}

/// The beginning of a text, for an error message.
pub(crate) fn excerpt(text: &str) -> Cow<'_, str> {
    beginning(text, 60)
}

/// The first `count` characters of a text, and an ellipsis if there are more.
pub(crate) fn beginning(text: &str, count: usize) -> Cow<'_, str> {
    // `Chars::nth` counts many characters at once.
    let mut rest = text.chars();
    match rest.nth(count) {
        Some(next) => Cow::Owned([&text[..text.len() - rest.as_str().len() - next.len_utf8()], "…"].concat()),
        None => Cow::Borrowed(text),
    }
}
