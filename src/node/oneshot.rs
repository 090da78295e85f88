//! A channel for one value, on one thread.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

pub(super) fn oneshot<T>() -> (Sender<T>, Receiver<T>) {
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
pub(super) struct Sender<T>(Shared<T>);

pub(super) struct Receiver<T>(Shared<T>);

impl<T> Sender<T> {
    pub(super) fn send(self, value: T) {
        self.0.borrow_mut().value = Some(value);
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
        let mut state = self.0.borrow_mut();
        if let Some(value) = state.value.take() {
            return Poll::Ready(value);
        }

        assert!(Rc::strong_count(&self.0) > 1, "the code that this task waited for panicked");
        state.waker = Some(cx.waker().clone());
        Poll::Pending
    }
}
