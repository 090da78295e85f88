//! Passes input and output through the [`Boundary`](crate::boundary::Boundary), if it is on.

use super::core::Core;
use crate::boundary::chaos::ChaosStats;
use crate::boundary::dedup::Seen;
use crate::wire::envelope::Envelope;
use crate::wire::out::OutBuffer;

/// A message that has passed the boundary, with the offset at which its output starts.
#[derive(Clone, Copy)]
pub(super) enum Admitted {
    NewRequest(usize),
    /// A request that the handler must not get again.
    Duplicate(usize),
    Other(usize),
}

/// What the messages that pass the boundary are.
#[derive(Clone, Copy)]
enum Output {
    Replies,
    Rejection,
}

impl Core {
    /// Passes a received message through the boundary. Returns `None` if the boundary is off.
    #[inline(always)]
    pub(super) fn admit(&mut self, envelope: &Envelope<'_>, out: &mut OutBuffer) -> Option<Admitted> {
        let start = self.watch_output(out)?;
        Some(self.deduplicate(envelope, start, out))
    }

    #[inline(never)]
    fn deduplicate(&mut self, envelope: &Envelope<'_>, start: usize, out: &mut OutBuffer) -> Admitted {
        let is_ours = self.is_receiver(envelope);
        // A request before `init` is refused, and has to stay so.
        let is_request = (is_ours || self.cluster.is_none()) && envelope.body.in_reply_to.is_none();
        let is_named = envelope.body.has_call_name() && self.find_name(envelope).is_some();
        if !is_request || is_named || envelope.body.kind == "init" {
            return Admitted::Other(start);
        }

        let writer = &mut self.writer;
        match self.boundary.admit(self.now, envelope) {
            Seen::Never => return Admitted::NewRequest(start),
            Seen::Uncached => {
                writer.record_received(envelope, is_ours);
                writer.counters.duplicates_dropped += 1;
            }
            Seen::Cached { kind, response } => {
                writer.record_received(envelope, is_ours);
                writer.counters.duplicates_answered += 1;
                writer.send_again(out, &envelope.src, kind, response);
                writer.metrics.count_response(&envelope.body.kind);
            }
        }
        Admitted::Duplicate(start)
    }

    /// Passes the output for a received message through the boundary.
    #[inline(never)]
    pub(super) fn pass_responses(
        &mut self,
        admitted: Admitted,
        envelope: &Envelope<'_>,
        is_answered: bool,
        out: &mut OutBuffer,
    ) {
        let (Admitted::NewRequest(start) | Admitted::Duplicate(start) | Admitted::Other(start)) = admitted;
        self.pass(start, Output::Replies, out);
        if matches!(admitted, Admitted::NewRequest(_)) && !is_answered {
            self.boundary.mark_handled(envelope);
        }
    }

    /// Starts to record sent messages, and returns where they start. Returns `None` if the boundary is off.
    #[inline(always)]
    pub(super) fn watch_output(&mut self, out: &OutBuffer) -> Option<usize> {
        if !self.boundary.is_on() {
            return None;
        }
        self.writer.trace.watch_sent();
        Some(out.end())
    }

    /// Passes the messages since [`watch_output`](Self::watch_output) through the boundary. They can be replies to
    /// admitted requests.
    #[inline]
    pub(super) fn pass_output(&mut self, start: Option<usize>, out: &mut OutBuffer) {
        if let Some(start) = start {
            self.pass(start, Output::Replies, out);
        }
    }

    /// Like [`pass_output`](Self::pass_output), for the error about a line that was not admitted.
    pub(super) fn pass_rejection(&mut self, start: Option<usize>, out: &mut OutBuffer) {
        if let Some(start) = start {
            self.pass(start, Output::Rejection, out);
        }
    }

    fn pass(&mut self, start: usize, output: Output, out: &mut OutBuffer) {
        let are_replies = matches!(output, Output::Replies);
        self.boundary.pass(self.now, self.writer.trace.end_watch(), are_replies, start, out);

        let ChaosStats { dropped, duplicated, .. } = self.boundary.chaos.stats();
        self.writer.counters.chaos_dropped = dropped;
        self.writer.counters.chaos_duplicated = duplicated;
    }
}
