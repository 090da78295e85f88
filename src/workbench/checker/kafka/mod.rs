//! Checks append-only logs, as in Kafka: polls must return every acknowledged message, without gaps and in one order.
//!
//! Jepsen's `kafka` workload has the same conditions, but some are stricter here. The *log* of a key has all messages that a
//! poll or an acknowledged send showed at an offset. Offsets can be large and have gaps, so each message has an *index*: the
//! number of lower offsets in the log. If an offset has several messages, only the first message has its index. If a message
//! has several offsets, its index is the index of the last offset.
//!
//! The check takes O(n log n) for n messages sent and polled.

mod anomaly;
mod finder;
mod history;
mod kind;
mod lag;
mod logs;
mod process;
mod sentence;

use std::collections::{BTreeMap, HashSet};

pub use self::anomaly::{Anomaly, Cause};
use self::finder::Found;
pub use self::history::{Action, Commit, History, Key, LogOperation, Message, Payload, Start};
pub use self::kind::Kind;
pub use self::lag::Lag;
use self::lag::{Lags, unseen_over_time};
use self::logs::Logs;
use super::{Completion, Findings, Verdict, unchecked};
use crate::time::Instant;

/// The result of the check.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct KafkaResults {
    /// Invalid if there is an anomaly, or if ten or more commits all failed. Unknown if fewer commits all failed, if there
    /// were no messages, or if messages are unseen and all final polls of a process failed.
    pub verdict: Verdict,
    /// Number of acknowledged messages.
    pub sent: usize,
    /// Number of messages that a poll returned.
    pub polled: usize,
    /// Number of commits with a known result.
    pub commits: usize,
    /// Number of commits that succeeded.
    pub commits_ok: usize,
    /// Number of `list_committed_offsets` requests, and how many of them succeeded.
    pub lists: (usize, usize),
    /// Processes whose final polls all failed.
    pub blind: Vec<u64>,
    /// Anomalies by kind, the most severe kind first. Each kind has its worst cases.
    pub anomalies: BTreeMap<Kind, Findings<Anomaly>>,
    /// The poll with the highest lag.
    pub worst_lag: Option<Lag>,
    /// For each interval and process, the poll with the highest lag.
    pub lags_by_process: Vec<Lag>,
    /// For each interval and key, the poll with the highest lag.
    pub lags_by_key: Vec<Lag>,
    /// Number of acknowledged messages of a key that no poll had returned, each time that this number changed.
    pub unseen: Vec<(Instant, Key, usize)>,
    /// The names of the keys.
    pub keys: Vec<Box<str>>,
    /// Keys with anomalies, the most severe first. Each key has the offset of its most severe anomaly.
    pub broken: Vec<(Key, Option<i64>)>,
}

impl KafkaResults {
    /// The name of a key.
    pub fn key_name(&self, key: Key) -> &str {
        &self.keys[key.0 as usize]
    }

    /// Explains the verdict.
    pub fn explain(&self) -> Vec<String> {
        let is_empty = self.sent + self.polled == 0 && self.anomalies.is_empty();
        let mut sentences = unchecked(is_empty, "no message was sent or polled");
        for (kind, findings) in &self.anomalies {
            findings.explain(&mut sentences, |anomaly| format!("{kind}: {}", anomaly.sentence));
        }
        if self.anomalies.contains_key(&Kind::Unseen) && !self.blind.is_empty() {
            let processes: Vec<_> = self.blind.iter().map(ToString::to_string).collect();
            sentences.push(format!(
                "unseen messages may exist: at the end no poll of process {} succeeded",
                processes.join(", ")
            ));
        }
        if self.commits > 0 && self.commits_ok == 0 {
            sentences.push(format!("none of {} commit_offsets succeeded", self.commits));
        }
        if let (lists @ 1.., 0) = self.lists {
            sentences.push(format!(
                "none of {lists} list_committed_offsets succeeded, so committed offsets were not checked"
            ));
        }
        sentences
    }
}

/// Minimum number of failed commits for an invalid verdict. Fewer commits can all fail because of a fault.
const COMMITS_MIN: usize = 10;

