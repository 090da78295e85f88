//! The definitions in their simplest form, compared with the checker on random histories.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::Script;
use crate::time::Instant;
use crate::workbench::checker::Interval;
use crate::workbench::checker::kafka::*;

/// Counts the cases of each kind by the definitions.
fn naive(history: &History) -> BTreeMap<&'static str, usize> {
    let operations = history.operations();
    let mut seen: Vec<(Instant, usize, Message, i64)> = Vec::new();
    for (place, of) in operations.iter().enumerate() {
        seen.extend(of.seen().map(|(offset, message)| (of.interval.completed, place, message, offset)));
    }
    seen.sort();
    // The messages of each offset, in the order of `seen`.
    let log = |key: Key| {
        let mut log: BTreeMap<i64, Vec<Message>> = BTreeMap::new();
        for &(.., message, offset) in seen.iter().filter(|(.., message, _)| history.key_of(*message) == key) {
            let at = log.entry(offset).or_default();
            at.extend(Some(message).filter(|message| !at.contains(message)));
        }
        log.into_values().collect::<Vec<_>>()
    };
    let index = |message: Message| log(history.key_of(message)).iter().rposition(|at| at[0] == message);
    let sends = |message: Message, completion: Completion| {
        let is_it = |of: &&LogOperation| {
            matches!(of.action, Action::Send { message: sent, .. } if sent == message)
                && of.completion == completion
        };
        operations.iter().filter(is_it).map(|of| of.interval).collect::<Vec<_>>()
    };
    let reads = |message: Message| {
        let polls = operations.iter().filter(|of| matches!(of.action, Action::Poll { .. }));
        let polls =
            polls.filter(|of| of.completion == Completion::Ok && of.seen().any(|(_, of)| of == message));
        polls.map(|of| of.interval).collect::<Vec<_>>()
    };

    let mut counts: BTreeMap<&'static str, usize> = BTreeMap::new();
    let mut add = |kind: Kind, is_so: bool| {
        if is_so {
            *counts.entry(kind.name()).or_default() += 1;
        }
    };
    let messages = || (0..).take(history.messages.len()).map(Message);
    for key in (0..).take(history.keys.len()).map(Key) {
        let log = log(key);
        for at in &log {
            add(Kind::InconsistentOffsets, at.len() > 1);
        }
        let of_key = || messages().filter(|&message| history.key_of(message) == key);
        let first = |message| log.iter().position(|at| at.contains(&message));
        let last = |message| log.iter().rposition(|at| at.contains(&message));
        let bound = of_key().filter(|&message| !reads(message).is_empty()).filter_map(first).max();
        for message in of_key() {
            add(Kind::Duplicate, first(message) != last(message));
            let [ok, failed, maybe] =
                [Completion::Ok, Completion::Fail, Completion::Info].map(|of| sends(message, of));
            let (reads, all) = (reads(message), [&ok[..], &failed, &maybe].concat());
            let is_read = !reads.is_empty();
            add(Kind::Unseen, !ok.is_empty() && !is_read);
            add(Kind::LostWrite, !ok.is_empty() && !is_read && bound.is_some() && last(message) <= bound);
            add(Kind::Phantom, is_read && all.is_empty());
            let is_aborted = !failed.is_empty() && ok.is_empty() && maybe.is_empty();
            add(Kind::AbortedRead, is_read && is_aborted);
            let is_early = |read: &Interval| all.iter().all(|sent| read.completed < sent.invoked);
            add(Kind::ReadBeforeSend, !all.is_empty() && !is_aborted && reads.iter().any(is_early));
        }
    }
    let mut compare = |(skip, back): (Kind, Kind), from, to| {
        if let (Some(from), Some(to)) = (index(from), index(to)) {
            add(skip, to > from + 1);
            add(back, to <= from);
        }
    };
    let mut read: BTreeMap<(u64, Key), Message> = BTreeMap::new();
    for LogOperation { process, completion, action, .. } in operations {
        match action {
            Action::Poll { lists, .. } => {
                for (key, list) in lists {
                    for pair in list.windows(2) {
                        compare((Kind::SkipInPoll, Kind::NonmonotonicInPoll), pair[0].1, pair[1].1);
                    }
                    if let (Some(&before), Some(first)) = (read.get(&(*process, *key)), list.first()) {
                        compare((Kind::Skip, Kind::Nonmonotonic), before, first.1);
                    }
                    if let (Some(last), Completion::Ok) = (list.last(), completion) {
                        read.insert((*process, *key), last.1);
                    }
                }
                read.retain(|(of, _), _| of != process || *completion != Completion::Fail);
            }
            Action::Assign { keys, .. } => read.retain(|(of, key), _| of != process || keys.contains(key)),
            _ => {}
        }
    }
    counts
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
        for (process, kind, key, pairs, ended, lasts) in steps {
            let completion = *[Completion::Info, Completion::Fail].get(ended).unwrap_or(&Completion::Ok);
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
            free[process] = invoked + lasts;
            let [invoked, completed] = [invoked, free[process]].map(Instant::from_micros);
            let (process, interval) = (process as u64, Interval { invoked, completed });
            script.history.push(LogOperation { process, node: None, interval, completion, action });
        }
        let anomalies = check(&script.history).anomalies;
        let found = anomalies.iter().filter(|(kind, _)| !ELSEWHERE.contains(kind));
        let found: BTreeMap<_, _> = found.map(|(kind, findings)| (kind.name(), findings.total)).collect();
        prop_assert_eq!(found, naive(&script.history));
    }
}
