//! Learns [templates](super::template) from valid messages.

use std::mem;
use std::ops::Range;

use smallvec::SmallVec;

use super::envelope::UncheckedEnvelope;
use super::lines::Line;
use super::name::Name;
use super::template::{
    ALTERNATIVES_MAX, CREDIT_MAX, Expect, SEGMENT_MAX, SEGMENTS_MAX, Segment, TEMPLATE_COST, TEMPLATES_MAX,
    Template, Templates,
};
use crate::json::members::{BOUNDARIES, Field, Layout, Offset, SLOTS_MAX, Span};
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
        let cost = if self.is_full { CREDIT_MAX } else { TEMPLATE_COST };
        let Some(credit) = self.credit.checked_sub(cost) else { return };
        let lookahead = line.bytes_with_lookahead().len() - text.line.len();
        if lookahead < SEGMENT_MAX {
            return;
        }

        self.credit = credit;
        if self.is_full {
            self.remove_all();
        }
        self.add_template(text, message);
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

        let segments_before = self.segment_count;
        let end = Expect::End(u8::try_from(self.known.len()).ok()?);
        let expects = draft.slots.iter().map(|slot| slot.expect).chain([end]);
        let mut last = 0;
        for (text, expect) in draft.texts().zip(expects) {
            let mut segments = text.chunks(SEGMENT_MAX).peekable();
            while let Some(text) = segments.next() {
                let expect = if segments.peek().is_some() { Expect::More } else { expect };
                last = self.add_segment(last, text, expect)?;
            }
        }

        // Without a new segment, the template is known already.
        if self.segment_count > segments_before {
            self.known.push(template);
        }
        Some(())
    }

    /// Adds a segment after `parent`, unless it is there already. Returns its index, or `None` if there is no room.
    fn add_segment(&mut self, parent: u16, text: &[u8], expect: Expect) -> Option<u16> {
        // The last alternative that must come before the new segment.
        let mut earlier = 0;
        let mut alternatives = 0;
        let mut index = self.segments[usize::from(parent)].next;
        while index != 0 {
            let segment = &self.segments[usize::from(index)];
            if segment.text() == text && segment.expect.is_like(expect) {
                return Some(index);
            }
            // Frequent templates are usually learned first, so older segments stay in front.
            if segment.expect.rank() <= expect.rank() {
                earlier = index;
            }
            index = segment.alternative;
            alternatives += 1;
        }

        if alternatives == ALTERNATIVES_MAX || self.segment_count == SEGMENTS_MAX {
            self.is_full = true;
            return None;
        }
        self.insert_segment(parent, earlier, text, expect)
    }

    /// Inserts a segment after `parent`: behind the alternative `earlier`, or as the first alternative if that is 0.
    #[inline(always)]
    fn insert_segment(&mut self, parent: u16, earlier: u16, text: &[u8], expect: Expect) -> Option<u16> {
        let index = u16::try_from(self.segment_count).ok()?;
        self.segment_count += 1;

        let link = match earlier {
            0 => &mut self.segments[usize::from(parent)].next,
            _ => &mut self.segments[usize::from(earlier)].alternative,
        };
        let alternative = mem::replace(link, index);

        let unused = !(u32::MAX >> (SEGMENT_MAX - text.len()));
        let length = u8::try_from(text.len()).ok()?;
        let parent = &self.segments[usize::from(parent)];
        let boundary = parent.boundary + u8::from(parent.expect != Expect::More);

        let segment = &mut self.segments[usize::from(index)];
        *segment = Segment { unused, length, boundary, expect, alternative, ..Segment::NONE };
        segment.text[..text.len()].copy_from_slice(text);
        Some(index)
    }

    fn remove_all(&mut self) {
        self.segments[0] = Segment::NONE;
        self.segment_count = 1;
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
    slots: SmallVec<[Slot; BOUNDARIES]>,
    /// The values without their quotes, indexed by [`Name`].
    parts: [Option<Range<usize>>; Name::COUNT],
}

