//! The signal that ends a task early.

use std::cell::Cell;
use std::task::{Context, Poll, Waker};

use crate::wire::error::{ErrorCode, RpcError};

/// Whether a task was cancelled.
#[derive(Default)]
pub(in crate::node) struct Cancellation {
    is_cancelled: Cell<bool>,
    waker: Cell<Option<Waker>>,
}

impl Cancellation {
    pub(in crate::node) fn cancel(&self) {
        self.is_cancelled.set(true);
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    pub(in crate::node) fn is_cancelled(&self) -> bool {
        self.is_cancelled.get()
    }

    /// Waits until the task is cancelled.
    pub(in crate::node) fn poll(&self, cx: &Context<'_>) -> Poll<()> {
        if self.is_cancelled() {
            return Poll::Ready(());
        }
        self.waker.set(Some(cx.waker().clone()));
        Poll::Pending
    }
}

/// The result of a cancelled task.
pub(in crate::node) fn cancelled() -> RpcError {
    RpcError::new(ErrorCode::CRASH, "the task was cancelled")
}
