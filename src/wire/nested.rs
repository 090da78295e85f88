//! Reads the arrays and objects in the slots of a [template](super::template).

use std::num::NonZeroUsize;

use memchr::memchr;

use crate::json::flat::check_flat;
use crate::json::grammar::check_nested;
use crate::json::index::Index;
use crate::json::scan::find_line;
use crate::json::tape::Tape;

/// Number of objects around the value of a field: the envelope and the body.
const FIELD_DEPTH: usize = 2;

/// Checks nested values. simd-json indexes a line once, from the first value on that needs an index.
#[derive(Debug)]
pub(super) struct NestedReader {
    pub(super) index: Index,
    /// Whether `index` belongs to the current line.
    is_indexed: bool,
}

impl NestedReader {
    pub(super) fn new() -> Self {
        Self { index: Index::new(), is_indexed: false }
    }

    /// Appends the array or object at `start` to the tape, and returns its end. An empty tape means a new line.
    ///
    /// The line begins with `bytes`, and ends at `length` or a newline. Sets `escapes` if the value can have a backslash.
    #[inline(never)]
    pub(super) fn read(
        &mut self,
        bytes: &[u8],
        length: Option<NonZeroUsize>,
        start: usize,
        escapes: &mut bool,
        tape: &mut Tape,
    ) -> Option<usize> {
        if tape.len() == 0 {
            self.is_indexed = false;
        }

        let bytes = match length {
            Some(length) => &bytes[..length.get()],
            None => bytes,
        };
        if let Some(end) = check_flat(bytes, start, tape) {
            return Some(end);
        }

        let rest = bytes.get(start..)?;
        let tokens = if self.is_indexed {
            self.index.tokens_from(start)
        } else {
            let (rest_length, has_backslash) = match length {
                Some(_) => (rest.len(), memchr(b'\\', rest).is_some()),
                None => find_line(rest)?,
            };
            *escapes |= has_backslash;
            self.index.fill(&bytes[..start + rest_length], start)?
        };
        self.is_indexed = true;

        check_nested(&tokens, FIELD_DEPTH, *escapes, tape).ok()
    }
}
