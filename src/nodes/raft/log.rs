//! The log of a server: a snapshot and the entries after it (Raft paper, §5.3 and §7).

use std::mem;
use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Serialize, Serializer};
use smol_str::SmolStr;

use super::registers::Command;
use crate::nodes::batch::batch_len;

pub(super) type Term = u64;

/// The index of an entry, from 1.
pub(super) type Index = u64;

/// An entry of the log. The log, its record and the message to each follower share one copy.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "Proposal")]
pub(super) struct Entry(Arc<Proposal>);

/// A command, its client, and the term of the leader that received it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Proposal {
    pub(super) term: Term,
    pub(super) client: SmolStr,
    pub(super) msg_id: u64,
    /// `None` in the first entry of each leader.
    pub(super) command: Option<Command>,
}

impl Entry {
    #[inline]
    pub(super) fn no_op(term: Term) -> Self {
        Proposal { term, client: SmolStr::default(), msg_id: 0, command: None }.into()
    }
}

impl From<Proposal> for Entry {
    #[inline]
    fn from(proposal: Proposal) -> Self {
        Self(Arc::new(proposal))
    }
}

impl Deref for Entry {
    type Target = Proposal;

    #[inline]
    fn deref(&self) -> &Proposal {
        &self.0
    }
}

impl Serialize for Entry {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

/// The log: see the [module](self).
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Log {
    snapshot_index: Index,
    snapshot_term: Term,
    /// The entries after the snapshot.
    entries: Vec<Entry>,
    /// Entries that the snapshot includes. New entries free them, which shortens the pause for the snapshot.
    #[serde(skip)]
    compacted: Vec<Entry>,
}

impl Log {
    /// The last index in the snapshot.
    #[inline]
    pub(super) const fn snapshot_index(&self) -> Index {
        self.snapshot_index
    }

    #[inline]
    pub(super) const fn last_index(&self) -> Index {
        self.snapshot_index + self.entries.len() as Index
    }

    #[inline]
    pub(super) fn last_term(&self) -> Term {
        self.entries.last().map_or(self.snapshot_term, |entry| entry.term)
    }

    /// Returns the entry at an index. `None` if the snapshot includes the entry, or if the log does not have it.
    #[inline]
    pub(super) fn entry(&self, index: Index) -> Option<&Entry> {
        let offset = index.checked_sub(self.snapshot_index + 1)?;
        self.entries.get(usize::try_from(offset).ok()?)
    }

    /// The term of the entry at an index, if known.
    #[inline]
    pub(super) fn term(&self, index: Index) -> Option<Term> {
        if index == self.snapshot_index {
            Some(self.snapshot_term)
        } else {
            self.entry(index).map(|entry| entry.term)
        }
    }

    /// At most `max` entries after an index, which fit in a message.
    #[inline]
    pub(super) fn entries_after(&self, index: Index, max: usize) -> &[Entry] {
        let later = &self.entries[self.count_up_to(index)..];
        let sizes = later.iter().take(max).map(|entry| entry.command.as_ref().map_or(0, Command::bytes));
        &later[..batch_len(sizes)]
    }

    /// Replaces the entries after an index.
    #[inline]
    pub(super) fn replace_after(&mut self, index: Index, entries: &[Entry]) {
        match self.compacted.len().saturating_sub(2 * entries.len()) {
            0 => self.compacted = Vec::new(),
            left => self.compacted.truncate(left),
        }

        self.entries.truncate(self.count_up_to(index));
        self.entries.extend_from_slice(entries);
    }

    /// Removes the entries up to an index. The snapshot must include these entries.
    #[inline]
    pub(super) fn compact(&mut self, index: Index) {
        if let Some(term) = self.term(index) {
            let later = self.entries.split_off(self.count_up_to(index));
            self.compacted = mem::replace(&mut self.entries, later);
            self.snapshot_index = index;
            self.snapshot_term = term;
        }
    }

    /// Starts the log with the leader's snapshot. Keeps later entries only if the log has the last entry of the snapshot.
    #[inline]
    pub(super) fn start_from(&mut self, index: Index, term: Term) {
        if self.term(index) == Some(term) {
            return self.compact(index);
        }

        self.entries.clear();
        self.snapshot_index = index;
        self.snapshot_term = term;
    }

    /// Number of stored entries up to an index.
    #[inline]
    fn count_up_to(&self, index: Index) -> usize {
        let count = usize::try_from(index.saturating_sub(self.snapshot_index)).unwrap_or(usize::MAX);
        count.min(self.entries.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_new_entry_frees_two_compacted_ones() {
        let mut log = Log::default();
        log.replace_after(0, &[1, 2, 3, 4].map(Entry::no_op));
        log.compact(3);
        assert_eq!((log.entry(3).is_none(), log.term(3), log.term(4)), (true, Some(3), Some(4)));

        for left in [1, 0] {
            log.replace_after(log.last_index(), &[Entry::no_op(4)]);
            assert_eq!(log.compacted.len(), left);
        }
        assert_eq!(log.compacted.capacity(), 0);
    }
}
