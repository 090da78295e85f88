//! Learns [templates](super::template) from valid messages.

use std::mem;
use std::ops::Range;

use smallvec::SmallVec;

use super::envelope::Name;
use super::lines::Line;
use super::template::{
    ALTERNATIVES_MAX, COST, CREDIT_MAX, Expect, SEGMENT_MAX, SEGMENTS_MAX, Segment, TEMPLATES_MAX, Template,
    Templates, digits,
};
use crate::json::cursor::Cursor;
use crate::json::members::{BOUNDARIES, Field, Layout, Offset, Place, SLOTS_MAX};
use crate::json::naturals::naturals_len;
use crate::json::parser::{Parser, cursor_of};

impl Templates {
    /// Learns the template of a line, if it is a message and [`SEGMENT_MAX`] bytes or more follow it.
    pub fn learn(&mut self, parser: &mut Parser, line: Line<'_>) {
        let Parser { index, copy, .. } = parser;
        if let Ok(cursor) = cursor_of(index, copy, line.bytes(), None) {
            self.learn_walked(line, cursor);
        }
    }

    /// Learns the template of a message. `cursor` is at the start of the message.
    #[inline(never)]
    pub(super) fn learn_walked(&mut self, line: Line<'_>, cursor: Cursor<'_, '_>) {
        let bytes = line.bytes_and_more();
        // If there is no room, remove all templates first. This costs more, so it needs many lines without a template.
        let cost = if self.is_full { CREDIT_MAX } else { COST };
        if let Some(credit) = self.credit.checked_sub(cost)
            && bytes.len() - cursor.text().line.len() >= SEGMENT_MAX
        {
            self.credit = credit;
            if self.is_full {
                self.forget();
            }
            self.learn_text(bytes, cursor);
        }
    }

    /// Returns `None` if the message is too unusual for a template.
    fn learn_text(&mut self, bytes: &[u8], mut cursor: Cursor<'_, '_>) -> Option<()> {
        let text = cursor.text();
        let mut draft = TemplateDraft {
            templates: self,
            bytes,
            length: text.line.len(),
            boundaries: SmallVec::from_slice(&[0]),
            slots: SmallVec::new(),
            src: None,
            msg_id: None,
            in_reply_to: None,
            dest: None,
            kind: None,
        };
        // A repeated key of the schema, or an unknown key next to `body`, is too unusual.
        let mut seen = [false; Name::COUNT];
        let mut is_first_of = |name: Name| !mem::replace(&mut seen[name as usize], true);
        let (mut body, mut members, mut unreserved) = (None, Vec::new(), Vec::new());
        cursor.open_object().ok()?;
        let mut is_first = true;
        while let Some(key) = cursor.member(is_first).ok()? {
            is_first = false;
            let name = Name::at(text, key).of_envelope();
            if name == Name::Other || !is_first_of(name) {
                return None;
            }
            if name == Name::Body {
                let start = cursor.open_object().ok()?;
                while let Some(key) = cursor.member(members.is_empty()).ok()? {
                    if members.len() == SLOTS_MAX {
                        return None;
                    }
                    let name = Name::at(text, key).of_body();
                    if name != Name::Other && !is_first_of(name) {
                        return None;
                    }
                    let value = draft.value(&mut cursor, name, 2)?;
                    let field = Field {
                        name: text.line[key.range()].into(),
                        key: draft.place(key.range(), true)?,
                        value,
                    };
                    if name == Name::Other {
                        unreserved.push(field.clone());
                    }
                    members.push(field);
                }
                body = Some(draft.place(start..cursor.stepped(), false)?);
            } else {
                draft.value(&mut cursor, name, 1)?;
            }
        }
        cursor.end().ok()?;
        let layout = Layout { body: body?, members: members.into(), unreserved: unreserved.into() };
        draft.end(layout, !seen[Name::Id as usize])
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

/// A template that is being learned.
struct TemplateDraft<'a> {
    templates: &'a mut Templates,
    /// The line, and the bytes after it.
    bytes: &'a [u8],
    length: usize,
    /// The start of the line, and the end of each slot.
    boundaries: SmallVec<[usize; BOUNDARIES]>,
    /// The start of each slot, and the kind of its value.
    slots: SmallVec<[(usize, Expect); BOUNDARIES]>,
    src: Option<Place>,
    msg_id: Option<Place>,
    in_reply_to: Option<Place>,
    dest: Option<Range<usize>>,
    kind: Option<Range<usize>>,
}

impl TemplateDraft<'_> {
    /// Adds the next value, which belongs to the key `name`.
    fn value(&mut self, cursor: &mut Cursor<'_, '_>, name: Name, depth: usize) -> Option<Place> {
        let byte = cursor.peek();
        if byte == b'{' && matches!(name, Name::Other | Name::Id) {
            return self.object(cursor, depth);
        }
        let span = cursor.value(depth).ok()?.range();
        let expect = match byte {
            b'"' => Expect::String,
            b'0'..=b'9' if digits(self.bytes, span.start) == Some(span.end) => Expect::Digits,
            b'[' if naturals_len(&self.bytes[span.clone()]).is_some() => Expect::Naturals,
            // The number of values in an array or object can differ between messages.
            b'{' | b'[' => return None,
            _ => Expect::Scalar,
        };
        let quote = u8::from(expect == Expect::String);
        let slot = span.start + usize::from(quote)..span.end - usize::from(quote);
        // The place of a value begins after an earlier slot, and can end after this slot.
        let start = self.offset(span.start)?;
        match name {
            Name::Dest => self.dest = Some(slot.clone()),
            Name::Type => self.kind = Some(slot.clone()),
            _ if self.slots.len() == SLOTS_MAX => return None,
            _ => {
                self.slots.push((slot.start, expect));
                self.boundaries.push(slot.end);
            }
        }
        let place = Place { start, end: self.offset(span.end)?, is_plain: expect != Expect::Scalar };
        let start = Offset { bytes: start.bytes.checked_add(quote)?, ..start };
        let inside = Some(Place { start, end: self.offset(slot.end)?, is_plain: false });
        match (name, expect) {
            (Name::Src, Expect::String) => self.src = inside,
            (Name::MsgId, Expect::Digits) => self.msg_id = inside,
            (Name::InReplyTo, Expect::Digits) => self.in_reply_to = inside,
            (Name::Dest | Name::Type, Expect::String) | (Name::Body | Name::Id | Name::Other, _) => {}
            _ => return None,
        }
        Some(place)
    }

