//! The queue of commands from other threads.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Commands, the oldest first.
pub(super) type Queue<C> = Mutex<VecDeque<C>>;

/// Wakes the node's thread from any other thread.
pub(super) type WakeNode = Arc<dyn Fn() + Send + Sync>;

/// The node's side of the queue.
pub(super) struct Inbox<C> {
    /// Created by the first [`Context::remote`](super::Context::remote).
    pub(super) queue: Option<Arc<Queue<C>>>,
    pub(super) wake: Option<WakeNode>,
    /// Whether the node has taken a command.
    pub(super) was_used: bool,
}

impl<C> Inbox<C> {
    #[inline(always)]
    pub(super) fn len(&self) -> usize {
        self.queue.as_deref().map_or(0, locked_len)
    }

    /// Whether a [`Remote`](super::Remote) exists, or has queued a command.
    #[inline(always)]
    pub(super) fn has_remote(&self) -> bool {
        self.was_used || self.queue.as_ref().is_some_and(is_in_use)
    }

    pub(super) fn take(&mut self) -> Option<C> {
        self.was_used = true;
        lock(self.queue.as_ref()?).pop_front()
    }
}

#[inline(never)]
fn locked_len<C>(queue: &Queue<C>) -> usize {
    lock(queue).len()
}

#[inline(never)]
fn is_in_use<C>(queue: &Arc<Queue<C>>) -> bool {
    Arc::weak_count(queue) > 0 || locked_len(queue) > 0
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
