//! Looks up a named request before its handler runs, and stores the response.

use std::mem;

use super::journal::State;
use super::received::{Admission, Run, Scope};
use crate::json::value::Value;
use crate::json::write::{WriteJson as _, write_next_key};
use crate::node::core::Core;
use crate::node::output::fields::type_among;
use crate::node::output::writer::MessageWriter;
use crate::rpc::name::AttemptName;
use crate::wire::envelope::{CALL_NAME, Envelope, OwnedBody};
use crate::wire::error::ErrorCode;
use crate::wire::out::OutBuffer;

/// The type of the response to a delivery whose handler has sent none.
const ACKNOWLEDGEMENT: &str = "delivered";

/// What to do with a request that has a name.
pub(in crate::node) enum Named {
    /// Handle the request with these fields, which lack the name.
    New(OwnedBody),
    /// The handler must not get the request.
    Duplicate,
    /// The field is part of the sender's own data.
    Foreign,
}

impl Core {
    /// Returns the name of a request, its sender, and the index of the name in the tape, if it is a call of a peer.
    ///
    /// Before `init`, any sender can be a peer, and has no index.
    #[inline(always)]
    pub(in crate::node) fn find_name(
        &mut self,
        request: &Envelope<'_>,
    ) -> Option<(AttemptName, Option<usize>, usize)> {
        let (range, index) = request.body.call_name().filter(|_| request.body.msg_id.is_some())?;
        let name = AttemptName::parse(request.body.lines(), range)?;
        if self.cluster.is_none() {
            return Some((name, None, index));
        }
        let MessageWriter { received, peers, .. } = &mut self.writer;
        let sender = received.find_sender(&request.src);
        let sender = sender
            .or_else(|| peers.contains_key(&*request.src).then(|| received.add_sender(&request.src)))?;
        Some((name, Some(sender), index))
    }

    /// Looks up a request that has the field of a name. Responds to a duplicate.
    #[inline(never)]
    pub(in crate::node) fn admit_named(&mut self, request: &Envelope<'_>, out: &mut OutBuffer) -> Named {
        let (Some((name, sender, index)), Some(msg_id)) = (self.find_name(request), request.body.msg_id)
        else {
            return Named::Foreign;
        };
        // Before `init`, a refusal cannot be saved. The sender retries after its timeout.
        let Some(sender) = sender else { return Named::Duplicate };
        // Until the journal is used, nothing clears this flag.
        self.writer.effects.has_any &= mem::replace(&mut self.journal.is_used, true);
        self.journal.lacks_entries |= !self.log.is_used();

        let writer = &mut self.writer;
        writer.received.saves_all = self.log.is_used();
        match writer.received.admit(sender, &name) {
            Admission::Run(run) => {
                writer.handled = Some(run);
                return Named::New(request.body.without_call_name(index));
            }
            Admission::Drop => writer.counters.duplicates_dropped += 1,
            Admission::Respond(fields, scope) => {
                let fields = fields.to_vec();
                writer.start_with_members(out, &request.src, &type_among(&fields), &fields);
                write_scope(scope, out);
                writer.end(out, msg_id.as_str().as_bytes());
                writer.counters.duplicates_answered += 1;
                writer.metrics.count_response(&request.body.kind);
            }
        }
        Named::Duplicate
    }

    /// Ends a named request whose handler has neither responded nor deferred. A delivery is acknowledged.
    #[cold]
    pub(in crate::node) fn end_without_response(&mut self, request: &Envelope<'_>, out: &mut OutBuffer) {
        let writer = &mut self.writer;
        let (Some(run), Some(msg_id)) = (writer.handled.take(), request.body.msg_id) else { return };
        if run.call.series.is_delivery {
            writer.start_call(out, request.src.as_bytes(), ACKNOWLEDGEMENT);
            writer.store_response(run, out);
            writer.end(out, msg_id.as_str().as_bytes());
        } else {
            writer.received.finish(run, State::NoResponse, &[]);
        }
    }
}

impl MessageWriter {
    /// Stores the unfinished message, if the request in the handler is named. The message is its response.
    #[inline(always)]
    pub(in crate::node) fn store_direct_response(&mut self, out: &mut OutBuffer) {
        if let Some(run) = self.handled {
            self.handled = None;
            self.store_response(run, out);
        }
    }

    /// Takes the named request in the handler, because it is deferred.
    #[cold]
    pub(in crate::node) fn defer_named(&mut self) -> Option<Box<Run>> {
        let run = self.handled.take()?;
        self.received.defer(run);
        Some(Box::new(run))
    }

    /// Stores the unfinished message as the response to a call. An error gets its scope.
    #[inline(never)]
    pub(in crate::node) fn store_response(&mut self, run: Run, out: &mut OutBuffer) {
        let start = out.end() + self.header_len(self.received.sender_json(run));
        let fields = &out.line()[start..];
        let state = if self.trace.is_staged_type("error") {
            State::of_error(code_among(fields))
        } else {
            State::Succeeded
        };
        let scope = self.received.finish(run, state, fields);
        write_scope(scope, out);
    }
}

fn write_scope(scope: Option<Scope>, out: &mut OutBuffer) {
    if let Some(scope) = scope {
        write_next_key(CALL_NAME, out.line());
        scope.name().write_json(out.line());
    }
}

/// Returns the code of an error with these fields. Without a valid one, the sender takes it for a crash.
fn code_among(fields: &[u8]) -> ErrorCode {
    let body = format!("{{{}}}", String::from_utf8_lossy(fields));
    Value::of_checked(&body).member("code").and_then(Value::as_i64).map_or(ErrorCode::CRASH, ErrorCode)
}
