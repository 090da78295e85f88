//! Allocations that are kept for reuse.

/// Maximum number of kept values. A full pipe has a few thousand requests, which can all start a call.
const VALUES_KEPT: usize = 4096;

/// Maximum capacity of a kept buffer, in bytes.
pub(super) const CAPACITY_KEPT: usize = 4096;

/// Unused values that own memory.
#[derive(Debug)]
pub(super) struct Spare<T>(Vec<T>);

impl<T> Spare<T> {
    pub(super) const fn new() -> Self {
        Self(Vec::new())
    }

    #[inline(always)]
    pub(super) fn take(&mut self) -> Option<T> {
        self.0.pop()
    }

    /// Keeps the value, or drops it at the limit.
    #[inline(always)]
    pub(super) fn recycle(&mut self, value: T) {
        if self.0.len() < VALUES_KEPT {
            self.0.push(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_beyond_the_limit_are_dropped() {
        let mut spare = Spare::new();
        for value in 0..=VALUES_KEPT {
            spare.recycle(value);
        }
        assert_eq!(std::iter::from_fn(|| spare.take()).count(), VALUES_KEPT);
    }
}
