//! A queue that usually has at most one value.

use std::collections::VecDeque;
use std::mem;

/// Keeps its first value in its own field, so that value needs no position in a ring.
pub(in crate::node) struct ShortQueue<T> {
    /// `None` only if the queue is empty.
    first: Option<T>,
    later: VecDeque<T>,
}

impl<T> ShortQueue<T> {
    pub(super) const fn new() -> Self {
        Self { first: None, later: VecDeque::new() }
    }

    #[inline(always)]
    pub(super) const fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    #[inline(always)]
    pub(in crate::node) fn len(&self) -> usize {
        usize::from(self.first.is_some()) + self.later.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.first.iter().chain(&self.later)
    }

    /// Creates a value after each step that can panic, so that it is written in place.
    #[inline(always)]
    pub(super) fn push_with(&mut self, value: impl FnOnce() -> T) {
        if self.first.is_none() {
            self.first = Some(value());
            return;
        }
        // The loop proves to the compiler that `push_back` does not grow the queue.
        while self.later.len() == self.later.capacity() {
            self.later.reserve(1);
        }
        self.later.push_back(value());
    }

    #[inline(always)]
    pub(super) fn pop_front(&mut self) -> Option<T> {
        if self.later.is_empty() {
            self.first.take()
        } else {
            mem::replace(&mut self.first, self.later.pop_front())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_behaves_like_a_ring() {
        let (mut queue, mut model, mut rng) =
            (ShortQueue::new(), VecDeque::new(), fastrand::Rng::with_seed(1));
        for value in 0..1_000 {
            if rng.u8(..5) < 2 {
                queue.push_with(|| value);
                model.push_back(value);
            } else {
                assert_eq!(queue.pop_front(), model.pop_front());
            }
            assert_eq!((queue.len(), queue.is_empty()), (model.len(), model.is_empty()));
        }
    }
}
