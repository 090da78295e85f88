//! Reads lines as messages.
//!
//! A [template](super::template) reads the envelope and the keys of most lines, and simd-json the nested values in them. A
//! line without a template is parsed whole, and can become a template.

use super::envelope::{Envelope, SchemaError, UncheckedEnvelope};
use super::lines::{Line, LineBuffer, NextLine};
use super::template::Templates;
use crate::json::error::SyntaxError;
use crate::json::parser::Parser;

/// Reads lines and reuses its memory.
#[derive(Debug, Default)]
pub(crate) struct Reader {
    templates: Templates,
    parser: Parser,
}

/// The result of reading a line. A separate tag (`repr`) takes fewer instructions to test.
#[derive(Debug)]
#[repr(u8)]
pub(crate) enum Read<'r> {
    /// A valid message.
    Message(&'r Envelope<'r>),
    /// A JSON object that is not a message: its parts, and the first error.
    NotMessage(&'r UncheckedEnvelope<'r>, SchemaError),
    /// The line is not a JSON object.
    NotJson(SyntaxError),
    /// The line is too long. The number is its length in bytes.
    TooLong(u64),
}

impl Reader {
    /// A reader without templates.
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Passes each complete line to `take`, until that returns `false`. Returns whether all lines were taken.
    #[inline(never)]
    pub(crate) fn read(&mut self, buffer: &mut LineBuffer, mut take: impl FnMut(Read<'_>) -> bool) -> bool {
        let mut lines = buffer.lines();
        loop {
            while let Some(has_room) =
                self.templates.take_next(&mut lines, |envelope| take(Read::Message(&envelope)))
            {
                if !has_room {
                    return false;
                }
            }

            let has_room = match lines.next() {
                Some(NextLine::Line(line)) => self.read_whole(line, &mut take),
                Some(NextLine::TooLong(length)) => take(Read::TooLong(length)),
                None => break,
            };
            if !has_room {
                return false;
            }
        }

        self.shrink();
        true
    }

    /// Reads a line that is not in a buffer.
    pub(crate) fn read_line<T>(&mut self, line: Line<'_>, take: impl FnOnce(Read<'_>) -> T) -> T {
        let result = if let Some(envelope) = &self.templates.read(line) {
            take(Read::Message(envelope))
        } else {
            self.read_whole(line, take)
        };
        self.shrink();
        result
    }

    /// Reads a line that has no template.
    #[inline(never)]
    fn read_whole<T>(&mut self, line: Line<'_>, take: impl FnOnce(Read<'_>) -> T) -> T {
        self.templates.count_miss();
        self.templates.shrink();

        let mut unchecked = UncheckedEnvelope::default();
        let message = match unchecked.read(&mut self.parser, line) {
            Ok(message) => message,
            Err(error) => return take(Read::NotJson(error)),
        };

        match &unchecked.check() {
            Ok(envelope) => {
                self.templates.learn_parsed(line, unchecked.text, message);
                take(Read::Message(envelope))
            }
            Err(error) => take(Read::NotMessage(&unchecked, error.clone())),
        }
    }

    /// Frees the memory that a long line needed.
    #[inline]
    fn shrink(&mut self) {
        self.templates.shrink();
        self.parser.shrink();
    }
}
