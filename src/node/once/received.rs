//! The named calls that a node has received, with their responses.

use std::collections::HashMap;

use foldhash::fast::FixedState;

use super::journal::{self, Change, State};
use super::number_map::NumberMap;
use crate::json::write::WriteJson as _;
use crate::label::{Label, WHOLE};
use crate::rpc::name::{AttemptName, CallName, Series};
use crate::store::Records;

/// For each sender, a node keeps the calls of this many starts, and the deliveries of as many.
const STARTS_KEPT: usize = 16;

/// The fields of the response to a call that ran before a kill, or that its sender no longer awaits.
const INTERRUPTED: &str =
    r#""type":"error","code":0,"text":"the node was restarted while it handled this call""#;
const ENDED: &str = r#""type":"error","code":0,"text":"the sender has ended this call""#;

#[derive(Debug, Default)]
pub(in crate::node) struct Received {
    senders: Vec<Sender>,
    /// A fixed hasher is safe, because the names are those of the cluster.
    by_name: HashMap<Box<str>, usize, FixedState>,
    /// Whether the node uses its log. Without that, only refusals are saved.
    pub(super) saves_all: bool,
    /// Whether a restart loses the log, because the node has no data folder.
    pub(in crate::node) is_volatile: bool,
    /// The records for the next commit.
    pub(super) changes: Records,
    /// Calls whose handlers have not responded, and that the log lacks.
    unsaved: Vec<Run>,
    /// The index of the sender that was found last.
    last: usize,
}

#[derive(Debug)]
struct Sender {
    id: Label<WHOLE>,
    /// Its id as JSON.
    json: Vec<u8>,
    /// The one that was used last is last.
    series: Vec<Calls>,
}

/// The calls of one series.
#[derive(Debug)]
struct Calls {
    series: Series,
    /// A call below this number has ended, unless it has an entry.
    floor: u64,
    entries: NumberMap<Entry>,
}

#[derive(Debug, Default)]
struct Entry {
    state: State,
    /// Whether this process has seen the first attempt.
    has_first: bool,
    /// The attempt for which the handler has run last.
    attempt: u64,
    /// The fields of the response, without its ids.
    response: Label<WHOLE, 64>,
}

/// A call whose handler runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::node) struct Run {
    sender: usize,
    pub(super) call: CallName,
}

/// What an error promises about the other attempts of its call. The error has this in the field `$once`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::node) enum Scope {
    /// Each further attempt gets this error, unless it is 11. An earlier process of the node can have handled one.
    Stored,
    /// The error also stands for all earlier attempts.
    All,
}

impl Scope {
    pub(in crate::node) const fn name(self) -> &'static str {
        match self {
            Self::Stored => "stored",
            Self::All => "all",
        }
    }
}

/// What to do with an attempt.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Admission<'a> {
    /// Run the handler, and then call [`Received::finish`].
    Run(Run),
    /// The handler runs already, or has sent no response.
    Drop,
    /// Respond with these fields. An error has a scope.
    Respond(&'a [u8], Option<Scope>),
}

impl Received {
    #[inline]
    pub(super) fn find_sender(&mut self, id: &str) -> Option<usize> {
        if self.senders.get(self.last).is_none_or(|sender| !sender.id.is(id)) {
            self.last = *self.by_name.get(id)?;
        }
        Some(self.last)
    }

    pub(super) fn add_sender(&mut self, id: &str) -> usize {
        let mut json = Vec::new();
        id.write_json(&mut json);
        self.senders.push(Sender { id: Label::new(id), json, series: Vec::new() });
        self.by_name.insert(id.into(), self.senders.len() - 1);
        self.senders.len() - 1
    }

    /// The id of the sender of a call, as JSON.
    pub(super) fn sender_json(&self, run: Run) -> &[u8] {
        &self.senders[run.sender].json
    }

    #[inline]
    pub(super) fn admit(&mut self, sender: usize, name: &AttemptName) -> Admission<'_> {
        let calls = self.senders[sender].use_series(name.call.series);
        calls.advance(name);
        let number = name.call.number;
        if number < calls.floor && calls.entries.get(number).is_none() {
            return Admission::Respond(ENDED.as_bytes(), Some(Scope::Stored));
        }

