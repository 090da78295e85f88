//! Adds the changes of received calls and deliveries to the node's commits, and recovers them.

use std::mem;

use super::journal::{Change, State, parse};
use crate::node::core::Core;
use crate::store::{BadRecord, CALLS_MARK};

/// The records are written again when their size exceeds twice the size of the last whole tables, plus this many bytes.
const OUTDATED_KEPT: usize = 64 * 1024;

impl Core {
    /// Applies a record of calls, without its mark.
    pub(in crate::node) fn recover_calls(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        let (received, outbox) = (&mut self.writer.received, &mut self.outbox);
        self.journal.is_used = true;
        self.journal.length += CALLS_MARK.len() + record.len();
        if record.is_empty() {
            received.clear();
            outbox.clear();
            return Ok(());
        }

        let (change, name, peer, fields) = parse(record)
            .ok_or_else(|| BadRecord("a record of the node's calls has an unknown form".to_owned()))?;
        match change {
            Change::Entry(state) => received.recover(&peer, &name, Some(state), fields),
            Change::Floor => received.recover(&peer, &name, None, fields),
            Change::Delivery => outbox.recover(&peer, name.call, fields),
            Change::Delivered => drop(outbox.remove(&peer, name.call)),
        }
        // A node without records saves these too.
        if !matches!(change, Change::Entry(State::Refused | State::Unavailable) | Change::Floor) {
            self.log.note_use();
        }
        Ok(())
    }

    /// Records that a snapshot replaces the records of the log, and of the next commit.
    #[inline(never)]
    pub(in crate::node) fn note_snapshot(&mut self) {
        let mut next = self.log.records_of_calls().iter();
        self.journal.is_dropped |=
            !self.journal.survives_snapshots || next.any(|record| record.starts_with(CALLS_MARK));
    }

    /// Adds the changes of a step to the commit of its records.
    #[inline(never)]
    pub(in crate::node) fn save_calls(&mut self) {
        let Self { journal, outbox, writer, log, .. } = self;
        let received = &mut writer.received;
        // Before `init`, the log can still turn out to belong to another node.
        if self.cluster.is_none() {
            return;
        }
        if log.lacks_folder {
            return received.changes.clear();
        }

        // Any record or message can depend on what a handler has done so far.
        if mem::take(&mut writer.effects.has_any) {
            received.save_running();
        }
        received.saves_all = log.is_used();
        let is_new_log = log.is_used() && mem::take(&mut journal.lacks_entries);
        let is_dropped = mem::take(&mut journal.is_dropped);
        let added = received.changes.byte_len() + outbox.changes.byte_len();
        if added == 0 && !is_new_log && !is_dropped {
            return;
        }

        let records = log.records_of_calls();
        let before = records.byte_len();
        journal.length += added;
        if is_new_log || is_dropped || journal.length > 2 * journal.whole + OUTDATED_KEPT {
            records.push(CALLS_MARK);
            received.save_all(records);
            outbox.save_all(records);
            journal.whole = records.byte_len() - before;
            journal.length = journal.whole;
        } else {
            records.append(&received.changes);
            records.append(&outbox.changes);
        }
        received.changes.clear();
        outbox.changes.clear();
    }
}
