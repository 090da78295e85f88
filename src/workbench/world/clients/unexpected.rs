//! Responses that no client waits for: late responses, repeated responses, and responses that match no request.

use std::collections::BTreeSet;

use crate::time::Instant;
use crate::workbench::cluster::UnexpectedReplies;

/// See the [module](self).
#[derive(Debug, Default)]
pub(crate) struct Unexpected {
    /// Responses after the client's timeout.
    pub(crate) late: UnexpectedReplies,
    /// The clients that Maelstrom would have closed after a timeout.
    pub(super) closed: BTreeSet<usize>,
    /// The node and the time of the first late response to such a client.
    pub(crate) first_to_closed: Option<(usize, Instant)>,
    /// Second and later responses to a request.
    pub(crate) repeated: UnexpectedReplies,
    /// Responses that match no request.
    pub(crate) stray: UnexpectedReplies,
    /// The number of all requests that timed out.
    pub(crate) timeouts: u64,
    /// Requests that timed out and still have no response, by client and `msg_id`.
    timed_out: BTreeSet<(usize, u64)>,
}

impl Unexpected {
    pub(super) fn note_timeout(&mut self, client: usize, msg_id: u64) {
        self.timeouts += 1;
        self.timed_out.insert((client, msg_id));
    }

    /// Whether a response is late, and Maelstrom would have closed its client.
    pub(super) fn is_to_closed(&self, client: usize, in_reply_to: Option<u64>) -> bool {
        self.closed.contains(&client)
            && in_reply_to.is_some_and(|msg_id| self.timed_out.contains(&(client, msg_id)))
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
