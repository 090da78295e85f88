//! Finds the attempts of pending calls by their `msg_id`.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use crate::time::Instant;

/// Number of slots for recent attempts. Most replies arrive before the node has sent this many further messages.
const RECENT: usize = 512;

#[derive(Clone, Copy, Debug)]
pub(super) struct Attempt {
    /// The index of the call in its slab.
    pub(super) call: usize,
    pub(super) sent: Instant,
}

/// A map from `msg_id` to attempt.
#[derive(Debug)]
pub(super) struct Attempts {
    /// The newest attempt for each remainder of the `msg_id`.
    recent: Box<[Option<(u64, Attempt)>; RECENT]>,
    /// Attempts whose slot a newer attempt has taken.
    older: HashMap<u64, Attempt, BuildHasherDefault<InOrder>>,
}

impl Attempts {
    pub(super) fn new() -> Self {
        Self { recent: Box::new([None; RECENT]), older: HashMap::default() }
    }

    #[inline(always)]
    pub(super) fn insert(&mut self, msg_id: u64, attempt: Attempt) {
        if let Some((msg_id, older)) = self.recent[slot_of(msg_id)].replace((msg_id, attempt)) {
            self.older.insert(msg_id, older);
        }
    }

    #[inline(always)]
    pub(super) fn get(&self, msg_id: u64) -> Option<Attempt> {
        match self.recent[slot_of(msg_id)] {
            Some((id, attempt)) if id == msg_id => Some(attempt),
            _ => self.older.get(&msg_id).copied(),
        }
    }

    #[inline(always)]
    pub(super) fn remove(&mut self, msg_id: u64) {
        if self.recent[slot_of(msg_id)].take_if(|(id, _)| *id == msg_id).is_none() {
            self.older.remove(&msg_id);
        }
    }

    pub(super) fn shrink_to_fit(&mut self) {
        self.older.shrink_to_fit();
    }
}

#[expect(clippy::cast_possible_truncation, reason = "below `RECENT`")]
const fn slot_of(msg_id: u64) -> usize {
    (msg_id % RECENT as u64) as usize
}

/// Hashes consecutive numbers to consecutive slots, so that calls of the same age share cache lines.
///
/// The hash table takes the slot from the low bits, and first compares the top bits. The low bits of the hash are the low
/// bits of the number. The top bits come from a multiplication (Knuth, vol. 3, 6.4). The node assigns the numbers itself, so
/// peers cannot cause collisions.
#[derive(Debug, Default)]
struct InOrder(u64);

impl Hasher for InOrder {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write_u64(&mut self, number: u64) {
        const TOP: u64 = 0xFE << 56;
        self.0 = number & !TOP | number.wrapping_mul(0x9E37_79B9_7F4A_7C15) & TOP;
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("only numbers are hashed");
    }
}
