//! Evidence from the journal: the messages of an operation, which nodes it can have reached, and why a message was dropped.

use std::collections::BTreeMap;

use serde_json::Value;

use super::carried::{NumberPair, has_value};
use crate::time::Instant;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::checker::question::Mark;
use crate::workbench::environment::journal::{Address, BodyHeader, Dropped, Entry};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::history::{Invocation, Names};
use crate::workbench::workload::properties;
use crate::workbench::world::World;

/// A completed test whose journal has every message.
#[derive(Clone, Copy)]
pub(super) struct Evidence<'a> {
    pub(super) world: &'a World,
    entries: &'a [Entry],
    names: &'a Names,
}

/// The first request of an operation, and when it arrived.
#[derive(Clone, Copy)]
pub(super) struct FirstRequest<'a> {
    pub(super) request: &'a Entry,
    pub(super) arrived: Instant,
}

/// A request of a node to another node or a service.
pub(super) struct Call<'a> {
    pub(super) request: &'a Entry,
    pub(super) response: Option<&'a Entry>,
}

impl<'a> Evidence<'a> {
    /// Returns `None` if the journal is incomplete, because a missing message could change the explanation.
    pub(super) fn new(world: &'a World, names: &'a Names) -> Option<Self> {
        let journal = world.journal();
        let entries = journal.entries();
        let is_complete = entries.len() as u64 == journal.clients.sent + journal.servers.sent;
        is_complete.then_some(Self { world, entries, names })
    }

    /// Formats a time as the checker does.
    pub(super) fn time(&self, at: Instant) -> String {
        self.names.time(at)
    }

