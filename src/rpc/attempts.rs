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
        if let Some((older_id, older)) = self.recent[slot_of(msg_id)].replace((msg_id, attempt)) {
            self.older.insert(older_id, older);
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
        let recent = self.recent[slot_of(msg_id)].take_if(|(id, _)| *id == msg_id);
        if recent.is_none() {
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
        const TOP_BITS: u64 = 0xFE << 56;

        let mixed = number.wrapping_mul(0x9E37_79B9_7F4A_7C15);
        self.0 = (mixed & TOP_BITS) | (number & !TOP_BITS);
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("only numbers are hashed");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A `msg_id` that has the same slot as 1.
    const COLLIDING: u64 = 1 + RECENT as u64;

    /// Returns attempts with these ids. The call of an attempt is its index.
    fn attempts_with(msg_ids: impl IntoIterator<Item = u64>) -> Attempts {
        let mut attempts = Attempts::new();
        for (call, msg_id) in msg_ids.into_iter().enumerate() {
            attempts.insert(msg_id, Attempt { call, sent: Instant::START });
        }
        attempts
    }

    fn call(attempts: &Attempts, msg_id: u64) -> Option<usize> {
        attempts.get(msg_id).map(|attempt| attempt.call)
    }

    fn hash(number: u64) -> u64 {
        let mut hasher = InOrder::default();
        hasher.write_u64(number);
        hasher.finish()
    }

    #[test]
    fn an_attempt_is_found_only_by_its_msg_id() {
        let attempts = attempts_with([1]);
        assert_eq!(call(&attempts, 1), Some(0));
        assert_eq!(call(&attempts, 2), None);
        assert_eq!(call(&attempts, COLLIDING), None);
    }

    #[test]
    fn an_attempt_is_found_after_a_newer_one_took_its_slot() {
        let attempts = attempts_with([1, COLLIDING]);
        assert_eq!(call(&attempts, 1), Some(0));
        assert_eq!(call(&attempts, COLLIDING), Some(1));
    }

    #[test]
    fn a_removal_keeps_the_other_attempt_of_the_slot() {
        for (removed, kept) in [(1, COLLIDING), (COLLIDING, 1)] {
            let mut attempts = attempts_with([1, COLLIDING]);
            attempts.remove(removed);
            assert_eq!(call(&attempts, removed), None);
            assert!(call(&attempts, kept).is_some());
        }
    }

    #[test]
    fn recent_attempts_do_not_use_the_hash_table() {
        let attempts = attempts_with(1..COLLIDING);
        assert!(attempts.older.is_empty());
    }

    #[test]
    fn shrinking_frees_an_empty_hash_table() {
        let mut attempts = attempts_with([1, COLLIDING]);
        attempts.remove(1);
        attempts.shrink_to_fit();
        assert_eq!(attempts.older.capacity(), 0);
    }

    #[test]
    fn a_hash_keeps_the_low_bits_and_mixes_the_top_seven() {
        assert_eq!(hash(1), 0x9E00_0000_0000_0001);
        assert_eq!(hash(2), 0x3C00_0000_0000_0002);
        assert_eq!(hash(u64::MAX), 0x61FF_FFFF_FFFF_FFFF);
    }
}
