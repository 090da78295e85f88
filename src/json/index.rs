//! Finds the tokens of a text with simd-json.
//!
//! simd-json works in two stages. The first finds the structural characters with SIMD instructions and checks the UTF-8. The
//! second decodes strings and numbers in place, which loses their spelling and refuses integers beyond 64 bits. This module
//! needs only the first stage. It sets the maximum depth to zero. Then the second stage stops at the opening bracket and
//! changes nothing.
//!
//! simd-json does not promise that, so its version is pinned, and `tests/json/first_stage.rs` checks it.

use std::fmt;

use simd_json::{Buffers, ErrorType, Tape};

use super::tape::TEXT_MAX;

/// Number of bytes that have to follow an indexed text. They can have any value.
pub(crate) const PADDING: usize = simd_json::INPUT_PADDING;

/// Size in bytes. The memory for a longer text is freed after its use.
const TEXT_KEPT: usize = 1024 * 1024;

/// simd-json's index of the structural characters of a text, and the memory that it takes.
pub(crate) struct Index {
    buffers: Buffers,
    /// Storage for simd-json's second stage.
    tape: Option<Tape<'static>>,
    /// The length of the longest text so far.
    longest: usize,
}

/// Tokens of an indexed text.
///
/// A token is a bracket, colon, comma or string, or other text, such as a number. Other text begins after a bracket, colon,
/// comma, closing quote or white space.
#[derive(Clone, Copy)]
pub(crate) struct Tokens<'a> {
    /// The text, followed by at least [`PADDING`] bytes.
    pub(crate) bytes: &'a [u8],
    /// The length of the text.
    pub(crate) length: usize,
    /// The start of each token that is not read yet.
    pub(crate) starts: &'a [u32],
}

impl Index {
    /// Indexes the first `length` bytes, which can be several values, and leaves them unchanged.
    ///
    /// Returns `None` if they are not UTF-8, do not begin with a bracket, have a broken string, or exceed [`TEXT_MAX`].
    #[inline(never)]
    pub(crate) fn fill<'a>(&'a mut self, padded: &'a mut [u8], length: usize) -> Option<Tokens<'a>> {
        // simd-json's second stage stops at a bracket, but would decode any other value.
        if length > TEXT_MAX || !matches!(padded[..length].trim_ascii_start().first(), Some(b'{' | b'[')) {
            return None;
        }

        self.longest = self.longest.max(length);
        let mut tape = self.tape.take().unwrap_or_else(Tape::null).reset();
        let stopped = simd_json::fill_tape_padded(padded, length, &mut self.buffers, &mut tape);
        self.tape = Some(tape.reset());

        let is_indexed = stopped.is_err_and(|error| matches!(error.error(), ErrorType::DepthLimitExceeded));
        is_indexed.then(|| Tokens { bytes: padded, length, starts: self.buffers.structural_indexes() })
    }

    /// Whether the index has more memory than usual lines need.
    pub(crate) const fn is_large(&self) -> bool {
        self.longest > TEXT_KEPT
    }
}

impl Default for Index {
    fn default() -> Self {
        Self { buffers: Buffers::with_max_depth(0, 0), tape: None, longest: 0 }
    }
}

impl fmt::Debug for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Index").finish_non_exhaustive()
    }
}
