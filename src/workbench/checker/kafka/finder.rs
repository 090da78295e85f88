//! The search for anomalies in the logs, the messages and the processes.

use std::collections::BTreeMap;

use super::history::{Action, History, Key, LogOperation, Message, OperationId, Witness, to_u32};
use super::kind::Kind;
use super::lag::Lags;
use super::logs::{Facts, Logs, Sighting};
use super::process::{LastPolled, Process, Sent};
use crate::workbench::checker::Completion;

/// An anomaly without its description.
#[derive(Clone, Copy, Debug)]
pub(super) struct Case {
    pub(super) key: Key,
    /// The severity in comparison with other anomalies of the same kind.
    pub(super) weight: u64,
    pub(super) witness: Witness,
    /// The earlier operation or message that `witness` contradicts, or a copy of `witness` if there is none.
    pub(super) other: Witness,
}

/// Collects the cases of each kind of anomaly.
pub(super) struct Finder<'a> {
    history: &'a History,
    logs: &'a Logs<'a>,
    pub(super) cases: BTreeMap<Kind, Vec<Case>>,
    /// Number of acknowledged messages that only a poll with unknown messages can have returned.
    pub(super) unchecked: usize,
}

/// A message that a poll returned, ordered by its first index.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Polled {
    index: u32,
    message: Message,
    poll: OperationId,
}

/// The end of a key's log.
#[derive(Clone, Copy)]
struct LogEnd {
    offset: i64,
    /// The largest distance between two successive offsets, at least 1.
    gap_max: i64,
}

impl<'a> Finder<'a> {
    pub(super) const fn new(logs: &'a Logs<'a>) -> Self {
        Self { history: logs.history, logs, cases: BTreeMap::new(), unchecked: 0 }
    }

    fn add(&mut self, kind: Kind, key: Key, weight: u64, witness: Witness, other: Witness) {
        self.cases.entry(kind).or_default().push(Case { key, weight, witness, other });
    }

    /// Finds offsets with two messages, and messages with two offsets.
    pub(super) fn check_logs(&mut self) {
        let mut sightings: Vec<&Sighting> = self.logs.sightings.iter().collect();
        for at_offset in sightings.chunk_by(|a, b| (a.key, a.offset) == (b.key, b.offset)) {
            self.add_if_repeated(Kind::InconsistentOffsets, at_offset);
        }

        sightings.sort_by_key(|sighting| sighting.message);
        for with_message in sightings.chunk_by(|a, b| a.message == b.message) {
            self.add_if_repeated(Kind::Duplicate, with_message);
        }
    }

    fn add_if_repeated(&mut self, kind: Kind, sightings: &[&Sighting]) {
        if let [first, second, more @ ..] = sightings {
            self.add(kind, second.key, more.len() as u64, second.witness(), first.witness());
        }
    }

    /// Finds messages that are lost, unseen or unexpected.
    pub(super) fn check_messages(&mut self) {
        let highest_polled = self.highest_polled();
        let interval = |id| self.history.operation(id).interval;
        let last_unrecorded =
            self.history.unrecorded_polls.iter().map(|&poll| interval(poll).completed).max();

        for (message, facts) in self.logs.messages() {
            if let Some(poll) = facts.ok_poll {
                self.check_polled(message, facts, poll);
            } else if let Some(send) = facts.ok_send {
                if last_unrecorded >= Some(self.history.operation(send).interval.invoked) {
                    self.unchecked += 1;
                    continue;
                }
                let key = self.history.key_of(message);
                self.add_unseen(message, send, highest_polled[key.index()]);
            }
        }
    }

    /// Returns the polled message with the highest index for each key.
    fn highest_polled(&self) -> Vec<Option<Polled>> {
        let mut by_key = vec![None; self.history.keys.len()];
        for (message, facts) in self.logs.messages() {
            if let (Some(index), Some(poll)) = (facts.first_index, facts.ok_poll) {
                let highest = &mut by_key[self.history.key_of(message).index()];
                *highest = Some(Polled { index, message, poll }).max(*highest);
            }
        }
        by_key
    }

