//! The search for anomalies in the logs, the messages and the processes.

use std::collections::BTreeMap;

use super::history::{Action, Key, LogOperation, Message, Spot, count};
use super::kind::Kind;
use super::lag::Lags;
use super::logs::{Logs, Sighting};
use super::process::Process;
use crate::workbench::checker::Completion;

/// An anomaly without its description.
#[derive(Clone, Copy, Debug)]
pub(super) struct Case {
    pub(super) key: Key,
    /// The severity in comparison with other anomalies of the same kind.
    pub(super) weight: u64,
    pub(super) spot: Spot,
    /// The earlier operation or message that `spot` contradicts, or a copy of `spot` if there is no earlier operation.
    pub(super) other: Spot,
}

pub(super) struct Found<'a> {
    pub(super) logs: &'a Logs<'a>,
    pub(super) cases: BTreeMap<Kind, Vec<Case>>,
}

impl<'a> Found<'a> {
    fn add(&mut self, kind: Kind, key: Key, weight: u64, spot: Spot, other: Spot) {
        self.cases.entry(kind).or_default().push(Case { key, weight, spot, other });
    }

    fn operation(&self, place: u32) -> &'a LogOperation {
        &self.logs.history.operations[place as usize]
    }

    /// Finds offsets with two messages, and messages with two offsets.
    pub(super) fn in_logs(&mut self) {
        let mut sightings: Vec<&Sighting> = self.logs.sightings.iter().collect();
        for at_offset in sightings.chunk_by(|a, b| (a.key, a.offset) == (b.key, b.offset)) {
            self.add_repeated(Kind::InconsistentOffsets, at_offset);
        }
        sightings.sort_by_cached_key(|sighting| sighting.message);
        for of_message in sightings.chunk_by(|a, b| a.message == b.message) {
            self.add_repeated(Kind::Duplicate, of_message);
        }
    }

    fn add_repeated(&mut self, kind: Kind, sightings: &[&Sighting]) {
        let spot = |of: &Sighting| Spot::of(of.operation, (of.offset, of.message));
        if let [one, two, more @ ..] = sightings {
            self.add(kind, two.key, more.len() as u64, spot(two), spot(one));
        }
    }

    /// Finds messages that are lost, unseen or unexpected.
    pub(super) fn in_messages(&mut self) {
        let logs = self.logs;
        let messages = || (0..).map(Message).zip(&logs.facts);
        // For each key: the highest index of a polled message, the message and the poll.
        let mut polled: Vec<Option<(u32, Message, u32)>> = vec![None; logs.history.keys.len()];
        for (message, of) in messages() {
            let last = &mut polled[logs.history.key_of(message).0 as usize];
            *last = of.first.zip(of.read_ok).map(|(first, read)| (first, message, read)).max(*last);
        }
        for (message, of) in messages() {
            let key = logs.history.key_of(message);
            let spot =
                |operation| Spot { operation, message: Some(message), offset: logs.offset_of(message) };
            if let (Some(sent), None) = (of.sent_ok, of.read_ok) {
                self.add(Kind::Unseen, key, 0, spot(sent), spot(sent));
                if let Some((place, later, read)) = polled[key.0 as usize]
                    && of.last.is_some_and(|last| last <= place)
                {
                    let later = Spot::of(read, (logs.offsets[place as usize].1, later));
                    self.add(Kind::LostWrite, key, 0, spot(sent), later);
                }
            }
            let Some(read) = of.read_ok else { continue };
            match (of.sent, of.sent_fail) {
                (None, _) => self.add(Kind::Phantom, key, 0, spot(read), spot(read)),
                (_, Some(failed)) if !of.may_be_sent => {
                    self.add(Kind::AbortedRead, key, 0, spot(read), spot(failed));
                }
                (Some(sent), _)
                    if self.operation(read).interval.completed < self.operation(sent).interval.invoked =>
                {
                    self.add(Kind::ReadBeforeSend, key, 0, spot(read), spot(sent));
                }
                _ => {}
            }
        }
    }

    /// Finds anomalies between successive operations of a process.
    pub(super) fn in_process(&mut self, places: &[u32], lags: &mut Lags) {
        let mut process = Process::default();
        for &place in places {
            let operation = self.operation(place);
            match &operation.action {
                Action::Send { message, offset } if operation.completion != Completion::Fail => {
                    self.send(&mut process, place, *message, *offset);
                }
                Action::Poll { lists, .. } => {
                    for (key, list) in lists {
                        self.poll(&mut process, place, *key, list);
                    }
                    match operation.completion {
                        Completion::Ok => lags.poll(operation, &process),
                        // The client's offsets can have advanced: Jepsen's client reports a failed poll if the commit fails.
                        Completion::Fail => process.read.clear(),
                        Completion::Info => {}
                    }
                }
                Action::Assign { keys, start, committed } if operation.completion != Completion::Fail => {
                    process.assign(keys, *start, committed);
                }
                _ => {}
            }
        }
    }

    fn send(&mut self, process: &mut Process, place: u32, message: Message, offset: Option<i64>) {
        let key = self.logs.history.key_of(message);
        let index = match offset {
            Some(offset) => self.logs.offsets.binary_search(&(key, offset)).ok().map(count),
            None => self.logs.facts(message).index,
        };
        let Some(index) = index else { return };
        let spot = Spot::of(place, (self.logs.offsets[index as usize].1, message));
        if let Some((before, earlier)) = process.sent.insert(key, (index, spot))
            && index <= before
        {
            self.add(Kind::NonmonotonicSend, key, u64::from(before - index), spot, earlier);
        }
    }

    /// Checks the messages of one key in a poll.
    fn poll(&mut self, process: &mut Process, place: u32, key: Key, list: &[(i64, Message)]) {
        let spot = |pair| Spot::of(place, pair);
        for pair in list.windows(2) {
            self.compare(key, spot(pair[0]), spot(pair[1]), (Kind::SkipInPoll, Kind::NonmonotonicInPoll));
        }
        let (Some(&first), Some(&newest)) = (list.first(), list.last()) else { return };
        if let Some(before) = process.read.get(&key) {
            self.compare(key, *before, spot(first), (Kind::Skip, Kind::Nonmonotonic));
        }
        if self.operation(place).completion == Completion::Ok {
            process.read.insert(key, spot(newest));
            let highest = list.iter().map(|(offset, _)| *offset).max().unwrap_or(-1);
            let position = process.position.entry(key).or_insert(-1);
            *position = highest.max(*position);
        }
    }

    /// Checks that two successive messages are neighbours in the log.
    fn compare(&mut self, key: Key, one: Spot, two: Spot, (skip, back): (Kind, Kind)) {
        let index = |spot: Spot| self.logs.facts(spot.message?).index.map(i64::from);
        let distance = index(two).zip(index(one)).map_or(1, |(two, one)| two - one);
        if distance != 1 {
            self.add(if distance > 1 { skip } else { back }, key, distance.unsigned_abs(), two, one);
        }
    }

    /// Finds committed offsets beyond the end of the log. The next offset is allowed, because some nodes commit it.
    pub(super) fn in_commits(&mut self) {
        let is_unknown = |of: &LogOperation| {
            of.completion == Completion::Info && !matches!(of.action, Action::Assign { .. } | Action::Crash)
        };
        let operations = &self.logs.history.operations;
        if operations.iter().any(is_unknown) {
            return;
        }
        // For each key: the last offset, and the largest gap between two offsets.
        let mut ends = BTreeMap::<Key, (i64, i64)>::new();
        for &(key, offset) in &self.logs.offsets {
            let (end, gap) = ends.entry(key).or_insert((offset, 1));
            (*end, *gap) = (offset, offset.saturating_sub(*end).max(*gap));
        }
        for (place, operation) in (0..).zip(operations) {
            let Action::Assign { committed, .. } = &operation.action else { continue };
            for &(key, offset) in committed {
                let (end, gap) = ends.get(&key).copied().unwrap_or((0, 1));
                if offset > end.saturating_add(gap) {
                    let spot = |offset| Spot { operation: place, message: None, offset: Some(offset) };
                    self.add(Kind::CommitFromNowhere, key, 0, spot(offset), spot(end));
                }
            }
        }
    }
}