    /// The operation with this index in the history, if its node is known.
    pub(super) fn operation(&self, index: usize) -> Option<&'a Invocation> {
        self.world.history().get(index).filter(|invocation| invocation.node != UNKNOWN_NODE)
    }

    /// Returns the messages that were sent from one time to another, including both times.
    pub(super) fn sent(&self, from: Instant, to: Instant) -> &'a [Entry] {
        let start = self.entries.partition_point(|entry| entry.sent < from);
        let end = self.entries.partition_point(|entry| entry.sent <= to);
        &self.entries[start..end.max(start)]
    }

    /// Messages between nodes and services that were sent in a span of time.
    pub(super) fn between_servers(
        &self,
        from: Instant,
        to: Instant,
    ) -> impl Iterator<Item = &'a Entry> + use<'a> {
        self.sent(from, to).iter().filter(|entry| !entry.src.is_client() && !entry.dest.is_client())
    }

    /// The first request of an operation, if it reached its node.
    pub(super) fn first_request(&self, operation: &Invocation) -> Option<FirstRequest<'a>> {
        let client = *self.world.clients().get(&operation.process)?;
        let messages = self.sent(operation.interval.invoked, operation.interval.completed);
        let request = messages.iter().find(|entry| entry.src == Address::Client(client))?;
        Some(FirstRequest { request, arrived: arrival(request)? })
    }

    /// When the node sent the result of an operation. A poll completes later, after its commit.
    pub(super) fn responded(&self, operation: &Invocation) -> Instant {
        self.response(operation).map_or(operation.interval.completed, |response| response.sent)
    }

    /// Whether the response to an operation came from another node than the one that got the request.
    pub(super) fn is_delegated(&self, operation: &Invocation) -> bool {
        self.response(operation).is_some_and(|response| response.src != Address::Node(operation.node))
    }

    fn response(&self, operation: &Invocation) -> Option<&'a Entry> {
        let first = self.first_request(operation)?.request;
        // The previous operation of the client can have a request at the same time.
        let request = self
            .sent(first.sent, first.sent)
            .iter()
            .rfind(|entry| entry.src == first.src && header(entry).kind == operation.operation.f)?;

        let msg_id = header(request).msg_id;
        let messages = self.sent(request.sent, operation.interval.completed);
        messages.iter().find(|entry| entry.dest == request.src && header(entry).in_reply_to == msg_id)
    }

    /// Returns the nodes and services that an operation can have reached through messages, and the earliest time for each.
    /// `None` if a node used a `src` other than its own, because the journal does not show the true senders.
    pub(super) fn reached(
        &self,
        operation: &Invocation,
        until: Instant,
    ) -> Option<BTreeMap<Address, Instant>> {
        if self.are_names_borrowed() {
            return None;
        }

        let first = self.first_request(operation)?;
        let mut reached = BTreeMap::from([(first.request.dest, first.arrived)]);
        for entry in self.between_servers(first.arrived, until) {
            if let Some(arrived) = arrival(entry)
                && reached.get(&entry.src).is_some_and(|since| *since <= entry.sent)
            {
                let since = reached.entry(entry.dest).or_insert(arrived);
                *since = arrived.min(*since);
            }
        }

        reached.retain(|_, since| *since <= until);
        Some(reached)
    }

    /// Whether nodes sent messages with a `src` other than their own.
    pub(super) fn are_names_borrowed(&self) -> bool {
        self.world.borrowed_names().count > 0
    }

    pub(super) fn number_pair(&self) -> NumberPair {
        if properties(self.world.workload()).has_string_keys {
            NumberPair::OffsetAndMessage
        } else {
            NumberPair::KeyAndValue
        }
    }

    /// Returns the messages that nodes sent and that contain a written value.
    pub(super) fn carrying<'b>(
        &self,
        mark: &'b Mark,
        since: Instant,
        until: Instant,
    ) -> impl Iterator<Item = &'a Entry> + use<'a, 'b> {
        let pair = self.number_pair();
        self.between_servers(since, until)
            .filter(|entry| entry.src.node().is_some())
            .filter(move |entry| mark.field(&entry.body, pair).is_some())
    }

    /// Whether a service sent a node a message with a value. The response to a read has no key, so the key is ignored.
    pub(super) fn is_sent_by_service(&self, mark: &Mark, node: usize, from: Instant, to: Instant) -> bool {
        self.between_servers(from, to)
            .filter(|entry| entry.src.node().is_none() && entry.dest.node() == Some(node))
            .any(|entry| has_value(&entry.body, &mark.value))
    }

    /// The requests of a node to other nodes and services in a span of time.
    pub(super) fn calls(&self, node: Address, from: Instant, to: Instant) -> Vec<Call<'a>> {
        let mut calls = Vec::new();
        // The index of each call, by its receiver and `msg_id`.
        let mut indexes = BTreeMap::new();

        for entry in self.between_servers(from, to).filter(|entry| entry.src == node || entry.dest == node) {
            match header(entry) {
                BodyHeader { msg_id: Some(msg_id), in_reply_to: None, .. } if entry.src == node => {
                    indexes.insert((entry.dest, msg_id), calls.len());
                    calls.push(Call { request: entry, response: None });
                }
                BodyHeader { in_reply_to: Some(msg_id), .. } => {
                    let Some(&index) = indexes.get(&(entry.src, msg_id)) else { continue };
                    // If the first response did not arrive, use a later response.
                    if calls[index].response.and_then(arrival).is_none() {
                        calls[index].response = Some(entry);
                    }
                }
                _ => {}
            }
        }
        calls
    }

    /// Whether a node sent no message to other nodes and services between two times.
    pub(super) fn is_alone(&self, node: usize, from: Instant, to: Instant) -> bool {
        !self.between_servers(from, to).any(|entry| entry.src == Address::Node(node))
    }

    /// The first kill of a node between two times, if there was one.
    pub(super) fn kill_between(&self, node: usize, from: Instant, to: Instant) -> Option<&'a Window> {
        self.kills_between(node, from, to).next()
    }

    pub(super) fn kills_between(
        &self,
        node: usize,
        from: Instant,
        to: Instant,
    ) -> impl DoubleEndedIterator<Item = &'a Window> {
        self.world.faults().iter().filter(move |window| {
            window.fault.kills() && window.nodes.contains(&node) && (from..=to).contains(&window.from)
        })
    }

    /// The type, sender and time of a message, and [why it had not arrived](Self::describe_delivery).
    pub(super) fn describe_message(&self, entry: &Entry) -> String {
        let delivery = self.describe_delivery(entry);
        format!("{} from {} at {}: {delivery}", header(entry).kind, entry.src, self.time(entry.sent))
    }

    /// Explains why a message had not arrived when a node responded: a fault dropped it, or it arrived later.
    pub(super) fn describe_delivery(&self, entry: &Entry) -> String {
        let delaying = self.world.journal().delaying_fault(entry.id);
        if let Some(window) = delaying.and_then(|index| self.world.faults().get(index)) {
            let until =
                arrival(entry).map(|arrived| format!(" until {}", self.time(arrived))).unwrap_or_default();
            return format!(
                "{} {} ({}) delayed it{until}",
                window.fault.name(),
                window.target,
                self.span(window)
            );
        }
        if let Some(arrived) = arrival(entry) {
            return format!("it arrived at {}", self.time(arrived));
        }

        let fault = entry.fault.and_then(|index| self.world.faults().get(index));
        match (entry.dropped, fault) {
            (Some(Dropped::Partition | Dropped::Loss), Some(window)) => {
                format!("{} {} ({}) dropped it", window.fault.name(), window.target, self.span(window))
            }
            (Some(Dropped::Partition), None) => "a partition dropped it".to_owned(),
            (Some(Dropped::Loss), None) => "the network lost it".to_owned(),
            (Some(Dropped::DeadReceiver), Some(window)) => {
                format!("{} was killed at {}, before it arrived", entry.dest, self.time(window.from))
            }
            (Some(Dropped::DeadReceiver), None) => format!("{} was killed before it arrived", entry.dest),
            (None, _) => "it was still in transit at the end of the test".to_owned(),
        }
    }

    /// Formats the time in which a fault was active.
    fn span(&self, window: &Window) -> String {
        match window.to {
            Some(to) => format!("{} to {}", self.time(window.from), self.time(to)),
            None => format!("from {} on", self.time(window.from)),
        }
    }
}

/// Returns the time at which a message first arrived.
pub(super) fn arrival(entry: &Entry) -> Option<Instant> {
    entry.received.iter().copied().min()
}

/// Whether a message had arrived at the time `by`.
pub(super) fn has_arrived(entry: &Entry, by: Instant) -> bool {
    arrival(entry).is_some_and(|arrived| arrived <= by)
}

/// Number of copies of a message that had arrived at the time `by`.
pub(super) fn arrivals(entry: &Entry, by: Instant) -> usize {
    entry.received.iter().filter(|arrived| **arrived <= by).count()
}

/// The `type`, `msg_id` and `in_reply_to` of a message.
pub(super) fn header(entry: &Entry) -> BodyHeader {
    serde_json::from_str(&entry.body).unwrap_or_default()
}

/// A member of the body of a message.
pub(super) fn field(entry: &Entry, name: &str) -> Option<Value> {
    serde_json::from_str::<Value>(&entry.body).ok()?.get_mut(name).map(Value::take)
}