    /// Adds an acknowledged message that no poll returned. It is also lost if a poll reached its index.
    fn add_unseen(&mut self, message: Message, send: OperationId, highest: Option<Polled>) {
        let key = self.history.key_of(message);
        let acknowledged = self.logs.witness(send, message);
        self.add(Kind::Unseen, key, 0, acknowledged, acknowledged);

        if let Some(highest) = highest
            && let Some(index) = self.logs.facts(message).last_index
            && index <= highest.index
        {
            let polled = Witness::new(highest.poll, self.logs.offset_at(highest.index), highest.message);
            self.add(Kind::LostWrite, key, 0, acknowledged, polled);
        }
    }

    /// Checks that a send can have taken effect before the first poll that returned its message.
    fn check_polled(&mut self, message: Message, facts: &Facts, poll: OperationId) {
        let polled_at = self.history.operation(poll).interval.completed;
        let (kind, poll, other) = match (facts.first_send, facts.failed_send) {
            (None, _) => (Kind::Phantom, poll, poll),
            (_, Some(send)) if !facts.may_be_sent => (Kind::AbortedRead, poll, send),
            (Some(send), _) if polled_at < self.history.operation(send).interval.invoked => {
                (Kind::ReadBeforeSend, poll, send)
            }
            (Some(send), _) => match self.tied_poll(send, message) {
                Some(poll) => (Kind::ReadBeforeSend, poll, send),
                None => return,
            },
        };

        let key = self.history.key_of(message);
        self.add(kind, key, 0, self.logs.witness(poll, message), self.logs.witness(other, message));
    }

    /// Returns a poll with a message that only the order of its client puts before each send of that message.
    fn tied_poll(&self, first_send: OperationId, message: Message) -> Option<OperationId> {
        let poll = self.history.previous.all_of(first_send as usize).map(to_u32).find(|&earlier| {
            let operation = self.history.operation(earlier);
            matches!(operation.action, Action::Poll { .. })
                && operation.completion == Completion::Ok
                && operation.seen().any(|(_, seen)| seen == message)
        })?;

        let LogOperation { process, interval, .. } = *self.history.operation(poll);
        let is_concurrent_send = |other: &LogOperation| {
            matches!(other.action, Action::Send { message: sent, .. } if sent == message)
                && other.process != process
                && other.interval.invoked <= interval.completed
        };
        (!self.history.operations.iter().any(is_concurrent_send)).then_some(poll)
    }

    /// Finds anomalies between successive operations of a process, and records the lag of its polls.
    pub(super) fn check_process(&mut self, operations: &[OperationId], lags: &mut Lags) {
        let mut process = Process::default();
        for &id in operations {
            let operation = self.history.operation(id);
            match &operation.action {
                Action::Send { message, offset } if operation.completion != Completion::Fail => {
                    self.check_send(&mut process, id, *message, *offset);
                }
                Action::Poll { .. } if self.history.is_unrecorded(id) => {
                    process.last_polled.clear();
                    process.highest_offsets.clear();
                }
                Action::Poll { lists, .. } => {
                    for (key, list) in lists {
                        self.check_poll(&mut process, id, *key, list);
                    }
                    match operation.completion {
                        Completion::Ok => lags.record_poll(operation, &process),
                        // The client's offsets can have advanced: Jepsen's client reports a failed poll if the commit fails.
                        Completion::Fail | Completion::Info => {
                            for last in process.last_polled.values_mut() {
                                last.may_skip = true;
                            }
                        }
                    }
                }
                Action::Assign { keys, start, committed } if operation.completion != Completion::Fail => {
                    process.assign(keys, *start, committed);
                }
                _ => {}
            }
        }
    }

