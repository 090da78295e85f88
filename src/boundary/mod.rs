//! Injects faults into a node's messages, and caches responses for duplicate requests.
//!
//! All messages that a node sends in a turn pass through `Boundary` before they are written.

pub mod chaos;
pub mod dedup;

use std::hash::{DefaultHasher, Hasher as _};

use self::chaos::{Chaos, ChaosConfig};
use self::dedup::{Dedup, DedupConfig, Seen};
use crate::json::parser::Parser;
use crate::telemetry::trace::{Line as SentLine, Sent};
use crate::time::Instant;
use crate::wire::envelope::{Envelope, UncheckedEnvelope};
use crate::wire::error::ErrorCode;
use crate::wire::lines::Line;
use crate::wire::out::OutBuffer;

/// Injects faults into sent messages, and recognises duplicate requests.
#[derive(Debug)]
pub(crate) struct Boundary {
    pub(crate) chaos: Chaos,
    dedup: Option<Dedup<CachedReply>>,
    /// Parses error replies, to get their code.
    parser: Parser,
    /// A reused buffer for the lines of a turn.
    passing: Vec<u8>,
}

/// A reply in the cache.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CachedReply {
    pub(crate) kind: Box<str>,
    pub(crate) line: Box<[u8]>,
}

/// What to do with a request.
#[derive(Debug)]
pub(crate) enum Admission<'a> {
    /// Handle the request, and then call [`Boundary::closed`] unless the response is deferred.
    Handle,
    /// Ignore this duplicate: its reply is pending, or was not cached.
    Drop,
    /// Send this reply again, because the request is a duplicate.
    Reply(&'a CachedReply),
}

impl Boundary {
    pub(crate) fn new(chaos: Option<ChaosConfig>, dedup: Option<DedupConfig>) -> Self {
        Self {
            chaos: Chaos::new(chaos),
            dedup: dedup.map(Dedup::new),
            parser: Parser::new(),
            passing: Vec::new(),
        }
    }

    /// Whether faults are injected or replies are cached.
    #[inline(always)]
    pub(crate) const fn is_on(&self) -> bool {
        self.chaos.is_on() || self.dedup.is_some()
    }

    /// Checks whether a request is a duplicate.
    pub(crate) fn admit(&mut self, now: Instant, request: &Envelope<'_>) -> Admission<'_> {
        let (Some(dedup), Some(msg_id)) = (&mut self.dedup, request.body.msg_id) else {
            return Admission::Handle;
        };

        let content = fingerprint(request.body.value().raw());
        match dedup.see(now, &request.src, msg_id.as_str(), content) {
            Seen::Never => Admission::Handle,
            Seen::Uncached => Admission::Drop,
            Seen::Cached(reply) => Admission::Reply(reply),
        }
    }

    /// Records that a request was handled and is not deferred.
    pub(crate) fn mark_handled(&mut self, request: &Envelope<'_>) {
        if let (Some(dedup), Some(msg_id)) = (&mut self.dedup, request.body.msg_id) {
            dedup.mark_handled(&request.src, msg_id.as_str());
        }
    }

    /// Injects faults into the lines of `out` from `start` on. `sent` describes these lines. If `are_replies` is `true`,
    /// also caches the replies to admitted requests.
    pub(crate) fn pass(
        &mut self,
        now: Instant,
        sent: Vec<Sent>,
        are_replies: bool,
        start: usize,
        out: &mut OutBuffer,
    ) {
        let mut passing = std::mem::take(&mut self.passing);
        out.take_from(start, &mut passing);

        let mut rest = &passing[..];
        for message in sent {
            let line = match &message.line {
                SentLine::Withheld(line) => line,
                SentLine::Out(length) => &rest[..*length],
            };
            if are_replies && !message.in_reply_to.is_empty() {
                self.cache_reply(&message, line);
            }
            if let SentLine::Out(length) = message.line {
                self.chaos.pass(now, &message, line, out);
                rest = &rest[length + 1..];
            }
        }
        debug_assert!(rest.is_empty(), "each line has its entry in `sent`");

        passing.clear();
        self.passing = passing;
        self.chaos.release(now, out);
    }

    /// Caches a reply. After an error that allows a retry, the request is forgotten instead.
    fn cache_reply(&mut self, message: &Sent, line: &[u8]) {
        let Some(dedup) = &mut self.dedup else { return };
        let Ok(msg_id) = std::str::from_utf8(&message.in_reply_to) else { return };
        let dest = message.dest.text();
        let kind = message.kind.text();

        if kind == "error" && is_refusal(&mut self.parser, line) {
            return dedup.forget(&dest, msg_id);
        }
        let bytes = kind.len() + line.len();
        dedup.answered(&dest, msg_id, bytes, || CachedReply { kind: (*kind).into(), line: line.into() });
    }
}

/// Whether an error reply allows a retry, because the request took no effect.
fn is_refusal(parser: &mut Parser, line: &[u8]) -> bool {
    let unchecked = UncheckedEnvelope::parse(parser, Line::new(line)).unwrap_or_default();
    let Ok(reply) = unchecked.check() else { return false };
    reply.body.integer("code").is_ok_and(|code| code == ErrorCode::TEMPORARILY_UNAVAILABLE.0)
}

/// Returns a hash of 128 bits. Texts with the same hash are treated as equal.
fn fingerprint(text: &str) -> u128 {
    let half = |salt: u8| {
        let mut hasher = DefaultHasher::new();
        hasher.write_u8(salt);
        hasher.write(text.as_bytes());
        u128::from(hasher.finish())
    };
    half(0) << 64 | half(1)
}
