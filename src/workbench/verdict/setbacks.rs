//! The times at which a correct node can handle an exception: its failed calls, its refusals and the active faults.
//!
//! A line of stderr names no request. If the node's next response is error 13, the exception belongs to that request, and
//! only a failure during that request explains it. Any other exception can also belong to work in the background.
//!
//! The journal does not show when a call without a response times out. So each such call explains one exception.

use std::collections::BTreeSet;

use super::calls::CallIndex;
use super::calls::body::field;
use super::excuses::recovery_time;
use super::logged::{Error, Origin};
use super::reach::{has_unseen_calls, reached_nodes};
use super::spans::Spans;
use crate::time::{Duration, Instant};
use crate::wire::error::ErrorCode;
use crate::workbench::environment::journal::Entry;
use crate::workbench::relay::body::is_socket_body;
use crate::workbench::trace::pairing::REACTION_MAX;
use crate::workbench::world::World;

/// In real time, maximum time from an event to the line that a node logs about it.
const REAL_REACTION_MAX: Duration = Duration::from_millis(100);

/// The range of the timeout of a call.
const TIMEOUT_MIN: Duration = Duration::from_millis(5);
const TIMEOUT_MAX: Duration = Duration::from_secs(11);

/// The timeout of a client. Few calls for a request have a longer one.
const USUAL_TIMEOUT_MAX: Duration = Duration::from_secs(5);

/// Maximum time from an error to its exception, if the call has no known request. The node can sleep before it gives up.
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// See the [module](self). It describes one node.
pub(super) struct Setbacks {
    reaction: Duration,
    /// Maximum time for which a line about a key can be late.
    delay_max: Duration,
    was_busy: bool,
    /// In the order of their sending.
    responses: Vec<Response>,
    faults: Spans,
    /// The node can handle a failed call or refuse a request.
    failures: Spans,
    /// The times at which each call without a response can time out, in order. `failures` omits them.
    unanswered: Vec<Wait>,
    /// Whether the node can have calls over sockets, which the journal lacks.
    has_socket_calls: bool,
    /// The node refuses a request with an error about a key, or has just got such an error.
    key_refusals: Spans,
    key_errors: Spans,
    /// The `in_reply_to` and the arrival of each response to the node.
    arrivals: BTreeSet<(i64, Instant)>,
    /// A call has just got an error, or can time out. The calls of requests that succeed are left out.
    fatal_errors: Spans,
    fatal_waits: Vec<Wait>,
}

/// The first and the last time at which a node can log the timeout of a call.
type Wait = (Instant, Instant);

/// A response of the node.
struct Response {
    /// The arrival of its request.
    requested: Instant,
    sent: Instant,
    code: Option<ErrorCode>,
}

/// A call of the node.
struct Call {
    sent: Instant,
    /// The arrival of its response.
    ended: Option<Instant>,
    code: Option<ErrorCode>,
    /// The response to the request for which the node certainly made the call, if it followed the end of the call.
    result: Option<Response>,
}

impl Setbacks {
    pub(super) fn of(world: &World, index: &CallIndex, node: usize) -> Self {
        let entries = world.journal().entries();
        let is_real_time = world.waits().is_real_time;
        let reaction = if is_real_time { REAL_REACTION_MAX } else { REACTION_MAX };
        let sent = || entries.iter().filter(|entry| entry.src.node() == Some(node));
        let responses: Vec<_> = sent().filter_map(|entry| Response::of(entry, entries, index)).collect();
        let calls: Vec<_> = sent().filter_map(|entry| Call::of(entry, entries, index)).collect();

        let refusals = |is_wanted: fn(ErrorCode) -> bool| {
            let wanted = responses.iter().filter(move |response| response.code.is_some_and(is_wanted));
            wanted.map(|response| (response.requested, response.sent + reaction))
        };
        let error = |call: &Call| call.code.and(call.ended).map(|ended| (ended, ended + reaction));
        let after_error = |call: &Call| {
            let (ended, _) = error(call)?;
            Some((ended, call.result.as_ref().map_or(ended + BACKOFF_MAX, |result| result.sent + reaction)))
        };
        let wait = |call: &Call| call.wait(is_real_time);
        let (answered, unanswered): (Vec<_>, Vec<_>) = calls.iter().partition(|call| call.ended.is_some());
        let of_calls = calls.iter().filter_map(after_error).chain(answered.into_iter().map(wait));
        let fatal =
            || calls.iter().filter(|call| call.result.as_ref().is_none_or(|result| result.code.is_some()));

        Self {
            was_busy: world.was_machine_busy(),
            reaction,
            delay_max: if is_real_time { BACKOFF_MAX } else { Duration::ZERO },
            faults: fault_times(world, node, reaction),
            failures: refusals(is_refusal).chain(of_calls).collect(),
            unanswered: unanswered.into_iter().map(wait).collect(),
            has_socket_calls: has_socket_calls(world),
            key_refusals: refusals(is_about_key).collect(),
            key_errors: calls
                .iter()
                .filter(|call| call.code.is_some_and(is_about_key))
                .filter_map(error)
                .collect(),
            arrivals: arrivals(entries, node),
            fatal_errors: fatal().filter_map(error).collect(),
            fatal_waits: fatal().map(wait).collect(),
            responses,
        }
    }

