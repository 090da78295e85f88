//! The results of the requests of operations, by node and type. One operation can have several requests.

use std::collections::BTreeSet;

use crate::wire::error::ErrorCode;
use crate::workbench::history::interval::Interval;

/// See the [module](self).
#[derive(Debug, Default)]
pub(crate) struct RequestsByType {
    /// The node and the type of each request that succeeded or was refused.
    pub(crate) handled: BTreeSet<(usize, &'static str)>,
    /// The other requests, unless their node had handled their type before.
    pub(crate) failed: Vec<EndedRequest>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct EndedRequest {
    pub(crate) node: usize,
    pub(crate) kind: &'static str,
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
    pub(super) fn add(&mut self, request: EndedRequest) {
        let key = (request.node, request.kind);
        if request.end.is_handled() {
            self.handled.insert(key);
        } else if !self.handled.contains(&key) {
            self.failed.push(request);
        }
    }
}

impl RequestEnd {
    /// Whether the request has succeeded, or the node has refused it. With error 0, the node only reports a timeout.
    const fn is_handled(self) -> bool {
        use ErrorCode as Code;
        !matches!(
            self,
            Self::Timeout
                | Self::Error(Code::TIMEOUT | Code::NOT_SUPPORTED | Code::MALFORMED_REQUEST | Code::CRASH)
        )
    }
}
