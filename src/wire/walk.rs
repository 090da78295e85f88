//! One walk over the tokens of a line: it checks the grammar, and writes the parts of the message into its envelope.
//!
//! The walk reads the envelope and the body itself, and passes deeper values to [`check`]. It accepts exactly the lines
//! that are a JSON object. It does not say why it refuses a line: [`Parser`](crate::json::parser::Parser) does that.
//!
//! Most lines need only the [usual steps](super::usual). A [`Walk`] reads each other field, and returns to those steps.

use std::borrow::Cow;

use super::envelope::{BODY, CALL_NAME, DEST, RESERVED, SRC, UncheckedEnvelope};
use super::usual::{Steps, Window};
use crate::json::grammar::check;
use crate::json::index::Tokens;
use crate::json::members::Reserved;
use crate::json::naturals::naturals_len;
use crate::json::scan::block;
use crate::json::tape::{Entry, Tag, Tape, Tree, narrow};
use crate::json::text::MAX_DEPTH;
use crate::json::token::{Head, is_white_space, scalar, string};
use crate::json::unescape::{name_at, string_at};
use crate::json::value::Value;

/// The starts of the tokens that are not read yet.
type Starts<'t> = &'t [u32];

/// Reads the line of an [unread](UncheckedEnvelope::unread) envelope. The tokens begin with that line, which ends at `end`.
///
/// The caller has checked the line's escapes. The entries inside the body are written to the start of the tape. Returns
/// the tokens after the line, or `None` if the line is no JSON object.
#[inline(always)]
pub(super) fn walk<'t>(
    unchecked: &mut UncheckedEnvelope<'_>,
    Tokens { bytes, starts, .. }: Tokens<'t>,
    end: usize,
    tape: &mut Tape,
) -> Option<Starts<'t>> {
    let window = Window::around(bytes, 0);
    let Some(opening) = window.up_to_body(starts, unchecked) else {
        return Walk { unchecked, bytes, end, tape }.whole_line(starts);
    };
    let (&start, inside) = starts.get(opening as usize..)?.split_first()?;
    let usual = window.fields(inside, tape.room_from(0), &mut unchecked.envelope.body);

    if let Some(&[closing, _, ref rest @ ..]) = inside.get((usual.tokens as usize).wrapping_sub(1)..)
        && closing as usize + 2 == end
        && window.head(closing).starts_with(b"}}")
    {
        unchecked.envelope.body.members.root = Entry::object(start as usize..end - 1, usual.entries as usize);
        return Some(rest);
    }
    Walk { unchecked, bytes, end, tape }.rest_of_line(start as usize, inside, usual)
}

/// Reads fields in any order and spelling. Each method returns the tokens after what it has read.
struct Walk<'w, 'a> {
    unchecked: &'w mut UncheckedEnvelope<'a>,
    /// The indexed text, with its padding.
    bytes: &'w [u8],
    /// The end of the line.
    end: usize,
    tape: &'w mut Tape,
}

/// The checked key of a field, and the start of its value.
#[derive(Clone, Copy)]
struct Field<'w> {
    key: Entry,
    value: usize,
    value_head: &'w Head,
    /// Unless the value is an array or object, this is the comma or bracket after it.
    next: usize,
}

