//! Learns [templates](super::template) from valid messages.

use std::mem;
use std::ops::Range;

use smallvec::SmallVec;

use super::envelope::UncheckedEnvelope;
use super::lines::Line;
use super::name::Name;
use super::template::{
    ALTERNATIVES_MAX, COST, CREDIT_MAX, Expect, SEGMENT_MAX, SEGMENTS_MAX, Segment, TEMPLATES_MAX, Template,
    Templates,
};
use crate::json::members::{BOUNDARIES, Field, Layout, Offset, Place, SLOTS_MAX};
use crate::json::parser::Parser;
use crate::json::tape::{Entry, Tag, Tree};
use crate::json::text::Text;

impl Templates {
    /// Learns the template of a line, if it is a message and [`SEGMENT_MAX`] bytes or more follow it.
    pub fn learn(&mut self, parser: &mut Parser, line: Line<'_>) {
        let mut unchecked = UncheckedEnvelope::default();
        if let Ok(message) = unchecked.read(parser, line) {
            self.learn_parsed(line, unchecked.text, message);
        }
    }

    /// Learns the template of a message, if there is enough credit.
    #[inline(never)]
    pub(super) fn learn_parsed(&mut self, line: Line<'_>, text: Text<'_>, message: Tree<'_>) {
        // If there is no room, remove all templates first. This costs more, so it needs many lines without a template.
        let cost = if self.is_full { CREDIT_MAX } else { COST };
        if let Some(credit) = self.credit.checked_sub(cost)
            && line.bytes_and_more().len() - text.line.len() >= SEGMENT_MAX
        {
            self.credit = credit;
            if self.is_full {
                self.forget();
            }
            self.add_template(text, message);
        }
    }

    /// Returns `None` if the message is too unusual for a template.
    fn add_template(&mut self, text: Text<'_>, message: Tree<'_>) -> Option<()> {
        let mut draft = Draft::new(text);
        let template = draft.message(message)?;
        // An escaped name differs from the name itself, and a newline would end the line.
        if draft.texts().flatten().any(|byte| matches!(byte, b'\\' | b'\n')) {
            return None;
        }
        if self.known.len() == TEMPLATES_MAX {
            self.is_full = true;
            return None;
        }

        let segments_before = self.segments_known;
        let end = Expect::End(u8::try_from(self.known.len()).ok()?);
        let mut last = 0;
        for (text, expect) in draft.texts().zip(draft.slots.iter().map(|&(_, expect)| expect).chain([end])) {
            let mut segments = text.chunks(SEGMENT_MAX).peekable();
            while let Some(text) = segments.next() {
                let expect = if segments.peek().is_some() { Expect::More } else { expect };
                last = self.add(last, text, expect)?;
            }
        }
        if self.segments_known > segments_before {
            self.known.push(template);
        }
        Some(())
    }

    /// Adds a segment after the segment `before`. Returns its place, or `None` if there is no room.
    fn add(&mut self, before: u16, text: &[u8], expect: Expect) -> Option<u16> {
        let segments = &mut self.segments;
        let mut place = segments[usize::from(before)].next;
        // The last alternative that must come before the new segment, and the number of alternatives.
        let (mut earlier, mut alternatives) = (0, 0);
        while place != 0 {
            let segment = &segments[usize::from(place)];
            if segment.text() == text && segment.expect.is_like(expect) {
                return Some(place);
            }
            // Frequent templates are usually learned first, so older segments stay in front.
            if segment.expect.rank() <= expect.rank() {
                earlier = place;
            }
            place = segment.alternative;
            alternatives += 1;
        }
        if alternatives == ALTERNATIVES_MAX || self.segments_known == SEGMENTS_MAX {
            self.is_full = true;
            return None;
        }
        let place = u16::try_from(self.segments_known).ok()?;
        self.segments_known += 1;
        let link = match earlier {
            0 => &mut segments[usize::from(before)].next,
            earlier => &mut segments[usize::from(earlier)].alternative,
        };
        let alternative = mem::replace(link, place);
        let (unused, length) = (!(u32::MAX >> (SEGMENT_MAX - text.len())), u8::try_from(text.len()).ok()?);
        let previous = &segments[usize::from(before)];
        let boundary = previous.boundary + u8::from(previous.expect != Expect::More);
        let segment = &mut segments[usize::from(place)];
        *segment = Segment { unused, length, boundary, expect, alternative, ..Segment::NONE };
        segment.text[..text.len()].copy_from_slice(text);
        Some(place)
    }

    fn forget(&mut self) {
        self.segments[0] = Segment::NONE;
        self.segments_known = 1;
        self.known.clear();
        self.is_full = false;
        // Keep some credit, so that the most frequent templates are learned again at once.
        self.credit = CREDIT_MAX / 4;
    }
}

