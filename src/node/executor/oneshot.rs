//! A channel for one value of any type, on one thread: the result of a closure, a condition or a task.

use std::cell::RefCell;
use std::panic::resume_unwind;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

pub(in crate::node) fn oneshot<T>() -> (Sender<T>, Receiver<T>) {
    let shared = Rc::new(RefCell::new(State { value: None, waker: None }));
    (Sender(Rc::clone(&shared)), Receiver(shared))
}

type Shared<T> = Rc<RefCell<State<T>>>;

struct State<T> {
    value: Option<T>,
    /// Wakes the receiver.
    waker: Option<Waker>,
}

/// Sends the value. The receiver wakes when the last sender is gone, and panics if there is no value.
pub(in crate::node) struct Sender<T>(Shared<T>);

pub(in crate::node) struct Receiver<T>(Shared<T>);

/// The panic of a receiver without a value. It continues the panic that has dropped the sender.
pub(in crate::node) struct SenderPanicked;

impl<T> Sender<T> {
    pub(in crate::node) fn send(self, value: T) {
        self.0.borrow_mut().value = Some(value);
    }

    /// Whether the receiver was dropped. Only for a channel with one sender.
    pub(in crate::node) fn is_closed(&self) -> bool {
        Rc::strong_count(&self.0) == 1
    }

    /// Whether a task has waited for the value. Only for a channel with one sender.
    pub(super) fn is_awaited(&self) -> bool {
        !self.is_closed() && self.0.borrow().waker.is_some()
    }
}

impl<T> Receiver<T> {
    /// Whether all senders are gone.
    pub(in crate::node) fn is_ready(&self) -> bool {
        Rc::strong_count(&self.0) == 1
    }

    /// Waits for the value. Returns `None` if all senders are gone without sending one.
    #[inline]
    pub(super) fn poll_value(&self, cx: &Context<'_>) -> Poll<Option<T>> {
        let mut state = self.0.borrow_mut();
        if state.value.is_some() || self.is_ready() {
            return Poll::Ready(state.value.take());
        }
        state.waker = Some(cx.waker().clone());
        Poll::Pending
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self(Rc::clone(&self.0))
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        let is_last = Rc::strong_count(&self.0) <= 2;
        if is_last && let Some(waker) = self.0.borrow_mut().waker.take() {
            waker.wake();
        }
    }
}

impl<T> Future for Receiver<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        self.poll_value(cx).map(|value| value.unwrap_or_else(|| resume_unwind(Box::new(SenderPanicked))))
    }
}
