//! One walk over the tokens of a line: it checks the grammar, and finds the parts of the message.
//!
//! The walk reads the envelope and the body itself, and passes deeper values to [`check`]. It accepts exactly the lines
//! that are a JSON object. It does not say why it refuses a line: [`Parser`](crate::json::parser::Parser) does that.

use std::ops::Range;

use crate::json::grammar::check;
use crate::json::index::Tokens;
use crate::json::lanes::{WIDTH, equal};
use crate::json::members::Reserved;
use crate::json::naturals::naturals_len;
use crate::json::scalar::{find_invalid_escape, short_scalar};
use crate::json::scan::block;
use crate::json::tape::{Entry, Tag, Tape, narrow};
use crate::json::text::{MAX_DEPTH, Text};
use crate::json::token::{Head, is_natural, is_white_space, scalar, string};
use crate::json::unescape::name_at;

/// The last value of each key of the schema. The entries inside the body are at the start of the tape.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Parts {
    pub(super) src: Option<Entry>,
    pub(super) dest: Option<Entry>,
    pub(super) body: Option<Entry>,
    pub(super) id: Option<Entry>,
    /// The last unknown key at the top level.
    pub(super) unknown: Option<Entry>,
    pub(super) kind: Option<Entry>,
    pub(super) msg_id: Option<Entry>,
    pub(super) in_reply_to: Option<Entry>,
}

impl Parts {
    /// Reads a line of a text into empty parts. `tokens` begin with that line.
    ///
    /// Returns the tokens after the line, or `None` if the line is no JSON object.
    #[inline(never)]
    pub(super) fn read<'t>(
        &mut self,
        text: &Text<'_>,
        line: &Range<usize>,
        tokens: &Tokens<'t>,
        tape: &mut Tape,
    ) -> Option<&'t [u32]> {
        if text.escapes && find_invalid_escape(tokens.bytes.get(line.clone())?).is_some() {
            return None;
        }
        let (end, rest) = Walk { text, line, tokens, tape, parts: self }.envelope()?;
        // A newline is white space, so the object can also end in a later line.
        (end == line.end || is_blank(tokens.bytes.get(end..line.end)?)).then_some(rest)
    }
}

#[cold]
fn is_blank(bytes: &[u8]) -> bool {
    bytes.iter().all(|&byte| is_white_space(byte))
}

/// The starts of the tokens that are not read yet.
type Starts<'t> = &'t [u32];

/// Returns the first byte and the start of the first token, and the tokens after it.
#[inline(always)]
fn step<'t>(bytes: &[u8], starts: Starts<'t>) -> Option<(u8, usize, Starts<'t>)> {
    let (&at, rest) = starts.split_first()?;
    Some((*bytes.get(at as usize)?, at as usize, rest))
}

/// Whether a head begins with a text of at least four bytes. Words of that size are compared without a register.
#[inline(always)]
fn begins_with<const LENGTH: usize>(head: &Head, text: &[u8; LENGTH]) -> bool {
    let is_equal = |at: usize| head[at.min(LENGTH - 4)..][..4] == text[at.min(LENGTH - 4)..][..4];
    is_equal(0) && is_equal(4) && (LENGTH <= 8 || is_equal(8)) && (LENGTH <= 12 || is_equal(12))
}

/// Checks that the text at an offset has one of two spellings: that of Maelstrom, or that of Python.
#[inline(always)]
fn expect<const COMPACT: usize, const SPACED: usize>(
    bytes: &[u8],
    at: u32,
    compact: &[u8; COMPACT],
    spaced: &[u8; SPACED],
) -> Option<()> {
    let head = block(bytes, at as usize)?;
    (begins_with(head, compact) || begins_with(head, spaced)).then_some(())
}

/// The first four tokens of a field of an object.
#[derive(Clone, Copy)]
struct Field<'t> {
    key: usize,
    colon: usize,
    value: usize,
    /// Unless the value is an array or object, this is the comma or bracket after it.
    next: usize,
    key_head: &'t Head,
    value_head: &'t Head,
    /// The byte before `next`, and the byte at it.
    tail: &'t [u8; 2],
}

