//! One walk over the tokens of a line: it checks the grammar, and finds the parts of the message.
//!
//! The walk reads the envelope and the body itself, and passes deeper values to [`check`]. It accepts exactly the lines
//! that are a JSON object. It does not say why it refuses a line: [`Parser`](crate::json::parser::Parser) does that.

use crate::json::grammar::{check, is_white_space};
use crate::json::index::Tokens;
use crate::json::members::Reserved;
use crate::json::naturals::naturals_len;
use crate::json::scalar::find_invalid_escape;
use crate::json::scan::block;
use crate::json::tape::{Entry, Tag, Tape, narrow};
use crate::json::text::{MAX_DEPTH, Text};
use crate::json::token::{Head, head_at, is_natural, scalar, string};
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
    /// Reads the line `text[start..end]` into empty parts. `tokens` begin with that line.
    ///
    /// Returns the tokens after the line, or `None` if the line is no JSON object.
    #[inline(never)]
    pub(super) fn read<'t>(
        &mut self,
        text: &Text<'_>,
        tokens: &Tokens<'t>,
        (start, end): (usize, usize),
        tape: &mut Tape,
    ) -> Option<&'t [u32]> {
        if text.escapes && find_invalid_escape(&tokens.bytes[start..end]).is_some() {
            return None;
        }
        let (&open, starts) = tokens.starts.split_first()?;
        let mut walk = Walk { text, all: tokens, bytes: tokens.bytes, starts, tape, count: 0 };
        if walk.bytes[open as usize] != b'{' {
            return None;
        }

        // A newline is white space, so the object can also end in a later line.
        let object_end = walk.object(
            #[inline(always)]
            |walk, member| walk.in_envelope(member, self),
        )?;
        let is_whole = object_end == end || is_blank(walk.bytes.get(object_end..end)?);
        is_whole.then_some(walk.starts)
    }
}

#[cold]
fn is_blank(bytes: &[u8]) -> bool {
    bytes.iter().all(|&byte| is_white_space(byte))
}

/// A position among the tokens. All methods are inlined, so that the fields stay in registers.
struct Walk<'w, 't> {
    text: &'w Text<'w>,
    all: &'w Tokens<'t>,
    bytes: &'t [u8],
    /// The tokens that are not read yet.
    starts: &'t [u32],
    tape: &'w mut Tape,
    /// Number of entries inside the body.
    count: usize,
}

/// The first four tokens of a member.
#[derive(Clone, Copy)]
struct Member<'t> {
    head: &'t Head,
    key: usize,
    colon: usize,
    value: usize,
    /// Unless the value is an array or object, this is the comma or bracket after it.
    next: usize,
}

impl Member<'_> {
    /// Whether the member begins with this key and colon, as nearly all senders write them.
    #[inline(always)]
    fn begins_with<const LENGTH: usize>(self, text: &[u8; LENGTH]) -> bool {
        self.head.first_chunk() == Some(text)
    }
}

/// The keys beside `body`.
#[derive(Clone, Copy)]
enum Name {
    Id,
    Src,
    Dest,
    Body,
    Other(Entry),
}

