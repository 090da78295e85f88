//! How the values of a set have spread: for each node, the first message that had the number of a value.

use std::collections::{BTreeMap, BTreeSet};

use crate::time::{Duration, Instant};
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::text::number::{IDENTIFYING_MIN, digit_runs};
use crate::workbench::world::World;

/// The path of a value from its client to the node that got it last.
#[derive(Clone, Debug)]
pub(crate) struct ValuePath {
    pub(crate) value: i64,
    /// The operation that added the value, as an index into the history.
    pub(crate) operation: usize,
    pub(crate) added: Instant,
    pub(crate) arrived: Instant,
    pub(crate) hops: Vec<Hop>,
}

#[derive(Clone, Debug)]
pub(crate) struct Hop {
    pub(crate) message: Entry,
    /// The time for which the sender had the value before it sent this message.
    pub(super) wait: Duration,
    pub(super) transit: Duration,
}

/// When each node or service got a value, and in which message. The first node got it from a client.
type Arrivals<'a> = BTreeMap<Address, (Instant, Option<&'a Entry>)>;

pub(super) struct Spread<'a> {
    /// The values that have reached all nodes, the quickest first: each with its operation, its last node and its arrivals.
    values: Vec<(i64, usize, Address, Arrivals<'a>)>,
    /// The number of messages that brought their receiver a new value.
    pub(super) useful: usize,
}

impl<'a> Spread<'a> {
    /// Returns `None` unless the messages show how each acknowledged value reached each node. Ranges or hashes do not.
    pub(super) fn of(world: &'a World) -> Option<Self> {
        let mut known = BTreeMap::new();
        for (index, add) in world.history().iter().enumerate() {
            if let Some(value @ IDENTIFYING_MIN..) = add.operation.value.as_int() {
                known.insert(
                    value,
                    (index, Arrivals::from([(Address::Node(add.node), (add.interval.invoked, None))])),
                );
            }
        }

        let mut messages: Vec<_> =
            between_servers(world).filter_map(|entry| Some((*entry.received.first()?, entry))).collect();
        messages.sort_by_key(|(arrived, _)| *arrived);
        let mut useful = BTreeSet::new();
        for (arrived, entry) in messages {
            for number in digit_runs(&entry.body).filter_map(|digits| digits.parse().ok()) {
                if let Some((_, arrivals)) = known.get_mut(&number)
                    && !arrivals.contains_key(&entry.dest)
                    && arrivals.get(&entry.src).is_some_and(|(since, _)| *since <= entry.sent)
                {
                    arrivals.insert(entry.dest, (arrived, Some(entry)));
                    useful.insert(entry.id);
                }
            }
        }

        // A full journal lacks the later messages, so only the values of its first half count.
        let until = Instant::from_micros(world.journal().recorded_until().as_micros() / 2);
        let mut values = Vec::new();
        for (value, (index, arrivals)) in known {
            let add = &world.history()[index];
            if add.answer().is_some() && add.interval.invoked < until {
                let nodes = world.settings().node_numbers().map(Address::Node);
                let times: Option<Vec<_>> = nodes.map(|node| Some((arrivals.get(&node)?.0, node))).collect();
                let (_, last) = times?.into_iter().max()?;
                values.push((value, index, last, arrivals));
            }
        }
        values.sort_by_key(|(_, index, last, arrivals)| {
            arrivals[last].0 - world.history()[*index].interval.invoked
        });
        (!values.is_empty() && !useful.is_empty()).then_some(Self { values, useful: useful.len() })
    }

    /// Returns the path at a quantile of the times, from 0 for the quickest to 1 for the slowest.
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        clippy::cast_precision_loss,
        reason = "it is an index"
    )]
    pub(super) fn path(&self, quantile: f64) -> ValuePath {
        let rank = ((self.values.len() as f64 * quantile) as usize).min(self.values.len() - 1);
        let (value, operation, last, ref arrivals) = self.values[rank];
        let mut hops = Vec::new();
        let mut node = last;
        while let (arrived, Some(message)) = arrivals[&node] {
            node = message.src;
            hops.push(Hop {
                message: message.clone(),
                wait: message.sent - arrivals[&node].0,
                transit: arrived - message.sent,
            });
        }
        hops.reverse();
        ValuePath { value, operation, added: arrivals[&node].0, arrived: arrivals[&last].0, hops }
    }
}

/// The recorded messages between nodes and services.
pub(super) fn between_servers(world: &World) -> impl DoubleEndedIterator<Item = &Entry> {
    world.journal().entries().iter().filter(|entry| entry.is_between_servers())
}
