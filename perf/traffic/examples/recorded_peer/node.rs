//! Writes messages from fixed pieces, and keeps the pending calls.

use std::collections::{HashMap, VecDeque};
use std::hint::black_box;
use std::time::Duration;

use rustix::stdio::stdout;
use serde::Serialize;
use traffic::recorded::{Planned, State};

const TIMEOUT_SECONDS: u64 = 600;

type Table<T> = HashMap<u64, T, foldhash::fast::RandomState>;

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

/// The sender and the `msg_id` of a request.
#[derive(Clone, Copy)]
pub struct Client {
    name: Name<15>,
    pub msg_id: u64,
}

impl Client {
    pub fn new(name: &[u8], msg_id: u64) -> Self {
        Self { name: Name::new(name), msg_id }
    }

    pub fn name(&self) -> &[u8] {
        self.name.as_bytes()
    }
}

/// A client that waits for the counter.
#[derive(Clone, Copy)]
pub struct Waiting {
    pub client: Client,
    pub delta: Option<i64>,
}

/// A client that waits for the responses of several peers.
pub struct Join {
    pub client: Client,
    pub sum: i64,
    pub missing: usize,
}

pub struct Node<Call = Waiting> {
    pub state: State,
    /// The start of each message, up to its receiver.
    pub head: Vec<u8>,
    pub out: Vec<u8>,
    /// The `msg_id` of the next message.
    next: u64,
    pub pending: Table<Call>,
    /// The unfinished joins and quorums, by the `msg_id` of their first call.
    pub joins: Table<Join>,
    /// All calls have the same timeout, so a queue is in order.
    pub deadlines: VecDeque<(Duration, u64)>,
    pub now: Duration,
}

impl<Call> Node<Call> {
    pub fn new(state: State) -> Self {
        Self {
            state,
            head: Vec::new(),
            out: Vec::new(),
            next: 0,
            pending: Table::default(),
            joins: Table::default(),
            deadlines: VecDeque::new(),
            now: Duration::ZERO,
        }
    }

    #[inline(always)]
    pub fn start(&mut self, dest: &[u8], text: &str) -> &mut Self {
        self.out.extend_from_slice(&self.head);
        self.out.extend_from_slice(dest);
        self.text(r#"","body":{"type":"#).text(text)
    }

    #[inline(always)]
    pub fn text(&mut self, text: &str) -> &mut Self {
        self.out.extend_from_slice(text.as_bytes());
        self
    }

    #[inline(always)]
    pub fn number(&mut self, number: impl itoa::Integer) -> &mut Self {
        self.text(itoa::Buffer::new().format(number))
    }

    #[inline(always)]
    pub fn value(&mut self, value: &(impl Serialize + ?Sized)) -> &mut Self {
        serde_json::to_writer(&mut self.out, value).unwrap();
        self
    }

    #[inline(always)]
    pub fn values(&mut self, range: std::ops::Range<usize>) -> &mut Self {
        serde_json::to_writer(&mut self.out, &self.state.values[range]).unwrap();
        self
    }

    #[inline(always)]
    fn end(&mut self) {
        let id = self.next;
        self.next += 1;
        self.text(r#","msg_id":"#).number(id).text("}}\n");
    }

    #[inline(always)]
    pub fn reply(&mut self, to: u64) {
        self.text(r#","in_reply_to":"#).number(to).end();
    }

    #[inline(always)]
    pub fn end_call(&mut self, call: Call) {
        self.pending.insert(self.next, call);
        self.deadlines.push_back((self.now + Duration::from_secs(TIMEOUT_SECONDS), self.next));
        self.end();
    }

    /// Returns the key of a new join, which needs `missing` responses.
    #[inline(always)]
    pub fn start_join(&mut self, client: Client, missing: usize) -> u64 {
        self.joins.insert(self.next, Join { client, sum: 0, missing });
        self.next
    }

    pub fn flush(&mut self) {
        let mut rest = &self.out[..];
        while !rest.is_empty() {
            rest = &rest[rustix::io::write(stdout(), rest).unwrap()..];
        }
        self.out.clear();
    }
}

impl Node {
    #[inline(always)]
    pub fn call_if_planned(&mut self) {
        if let Some((peer, planned)) = self.state.next_call() {
            self.call(peer.as_bytes(), planned);
        }
    }

    fn call(&mut self, peer: &[u8], planned: Planned) {
        let (index, term) = (self.state.count % 100, black_box(1_u64));
        match planned {
            Planned::BroadcastMany => self.start(peer, r#""broadcast_many","messages":"#).values(20..21),
            Planned::RequestVote => self
                .start(peer, r#""request_vote","term":"#)
                .number(term)
                .text(r#","candidate_id":"n1","last_log_index":"#)
                .number(index)
                .text(r#","last_log_term":"#)
                .number(term),
            Planned::AppendEntries => self
                .start(peer, r#""append_entries","term":"#)
                .number(term)
                .text(r#","prev_log_index":"#)
                .number(index)
                .text(r#","prev_log_term":"#)
                .number(term)
                .text(r#","leader_commit":"#)
                .number(index)
                .text(r#","entries":"#)
                .values(0..0),
            Planned::Read => self.start(peer, r#""read","key":"#).value("n0.15"),
            Planned::Write => {
                self.start(peer, r#""write","key":"#).value("n0.15").text(r#","value":"#).values(0..4)
            }
            Planned::Cas => {
                self.start(peer, r#""cas","key":"root","from":"#).values(0..8).text(r#","to":"#).values(1..9)
            }
        }
        .end_call(Waiting { client: Client::new(b"", 0), delta: None });
    }
}
