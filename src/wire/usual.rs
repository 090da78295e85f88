//! The usual steps of the [walk](super::walk), for fields that have their usual order and spelling.
//!
//! A step accepts only valid JSON, and stops at the first field that it does not recognise. It does not check escapes.

use std::borrow::Cow;

use super::body::Body;
use super::envelope::UncheckedEnvelope;
use crate::json::index::WINDOW;
use crate::json::lanes::{WIDTH, equal};
use crate::json::members::Reserved;
use crate::json::scalar::short_scalar;
use crate::json::scan::block;
use crate::json::tape::{Entry, Tag, narrow};
use crate::json::token::{Head, is_natural};
use crate::json::value::Integer;

/// [`WINDOW`] as an offset.
const SIZE: u32 = narrow(WINDOW);

/// A part of an indexed text that starts at a multiple of [`WINDOW`]. The steps read only the tokens that start in it.
///
/// An offset in the text is taken modulo that size, so it needs no check of its bounds.
#[derive(Clone, Copy)]
pub(super) struct Window<'t> {
    bytes: &'t [u8; WINDOW + WIDTH],
    /// The offset of its end in the text.
    end: u32,
}

/// Number of tokens and tape entries that the steps have read. The tokens include the comma or bracket after the last field.
#[derive(Clone, Copy, Default)]
pub(super) struct Steps {
    pub(super) tokens: u32,
    pub(super) entries: u32,
}

/// What follows the key of a usual field.
enum Field {
    /// A string or a short scalar, and then a comma.
    BeforeComma,
    /// A string or a short scalar, and then any other token.
    Last,
    /// An array or object.
    Nested,
}

impl<'t> Window<'t> {
    /// Returns the window with the offset `at`. `padded` is the text of an index, with its padding.
    #[inline]
    pub(super) fn around(padded: &'t [u8], at: u32) -> Self {
        let start = at - at % SIZE;
        Self { bytes: block(padded, start as usize).expect("the text has padding"), end: start + SIZE }
    }

