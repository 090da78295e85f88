//! The messages that a process polled and sent.

use std::collections::{BTreeMap, HashSet};

use super::history::{Key, Start, Witness};

/// The state of a process for each of its keys.
#[derive(Default)]
pub(super) struct Process {
    pub(super) last_polled: BTreeMap<Key, LastPolled>,
    pub(super) last_sent: BTreeMap<Key, Sent>,
    /// The highest offset that the process polled, or -1.
    pub(super) highest_offsets: BTreeMap<Key, i64>,
}

/// The last message of a key that a process polled.
#[derive(Clone, Copy)]
pub(super) struct LastPolled {
    pub(super) witness: Witness,
    /// Whether a poll has failed since then, which can have advanced the client's offset.
    pub(super) may_skip: bool,
}

/// A message that a process sent.
pub(super) struct Sent {
    /// The index of the message in the log.
    pub(super) index: u32,
    pub(super) witness: Witness,
}

impl Process {
    /// Removes the state of all other keys, and sets the offsets at which new keys start.
    pub(super) fn assign(&mut self, keys: &[Key], start: Start, committed: &[(Key, i64)]) {
        if start == Start::Rewind {
            *self = Self::default();
        }

        let assigned: HashSet<Key> = keys.iter().copied().collect();
        self.last_polled.retain(|key, _| assigned.contains(key));
        self.last_sent.retain(|key, _| assigned.contains(key));
        self.highest_offsets.retain(|key, _| assigned.contains(key));

        let committed = if start == Start::Committed { committed } else { &[] };
        for key in keys {
            let commit = committed.iter().rfind(|(committed_key, _)| committed_key == key);
            self.highest_offsets.entry(*key).or_insert(commit.map_or(-1, |(_, offset)| *offset));
        }
    }
}