    /// Checks that a message is after the previous message that the process sent to its key.
    fn check_send(
        &mut self,
        process: &mut Process,
        send: OperationId,
        message: Message,
        offset: Option<i64>,
    ) {
        let key = self.history.key_of(message);
        let index = match offset {
            Some(offset) => self.logs.offsets.binary_search(&(key, offset)).ok().map(to_u32),
            None => self.logs.facts(message).index,
        };
        let Some(index) = index else { return };

        let witness = Witness::new(send, self.logs.offset_at(index), message);
        if let Some(previous) = process.last_sent.get(&key)
            && index <= previous.index
        {
            let distance = u64::from(previous.index - index);
            self.add(Kind::NonmonotonicSend, key, distance, witness, previous.witness);
        }
        // An indeterminate send can take effect after the later ones of its process.
        if self.history.operation(send).completion == Completion::Ok {
            process.last_sent.insert(key, Sent { index, witness });
        }
    }

    /// Checks the messages of one key in a poll.
    fn check_poll(
        &mut self,
        process: &mut Process,
        poll: OperationId,
        key: Key,
        messages: &[(i64, Message)],
    ) {
        let (Some(&first), Some(&last)) = (messages.first(), messages.last()) else { return };
        let witness = |(offset, message)| Witness::new(poll, offset, message);

        for pair in messages.windows(2) {
            let previous = witness(pair[0]);
            self.check_neighbours(
                key,
                previous,
                witness(pair[1]),
                Some(Kind::SkipInPoll),
                Kind::NonmonotonicInPoll,
            );
        }
        if let Some(&LastPolled { witness: previous, may_skip }) = process.last_polled.get(&key) {
            let skip = (!may_skip).then_some(Kind::Skip);
            self.check_neighbours(key, previous, witness(first), skip, Kind::Nonmonotonic);
        }

        if self.history.operation(poll).completion == Completion::Ok {
            process.last_polled.insert(key, LastPolled { witness: witness(last), may_skip: false });
            let highest = process.highest_offsets.entry(key).or_insert(-1);
            *highest = messages.iter().map(|(offset, _)| *offset).fold(*highest, i64::max);
        }
    }

    /// Checks that `next` follows `previous` directly in the log. A message without an index can be anywhere.
    ///
    /// `skip` is the anomaly of a gap, or `None` if a gap is allowed.
    fn check_neighbours(
        &mut self,
        key: Key,
        previous: Witness,
        next: Witness,
        skip: Option<Kind>,
        nonmonotonic: Kind,
    ) {
        let Some(from) = self.logs.index_of(previous) else { return };
        let Some(to) = self.logs.index_of(next) else { return };

        let kind = match (i64::from(to) - i64::from(from), skip) {
            (1, _) | (2.., None) => return,
            (2.., Some(skip)) => skip,
            _ => nonmonotonic,
        };
        self.add(kind, key, u64::from(to.abs_diff(from)), next, previous);
    }

    /// Finds committed offsets beyond the end of the log. The next offset is allowed, because some nodes commit it.
    pub(super) fn check_commits(&mut self) {
        if self.history.operations.iter().any(can_hide_offsets) {
            return;
        }

        let ends = self.log_ends();
        for (id, operation) in self.history.numbered() {
            let Action::Assign { committed, .. } = &operation.action else { continue };
            for &(key, offset) in committed {
                let end = ends.get(&key).copied().unwrap_or(LogEnd { offset: 0, gap_max: 1 });
                if offset > end.offset.saturating_add(end.gap_max) {
                    let witness = |offset| Witness { operation: id, message: None, offset: Some(offset) };
                    self.add(Kind::CommitFromNowhere, key, 0, witness(offset), witness(end.offset));
                }
            }
        }
    }

    fn log_ends(&self) -> BTreeMap<Key, LogEnd> {
        let mut ends = BTreeMap::new();
        for &(key, offset) in &self.logs.offsets {
            let end = ends.entry(key).or_insert(LogEnd { offset, gap_max: 1 });
            end.gap_max = end.gap_max.max(offset.saturating_sub(end.offset));
            end.offset = offset;
        }
        ends
    }
}

/// Whether an operation is an indeterminate send or poll, so that a log can be longer than the history shows.
fn can_hide_offsets(operation: &LogOperation) -> bool {
    operation.completion == Completion::Info
        && matches!(operation.action, Action::Send { .. } | Action::Poll { .. })
}
