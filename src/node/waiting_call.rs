//! Calls in async code: their builder, their future, and the commands that send and cancel them.

use std::fmt;
use std::pin::Pin;
use std::task::{self, Poll};

use super::call::{CallId, write_forwarded};
use super::callbacks::Recipient;
use super::cancellation::cancelled;
use super::context::{Command, Context};
use super::fields::{BodyKind, NewBody, builder};
use super::handle::Handle;
use super::outcome::{CallError, CallOutcome, OwnedReply};
use super::waiters::{UnsentCall, WaiterKey, WakeUp};
use crate::json::value::Value;
use crate::rpc::retry::Policy;

impl<H: 'static> Handle<H> {
    /// Calls a node or service: add fields, then `.await` the reply.
    ///
    /// Alternative to [`call_with`](Self::call_with): choose it if you do not derive serde's traits, or for a `type` that
    /// is known only at run time.
    ///
    /// ```
    /// # use messenger::{Answer, kv::{Kv, Lin}};
    /// # let _ = messenger::handler_fn(|request, cx| cx.wait(request, async |node| {
    /// let reply = node.call("n2", "read").field("key", "x").await?;
    /// let value: i64 = reply.body().field("value")?;
    /// # Ok(Answer::new("done"))
    /// # }));
    /// ```
    #[inline]
    pub fn call(&self, peer: &str, kind: &str) -> WaitingCall<H> {
        WaitingCall::new(self, peer, |body| body.fill_with_kind(kind))
    }

    /// Like [`call`](Self::call), for a constant type that is not empty.
    #[inline(always)]
    pub(crate) fn call_constant(&self, peer: &str, kind: &'static str) -> WaitingCall<H> {
        WaitingCall::new(self, peer, |body| body.kind = BodyKind::Constant(kind))
    }

    /// Calls a node with a received body: see [`Context::forward`].
    ///
    /// Alternative to [`call_with`](Self::call_with): choose it to pass on a request byte for byte, with
    /// [`Answer::forward`](super::Answer::forward) for its reply.
    pub fn forward(&self, peer: &str, body: Value<'_>) -> WaitingCall<H> {
        WaitingCall::new(self, peer, |new| new.fill_with_members(|members| write_forwarded(body, members)))
    }
}

/// A call that is being built in async code. `.await` sends it. If the future is dropped, the call is cancelled.
#[must_use = "a call is sent by `.await`"]
pub struct WaitingCall<H> {
    node: Handle<H>,
    request: Box<UnsentCall>,
}

impl<H: 'static> WaitingCall<H> {
    /// `fill` gets a body without members, and has to set its type.
    #[inline(always)]
    pub(super) fn new(node: &Handle<H>, peer: &str, fill: impl FnOnce(&mut NewBody)) -> Self {
        let mut request = node.shared.waiters.borrow_mut().new_request(peer);
        fill(&mut request.body);
        Self { node: node.clone(), request }
    }

    /// Sets attempts and timeouts. The default is one attempt of 1 s.
    pub fn policy(mut self, policy: Policy) -> Self {
        self.request.policy = policy;
        self
    }

    /// Queues the request. Unlike `into_future`, this returns a future without a box.
    #[inline]
    pub(crate) fn send(self) -> PendingCall<H> {
        let Self { node, mut request } = self;
        let waiter = node.shared.waiters.borrow_mut().insert();
        request.cancellation.clone_from(&node.shared.current.borrow());
        node.shared.push(Command::SendCall(waiter, request));
        PendingCall { node, waiter: Some(waiter) }
    }
}

builder! { [H: 'static] WaitingCall<H>, request }

impl<H: fmt::Debug> fmt::Debug for WaitingCall<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let UnsentCall { peer, body, policy, .. } = &*self.request;
        f.debug_struct("WaitingCall")
            .field("peer", peer)
            .field("body", body)
            .field("policy", policy)
            .finish_non_exhaustive()
    }
}

impl<H: 'static> IntoFuture for WaitingCall<H> {
    type Output = Result<OwnedReply, CallError>;
    // Released programs can name this type, so its box stays. It is the only allocation of a call.
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output>>>;

    fn into_future(self) -> Self::IntoFuture {
        // A future that is never polled sends nothing.
        Box::pin(async move { self.send().await })
    }
}

/// The future of a call. If it is dropped before the result, the call is cancelled.
pub(crate) struct PendingCall<H> {
    node: Handle<H>,
    /// `None` after the result.
    waiter: Option<WaiterKey>,
}

impl<H> Future for PendingCall<H> {
    type Output = Result<OwnedReply, CallError>;

    #[inline]
    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Self::Output> {
        let Self { node, waiter } = self.get_mut();
        let key = waiter.expect("a future is not polled after its end");
        let mut waiters = node.shared.waiters.borrow_mut();
        let Some(result) = waiters[key].result.take() else {
            waiters[key].wake_up = Some(node.shared.wake_up(cx.waker()));
            return Poll::Pending;
        };

        *waiter = None;
        waiters.remove(key);
        Poll::Ready(result.map_err(|error| *error))
    }
}

impl<H> Drop for PendingCall<H> {
    #[inline]
    fn drop(&mut self) {
        if let Some(waiter) = self.waiter {
            queue_cancellation(&self.node, waiter);
        }
    }
}

#[cold]
fn queue_cancellation<H>(node: &Handle<H>, waiter: WaiterKey) {
    node.shared.waiters.borrow_mut()[waiter].wake_up = None;
    // This command also runs if its task is cancelled.
    node.shared.push(Command::CancelCall(waiter));
}

impl<H> Context<'_, H> {
    /// Runs [`Command::SendCall`].
    #[inline]
    pub(super) fn send_awaited(&mut self, waiter: WaiterKey, mut request: Box<UnsentCall>) {
        // An earlier command in the queue can cancel the task of this command.
        if request.cancellation.take().is_some_and(|task| task.is_cancelled()) {
            return self.complete_awaited(waiter, Err(CallError::Unsent(cancelled())));
        }

        // When the node exits, it waits for the task's request, if there is one, but not for this call.
        let UnsentCall { peer, body, policy, .. } = &*request;
        match self.send_body(peer.bytes(), body, policy, Recipient::Waiter(waiter), false) {
            Ok(CallId(call)) => {
                let mut waiters = self.continuations.tasks.shared.waiters.borrow_mut();
                waiters[waiter].call = Some(call);
                waiters.recycle(request);
            }
            Err(error) => self.complete_awaited(waiter, Err(error)),
        }
    }

    /// Runs [`Command::CancelCall`].
    pub(super) fn cancel_awaited(&mut self, waiter: WaiterKey) {
        let waiter = self.continuations.tasks.shared.waiters.borrow_mut().remove(waiter);
        if let Some(call) = waiter.call {
            self.cancel_call(CallId(call));
        }
    }

    /// Stores the result of a call, and wakes the code that waits for it.
    pub(super) fn complete_awaited(&mut self, waiter: WaiterKey, outcome: CallOutcome<'_>) {
        let result = outcome.map(|reply| OwnedReply::new(&reply)).map_err(Box::new);
        let tasks = &mut self.continuations.tasks;
        let wake_up = {
            let waiter = &mut tasks.shared.waiters.borrow_mut()[waiter];
            waiter.result = Some(result);
            waiter.wake_up.take()
        };
        match wake_up {
            Some(WakeUp::Task(index)) => tasks.wake(index),
            Some(WakeUp::Waker(waker)) => waker.wake(),
            None => {}
        }
    }
}
