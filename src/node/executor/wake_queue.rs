//! The wakers of tasks, and the order in which woken tasks are polled.

use std::ptr;
use std::sync::atomic::{AtomicBool, Ordering, fence};
use std::sync::{Arc, Mutex};
use std::task::{Wake, Waker};

use crate::node::inbox::{WakeNode, lock};

/// The indices of the tasks that can continue, in the order of their wake-ups.
pub(in crate::node) struct WakeQueue {
    /// The signal for each index. Later tasks reuse it: a stale waker only causes a needless poll.
    signals: Vec<(Arc<Signal>, Waker)>,
    woken: Arc<Woken>,
    /// The tasks that the current round polls. Between rounds, the first tasks of the next one.
    round: Vec<usize>,
}

/// The tasks whose wakers were called. It has locks, because wakers have to be `Sync`.
struct Woken {
    indices: Mutex<Vec<usize>>,
    /// Whether there is an index. Each message reads this flag, without the lock.
    is_any: AtomicBool,
    /// The [`thread_mark`] of the node's thread. A node is not `Send`.
    thread: usize,
    wake_node: Mutex<Option<WakeNode>>,
}

/// Wakes one task.
struct Signal {
    index: usize,
    /// Whether the task is woken and not polled yet.
    is_queued: AtomicBool,
    woken: Arc<Woken>,
}

impl WakeQueue {
    pub(in crate::node) fn new() -> Self {
        let woken = Woken {
            indices: Mutex::default(),
            is_any: AtomicBool::new(false),
            thread: thread_mark(),
            wake_node: Mutex::default(),
        };
        Self { signals: Vec::new(), woken: Arc::new(woken), round: Vec::new() }
    }

    /// Sets the function that a waker calls on another thread, where it can find the node asleep.
    pub(in crate::node) fn set_wake_node(&self, wake: WakeNode) {
        *lock(&self.woken.wake_node) = Some(wake);
    }

    /// Wakes a new task. Its index is at most one above all earlier ones.
    #[inline(always)]
    pub(super) fn add(&mut self, index: usize) {
        if index == self.signals.len() {
            self.add_signal();
        }
        self.wake(index);
    }

    #[cold]
    fn add_signal(&mut self) {
        let index = self.signals.len();
        let signal = Arc::new(Signal { index, is_queued: false.into(), woken: Arc::clone(&self.woken) });
        self.signals.push((Arc::clone(&signal), signal.into()));
    }

    /// Wakes a task between two rounds. It gets the place in the next round that its waker would give it.
    #[inline(always)]
    pub(in crate::node) fn wake(&mut self, index: usize) {
        // If no task is ahead of this one, it needs no lock to get its place.
        let (signal, _) = &self.signals[index];
        if self.woken.is_any.load(Ordering::Relaxed) {
            signal.wake_by_ref();
        } else if !signal.is_queued.load(Ordering::Relaxed) {
            signal.is_queued.store(true, Ordering::Relaxed);
            self.round.push(index);
        }
    }

    #[inline(always)]
    pub(in crate::node) fn is_empty(&self) -> bool {
        !self.woken.is_any.load(Ordering::Relaxed) && self.round.is_empty()
    }

    /// Passes each task that is woken to `poll`, with its waker. Tasks that these wake belong to the next round.
    #[inline(always)]
    pub(in crate::node) fn run_round(&mut self, mut poll: impl FnMut(usize, &Waker)) {
        if self.woken.is_any.load(Ordering::Relaxed) {
            self.take_woken();
        }
        for &index in &self.round {
            let (signal, waker) = &self.signals[index];
            signal.reset();
            poll(index, waker);
        }
        self.round.clear();
    }

    #[inline(never)]
    fn take_woken(&mut self) {
        let mut indices = lock(&self.woken.indices);
        self.round.append(&mut indices);
        self.woken.is_any.store(false, Ordering::Relaxed);
    }
}

