//! The logs of all keys, and the facts about each message.

use super::history::{Action, History, Key, Message, count};
use crate::time::Instant;
use crate::workbench::checker::{Completion, Interval};

/// A message that an operation showed at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sighting {
    pub(super) key: Key,
    pub(super) offset: i64,
    /// The time of the response.
    pub(super) at: Instant,
    /// The operation's place in the history.
    pub(super) operation: u32,
    pub(super) message: Message,
}

/// The logs of all keys, one after the other.
pub(super) struct Logs<'a> {
    pub(super) history: &'a History,
    /// Sorted by key and offset. If a message was seen several times at one offset, only the first time is stored.
    pub(super) sightings: Vec<Sighting>,
    /// The key and offset of each index.
    pub(super) offsets: Vec<(Key, i64)>,
    /// The first message that was seen at each index.
    pub(super) picked: Vec<Message>,
    pub(super) facts: Vec<Facts>,
}

/// The facts about a message. Operations are given by their places in the history.
#[derive(Clone, Copy, Default)]
pub(super) struct Facts {
    /// The first send.
    pub(super) sent: Option<u32>,
    /// The first send that was acknowledged.
    pub(super) sent_ok: Option<u32>,
    /// The first send that failed.
    pub(super) sent_fail: Option<u32>,
    /// Whether a send succeeded or is indeterminate.
    pub(super) may_be_sent: bool,
    /// The successful poll that first returned the message.
    pub(super) read_ok: Option<u32>,
    /// The first and the last index of the message.
    pub(super) first: Option<u32>,
    pub(super) last: Option<u32>,
    /// The last index at which this message is the first message that was seen.
    pub(super) index: Option<u32>,
}

impl<'a> Logs<'a> {
    pub(super) fn of(history: &'a History) -> Self {
        let mut facts = facts(history);
        // Polls return each message many times, in most cases at the same offset. Keep only the first copy at an offset.
        let mut of_message: Vec<Option<Sighting>> = vec![None; facts.len()];
        let mut sightings = Vec::new();
        for (place, operation) in (0..).zip(&history.operations) {
            for (offset, message) in operation.seen() {
                let (key, at) = (history.key_of(message), operation.interval.completed);
                let sighting = Sighting { key, offset, at, operation: place, message };
                match &mut of_message[message.0 as usize] {
                    Some(first) if first.offset != offset => sightings.push(sighting),
                    Some(first) => *first = sighting.min(*first),
                    none => *none = Some(sighting),
                }
            }
        }
        sightings.reserve_exact(facts.len());
        sightings.extend(of_message.into_iter().flatten());
        sightings.sort_unstable_by_key(|of| (of.key, of.offset, of.message, of.at, of.operation));
        sightings.dedup_by_key(|of| (of.key, of.offset, of.message));
        sightings.sort_unstable();

        let (mut offsets, mut picked) =
            (Vec::with_capacity(sightings.len()), Vec::with_capacity(sightings.len()));
        for &Sighting { key, offset, message, .. } in &sightings {
            let of = &mut facts[message.0 as usize];
            if offsets.last() != Some(&(key, offset)) {
                of.index = Some(count(offsets.len()));
                offsets.push((key, offset));
                picked.push(message);
            }
            of.last = Some(count(offsets.len() - 1));
            of.first = of.first.or(of.last);
        }
        Self { history, sightings, offsets, picked, facts }
    }

    pub(super) fn facts(&self, message: Message) -> Facts {
        self.facts[message.0 as usize]
    }

    pub(super) fn offset_of(&self, message: Message) -> Option<i64> {
        self.facts(message).last.map(|place| self.offsets[place as usize].1)
    }
}

/// The facts that do not depend on the logs.
fn facts(history: &History) -> Vec<Facts> {
    let mut facts = vec![Facts::default(); history.messages.len()];
    let at = |place: u32| history.operations[place as usize].interval;
    let earlier = |slot: &mut Option<u32>, place: u32, time: fn(Interval) -> Instant| {
        if slot.is_none_or(|old| time(at(place)) < time(at(old))) {
            *slot = Some(place);
        }
    };
    for (place, operation) in (0..).zip(&history.operations) {
        match &operation.action {
            Action::Send { message, .. } => {
                let of = &mut facts[message.0 as usize];
                earlier(&mut of.sent, place, |interval| interval.invoked);
                match operation.completion {
                    Completion::Ok => earlier(&mut of.sent_ok, place, |interval| interval.completed),
                    Completion::Fail => earlier(&mut of.sent_fail, place, |interval| interval.completed),
                    Completion::Info => {}
                }
                of.may_be_sent |= operation.completion != Completion::Fail;
            }
            Action::Poll { .. } if operation.completion == Completion::Ok => {
                for (_, message) in operation.seen() {
                    let read = &mut facts[message.0 as usize].read_ok;
                    earlier(read, place, |interval| interval.completed);
                }
            }
            _ => {}
        }
    }
    facts
}
