//! The entries that `kafka` nodes exchange, and the records in which they persist them.
//!
//! | entry | contents |
//! | --- | --- |
//! | `["m", key, offset, message]` | a message. Its node has sent all its messages with lower offsets, of any key |
//! | `["w", "", offset]` | the watermark of the node that uses this offset |
//! | `["c", key, offset]` | a committed offset |
//! | `["old", key, offset, message]` | a [migrated](super::migration) message. It implies nothing about other messages |
//! | `["complete", key, offset]` | after a migration: this node has all messages of the key below the offset |
//!
//! | record | contents |
//! | --- | --- |
//! | an entry | an entry of this node, which other nodes may lack |
//! | `["stream", "", 0, entries]` | entries of this node that it need not send |
//! | `["heard", node, "", 0, entries]` | entries of another node |
//!
//! In place of `""` and `0`, logs of version 406e9b6 have the name of a stream and a position in it.

use std::borrow::Cow;

use serde_core::ser::{Serialize, Serializer};

use crate::json::value::Value;

/// All offsets are below this limit, so they cannot overflow.
const OFFSET_MAX: u64 = 1 << 62;

#[derive(Clone, Debug)]
pub(super) struct Entry<'a> {
    pub(super) key: Cow<'a, str>,
    pub(super) offset: u64,
    pub(super) kind: Kind<'a>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Kind<'a> {
    Message(Value<'a>),
    Watermark,
    Committed,
    OldMessage(Value<'a>),
    Complete,
}

impl<'a> Entry<'a> {
    #[inline]
    pub(super) const fn new(kind: Kind<'a>, key: &'a str, offset: u64) -> Self {
        Self { key: Cow::Borrowed(key), offset, kind }
    }

    #[inline]
    pub(super) const fn watermark(offset: u64) -> Self {
        Self::new(Kind::Watermark, "", offset)
    }

    #[inline]
    pub(super) fn read_all(entries: Value<'a>) -> Option<Vec<Self>> {
        entries.as_array()?.map(Self::read).collect()
    }

    #[inline]
    fn read(entry: Value<'a>) -> Option<Self> {
        let mut parts = entry.as_array()?;
        let name = parts.next()?.as_str()?;
        let key = parts.next()?.as_str()?;
        let offset = parts.next()?.as_integer()?.as_u64()?;

        let kind = match &*name {
            "c" => Kind::Committed,
            _ if offset >= OFFSET_MAX => return None,
            "m" => Kind::Message(parts.next()?),
            "w" => Kind::Watermark,
            "old" => Kind::OldMessage(parts.next()?),
            "complete" => Kind::Complete,
            _ => return None,
        };
        Some(Self { key, offset, kind })
    }
}

impl Serialize for Entry<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { key, offset, kind } = self;
        match kind {
            Kind::Message(message) => ("m", key, offset, message).serialize(serializer),
            Kind::Watermark => ("w", key, offset).serialize(serializer),
            Kind::Committed => ("c", key, offset).serialize(serializer),
            Kind::OldMessage(message) => ("old", key, offset, message).serialize(serializer),
            Kind::Complete => ("complete", key, offset).serialize(serializer),
        }
    }
}

#[derive(Debug)]
pub(super) enum Record<'a> {
    Own(Entry<'a>),
    /// A record `stream` or `heard`.
    Batch {
        entries: Vec<Entry<'a>>,
        has_stream_name: bool,
    },
}

impl<'a> Record<'a> {
    #[inline]
    pub(super) fn read(record: Value<'a>) -> Option<Self> {
        let mut parts = record.as_array()?;
        let stream = match &*parts.next()?.as_str()? {
            "stream" => parts.next()?,
            "heard" => parts.nth(1)?,
            _ => return Entry::read(record).map(Self::Own),
        };
        let entries = Entry::read_all(parts.nth(1)?)?;
        Some(Self::Batch { entries, has_stream_name: !stream.as_str()?.is_empty() })
    }
}

/// The index of the node that uses an offset.
#[inline]
pub(super) fn author(offset: u64, nodes: usize) -> usize {
    usize::try_from(offset % nodes as u64).expect("the remainder is below a usize")
}
