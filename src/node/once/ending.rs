//! Stores the response to a named request, and decides whether its handler can run again.

use super::admission::ACKNOWLEDGEMENT;
use super::journal::State;
use super::received::{Memory, Run};
use crate::node::core::Core;
use crate::node::output::fields::{error_code_among, type_among, write_error};
use crate::node::output::writer::MessageWriter;
use crate::rpc::effects::{Origin, after_effect};
use crate::rpc::name::Scope;
use crate::rpc::pending::PeerId;
use crate::wire::envelope::Envelope;
use crate::wire::error::{ErrorCode, RpcError};
use crate::wire::out::OutBuffer;

impl Core {
    /// Ends a named request whose handler has neither responded nor deferred. A delivery is acknowledged.
    #[cold]
    pub(in crate::node) fn end_without_response(&mut self, request: &Envelope<'_>, out: &mut OutBuffer) {
        let writer = &mut self.writer;
        let (Some(run), Some(msg_id)) = (writer.handled, request.body.msg_id) else { return };
        if writer.received.is_delivery(run) {
            let fields = ACKNOWLEDGEMENT.as_bytes();
            writer.start_with_members(out, &request.src, &type_among(fields), fields);
            writer.store_direct_response(None, out);
            writer.end(out, msg_id.as_str().as_bytes());
        } else {
            writer.handled = None;
            writer.received.finish(run, State::Unanswered, None, &[]);
            writer.received.expect_response(run, writer.effects.current);
            writer.note_end(writer.effects.current, run);
        }
    }
}

impl MessageWriter {
    /// Stores the unfinished message, if the request in the handler is named. The message is its response, or this `error`.
    #[inline(always)]
    pub(in crate::node) fn store_direct_response(&mut self, error: Option<&RpcError>, out: &mut OutBuffer) {
        if let Some(run) = self.handled {
            self.handled = None;
            self.store_response(run, self.effects.current, error, out);
        }
    }

    /// Like [`store_direct_response`](Self::store_direct_response), for the deferred request of an origin.
    #[inline(always)]
    pub(in crate::node) fn store_deferred_response(
        &mut self,
        origin: Origin,
        error: Option<&RpcError>,
        out: &mut OutBuffer,
    ) {
        if self.effects.is_watched
            && let Some(run) = self.waiting.run_of(origin)
        {
            self.store_response(run, origin, error, out);
        }
    }

    /// Stores the unfinished message of `reply_for` to a peer, if it is the response to a named request.
    #[cold]
    pub(in crate::node) fn store_response_for(&mut self, peer: PeerId, msg_id: &str, out: &mut OutBuffer) {
        let (Some((peer, _)), Ok(msg_id)) = (self.peers.iter().find(|(_, id)| **id == peer), msg_id.parse())
        else {
            return;
        };
        let handled = self.handled.map(|run| (run, self.effects.current));
        if let Some((run, origin)) = self.received.find_unanswered(peer, msg_id, handled) {
            self.handled.take_if(|handled| *handled == run);
            self.store_response(run, origin, None, out);
        }
    }

    /// Stores the unfinished message as the response to a call. Adds its scope.
    #[inline(never)]
    fn store_response(&mut self, run: Run, origin: Origin, error: Option<&RpcError>, out: &mut OutBuffer) {
        let start = out.end() + self.header_len(self.received.sender_json(run));
        let line = out.line();
        let mut code =
            if self.trace.is_staged_type("error") { error_code_among(&line[start..]) } else { None };
        let mut state = State::Finished;

        if let Some(first_code) = code {
            let is_unavailable = first_code == ErrorCode::TEMPORARILY_UNAVAILABLE;
            let is_passed_on = error.is_some_and(RpcError::is_inherited);
            let may_repeat = is_unavailable || (is_passed_on && !first_code.is_definite());
            let is_unreadable = first_code.is_unreadable() && self.received.is_delivery(run);
            let has_effect = self.has_effect(origin, error);

            if may_repeat && !(is_passed_on && has_effect) {
                state = State::Repeatable;
            } else if (is_unavailable || is_unreadable) && has_effect {
                let first = error.cloned().unwrap_or_else(|| RpcError::new(first_code, "no text"));
                line.truncate(start);
                write_error(&after_effect(&first), line);
                code = Some(ErrorCode::TIMEOUT);
            }
        }

        self.received.finish(run, state, code, &line[start..]);
        self.note_end(origin, run);
        if code.is_some() || self.received.is_delivery(run) {
            Scope::write(self.scope(run), line);
        }
    }

    /// Returns the scope of the stored response of a call.
    pub(super) fn scope(&self, run: Run) -> Option<Scope> {
        let entry = self.received.all[run.series].entries.get(run.number)?;
        let is_durable = self.received.memory == Memory::Durable;
        let Some(code) = entry.code else {
            return (is_durable && self.received.is_delivery(run)).then_some(Scope::All);
        };
        if entry.state == State::Repeatable && !code.is_definite() {
            return None;
        }
        Some(if is_durable || entry.has_first { Scope::All } else { Scope::Stored })
    }
}