impl Signal {
    /// Lets the next wake-up queue the task again.
    #[inline(always)]
    fn reset(self: &Arc<Self>) {
        // The poll has to see the writes of each thread that has found the flag set. Usually the only two references are
        // those of the queue. Then such a thread has dropped its waker, and no swap is needed: the drop of an `Arc` releases
        // the writes of its thread, as it must for the destructor of the value.
        if Arc::strong_count(self) == 2 {
            fence(Ordering::Acquire);
            self.is_queued.store(false, Ordering::Relaxed);
        } else {
            self.is_queued.swap(false, Ordering::AcqRel);
        }
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    #[inline(never)]
    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_queued.swap(true, Ordering::AcqRel) {
            self.woken.push(self.index);
        }
    }
}

impl Woken {
    fn push(&self, index: usize) {
        let mut indices = lock(&self.indices);
        indices.push(index);
        self.is_any.store(true, Ordering::Relaxed);
        drop(indices);

        // The node's own thread reads `is_any` before it sleeps.
        if thread_mark() != self.thread {
            let wake_node = lock(&self.wake_node).clone();
            if let Some(wake_node) = wake_node {
                wake_node();
            }
        }
    }
}

/// Returns a number that no other running thread has. `thread::current` would take two atomic steps.
fn thread_mark() -> usize {
    thread_local!(static MARK: u8 = const { 0 });
    MARK.with(|mark| ptr::from_ref(mark).addr())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;
    use std::thread;

    use super::*;

    /// Returns the indices and wakers of a round.
    fn run_round(queue: &mut WakeQueue) -> (Vec<usize>, Vec<Waker>) {
        let mut polled = Vec::new();
        queue.run_round(|index, waker| polled.push((index, waker.clone())));
        polled.into_iter().unzip()
    }

    #[test]
    fn tasks_are_polled_once_in_the_order_of_their_wake_ups() {
        let mut queue = WakeQueue::new();
        (0..3).for_each(|index| queue.add(index));
        let (indices, wakers) = run_round(&mut queue);
        assert_eq!(indices, [0, 1, 2]);
        assert!(queue.is_empty());

        queue.wake(1);
        for index in [2, 1, 2] {
            wakers[index].wake_by_ref();
        }
        queue.wake(0);
        queue.wake(2);
        assert!(!queue.is_empty());
        assert_eq!(run_round(&mut queue).0, [1, 2, 0]);
    }

    #[test]
    fn a_task_that_the_node_has_woken_first_is_polled_first_and_once() {
        let mut queue = WakeQueue::new();
        (0..2).for_each(|index| queue.add(index));
        let wakers = run_round(&mut queue).1;

        queue.wake(1);
        queue.wake(1);
        assert_eq!(run_round(&mut queue).0, [1]);

        queue.wake(1);
        wakers.iter().for_each(Waker::wake_by_ref);
        assert_eq!(run_round(&mut queue).0, [1, 0]);
        assert!(queue.is_empty());

        queue.wake(1);
        queue.run_round(|_, waker| waker.wake_by_ref());
        assert_eq!(run_round(&mut queue).0, [1]);
    }

    #[test]
    fn the_waker_of_an_ended_task_does_not_hide_the_next_task() {
        let mut queue = WakeQueue::new();
        queue.add(0);
        let stale = run_round(&mut queue).1.remove(0);

        for rounds_before_the_start in [0, 1] {
            stale.wake_by_ref();
            for _ in 0..rounds_before_the_start {
                run_round(&mut queue);
            }
            queue.add(0);
            assert_eq!(run_round(&mut queue).0, [0]);
        }
    }

    #[test]
    fn only_another_thread_wakes_the_node() {
        static WAKE_UPS: AtomicUsize = AtomicUsize::new(0);

        let mut queue = WakeQueue::new();
        queue.set_wake_node(Arc::new(|| _ = WAKE_UPS.fetch_add(1, Ordering::Relaxed)));
        queue.add(0);
        run_round(&mut queue).1.remove(0).wake();
        assert_eq!(WAKE_UPS.load(Ordering::Relaxed), 0);

        let waker = run_round(&mut queue).1.remove(0);
        thread::spawn(|| waker.wake()).join().unwrap();
        assert_eq!(WAKE_UPS.load(Ordering::Relaxed), 1);
        assert_eq!(run_round(&mut queue).0, [0]);
    }
}