    /// Adds the next object, whose keys are part of the template.
    fn object(&mut self, cursor: &mut Cursor<'_, '_>, depth: usize) -> Option<Place> {
        /// Objects that are nested deeper are unusual.
        const DEPTH_MAX: usize = 8;
        if depth == DEPTH_MAX {
            return None;
        }
        let start = cursor.open_object().ok()?;
        let (mut is_first, mut reserved) = (true, 0);
        while let Some(key) = cursor.member(is_first).ok()? {
            reserved += usize::from(Name::at(cursor.text(), key).of_body() != Name::Other);
            is_first = false;
            self.value(cursor, Name::Other, depth + 1)?;
        }
        let text = &self.bytes[start..cursor.stepped()];
        let is_plain_body =
            reserved == 1 && text.starts_with(b"{\"type\":\"") && !text.iter().any(u8::is_ascii_whitespace);
        self.place(start..cursor.stepped(), is_plain_body)
    }

    /// Adds the template of the whole line.
    fn end(self, layout: Layout, is_bare: bool) -> Option<()> {
        let Self { src, msg_id, in_reply_to, dest, kind, .. } = self;
        let text = |range: Range<usize>| Some(str::from_utf8(&self.bytes[range]).ok()?.into());
        let (dest, kind) = (text(dest?)?, text(kind?)?);
        let template = Template { src: src?, msg_id, in_reply_to, dest, kind, layout, is_bare };
        let ends = self.slots.iter().map(|&(start, _)| start).chain([self.length]);
        let texts = self.boundaries.iter().zip(ends).map(|(&start, end)| &self.bytes[start..end]);
        // An escaped name differs from the name itself, and a newline would end the line.
        if texts.clone().flatten().any(|byte| matches!(byte, b'\\' | b'\n')) {
            return None;
        }
        let (place, before) = (self.templates.known.len(), self.templates.segments_known);
        if place == TEMPLATES_MAX {
            self.templates.is_full = true;
            return None;
        }
        let end = Expect::End(u8::try_from(place).ok()?);
        let mut last = 0;
        for (text, expect) in texts.zip(self.slots.iter().map(|&(_, expect)| expect).chain([end])) {
            let mut segments = text.chunks(SEGMENT_MAX).peekable();
            while let Some(text) = segments.next() {
                let expect = if segments.peek().is_some() { Expect::More } else { expect };
                last = self.templates.add(last, text, expect)?;
            }
        }
        if self.templates.segments_known > before {
            self.templates.known.push(template);
        }
        Some(())
    }

    /// The place of a text without slots, or of an object.
    fn place(&self, range: Range<usize>, is_plain: bool) -> Option<Place> {
        Some(Place { start: self.offset(range.start)?, end: self.offset(range.end)?, is_plain })
    }

    fn offset(&self, at: usize) -> Option<Offset> {
        let boundary = self.boundaries.iter().rposition(|&boundary| boundary <= at)?;
        let bytes = u8::try_from(at - self.boundaries[boundary]).ok()?;
        Some(Offset { boundary: u8::try_from(boundary).ok()?, bytes })
    }
}
