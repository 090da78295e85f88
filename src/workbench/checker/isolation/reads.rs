//! Anomalies that are found in reads, without a search for cycles.

use std::mem::replace;

use super::cycle::members;
use super::notes::Notes;
use super::versions::{Access, Versions};
use crate::workbench::checker::Completion;
use crate::workbench::checker::models::Anomaly;
use crate::workbench::checker::transactions::{Action, MicroOp, NONE, number};
use crate::workbench::text::format::list;

/// Maximum number of clients in the description of a lost update.
const CLIENTS_SHOWN: usize = 4;

/// A read of a successful transaction.
#[derive(Clone, Copy)]
struct Read<'a> {
    transaction: u32,
    op: usize,
    /// The elements of the list, or the value of the register.
    elements: &'a [u32],
}

impl Versions<'_> {
    /// Records reads of wrong values, and reads that contradict their own transaction.
    pub(crate) fn note_reads(&self, notes: &mut Notes) {
        let history = self.history;
        // For each key: the last read or write so far.
        let mut last_op = vec![NONE; history.keys.len()];
        // For each micro-operation: the previous micro-operation of its transaction on its key.
        let mut previous_op = vec![NONE; history.ops.len()];
        // For each version: the last read that returned it.
        let mut returned_by = vec![NONE; history.versions.len()];
        let committed_lengths = self.committed_lengths();

        for (transaction, ops) in history.successful() {
            for op in ops.clone() {
                if history.ops[op].action == Action::Unread {
                    continue;
                }
                let earlier = replace(&mut last_op[history.ops[op].key as usize], number(op));
                if earlier != NONE && earlier as usize >= ops.start {
                    previous_op[op] = earlier;
                }

                let Some(elements) = history.elements(op) else { continue };
                let read = Read { transaction, op, elements };
                if !self.is_certainly_valid(read, &committed_lengths) {
                    self.note_elements(read, &mut returned_by, notes);
                }
                if previous_op[op] != NONE {
                    self.note_contradiction(read, &previous_op, notes);
                }
            }
        }
    }

    /// For each list: the number of elements before the first one that is repeated, or that no committed transaction wrote.
    fn committed_lengths(&self) -> Vec<usize> {
        let history = self.history;
        let mut last_list = vec![NONE; history.versions.len()];
        let mut lengths = Vec::with_capacity(history.lists.len());
        for (index, list) in (0..).zip(&history.lists) {
            let first_wrong = list.iter().position(|&element| {
                let is_repeated = replace(&mut last_list[element as usize], index) == index;
                is_repeated || !self.is_committed(element)
            });
            lengths.push(first_wrong.unwrap_or(list.len()));
        }
        lengths
    }

    fn is_committed(&self, version: u32) -> bool {
        !matches!(self.history.completion_of_writer(version), None | Some(Completion::Fail))
    }

    /// A fast test that spares most reads a check of each element.
    fn is_certainly_valid(&self, read: Read<'_>, committed_lengths: &[usize]) -> bool {
        let history = self.history;
        let Some(&last) = read.elements.last() else { return true };
        let are_committed = match history.ops[read.op].action {
            Action::ReadList { list, .. } => read.elements.len() <= committed_lengths[list as usize],
            _ => self.is_committed(last),
        };
        if !are_committed || history.versions[last as usize].is_intermediate {
            return false;
        }

        let later_ops = &history.ops[read.op + 1..history.ops_of(read.transaction).end];
        let was_read =
            |op: &MicroOp| matches!(op.action, Action::Write(version) if read.elements.contains(&version));
        !later_ops.iter().any(was_read)
    }

    /// Records wrong elements of a list, or the wrong value of a register. Each anomaly counts once for a read.
    fn note_elements(&self, read: Read<'_>, returned_by: &mut [u32], notes: &mut Notes) {
        let history = self.history;
        let op = number(read.op);
        let mut found = Vec::new();

        for (index, &element) in read.elements.iter().enumerate() {
            let version = history.versions[element as usize];
            let completion = history.completion_of_writer(element);
            let has_failed = completion == Some(Completion::Fail);
            let is_own = version.writer == read.transaction;
            let is_last = index + 1 == read.elements.len();
            let is_repeated = replace(&mut returned_by[element as usize], op) == op;

            for (anomaly, is_present) in [
                (Anomaly::GarbageRead, completion.is_none()),
                (Anomaly::DuplicateElements, is_repeated),
                (Anomaly::G1a, has_failed),
                (Anomaly::G1b, version.is_intermediate && is_last && !is_own && !has_failed),
                (Anomaly::FutureRead, is_own && version.op > op),
            ] {
                if is_present && !found.contains(&anomaly) {
                    found.push(anomaly);
                    let witnesses = || members(history, [read.transaction, version.writer]);
                    notes.note_witnessed(anomaly, witnesses, || self.describe_element(anomaly, read, index));
                }
            }
        }
    }

    /// Describes the anomaly of the element at an index of a read.
    fn describe_element(&self, anomaly: Anomaly, read: Read<'_>, index: usize) -> String {
        let history = self.history;
        let element = read.elements[index];
        let value = self.value(element);
        let writer = history.client_and_time(history.versions[element as usize].writer);
        let wrote = history.write_verb();
        let replaced = history.overwrite_verb();

        let (name, reason) = match anomaly {
            Anomaly::GarbageRead => ("garbage read", format!("but no transaction {wrote} {value}")),
            Anomaly::DuplicateElements => ("duplicate element", format!("but {value} was appended once")),
            Anomaly::G1a => {
                ("aborted read (G1a)", format!("but the transaction of {writer} that {wrote} {value} failed"))
            }
            Anomaly::G1b => {
                ("intermediate read (G1b)", format!("but the transaction of {writer} {replaced} it"))
            }
            _ => ("future read", format!("then {wrote} {value} to it")),
        };

        let reader = history.client_and_time(read.transaction);
        let elements = history.format_elements(read.elements, index);
        format!("{name}: {reader} read {elements} from key {}, {reason}", self.key_name(element))
    }

    /// Records a read that contradicts earlier micro-operations of its transaction.
    fn note_contradiction(&self, read: Read<'_>, previous_op: &[u32], notes: &mut Notes) {
        let history = self.history;
        let expected = self.expected_by_transaction(read.op, previous_op);
        if expected.allows(read.elements) {
            return;
        }

        let witnesses = || members(history, [read.transaction]);
        notes.note_witnessed(Anomaly::Internal, witnesses, || {
            let key = history.key_name(history.ops[read.op].key);
            let mut earlier = Vec::new();
            if let Some(elements) = expected.last_read {
                earlier.push(format!(
                    "read {} from key {key}",
                    history.format_elements(elements, elements.len())
                ));
            }
            for &version in &expected.written {
                earlier.push(format!("{} {} to key {key}", history.write_verb(), self.value(version)));
            }

            let reader = history.client_and_time(read.transaction);
            let elements = history.format_elements(read.elements, read.elements.len());
            format!("internal contradiction: {reader} {}, then read {elements}", list(earlier))
        });
    }

    /// Follows the earlier micro-operations of a read's transaction on its key, back to the last read.
    fn expected_by_transaction(&self, op: usize, previous_op: &[u32]) -> Expected<'_> {
        let history = self.history;
        let mut expected = Expected { last_read: None, written: Vec::new() };
        let mut earlier = previous_op[op];
        while earlier != NONE {
            match history.ops[earlier as usize].action {
                Action::Write(version) => expected.written.insert(0, version),
                _ => expected.last_read = history.elements(earlier as usize),
            }
            if expected.last_read.is_some() || !history.has_lists {
                break;
            }
            earlier = previous_op[earlier as usize];
        }
        expected
    }

    /// Records lost updates: several transactions read the same version of a key, then wrote the key.
    pub(crate) fn note_lost_updates(&self, accesses: &[Access], notes: &mut Notes) {
        let history = self.history;
        let mut updates = Vec::new();
        for access in accesses {
            if let Access { read: Some(version), written: Some(_), transaction, .. } = *access {
                updates.push(Update { version, transaction });
            }
        }
        updates.sort_unstable();

        for group in updates.chunk_by(|a, b| a.version == b.version).filter(|group| group.len() > 1) {
            let witnesses =
                || members(history, group.iter().take(CLIENTS_SHOWN).map(|update| update.transaction));
            notes.note_witnessed(Anomaly::LostUpdate, witnesses, || {
                let clients =
                    list(group.iter().take(CLIENTS_SHOWN).map(|update| history.client(update.transaction)));
                let key = self.key_name(group[0].version);
                let value = self.value(group[0].version);
                format!(
                    "lost update: {clients} read {value} from key {key} and {} it",
                    history.overwrite_verb()
                )
            });
        }
    }
}

/// What a transaction did to a key before a read. For a register, only its last read or write.
struct Expected<'a> {
    last_read: Option<&'a [u32]>,
    /// The writes after the last read.
    written: Vec<u32>,
}

impl Expected<'_> {
    fn allows(&self, elements: &[u32]) -> bool {
        let Some(before_writes) = elements.strip_suffix(&self.written[..]) else { return false };
        self.last_read.is_none_or(|last_read| last_read == before_writes)
    }
}

/// A transaction that read a version, then wrote its key.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Update {
    version: u32,
    transaction: u32,
}