/// A template that is being learned. Its methods return `None` if the message is too unusual.
struct Draft<'a> {
    text: Text<'a>,
    /// The start of the line, and the end of each slot.
    boundaries: SmallVec<[usize; BOUNDARIES]>,
    /// The start of each slot, and the kind of its value.
    slots: SmallVec<[(usize, Expect); BOUNDARIES]>,
    /// The values without their quotes, indexed by [`Name`].
    parts: [Option<Range<usize>>; Name::COUNT],
}

impl<'a> Draft<'a> {
    fn new(text: Text<'a>) -> Self {
        Self {
            text,
            boundaries: SmallVec::from_slice(&[0]),
            slots: SmallVec::new(),
            parts: Default::default(),
        }
    }

    fn message(&mut self, message: Tree<'_>) -> Option<Template> {
        let mut layout = None;
        for (key, value) in message.pairs() {
            match Name::at(self.text, key).of_envelope() {
                Name::Body if layout.is_none() && value.root.tag == Tag::Object => {
                    layout = Some(self.body(value)?);
                }
                Name::Body | Name::Other => return None,
                name => self.value(name, value.root)?,
            }
        }

        let id = |name| match self.part(name) {
            Some(digits) => self.place(digits).map(Some),
            None => Some(None),
        };
        Some(Template {
            src: self.place(self.part(Name::Src)?)?,
            msg_id: id(Name::MsgId)?,
            in_reply_to: id(Name::InReplyTo)?,
            dest: self.text.line[self.part(Name::Dest)?].into(),
            kind: self.text.line[self.part(Name::Type)?].into(),
            layout: layout?,
            is_bare: self.part(Name::Id).is_none(),
        })
    }

    fn body(&mut self, body: Tree<'_>) -> Option<Layout> {
        let mut members = Vec::new();
        let mut unreserved = Vec::new();
        for (key, Tree { root: value, .. }) in body.pairs() {
            if members.len() == SLOTS_MAX {
                return None;
            }
            let name = Name::at(self.text, key).of_body();
            self.value(name, value)?;

            let field = Field {
                name: self.text.line[key.range()].into(),
                key: self.place(key.range())?,
                value: self.place(value.range())?,
                tag: match value.tag {
                    Tag::Array | Tag::Object => None,
                    // The slot takes any scalar.
                    Tag::Negative => Some(Tag::Scalar),
                    tag => Some(tag),
                },
            };
            if name == Name::Other {
                unreserved.push(field.clone());
            }
            members.push(field);
        }
        Some(Layout {
            body: self.place(body.root.range())?,
            members: members.into(),
            unreserved: unreserved.into(),
        })
    }

    /// Adds the value of the key `name`.
    fn value(&mut self, name: Name, value: Entry) -> Option<()> {
        let (expect, slot) = match value.tag {
            Tag::Key | Tag::String => (Expect::String, value.inside()),
            Tag::Natural => (Expect::Digits, value.range()),
            Tag::Negative | Tag::Scalar => (Expect::Scalar, value.range()),
            Tag::Naturals | Tag::Array | Tag::Object => (Expect::Nested, value.range()),
        };
        let is_first = self.parts[name as usize].replace(slot.clone()).is_none();
        let is_usual = match name {
            Name::Src | Name::Dest | Name::Type => is_first && expect == Expect::String,
            Name::MsgId | Name::InReplyTo => is_first && expect == Expect::Digits,
            Name::Id => is_first && expect != Expect::Nested,
            Name::Body | Name::Other => true,
        };

        if !matches!(name, Name::Dest | Name::Type) {
            self.slots.push((slot.start, expect));
            self.boundaries.push(slot.end);
        }
        (is_usual && self.slots.len() <= SLOTS_MAX).then_some(())
    }

    fn part(&self, name: Name) -> Option<Range<usize>> {
        self.parts[name as usize].clone()
    }

    /// The texts around the slots.
    fn texts(&self) -> impl Iterator<Item = &'a [u8]> {
        let line = self.text.line.as_bytes();
        let ends = self.slots.iter().map(|&(start, _)| start).chain([line.len()]);
        self.boundaries.iter().zip(ends).map(|(&start, end)| &line[start..end])
    }

    fn place(&self, range: Range<usize>) -> Option<Place> {
        // The slot of an empty string ends where it starts. Its start must not count from that boundary.
        let before_start = self.boundaries.iter().rposition(|&boundary| boundary < range.start)?;
        let before_end = self.boundaries.iter().rposition(|&boundary| boundary <= range.end)?;
        Some(Place {
            start: self.offset(before_start, range.start)?,
            end: self.offset(before_end, range.end)?,
        })
    }

    fn offset(&self, boundary: usize, at: usize) -> Option<Offset> {
        let bytes = u8::try_from(at - self.boundaries[boundary]).ok()?;
        Some(Offset { boundary: u8::try_from(boundary).ok()?, bytes })
    }
}