impl<'t> Field<'t> {
    #[inline(always)]
    fn at(bytes: &'t [u8], starts: &[u32]) -> Option<Self> {
        let &[key, colon, value, next] = starts.first_chunk()?;
        let tail = block(bytes, next.wrapping_sub(1) as usize)?;
        let [key, colon, value, next] = [key as usize, colon as usize, value as usize, next as usize];
        Some(Self {
            key,
            colon,
            value,
            next,
            key_head: block(bytes, key)?,
            value_head: block(bytes, value)?,
            tail,
        })
    }

    /// The value, if it is a string without white space after it.
    #[inline(always)]
    fn string(self) -> Option<Entry> {
        (self.value_head[0] == b'"' && self.tail[0] == b'"')
            .then(|| Entry::new(Tag::String, self.value..self.next))
    }

    /// The value, if it is a [`Tag::Natural`].
    #[inline(always)]
    fn natural(self) -> Option<Entry> {
        is_natural(self.value_head, self.next.wrapping_sub(self.value))
            .then(|| Entry::new(Tag::Natural, self.value..self.next))
    }

    /// The value, if it is a literal or a short number.
    #[inline(always)]
    fn short_scalar(self) -> Option<Entry> {
        let (tag, _) = short_scalar(self.value_head, |length| length == self.next.wrapping_sub(self.value))?;
        Some(Entry::new(tag, self.value..self.next))
    }

    /// Whether the key can have a backslash.
    #[inline(always)]
    fn may_escape_key(self) -> bool {
        let plain = (equal(self.key_head, &[b'\\'; WIDTH]) | 1 << WIDTH).trailing_zeros() as usize;
        self.key + plain < self.colon
    }

    /// Writes a field of a body, if its value is a string or a short scalar, and no white space follows its key or value.
    #[inline(always)]
    fn write_usual(
        self,
        bytes: &[u8],
        escapes: bool,
        pair: &mut [Entry; 2],
        parts: &mut Parts,
    ) -> Option<()> {
        let key = Entry::new(Tag::Key, self.key..self.colon);
        if begins_with(self.key_head, br#""type":"#) {
            let value = self.string()?;
            (parts.kind, *pair) = (Some(value), [key.marked(Reserved::Type), value]);
        } else if begins_with(self.key_head, br#""msg_id":"#) {
            let value = self.natural()?;
            (parts.msg_id, *pair) = (Some(value), [key.marked(Reserved::MsgId), value]);
        } else if begins_with(self.key_head, br#""in_reply_to":"#) {
            let value = self.natural()?;
            (parts.in_reply_to, *pair) = (Some(value), [key.marked(Reserved::InReplyTo), value]);
        } else {
            let before_colon = narrow(self.colon).wrapping_sub(1) as usize;
            if self.key_head[0] != b'"'
                || block(bytes, before_colon)? != b"\":"
                || (escapes && self.may_escape_key())
            {
                return None;
            }
            *pair = [key, self.string().or_else(|| self.natural()).or_else(|| self.short_scalar())?];
        }
        Some(())
    }
}

/// Writes the first fields of a body into `room`, as long as they are [usual](Field::write_usual). Returns their number.
#[inline(never)]
fn usual_fields(
    bytes: &[u8],
    starts: Starts<'_>,
    room: &mut [[Entry; 2]],
    parts: &mut Parts,
    escapes: bool,
) -> usize {
    let mut count = 0;
    for (tokens, pair) in starts.as_chunks::<4>().0.iter().zip(room) {
        let Some(field) = Field::at(bytes, tokens) else { break };
        let Some(()) = field.write_usual(bytes, escapes, pair, parts) else { break };
        count += 1;
        if field.tail[1] != b',' {
            break;
        }
    }
    count
}

