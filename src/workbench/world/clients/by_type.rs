//! The results of the requests of operations, by node and type. One operation can have several requests.

use std::collections::BTreeMap;

use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::history::interval::Interval;

/// See the [module](self).
#[derive(Debug, Default)]
pub(crate) struct RequestsByType {
    /// Has an entry for each node and type that is [handled](RequestEnd::is_handled): the start of its latest success.
    handled: BTreeMap<(usize, &'static str), Option<Instant>>,
    /// The requests that have not succeeded, in the order of their ends.
    pub(crate) failed: Vec<EndedRequest>,
    /// The index in `failed` of each request without a response, by its client and `msg_id`.
    hung: BTreeMap<(usize, u64), usize>,
    /// For each node and type, the time from the start of its request to the latest late response.
    late: BTreeMap<(usize, &'static str), Interval>,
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
    /// The response has followed the timeout.
    Late,
}

impl RequestsByType {
    pub(super) fn add(&mut self, request: EndedRequest, client: usize, msg_id: u64) {
        let has_succeeded = request.end == RequestEnd::Success;
        if request.end.is_handled() {
            let latest = self.handled.entry((request.node, request.kind)).or_default();
            *latest = (*latest).max(has_succeeded.then_some(request.interval.invoked));
        }
        if request.end == RequestEnd::Timeout {
            self.hung.insert((client, msg_id), self.failed.len());
        }
        if !has_succeeded {
            self.failed.push(request);
        }
    }

    /// Notes a response that no client waits for. If its request has timed out, the node was only slow.
    pub(super) fn note_late_response(&mut self, client: usize, msg_id: u64, now: Instant) {
        if let Some(index) = self.hung.remove(&(client, msg_id)) {
            let request = &mut self.failed[index];
            request.end = RequestEnd::Late;
            self.late.insert((request.node, request.kind), Interval { completed: now, ..request.interval });
        }
    }

    /// Whether a request of this type has succeeded at a node, or was refused by it.
    pub(crate) fn has_handled(&self, node: usize, kind: &'static str) -> bool {
        self.handled.contains_key(&(node, kind))
    }

    /// Returns the types that a node [has handled](Self::has_handled).
    pub(crate) fn handled_at(&self, node: usize) -> impl Iterator<Item = &'static str> {
        self.handled.keys().filter(move |(other, _)| *other == node).map(|&(_, kind)| kind)
    }

    /// The start of the latest request that has succeeded, among those with the node and type of this one.
    pub(crate) fn latest_success(&self, request: &EndedRequest) -> Option<Instant> {
        *self.handled.get(&(request.node, request.kind))?
    }

    /// Whether the node of a request has since responded late to its type, or to an earlier request that it can wait behind.
    pub(crate) fn precedes_late_response(&self, request: &EndedRequest) -> bool {
        let invoked = request.interval.invoked;
        let mut of_node = self.late.range((request.node, "")..(request.node + 1, ""));
        of_node.any(|(&(_, kind), late)| {
            invoked < late.completed && (kind == request.kind || late.invoked <= invoked)
        })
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
                | Self::Late
                | Self::Error(Code::TIMEOUT | Code::NOT_SUPPORTED | Code::MALFORMED_REQUEST | Code::CRASH)
        )
    }
}
