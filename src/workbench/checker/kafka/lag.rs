//! The lag of clients: the age of the oldest message that a client has not polled.

use std::collections::BTreeMap;

use super::history::{History, Key, LogOperation};
use super::logs::{Facts, Logs};
use super::process::Process;
use crate::time::{Duration, Instant};

/// The lag of a poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Lag {
    /// When the poll was invoked.
    pub at: Instant,
    /// The process.
    pub process: u64,
    /// The key.
    pub key: Key,
    /// The age of the oldest message that the process had not received after this poll.
    pub lag: Duration,
}

/// The times at which offsets became known, and the resulting lags.
pub(super) struct Lags {
    /// For each key, each new highest offset with the time at which it became known.
    records: Vec<Vec<(i64, Instant)>>,
    /// Length of an interval in microseconds. The test is divided into 200 intervals.
    stretch: u64,
    pub(super) worst: Option<Lag>,
    /// The highest lag for each interval and process.
    pub(super) by_process: BTreeMap<(u64, u64), Lag>,
    /// The highest lag for each interval and key.
    pub(super) by_key: BTreeMap<(u64, Key), Lag>,
}

impl Lags {
    pub(super) fn of(logs: &Logs<'_>) -> Self {
        let mut records: Vec<Vec<(i64, Instant)>> = vec![Vec::new(); logs.history.keys.len()];
        for sightings in logs.sightings.chunk_by(|a, b| a.key == b.key) {
            let mut known: Vec<_> = sightings.iter().map(|of| (of.offset, of.at)).collect();
            known.sort_by_cached_key(|&(_, at)| at);
            known.dedup_by(|(offset, _), (highest, _)| offset <= highest);
            records[sightings[0].key.0 as usize] = known;
        }
        let last =
            logs.history.operations.iter().map(|operation| operation.interval.invoked.as_micros()).max();
        let stretch = last.unwrap_or(0) / 200 + 1;
        Self { records, stretch, worst: None, by_process: BTreeMap::new(), by_key: BTreeMap::new() }
    }

    /// Records the lag of a process for each key after a poll.
    pub(super) fn poll(&mut self, operation: &LogOperation, process: &Process) {
        for (&key, &position) in &process.position {
            let records = &self.records[key.0 as usize];
            let newer = records.partition_point(|&(offset, _)| offset <= position);
            let at = operation.interval.invoked;
            let Some(&(_, since)) = records.get(newer).filter(|(_, since)| *since < at) else { continue };
            let lag = Lag { at, process: operation.process, key, lag: at - since };
            let stretch = at.as_micros() / self.stretch;
            let worse = |old: &mut Lag| *old = if lag.lag > old.lag { lag } else { *old };
            self.by_process.entry((stretch, lag.process)).and_modify(worse).or_insert(lag);
            self.by_key.entry((stretch, key)).and_modify(worse).or_insert(lag);
            worse(self.worst.get_or_insert(lag));
        }
    }
}

/// Returns, over time, the number of acknowledged messages of each key that no poll had returned.
pub(super) fn unseen_over_time(history: &History, facts: &[Facts]) -> Vec<(Instant, Key, usize)> {
    let completed = |place: u32| history.operations[place as usize].interval.completed;
    let mut changes: Vec<(Instant, Key, bool)> = Vec::new();
    for (known, (key, _)) in facts.iter().zip(&history.messages) {
        let Some(sent) = known.sent_ok.map(completed) else { continue };
        let read = known.read_ok.map(completed);
        if read.is_none_or(|read| read > sent) {
            changes.push((sent, *key, true));
            changes.extend(read.map(|read| (read, *key, false)));
        }
    }
    changes.sort_unstable();
    let mut unseen = vec![0_usize; history.keys.len()];
    let mut points: Vec<(Instant, Key, usize)> = Vec::new();
    for (at, key, is_more) in changes {
        let count = &mut unseen[key.0 as usize];
        *count = if is_more { *count + 1 } else { *count - 1 };
        points.pop_if(|last| (last.0, last.1) == (at, key));
        points.push((at, key, *count));
    }
    points
}
