//! The results of the requests of operations, by node and type. One operation can have several requests.

use std::collections::BTreeMap;

use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::history::interval::Interval;

/// See the [module](self).
#[derive(Debug, Default)]
pub(crate) struct RequestsByType {
    /// Has an entry for each node and type that has got a response, in time or not.
    responses: BTreeMap<(usize, &'static str), Responses>,
    /// The requests that were not handled, unless their node had handled their type before.
    pub(crate) failed: Vec<EndedRequest>,
    /// The requests that have timed out and got no late response, by their client and `msg_id`.
    hung: BTreeMap<(usize, u64), EndedRequest>,
}

#[derive(Debug, Default)]
struct Responses {
    /// Whether a request has succeeded or was refused.
    has_handled: bool,
    /// The start of the latest request with a response, or the time of a late response: further requests can wait behind it.
    latest: Instant,
    /// The same without the [refusals](RequestEnd::is_refusal_by_state) that can precede the work of a handler.
    latest_other: Instant,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct EndedRequest {
    pub(crate) node: usize,
    pub(crate) kind: &'static str,
    /// The index of its operation in the history.
    pub(crate) operation: usize,
    /// From the start of its operation until its response or timeout.
    pub(crate) interval: Interval,
    pub(crate) end: RequestEnd,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestEnd {
    Success,
    Error(ErrorCode),
    Timeout,
}

impl RequestsByType {
    pub(super) fn add(&mut self, request: EndedRequest, client: usize, msg_id: u64) {
        if request.end == RequestEnd::Timeout {
            self.hung.insert((client, msg_id), request);
        } else {
            self.note_response(&request, request.interval.invoked).has_handled |= request.end.is_handled();
        }
        if !request.end.is_handled() && !self.has_handled(request.node, request.kind) {
            self.failed.push(request);
        }
    }

    /// Notes a response that no client waits for. If its request has timed out, the node was only slow.
    pub(super) fn note_late_response(&mut self, client: usize, msg_id: u64, now: Instant) {
        if let Some(request) = self.hung.remove(&(client, msg_id)) {
            self.note_response(&request, now);
        }
    }

    fn note_response(&mut self, request: &EndedRequest, at: Instant) -> &mut Responses {
        let responses = self.responses.entry((request.node, request.kind)).or_default();
        responses.latest = responses.latest.max(at);
        if !request.end.is_refusal_by_state() {
            responses.latest_other = responses.latest_other.max(at);
        }
        responses
    }

    /// Whether a request of this type has succeeded at a node, or was refused by it.
    pub(crate) fn has_handled(&self, node: usize, kind: &'static str) -> bool {
        self.responses.get(&(node, kind)).is_some_and(|responses| responses.has_handled)
    }

    /// Returns each node and type that [`has_handled`](Self::has_handled) is true for.
    pub(crate) fn handled(&self) -> impl Iterator<Item = (usize, &'static str)> {
        self.responses.iter().filter(|(_, responses)| responses.has_handled).map(|(&key, _)| key)
    }

    /// Returns the requests that never got a response, in any order.
    pub(crate) fn hung(&self) -> impl Iterator<Item = &EndedRequest> {
        self.hung.values()
    }

    /// Whether the node of a request has responded to a later request of the same type, or late to any.
    pub(crate) fn has_later_response(&self, request: &EndedRequest) -> bool {
        let responses = self.responses.get(&(request.node, request.kind));
        responses.is_some_and(|responses| responses.latest > request.interval.invoked)
    }

    /// Whether all such responses, if there are any, are refusals because of the state of the tested object.
    pub(crate) fn has_only_later_refusals(&self, request: &EndedRequest) -> bool {
        let responses = self.responses.get(&(request.node, request.kind));
        responses.is_none_or(|responses| responses.latest_other <= request.interval.invoked)
    }
}

impl EndedRequest {
    pub(crate) const fn error_code(&self) -> Option<ErrorCode> {
        if let RequestEnd::Error(code) = self.end { Some(code) } else { None }
    }
}

impl RequestEnd {
    /// Whether the request has succeeded, or the node has refused it. With error 0, the node only reports a timeout.
    pub(crate) const fn is_handled(self) -> bool {
        use ErrorCode as Code;
        !matches!(
            self,
            Self::Timeout
                | Self::Error(Code::TIMEOUT | Code::NOT_SUPPORTED | Code::MALFORMED_REQUEST | Code::CRASH)
        )
    }

    const fn is_refusal_by_state(self) -> bool {
        use ErrorCode as Code;
        matches!(
            self,
            Self::Error(
                Code::ABORT
                    | Code::KEY_DOES_NOT_EXIST
                    | Code::KEY_ALREADY_EXISTS
                    | Code::PRECONDITION_FAILED
                    | Code::TXN_CONFLICT
            )
        )
    }
}
