//! Finds the tokens of a text with simd-json.
//!
//! simd-json works in two stages. The first finds the structural characters with SIMD instructions and checks the UTF-8. The
//! second decodes strings and numbers in place, which loses their spelling and refuses integers beyond 64 bits. This module
//! needs only the first stage. It sets the maximum depth to zero. Then the second stage stops at the opening bracket and
//! changes nothing.

use std::fmt;

use simd_json::{Buffers, ErrorType, Tape};

use super::tape::narrow;

/// Number of bytes after an indexed text.
pub(super) const PADDING: usize = simd_json::INPUT_PADDING;

/// Size in bytes. The memory for a longer text is freed after its use.
const TEXT_KEPT: usize = 1024 * 1024;

/// simd-json's index of the structural characters of a text, and the memory that it takes.
pub(crate) struct Index {
    /// A copy of the text, at the offset that it has in its line. simd-json needs a mutable text with padding.
    text: Vec<u8>,
    /// The start of the text in its line.
    base: u32,
    buffers: Buffers,
    /// Storage for simd-json's second stage.
    tape: Option<Tape<'static>>,
}

/// Tokens of an indexed text.
///
/// A token is a bracket, colon, comma or string, or other text, such as a number. Other text begins after a bracket, colon,
/// comma, closing quote or white space.
pub(crate) struct Tokens<'a> {
    /// The line from `base` on, followed by [`PADDING`] zeros. The bytes before `base` have no meaning.
    pub(super) text: &'a [u8],
    pub(super) base: u32,
    /// The start of each token, counted from `base`.
    pub(super) starts: &'a [u32],
}

impl Index {
    pub(crate) fn new() -> Self {
        Self { text: Vec::new(), base: 0, buffers: Buffers::with_max_depth(0, 0), tape: None }
    }

    /// Indexes a line from `start` on. Returns `None` if that text is not UTF-8, does not begin with a bracket, or has a
    /// broken string.
    #[inline]
    pub(crate) fn fill(&mut self, line: &[u8], start: usize) -> Option<Tokens<'_>> {
        let text = line.get(start..)?;
        // simd-json's second stage stops at a bracket, but would decode any other value.
        if !matches!(text.trim_ascii_start().first(), Some(b'{' | b'[')) {
            return None;
        }

        self.base = narrow(start);
        self.text.reserve((line.len() + PADDING).saturating_sub(self.text.len()));
        self.text.resize(start, 0);
        self.text.extend_from_slice(text);
        self.text.extend_from_slice(&[0; PADDING]);

        let mut tape = self.tape.take().unwrap_or_else(Tape::null).reset();
        let stopped =
            simd_json::fill_tape_padded(&mut self.text[start..], text.len(), &mut self.buffers, &mut tape);
        self.tape = Some(tape.reset());

        let is_indexed = stopped.is_err_and(|error| matches!(error.error(), ErrorType::DepthLimitExceeded));
        is_indexed.then(|| Tokens {
            text: &self.text,
            base: self.base,
            starts: self.buffers.structural_indexes(),
        })
    }

    /// The tokens of the indexed line from the offset `start` on.
    pub(crate) fn tokens_from(&self, start: usize) -> Tokens<'_> {
        let starts = self.buffers.structural_indexes();
        let first = starts.partition_point(|&token| self.base + token < narrow(start));
        Tokens { text: &self.text, base: self.base, starts: &starts[first..] }
    }

    /// Whether the index has more memory than usual lines need.
    pub(crate) const fn is_large(&self) -> bool {
        self.text.capacity() > TEXT_KEPT
    }
}

impl fmt::Debug for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Index").finish_non_exhaustive()
    }
}
