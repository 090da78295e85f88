//! The logs of all keys, and the facts about each message.

use super::history::{Action, History, Key, Message, OperationId, Witness, to_u32};
use crate::time::Instant;
use crate::workbench::checker::{Completion, Interval};

/// A message that an operation showed at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sighting {
    pub(super) key: Key,
    pub(super) offset: i64,
    /// The time of the response.
    pub(super) at: Instant,
    pub(super) operation: OperationId,
    pub(super) message: Message,
}

impl Sighting {
    pub(super) const fn witness(&self) -> Witness {
        Witness::new(self.operation, self.offset, self.message)
    }
}

/// The logs of all keys, one after the other.
pub(super) struct Logs<'a> {
    pub(super) history: &'a History,
    /// Sorted by key and offset. If a message was seen several times at one offset, only the first time is stored.
    pub(super) sightings: Vec<Sighting>,
    /// The key and offset of each index.
    pub(super) offsets: Vec<(Key, i64)>,
    /// The first message that was seen at each index.
    first_messages: Vec<Message>,
    /// The facts about each message.
    pub(super) facts: Vec<Facts>,
}

/// The facts about a message.
#[derive(Clone, Copy, Default)]
pub(super) struct Facts {
    pub(super) first_send: Option<OperationId>,
    /// The first send that was acknowledged.
    pub(super) ok_send: Option<OperationId>,
    /// The first send that failed.
    pub(super) failed_send: Option<OperationId>,
    /// Whether a send succeeded or is indeterminate.
    pub(super) may_be_sent: bool,
    /// The successful poll that first returned the message.
    pub(super) ok_poll: Option<OperationId>,
    pub(super) first_index: Option<u32>,
    pub(super) last_index: Option<u32>,
    /// The last index at which this message is the first message that was seen.
    pub(super) index: Option<u32>,
}

impl<'a> Logs<'a> {
    pub(super) fn new(history: &'a History) -> Self {
        let mut facts = sends_and_polls(history);
        let sightings = sightings(history);

        let mut offsets = Vec::with_capacity(sightings.len());
        let mut first_messages = Vec::with_capacity(sightings.len());
        for &Sighting { key, offset, message, .. } in &sightings {
            let facts = &mut facts[message.index()];
            if offsets.last() != Some(&(key, offset)) {
                facts.index = Some(to_u32(offsets.len()));
                offsets.push((key, offset));
                first_messages.push(message);
            }
            let index = to_u32(offsets.len() - 1);
            facts.first_index.get_or_insert(index);
            facts.last_index = Some(index);
        }
        Self { history, sightings, offsets, first_messages, facts }
    }

    pub(super) fn messages(&self) -> impl Iterator<Item = (Message, &Facts)> {
        (0..).map(Message).zip(&self.facts)
    }

    pub(super) fn facts(&self, message: Message) -> &Facts {
        &self.facts[message.index()]
    }

    pub(super) fn offset_at(&self, index: u32) -> i64 {
        self.offsets[index as usize].1
    }

    /// The first message that was seen at an index.
    pub(super) fn message_at(&self, index: u32) -> Message {
        self.first_messages[index as usize]
    }

    pub(super) fn last_offset(&self, message: Message) -> Option<i64> {
        self.facts(message).last_index.map(|index| self.offset_at(index))
    }

    /// The index of the message of a witness.
    pub(super) fn index_of(&self, witness: Witness) -> Option<u32> {
        self.facts(witness.message?).index
    }

    /// Returns an operation as the witness of a message at its last offset.
    pub(super) fn witness(&self, operation: OperationId, message: Message) -> Witness {
        Witness { operation, message: Some(message), offset: self.last_offset(message) }
    }
}

/// Returns the first sighting of each message at each of its offsets, sorted.
fn sightings(history: &History) -> Vec<Sighting> {
    // Polls return each message many times, in most cases at the same offset. Keep only the first copy at that offset.
    let mut by_message: Vec<Option<Sighting>> = vec![None; history.messages.len()];
    let mut sightings = Vec::new();
    for (id, operation) in history.numbered() {
        let at = operation.interval.completed;
        for (offset, message) in operation.seen() {
            let sighting = Sighting { key: history.key_of(message), offset, at, operation: id, message };
            match &mut by_message[message.index()] {
                Some(first) if first.offset != offset => sightings.push(sighting),
                Some(first) => *first = sighting.min(*first),
                empty => *empty = Some(sighting),
            }
        }
    }
    sightings.reserve_exact(by_message.len());
    sightings.extend(by_message.into_iter().flatten());

    // Remove the later copies at the other offsets of a message.
    sightings.sort_unstable_by_key(|seen| (seen.key, seen.offset, seen.message, seen.at, seen.operation));
    sightings.dedup_by_key(|seen| (seen.key, seen.offset, seen.message));

    sightings.sort_unstable();
    sightings
}

/// Returns the facts about each message, without its indices.
fn sends_and_polls(history: &History) -> Vec<Facts> {
    let mut facts = vec![Facts::default(); history.messages.len()];
    for (id, operation) in history.numbered() {
        let keep_first = |slot: &mut Option<OperationId>, time: fn(Interval) -> Instant| {
            if slot.is_none_or(|kept| time(operation.interval) < time(history.operation(kept).interval)) {
                *slot = Some(id);
            }
        };
        match &operation.action {
            Action::Send { message, .. } => {
                let facts = &mut facts[message.index()];
                keep_first(&mut facts.first_send, |interval| interval.invoked);
                match operation.completion {
                    Completion::Ok => keep_first(&mut facts.ok_send, |interval| interval.completed),
                    Completion::Fail => keep_first(&mut facts.failed_send, |interval| interval.completed),
                    Completion::Info => {}
                }
                facts.may_be_sent |= operation.completion != Completion::Fail;
            }
            Action::Poll { .. } if operation.completion == Completion::Ok => {
                for (_, message) in operation.seen() {
                    keep_first(&mut facts[message.index()].ok_poll, |interval| interval.completed);
                }
            }
            _ => {}
        }
    }
    facts
}
