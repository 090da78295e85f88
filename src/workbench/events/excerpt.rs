//! Selects the few events that show the [moment](super::moment) at which a test went wrong.
//!
//! Each event comes with its *step*: the message that its node had just received, and what the node then wrote and sent.
//!
//! The events come from four groups, in this order:
//!
//! 1. evidence: the moment, the first difference, the operations and messages of the anomaly, earlier faults, the first drops
//! 2. related events: what the nodes did during these operations, arrivals of the lost value, and irregular messages
//! 3. lines of stderr before the end of the wrong operation
//! 4. other messages between nodes and services before that time

use std::collections::{BTreeMap, BTreeSet};

use super::log::{Log, is_client};
use super::moment::{Moment, Place};
use super::record::{Kind, Record};
use crate::workbench::text::number::has_number;
use crate::workbench::text::pattern::pattern;

/// Maximum number of events after each group is added. A group can use what the earlier ones have left.
const WITH_EVIDENCE_MAX: usize = 24;
const WITH_RELATED_MAX: usize = 34;
const WITH_STDERR_MAX: usize = 46;
const EVENTS_MAX: usize = 50;

const FAULTS_MAX: usize = 3;

/// Maximum number of similar events in a group.
const SIMILAR_MAX: usize = 4;

/// Maximum lines of stderr and sent messages of a step.
const STEP_STDERR_MAX: usize = 3;
const STEP_SENDS_MAX: usize = 2;

/// Maximum time and number of events between an event and the others of its step.
const STEP_US_MAX: u64 = 5_000;
const STEP_DISTANCE_MAX: usize = 200;

/// Returns at most [`EVENTS_MAX`] events, in their order.
pub(crate) fn of_moment<'a>(log: &'a Log, moment: &Moment) -> Vec<&'a Record> {
    if moment.is_path {
        let is_on_path = |record: &&Record| {
            record.operation.is_some_and(|index| moment.operations.contains(&index))
                || record.message.is_some_and(|id| moment.messages.contains(&(id as u64)))
        };
        return log.records.iter().filter(is_on_path).take(EVENTS_MAX).collect();
    }

    let mut excerpt = Excerpt { log, moment, chosen: BTreeSet::new() };
    let is_between_servers = |record: &Record| {
        log.message(record).is_some_and(|message| !is_client(&message.src) && !is_client(&message.dest))
    };

    excerpt.add(excerpt.evidence(), WITH_EVIDENCE_MAX);
    excerpt.add(excerpt.varied(excerpt.related()), WITH_RELATED_MAX);
    excerpt.add(excerpt.varied(|record| matches!(record.event, Kind::Stderr | Kind::Note)), WITH_STDERR_MAX);
    excerpt.add(excerpt.varied(is_between_servers), EVENTS_MAX);
    excerpt.chosen.iter().map(|&index| &log.records[index]).collect()
}

struct Excerpt<'a> {
    log: &'a Log,
    moment: &'a Moment,
    /// Indices into the records of the log.
    chosen: BTreeSet<usize>,
}

