//! Responses that no client waits for: late responses, repeated responses, and responses that match no request.

use std::collections::{BTreeMap, BTreeSet};

use crate::time::Instant;
use crate::workbench::cluster::UnexpectedReplies;

/// See the [module](self).
#[derive(Debug, Default)]
pub(crate) struct Unexpected {
    /// Responses after the client's timeout.
    pub(crate) late: UnexpectedReplies,
    /// The clients of workers that Maelstrom would have closed, with the cause and the last `msg_id` before it.
    closed: BTreeMap<usize, (Closing, u64)>,
    /// The first message to a client that Maelstrom would have closed.
    pub(crate) first_to_closed: Option<ToClosed>,
    /// Second and later responses to a request.
    pub(crate) repeated: UnexpectedReplies,
    /// Responses that match no request.
    pub(crate) stray: UnexpectedReplies,
    /// The number of all requests that timed out.
    pub(crate) timeouts: u64,
    /// Requests that timed out and still have no response, by client and `msg_id`.
    timed_out: BTreeSet<(usize, u64)>,
}

/// Why Maelstrom closes a client.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Closing {
    Timeout,
    InitOk,
    IndeterminateError,
}

/// A message to a client that Maelstrom would have closed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ToClosed {
    pub(crate) node: usize,
    pub(crate) at: Instant,
    pub(crate) after: Closing,
}

impl Unexpected {
    pub(super) fn note_timeout(&mut self, client: usize, msg_id: u64) {
        self.timeouts += 1;
        self.timed_out.insert((client, msg_id));
    }

    /// Notes that Maelstrom would close a client after its request with this `msg_id`.
    pub(super) fn close(&mut self, client: usize, cause: Closing, msg_id: u64) {
        self.closed.insert(client, (cause, msg_id));
    }

    /// Returns why Maelstrom would have closed the receiver of a response.
    ///
    /// Our client can stay open after a request without an effect. Its later requests stand for those of a new client.
    pub(super) fn closing(&self, client: usize, is_open: bool, in_reply_to: Option<u64>) -> Option<Closing> {
        let &(cause, last) = self.closed.get(&client)?;
        (!is_open || in_reply_to.is_some_and(|msg_id| msg_id <= last)).then_some(cause)
    }

    /// Counts a response to a client that has sent this many requests. Returns whether the response matches a request.
    pub(super) fn note(&mut self, client: usize, sent: u64, in_reply_to: Option<u64>, line: &[u8]) -> bool {
        let Some(msg_id) = in_reply_to.filter(|msg_id| (1..=sent).contains(msg_id)) else {
            self.stray.note(line);
            return false;
        };

        if self.timed_out.remove(&(client, msg_id)) {
            self.late.note(line);
        } else {
            self.repeated.note(line);
        }
        true
    }
}
