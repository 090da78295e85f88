//! Explains anomalies of logs in a service: a poll has passed a reserved offset, or a send has ignored a refused `cas`.
//!
//! A call belongs to a log only if its key has the number of that log, and if its time and its values fit the send.

use super::calls::Call;
use super::evidence::Evidence;
use super::reason::{AWAIT_SUCCESS, Why};
use super::service::{Effect, Exchange};
use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::question::{Missed, Question};
use crate::workbench::text::number::digit_runs;
use crate::workbench::verdict::calls::body::{code, field};

const END_POLL: &str = "end a poll at the first offset whose message is not stored yet";

/// An acknowledged send.
struct Sent<'a> {
    call: &'a Call<'a>,
    log: String,
    offset: u64,
}

impl<'a> Sent<'a> {
    fn of(call: &'a Call<'a>) -> Option<Self> {
        if call.kind != "send" || !call.request.src.is_client() {
            return None;
        }
        let log = field(call.request, "key")?.as_str()?.to_owned();
        Some(Self { call, log, offset: field(call.response?, "offset")?.as_u64()? })
    }

    /// Whether a `cas` of this send's node would take its offset: it stores the last or the next offset, or the whole log.
    fn is_reserved_by(&self, cas: &Exchange<'_>) -> bool {
        if !is_during(cas, self.call) || !has_digits(&cas.key, &self.log) {
            return false;
        }
        let end =
            field(cas.request, "to").and_then(|to| to.as_u64().or_else(|| Some(to.as_array()?.len() as u64)));
        end.and_then(|end| end.checked_sub(self.offset)).is_some_and(|above| above <= 1)
    }

    /// The offsets of this log in the response to a poll.
    fn offsets_in(&self, poll: &Call<'_>) -> Vec<u64> {
        let logs = poll.response.and_then(|response| field(response, "msgs")).unwrap_or_default();
        logs[&self.log].as_array().into_iter().flatten().filter_map(|pair| pair[0].as_u64()).collect()
    }
}

pub(super) fn why(evidence: &Evidence<'_>, question: &Question) -> Option<Why> {
    match *question {
        Question::Missed(ref missed) => unwritten(evidence, missed),
        Question::GivenTwice { first, again, .. } => ignored_cas(evidence, [first, again]),
        _ => None,
    }
}

/// Explains a skipped message that the service did not have when the poll's node read its key.
fn unwritten(evidence: &Evidence<'_>, missed: &Missed) -> Option<Why> {
    let send = Sent::of(evidence.request(missed.write)?.0)?;
    let (poll, _) = evidence.request(missed.read)?;
    let Sent { log, offset, .. } = &send;
    let later = send.offsets_in(poll).into_iter().find(|polled| polled > offset)?;

    let stored = evidence.exchanges().iter().find(|write| {
        write.is_change()
            && send.call.request.id < write.request.id
            && has_both(&write.key, log, &offset.to_string())
            && write.value().is_some_and(|value| has_digits(&value.to_string(), &missed.mark.value))
    })?;
    let reads = evidence.exchanges().iter().filter(|read| {
        read.effect == Effect::Read && read.place() == stored.place() && is_during(read, poll)
    });
    let (early, late): (Vec<_>, Vec<_>) = reads.partition(|read| read.response.id < stored.response.id);
    let read = early.into_iter().find(|read| code(read.response) == Some(ErrorCode::KEY_DOES_NOT_EXIST))?;

    // A later read has to belong to another poll. Otherwise, this one can have had the message.
    let others = concurrent(evidence, poll).filter(|other| send.offsets_in(other).contains(offset));
    if late.len() > others.count() {
        return None;
    }

    let [read_at, stored_at] = evidence.times([read.response.sent, stored.response.sent]);
    let sentence = format!(
        "during the poll, {} read key {} of {} at {read_at} and got error 20; {} stored the message of offset {offset} there only \
         at {stored_at}; the poll went on to offset {later}",
        read.request.src, read.key, read.request.dest, stored.request.src,
    );
    Some(
        Why::new(sentence, &[read.request, read.response, stored.request], &[missed.write, missed.read])
            .with_remedy(END_POLL),
    )
}

/// Explains two sends with one offset, of which one had no successful `cas`.
fn ignored_cas(evidence: &Evidence<'_>, sends: [usize; 2]) -> Option<Why> {
    let [one, other] = sends.map(|index| Sent::of(evidence.request(index)?.0));
    let (one, other) = (one?, other?);
    let (send, refused) =
        [&other, &one].into_iter().find_map(|send| Some((send, refusal(evidence, send)?)))?;
    let sentence = format!(
        "{node} sent cas for key {} to {} at {} and got error 22; {node} still acknowledged a send with offset {}",
        refused.key,
        refused.request.dest,
        evidence.time(refused.request.sent),
        send.offset,
        node = refused.request.src,
    );
    Some(Why::new(sentence, &[refused.request, refused.response], &sends).with_remedy(AWAIT_SUCCESS))
}

/// Returns the refused `cas` for the offset of a send, unless another `cas` of that send can have succeeded.
fn refusal<'a>(evidence: &'a Evidence<'a>, send: &Sent<'_>) -> Option<&'a Exchange<'a>> {
    // A commit can store the same number.
    let is_commit = |cas: &Exchange<'_>| {
        let mut commits = concurrent(evidence, send.call).filter(|other| other.kind == "commit_offsets");
        commits.any(|commit| {
            field(commit.request, "offsets").unwrap_or_default().get(&send.log)
                == field(cas.request, "to").as_ref()
        })
    };
    let refused = evidence.exchanges().iter().rfind(|cas| {
        send.is_reserved_by(cas)
            && code(cas.response) == Some(ErrorCode::PRECONDITION_FAILED)
            && !is_commit(cas)
    })?;

    let node = refused.request.src;
    let changes = evidence.exchanges().iter().filter(|change| {
        change.is_change() && change.request.src == node && change.place() == refused.place()
    });
    let may_have_succeeded = changes.clone().any(|change| is_during(change, send.call));

    // That change can belong to another send. A node that retries has a change for each send, unless it forwards some.
    let calls = evidence.calls(Instant::START, Instant::END).iter().filter(|call| call.request.dest == node);
    let sends = calls.filter_map(Sent::of).filter(|other| other.log == send.log);
    let lacks_changes = !evidence.world.has_messages_between_nodes() && changes.count() < sends.count();
    (!may_have_succeeded || lacks_changes).then_some(refused)
}

/// The requests of other clients that were open at the node of a request during that request.
fn concurrent<'a>(evidence: &'a Evidence<'a>, call: &'a Call<'a>) -> impl Iterator<Item = &'a Call<'a>> {
    evidence.calls(Instant::START, call.responded()).iter().filter(|other| {
        other.request.dest == call.request.dest
            && other.request.src != call.request.src
            && other.responded() >= call.request.sent
    })
}

/// Whether the node of a request made a call, and got its response, before it responded.
fn is_during(exchange: &Exchange<'_>, served: &Call<'_>) -> bool {
    exchange.request.src == served.request.dest
        && served.encloses(exchange.request)
        && exchange.response.has_arrived(served.responded())
}

fn has_digits(text: &str, number: &str) -> bool {
    digit_runs(text).any(|found| found == number)
}

/// Whether a key has the number of a log, and after it an offset.
fn has_both(key: &str, log: &str, offset: &str) -> bool {
    let mut numbers = digit_runs(key);
    numbers.any(|found| found == log) && numbers.any(|found| found == offset)
}
