//! The messages that a process polled and sent.

use std::collections::{BTreeMap, HashSet};

use super::history::{Key, Spot, Start};

#[derive(Default)]
pub(super) struct Process {
    /// For each key: the last message that the process polled.
    pub(super) read: BTreeMap<Key, Spot>,
    /// For each key: the last message that the process sent, with the index of the message in the log.
    pub(super) sent: BTreeMap<Key, (u32, Spot)>,
    /// For each key: the highest offset that the process polled, or -1.
    pub(super) position: BTreeMap<Key, i64>,
}

impl Process {
    pub(super) fn assign(&mut self, keys: &[Key], start: Start, committed: &[(Key, i64)]) {
        if start == Start::Rewind {
            *self = Self::default();
        }
        let assigned: HashSet<Key> = keys.iter().copied().collect();
        self.read.retain(|key, _| assigned.contains(key));
        self.sent.retain(|key, _| assigned.contains(key));
        self.position.retain(|key, _| assigned.contains(key));
        let committed = if start == Start::Committed { committed } else { &[] };
        for key in keys {
            let committed = committed.iter().rfind(|(of, _)| of == key);
            self.position.entry(*key).or_insert(committed.map_or(-1, |(_, offset)| *offset));
        }
    }
}