    /// The bytes from an offset in the window on.
    #[inline(always)]
    pub(super) fn head(self, at: u32) -> &'t Head {
        block(self.bytes, (at % SIZE) as usize).expect("the window has padding")
    }

    /// Whether the text between two offsets can have a backslash. A long text is not searched.
    #[inline(always)]
    fn may_have_escape(self, start: u32, end: u32) -> bool {
        (equal(self.head(start), &[b'\\'; WIDTH]) | 1 << WIDTH).trailing_zeros() < end.wrapping_sub(start)
    }

    /// Reads `id`, `src` and `dest`, if they have Maelstrom's order. Returns the index of the token that opens the body.
    #[inline(always)]
    pub(super) fn up_to_body(self, starts: &[u32], unchecked: &mut UncheckedEnvelope<'_>) -> Option<u32> {
        let all: &[u32; 16] = starts.first_chunk().filter(|all| all[15] < self.end)?;
        let skipped = if begins_with(self.head(all[0]), br#"{"id":"#) {
            let (id, after_id) = (all[3], all[4]);
            self.expect(after_id, br#","src":""#, br#", "src": ""#)?;
            if !is_natural(self.head(id), after_id.wrapping_sub(id) as usize) {
                return None;
            }
            unchecked.set_id(Entry::new(Tag::Natural, id as usize..after_id as usize));
            4
        } else {
            self.expect(all[0], br#"{"src":""#, br#"{"src": ""#)?;
            0
        };

        let &[_, _, _, src, after_src, _, _, dest, after_dest, _, _, _] = all[skipped..].first_chunk()?;
        let (src_end, dest_end) = (after_src.wrapping_sub(1), after_dest.wrapping_sub(1));
        self.expect(src_end, br#"","dest":""#, br#"", "dest": ""#)?;
        self.expect(dest_end, br#"","body":{"#, br#"", "body": {"#)?;

        let envelope = &mut unchecked.envelope;
        let text = envelope.body.text;
        if text.escapes && (self.may_have_escape(src, src_end) || self.may_have_escape(dest, dest_end)) {
            return None;
        }
        set_borrowed(&mut envelope.src, text.before_end(src as usize + 1..src_end as usize)?)?;
        set_borrowed(&mut envelope.dest, text.before_end(dest as usize + 1..dest_end as usize)?)?;
        unchecked.invalid_parts = 0;
        Some(narrow(skipped) + 11)
    }

    /// Checks that the text at an offset has Maelstrom's spelling or Python's.
    #[inline(always)]
    fn expect<const COMPACT: usize, const SPACED: usize>(
        self,
        at: u32,
        compact: &[u8; COMPACT],
        spaced: &[u8; SPACED],
    ) -> Option<()> {
        let head = self.head(at);
        (begins_with(head, compact) || begins_with(head, spaced)).then_some(())
    }

    /// Writes the next fields of a body into `room`, as long as their values are scalars or [flat](Self::flat_value).
    #[inline]
    pub(super) fn fields(self, starts: &[u32], room: &mut [Entry], body: &mut Body<'_>) -> Steps {
        let (count, is_before_nested) = self.scalar_fields(starts, room, body);
        let steps = Steps { tokens: 4 * count, entries: 2 * count };
        if is_before_nested { self.nested_fields(starts, room, body, steps) } else { steps }
    }

    /// Continues after these steps, at a field whose key is written and whose value is an array or object.
    #[inline(never)]
    fn nested_fields(
        self,
        starts: &[u32],
        room: &mut [Entry],
        body: &mut Body<'_>,
        mut steps: Steps,
    ) -> Steps {
        loop {
            let (value, free) =
                (&starts[steps.tokens as usize + 2..], &mut room[steps.entries as usize + 1..]);
            let Some((tokens, entries)) = self.flat_value(value, free) else { return steps };
            let Some(&[next, ref rest @ ..]) = value.get(tokens..) else { return steps };
            if next >= self.end {
                return steps;
            }
            let (count, is_before_nested) = match self.head(next)[0] {
                b',' => self.scalar_fields(rest, &mut free[entries..], body),
                _ => (0, false),
            };

            // The key, the colon and the token after the value count too.
            steps.tokens += narrow(tokens) + 3 + 4 * count;
            steps.entries += narrow(entries) + 1 + 2 * count;
            if !is_before_nested {
                return steps;
            }
        }
    }

    /// Writes fields with strings and short scalars. Returns their number, and whether an array or object ends them.
    #[inline(never)]
    fn scalar_fields(self, starts: &[u32], room: &mut [Entry], body: &mut Body<'_>) -> (u32, bool) {
        let mut count = 0;
        for (tokens, pair) in starts.as_chunks().0.iter().zip(room.as_chunks_mut().0) {
            match self.field(tokens, pair, body) {
                Some(Field::BeforeComma) => count += 1,
                Some(Field::Last) => return (count + 1, false),
                Some(Field::Nested) => return (count, true),
                None => break,
            }
        }
        (count, false)
    }

    /// Reads a field of a body, if no white space follows its key or value. Of an array or object, it reads only the key.
    #[inline(always)]
    fn field(self, tokens: &[u32; 4], pair: &mut [Entry; 2], body: &mut Body<'_>) -> Option<Field> {
        let [key, colon, value, next] = *tokens;
        if next >= self.end {
            return None;
        }
        let (key_head, value_head) = (self.head(key), self.head(value));
        let tail = self.head(next.wrapping_sub(1));
        let (range, length) = (value as usize..next as usize, next.wrapping_sub(value) as usize);
        let is_string = || value_head[0] == b'"' && tail[0] == b'"';

        let key = Entry::new(Tag::Key, key as usize..colon as usize);
        *pair = [key, Entry::new(Tag::Natural, range.clone())];
        if begins_with(key_head, br#""type":"#) {
            if !is_string() || (body.text.escapes && self.may_have_escape(value, next)) {
                return None;
            }
            set_borrowed(&mut body.kind, body.text.before_end(range.start + 1..range.end.wrapping_sub(1))?)?;
            (pair[0], pair[1].tag) = (key.marked(Reserved::Type), Tag::String);
        } else if begins_with(key_head, br#""msg_id":"#) {
            is_natural(value_head, length).then_some(())?;
            body.msg_id = Some(Integer::new(body.text.before_end(range)?));
            pair[0] = key.marked(Reserved::MsgId);
        } else if begins_with(key_head, br#""in_reply_to":"#) {
            is_natural(value_head, length).then_some(())?;
            body.in_reply_to = Some(Integer::new(body.text.before_end(range)?));
            pair[0] = key.marked(Reserved::InReplyTo);
        } else if key_head[0] != b'"'
            || !self.head(colon.wrapping_sub(1)).starts_with(b"\":")
            || (body.text.escapes && self.may_have_escape(tokens[0], colon))
        {
            return None;
        } else if is_string() {
            pair[1].tag = Tag::String;
            if begins_with(key_head, br#""$once":"#) {
                body.call_name = value;
            }
        } else if matches!(value_head[0], b'[' | b'{') {
            return Some(Field::Nested);
        } else if !is_natural(value_head, length) {
            pair[1].tag = short_scalar(value_head, |end| end == length)?.0;
        }
        Some(if tail[1] == b',' { Field::BeforeComma } else { Field::Last })
    }

    /// Writes a short array or object of strings and short scalars. Returns the number of its tokens and entries.
    #[inline(always)]
    fn flat_value(self, starts: &[u32], room: &mut [Entry]) -> Option<(usize, usize)> {
        let ((&open, inside), (container, room)) = (starts.split_first()?, room.split_first_mut()?);
        let (first, second) = (self.head(open), self.head(open.wrapping_add(narrow(WIDTH))));
        let is_object = first[0] == b'{';
        let (tag, closing) = if is_object { (Tag::Object, b'}') } else { (Tag::Array, b']') };
        if first[1] == closing {
            *container = Entry::new(tag, open as usize..open as usize + 2);
            return Some((2, 1));
        }
        // The walk has a faster way for a long array.
        if matches!(first[1], b'[' | b'{')
            || equal(first, &[closing; WIDTH]) | equal(second, &[closing; WIDTH]) == 0
        {
            return None;
        }

        let (mut count, mut is_key) = (0, is_object);
        for (&[start, end], entry) in inside.as_chunks().0.iter().zip(room) {
            *entry = self.element(start, end, is_key)?;
            count += 1;

            let after = self.head(end)[0];
            if after != if is_key { b':' } else { b',' } {
                *container = Entry::object(open as usize..end as usize + 1, count);
                container.tag = tag;
                return (!is_key && after == closing).then_some((2 * count + 1, count + 1));
            }
            is_key ^= is_object;
        }
        None
    }

    /// Reads a key, a string or a short scalar, which the token at `end` follows without white space.
    #[inline(always)]
    fn element(self, start: u32, end: u32, is_key: bool) -> Option<Entry> {
        let (head, length) = (self.head(start), end.wrapping_sub(start) as usize);
        let is_string = head[0] == b'"' && self.head(end.wrapping_sub(1))[0] == b'"';
        let tag = match (is_string, is_key) {
            _ if end >= self.end => return None,
            (true, true) => Tag::Key,
            (true, false) => Tag::String,
            (false, true) => return None,
            (false, false) if is_natural(head, length) => Tag::Natural,
            (false, false) => short_scalar(head, |end| end == length)?.0,
        };
        Some(Entry::new(tag, start as usize..end as usize))
    }
}

/// Whether a head begins with a text of at least four bytes. Words of that size are compared without a register.
#[inline(always)]
fn begins_with<const LENGTH: usize>(head: &Head, text: &[u8; LENGTH]) -> bool {
    let is_equal = |at: usize| head[at.min(LENGTH - 4)..][..4] == text[at.min(LENGTH - 4)..][..4];
    is_equal(0) && is_equal(4) && (LENGTH <= 8 || is_equal(8)) && (LENGTH <= 12 || is_equal(12))
}

/// Replaces a string, unless it is owned. So the steps need no code to free one.
#[inline]
fn set_borrowed<'a>(string: &mut Cow<'a, str>, text: &'a str) -> Option<()> {
    let Cow::Borrowed(borrowed) = string else { return None };
    *borrowed = text;
    Some(())
}