/// Checks a history of logs.
pub fn check(history: &History) -> KafkaResults {
    let logs = Logs::of(history);
    let processes = by_process(history);
    let mut lag = Lags::of(&logs);
    let mut found = Found { logs: &logs, cases: BTreeMap::new() };
    found.in_logs();
    found.in_messages();
    for operations in processes.values() {
        found.in_process(operations, &mut lag);
    }
    found.in_commits();
    let mut cases = found.cases;
    let anomalies = logs.describe(&mut cases);
    let mut is_known = HashSet::new();
    let broken = cases.values().flatten().filter(|case| is_known.insert(case.key));

    let sent = logs.facts.iter().filter(|message| message.sent_ok.is_some()).count();
    let polled = logs.facts.iter().filter(|message| message.read_ok.is_some()).count();
    let (mut commits, mut commits_ok, mut lists) = (0, 0, (0, 0));
    for operation in &history.operations {
        match operation.action {
            Action::Poll { commit, .. } => {
                commits += usize::from(commit != Commit::None);
                commits_ok += usize::from(commit == Commit::Ok);
            }
            Action::Assign { start: Start::Zero | Start::Committed, .. } => {
                lists.0 += 1;
                lists.1 += usize::from(operation.completion == Completion::Ok);
            }
            _ => {}
        }
    }
    let blind = blind(history, &processes);
    let is_certain = |kind: &Kind| *kind != Kind::Unseen || blind.is_empty();
    let refused = if commits_ok == 0 { commits } else { 0 };
    // Free the other tables before the last one is built.
    let (Logs { facts, .. }, Lags { worst, by_process, by_key, .. }) = (logs, lag);
    KafkaResults {
        verdict: Verdict::of(
            anomalies.keys().any(is_certain) || refused >= COMMITS_MIN,
            !anomalies.is_empty() || refused > 0 || sent + polled == 0,
        ),
        sent,
        polled,
        commits,
        commits_ok,
        lists,
        blind,
        anomalies,
        worst_lag: worst,
        lags_by_process: by_process.into_values().collect(),
        lags_by_key: by_key.into_values().collect(),
        unseen: unseen_over_time(history, &facts),
        keys: history.keys.clone(),
        broken: broken.map(|case| (case.key, case.spot.offset)).collect(),
    }
}

/// The places of the operations of each process, in the order of their invocations.
fn by_process(history: &History) -> BTreeMap<u64, Vec<u32>> {
    let mut processes = BTreeMap::<u64, Vec<u32>>::new();
    for (place, operation) in (0..).zip(&history.operations) {
        processes.entry(operation.process).or_default().push(place);
    }
    for places in processes.values_mut() {
        places.sort_by_cached_key(|&place| history.operations[place as usize].interval.invoked);
    }
    processes
}

/// Returns the processes whose final polls all failed. The final polls begin at offset 0. A process is left out if a later
/// process of the same node polled its keys successfully.
fn blind(history: &History, processes: &BTreeMap<u64, Vec<u32>>) -> Vec<u64> {
    let (mut blind, mut seeing) = (Vec::new(), Vec::new());
    for places in processes.values() {
        let is_rewind = |of: &LogOperation| matches!(of.action, Action::Assign { start: Start::Rewind, .. });
        let operations = places.iter().map(|&place| &history.operations[place as usize]);
        let mut operations = operations.skip_while(|of| !is_rewind(of));
        let Some(&LogOperation { process, node, interval, action: Action::Assign { ref keys, .. }, .. }) =
            operations.next()
        else {
            continue;
        };
        let polls = operations.filter(|of| matches!(of.action, Action::Poll { .. }));
        let polls: Vec<Completion> = polls.map(|of| of.completion).collect();
        if polls.contains(&Completion::Ok) {
            seeing.push((node, interval.invoked, keys.iter().copied().collect::<HashSet<_>>()));
        } else if !polls.is_empty() {
            blind.push((process, node, interval.invoked, keys));
        }
    }
    blind.retain(|(_, node, since, keys)| {
        node.is_none()
            || !seeing.iter().any(|(other, later, polled)| {
                other == node && later > since && keys.iter().all(|key| polled.contains(key))
            })
    });
    blind.into_iter().map(|(process, ..)| process).collect()
}

#[cfg(test)]
mod tests;
