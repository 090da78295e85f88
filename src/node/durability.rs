//! Holds the output of a turn until the records of this turn are durable.
//!
//! At the end of a turn, the turn's lines are moved out of the output. They are moved back when the records of this and all
//! earlier turns are committed. Later output is held as well, because it can depend on records that are not durable.

use std::mem;

use crate::store::Records;
use crate::wire::out::OutBuffer;

/// The records of a node that are not durable yet, and the lines that depend on them.
#[derive(Debug, Default)]
pub(super) struct TurnLog {
    /// The records of the commit in progress.
    committing: Option<Records>,
    /// The lines that wait for the commit in progress.
    held: Vec<u8>,
    /// The records of the next commit.
    pub(super) next: Records,
    /// The lines that wait for the next commit.
    held_for_next: Vec<u8>,
}

impl TurnLog {
    /// Whether there are records that are not durable.
    #[inline(always)]
    pub(super) const fn is_busy(&self) -> bool {
        self.committing.is_some() || !self.next.is_empty()
    }

    /// Number of bytes that are held.
    pub(super) const fn held_len(&self) -> usize {
        self.held.len() + self.held_for_next.len()
    }

    /// Holds the output of a turn: `out` from `start` on.
    pub(super) fn hold(&mut self, start: usize, out: &mut OutBuffer) {
        out.take_from(start, &mut self.held_for_next);
    }

    /// Starts the next commit and returns its records, unless a commit is in progress.
    #[inline]
    pub(super) fn poll(&mut self) -> Option<&Records> {
        if self.committing.is_some() || self.next.is_empty() {
            return None;
        }

        mem::swap(&mut self.held, &mut self.held_for_next);
        self.committing = Some(mem::take(&mut self.next));
        self.committing.as_ref()
    }

    /// Ends the commit, and moves the output that was held for it to `out`.
    pub(super) fn handle_durable(&mut self, out: &mut OutBuffer) {
        let Some(mut records) = self.committing.take() else { return };
        out.append_lines(&self.held);
        self.held.clear();

        // Without further records, the later output depends only on this commit.
        if self.next.is_empty() {
            out.append_lines(&self.held_for_next);
            self.held_for_next.clear();
            records.clear();
            self.next = records;
        }
    }
}
