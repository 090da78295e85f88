//! The pending calls and their deadlines. A call is never retried, and a timeout ends the program.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, poll};
use rustix::stdio::stdin;
use traffic::state::TIMEOUT;

use crate::output::Client;

pub type Table<T> = HashMap<u64, T, foldhash::fast::RandomState>;

/// Stores a `Call` for each pending call.
pub struct Calls<Call> {
    /// The calls by their `msg_id`.
    pub pending: Table<Call>,
    /// Deadlines and their calls. All calls have the same timeout, so the queue is in order.
    deadlines: VecDeque<(Duration, u64)>,
    started: Instant,
    /// The time since `started`. The clock is read at most once for each read of stdin.
    now: Option<Duration>,
}

impl<Call> Calls<Call> {
    pub fn new() -> Self {
        Self { pending: Table::default(), deadlines: VecDeque::new(), started: Instant::now(), now: None }
    }

    /// Adds a call with a timeout.
    #[inline(always)]
    pub fn insert(&mut self, msg_id: u64, call: Call) {
        let deadline = self.now() + Duration::from(TIMEOUT);
        self.pending.insert(msg_id, call);
        self.deadlines.push_back((deadline, msg_id));
    }

    /// Removes a call. Its deadline stays until it is the first in the queue.
    #[inline(always)]
    pub fn remove(&mut self, in_reply_to: u64) -> Call {
        self.pending.remove(&in_reply_to).expect("the call is pending")
    }

    /// Removes the deadlines that precede that of the oldest pending call.
    #[inline(always)]
    pub fn remove_old_deadlines(&mut self) {
        if self.pending.is_empty() {
            self.deadlines.clear();
        }
        while self.deadlines.front().is_some_and(|(_, call)| !self.pending.contains_key(call)) {
            self.deadlines.pop_front();
        }
    }

    /// Waits for input until the next deadline. Without a deadline it returns at once, and the read waits.
    #[inline(always)]
    pub fn wait(&mut self) {
        if let Some(&(deadline, _)) = self.deadlines.front() {
            let timeout = deadline.checked_sub(self.now()).expect("a call timed out").try_into().unwrap();
            let ready = poll(&mut [PollFd::new(&stdin(), PollFlags::IN)], Some(&timeout)).unwrap();
            assert!(ready > 0, "a call timed out");
        }
        self.now = None;
    }

    #[inline(always)]
    fn now(&mut self) -> Duration {
        *self.now.get_or_insert_with(|| self.started.elapsed())
    }
}

/// A [`Client`] that waits for a call.
#[derive(Clone, Copy)]
pub struct Waiter {
    name: Name<15>,
    msg_id: u64,
}

impl Waiter {
    #[inline(always)]
    pub fn new(client: Client<'_>) -> Self {
        Self { name: Name::new(client.name), msg_id: client.msg_id }
    }

    #[inline(always)]
    pub fn client(&self) -> Client<'_> {
        Client { name: self.name.as_bytes(), msg_id: self.msg_id }
    }
}

/// A string of at most `N` bytes, stored without an allocation.
#[derive(Clone, Copy)]
pub struct Name<const N: usize> {
    bytes: [u8; N],
    length: u8,
}

impl<const N: usize> Name<N> {
    pub fn new(text: &[u8]) -> Self {
        let mut bytes = [0; N];
        bytes[..text.len()].copy_from_slice(text);
        Self { bytes, length: text.len().try_into().unwrap() }
    }

    fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.length.into()]
    }

    pub fn as_str(&self) -> &str {
        str::from_utf8(self.as_bytes()).unwrap()
    }
}