        let entry = calls.entries.get_or_default(number);
        entry.has_first |= name.attempt == 0;
        match entry.state {
            State::Awaited => {}
            // Error 11 never ends a delivery, and a restart of its sender counts its attempts anew.
            State::Unavailable if name.attempt > entry.attempt || name.call.series.is_delivery => {}
            State::Running | State::NoResponse => return Admission::Drop,
            _ => {
                return Admission::Respond(
                    entry.response.bytes(),
                    entry.scope(self.saves_all && !self.is_volatile),
                );
            }
        }
        (entry.state, entry.attempt) = (State::Running, name.attempt);
        Admission::Run(Run { sender, call: name.call })
    }

    /// Stores the result of a handler. Returns the scope of an error.
    #[inline]
    pub(super) fn finish(&mut self, run: Run, state: State, response: &[u8]) -> Option<Scope> {
        let sender = &mut self.senders[run.sender];
        let calls = sender.series.iter_mut().rfind(|calls| calls.series == run.call.series)?;
        let is_saved = self.saves_all || state.is_refusal();
        let floor = is_saved.then(|| calls.lowest());
        let entry = calls.entries.get_mut(run.call.number)?;
        entry.state = state;
        entry.response.set(response);
        if let Some(floor) = floor {
            entry.save(&sender.json, run.call, floor, &mut self.changes);
        }
        entry.scope(self.saves_all && !self.is_volatile)
    }

    /// Records that a handler responds in a later turn.
    pub(super) fn defer(&mut self, run: Run) {
        if !self.saves_all {
            return;
        }
        if self.unsaved.len() == self.unsaved.capacity() {
            let Self { unsaved, senders, changes, .. } = self;
            unsaved.retain(|&run| senders[run.sender].save_unless_finished(run.call, false, changes));
            unsaved.reserve(unsaved.len());
        }
        self.unsaved.push(run);
    }

    /// Saves the calls whose handlers run, so that they do not run again after a kill.
    pub(super) fn save_running(&mut self) {
        for run in self.unsaved.drain(..) {
            self.senders[run.sender].save_unless_finished(run.call, true, &mut self.changes);
        }
    }

    /// Appends the records of the whole table.
    pub(super) fn save_all(&mut self, records: &mut Records) {
        self.unsaved.clear();
        for Sender { json, series, .. } in &self.senders {
            for calls in series {
                for (number, entry) in calls.entries.iter() {
                    let call = CallName { series: calls.series, number };
                    if self.saves_all || entry.state.is_refusal() {
                        entry.save(json, call, calls.lowest(), records);
                    }
                }
                // Without all entries, a call that is still open has to stay above the floor.
                let number = if self.saves_all { calls.floor } else { calls.lowest() };
                journal::push(
                    Change::Floor,
                    json,
                    &journal::name_of(CallName { series: calls.series, number }),
                    &[],
                    records,
                );
            }
        }
    }

    /// Applies a record of a [`Change::Entry`], or of a [`Change::Floor`] if there is no state.
    pub(super) fn recover(&mut self, id: &str, name: &AttemptName, state: Option<State>, response: &[u8]) {
        let sender = self.find_sender(id).unwrap_or_else(|| self.add_sender(id));
        let calls = self.senders[sender].use_series(name.call.series);
        let (state, response) = match state {
            None => return calls.floor = calls.floor.max(name.call.number),
            Some(State::Running) => (State::Failed, INTERRUPTED.as_bytes()),
            Some(state) => (state, response),
        };
        calls.advance(name);
        // Only a node without a log needs the first attempt, and it saves only refusals.
        let entry = Entry { state, has_first: false, attempt: name.attempt, response: Label::new(response) };
        *calls.entries.get_or_default(name.call.number) = entry;
    }

    pub(super) fn clear(&mut self) {
        self.senders.iter_mut().for_each(|sender| sender.series.clear());
    }
}

impl Sender {
    /// Saves a deferred call if its sender has ended it, or else if it runs and `is_due`. Returns whether it runs unsaved.
    fn save_unless_finished(&self, call: CallName, is_due: bool, records: &mut Records) -> bool {
        let Some(calls) = self.series.iter().rfind(|calls| calls.series == call.series) else { return false };
        match calls.entries.get(call.number) {
            // Its handler can still run, and the log can lack the floor that has removed it.
            None => Entry { state: State::Running, ..Entry::default() }.save(
                &self.json,
                call,
                calls.lowest().min(call.number),
                records,
            ),
            Some(entry) if entry.state != State::Running => {}
            Some(entry) if is_due => entry.save(&self.json, call, calls.lowest(), records),
            Some(_) => return true,
        }
        false
    }

    /// Returns the calls of a series, and makes it the one that was used last.
    #[inline]
    fn use_series(&mut self, series: Series) -> &mut Calls {
        if self.series.last().is_none_or(|last| last.series != series) {
            self.move_to_end(series);
        }
        self.series.last_mut().expect("it was moved there")
    }

    fn move_to_end(&mut self, series: Series) {
        if let Some(index) = self.series.iter().position(|calls| calls.series == series) {
            return self.series[index..].rotate_left(1);
        }
        let has_kind = |calls: &Calls| calls.series.is_delivery == series.is_delivery;
        if self.series.iter().filter(|calls| has_kind(calls)).count() == STARTS_KEPT {
            self.series.remove(self.series.iter().position(has_kind).expect("they were counted"));
        }
        self.series.push(Calls { series, floor: 0, entries: NumberMap::default() });
    }
}

impl Calls {
    /// A number below which all calls have ended.
    fn lowest(&self) -> u64 {
        self.entries.lowest().map_or(self.floor, |number| number.min(self.floor))
    }

    /// Removes the calls that have ended, according to an attempt. Attempts can arrive in any order.
    #[inline]
    fn advance(&mut self, name: &AttemptName) {
        self.entries.remove_below(name.floor, &name.exceptions);
        for &number in name.exceptions.iter().filter(|&&number| number >= self.floor) {
            self.entries.get_or_default(number);
        }
        self.floor = self.floor.max(name.floor);
    }
}

impl Entry {
    /// Returns `None` if the response is no error.
    const fn scope(&self, is_durable: bool) -> Option<Scope> {
        match self.state {
            State::Succeeded => None,
            _ if is_durable || self.has_first => Some(Scope::All),
            _ => Some(Scope::Stored),
        }
    }

    fn save(&self, sender: &[u8], call: CallName, floor: u64, records: &mut Records) {
        let name = AttemptName { call, attempt: self.attempt, floor, exceptions: Vec::new() };
        let response = if self.state == State::Running { &[] } else { self.response.bytes() };
        journal::push(Change::Entry(self.state), sender, &name, response, records);
    }
}
