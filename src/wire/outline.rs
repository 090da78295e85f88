//! Cuts a checked line into the parts of a [template](super::segments).

use std::ops::Range;

use smallvec::SmallVec;

use super::segments::Expect;
use crate::json::members::{Offset, SLOTS_MAX, Span};
use crate::json::tape::{Entry, Tag};

/// The slots of a line. Methods return `None` if the line is too unusual for a template.
pub(super) struct Outline<'a> {
    line: &'a [u8],
    /// The start of the line, and the end of each slot.
    boundaries: SmallVec<[usize; SLOTS_MAX + 1]>,
    /// The start and the kind of each slot.
    slots: SmallVec<[(usize, Expect); SLOTS_MAX + 1]>,
}

impl<'a> Outline<'a> {
    pub(super) fn new(line: &'a [u8]) -> Self {
        Self { line, boundaries: SmallVec::from_slice(&[0]), slots: SmallVec::new() }
    }

    /// Adds a slot after the earlier ones.
    pub(super) fn add_slot(&mut self, expect: Expect, slot: Range<usize>) -> Option<()> {
        self.slots.push((slot.start, expect));
        self.boundaries.push(slot.end);
        (self.slots.len() <= SLOTS_MAX).then_some(())
    }

    /// The texts around the slots, each with what follows it. `number` identifies the template.
    pub(super) fn template(&self, number: usize) -> Option<impl Iterator<Item = (&'a [u8], Expect)>> {
        let line = self.line;
        let ends = self.slots.iter().copied().chain([(line.len(), Expect::End(number.try_into().ok()?))]);
        let parts =
            self.boundaries.iter().zip(ends).map(|(&start, (end, expect))| (&line[start..end], expect));

        // An escaped name differs from the name itself, and a newline would end the line.
        let is_plain = !parts.clone().flat_map(|(text, _)| text).any(|byte| matches!(byte, b'\\' | b'\n'));
        is_plain.then_some(parts)
    }

    /// Converts a range of this line to a span, which is valid for all lines of the template.
    pub(super) fn span(&self, range: Range<usize>) -> Option<Span> {
        // The slot of an empty string ends where it starts. Its start must not count from that boundary.
        let before_start = self.boundaries.iter().rposition(|&boundary| boundary < range.start).unwrap_or(0);
        let before_end = self.boundaries.iter().rposition(|&boundary| boundary <= range.end)?;
        Some(Span {
            start: self.offset(before_start, range.start)?,
            end: self.offset(before_end, range.end)?,
        })
    }

    fn offset(&self, boundary: usize, at: usize) -> Option<Offset> {
        let bytes = u8::try_from(at - self.boundaries[boundary]).ok()?;
        Some(Offset { boundary: u8::try_from(boundary).ok()?, bytes })
    }
}

/// The kind and the range of the slot for a string, number or literal. `None` for other entries.
pub(super) const fn scalar_slot(entry: Entry) -> Option<(Expect, Range<usize>)> {
    match entry.tag {
        Tag::String => Some((Expect::String, entry.inside())),
        Tag::Natural => Some((Expect::Digits, entry.range())),
        Tag::Negative | Tag::Scalar => Some((Expect::Scalar, entry.range())),
        Tag::Key | Tag::Naturals | Tag::Array | Tag::Object => None,
    }
}

/// The tag of this entry in all lines of a template. The slot of a negative number takes any scalar.
pub(super) const fn common_tag(entry: Entry) -> Tag {
    match entry.tag {
        Tag::Negative => Tag::Scalar,
        tag => tag,
    }
}
