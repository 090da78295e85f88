//! Injects faults into a node's messages, and caches responses for duplicate requests.
//!
//! All messages that a node sends in a turn pass through `Boundary` before they are written.

pub mod chaos;
pub mod dedup;

use self::chaos::{Chaos, ChaosConfig};
use self::dedup::{Dedup, DedupConfig, Seen, fingerprint};
use crate::telemetry::trace::{Line as SentLine, Sent};
use crate::time::Instant;
use crate::wire::envelope::Envelope;
use crate::wire::out::OutBuffer;

/// Injects faults into sent messages, and recognises duplicate requests.
#[derive(Debug)]
pub(crate) struct Boundary {
    pub(crate) chaos: Chaos,
    dedup: Option<Dedup>,
    /// A reused buffer for the lines of a turn.
    passing: Vec<u8>,
}

impl Boundary {
    pub(crate) fn new(chaos: Option<ChaosConfig>, dedup: Option<DedupConfig>) -> Self {
        Self { chaos: Chaos::new(chaos), dedup: dedup.map(Dedup::new), passing: Vec::new() }
    }

    /// Whether faults are injected or replies are cached.
    #[inline(always)]
    pub(crate) const fn is_on(&self) -> bool {
        self.chaos.is_on() || self.dedup.is_some()
    }

    /// Checks whether a request is a duplicate. If it is new and gets no response, call [`mark_handled`](Self::mark_handled).
    pub(crate) fn admit(&mut self, now: Instant, request: &Envelope<'_>) -> Seen<'_> {
        let (Some(dedup), Some(msg_id)) = (&mut self.dedup, request.body.msg_id) else { return Seen::Never };
        let content = fingerprint(request.body.value().raw().as_bytes());
        dedup.see(now, &request.src, msg_id.as_str(), content)
    }

    /// Records that a request was handled, and gets no response.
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
        sent: &[Sent],
        are_replies: bool,
        start: usize,
        out: &mut OutBuffer,
    ) {
        if are_replies && let Some(dedup) = &mut self.dedup {
            // An error is cached too: the sender of a refused request relies on it never taking effect.
            for (message, line) in lines_of(sent, out.lines_from(start)) {
                if message.is_reply() {
                    let msg_id = &line[message.in_reply_to.clone()];
                    dedup.answered(message.route.other.bytes(), msg_id, message.route.kind.bytes(), line);
                }
            }
        }

        if self.chaos.is_on() {
            self.passing.clear();
            out.take_from(start, &mut self.passing);
            for (message, line) in lines_of(sent, &self.passing) {
                if matches!(message.line, SentLine::Out(_)) {
                    self.chaos.pass(now, message, line, out);
                }
            }
        }
        self.chaos.release(now, out);
    }
}

/// Returns each message with its line. `output` has the lines of those that were not withheld.
fn lines_of<'a>(sent: &'a [Sent], mut output: &'a [u8]) -> impl Iterator<Item = (&'a Sent, &'a [u8])> {
    sent.iter().map(move |message| match message.line {
        SentLine::Withheld(ref line) => (message, &**line),
        SentLine::Out(length) => {
            let line = &output[..length];
            output = &output[length + 1..];
            (message, line)
        }
    })
}
