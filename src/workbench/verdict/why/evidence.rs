//! Evidence from the journal: the messages of an operation, which nodes it can have reached, and why a message was dropped.

use std::collections::BTreeMap;

use crate::time::Instant;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::checker::question::Mark;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::journal::{Address, Dropped, Entry, Numbers};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::history::Invocation;
use crate::workbench::text::format::Seconds;
use crate::workbench::world::World;

/// A completed test whose journal has every message.
#[derive(Clone, Copy)]
pub(super) struct Evidence<'a> {
    pub world: &'a World,
    entries: &'a [Entry],
}

/// The first request of an operation, and when it arrived.
#[derive(Clone, Copy)]
pub(super) struct Asked<'a> {
    pub request: &'a Entry,
    pub arrived: Instant,
}

impl<'a> Evidence<'a> {
    /// Returns `None` if the journal is incomplete, because a missing message could change the explanation.
    pub fn of(world: &'a World) -> Option<Self> {
        let journal = world.journal();
        let entries = journal.entries();
        let is_whole = entries.len() as u64 == journal.clients.sent + journal.servers.sent;
        is_whole.then_some(Self { world, entries })
    }

    pub fn operation(&self, index: usize) -> Option<&'a Invocation> {
        self.world.history().get(index).filter(|invocation| invocation.node != UNKNOWN_NODE)
    }

    /// Returns the messages that were sent from one time to another, including both times.
    pub fn sent(&self, from: Instant, to: Instant) -> &'a [Entry] {
        let start = self.entries.partition_point(|entry| entry.sent < from);
        let end = self.entries.partition_point(|entry| entry.sent <= to);
        &self.entries[start..end.max(start)]
    }

    /// Messages between nodes and services that were sent in a span of time.
    pub fn between_servers(&self, from: Instant, to: Instant) -> impl Iterator<Item = &'a Entry> + use<'a> {
        self.sent(from, to).iter().filter(|entry| !entry.src.is_client() && !entry.dest.is_client())
    }

    /// The first request of an operation, if it reached its node.
    pub fn asked(&self, operation: &Invocation) -> Option<Asked<'a>> {
        let client = *self.world.clients().get(&operation.process)?;
        let of_it = self.sent(operation.interval.invoked, operation.interval.completed);
        let request = of_it.iter().find(|entry| entry.src == Address::Client(client))?;
        Some(Asked { request, arrived: first(request)? })
    }

    /// Returns the nodes and services that an operation can have reached through messages, and the earliest time for each.
    /// `None` if a node used a `src` other than its own, because the journal does not show the true senders.
    pub fn reached(&self, operation: &Invocation, until: Instant) -> Option<BTreeMap<Address, Instant>> {
        if self.are_names_borrowed() {
            return None;
        }
        let asked = self.asked(operation)?;
        let mut reached = BTreeMap::from([(asked.request.dest, asked.arrived)]);
        for entry in self.between_servers(asked.arrived, until) {
            if let Some(arrived) = first(entry)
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
    pub fn are_names_borrowed(&self) -> bool {
        self.world.borrowed_names().count > 0
    }

    /// Returns the messages that nodes sent and that contain a written value.
    pub fn carrying<'b>(
        &self,
        mark: &'b Mark,
        since: Instant,
        until: Instant,
    ) -> impl Iterator<Item = &'a Entry> + use<'a, 'b> {
        self.between_servers(since, until)
            .filter(|entry| entry.src.node().is_some())
            .filter(|entry| mark.field(&entry.body).is_some())
    }

    /// The requests of a node to other nodes and services in a span of time, each with its response if there was one.
    pub fn calls(&self, node: Address, from: Instant, to: Instant) -> Vec<(&'a Entry, Option<&'a Entry>)> {
        let (mut calls, mut places) = (Vec::new(), BTreeMap::new());
        for entry in self.between_servers(from, to).filter(|entry| entry.src == node || entry.dest == node) {
            let Numbers { msg_id, in_reply_to, .. } = numbers(entry);
            if let (Some(id), None, true) = (msg_id, in_reply_to, entry.src == node) {
                places.insert((entry.dest, id), calls.len());
                calls.push((entry, None));
            } else if let Some(id) = in_reply_to
                && let Some(&place) = places.get(&(entry.src, id))
            {
                // If the first response did not arrive, use a later response.
                let response: &mut Option<&Entry> = &mut calls[place].1;
                *response = response.filter(|earlier| first(earlier).is_some()).or(Some(entry));
            }
        }
        calls
    }

    /// Whether a node sent no message to other nodes and services between two times.
    pub fn is_alone(&self, node: usize, from: Instant, to: Instant) -> bool {
        !self.between_servers(from, to).any(|entry| entry.src == Address::Node(node))
    }

    /// The kill of a node between two times, if there was one.
    pub fn killed(&self, node: usize, from: Instant, to: Instant) -> Option<&'a Window> {
        self.world.faults().iter().find(|window| {
            window.fault == Fault::Kill && window.nodes.contains(&node) && (from..=to).contains(&window.from)
        })
    }

    /// Explains why a message had not arrived when a node responded: a fault dropped it, or it arrived later.
    pub fn fate(&self, entry: &Entry) -> String {
        let fault = entry.fault.and_then(|place| self.world.faults().get(place));
        let span = |window: &Window| match window.to {
            Some(to) => format!("{} to {}", Seconds(window.from), Seconds(to)),
            None => format!("from {} on", Seconds(window.from)),
        };
        if let Some(arrived) = first(entry) {
            return format!("it arrived at {}", Seconds(arrived));
        }
        match (entry.dropped, fault) {
            (Some(Dropped::Partition | Dropped::Loss), Some(window)) => {
                format!("{} {} ({}) dropped it", window.fault.name(), window.target, span(window))
            }
            (Some(Dropped::Partition), None) => "a partition dropped it".to_owned(),
            (Some(Dropped::Loss), None) => "the network lost it".to_owned(),
            (Some(Dropped::DeadReceiver), Some(window)) => {
                format!("{} was killed at {}, before it arrived", entry.dest, Seconds(window.from))
            }
            (Some(Dropped::DeadReceiver), None) => format!("{} was killed before it arrived", entry.dest),
            (None, _) => "it was still in transit at the end of the test".to_owned(),
        }
    }
}

/// Returns the time at which a message first arrived.
pub(super) fn first(entry: &Entry) -> Option<Instant> {
    entry.received.iter().copied().min()
}

/// Whether a message had arrived at the time `by`.
pub(super) fn is_there(entry: &Entry, by: Instant) -> bool {
    first(entry).is_some_and(|arrived| arrived <= by)
}

pub(super) fn numbers(entry: &Entry) -> Numbers {
    serde_json::from_str(&entry.body).unwrap_or_default()
}
