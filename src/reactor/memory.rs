//! Frees the memory that long messages have taken in the buffers.

use crate::time::{Duration, Instant};
use crate::wire::lines::LineBuffer;
use crate::wire::out::OutBuffer;
use crate::wire::reader::Reader;
use crate::wire::shrink::Shrink as _;

/// Time for which the buffers keep the memory of a long message, for the next one.
const KEPT: Duration = Duration::from_secs(1);

pub(super) struct Memory {
    /// When to free the memory, or [`Instant::END`] if the buffers are small.
    pub(super) due: Instant,
}

impl Memory {
    /// Frees the memory [`KEPT`] after the last long message. The turn has lasted from `start` to `end`.
    ///
    /// It is freed earlier if the line buffer has to grow, because a line is skipped if there is too little memory for it.
    #[inline(always)]
    pub(super) fn update(
        &mut self,
        lines: &mut LineBuffer,
        reader: &mut Reader,
        out: &mut OutBuffer,
        start: Instant,
        end: Instant,
    ) {
        if self.due == Instant::END && !(lines.is_large() || out.is_large() || reader.is_large()) {
            return;
        }

        self.due = if lines.has_long_start() && !lines.is_full() {
            Instant::END
        } else if self.due <= start || lines.is_full() {
            shrink(lines, reader, out);
            // A buffer that is in use stays large, and a later turn sets the time again.
            Instant::END
        } else {
            self.due.min(end + KEPT)
        };
    }
}

#[cold]
fn shrink(lines: &mut LineBuffer, reader: &mut Reader, out: &mut OutBuffer) {
    out.shrink();
    reader.shrink();
    lines.shrink();
}
