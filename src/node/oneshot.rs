//! A channel for one value, on one thread.

use std::cell::RefCell;
use std::panic::resume_unwind;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

/// `W` identifies the work that produces the value, so that the receiver can cancel it.
pub(super) fn oneshot<T, W>() -> (Sender<T, W>, Receiver<T, W>) {
    let shared = Rc::new(RefCell::new(State { value: None, work: None, waker: None }));
    (Sender(Rc::clone(&shared)), Receiver(shared))
}

type Shared<T, W> = Rc<RefCell<State<T, W>>>;

struct State<T, W> {
    value: Option<T>,
    work: Option<W>,
    /// Wakes the receiver.
    waker: Option<Waker>,
}

/// Sends the value. The receiver wakes when the last sender is gone, and panics if there is no value.
pub(super) struct Sender<T, W>(Shared<T, W>);

pub(super) struct Receiver<T, W>(Shared<T, W>);

/// The panic of a receiver without a value. It continues the panic that has dropped the sender.
pub(super) struct SenderPanicked;

impl<T, W> Sender<T, W> {
    pub(super) fn send(self, value: T) {
        self.0.borrow_mut().value = Some(value);
    }

    /// Whether the receiver was dropped. Only for a channel with one sender.
    pub(super) fn is_closed(&self) -> bool {
        Rc::strong_count(&self.0) == 1
    }

    /// Whether a task has waited for the value. Only for a channel with one sender.
    pub(super) fn is_awaited(&self) -> bool {
        !self.is_closed() && self.0.borrow().waker.is_some()
    }

    pub(super) fn set_work(&self, work: W) {
        self.0.borrow_mut().work = Some(work);
    }
}

impl<T, W> Receiver<T, W> {
    /// Whether all senders are gone.
    pub(super) fn is_ready(&self) -> bool {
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

    pub(super) fn take_work(&self) -> Option<W> {
        self.0.borrow_mut().work.take()
    }

    pub(super) fn forget_waker(&self) {
        self.0.borrow_mut().waker = None;
    }
}

impl<T, W> Clone for Sender<T, W> {
    fn clone(&self) -> Self {
        Self(Rc::clone(&self.0))
    }
}

impl<T, W> Drop for Sender<T, W> {
    fn drop(&mut self) {
        let is_last = Rc::strong_count(&self.0) <= 2;
        if is_last && let Some(waker) = self.0.borrow_mut().waker.take() {
            waker.wake();
        }
    }
}

impl<T, W> Future for Receiver<T, W> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        self.poll_value(cx).map(|value| value.unwrap_or_else(|| resume_unwind(Box::new(SenderPanicked))))
    }
}
