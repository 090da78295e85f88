//! Responses that no client waits for: late responses, repeated responses, and responses that match no request.

use std::collections::BTreeSet;

use crate::workbench::cluster::UnexpectedReplies;

/// See the [module](self).
#[derive(Debug, Default)]
pub struct Unexpected {
    /// Responses after the client's timeout.
    pub late: UnexpectedReplies,
    /// Second and later responses to a request.
    pub repeated: UnexpectedReplies,
    /// Responses that match no request.
    pub stray: UnexpectedReplies,
    /// Requests that timed out and still have no response, by client and `msg_id`.
    given_up: BTreeSet<(usize, u64)>,
}

impl Unexpected {
    /// Notes that a request timed out.
    pub(super) fn give_up(&mut self, client: usize, msg_id: u64) {
        self.given_up.insert((client, msg_id));
    }

    /// Counts a response to a client that has sent this many requests. Returns whether the response matches a request.
    pub(super) fn note(&mut self, client: usize, sent: u64, in_reply_to: Option<u64>, line: &[u8]) -> bool {
        let number = in_reply_to.filter(|number| (1..=sent).contains(number));
        let replies = match number {
            Some(number) if self.given_up.remove(&(client, number)) => &mut self.late,
            Some(_) => &mut self.repeated,
            None => &mut self.stray,
        };
        replies.note(line);
        number.is_some()
    }
}
