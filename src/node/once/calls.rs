//! The received calls of one series: their entries, and the deliveries that have overtaken another.

use std::collections::BTreeMap;
use std::ops::Range;

use super::journal::State;
use super::number_map::NumberMap;
use crate::label::{Label, WHOLE};
use crate::rpc::name::{AttemptName, Series};
use crate::rpc::window::{SIZE_MAX, cost};
use crate::wire::envelope::OwnedBody;
use crate::wire::error::ErrorCode;

#[derive(Debug)]
pub(super) struct Calls {
    /// The index of the sender.
    pub(super) sender: usize,
    pub(super) series: Series,
    /// A call below this number has ended, unless it has an entry.
    pub(super) floor: u64,
    pub(super) entries: NumberMap<Entry>,
    /// The calls that have run, and whose entries were [dropped](Self::drop_responses). The ranges ascend.
    pub(super) dropped: Vec<Range<u64>>,
    /// The newest attempt of each delivery that waits for its predecessor.
    held: BTreeMap<u64, (AttemptName, OwnedBody)>,
    held_cost: usize,
}

#[derive(Debug, Default)]
pub(super) struct Entry {
    pub(super) state: State,
    /// Whether this process has seen the first attempt.
    pub(super) has_first: bool,
    /// The attempt for which the handler has run last.
    pub(super) attempt: u64,
    /// The code of the response, if it is an error.
    pub(super) code: Option<ErrorCode>,
    /// The fields of the response, without its ids.
    pub(super) response: Label<WHOLE, 64>,
}

impl Entry {
    /// Whether the response is a definite error.
    pub(super) fn is_refusal(&self) -> bool {
        self.state != State::Running && self.code.is_some_and(ErrorCode::is_definite)
    }

    /// Whether the handler could not read the request.
    pub(super) fn is_unreadable(&self) -> bool {
        self.state == State::Finished && self.code.is_some_and(ErrorCode::is_unreadable)
    }
}

impl Calls {
    pub(super) fn new(sender: usize, series: Series) -> Self {
        let (entries, held) = (NumberMap::default(), BTreeMap::new());
        Self { sender, series, floor: 0, entries, dropped: Vec::new(), held, held_cost: 0 }
    }

    /// A number below which all calls have ended.
    pub(super) fn lowest(&self) -> u64 {
        self.entries.lowest().map_or(self.floor, |number| number.min(self.floor))
    }

    /// Removes the calls that have ended, according to an attempt. Attempts can arrive in any order.
    #[inline]
    pub(super) fn advance(&mut self, name: &AttemptName) {
        self.entries.remove_below(name.floor, &name.exceptions);
        for &number in &name.exceptions {
            if number >= self.floor && !self.is_dropped(number) {
                self.entries.get_or_default(number);
            }
        }
        self.floor = self.floor.max(name.floor);
        while let Some((&ended, _)) = self.held.first_key_value()
            && ended < name.floor
            && self.entries.get(ended).is_none()
        {
            self.take_held(ended);
        }
    }

    pub(super) fn is_dropped(&self, number: u64) -> bool {
        let index = self.dropped.partition_point(|range| range.end <= number);
        self.dropped.get(index).is_some_and(|range| range.contains(&number))
    }

    /// Whether the delivery after this one may start.
    pub(super) fn has_started(&self, number: u64) -> bool {
        match self.entries.get(number) {
            Some(entry) => !matches!(entry.state, State::Awaited | State::Panicked) && !entry.is_unreadable(),
            None => number < self.floor || self.is_dropped(number),
        }
    }

    /// Holds an attempt. Beyond the largest window of a sender, the last deliveries wait for their next attempts instead.
    pub(super) fn hold(&mut self, name: AttemptName, body: OwnedBody) {
        self.take_held(name.call.number);
        self.held_cost += cost(body.len());
        self.held.insert(name.call.number, (name, body));
        while let Some((&last, _)) = self.held.last_key_value().filter(|_| self.held_cost > SIZE_MAX) {
            self.take_held(last);
        }
    }

    #[inline]
    pub(super) fn take_held(&mut self, number: u64) -> Option<(AttemptName, OwnedBody)> {
        self.held.remove(&number).inspect(|(_, body)| self.held_cost -= cost(body.len()))
    }

    /// The memory that [`drop_responses`](Self::drop_responses) can free.
    pub(super) fn response_bytes(&self) -> usize {
        let droppable = self.entries.iter().filter(|(_, entry)| self.can_drop(entry));
        self.held_cost
            + droppable.map(|(_, entry)| size_of::<Entry>() + entry.response.bytes().len()).sum::<usize>()
    }

    /// Replaces the entries of the calls that have run by the ranges of their numbers.
    pub(super) fn drop_responses(&mut self) {
        let mut ranges = std::mem::take(&mut self.dropped);
        for (number, entry) in std::mem::take(&mut self.entries).into_entries() {
            if self.can_drop(&entry) {
                ranges.push(number..number + 1);
            } else {
                *self.entries.get_or_default(number) = entry;
            }
        }

        ranges.sort_unstable_by_key(|range| range.start);
        for range in ranges {
            match self.dropped.last_mut() {
                Some(last) if last.end >= range.start => last.end = last.end.max(range.end),
                _ => self.dropped.push(range),
            }
        }
        (self.held, self.held_cost) = (BTreeMap::new(), 0);
    }

    /// A later start of the sender can still ask for the result of a delivery, so its error stays.
    fn can_drop(&self, entry: &Entry) -> bool {
        let has_run = matches!(entry.state, State::Unanswered | State::Finished | State::Repeatable);
        has_run && !(self.series.is_delivery && entry.code.is_some())
    }
}
