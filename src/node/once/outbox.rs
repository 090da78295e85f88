//! The deliveries of a node that their receivers have not acknowledged.

use std::collections::{BTreeMap, VecDeque};

use super::journal::{self, Change};
use crate::burst::Slots;
use crate::json::write::WriteJson as _;
use crate::rpc::name::{CallName, Series};
use crate::store::Records;

/// Identifies a delivery that is a pending call.
#[derive(Clone, Copy, Debug)]
pub(in crate::node) struct DeliveryKey(u32);

#[derive(Debug)]
pub(in crate::node) struct Outbox {
    queues: BTreeMap<Box<str>, Queue>,
    /// The receiver and the number of each delivery that is a pending call.
    pending: Slots<Option<(Box<str>, CallName)>>,
    /// Whether the first batch of a queue can wait for its calls.
    pub(in crate::node) has_unstarted: bool,
    /// The records for the next commit.
    pub(super) changes: Records,
}

/// The deliveries to one peer.
#[derive(Debug, Default)]
struct Queue {
    /// The oldest first. Only that one is sent, so the receiver needs its entries for only one start.
    batches: VecDeque<Batch>,
    /// The number of the next delivery of this start.
    next: u64,
}

/// The deliveries of one start.
#[derive(Debug)]
struct Batch {
    series: Series,
    /// The fields of each request, by its number.
    requests: BTreeMap<u64, Box<[u8]>>,
    is_started: bool,
}

/// A delivery that needs a call.
pub(super) struct Unstarted {
    pub(super) peer: Box<str>,
    pub(super) name: CallName,
    pub(super) fields: Box<[u8]>,
}

impl Outbox {
    pub(in crate::node) fn new() -> Self {
        Self {
            queues: BTreeMap::new(),
            pending: Slots::new(),
            has_unstarted: false,
            changes: Records::default(),
        }
    }

    /// Number of deliveries to a peer.
    pub(super) fn len(&self, peer: &str) -> usize {
        self.queues.get(peer).map_or(0, |queue| queue.batches.iter().map(|batch| batch.requests.len()).sum())
    }

    /// Adds and saves a delivery of this start. Returns its name if it can be sent at once.
    pub(super) fn add(&mut self, peer: &str, start: u64, fields: &[u8]) -> Option<CallName> {
        let queue = self.queue(peer);
        let name = CallName { series: Series { start, is_delivery: true }, number: queue.next };
        queue.next += 1;
        let is_first = queue.batches.is_empty();
        let batch = queue.insert(name, fields);
        batch.is_started |= is_first;
        let is_started = batch.is_started;
        save(Change::Delivery, peer, name, fields, &mut self.changes);
        is_started.then_some(name)
    }

    /// Returns the key for the call of a delivery.
    pub(super) fn start(&mut self, peer: &str, name: CallName) -> DeliveryKey {
        DeliveryKey(self.pending.insert((peer.into(), name)))
    }

    /// Removes a delivery whose call has ended, and saves that. Returns its receiver and its fields.
    pub(super) fn end(&mut self, key: DeliveryKey) -> (Box<str>, Box<[u8]>) {
        let (peer, name) = self.pending.remove(key.0);
        let fields = self.remove(&peer, name).expect("a pending delivery is in its queue");
        save(Change::Delivered, &peer, name, &[], &mut self.changes);
        (peer, fields)
    }

    /// Returns the deliveries that can be sent and have no call yet, in their order.
    pub(super) fn take_unstarted(&mut self) -> Vec<Unstarted> {
        self.has_unstarted = false;
        let mut unstarted = Vec::new();
        for (peer, queue) in &mut self.queues {
            let Some(batch) = queue.batches.front_mut().filter(|batch| !batch.is_started) else { continue };
            batch.is_started = true;
            unstarted.extend(batch.requests.iter().map(|(&number, fields)| Unstarted {
                peer: peer.clone(),
                name: CallName { series: batch.series, number },
                fields: fields.clone(),
            }));
        }
        unstarted
    }

    /// Applies a record of a [`Change::Delivery`].
    pub(super) fn recover(&mut self, peer: &str, name: CallName, fields: &[u8]) {
        self.queue(peer).insert(name, fields);
        self.has_unstarted = true;
    }

    pub(super) fn remove(&mut self, peer: &str, name: CallName) -> Option<Box<[u8]>> {
        let batches = &mut self.queues.get_mut(peer)?.batches;
        let index = batches.iter().position(|batch| batch.series == name.series)?;
        let fields = batches[index].requests.remove(&name.number);
        if batches[index].requests.is_empty() {
            batches.remove(index);
            self.has_unstarted |= !batches.is_empty();
        }
        fields
    }

    /// Appends the records of all deliveries.
    pub(super) fn save_all(&self, records: &mut Records) {
        for (peer, queue) in &self.queues {
            for Batch { series, requests, .. } in &queue.batches {
                for (&number, fields) in requests {
                    save(Change::Delivery, peer, CallName { series: *series, number }, fields, records);
                }
            }
        }
    }

    pub(super) fn clear(&mut self) {
        self.queues.clear();
    }

    fn queue(&mut self, peer: &str) -> &mut Queue {
        if !self.queues.contains_key(peer) {
            self.queues.insert(peer.into(), Queue::default());
        }
        self.queues.get_mut(peer).expect("it was inserted")
    }
}

impl Queue {
    fn insert(&mut self, name: CallName, fields: &[u8]) -> &mut Batch {
        if self.batches.back().is_none_or(|batch| batch.series != name.series) {
            self.batches.push_back(Batch {
                series: name.series,
                requests: BTreeMap::new(),
                is_started: false,
            });
        }
        let batch = self.batches.back_mut().expect("it was pushed");
        batch.requests.insert(name.number, fields.into());
        batch
    }
}

fn save(change: Change, peer: &str, name: CallName, fields: &[u8], records: &mut Records) {
    let mut json = Vec::new();
    peer.write_json(&mut json);
    journal::push(change, &json, &journal::name_of(name), fields, records);
}