    /// Whether a correct node can have written an exception.
    ///
    /// `used_calls` counts the calls without a response that cannot explain a further exception with the same text.
    pub(super) fn explain(&self, error: &Error, used_calls: &mut usize) -> bool {
        let (Some(origin), at) = (error.origin, error.at) else { return true };
        match (origin, self.crashed_request(at)) {
            (Origin::Program, _) => false,
            (Origin::ProgramOrKey, None) => {
                let since = self.earliest_event(at);
                // Nodes of `lin-kv` refuse all the time, so an earlier refusal counts only with a cause for the delay.
                let is_delayed = self.was_busy || self.faults.contain(at);
                error.last_integer().is_some_and(|id| self.has_got_response(id, since, at))
                    || self.key_refusals.contain(at)
                    || self.key_errors.overlap(since, at)
                    || (self.key_refusals.overlap(since, at) && is_delayed)
            }
            // Another request can have crashed at the same time.
            (Origin::ProgramOrKey, Some(since)) => {
                self.has_failure(since, at) && self.key_refusals.contain(at)
            }
            (Origin::ProgramOrCall, None) => {
                self.failures.contain(at) || self.faults.contain(at) || self.use_unanswered(at, used_calls)
            }
            (Origin::ProgramOrCall, Some(since)) => self.has_failure(since, at),
        }
    }

    /// Whether a failure that the journal does not show can have caused an exception: a call over a socket, or a recent
    /// timeout that several requests have awaited.
    pub(super) fn may_be_unseen(&self, origin: Origin, at: Instant) -> bool {
        let earlier = &self.unanswered[..self.unanswered.partition_point(|&(first, _)| first <= at)];
        let has_recent_call = earlier.last().is_some_and(|&(first, _)| at <= first + USUAL_TIMEOUT_MAX);
        (self.has_socket_calls || has_recent_call)
            && origin == Origin::ProgramOrCall
            && self.crashed_request(at).is_none()
    }

    /// Whether a response to this id has just arrived. After a timeout or a duplicate, the table of calls lacks the id.
    fn has_got_response(&self, id: i64, since: Instant, at: Instant) -> bool {
        let last = self.arrivals.range((id, Instant::START)..=(id, at)).next_back();
        last.is_some_and(|&(_, arrived)| arrived + self.reaction >= since)
    }

    /// Uses the first remaining call that can time out at this time. Returns whether there is one.
    fn use_unanswered(&self, at: Instant, used_calls: &mut usize) -> bool {
        let next = self.unanswered.partition_point(|&(_, last)| last < at).max(*used_calls);
        let is_due = self.unanswered.get(next).is_some_and(|&(first, _)| first <= at);
        *used_calls = next + usize::from(is_due);
        is_due
    }

    /// Returns the earliest time of the event that a line is about. A fault or a busy machine can delay the line.
    fn earliest_event(&self, at: Instant) -> Instant {
        let since = self.faults.start_of(at).unwrap_or(at);
        Instant::from_micros(since.as_micros().saturating_sub(self.delay_max.as_micros()))
    }

    /// Returns the arrival of the request that got error 13 directly after this time, unless another response is as near.
    fn crashed_request(&self, at: Instant) -> Option<Instant> {
        let later = &self.responses[self.responses.partition_point(|response| response.sent < at)..];
        let first = later.first().filter(|response| response.sent <= at + self.reaction)?;
        let mut next = later.iter().take_while(|response| response.sent == first.sent);
        next.try_fold(Instant::END, |since, response| {
            let has_crashed = response.code == Some(ErrorCode::CRASH) && response.requested <= at;
            has_crashed.then(|| since.min(response.requested))
        })
    }

