//! Looks up a named request before its handler runs, and responds to a further attempt.

use super::journal::State;
use super::received::Run;
use crate::node::core::Core;
use crate::node::output::fields::type_among;
use crate::rpc::name::{AttemptName, Scope};
use crate::wire::envelope::{Body, Envelope, OwnedBody};
use crate::wire::out::OutBuffer;

/// The fields of the responses that no handler has written.
pub(super) const ACKNOWLEDGEMENT: &str = r#""type":"delivered""#;
const RUNNING: &str = r#""type":"running""#;
const HELD: &str = r#""type":"held""#;
const ENDED: &str = r#""type":"error","code":0,"text":"the sender has ended this call""#;
const DROPPED: &str = r#""type":"error","code":0,"text":"the response to this call is no longer stored""#;

/// What to do with a request that has a name.
pub(in crate::node) enum Named {
    /// Handle the request with these fields, which lack the name.
    New(Run, OwnedBody),
    /// The handler must not get the request.
    Seen(Run),
    /// The request has arrived before `init`.
    Early,
    /// The field is part of the sender's own data.
    Foreign,
}

/// What to do with an attempt.
enum Admission {
    Run,
    /// The delivery has overtaken its predecessor.
    Hold,
    /// The handler runs already, or has sent no response.
    Running,
    /// Respond with the stored response.
    Stored,
    Respond(&'static str, Option<Scope>),
}

impl Core {
    /// Returns the name of a request and its index in the tape, if it is a call of a peer. Before `init`, any sender can be one.
    #[inline(always)]
    pub(in crate::node) fn find_name(&self, request: &Envelope<'_>) -> Option<(AttemptName, usize)> {
        let (range, index) = request.body.call_name().filter(|_| request.body.msg_id.is_some())?;
        let name = AttemptName::parse(request.body.lines(), range)?;
        (self.cluster.is_none() || self.writer.peers.contains_key(&*request.src)).then_some((name, index))
    }

    /// Looks up a request that has the field of a name. Responds to a duplicate.
    #[inline(never)]
    pub(in crate::node) fn admit_named(&mut self, request: &Envelope<'_>, out: &mut OutBuffer) -> Named {
        let Some((name, index)) = self.find_name(request) else { return Named::Foreign };
        // A refusal cannot be saved yet. The sender retries after its timeout.
        if self.cluster.is_none() {
            return Named::Early;
        }
        self.journal.is_used = true;

        let received = &mut self.writer.received;
        let series = received.find(&request.src, name.call.series).unwrap_or_else(|| {
            let series = received.add(&request.src, name.call.series);
            self.journal.is_outdated |= received.shrink_earlier(series);
            series
        });
        let fields = || request.body.without_call_name(index);
        self.admit_attempt(series, name, &request.src, &request.body, fields, out)
    }

    /// Admits the held delivery after this one, if that has started. `src` is their sender.
    #[inline]
    pub(in crate::node) fn admit_next(&mut self, run: Run, src: &str, out: &mut OutBuffer) -> Option<Named> {
        let calls = &mut self.writer.received.all[run.series];
        if !calls.series.is_delivery || !calls.has_started(run.number) {
            return None;
        }
        let (name, fields) = calls.take_held(run.number + 1)?;
        Some(self.admit_attempt(run.series, name, src, &fields.body(), || fields.clone(), out))
    }

    #[inline(always)]
    fn admit_attempt(
        &mut self,
        series: usize,
        name: AttemptName,
        src: &str,
        body: &Body<'_>,
        fields: impl FnOnce() -> OwnedBody,
        out: &mut OutBuffer,
    ) -> Named {
        let msg_id = body.msg_id.expect("a named request has one");
        let run = Run { series, number: name.call.number, msg_id: msg_id.as_u64().unwrap_or(u64::MAX) };
        let admission = self.look_up(run, &name);

        let is_duplicate = !matches!(admission, Admission::Hold);
        let writer = &mut self.writer;
        let calls = &mut writer.received.all[series];
        let (response, scope) = match admission {
            Admission::Run => {
                writer.handled = Some(run);
                return Named::New(run, fields());
            }
            Admission::Hold => {
                calls.hold(name, fields());
                (HELD.into(), Some(Scope::Held))
            }
            Admission::Running if !name.is_further => {
                writer.counters.duplicates_dropped += 1;
                return Named::Seen(run);
            }
            Admission::Running => (RUNNING.into(), Some(Scope::Running)),
            Admission::Respond(response, scope) => (response.into(), scope),
            Admission::Stored => {
                let entry = calls.entries.get(run.number).expect("it has the response");
                (entry.response.bytes().to_vec(), writer.scope(run))
            }
        };

        writer.start_with_members(out, src, &type_among(&response), &response);
        Scope::write(scope, out.line());
        writer.end(out, msg_id.as_str().as_bytes());
        if is_duplicate {
            writer.counters.duplicates_answered += 1;
            writer.metrics.count_response(&body.kind);
        }
        Named::Seen(run)
    }

    #[inline(always)]
    fn look_up(&mut self, run: Run, name: &AttemptName) -> Admission {
        let (number, is_delivery) = (run.number, name.call.series.is_delivery);
        let calls = &mut self.writer.received.all[run.series];
        calls.advance(name);
        if calls.entries.get(number).is_none() {
            match calls.is_dropped(number) {
                true if is_delivery => return Admission::Respond(ACKNOWLEDGEMENT, None),
                true => return Admission::Respond(DROPPED, Some(Scope::Stored)),
                false if number < calls.floor => return Admission::Respond(ENDED, Some(Scope::Stored)),
                false => {}
            }
        }

        let is_early = name.follows && !calls.has_started(number - 1);
        let entry = calls.entries.get_or_default(number);
        entry.has_first |= name.attempt == 0;
        match entry.state {
            State::Awaited | State::Panicked => {}
            // No such result ends a delivery, and a restart of its sender counts its attempts anew.
            State::Repeatable if is_delivery || name.attempt > entry.attempt => {}
            State::Finished if is_delivery && name.is_further && entry.is_unreadable() => {}
            State::Running | State::Unanswered => return Admission::Running,
            State::Repeatable | State::Finished => return Admission::Stored,
        }
        if is_early {
            return Admission::Hold;
        }
        if entry.state == State::Panicked {
            let (code, response) = (entry.code, entry.response.bytes().to_vec());
            self.writer.received.finish(run, State::Finished, code, &response);
            return Admission::Stored;
        }

        (entry.state, entry.attempt) = (State::Running, name.attempt);
        calls.take_held(number);
        Admission::Run
    }
}
