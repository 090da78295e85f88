//! The handle of a background task.

use std::any::Any;
use std::fmt;
use std::future::poll_fn;
use std::panic::resume_unwind;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{self, Poll};

use super::cancellation::{Cancellation, cancelled};
use super::handle::Handle;
use super::oneshot::{Receiver, Sender, oneshot};
use super::view::View;
use crate::node::context::Context;
use crate::node::failures::first_panic_text;
use crate::wire::error::{ErrorCode, RpcError};

/// The handle of a task: see [`Context::start_task`]. If it is dropped, the task continues.
///
/// `.await` returns the result of the task, or error 13 if the task was cancelled. After a panic, that error has its text.
pub struct Task<T> {
    cancellation: Rc<Cancellation>,
    result: Receiver<Result<T, RpcError>>,
}

impl<T> Task<T> {
    /// Ends the task, and cancels its calls and timers. A closure that it has passed to [`Handle::with`] does not run.
    ///
    /// A request that the task has sent can still take effect. If the task has ended, its result stays.
    pub fn cancel(&self) {
        if !self.result.is_ready() {
            self.cancellation.cancel();
        }
    }

    /// Whether the task has returned, has panicked or was cancelled.
    pub fn is_finished(&self) -> bool {
        self.cancellation.is_cancelled() || self.result.is_ready()
    }
}

impl<T> Future for Task<T> {
    type Output = Result<T, RpcError>;

    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Self::Output> {
        self.result.poll_value(cx).map(|result| result.unwrap_or_else(|| Err(cancelled())))
    }
}

impl<T> fmt::Debug for Task<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Task").field("is_finished", &self.is_finished()).finish_non_exhaustive()
    }
}

impl<H: 'static> Context<'_, H> {
    /// Starts async code as [`spawn`](Self::spawn) does. Returns a handle that cancels the task or waits for its result.
    ///
    /// Alternative to [`spawn`](Self::spawn): choose it only to cancel the task, or to wait for its result.
    ///
    /// An error of the task is logged, unless other code has awaited the handle by then.
    ///
    /// Async code starts such a task inside [`Handle::with`]. An endless task has to name its result, as this one does:
    ///
    #[cfg_attr(feature = "serde", doc = "```")]
    #[cfg_attr(not(feature = "serde"), doc = "```ignore")]
    /// # #[derive(serde::Serialize)]
    /// # #[serde(rename_all = "snake_case")]
    /// # enum PeerMessage { Heartbeat }
    /// # use messenger::Duration;
    /// # let _ = messenger::handler_fn(|request, cx| {
    /// let heartbeats = cx.start_task::<(), _>(async |node| {
    ///     loop {
    ///         node.with(|_, cx| cx.broadcast_with(&PeerMessage::Heartbeat)).await?;
    ///         node.sleep(Duration::from_millis(200)).await;
    ///     }
    /// })?;
    /// // When the leader steps down:
    /// heartbeats.cancel();
    /// # Ok(())
    /// # });
    /// ```
    ///
    /// # Errors
    /// Code 11 if [`Config::max_waiting`](crate::node::Config::max_waiting) tasks run.
    pub fn start_task<T: 'static, F>(
        &mut self,
        task: impl FnOnce(Handle<H>) -> F,
    ) -> Result<Task<T>, RpcError>
    where
        F: Future<Output = Result<T, RpcError>> + 'static,
    {
        let cancellation = Rc::<Cancellation>::default();
        let (sender, result) = oneshot();
        let handle = Task { cancellation: Rc::clone(&cancellation), result };

        self.spawn(|node| {
            let future = node.shared.as_task(Some(&cancellation), || task(node.clone()));
            let future = future.unwrap_or_else(|panic| resume_unwind(panic));
            async move {
                let mut future = pin!(future);
                let result = poll_fn(|cx| match cancellation.poll(cx) {
                    Poll::Ready(()) => Poll::Ready(None),
                    Poll::Pending => {
                        match node.shared.as_task(Some(&cancellation), || future.as_mut().poll(cx)) {
                            Ok(result) => result.map(Some),
                            Err(panic) => pass_panic(panic, node.view(), &sender),
                        }
                    }
                });

                let Some(result) = result.await else { return Ok(()) };
                let unseen_error = result.as_ref().err().filter(|_| !sender.is_awaited()).cloned();
                sender.send(result);
                unseen_error.map_or(Ok(()), Err)
            }
        })?;
        Ok(handle)
    }
}

/// Makes a panic the result of its task. Then the panic continues, so that the node counts it.
#[cold]
fn pass_panic<T>(panic: Box<dyn Any + Send>, view: &View, sender: &Sender<Result<T, RpcError>>) -> ! {
    let text = format!("the task panicked: {}", first_panic_text(&*panic, view));
    sender.clone().send(Err(RpcError::new(ErrorCode::CRASH, text)));
    resume_unwind(panic)
}
