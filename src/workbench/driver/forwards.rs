//! Recognises nodes that forward the same requests in a circle.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::time::Instant;

/// Maximum requests that are compared. The next one starts a new comparison.
const REQUESTS_MAX: usize = 10_000;

/// A line of a node.
#[derive(Deserialize)]
pub(super) struct Message {
    src: String,
    dest: String,
    pub(super) body: Map<String, Value>,
}

/// Recent requests. Each is a hash of its body without the `msg_id`.
#[derive(Default)]
pub(super) struct Forwards {
    /// When each link first had each request.
    sent: BTreeMap<u64, Instant>,
    /// Each request, together with its receiver.
    received: BTreeSet<u64>,
    requests: usize,
    /// The requests that their link had at an earlier time, and that their sender has received.
    repeats: usize,
}

impl Forwards {
    pub(super) fn add(&mut self, now: Instant, Message { src, dest, mut body }: Message) {
        if body.get("in_reply_to").is_some_and(|id| !id.is_null()) {
            return;
        }
        if self.requests == REQUESTS_MAX {
            *self = Self::default();
        }

        body.remove("msg_id");
        // This hasher has no random keys, so a seed repeats.
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        let body = hasher.hash_one(body);
        let first_sent = *self.sent.entry(hasher.hash_one((&src, &dest, body))).or_insert(now);
        if first_sent < now && self.received.contains(&hasher.hash_one((src, body))) {
            self.repeats += 1;
        }
        self.received.insert(hasher.hash_one((dest, body)));
        self.requests += 1;
    }

    /// Whether most requests have come back to an earlier sender. Several rounds of a timer's gossip look the same.
    pub(super) const fn are_circling(&self) -> bool {
        2 * self.repeats > self.requests
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// `message` returns the time, the sender, the receiver and the value of each request.
    fn forwards(count: usize, message: fn(usize) -> [usize; 4]) -> Forwards {
        let mut forwards = Forwards::default();
        for id in 0..count {
            let [at, src, dest, value] = message(id);
            let body = json!({"msg_id": id, "value": value});
            let line = json!({"src": format!("n{src}"), "dest": format!("n{dest}"), "body": body});
            forwards.add(Instant::from_micros(at as u64), serde_json::from_value(line).unwrap());
        }
        forwards
    }

    #[test]
    fn only_a_value_that_returns_to_its_link_circles() {
        assert!(forwards(20, |id| [id, id % 3, (id + 1) % 3, 7]).are_circling());
        assert!(!forwards(20, |id| [id, id % 3, (id + 1) % 3, id]).are_circling(), "new values");
        assert!(!forwards(20, |id| [id, 0, 1, 7]).are_circling(), "retries");
        assert!(!forwards(20, |id| [0, id % 2, (id + 1) % 2, 7]).are_circling(), "copies at one time");
        assert!(!forwards(25, |id| [id, id % 5, id / 5, 7]).are_circling(), "one round of gossip");
    }

    #[test]
    fn a_full_comparison_starts_again() {
        let lengths =
            [REQUESTS_MAX, REQUESTS_MAX + 1].map(|count| forwards(count, |id| [0, 0, 1, id]).sent.len());
        assert_eq!(lengths, [REQUESTS_MAX, 1]);
    }
}