impl<'t> Walk<'_, 't> {
    /// Steps over the rest of an object, and returns its end. `read` steps over a member.
    #[inline(always)]
    fn object(&mut self, mut read: impl FnMut(&mut Self, Member<'t>) -> Option<()>) -> Option<usize> {
        let inside = self.starts;
        while let Some(&[key, colon, value, next]) = self.starts.first_chunk() {
            let [key, colon, value, next] = [key as usize, colon as usize, value as usize, next as usize];
            if read(self, Member { head: head_at(self.bytes, key), key, colon, value, next }).is_none() {
                break;
            }
            match self.step()? {
                (b',', _) => {}
                (b'}', at) => return Some(at + 1),
                _ => return None,
            }
        }

        // Only an empty object has no member here.
        self.starts = inside;
        self.step().and_then(|(byte, at)| (byte == b'}').then_some(at + 1))
    }

    /// Steps over a token, and returns its first byte and its start.
    #[inline(always)]
    fn step(&mut self) -> Option<(u8, usize)> {
        let (&at, rest) = self.starts.split_first()?;
        self.starts = rest;
        Some((*self.bytes.get(at as usize)?, at as usize))
    }

    /// Steps over a member of the envelope.
    #[inline(always)]
    fn in_envelope(&mut self, member: Member<'t>, parts: &mut Parts) -> Option<()> {
        let name = match member.head[1] {
            b'i' if member.begins_with(br#""id":"#) => Name::Id,
            b's' if member.begins_with(br#""src":"#) => Name::Src,
            b'd' if member.begins_with(br#""dest":"#) => Name::Dest,
            b'b' if member.begins_with(br#""body":"#) => Name::Body,
            _ => decode_name(self.text, self.key(member)?),
        };

        match name {
            Name::Id => parts.id = Some(self.value(member, self.count, MAX_DEPTH - 1)?),
            Name::Src => parts.src = Some(self.value(member, self.count, MAX_DEPTH - 1)?),
            Name::Dest => parts.dest = Some(self.value(member, self.count, MAX_DEPTH - 1)?),
            Name::Body => parts.body = Some(self.body(member, parts)?),
            Name::Other(key) => {
                self.value(member, self.count, MAX_DEPTH - 1)?;
                parts.unknown = Some(key);
            }
        }
        Some(())
    }

    /// Steps over the member `body`, and returns its value.
    #[inline(always)]
    fn body(&mut self, member: Member<'t>, parts: &mut Parts) -> Option<Entry> {
        (parts.kind, parts.msg_id, parts.in_reply_to) = (None, None, None);
        self.count = 0;
        if self.bytes.get(member.value) != Some(&b'{') {
            return self.value(member, 0, MAX_DEPTH - 1);
        }

        self.starts = &self.starts[3..];
        let end = self.object(
            #[inline(always)]
            |walk, member| walk.in_body(member, parts),
        )?;
        Some(Entry::object(member.value..end, self.count))
    }

    /// Steps over a member of the body, and adds it to the tape.
    #[inline(always)]
    fn in_body(&mut self, member: Member<'t>, parts: &mut Parts) -> Option<()> {
        let plain = Entry::new(Tag::Key, member.key..member.colon);
        let (key, reserved) = match member.head[1] {
            b't' if member.begins_with(br#""type":"#) => (plain, Some(Reserved::Type)),
            b'm' if member.begins_with(br#""msg_id":"#) => (plain, Some(Reserved::MsgId)),
            b'i' if member.begins_with(br#""in_reply_to":"#) => (plain, Some(Reserved::InReplyTo)),
            _ => {
                let key = self.key(member)?;
                let is_plain = !self.text.escapes && key.range().end == member.colon;
                (key, if is_plain { None } else { decode_reserved(self.text, key) })
            }
        };

        match reserved {
            Some(Reserved::Type) => parts.kind = Some(self.field(member, key.marked(Reserved::Type))?),
            Some(Reserved::MsgId) => parts.msg_id = Some(self.field(member, key.marked(Reserved::MsgId))?),
            Some(Reserved::InReplyTo) => {
                parts.in_reply_to = Some(self.field(member, key.marked(Reserved::InReplyTo))?);
            }
            None => _ = self.field(member, key)?,
        }
        Some(())
    }

    /// Steps over a member of the body with a checked key, and returns its value.
    #[inline(always)]
    fn field(&mut self, member: Member<'t>, key: Entry) -> Option<Entry> {
        let value = self.value(member, self.count + 1, MAX_DEPTH - 2)?;
        self.tape.set_pair(self.count, [key, value]);
        self.count += 2 + value.inner_len();
        Some(value)
    }

    /// Checks the key and the colon of a member.
    #[inline(always)]
    fn key(&self, Member { head, key, colon, .. }: Member<'t>) -> Option<Entry> {
        if head[0] != b'"' {
            return None;
        }
        if block(self.bytes, narrow(colon.wrapping_sub(1)) as usize) == Some(b"\":") {
            return Some(Entry::new(Tag::Key, key..colon));
        }
        string(self.bytes, Tag::Key, key, colon).ok().filter(|_| self.bytes[colon] == b':')
    }

    /// Steps over a member with a checked key, and returns its value.
    ///
    /// An array or object can have this number of `levels`. Its entries go into the tape from `index` on.
    #[inline(always)]
    fn value(
        &mut self,
        Member { value, next, .. }: Member<'t>,
        index: usize,
        levels: usize,
    ) -> Option<Entry> {
        let head = head_at(self.bytes, value);
        let entry = if head[0] == b'"' {
            string(self.bytes, Tag::String, value, next).ok()?
        } else if is_natural(head, next.wrapping_sub(value)) {
            Entry::new(Tag::Natural, value..next)
        } else {
            self.starts = other_value(self.all, &self.starts[2..], levels, self.tape, index)?;
            return Some(self.tape.root(index));
        };
        self.starts = &self.starts[3..];
        Some(entry)
    }
}

/// Writes the value at the first of `starts` into the tape from `index` on, and returns the tokens after it.
#[inline(never)]
fn other_value<'t>(
    all: &Tokens<'t>,
    starts: &'t [u32],
    levels: usize,
    tape: &mut Tape,
    index: usize,
) -> Option<&'t [u32]> {
    let (start, next) = (starts[0] as usize, starts[1] as usize);
    let head = head_at(all.bytes, start);
    let (entry, token_count) = if !matches!(head[0], b'[' | b'{') {
        (scalar(all.bytes, head, start, next).ok()?, 1)
    } else if let Some((length, numbers)) = naturals_len(&all.bytes[start..]) {
        (Entry::new(Tag::Naturals, start..start + length), (2 * numbers + 1).max(2))
    } else {
        return check(Tokens { starts, ..*all }, levels, tape, index).ok();
    };
    tape.room(index, 1)[0] = entry;
    starts.get(token_count..)
}

/// Returns the name of a key of the envelope that is unknown, or has escapes or white space.
#[inline(never)]
fn decode_name(text: &Text<'_>, key: Entry) -> Name {
    match &*name_at(*text, key) {
        "id" => Name::Id,
        "src" => Name::Src,
        "dest" => Name::Dest,
        "body" => Name::Body,
        _ => Name::Other(key),
    }
}

/// The same for a key of the body.
#[inline(never)]
fn decode_reserved(text: &Text<'_>, key: Entry) -> Option<Reserved> {
    Reserved::of(&name_at(*text, key))
}
