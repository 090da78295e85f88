//! The named calls that a node has received, with their responses.

use std::collections::HashMap;

use foldhash::fast::FixedState;

use super::calls::{Calls, Entry};
use super::journal::{self, Change, State};
use crate::json::write::WriteJson as _;
use crate::label::{Label, WHOLE};
use crate::node::output::fields::error_code_among;
use crate::rpc::effects::Origin;
use crate::rpc::name::{AttemptName, CallName, Series};
use crate::store::Records;
use crate::wire::error::ErrorCode;

/// Maximum bytes of the responses to the earlier starts of a sender. Its calls and its deliveries count separately.
const EARLIER_RESPONSES_MAX: usize = 1 << 20;

/// The fields of the response to a call that can have had an effect before a kill.
const INTERRUPTED: &str =
    r#""type":"error","code":0,"text":"the node was restarted while it handled this call""#;

#[derive(Debug, Default)]
pub(in crate::node) struct Received {
    senders: Vec<Sender>,
    /// A fixed hasher is safe, because the names are those of the cluster.
    by_name: HashMap<Box<str>, usize, FixedState>,
    /// Each series of each sender, in the order of their first attempts. None is ever removed, so no late copy runs.
    pub(super) all: Vec<Calls>,
    /// The index of the series that was found last.
    last: usize,
    pub(in crate::node) memory: Memory,
    /// The records for the next commit.
    pub(super) changes: Records,
    /// The runs that `reply_for` can end, by their sender and `msg_id`. A run that ends is removed later.
    unanswered: HashMap<(usize, u64), (Run, Origin), FixedState>,
}

/// Whether the tables of calls survive a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::node) enum Memory {
    #[default]
    Durable,
    /// The node has no data folder.
    Volatile,
}

#[derive(Debug)]
struct Sender {
    id: Label<WHOLE>,
    /// Its id as JSON.
    json: Vec<u8>,
    /// The index of each series.
    series: HashMap<Series, usize, FixedState>,
}

/// An attempt of a received call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::node) struct Run {
    /// The index of its series.
    pub(super) series: usize,
    pub(super) number: u64,
    pub(super) msg_id: u64,
}

impl Received {
    /// Returns the index of a series, if the node has had an attempt of it.
    #[inline]
    pub(super) fn find(&mut self, id: &str, series: Series) -> Option<usize> {
        let is_wanted = |calls: &Calls| calls.series == series && self.senders[calls.sender].id.is(id);
        if !self.all.get(self.last).is_some_and(is_wanted) {
            self.last = *self.senders[*self.by_name.get(id)?].series.get(&series)?;
        }
        Some(self.last)
    }

    pub(super) fn add(&mut self, id: &str, series: Series) -> usize {
        let sender = *self.by_name.entry(id.into()).or_insert_with(|| {
            let mut json = Vec::new();
            id.write_json(&mut json);
            self.senders.push(Sender { id: Label::new(id), json, series: HashMap::default() });
            self.senders.len() - 1
        });
        self.senders[sender].series.insert(series, self.all.len());
        self.all.push(Calls::new(sender, series));
        self.all.len() - 1
    }

    /// Drops the responses beyond the limit in the series that precede a new one. Returns whether there were any.
    pub(super) fn shrink_earlier(&mut self, new: usize) -> bool {
        let (earlier, later) = self.all.split_at_mut(new);
        let kind = |calls: &Calls| (calls.sender, calls.series.is_delivery);
        let mut bytes = 0;
        for calls in earlier.iter_mut().rev().filter(|calls| kind(calls) == kind(&later[0])) {
            bytes += calls.response_bytes();
            if bytes > EARLIER_RESPONSES_MAX {
                calls.drop_responses();
            }
        }
        bytes > EARLIER_RESPONSES_MAX
    }

    /// The id of the sender of a call, as JSON.
    pub(super) fn sender_json(&self, run: Run) -> &[u8] {
        &self.senders[self.all[run.series].sender].json
    }

    pub(super) fn is_delivery(&self, run: Run) -> bool {
        self.all[run.series].series.is_delivery
    }

    /// Also `true` without an entry: the sender has ended the call, but the log can lack the floor that shows this.
    pub(super) fn lacks_result(&self, run: Run) -> bool {
        let entry = self.all[run.series].entries.get(run.number);
        entry.is_none_or(|entry| !matches!(entry.state, State::Finished | State::Repeatable))
    }

