//! Messages in transit, and the limit of their size.

use std::collections::BTreeMap;

use slab::Slab;

use crate::workbench::environment::journal::Address;
use crate::workbench::environment::network::Decisions;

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
    pub(super) decisions: Decisions,
}

impl Packet {
    /// Approximate memory in bytes: the text, the entries in the slab and the timer wheel, and the allocation.
    const fn size(&self) -> usize {
        self.text.len() + size_of::<Self>() + 64
    }
}

/// The messages in transit from one node or service to another.
#[derive(Debug)]
pub(super) struct LinkLoad {
    pub(super) sender: Address,
    pub(super) dest: Address,
    pub(super) messages: usize,
    pub(super) bytes: usize,
}

impl Packets {
    pub(super) const fn new(bytes_max: usize) -> Self {
        Self { slab: Slab::new(), bytes: 0, bytes_max }
    }

    /// Adds a message and returns its key.
    pub(super) fn insert(&mut self, packet: Packet) -> usize {
        self.bytes += packet.size();
        self.slab.insert(packet)
    }

    /// Removes the message with this key, which has arrived.
    pub(super) fn remove(&mut self, key: usize) -> Packet {
        let packet = self.slab.remove(key);
        self.bytes -= packet.size();
        packet
    }

    pub(super) const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    pub(super) const fn exceed_limit(&self) -> bool {
        self.bytes > self.bytes_max
    }

    /// The link with the most bytes in transit.
    pub(super) fn fullest_link(&self) -> Option<LinkLoad> {
        let mut links = BTreeMap::new();
        for (_, packet) in &self.slab {
            let Packet { sender, dest, .. } = *packet;
            let link =
                links.entry((sender, dest)).or_insert(LinkLoad { sender, dest, messages: 0, bytes: 0 });
            link.messages += 1;
            link.bytes += packet.size();
        }
        links.into_values().max_by_key(|link| link.bytes)
    }
}