impl Excerpt<'_> {
    /// Adds the step of each event, if the total stays within `limit`.
    fn add(&mut self, events: Vec<usize>, limit: usize) {
        for index in events {
            if self.chosen.len() >= limit {
                return;
            }
            let mut step = self.step(index);
            step.retain(|index| !self.chosen.contains(index));
            if self.chosen.len() + step.len() <= limit {
                self.chosen.extend(step);
            }
        }
    }

    fn find(&self, matches: impl Fn(&Record) -> bool) -> impl DoubleEndedIterator<Item = usize> {
        self.log.records.iter().enumerate().filter(move |(_, record)| matches(record)).map(|(index, _)| index)
    }

    /// Returns the events that the moment names, and the faults before it. The most important come first.
    fn evidence(&self) -> Vec<usize> {
        let Moment { place, difference, operations, messages, .. } = self.moment;
        let mut events: Vec<_> =
            [place].into_iter().chain(difference).filter_map(|at| self.event_at(at)).collect();
        for &operation in operations {
            events.extend(self.find(|record| record.operation == Some(operation)));
        }
        events.extend(self.faults());
        for &id in messages {
            events.extend(self.find(|record| record.message.is_some_and(|own| own as u64 == id)));
        }
        events.extend(self.drops_of_value());
        events
    }

    /// Returns the first drops of messages with the lost value.
    fn drops_of_value(&self) -> Vec<usize> {
        let Some(value) = self.moment.value.map(|value| value.to_string()) else { return Vec::new() };
        let has_value = |record: &Record| {
            self.log.message(record).is_some_and(|message| has_number(message.body.get(), &value))
        };
        self.find(|record| record.event == Kind::Drop && has_value(record)).take(SIMILAR_MAX).collect()
    }

    /// Returns the last event of a place, other than that of an operation.
    fn event_at(&self, place: &Place) -> Option<usize> {
        let node = format!("n{}", place.node?);
        let is_there = |record: &Record| {
            record.time_us == Some(place.time_us)
                && record.operation.is_none()
                && record.node.iter().chain(&record.nodes).any(|own| *own == node)
        };
        let stderr = self.find(|record| is_there(record) && record.event == Kind::Stderr).next_back();
        stderr.or_else(|| self.find(is_there).next_back())
    }

    /// Returns the starts and ends of the faults that began nearest to the moment, and before the error was certain.
    fn faults(&self) -> Vec<usize> {
        let records = &self.log.records;
        let mut starts: Vec<_> =
            self.find(|record| record.event == Kind::Fault && self.is_in_time(record)).collect();
        starts.sort_by_key(|&start| {
            (records[start].time_us > Some(self.moment.place.time_us), self.distance(start))
        });

        let with_end = |start: usize| {
            let is_end =
                |record: &Record| record.event == Kind::FaultEnd && record.text == records[start].text;
            let end = (start..records.len()).find(|&end| is_end(&records[end]));
            [start].into_iter().chain(end.filter(|&end| self.is_in_time(&records[end])))
        };
        starts.into_iter().take(FAULTS_MAX).flat_map(with_end).collect()
    }

    /// Returns a filter for the events of a node during an operation of the moment, for the arrivals of its value, and for
    /// messages that were dropped, duplicated or overtaken. The filter needs the events in their order.
    fn related(&self) -> impl FnMut(&Record) -> bool {
        let value = self.moment.value.map(|value| value.to_string());
        let mut open = BTreeMap::new();
        let mut newest = BTreeMap::new();
        move |record| {
            if let Some(operation) = record.operation.filter(|own| self.moment.operations.contains(own)) {
                match record.event {
                    Kind::Invoke => open.insert(operation, record.node.clone()),
                    _ => open.remove(&operation),
                };
            }

            let arrival = self.log.message(record).filter(|_| record.event == Kind::Receive);
            let is_notable = arrival.is_some_and(|message| {
                let newest = newest.entry((&message.src, &message.dest)).or_insert(None);
                let is_late = record.message <= *newest;
                *newest = record.message.max(*newest);
                is_late || value.as_ref().is_some_and(|value| has_number(message.body.get(), value))
            });
            let is_during = record.operation.is_none() && open.values().any(|node| *node == record.node);
            is_notable || is_during || record.event == Kind::Drop
        }
    }

    /// Orders the matching events before the error: first the one of each sort that is nearest to the moment, then the second
    /// nearest, and so on. Rare sorts come first, so that heartbeats and routine lines do not displace them.
    fn varied(&self, mut matches: impl FnMut(&Record) -> bool) -> Vec<usize> {
        let mut sorts = BTreeMap::<_, Vec<usize>>::new();
        for (index, record) in self.log.records.iter().enumerate() {
            if self.is_in_time(record) && matches(record) {
                let words = record.text.as_deref().map(pattern);
                sorts.entry((record.event as u8, &record.name, words)).or_default().push(index);
            }
        }

        let mut ranked = Vec::new();
        for events in sorts.values_mut() {
            events.sort_by_key(|&index| self.distance(index));
            let nearest = events.iter().take(SIMILAR_MAX).enumerate();
            ranked.extend(nearest.map(|(rank, &index)| (rank, events.len(), self.distance(index), index)));
        }
        ranked.sort_unstable();
        ranked.into_iter().map(|(.., index)| index).collect()
    }

    fn is_in_time(&self, record: &Record) -> bool {
        record.time_us <= Some(self.moment.noticed_us)
    }

    /// The time between an event and the moment.
    fn distance(&self, index: usize) -> u64 {
        self.log.records[index].time_us.unwrap_or(0).abs_diff(self.moment.place.time_us)
    }

    /// Returns an event with the first events of its step.
    fn step(&self, index: usize) -> BTreeSet<usize> {
        let records = &self.log.records;
        let event = &records[index];
        let kind = |index: &usize| records[*index].event;
        let is_own = |other: &usize| {
            matches!(kind(other), Kind::Receive | Kind::Send | Kind::Stderr)
                && records[*other].node == event.node
                && records[*other].time_us.unwrap_or(0).abs_diff(event.time_us.unwrap_or(0)) <= STEP_US_MAX
        };
        if !is_own(&index) {
            return [index].into();
        }

        let first = index.saturating_sub(STEP_DISTANCE_MAX);
        let received = (first..=index).rev().filter(is_own).find(|own| kind(own) == Kind::Receive);
        // A node can receive several messages before its output.
        let output = (received.unwrap_or(first)..records.len().min(index + STEP_DISTANCE_MAX))
            .filter(is_own)
            .skip_while(|own| kind(own) == Kind::Receive)
            .take_while(|own| kind(own) != Kind::Receive);
        let stderr = output.clone().filter(|own| kind(own) == Kind::Stderr).take(STEP_STDERR_MAX);
        let sends = output.filter(|own| kind(own) == Kind::Send).take(STEP_SENDS_MAX);
        received.into_iter().chain([index]).chain(stderr).chain(sends).collect()
    }
}
