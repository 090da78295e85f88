//! The requests that have no response yet.

use std::collections::VecDeque;
use std::time::Duration;

use super::error::MessageError;
use crate::workbench::workload::Rpc;

/// Maximum number of requests from the oldest pending one to the newest.
const SLOTS_MAX: usize = 1 << 18;

#[derive(Clone, Copy)]
pub(super) struct Request {
    pub rpc: &'static Rpc,
    /// The time at which the request's latency starts.
    pub due: Duration,
    /// The index of the receiver.
    pub node: u16,
    /// Whether its response shows that the node has all [written](super::written) values.
    pub is_check: bool,
}

/// Pending requests by their consecutive `msg_id`s. Responses can arrive in any order.
pub(super) struct Pending {
    /// A slot is empty after its response. The first slot is never empty.
    slots: VecDeque<Option<Request>>,
    first_id: u64,
    len: usize,
    oldest_since: Duration,
}

/// The pending request with the lowest `msg_id`.
pub(super) struct Oldest {
    pub msg_id: u64,
    pub request: Request,
    /// The time at which it became the oldest. Its timeout starts here, so a long queue is not a missing response.
    pub since: Duration,
}

impl Pending {
    pub(super) const FIRST_ID: u64 = 1;

    pub(super) const fn new() -> Self {
        Self { slots: VecDeque::new(), first_id: Self::FIRST_ID, len: 0, oldest_since: Duration::ZERO }
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_full(&self) -> bool {
        self.slots.len() == SLOTS_MAX
    }

    pub(super) fn next_id(&self) -> u64 {
        self.first_id + self.slots.len() as u64
    }

    pub(super) fn oldest(&self) -> Option<Oldest> {
        let request = *self.iter().next()?;
        Some(Oldest { msg_id: self.first_id, request, since: self.oldest_since })
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Request> {
        self.slots.iter().flatten()
    }

    /// Adds the request with the [next id](Self::next_id).
    pub(super) fn push(&mut self, request: Request, now: Duration) {
        debug_assert!(!self.is_full());
        if self.slots.is_empty() {
            self.oldest_since = now;
        }
        self.slots.push_back(Some(request));
        self.len += 1;
    }

    /// Keeps one request for each time, at which its latency starts. Later requests were not sent, and are removed.
    pub(super) fn keep_sent(&mut self, times: impl ExactSizeIterator<Item = Duration>) {
        debug_assert_eq!(self.len, self.slots.len(), "no request has a response");
        self.slots.truncate(times.len());
        self.len = self.slots.len();
        for (request, due) in self.slots.iter_mut().flatten().zip(times) {
            request.due = due;
        }
    }

    #[inline]
    pub(super) fn remove(&mut self, msg_id: u64, now: Duration) -> Result<Request, MessageError> {
        if !(Self::FIRST_ID..self.next_id()).contains(&msg_id) {
            return Err(MessageError::UnknownRequest);
        }
        let Some(request) = self.take(msg_id) else { return Err(MessageError::Duplicate) };
        self.len -= 1;

        while let Some(None) = self.slots.front() {
            self.slots.pop_front();
            self.first_id += 1;
            self.oldest_since = now;
        }
        Ok(request)
    }

    fn take(&mut self, msg_id: u64) -> Option<Request> {
        let index = usize::try_from(msg_id.checked_sub(self.first_id)?).ok()?;
        self.slots[index].take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(1);

    fn pending(count: usize) -> Pending {
        static PING: Rpc = Rpc::new("ping", "pong", "");
        let mut pending = Pending::new();
        for _ in 0..count {
            pending
                .push(Request { rpc: &PING, due: Duration::ZERO, node: 0, is_check: false }, Duration::ZERO);
        }
        pending
    }

    #[test]
    fn each_request_has_one_response_in_any_order() {
        let mut pending = pending(3);
        for msg_id in [2, 1, 3] {
            assert!(pending.remove(msg_id, NOW).is_ok());
            assert_eq!(pending.remove(msg_id, NOW).err(), Some(MessageError::Duplicate));
        }
        for msg_id in [0, 4, u64::MAX] {
            assert_eq!(pending.remove(msg_id, NOW).err(), Some(MessageError::UnknownRequest));
        }
    }

    #[test]
    fn only_the_oldest_response_restarts_the_timeout_and_frees_slots() {
        let mut pending = pending(SLOTS_MAX);
        pending.remove(2, NOW).unwrap();
        assert!(pending.is_full());
        assert_eq!(pending.oldest().unwrap().since, Duration::ZERO);

        pending.remove(1, NOW).unwrap();
        assert!(!pending.is_full());
        assert_eq!(pending.oldest().unwrap().since, NOW);
    }
}
