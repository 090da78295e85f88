//! Reads numbered lines of limited length.

use std::io::{self, Read};

use crate::wire::lines::{Line, LineBuffer, NextLine};

/// An event of [`read_lines`]. Lines are numbered from 1.
pub(crate) enum Event<'a> {
    Line {
        number: u64,
        line: Line<'a>,
    },
    TooLong {
        number: u64,
        length: u64,
    },
    /// All lines of a read were handled. The next read can block, or the input has ended.
    Drained,
}

impl<'a> Event<'a> {
    fn new(number: u64, line: NextLine<'a>) -> Self {
        match line {
            NextLine::Line(line) => Self::Line { number, line },
            NextLine::TooLong(length) => Self::TooLong { number, length },
        }
    }
}

/// Reads `input` to its end, and calls `handle` with each event. `max_line` is in bytes.
pub(crate) fn read_lines(
    mut input: impl Read,
    max_line: usize,
    mut handle: impl FnMut(Event<'_>) -> io::Result<()>,
) -> io::Result<()> {
    let mut lines = LineBuffer::new(max_line);
    let mut number = 0;
    loop {
        let count = input.read(lines.space())?;
        lines.filled(count);
        for line in lines.lines() {
            number += 1;
            handle(Event::new(number, line))?;
        }
        if count == 0 {
            break;
        }
        handle(Event::Drained)?;
    }

    if let Some(line) = lines.last_line() {
        handle(Event::new(number + 1, line))?;
    }
    handle(Event::Drained)
}
