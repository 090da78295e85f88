//! A time limit for any future.

use std::fmt;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::Poll;

use super::awaited::{Awaited, NewWork};
use super::handle::Handle;
use super::shared::{Command, Shared};
use super::waiters::WaiterKey;
use crate::time::Duration;
use crate::wire::error::{ErrorCode, RpcError};

/// A future did not end within the limit of [`Handle::timeout`]. `?` makes this error 0, which is indeterminate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimedOut(Duration);

impl fmt::Display for TimedOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "no result within {:?}", std::time::Duration::from(self.0))
    }
}

impl std::error::Error for TimedOut {}

impl From<TimedOut> for RpcError {
    fn from(error: TimedOut) -> Self {
        Self::new(ErrorCode::TIMEOUT, error.to_string()).inherited()
    }
}

impl<H: 'static> Handle<H> {
    /// Waits for a future, at most for `limit`. At the limit the future is dropped, which cancels its calls and timers.
    ///
    /// Like the timeout of a call, the limit waits up to 3 s for the input that had arrived by its deadline. So in a flood, the
    /// future can still succeed after its limit. A later sleep or timeout of the same task never precedes the limit.
    ///
    /// If the future is an `async` block that uses `?`, it has to name its error: `Ok::<_, RpcError>(value)`.
    ///
    /// ```
    /// # use messenger::{Answer, Duration, kv::{Kv, Lin}};
    /// # let _ = messenger::handler_fn(|request, cx| cx.wait(request, async |node| {
    /// let kv = Kv::<Lin, _>::new(&node);
    /// let sum = node.timeout(Duration::from_secs(2), kv.update("sum", 0, |sum| sum + 1)).await??;
    /// # Ok(Answer::new("done"))
    /// # }));
    /// ```
    ///
    /// # Errors
    /// If the limit passes first. What the future has done stays done, and a [`Task`](crate::node::Task) continues.
    pub async fn timeout<F: IntoFuture>(
        &self,
        limit: impl Into<Duration>,
        future: F,
    ) -> Result<F::Output, TimedOut> {
        let limit = limit.into();
        let mut future = pin!(future.into_future());
        let mut timer = Awaited::new(&*self.shared, TimeLimit(limit));
        poll_fn(|cx| {
            if let Poll::Ready(output) = future.as_mut().poll(cx) {
                return Poll::Ready(Ok(output));
            }
            Pin::new(&mut timer).poll(cx).map(|_| Err(TimedOut(limit)))
        })
        .await
    }
}

struct TimeLimit(Duration);

impl NewWork for TimeLimit {
    #[inline(always)]
    fn queue<H, C>(self, waiter: WaiterKey, shared: &Shared<H, C>) {
        shared.push(Command::StartTimeLimit(waiter, self.0));
    }
}