impl<'w> Walk<'w, '_> {
    #[inline(never)]
    fn whole_line<'t>(&mut self, starts: Starts<'t>) -> Option<Starts<'t>> {
        let (b'{', _, inside) = self.step(starts)? else { return None };
        match self.step(inside)? {
            (b'}', at, rest) => self.end_at(at, rest),
            _ => self.fields_of_envelope(inside),
        }
    }

    /// Continues after the first `usual` fields of a body: see [`body`](Self::body).
    #[inline(never)]
    fn rest_of_line<'t>(&mut self, start: usize, inside: Starts<'t>, usual: Steps) -> Option<Starts<'t>> {
        let rest = self.body(start, inside, usual)?;
        match self.step(rest)? {
            (b',', _, fields) => self.fields_of_envelope(fields),
            (b'}', at, rest) => self.end_at(at, rest),
            _ => None,
        }
    }

    /// Reads the remaining fields of the envelope, and its end.
    #[inline(never)]
    fn fields_of_envelope<'t>(&mut self, mut starts: Starts<'t>) -> Option<Starts<'t>> {
        loop {
            let rest = self.field_of_envelope(starts)?;
            match self.step(rest)? {
                (b',', _, field) => starts = field,
                (b'}', at, rest) => return self.end_at(at, rest),
                _ => return None,
            }
        }
    }

    /// Checks that the line ends after the bracket at an offset. A newline is white space, so the bracket can be in a later line.
    #[inline]
    fn end_at<'t>(&self, at: usize, rest: Starts<'t>) -> Option<Starts<'t>> {
        self.bytes.get(at + 1..self.end)?.iter().all(|&byte| is_white_space(byte)).then_some(rest)
    }

    #[inline(always)]
    fn field_of_envelope<'t>(&mut self, starts: Starts<'t>) -> Option<Starts<'t>> {
        let text = self.unchecked.envelope.body.text;
        let field = self.field(starts)?;
        let decoded = text.escapes.then(|| name_at(text, field.key));
        let name = decoded.as_deref().map_or(self.bytes.get(field.key.inside())?, str::as_bytes);
        if name == b"body" {
            self.forget_body();
            if field.value_head[0] == b'{' {
                let usual = self.usual_fields(&starts[3..], 0);
                return self.body(field.value, &starts[3..], usual);
            }
        }

        let index = self.unchecked.envelope.body.members.root.inner_len();
        let rest = self.value(field, starts, MAX_DEPTH - 1, index)?;
        let (value, unchecked) = (self.tape.root(index), &mut *self.unchecked);
        let unusual = unchecked.unusual.get_or_insert_default();
        match name {
            b"src" => {
                unusual.src = Some(value);
                unchecked.envelope.src = unchecked.take_name(SRC, string_at(text, value));
            }
            b"dest" => {
                unusual.dest = Some(value);
                unchecked.envelope.dest = unchecked.take_name(DEST, string_at(text, value));
            }
            b"body" => {
                unusual.body = Some(value);
                unchecked.invalid_parts |= BODY;
            }
            b"id" => unchecked.set_id(value),
            _ => {
                unusual.unknown = Some(field.key);
                unchecked.envelope.is_bare = false;
            }
        }
        Some(rest)
    }

    /// Removes an earlier body, because the last of two equal keys counts.
    fn forget_body(&mut self) {
        let body = &mut self.unchecked.envelope.body;
        (body.kind, body.members) = (Cow::Borrowed(""), Tree::EMPTY);
        (body.msg_id, body.in_reply_to) = (None, None);
        self.unchecked.invalid_parts &= SRC | DEST;
    }

    /// Reads a body that begins at `start`. `inside` has the tokens after its bracket, and the `usual` fields are read.
    #[inline(always)]
    fn body<'t>(&mut self, start: usize, inside: Starts<'t>, mut usual: Steps) -> Option<Starts<'t>> {
        let (mut starts, mut count) = (inside, 0);
        let (end, rest) = loop {
            let after_field = if usual.tokens > 0 {
                count += usual.entries as usize;
                starts.get(usual.tokens as usize - 1..)?
            } else if let Some(rest) = self.field_of_body(starts, count) {
                count += 2 + self.tape.root(count + 1).inner_len();
                rest
            } else {
                let (b'}', at, rest) = self.step(inside)? else { return None };
                break (at + 1, rest);
            };

            match self.step(after_field)? {
                (b'}', at, rest) => break (at + 1, rest),
                (b',', _, rest) => starts = rest,
                _ => return None,
            }
            // If the usual steps have stopped at this field, the walk reads it.
            usual = if usual.tokens > 0 { Steps::default() } else { self.usual_fields(starts, count) };
        };
        self.unchecked.envelope.body.members.root = Entry::object(start..end, count);
        Some(rest)
    }

    #[inline]
    fn usual_fields(&mut self, starts: Starts<'_>, index: usize) -> Steps {
        let window = Window::around(self.bytes, starts.first().copied().unwrap_or(0));
        window.fields(starts, self.tape.room_from(index), &mut self.unchecked.envelope.body)
    }

    /// Writes a field of the body into the tape from `index` on.
    #[inline(never)]
    fn field_of_body<'t>(&mut self, starts: Starts<'t>, index: usize) -> Option<Starts<'t>> {
        let text = self.unchecked.envelope.body.text;
        let field = self.field(starts)?;
        let rest = self.value(field, starts, MAX_DEPTH - 2, index + 1)?;

        let decoded = text.escapes.then(|| name_at(text, field.key));
        let name = decoded.as_deref().map_or(self.bytes.get(field.key.inside())?, str::as_bytes);
        let reserved = Reserved::of(name);
        if name == CALL_NAME.as_bytes() {
            self.unchecked.envelope.body.call_name = narrow(field.value);
        }
        let pair = self.tape.room(index, 2);
        pair[0] = reserved.map_or(field.key, |name| field.key.marked(name));
        if let (Some(name), value) = (reserved, pair[1]) {
            self.set_reserved(name, value);
        }
        Some(rest)
    }

    #[inline(never)]
    fn set_reserved(&mut self, name: Reserved, value: Entry) {
        let body = &mut self.unchecked.envelope.body;
        let id = match name {
            Reserved::Type => return body.kind = string_at(body.text, value).unwrap_or_default(),
            Reserved::MsgId => &mut body.msg_id,
            Reserved::InReplyTo => &mut body.in_reply_to,
        };
        *id = Value::at(body.text, value).as_integer();
        if id.is_none() {
            self.unchecked.invalid_parts |= RESERVED;
        }
    }

    /// Checks the key and the colon of a field.
    #[inline(always)]
    fn field(&self, starts: Starts<'_>) -> Option<Field<'w>> {
        let bytes = self.bytes;
        let [key, colon, value, next] = starts.first_chunk()?.map(|start| start as usize);
        // The escapes of a later line are not checked, so its strings must not be decoded.
        if value >= self.end || *bytes.get(key)? != b'"' || *bytes.get(colon)? != b':' {
            return None;
        }
        let key = string(bytes, Tag::Key, key, colon).ok()?;
        Some(Field { key, value, value_head: block(bytes, value)?, next })
    }

    /// Writes the value of a field into the tape from `index` on. An array or object can have this number of `levels`.
    #[inline(always)]
    fn value<'t>(
        &mut self,
        field: Field<'_>,
        starts: Starts<'t>,
        levels: usize,
        index: usize,
    ) -> Option<Starts<'t>> {
        let (bytes, start, starts) = (self.bytes, field.value, &starts[2..]);
        let (entry, token_count) = match field.value_head[0] {
            b'"' => (string(bytes, Tag::String, start, field.next).ok()?, 1),
            b'[' | b'{' => {
                let Some((length, numbers)) = naturals_len(&bytes[start..]) else {
                    let length = self.unchecked.envelope.body.text.line.len();
                    let rest = check(Tokens { bytes, length, starts }, levels, self.tape, index).ok()?;
                    return starts.get(starts.len() - rest.len()..);
                };
                (Entry::new(Tag::Naturals, start..start + length), (2 * numbers + 1).max(2))
            }
            _ => (scalar(bytes, field.value_head, start, field.next).ok()?, 1),
        };
        self.tape.room(index, 1)[0] = entry;
        starts.get(token_count..)
    }

    /// Returns the first byte and the start of the first token, and the tokens after it.
    #[inline]
    fn step<'t>(&self, starts: Starts<'t>) -> Option<(u8, usize, Starts<'t>)> {
        let (&at, rest) = starts.split_first()?;
        Some((*self.bytes.get(at as usize)?, at as usize, rest))
    }
}
