//! Finds the moments at which a node changes its behaviour, as at the start or end of an election.
//!
//! Many bugs need a fault at such a moment. The types of messages show these moments without knowledge of the protocol.

use std::collections::BTreeMap;

use crate::time::{Duration, Instant};

/// A type is new if its node has not sent it for this time. Most heartbeats are more frequent.
const QUIET: Duration = Duration::from_millis(600);

/// Maximum types of one node, and maximum bytes of a type. Other types are never new.
const TYPES_MAX: usize = 64;
const TYPE_BYTES_MAX: usize = 256;

/// When each node last sent each type of message to another node or a service.
#[derive(Debug)]
pub(super) struct Novelty {
    by_node: Vec<BTreeMap<Box<str>, Instant>>,
}

impl Novelty {
    pub(super) fn new(nodes: usize) -> Self {
        Self { by_node: vec![BTreeMap::new(); nodes] }
    }

    /// Notes a message. Returns whether its type is new.
    pub(super) fn note(&mut self, node: usize, kind: &str, now: Instant) -> bool {
        let types = &mut self.by_node[node];
        if let Some(sent) = types.get_mut(kind) {
            return now - std::mem::replace(sent, now) >= QUIET;
        }

        let has_room = types.len() < TYPES_MAX && kind.len() <= TYPE_BYTES_MAX;
        if has_room {
            types.insert(kind.into(), now);
        }
        has_room
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_type_is_new_after_a_quiet_time() {
        let mut novelty = Novelty::new(2);
        let sent = [(0, 0), (0, 500), (1, 500), (0, 1_000), (0, 1_600)];
        let are_new =
            sent.map(|(node, millis)| novelty.note(node, "vote", Instant::from_micros(millis * 1_000)));
        assert_eq!(are_new, [true, false, true, false, true]);
    }

    #[test]
    fn types_above_the_limits_are_not_kept() {
        let mut novelty = Novelty::new(1);
        assert!(!novelty.note(0, &"x".repeat(TYPE_BYTES_MAX + 1), Instant::START));
        let new = (0..100).filter(|number| novelty.note(0, &number.to_string(), Instant::START));
        assert_eq!(new.count(), TYPES_MAX);
    }
}
