//! The places of keys and values in a line.

use std::ops::Range;

use super::text::{Span, Text};
use super::unescape::is_named;

/// Maximum number of slots of a template, and of members in its body.
pub(crate) const SLOTS_MAX: usize = 15;

/// Number of boundaries: the start of the line, and the end of each slot.
pub(crate) const BOUNDARIES: usize = SLOTS_MAX + 1;

/// The offsets of the boundaries in a line.
pub(crate) type Boundaries = [u32; BOUNDARIES];

/// The places of the body and of its members.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Members<'a> {
    /// The place of the body, and of the key and value of each member.
    Found(Span, &'a [(Span, Span)]),
    /// The places that a template computes from the boundaries in the line.
    Templated(&'a Layout, &'a Boundaries),
}

/// The places of a body and its members in all lines of a template.
#[derive(Debug)]
pub(crate) struct Layout {
    pub(crate) body: Place,
    pub(crate) members: Box<[Field]>,
    /// The members without `type`, `msg_id` and `in_reply_to`.
    pub(crate) unreserved: Box<[Field]>,
}

/// A member of the body.
#[derive(Clone, Debug)]
pub(crate) struct Field {
    /// The key, with its quotes.
    pub(crate) name: Box<str>,
    pub(crate) key: Place,
    pub(crate) value: Place,
}

/// The place of a key or value in all lines of a template.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place {
    pub(crate) start: Offset,
    pub(crate) end: Offset,
    /// Whether the text is [plain](Span::plain), provided that the line has no escapes.
    pub(crate) is_plain: bool,
}

/// A place in a line: a number of bytes after a boundary.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Offset {
    pub(crate) boundary: u8,
    pub(crate) bytes: u8,
}

impl<'a> Members<'a> {
    pub(crate) fn body(self, text: Text<'_>) -> Span {
        match self {
            Self::Found(body, _) => body,
            Self::Templated(layout, boundaries) => layout.body.span(boundaries, text.escapes),
        }
    }

    /// The value of the last member with this name.
    #[inline(always)]
    pub(crate) fn find(self, text: Text<'_>, name: &str) -> Option<Span> {
        match self {
            Self::Templated(layout, boundaries) => layout.find(boundaries, text, name),
            Self::Found(_, members) => find(text, members, name),
        }
    }

    /// Iterates over the keys, with their quotes, and the values.
    pub(crate) fn iter(self, text: Text<'a>) -> impl Iterator<Item = (Span, Span)> + 'a {
        (0..).map_while(move |place| self.get(text, place))
    }

    /// The key, with its quotes, and the value of the member at `place`.
    pub(crate) fn get(self, text: Text<'_>, place: usize) -> Option<(Span, Span)> {
        match self {
            Self::Found(_, members) => members.get(place).copied(),
            Self::Templated(layout, boundaries) => {
                let Field { key, value, .. } = layout.members.get(place)?;
                Some((key.span(boundaries, text.escapes), value.span(boundaries, text.escapes)))
            }
        }
    }
}

/// Whether the node itself sets the member with this name.
#[inline(always)]
pub(crate) fn is_reserved(name: &str) -> bool {
    matches!(name, "type" | "msg_id" | "in_reply_to")
}

#[inline(never)]
fn find(text: Text<'_>, members: &[(Span, Span)], name: &str) -> Option<Span> {
    members.iter().rev().find(|&&(key, _)| is_named(text, key, name)).map(|&(_, value)| value)
}

impl Layout {
    #[inline(always)]
    fn find(&self, boundaries: &Boundaries, text: Text<'_>, name: &str) -> Option<Span> {
        let is_named = |field: &&Field| {
            let quoted = field.name.as_bytes();
            quoted.len() == name.len() + 2 && quoted[1..=name.len()] == *name.as_bytes()
        };
        let members = if is_reserved(name) { &self.members } else { &self.unreserved };
        let field = members.iter().rev().find(is_named)?;
        Some(field.value.span(boundaries, text.escapes))
    }
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "see `Place`")]
impl Offset {
    #[inline(always)]
    fn resolve(&self, boundaries: &Boundaries) -> usize {
        boundaries[usize::from(self.boundary) % BOUNDARIES] as usize + usize::from(self.bytes)
    }
}

#[allow(
    clippy::trivially_copy_pass_by_ref,
    reason = "the bytes of a copy have to be shifted out of a register"
)]
impl Place {
    #[inline(always)]
    pub(crate) fn range(&self, boundaries: &Boundaries) -> Range<usize> {
        self.start.resolve(boundaries)..self.end.resolve(boundaries)
    }

    #[inline(always)]
    pub(crate) fn span(&self, boundaries: &Boundaries, escapes: bool) -> Span {
        let Range { start, end } = self.range(boundaries);
        if self.is_plain && !escapes { Span::plain(start, end) } else { Span::new(start, end) }
    }
}
