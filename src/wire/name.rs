//! The keys that the schema of messages defines.

use crate::json::tape::Entry;
use crate::json::text::Text;
use crate::json::unescape::name_at;

/// The keys of the schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Name {
    Src,
    Dest,
    Body,
    Id,
    Type,
    MsgId,
    InReplyTo,
    Other,
}

impl Name {
    pub(super) const COUNT: usize = Self::Other as usize + 1;

    /// Returns the name if it is a key next to `body`, and `Other` if not.
    #[inline(always)]
    pub(super) const fn in_envelope(self) -> Self {
        match self {
            Self::Src | Self::Dest | Self::Body | Self::Id => self,
            _ => Self::Other,
        }
    }

    /// Returns the name if it is a key of a body, and `Other` if not.
    #[inline(always)]
    pub(super) const fn in_body(self) -> Self {
        match self {
            Self::Type | Self::MsgId | Self::InReplyTo => self,
            _ => Self::Other,
        }
    }

    /// Returns the name of a key in a text.
    #[inline(always)]
    pub(super) fn at(text: Text<'_>, key: Entry) -> Self {
        if text.escapes {
            Self::from_bytes(name_at(text, key).as_bytes())
        } else {
            Self::from_bytes(&text.line.as_bytes()[key.inside()])
        }
    }

    #[inline(always)]
    fn from_bytes(name: &[u8]) -> Self {
        match name.len() {
            2 if name == b"id" => Self::Id,
            3 if name == b"src" => Self::Src,
            4 if name == b"dest" => Self::Dest,
            4 if name == b"body" => Self::Body,
            4 if name == b"type" => Self::Type,
            6 if name == b"msg_id" => Self::MsgId,
            11 if name == b"in_reply_to" => Self::InReplyTo,
            _ => Self::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_spelling_is_a_name() {
        for (key, name) in [
            ("src", Name::Src),
            ("dest", Name::Dest),
            ("body", Name::Body),
            ("id", Name::Id),
            ("type", Name::Type),
            ("msg_id", Name::MsgId),
            ("in_reply_to", Name::InReplyTo),
        ] {
            assert_eq!(Name::from_bytes(key.as_bytes()), name);
            assert_eq!(Name::from_bytes(key.to_uppercase().as_bytes()), Name::Other);
        }
    }
}
