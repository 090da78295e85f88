//! Reads lines as messages.
//!
//! [Templates](super::template) read most lines. For any other line, simd-json finds the tokens, and a cursor over them checks
//! the grammar.
//!
//! If most lines match templates, a line without a template is indexed alone, in a copy. If most lines match no template,
//! all lines of a read are indexed at once and in place, which takes fewer instructions for each line. If a line is
//! invalid, the lines are indexed one by one to find it.

use super::envelope::{Envelope, SchemaError, UncheckedEnvelope};
use super::lines::{Line, LineBuffer, Lines, NextLine};
use super::template::Templates;
use crate::json::cursor::Cursor;
use crate::json::error::SyntaxError;
use crate::json::parser::{Parser, cursor_of};
use crate::json::text::Span;

/// Reads lines and reuses its memory.
#[derive(Debug)]
pub struct Reader {
    templates: Templates,
    parser: Parser,
    /// Moving average: lines that match a template for each line that matches no template, in units of 1 / [`ONE`].
    hits_per_miss: u32,
}

/// The value of `hits_per_miss` that means one line.
const ONE: u32 = 256;

/// The initial value and the maximum of `hits_per_miss`, in lines.
const HITS_MAX: u32 = 4;

/// The result of reading a line.
#[derive(Debug)]
pub enum Read<'r> {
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
    pub fn new() -> Self {
        Self { templates: Templates::new(), parser: Parser::new(), hits_per_miss: HITS_MAX * ONE }
    }

    /// Passes each complete line to `take`, until that returns `false`. Returns whether all lines were taken.
    #[inline(never)]
    pub fn read(&mut self, lines: &mut LineBuffer, mut take: impl FnMut(Read<'_>) -> bool) -> bool {
        let mut whole = lines.lines();
        // Whether the lines are indexed together, and the place of the next token in this index.
        let (mut is_indexed, mut token) = (None, 0);
        loop {
            // Match a reference, because moving an envelope is slow.
            while let Some(envelope) = &self.templates.read_next(&mut whole) {
                if !take(Read::Message(envelope)) {
                    return false;
                }
            }
            if whole.is_empty() {
                self.parser.give_back();
                return true;
            }
            self.note_other();
            let are_most_others = self.hits_per_miss < ONE / 2;
            if are_most_others && is_indexed.is_none() {
                is_indexed = Some(lines.index(&mut self.parser.index));
                whole = lines.lines();
            }
            let token = (is_indexed == Some(true)).then_some(&mut token);
            if !self.read_other(&mut whole, token, &mut take) {
                return false;
            }
        }
    }

    /// Records a line without a template in the average.
    fn note_other(&mut self) {
        let hits = self.templates.note_miss().min(HITS_MAX);
        self.hits_per_miss += hits * ONE / 8;
        self.hits_per_miss -= self.hits_per_miss / 8;
    }

    /// Reads the next line, which has no template. If the lines are indexed, `token` is at or before its first token.
    #[inline(never)]
    fn read_other(
        &mut self,
        lines: &mut Lines<'_>,
        token: Option<&mut usize>,
        take: &mut impl FnMut(Read<'_>) -> bool,
    ) -> bool {
        let start = lines.offset();
        let line = match lines.next() {
            None => return true,
            Some(NextLine::TooLong(length)) => return take(Read::TooLong(length)),
            Some(NextLine::Line(line)) => line,
        };
        let (Some(token), Some(text)) = (token, line.text()) else { return self.read_alone(line, take) };
        let tokens = self.parser.index.tokens();
        // Skip the tokens of lines that templates read, and of lines that were refused.
        *token = skip_to(tokens, *token, start);
        let cursor = Cursor::new(text, &tokens[*token..], start);
        let (walked, end) = read_indexed(&mut self.templates, &mut self.parser.members, line, cursor, take);
        *token += walked;
        end
    }

    /// Reads a line that is not in a buffer.
    pub fn read_line<T>(&mut self, line: Line<'_>, take: impl FnOnce(Read<'_>) -> T) -> T {
        if let Some(envelope) = &self.templates.read(line) {
            return take(Read::Message(envelope));
        }
        self.note_other();
        let (mut take, mut end) = (Some(take), None);
        self.read_alone(line, &mut |read| {
            end = take.take().map(|take| take(read));
            true
        });
        self.parser.give_back();
        end.expect("each line has a result")
    }

    /// Reads a line that has no template and is not indexed.
    fn read_alone(&mut self, line: Line<'_>, take: &mut dyn FnMut(Read<'_>) -> bool) -> bool {
        let Self { templates, parser: Parser { index, copy, members }, .. } = self;
        match cursor_of(index, copy, line.bytes(), line.text()) {
            Ok(cursor) => read_indexed(templates, members, line, cursor, take).1,
            Err(error) => take(Read::NotJson(*error)),
        }
    }
}

/// Reads a line by its tokens, and passes it to `take`. Returns the number of tokens, and the result of `take`.
#[inline(always)]
fn read_indexed<T>(
    templates: &mut Templates,
    members: &mut Vec<(Span, Span)>,
    line: Line<'_>,
    cursor: Cursor<'_, '_>,
    take: impl FnOnce(Read<'_>) -> T,
) -> (usize, T) {
    let mut unchecked = UncheckedEnvelope::default();
    let walked = match unchecked.read(cursor, members) {
        Ok(walked) => walked,
        Err(error) => return (0, take(Read::NotJson(*error))),
    };
    // Match a reference, because moving an envelope is slow.
    let end = match &unchecked.check() {
        Ok(envelope) => {
            templates.learn_walked(line, cursor);
            take(Read::Message(envelope))
        }
        Err(error) => take(Read::NotMessage(&unchecked, error.clone())),
    };
    (walked, end)
}

impl Default for Reader {
    fn default() -> Self {
        Self::new()
    }
}

/// Returns the first token that is at or after `offset`, starting the search at `token`.
#[inline(always)]
fn skip_to(tokens: &[u32], mut token: usize, offset: usize) -> usize {
    while tokens.get(token).is_some_and(|&at| (at as usize) < offset) {
        token += 1;
    }
    token
}
