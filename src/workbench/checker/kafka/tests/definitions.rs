//! The definitions in their simplest form, compared with the checker on random histories.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::{Script, results_of};
use crate::workbench::checker::kafka::*;
use crate::workbench::checker::{Interval, interval};

/// Counts the cases of each kind by the definitions.
struct Naive<'a> {
    history: &'a History,
    /// For each key and offset: the messages in the order in which they were first seen.
    logs: BTreeMap<Key, BTreeMap<i64, Vec<Message>>>,
    counts: BTreeMap<&'static str, usize>,
}

impl<'a> Naive<'a> {
    fn count(history: &'a History) -> BTreeMap<&'static str, usize> {
        let mut naive = Self { history, logs: logs(history), counts: BTreeMap::new() };
        for key in (0..).take(history.keys.len()).map(Key) {
            naive.check_key(key);
        }
        naive.check_polls();
        naive.counts
    }

    fn add(&mut self, kind: Kind, is_found: bool) {
        if is_found {
            *self.counts.entry(kind.name()).or_default() += 1;
        }
    }

    /// The messages at each index of a key.
    fn log(&self, key: Key) -> Vec<Vec<Message>> {
        self.logs.get(&key).into_iter().flat_map(BTreeMap::values).cloned().collect()
    }

    fn index(&self, message: Message) -> Option<usize> {
        self.log(self.history.key_of(message)).iter().rposition(|messages| messages[0] == message)
    }

    fn sends(&self, message: Message, completion: Completion) -> Vec<Interval> {
        let operations = self.history.operations().iter();
        operations
            .filter(|send| matches!(send.action, Action::Send { message: sent, .. } if sent == message))
            .filter(|send| send.completion == completion)
            .map(|send| send.interval)
            .collect()
    }

    fn polls(&self, message: Message) -> Vec<Interval> {
        let operations = self.history.operations().iter();
        operations
            .filter(|poll| matches!(poll.action, Action::Poll { .. }) && poll.completion == Completion::Ok)
            .filter(|poll| poll.seen().any(|(_, polled)| polled == message))
            .map(|poll| poll.interval)
            .collect()
    }

    fn check_key(&mut self, key: Key) {
        let log = self.log(key);
        for messages in &log {
            self.add(Kind::InconsistentOffsets, messages.len() > 1);
        }

        let messages = (0..).take(self.history.messages.len()).map(Message);
        let messages: Vec<_> = messages.filter(|&message| self.history.key_of(message) == key).collect();
        let first = |message| log.iter().position(|messages| messages.contains(&message));
        let last = |message| log.iter().rposition(|messages| messages.contains(&message));
        let polled = messages.iter().copied().filter(|&message| !self.polls(message).is_empty());
        let highest_polled = polled.filter_map(first).max();
        for message in messages {
            self.add(Kind::Duplicate, first(message) != last(message));
            self.check_message(message, highest_polled.is_some() && last(message) <= highest_polled);
        }
    }

    /// `is_reached` is whether a poll returned a message at this index or at a higher one.
    fn check_message(&mut self, message: Message, is_reached: bool) {
        let ok = self.sends(message, Completion::Ok);
        let failed = self.sends(message, Completion::Fail);
        let indeterminate = self.sends(message, Completion::Info);
        let sends = [&ok[..], &failed, &indeterminate].concat();
        let polls = self.polls(message);

        let is_polled = !polls.is_empty();
        let is_aborted = !failed.is_empty() && ok.is_empty() && indeterminate.is_empty();
        let is_early = polls.iter().any(|poll| sends.iter().all(|send| poll.completed < send.invoked));
        self.add(Kind::Unseen, !ok.is_empty() && !is_polled);
        self.add(Kind::LostWrite, !ok.is_empty() && !is_polled && is_reached);
        self.add(Kind::Phantom, is_polled && sends.is_empty());
        self.add(Kind::AbortedRead, is_polled && is_aborted);
        self.add(Kind::ReadBeforeSend, !sends.is_empty() && !is_aborted && is_early);
    }

    fn check_polls(&mut self) {
        // The last polled message of each key, and whether no poll has failed since.
        let mut by_process: BTreeMap<u64, BTreeMap<Key, (Message, bool)>> = BTreeMap::new();
        for operation in self.history.operations() {
            let last_polled = by_process.entry(operation.process).or_default();
            match &operation.action {
                Action::Poll { lists, .. } => {
                    for (key, list) in lists {
                        for pair in list.windows(2) {
                            self.compare(
                                pair[0].1,
                                pair[1].1,
                                Some(Kind::SkipInPoll),
                                Kind::NonmonotonicInPoll,
                            );
                        }
                        if let (Some(&(previous, is_exact)), Some(&(_, first))) =
                            (last_polled.get(key), list.first())
                        {
                            self.compare(previous, first, is_exact.then_some(Kind::Skip), Kind::Nonmonotonic);
                        }
                        if let (Some(&(_, last)), Completion::Ok) = (list.last(), operation.completion) {
                            last_polled.insert(*key, (last, true));
                        }
                    }
                    if operation.completion != Completion::Ok {
                        for (_, is_exact) in last_polled.values_mut() {
                            *is_exact = false;
                        }
                    }
                }
                Action::Assign { keys, .. } => last_polled.retain(|key, _| keys.contains(key)),
                _ => {}
            }
        }
    }

    fn compare(&mut self, previous: Message, next: Message, skip: Option<Kind>, nonmonotonic: Kind) {
        if let (Some(from), Some(to)) = (self.index(previous), self.index(next)) {
            if let Some(skip) = skip {
                self.add(skip, to > from + 1);
            }
            self.add(nonmonotonic, to <= from);
        }
    }
}

fn logs(history: &History) -> BTreeMap<Key, BTreeMap<i64, Vec<Message>>> {
    let mut seen = Vec::new();
    for (id, operation) in history.numbered() {
        let at = operation.interval.completed;
        seen.extend(operation.seen().map(|(offset, message)| (at, id, message, offset)));
    }
    seen.sort();

    let mut logs: BTreeMap<Key, BTreeMap<i64, Vec<Message>>> = BTreeMap::new();
    for (.., message, offset) in seen {
        let messages = logs.entry(history.key_of(message)).or_default().entry(offset).or_default();
        if !messages.contains(&message) {
            messages.push(message);
        }
    }
    logs
}

/// Kinds without a simple definition.
const ELSEWHERE: [Kind; 2] = [Kind::NonmonotonicSend, Kind::CommitFromNowhere];

/// Generates offsets with messages.
fn messages() -> impl Strategy<Value = Vec<(i64, i64)>> {
    prop::collection::vec((0..5_i64, 0..6_i64), 0..4)
}

proptest! {
    #![proptest_config(crate::workbench::checker::random_histories(2_000))]

    #[test]
    fn agrees_with_the_definitions(
        steps in prop::collection::vec(
            (0..3_usize, 0..9, 0..2_usize, messages(), 0..8_usize, 0..4_000_000_u64),
            0..16,
        ),
    ) {
        let mut script = Script::default();
        // Operations of one process do not overlap. Operations of different processes can overlap.
        let mut free = [0; 3];
        for (process, kind, key, pairs, result, duration) in steps {
            let completion = *[Completion::Info, Completion::Fail].get(result).unwrap_or(&Completion::Ok);
            let names = ["x", "y"];
            let name = names[key];
            let list = pairs.iter().map(|&(offset, value)| (offset, script.message(name, value)));
            let list: Vec<_> = list.collect();
            let (completion, action) = match (kind, list.first()) {
                (0..4, Some(&(offset, message))) => {
                    let offset = (completion == Completion::Ok).then_some(offset);
                    (completion, Action::Send { message, offset })
                }
                (8, _) => {
                    let keys = names.iter().take(list.len()).map(|name| script.history.key(name)).collect();
                    (Completion::Ok, Action::Assign { keys, start: Start::Zero, committed: Vec::new() })
                }
                _ => {
                    let lists = vec![(script.history.key(name), list)];
                    (completion, Action::Poll { lists, commit: Commit::None })
                }
            };
            let invoked = free[process] + 1_000_000;
            free[process] = invoked + duration;
            let interval = interval(invoked, free[process]);
            let process = process as u64;
            script.history.push(LogOperation { process, node: None, interval, completion, action });
        }

        let anomalies = results_of(&script.history).anomalies;
        let found = anomalies.iter().filter(|(kind, _)| !ELSEWHERE.contains(kind));
        let found: BTreeMap<_, _> = found.map(|(kind, findings)| (kind.name(), findings.total)).collect();
        prop_assert_eq!(found, Naive::count(&script.history));
    }

    #[test]
    fn a_correct_log_has_no_anomalies(
        steps in prop::collection::vec((0..4_u64, 0..3_usize, 1..1_000_000_000_i64, 0..8_usize), 1..60),
    ) {
        const KEYS: [&str; 3] = ["x", "y", "z"];
        let mut script = Script::default();
        let mut logs: [Vec<(i64, i64)>; 3] = Default::default();
        let mut next_indices = BTreeMap::<(u64, usize), usize>::new();
        for (value, (process, key, gap, batch)) in (0..).zip(steps) {
            let log = &mut logs[key];
            if value == 0 || batch > 4 {
                let offset = log.last().map_or(gap, |(last, _)| last + gap);
                log.push((offset, value));
                script.send(process, KEYS[key], value, offset);
            } else {
                let next = next_indices.entry((process, key)).or_default();
                let end = log.len().min(*next + batch);
                script.poll(process, KEYS[key], &log[*next..end]);
                *next = end;
            }
        }

        for (key, log) in KEYS.iter().zip(&logs) {
            script.rewind(9, &[key]).poll(9, key, log);
        }
        prop_assert_eq!((script.verdict(), script.explain()), (Verdict::Valid, vec![]));
    }
}
