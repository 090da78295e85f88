//! Input and output in memory, in place of stdin and stdout.

use crate::wire::lines::{LINE_MAX, LineBuffer};
use crate::wire::out::OutBuffer;

/// The buffers of a reactor, and the output of all its turns.
#[derive(Debug)]
pub(super) struct Buffers {
    lines: LineBuffer,
    out: OutBuffer,
    pub(super) output: Vec<u8>,
}

impl Buffers {
    pub(super) fn new() -> Self {
        Self { lines: LineBuffer::new(LINE_MAX), out: OutBuffer::new(), output: Vec::new() }
    }

    /// Reads the input in pieces as the reactor does, and replaces the output. Runs at least one turn.
    ///
    /// `turn` returns whether it has handled all complete lines.
    pub(super) fn feed(
        &mut self,
        mut input: &[u8],
        mut turn: impl FnMut(&mut LineBuffer, &mut OutBuffer) -> bool,
    ) {
        let Self { lines, out, output } = self;
        output.clear();

        let mut has_lines = false;
        loop {
            if !has_lines {
                let space = lines.space();
                let (read, rest) = input.split_at(space.len().min(input.len()));
                space[..read.len()].copy_from_slice(read);
                lines.filled(read.len());
                input = rest;
            }

            has_lines = !turn(lines, out);
            output.extend_from_slice(out.waiting());
            out.consume(out.len());
            if !has_lines && input.is_empty() {
                return;
            }
        }
    }
}
