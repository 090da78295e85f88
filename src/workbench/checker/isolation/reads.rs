//! Anomalies that are found in reads, without a search for cycles.

use std::iter::successors;
use std::mem::replace;

use super::notes::Notes;
use super::versions::{Access, Versions};
use crate::workbench::checker::Completion;
use crate::workbench::checker::models::Anomaly;
use crate::workbench::checker::transactions::{Action, MicroOp, NONE, Version, number};
use crate::workbench::text::format::list;

/// Maximum number of clients in the description of a lost update.
const CLIENTS_SHOWN: usize = 4;

impl Versions<'_> {
    /// Records reads of wrong values, and reads that contradict their own transaction.
    pub fn note_reads(&self, notes: &mut Notes) {
        let history = self.history;
        // For each key: the last read or write so far.
        let mut newest = vec![NONE; history.keys.len()];
        // For each micro-operation: the previous micro-operation of its transaction on its key.
        let mut before = vec![NONE; history.ops.len()];
        // For each version: the last read that returned it.
        let mut returned_by = vec![NONE; history.versions.len()];
        let committed = self.committed_elements();
        for (transaction, ops) in history.successful() {
            for op in ops.clone() {
                if history.ops[op].action == Action::Unread {
                    continue;
                }
                let earlier = replace(&mut newest[history.ops[op].key as usize], number(op));
                if earlier != NONE && earlier as usize >= ops.start {
                    before[op] = earlier;
                }
                let Some(elements) = history.elements(op) else { continue };
                if !self.is_right((transaction, op), elements, &committed) {
                    self.note_elements((transaction, op), elements, &mut returned_by, notes);
                }
                if before[op] != NONE {
                    self.note_contradiction((transaction, op), elements, &before, notes);
                }
            }
        }
    }

    /// For each list: the number of elements before the first one that is repeated, or that no committed transaction wrote.
    fn committed_elements(&self) -> Vec<usize> {
        let history = self.history;
        let mut list_of = vec![NONE; history.versions.len()];
        let count = |(number, list): (u32, &Vec<u32>)| {
            let is_wrong = |&element: &u32| {
                replace(&mut list_of[element as usize], number) == number || !self.is_committed(element)
            };
            list.iter().position(is_wrong).unwrap_or(list.len())
        };
        (0..).zip(&history.lists).map(count).collect()
    }

    fn is_committed(&self, version: u32) -> bool {
        !matches!(self.history.completion_of_writer(version), None | Some(Completion::Fail))
    }

    /// Whether all elements are certainly right, by the result of [`committed_elements`](Self::committed_elements).
    fn is_right(&self, (reader, op): (u32, usize), elements: &[u32], committed: &[usize]) -> bool {
        let history = self.history;
        let Some(&last) = elements.last() else { return true };
        let are_committed = match history.ops[op].action {
            Action::ReadList { list, .. } => elements.len() <= committed[list as usize],
            _ => self.is_committed(last),
        };
        let is_later_write =
            |op: &MicroOp| matches!(op.action, Action::Write(version) if elements.contains(&version));
        are_committed
            && !history.versions[last as usize].is_intermediate
            && !history.ops[op + 1..history.ops_of(reader).end].iter().any(is_later_write)
    }

    /// Records wrong elements of a list, or the wrong value of a register.
    fn note_elements(
        &self,
        (reader, op): (u32, usize),
        elements: &[u32],
        returned_by: &mut [u32],
        notes: &mut Notes,
    ) {
        let history = self.history;
        let mut found = Vec::new();
        for (at, &element) in elements.iter().enumerate() {
            let Version { value, writer, op: written, is_intermediate, .. } =
                history.versions[element as usize];
            let completion = history.completion_of_writer(element);
            let is_unfinished = is_intermediate && writer != reader && completion != Some(Completion::Fail);
            let wrong = [
                (Anomaly::GarbageRead, completion.is_none()),
                (
                    Anomaly::DuplicateElements,
                    replace(&mut returned_by[element as usize], number(op)) == number(op),
                ),
                (Anomaly::G1a, completion == Some(Completion::Fail)),
                (Anomaly::G1b, is_unfinished && at + 1 == elements.len()),
                (Anomaly::FutureRead, writer == reader && written as usize > op),
            ];
            for (anomaly, _) in wrong.into_iter().filter(|of| of.1) {
                // Report each anomaly only once for a read.
                if found.contains(&anomaly) {
                    continue;
                }
                found.push(anomaly);
                notes.note(anomaly, || {
                    let (wrote, more) = self.verbs();
                    let writer = history.who(writer);
                    let (name, reason) = match anomaly {
                        Anomaly::GarbageRead => {
                            ("garbage read", format!("but no transaction {wrote} {value}"))
                        }
                        Anomaly::DuplicateElements => {
                            ("duplicate element", format!("but {value} was appended once"))
                        }
                        Anomaly::G1a => (
                            "aborted read (G1a)",
                            format!("but the transaction of {writer} that {wrote} {value} failed"),
                        ),
                        Anomaly::G1b => {
                            ("intermediate read (G1b)", format!("but the transaction of {writer} {more} it"))
                        }
                        _ => ("future read", format!("then {wrote} {value} to it")),
                    };
                    let (reader, shown) = (history.who(reader), history.shown(elements, at));
                    format!("{name}: {reader} read {shown} from key {}, {reason}", self.key_name(element))
                });
            }
        }
    }

    /// Records a read that contradicts earlier micro-operations of its transaction. `before` has, for each micro-operation, the
    /// previous micro-operation of its transaction on its key.
    fn note_contradiction(
        &self,
        (reader, op): (u32, usize),
        elements: &[u32],
        before: &[u32],
        notes: &mut Notes,
    ) {
        let history = self.history;
        // The last read of the key and the writes after that read. For a register, only the last read or write.
        let (mut read, mut written) = (None, Vec::new());
        for earlier in successors(Some(before[op]), |&op| before.get(op as usize).copied()) {
            match history.ops.get(earlier as usize).map(|op| op.action) {
                Some(Action::Write(version)) => written.insert(0, version),
                Some(_) => read = history.elements(earlier as usize),
                None => break,
            }
            if read.is_some() || !history.has_lists {
                break;
            }
        }
        let is_start =
            |read: &[u32]| elements.starts_with(read) && elements.len() == read.len() + written.len();
        if elements.ends_with(&written) && read.is_none_or(is_start) {
            return;
        }
        notes.note(Anomaly::Internal, || {
            let key = history.keys[history.ops[op].key as usize].name;
            let shown = |elements: &[u32]| history.shown(elements, elements.len());
            let read = read.map(|read| format!("read {} from key {key}", shown(read)));
            let written = written
                .iter()
                .map(|&version| format!("{} {} to key {key}", self.verbs().0, self.value(version)));
            let earlier = list(read.into_iter().chain(written));
            format!(
                "internal contradiction: {} {earlier}, then read {}",
                history.who(reader),
                shown(elements)
            )
        });
    }

    /// Records lost updates: several transactions read the same version of a key, then wrote the key.
    pub fn note_lost_updates(&self, accesses: &[Access], notes: &mut Notes) {
        let updates = accesses.iter().filter(|access| access.written.is_some());
        let mut updates: Vec<(u32, u32)> =
            updates.filter_map(|access| Some((access.read?, access.transaction))).collect();
        updates.sort_unstable();
        for group in updates.chunk_by(|a, b| a.0 == b.0).filter(|group| group.len() > 1) {
            notes.note(Anomaly::LostUpdate, || {
                let clients =
                    list(group.iter().take(CLIENTS_SHOWN).map(|update| self.history.client(update.1)));
                let (version, (_, more)) = (group[0].0, self.verbs());
                let (value, key) = (self.value(version), self.key_name(version));
                format!("lost update: {clients} read {value} from key {key} and {more} it")
            });
        }
    }
}