    /// Whether a call or a fault can have made a request fail between its arrival and its exception.
    fn has_failure(&self, since: Instant, at: Instant) -> bool {
        let earlier_calls = self.fatal_waits.partition_point(|&(first, _)| first < since + TIMEOUT_MIN);
        let mut waits = self.fatal_waits[earlier_calls..].iter().take_while(|&&(first, _)| first <= at);
        let can_time_out = waits.any(|&(_, last)| at <= last);
        can_time_out || self.fatal_errors.overlap(since, at) || self.faults.overlap(since, at)
    }
}

impl Response {
    fn of(entry: &Entry, entries: &[Entry], index: &CallIndex) -> Option<Self> {
        let requested = entries[index.request(entry.index())?].arrival()?.min(entry.sent);
        Some(Self { requested, sent: entry.sent, code: error_code(entry, index) })
    }
}

impl Call {
    fn of(entry: &Entry, entries: &[Entry], index: &CallIndex) -> Option<Self> {
        let message = entry.index();
        // A partition can have dropped all calls of one type, so that none has a response.
        if !(index.is_call(message) || (entry.is_lost() && index.may_be_call(message))) {
            return None;
        }
        let response = index.response(message).map(|response| &entries[response]);
        let ended = response.and_then(Entry::arrival);
        let owner = index.owner(message).filter(|owner| owner.is_certain);
        let result =
            owner.and_then(|owner| Response::of(&entries[index.response(owner.request)?], entries, index));
        Some(Self {
            sent: entry.sent,
            ended,
            code: response.and_then(|response| error_code(response, index)),
            result: result.filter(|result| ended.is_some_and(|ended| ended <= result.sent)),
        })
    }

    /// Returns the times at which the node can log a timeout of the call.
    fn wait(&self, is_real_time: bool) -> Wait {
        let last = match self.ended {
            None => self.sent + TIMEOUT_MAX,
            // A slow response can overtake the line about its timeout.
            Some(ended) if is_real_time && ended >= self.sent + REAL_REACTION_MAX / 2 => {
                ended + REAL_REACTION_MAX
            }
            Some(ended) => Instant::from_micros(ended.as_micros().saturating_sub(1)),
        };
        (self.sent + TIMEOUT_MIN, last)
    }
}

fn arrivals(entries: &[Entry], node: usize) -> BTreeSet<(i64, Instant)> {
    let received = entries.iter().filter(|entry| entry.dest.node() == Some(node));
    let responses = received.filter_map(|entry| Some((entry.parse_header().in_reply_to?, entry)));
    responses.flat_map(|(id, entry)| entry.received.iter().map(move |&at| (id, at))).collect()
}

/// Whether nodes have used sockets to reach each other or another program.
fn has_socket_calls(world: &World) -> bool {
    let waits = world.waits();
    let has_traffic = || world.journal().entries().iter().any(|entry| is_socket_body(&entry.body));
    waits.has_connected_nodes || !waits.outside_peers.is_empty() || (waits.uses_sockets && has_traffic())
}

/// Returns the times of the faults that can affect a node. A call that the journal lacks can also fail during the recovery.
fn fault_times(world: &World, node: usize, reaction: Duration) -> Spans {
    let has_all_calls = !has_unseen_calls(world) && world.journal().is_complete();
    let after = if has_all_calls { reaction } else { recovery_time(world.settings()) };
    let faults = world.faults().iter();
    faults
        .filter(|window| window.has_effect() && reached_nodes(world, &window.action).contains(&node))
        .map(|window| (window.from, window.to.map_or(Instant::END, |to| to + after)))
        .collect()
}

/// Returns `None` if the response is no error. An error without a code counts as a crash.
fn error_code(response: &Entry, index: &CallIndex) -> Option<ErrorCode> {
    let code = || field(response, "code").and_then(|code| code.as_i64()).map_or(ErrorCode::CRASH, ErrorCode);
    index.is_error(response.index()).then(code)
}

/// Whether a handler chooses this code. A runtime sends the others for a handler that is missing or has failed.
const fn is_refusal(code: ErrorCode) -> bool {
    !matches!(code, ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST | ErrorCode::CRASH)
}

const fn is_about_key(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::KEY_DOES_NOT_EXIST | ErrorCode::KEY_ALREADY_EXISTS | ErrorCode::PRECONDITION_FAILED
    )
}
