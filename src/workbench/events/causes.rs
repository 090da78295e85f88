//! Finds the events that lead to an operation.

use std::collections::{BTreeMap, BTreeSet};

use super::log::Log;
use super::record::{Kind, Record};
use crate::workbench::environment::journal::Address;

/// Returns these operations and the events that can have affected them: those that happened before, in Lamport's sense.
///
/// An event can affect the later events of its node, and through a message those of the receiver. A drop counts as an
/// event of the receiver, and a fault of the network affects all nodes.
pub(crate) fn of_operations<'a>(log: &'a Log, operations: &[usize]) -> Vec<&'a Record> {
    let mut past = Past { log, nodes: BTreeSet::new(), messages: BTreeSet::new(), waiting: BTreeMap::new() };

    let is_target = |record: &Record| record.operation.is_some_and(|number| operations.contains(&number));
    let mut last_events = BTreeMap::new();
    for record in log.records.iter().filter(|record| is_target(record)) {
        last_events.insert(record.operation, record);
    }
    // Each event until the end of the test can lead to an operation without a completion.
    for record in last_events.into_values().filter(|record| record.event == Kind::Invoke) {
        past.add_target(record);
    }

    let mut records = Vec::new();
    for record in log.records.iter().rev().filter(|record| record.time_us.is_some()) {
        if is_target(record) && record.event == Kind::Invoke {
            past.waiting.remove(&record.operation);
        } else if is_target(record) {
            past.add_target(record);
        }
        if past.add(record) {
            records.push(record);
        }
    }
    records.reverse();
    records
}

/// Time for which a reaction lasts after its first message.
const REACTION_US: u64 = 1_000;

/// The events of a node after the arrival of a message.
#[derive(Clone, Copy)]
enum Reaction {
    /// The node has sent nothing yet, for example because it syncs its log first.
    Pending,
    Until(Option<u64>),
}

/// Returns these operations, and the events of their nodes while they are open. For each message that such a node sends, it
/// adds the drop, or the arrival at another node with the reaction of that node.
pub(crate) fn during_operations<'a>(log: &'a Log, operations: &[usize]) -> Vec<&'a Record> {
    let mut open = BTreeMap::new();
    let mut sent = BTreeSet::new();
    let mut reactions = BTreeMap::new();
    let mut records = Vec::new();
    for record in &log.records {
        let node = record.node.as_deref();
        let target = record.operation.filter(|number| operations.contains(number));
        if target.is_some() && record.event == Kind::Invoke {
            open.insert(target, node);
        }

        let is_of_node = open.values().any(|&own| node.is_none() || node == own);
        if is_of_node && record.event == Kind::Send {
            sent.insert(record.message);
        }
        let is_sent = sent.contains(&record.message);
        let is_at_node = node.and_then(Address::parse).is_some_and(|address| address.node().is_some());
        if is_sent && is_at_node && record.event == Kind::Receive && !open.is_empty() {
            reactions.insert(node, Reaction::Pending);
        }
        if record.event == Kind::Send
            && let Some(reaction @ Reaction::Pending) = reactions.get_mut(&node)
        {
            *reaction = Reaction::Until(record.time_us.map(|time| time.saturating_add(REACTION_US)));
        }

        let is_reaction = record.operation.is_none()
            && reactions.get(&node).is_some_and(|reaction| match *reaction {
                Reaction::Pending => true,
                Reaction::Until(end) => record.time_us <= end,
            });
        if is_of_node || is_reaction || (is_sent && record.event == Kind::Drop) {
            records.push(record);
        }
        if record.event != Kind::Invoke {
            open.remove(&target);
        }
        if open.is_empty() {
            reactions.clear();
        }
    }
    records
}

/// The state of a walk from the last event to the first.
///
/// The *targets* are the selected operations. Their *past* is the events that can have affected them.
struct Past<'a> {
    log: &'a Log,
    /// The nodes and services whose earlier events all belong to the past.
    nodes: BTreeSet<&'a str>,
    /// The messages that these nodes received.
    messages: BTreeSet<usize>,
    /// The client of each target that is open. Its response can come from any node.
    waiting: BTreeMap<Option<usize>, &'a str>,
}

impl<'a> Past<'a> {
    fn add_target(&mut self, record: &'a Record) {
        self.nodes.extend(record.node.as_deref());
        self.waiting.extend(record.client.as_deref().map(|client| (record.operation, client)));
    }

    /// Returns whether an event belongs to the past, and notes what it depends on.
    fn add(&mut self, record: &'a Record) -> bool {
        let Some(node) = record.node.as_deref() else {
            // This is a fault or a note of the whole test. Without `nodes`, it affects all nodes.
            let is_affected = |node: &String| self.nodes.contains(&**node);
            return !self.nodes.is_empty()
                && (record.nodes.is_empty() || record.nodes.iter().any(is_affected));
        };

        if record.event == Kind::Send && self.is_awaited(record) {
            self.nodes.insert(node);
        }
        let is_included = self.nodes.contains(node);
        if is_included && record.event == Kind::Receive {
            self.messages.extend(record.message);
        }
        is_included
    }

    /// Whether a message was received in the past, or goes to the client of an open target.
    fn is_awaited(&self, send: &Record) -> bool {
        let dest = self.log.message(send).map(|message| &*message.dest);
        send.message.is_some_and(|id| self.messages.contains(&id))
            || self.waiting.values().any(|&client| Some(client) == dest)
    }
}
