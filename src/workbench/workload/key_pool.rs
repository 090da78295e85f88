//! The keys that operations use. Some keys are used more often than others.

use fastrand::Rng;

/// The keys in use. Each key is chosen twice as often as the key before it. After the last write to a key, a new key
/// replaces this key. The values written to a key are 1, 2, 3 and so on.
#[derive(Debug)]
pub(super) struct KeyPool {
    keys: Vec<PoolKey>,
    /// The name of the next new key.
    next: i64,
    /// Maximum writes to each key. With `None`, each key has a random maximum from 1 to 256, by Zipf's law.
    writes_max: Option<usize>,
}

#[derive(Clone, Copy, Debug)]
struct PoolKey {
    name: i64,
    writes: usize,
    /// The maximum writes to the key. The first write sets this number.
    limit: Option<usize>,
}

impl PoolKey {
    const fn new(name: i64) -> Self {
        Self { name, writes: 0, limit: None }
    }
}

impl KeyPool {
    pub(super) fn new(keys: usize, writes_max: Option<usize>) -> Self {
        let keys: Vec<_> = (0..).take(keys.max(1)).map(PoolKey::new).collect();
        Self { next: i64::try_from(keys.len()).unwrap_or(i64::MAX), keys, writes_max }
    }

    /// Number of keys so far. Their names are the numbers from 0 on.
    pub(super) const fn count(&self) -> i64 {
        self.next
    }

    /// A random index: the last index with probability 1/2, the index before it with 1/4, and so on.
    fn random_index(&self, rng: &mut Rng) -> usize {
        loop {
            let back = rng.u64(..).leading_zeros() as usize;
            if back < self.keys.len() {
                return self.keys.len() - 1 - back;
            }
        }
    }

    /// A random key.
    pub(super) fn key(&self, rng: &mut Rng) -> i64 {
        self.keys[self.random_index(rng)].name
    }

    /// A random key, and in half of the calls the value to write to it.
    pub(super) fn draw(&mut self, rng: &mut Rng) -> (i64, Option<i64>) {
        loop {
            if rng.bool() {
                return (self.key(rng), None);
            }
            if let Some((key, value)) = self.try_write(rng) {
                return (key, Some(value));
            }
        }
    }

    /// A random key and the value to write; `None` if the key had its last write and was replaced by a new key.
    fn try_write(&mut self, rng: &mut Rng) -> Option<(i64, i64)> {
        let index = self.random_index(rng);
        let key = &mut self.keys[index];
        let limit = *key.limit.get_or_insert_with(|| match self.writes_max {
            Some(max) => max.max(1),
            None => zipf(rng),
        });

        if key.writes == limit {
            *key = PoolKey::new(self.next);
            self.next += 1;
            return None;
        }

        key.writes += 1;
        Some((key.name, i64::try_from(key.writes).unwrap_or(i64::MAX)))
    }
}

/// Maximum writes to a key by Zipf's law.
const WRITES_MAX: f64 = 256.0;

/// A random number of at least 1. The probability of n is about proportional to 1/n.
#[allow(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the number is at least 1 and below 257"
)]
fn zipf(rng: &mut Rng) -> usize {
    (rng.f64() * (WRITES_MAX + 1.0).ln()).exp() as usize
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn the_last_key_gets_half_and_a_full_one_is_replaced() {
        let mut pool = KeyPool::new(10, Some(1_000_000));
        let mut rng = Rng::with_seed(1);
        let mut counts = BTreeMap::<i64, usize>::new();
        for _ in 0..100_000 {
            *counts.entry(pool.key(&mut rng)).or_default() += 1;
        }
        assert!(
            (48_000..52_000).contains(&counts[&9]) && (23_000..27_000).contains(&counts[&8]),
            "{counts:?}"
        );

        pool = KeyPool::new(1, Some(2));
        let written: Vec<_> = (0..7).map(|_| pool.try_write(&mut rng)).collect();
        let writes = [Some((0, 1)), Some((0, 2)), None, Some((1, 1)), Some((1, 2)), None, Some((2, 1))];
        assert_eq!(written, writes);
    }
}