/// The walk steps over the fields that have their usual order and spelling. It passes each other field to a method that is
/// not inlined, and continues after it.
struct Walk<'w, 't> {
    text: &'w Text<'w>,
    line: &'w Range<usize>,
    tokens: &'w Tokens<'t>,
    tape: &'w mut Tape,
    parts: &'w mut Parts,
}

impl<'t> Walk<'_, 't> {
    /// Reads the envelope. Returns its end, and the tokens after it.
    #[inline(always)]
    fn envelope(&mut self) -> Option<(usize, Starts<'t>)> {
        let Tokens { bytes, starts, .. } = *self.tokens;
        let mut rest = if let Some((start, inside)) = self.up_to_body(starts) {
            self.body(start, inside)?
        } else {
            let (b'{', _, inside) = step(bytes, starts)? else { return None };
            let Some(rest) = self.reborrow().any_in_envelope(inside) else {
                return end_of_empty(bytes, inside);
            };
            rest
        };

        loop {
            match step(bytes, rest)? {
                (b'}', at, rest) => return Some((at + 1, rest)),
                (b',', _, field) => rest = self.reborrow().any_in_envelope(field)?,
                _ => return None,
            }
        }
    }

    /// Steps over `id`, `src` and `dest`, if they have Maelstrom's order. Returns the start of the body, and its tokens.
    #[inline(always)]
    fn up_to_body(&mut self, starts: Starts<'t>) -> Option<(usize, Starts<'t>)> {
        let bytes = self.tokens.bytes;
        let (&[open, _, _, id, after_id], _) = starts.split_first_chunk()?;
        let starts = if begins_with(block(bytes, open as usize)?, br#"{"id":"#) {
            expect(bytes, after_id, br#","src":""#, br#", "src": ""#)?;
            is_natural(block(bytes, id as usize)?, after_id.wrapping_sub(id) as usize).then_some(())?;
            self.parts.id = Some(Entry::new(Tag::Natural, id as usize..after_id as usize));
            &starts[4..]
        } else {
            expect(bytes, open, br#"{"src":""#, br#"{"src": ""#)?;
            starts
        };

        let (&[_, _, _, src, after_src, _, _, dest, after_dest, _, _, body], inside) =
            starts.split_first_chunk()?;
        expect(bytes, after_src.wrapping_sub(1), br#"","dest":""#, br#"", "dest": ""#)?;
        expect(bytes, after_dest.wrapping_sub(1), br#"","body":{"#, br#"", "body": {"#)?;
        self.parts.src = Some(Entry::new(Tag::String, src as usize..after_src as usize));
        self.parts.dest = Some(Entry::new(Tag::String, dest as usize..after_dest as usize));
        Some((body as usize, inside))
    }

    /// Reads a body that begins at `start`, from the token after its bracket on. Returns the tokens after it.
    #[inline(always)]
    fn body(&mut self, start: usize, inside: Starts<'t>) -> Option<Starts<'t>> {
        let (bytes, mut starts, mut count) = (self.tokens.bytes, inside, 0);
        let (end, rest) = loop {
            let usual =
                usual_fields(bytes, starts, self.tape.pairs_from(count), self.parts, self.text.escapes);
            let after_field = if usual > 0 {
                count += 2 * usual;
                starts.get(4 * usual - 1..)?
            } else if let Some(rest) = self.reborrow().any_in_body(starts, count) {
                count += 2 + self.tape.root(count + 1).inner_len();
                rest
            } else {
                break end_of_empty(bytes, inside)?;
            };

            match step(bytes, after_field)? {
                (b'}', at, rest) => break (at + 1, rest),
                (b',', _, rest) => starts = rest,
                _ => return None,
            }
        };
        self.parts.body = Some(Entry::object(start..end, count));
        Some(rest)
    }

    /// A copy for a method that is not inlined, so that the fields of the original stay in registers.
    #[inline(always)]
    const fn reborrow(&mut self) -> Walk<'_, 't> {
        Walk { text: self.text, line: self.line, tokens: self.tokens, tape: self.tape, parts: self.parts }
    }

    /// Reads any field of the envelope, and returns the tokens after it.
    #[inline(never)]
    fn any_in_envelope(mut self, starts: Starts<'t>) -> Option<Starts<'t>> {
        let field = Field::at(self.tokens.bytes, starts)?;
        let key = self.key(field)?;
        let name = name_at(*self.text, key);
        if name == "body" {
            let Parts { src, dest, id, unknown, .. } = *self.parts;
            *self.parts = Parts { src, dest, id, unknown, ..Parts::default() };
            if field.value_head[0] == b'{' {
                return self.body(field.value, &starts[3..]);
            }
        }

        let index = self.parts.body.map_or(0, Entry::inner_len);
        let rest = self.value(field, starts, MAX_DEPTH - 1, index)?;
        let value = Some(self.tape.root(index));
        match &*name {
            "id" => self.parts.id = value,
            "src" => self.parts.src = value,
            "dest" => self.parts.dest = value,
            "body" => self.parts.body = value,
            _ => self.parts.unknown = Some(key),
        }
        Some(rest)
    }

    /// Writes any field of the body into the tape from `index` on, and returns the tokens after it.
    #[inline(never)]
    fn any_in_body(mut self, starts: Starts<'t>, index: usize) -> Option<Starts<'t>> {
        let field = Field::at(self.tokens.bytes, starts)?;
        let key = self.key(field)?;
        let rest = self.value(field, starts, MAX_DEPTH - 2, index + 1)?;

        let reserved = if self.text.escapes {
            Reserved::of(name_at(*self.text, key).as_bytes())
        } else {
            Reserved::of(self.tokens.bytes.get(key.inside())?)
        };
        let pair = self.tape.room(index, 2);
        pair[0] = reserved.map_or(key, |name| key.marked(name));
        match reserved {
            Some(Reserved::Type) => self.parts.kind = Some(pair[1]),
            Some(Reserved::MsgId) => self.parts.msg_id = Some(pair[1]),
            Some(Reserved::InReplyTo) => self.parts.in_reply_to = Some(pair[1]),
            None => {}
        }
        Some(rest)
    }

    /// Checks the key and the colon of a field.
    #[inline(always)]
    fn key(&self, field: Field<'t>) -> Option<Entry> {
        let bytes = self.tokens.bytes;
        // The escapes of a later line are not checked, so its keys must not be decoded.
        if field.colon >= self.line.end || field.key_head[0] != b'"' || bytes[field.colon] != b':' {
            return None;
        }
        string(bytes, Tag::Key, field.key, field.colon).ok()
    }

    /// Writes the value of a field into the tape from `index` on, and returns the tokens after it.
    ///
    /// An array or object can have this number of `levels`.
    #[inline(always)]
    fn value(
        &mut self,
        field: Field<'t>,
        starts: Starts<'t>,
        levels: usize,
        index: usize,
    ) -> Option<Starts<'t>> {
        let (bytes, start, starts) = (self.tokens.bytes, field.value, &starts[2..]);
        let (entry, token_count) = match field.value_head[0] {
            b'"' => (string(bytes, Tag::String, start, field.next).ok()?, 1),
            b'[' | b'{' => match naturals_len(&bytes[start..]) {
                Some((length, numbers)) => {
                    (Entry::new(Tag::Naturals, start..start + length), (2 * numbers + 1).max(2))
                }
                None => return check(Tokens { starts, ..*self.tokens }, levels, self.tape, index).ok(),
            },
            _ => (scalar(bytes, field.value_head, start, field.next).ok()?, 1),
        };
        self.tape.room(index, 1)[0] = entry;
        starts.get(token_count..)
    }
}

/// Returns the end of an object without fields and the tokens after it, from the token after its bracket.
#[cold]
fn end_of_empty<'t>(bytes: &[u8], inside: Starts<'t>) -> Option<(usize, Starts<'t>)> {
    let (b'}', at, rest) = step(bytes, inside)? else { return None };
    Some((at + 1, rest))
}
