//! Reads whole lines: simd-json indexes a line, and its tokens become a tape.

use std::cell::Cell;
use std::{fmt, mem};

use super::error::SyntaxError;
use super::grammar::{Progress, Violation, is_white_space, not_indexed};
use super::index::Index;
use super::indexed::check_indexed;
use super::tape::{TEXT_MAX, Tape, Tree};
use super::text::{MAX_DEPTH, Text};
use super::value::Value;

/// Maximum bytes of a short text. Only a longer text reuses the memory of an earlier long text.
pub(crate) const SHORT_TEXT: usize = 64 * 1024;

/// Runs `read` with the parser of this thread, for a text outside a line.
#[inline]
pub(crate) fn with_parser<T>(read: impl FnOnce(&mut Parser) -> T) -> T {
    thread_local! {
        /// `None` while the parser is in use.
        static PARSER: Cell<Option<Box<Parser>>> = const { Cell::new(None) };
    }

    // The access fails while the thread ends.
    let mut parser = PARSER.try_with(Cell::take).ok().flatten().unwrap_or_default();
    let result = read(&mut parser);
    parser.shrink();
    let _ = PARSER.try_with(|spare| spare.set(Some(parser)));
    result
}

/// Reads one text at a time and reuses its memory.
pub struct Parser {
    index: Index,
    tape: Tape,
}

impl Parser {
    /// Creates a parser.
    pub fn new() -> Self {
        Self { index: Index::new(), tape: Tape::default() }
    }

    /// Frees the memory that a long line needed.
    #[inline]
    pub(crate) fn shrink(&mut self) {
        if self.index.is_large() {
            *self = Self::new();
        }
    }

    /// Exchanges the parser's memory with that of another reader.
    pub(crate) const fn swap_memory(&mut self, index: &mut Index, tape: &mut Tape) {
        mem::swap(&mut self.index, index);
        mem::swap(&mut self.tape, tape);
    }

    /// Reads a line that is an object or array.
    pub(crate) fn value<'a>(&mut self, line: &'a [u8]) -> Result<Value<'a>, Box<SyntaxError>> {
        let text = Text::from_utf8(line).ok_or_else(|| not_indexed(line))?;
        Ok(Value::at(text, self.tree(text)?.root))
    }

    /// Checks a text that is an object or array, and returns its tape.
    pub(crate) fn tree(&mut self, text: Text<'_>) -> Result<Tree<'_>, SyntaxError> {
        self.tree_within(text, MAX_DEPTH)
    }

    /// Like [`tree`](Self::tree), with another limit on the nesting.
    pub(crate) fn tree_within(&mut self, text: Text<'_>, depth_max: usize) -> Result<Tree<'_>, SyntaxError> {
        let line = text.line.as_bytes();
        if line.len() > TEXT_MAX {
            return Err(SyntaxError::TooLong { length: line.len() });
        }

        if line.len() <= SHORT_TEXT {
            self.shrink();
        }
        self.tape.clear();
        let tokens = self.index.fill(line, 0).ok_or_else(|| not_indexed(line))?;
        let end = check_indexed(&tokens, Progress::new(0, depth_max), text.escapes, &mut self.tape)
            .map_err(|violation| violation.explain(text.line))?;

        if let Some(at) = (end..line.len()).find(|&at| !is_white_space(line[at])) {
            return Err(Violation::Token { at, expected: "the end of the line" }.explain(text.line));
        }
        Ok(self.tape.tree(0))
    }
}

impl Default for Parser {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Parser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Parser").finish_non_exhaustive()
    }
}
