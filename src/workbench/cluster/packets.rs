//! Messages in transit, and the limit of their size.

use std::collections::BTreeMap;

use slab::Slab;

use crate::workbench::environment::journal::Address;
use crate::workbench::environment::network::Fate;

#[derive(Debug)]
pub(super) struct Packets {
    slab: Slab<Packet>,
    /// Size of these messages in bytes.
    bytes: usize,
    /// Maximum of `bytes`.
    bytes_max: usize,
}

/// A message in transit.
#[derive(Debug)]
pub(super) struct Packet {
    pub(super) id: u64,
    /// The node or service that wrote the message.
    pub(super) sender: Address,
    /// The `src` of the message, which may differ from `sender`.
    pub(super) src: Address,
    pub(super) dest: Address,
    /// The line.
    pub(super) text: Vec<u8>,
    pub(super) fate: Fate,
}

impl Packet {
    /// Approximate memory in bytes: the text, the entries in the slab and the timer wheel, and the allocation.
    const fn size(&self) -> usize {
        self.text.len() + size_of::<Self>() + 64
    }
}

impl Packets {
    pub(super) const fn new(bytes_max: usize) -> Self {
        Self { slab: Slab::new(), bytes: 0, bytes_max }
    }

    /// Adds a message and returns its place.
    pub(super) fn insert(&mut self, packet: Packet) -> usize {
        self.bytes += packet.size();
        self.slab.insert(packet)
    }

    /// Removes the message in this place, which has arrived.
    pub(super) fn remove(&mut self, place: usize) -> Packet {
        let packet = self.slab.remove(place);
        self.bytes -= packet.size();
        packet
    }

    pub(super) const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    pub(super) const fn are_too_many(&self) -> bool {
        self.bytes > self.bytes_max
    }

    /// The link with the most bytes in transit: its sender and receiver, the number of messages, and their size in bytes.
    pub(super) fn fullest_link(&self) -> Option<([Address; 2], usize, usize)> {
        let mut links: BTreeMap<[Address; 2], (usize, usize)> = BTreeMap::new();
        for (_, packet) in &self.slab {
            let (count, bytes) = links.entry([packet.sender, packet.dest]).or_default();
            *count += 1;
            *bytes += packet.size();
        }
        let fullest = links.into_iter().max_by_key(|(_, (_, bytes))| *bytes);
        fullest.map(|(ends, (count, bytes))| (ends, count, bytes))
    }
}