    /// Stores and saves the result of a handler, unless the call has one.
    #[inline]
    pub(super) fn finish(&mut self, run: Run, state: State, code: Option<ErrorCode>, response: &[u8]) {
        if !self.lacks_result(run) {
            return;
        }
        if let Some(entry) = self.all[run.series].entries.get_mut(run.number) {
            (entry.state, entry.code) = (state, code);
            entry.response.set(response);
        }
        self.save(run, state, response);
    }

    /// Adds the state of a call to the next commit.
    pub(super) fn save(&mut self, run: Run, state: State, response: &[u8]) {
        if self.memory == Memory::Durable {
            let calls = &self.all[run.series];
            write(calls, &self.senders[calls.sender].json, run.number, state, response, &mut self.changes);
        }
    }

    /// Like [`save`](Self::save), for another commit.
    pub(super) fn save_in(&self, run: Run, state: State, response: &[u8], records: &mut Records) {
        write(&self.all[run.series], self.sender_json(run), run.number, state, response, records);
    }

    /// Records that a handler has returned without a response.
    pub(super) fn expect_response(&mut self, run: Run, origin: Origin) {
        let Self { unanswered, all, .. } = self;
        if unanswered.len() == unanswered.capacity() {
            unanswered.retain(|_, (run, _)| lacks_response(all, *run));
            unanswered.reserve(unanswered.len());
        }
        unanswered.insert((all[run.series].sender, run.msg_id), (run, origin));
    }

    /// Returns the run without a response that has this sender and `msg_id`. `handled` is the run in the handler.
    pub(super) fn find_unanswered(
        &self,
        id: &str,
        msg_id: u64,
        handled: Option<(Run, Origin)>,
    ) -> Option<(Run, Origin)> {
        let key = (*self.by_name.get(id)?, msg_id);
        let handled = handled.filter(|(run, _)| (self.all[run.series].sender, run.msg_id) == key);
        handled
            .or_else(|| self.unanswered.get(&key).copied().filter(|(run, _)| lacks_response(&self.all, *run)))
    }

    /// Appends the records of the whole table. A handler that runs counts as one without an effect.
    pub(super) fn save_all(&self, records: &mut Records) {
        for calls in &self.all {
            let sender = &self.senders[calls.sender].json;
            let name = |floor, number| AttemptName::new(CallName { series: calls.series, number }, 0, floor);
            for (number, entry) in calls.entries.iter() {
                let state = if entry.state == State::Running { State::Awaited } else { entry.state };
                write(calls, sender, number, state, entry.response.bytes(), records);
            }
            for range in &calls.dropped {
                journal::push(Change::Dropped, sender, &name(range.start, range.end - 1), &[], records);
            }
            journal::push(Change::Floor, sender, &name(0, calls.floor), &[], records);
        }
    }

    /// Returns the calls that a record belongs to.
    pub(super) fn recover_series(&mut self, id: &str, series: Series) -> &mut Calls {
        let index = self.find(id, series).unwrap_or_else(|| self.add(id, series));
        &mut self.all[index]
    }

    /// Applies a record of a [`Change::Entry`].
    pub(super) fn recover(&mut self, id: &str, name: &AttemptName, state: State, response: &[u8]) {
        let (state, response) = if matches!(state, State::Running | State::Unanswered) {
            (State::Finished, INTERRUPTED.as_bytes())
        } else {
            (state, response)
        };
        let code = error_code_among(response);
        let entry =
            Entry { state, has_first: false, attempt: name.attempt, code, response: Label::new(response) };

        let calls = self.recover_series(id, name.call.series);
        calls.advance(name);
        *calls.entries.get_or_default(name.call.number) = entry;
    }

    pub(super) fn clear(&mut self) {
        *self = Self { memory: self.memory, ..Self::default() };
    }
}

fn lacks_response(all: &[Calls], run: Run) -> bool {
    let entry = all[run.series].entries.get(run.number);
    entry.is_some_and(|entry| matches!(entry.state, State::Running | State::Unanswered))
}

fn write(calls: &Calls, sender: &[u8], number: u64, state: State, response: &[u8], records: &mut Records) {
    let attempt = calls.entries.get(number).map_or(0, |entry| entry.attempt);
    let name =
        AttemptName::new(CallName { series: calls.series, number }, attempt, calls.lowest().min(number));
    journal::push(Change::Entry(state), sender, &name, response, records);
}