/// A value that can differ between the lines of a template.
struct Slot {
    start: usize,
    expect: Expect,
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
            match Name::at(self.text, key).in_envelope() {
                Name::Body if layout.is_none() && value.root.tag == Tag::Object => {
                    layout = Some(self.body(value)?);
                }
                Name::Body | Name::Other => return None,
                name => self.value(name, value.root)?,
            }
        }

        let msg_id = match self.part(Name::MsgId) {
            Some(digits) => Some(self.span(digits)?),
            None => None,
        };
        let in_reply_to = match self.part(Name::InReplyTo) {
            Some(digits) => Some(self.span(digits)?),
            None => None,
        };
        Some(Template {
            src: self.span(self.part(Name::Src)?)?,
            msg_id,
            in_reply_to,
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
            let name = Name::at(self.text, key).in_body();
            self.value(name, value)?;

            let field = Field {
                name: self.text.line[key.range()].into(),
                key: self.span(key.range())?,
                value: self.span(value.range())?,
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
            body: self.span(body.root.range())?,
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
            self.slots.push(Slot { start: slot.start, expect });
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
        let ends = self.slots.iter().map(|slot| slot.start).chain([line.len()]);
        self.boundaries.iter().zip(ends).map(|(&start, end)| &line[start..end])
    }

    /// Converts a range of this line to a span, which is valid for all lines of the template.
    fn span(&self, range: Range<usize>) -> Option<Span> {
        // The slot of an empty string ends where it starts. Its start must not count from that boundary.
        let before_start = self.boundaries.iter().rposition(|&boundary| boundary < range.start)?;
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

#[cfg(test)]
mod tests {
    use super::*;

    const READ: &str = r#"{"src":"c1","dest":"n1","body":{"type":"read"}}"#;

    fn learn_with_lookahead(templates: &mut Templates, line: &str, lookahead: usize) {
        let text = format!("{line}{:lookahead$}", "");
        templates.learn(&mut Parser::new(), Line::first_of(text.as_bytes(), line.len()));
    }

    fn learn(templates: &mut Templates, line: &str) {
        learn_with_lookahead(templates, line, SEGMENT_MAX);
    }

    fn is_learned(line: &str) -> bool {
        let mut templates = Templates::new();
        learn(&mut templates, line);
        !templates.known.is_empty()
    }

    /// A message with these members after its `type`.
    fn with_members(members: &str) -> String {
        format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"t",{members}}}}}"#)
    }

    #[test]
    fn learning_needs_a_whole_segment_after_the_line() {
        let mut templates = Templates::new();
        learn_with_lookahead(&mut templates, READ, SEGMENT_MAX - 1);
        assert!(templates.known.is_empty());
        assert_eq!(templates.credit, CREDIT_MAX);

        learn_with_lookahead(&mut templates, READ, SEGMENT_MAX);
        assert_eq!(templates.known.len(), 1);
    }

    #[test]
    fn a_template_costs_credit() {
        let mut templates = Templates::new();
        templates.credit = TEMPLATE_COST - 1;
        learn(&mut templates, READ);
        assert!(templates.known.is_empty());

        templates.credit = TEMPLATE_COST;
        learn(&mut templates, READ);
        assert_eq!(templates.known.len(), 1);
        assert_eq!(templates.credit, 0);
    }

    #[test]
    fn the_first_credit_pays_for_128_templates() {
        let mut templates = Templates::new();
        for number in 0..200 {
            learn(&mut templates, &with_members(&format!(r#""a{}":1,"b{}":1"#, number / 16, number % 16)));
        }
        assert_eq!(templates.known.len(), 128);
    }

    #[test]
    fn removing_all_templates_needs_the_maximum_credit_and_keeps_a_quarter() {
        let mut templates = Templates::new();
        learn(&mut templates, READ);
        templates.is_full = true;

        templates.credit = CREDIT_MAX - 1;
        learn(&mut templates, &with_members(r#""a":1"#));
        assert!(templates.is_full);

        templates.credit = CREDIT_MAX;
        learn(&mut templates, &with_members(r#""a":1"#));
        assert!(!templates.is_full);
        assert_eq!(templates.known.len(), 1);
        assert_eq!(&*templates.known[0].kind, "t");
        assert_eq!(templates.credit, CREDIT_MAX / 4);
    }

    #[test]
    fn lines_that_differ_only_in_values_have_one_template() {
        let mut templates = Templates::new();
        learn(&mut templates, &with_members(r#""a":1,"b":"x""#));
        learn(&mut templates, &with_members(r#""a":23,"b":"""#));
        assert_eq!(templates.known.len(), 1);
    }

    #[test]
    fn templates_share_their_equal_beginning() {
        let mut templates = Templates::new();
        learn(&mut templates, &with_members(r#""a":1,"b":2"#));
        let before = templates.segment_count;

        learn(&mut templates, &with_members(r#""a":1,"c":2"#));
        assert_eq!(templates.segment_count, before + [r#","c":"#, "}}"].len());
    }

    #[test]
    fn alternatives_are_ordered_by_rank_and_then_by_age() {
        let mut templates = Templates::new();
        templates.add_segment(0, b"more", Expect::More);
        templates.add_segment(0, b"scalar", Expect::Scalar);
        templates.add_segment(0, b"older", Expect::String);
        templates.add_segment(0, b"newer", Expect::Digits);

        let mut index = templates.segments[0].next;
        for text in ["older", "newer", "scalar", "more"] {
            let segment = &templates.segments[usize::from(index)];
            assert_eq!(segment.text(), text.as_bytes());
            index = segment.alternative;
        }
        assert_eq!(index, 0);
    }

    #[test]
    fn the_number_of_segments_is_limited() {
        let mut templates = Templates::new();
        let mut last = 0;
        for _ in 1..SEGMENTS_MAX {
            last = templates.add_segment(last, b"x", Expect::More).unwrap();
        }
        assert!(!templates.is_full);

        assert_eq!(templates.add_segment(last, b"x", Expect::More), None);
        assert!(templates.is_full);
    }

    #[test]
    fn the_number_of_slots_is_limited() {
        let with_fields = |count| with_members(&vec![r#""a":1"#; count].join(","));
        // `src` takes one slot.
        assert!(is_learned(&with_fields(SLOTS_MAX - 1)));
        assert!(!is_learned(&with_fields(SLOTS_MAX)));
        assert!(!is_learned(&with_fields(SLOTS_MAX - 1).replacen('{', r#"{"id":1,"#, 1)));
    }

    #[test]
    fn a_value_begins_at_most_255_bytes_after_the_previous_slot() {
        let with_key = |length| with_members(&format!(r#""a":1,"{}":2"#, "k".repeat(length)));
        let longest = 255 - r#","":"#.len();
        assert!(is_learned(&with_key(longest)));
        assert!(!is_learned(&with_key(longest + 1)));
    }

    #[test]
    fn a_message_without_a_required_part_is_not_learned() {
        assert!(is_learned(READ));
        for line in [
            r#"{"dest":"n1","body":{"type":"t"}}"#,
            r#"{"src":"c1","body":{"type":"t"}}"#,
            r#"{"src":"c1","dest":"n1"}"#,
            r#"{"src":"c1","dest":"n1","body":{}}"#,
        ] {
            assert!(!is_learned(line), "{line}");
        }
    }

    #[test]
    fn a_part_with_an_unusual_value_is_not_learned() {
        for line in [
            r#"{"src":1,"dest":"n1","body":{"type":"t"}}"#,
            r#"{"src":"c1","dest":"n1","body":["type","t"]}"#,
            r#"{"src":"c1","dest":"n1","body":{"type":"t","msg_id":-1}}"#,
            r#"{"src":"c1","dest":"n1","body":{"type":"t","in_reply_to":null}}"#,
            r#"{"id":[1],"src":"c1","dest":"n1","body":{"type":"t"}}"#,
        ] {
            assert!(!is_learned(line), "{line}");
        }
    }

    #[test]
    fn a_repeated_or_unknown_part_is_not_learned() {
        for line in [
            r#"{"src":"c1","src":"c2","dest":"n1","body":{"type":"t"}}"#,
            r#"{"id":1,"id":2,"src":"c1","dest":"n1","body":{"type":"t"}}"#,
            r#"{"src":"c1","dest":"n1","body":{"type":"t"},"body":{}}"#,
            r#"{"src":"c1","dest":"n1","body":{"type":"t","msg_id":1,"msg_id":2}}"#,
            r#"{"src":"c1","dest":"n1","body":{"type":"t"},"other":1}"#,
        ] {
            assert!(!is_learned(line), "{line}");
        }
    }

    #[test]
    fn escapes_and_newlines_are_learned_only_inside_slots() {
        assert!(is_learned(&with_members(r#""a":"\u0061""#)));
        assert!(!is_learned(&with_members(r#""\u0061":"a""#)));
        assert!(is_learned(&with_members("\"a\":[\n1]")));
        assert!(!is_learned(&with_members("\"a\":\n[1]")));
    }
}
