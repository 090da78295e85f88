//! Recognises nodes that forward the same requests in a circle.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use serde::Deserialize;
use serde_json::{Map, Value};

/// Maximum requests of a sample. The next one starts a new sample.
const REQUESTS_MAX: usize = 10_000;

/// A line of a node.
#[derive(Deserialize)]
pub(super) struct Message {
    src: String,
    dest: String,
    pub(super) body: Map<String, Value>,
}

/// A sample of the requests of one exchange.
#[derive(Default)]
pub(super) struct Forwards {
    /// The hashes of each body without its `msg_id`, together with its sender, and together with its receiver.
    sent: BTreeSet<u64>,
    received: BTreeSet<u64>,
    requests: usize,
    /// The requests whose sender has already sent and received their body.
    repeats: usize,
}

impl Forwards {
    pub(super) fn add(&mut self, Message { src, dest, mut body }: Message) {
        if body.get("in_reply_to").is_some_and(|id| !id.is_null()) {
            return;
        }
        if self.requests == REQUESTS_MAX {
            *self = Self::default();
        }

        body.remove("msg_id");
        let [at_sender, at_receiver] = [src, dest].map(|node| {
            let mut hasher = DefaultHasher::new();
            (node, &body).hash(&mut hasher);
            hasher.finish()
        });
        self.requests += 1;
        if !self.sent.insert(at_sender) && self.received.contains(&at_sender) {
            self.repeats += 1;
        }
        self.received.insert(at_receiver);
    }

    /// Whether most requests have come back to an earlier sender. The gossip of a timer can look the same.
    pub(super) const fn are_circling(&self) -> bool {
        2 * self.repeats > self.requests
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// `message` returns the sender, the receiver and the value of each request.
    fn sample(count: usize, message: fn(usize) -> (usize, usize, usize)) -> Forwards {
        let mut forwards = Forwards::default();
        for id in 0..count {
            let (src, dest, value) = message(id);
            let body = json!({"msg_id": id, "value": value});
            let line = json!({"src": format!("n{src}"), "dest": format!("n{dest}"), "body": body});
            forwards.add(serde_json::from_value(line).unwrap());
        }
        forwards
    }

    #[test]
    fn only_a_value_that_returns_to_its_sender_circles() {
        assert!(sample(20, |id| (id % 3, (id + 1) % 3, 7)).are_circling());
        assert!(!sample(20, |id| (id % 3, (id + 1) % 3, id)).are_circling(), "new values");
        assert!(!sample(20, |_| (0, 1, 7)).are_circling(), "retries");
    }

    #[test]
    fn a_full_sample_starts_again() {
        let lengths = [REQUESTS_MAX, REQUESTS_MAX + 1].map(|count| sample(count, |id| (0, 1, id)).sent.len());
        assert_eq!(lengths, [REQUESTS_MAX, 1]);
    }
}
