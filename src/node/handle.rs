//! Async code in handlers: requests and background tasks that wait for calls and timers.
//!
//! Each request or task is a future that the node polls on its only thread. While a future waits, it cannot hold a
//! reference to the handler or the node. Instead, it queues commands, which the node runs between polls.

use std::fmt;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{self, Poll, ready};
use std::time::SystemTime;

use futures_util::FutureExt as _;

use super::answer::Answer;
use super::call::{CallId, write_forwarded};
use super::cluster::Cluster;
use super::context::{Command, Condition, Context};
use super::fields::{NewBody, builder};
use super::message::answered_twice;
use super::oneshot::{Receiver, Sender, oneshot};
use super::outcome::{CallError, CallOutcome, Reply};
use super::request::Request;
use super::tasks::{Cancellation, Shared};
use super::timers::TimerId;
use super::view::View;
use crate::json::value::Value;
use crate::rpc::retry::Policy;
use crate::telemetry::label::{Label, WHOLE};
use crate::time::{Duration, Instant};
use crate::wire::envelope::{Body, OwnedBody};
use crate::wire::error::RpcError;

impl<H: 'static> Context<'_, H> {
    /// Handles a request with async code, which returns the response.
    ///
    /// The code can await futures of its [`Handle`], and those that another handler completes, such as a mutex or a channel.
    /// Futures that need another runtime do not work.
    /// For code that blocks, use [`Handle::blocking`].
    ///
    #[cfg_attr(feature = "serde", doc = "```")]
    #[cfg_attr(not(feature = "serde"), doc = "```ignore")]
    /// # use messenger::Answer;
    /// # use messenger::messages::counter::{Reply, Request};
    /// # let _ = messenger::handler_fn(|request, cx| {
    /// cx.wait(request, async |node| {
    ///     let reply: Reply = node.call_with("n2", &Request::Read).await?.parse()?;
    ///     Ok(Answer::with(&reply))
    /// })
    /// # });
    /// ```
    ///
    /// # Errors
    /// Code 11 if [`Config::max_waiting`](super::Config::max_waiting) tasks run, code 13 if the request has a response.
    pub fn wait<F>(
        &mut self,
        request: &Request<'_>,
        handler: impl FnOnce(Handle<H>) -> F,
    ) -> Result<(), RpcError>
    where
        F: Future<Output = Result<Answer, RpcError>> + 'static,
    {
        self.check_room_for_tasks()?;
        if request.is_answered() {
            return Err(answered_twice());
        }

        let deferred = self.defer(request);
        let future = handler(self.handle());
        self.continuations.tasks.start(Some(deferred), future);
        Ok(())
    }

    /// Starts async code without a request, such as a loop of heartbeats. If the code returns an error, the error is
    /// logged. At the end of stdin, the node does not wait for the code. To cancel the code or wait for it, use
    /// [`start_task`](Self::start_task).
    ///
    /// [`Handle::with`] gives access to the handler's state. The code cannot use `self` (error `E0521`), because it cannot
    /// hold a reference to the handler while it waits:
    ///
    #[cfg_attr(feature = "serde", doc = "```")]
    #[cfg_attr(not(feature = "serde"), doc = "```ignore")]
    /// # #[derive(serde::Serialize)]
    /// # #[serde(rename_all = "snake_case")]
    /// # enum PeerMessage { Heartbeat { term: u64 } }
    /// # use messenger::{Context, Duration, Handler, Request, RpcError};
    /// # struct Leader { term: u64, has_request: bool }
    /// # impl Handler for Leader {
    /// fn on_init(&mut self, cx: &mut Context<'_, Self>) {
    ///     let started = cx.spawn(async |node| {
    ///         // Before the first request, Maelstrom may not have started the other nodes.
    ///         node.until(|this| this.has_request).await;
    ///         loop {
    ///             node.sleep(Duration::from_millis(200)).await;
    ///             node.with(|this: &mut Self, cx| {
    ///                 this.term += 1;
    ///                 cx.broadcast_with(&PeerMessage::Heartbeat { term: this.term })
    ///             })
    ///             .await?;
    ///         }
    ///     });
    ///     started.expect("no other task runs yet");
    /// }
    /// # fn on_request(&mut self, _: &Request<'_>, _: &mut Context<'_, Self>) -> Result<(), RpcError> { Ok(()) }
    /// # }
    /// ```
    ///
    /// # Errors
    /// Code 11 if [`Config::max_waiting`](super::Config::max_waiting) tasks run.
    pub fn spawn<F>(&mut self, task: impl FnOnce(Handle<H>) -> F) -> Result<(), RpcError>
    where
        F: Future<Output = Result<(), RpcError>> + 'static,
    {
        self.check_room_for_tasks()?;

        let future = task(self.handle()).map(|result| result.map(|()| Answer::new("")));
        self.continuations.tasks.start(None, future);
        Ok(())
    }

    fn check_room_for_tasks(&self) -> Result<(), RpcError> {
        let limit = self.core.config.max_waiting;
        if self.continuations.tasks.len() < limit {
            return Ok(());
        }
        Err(RpcError::temporarily_unavailable(format!("{limit} tasks run, which is the maximum")))
    }

    fn handle(&self) -> Handle<H> {
        let shared = Rc::clone(&self.continuations.tasks.shared);
        shared.node.get_or_init(|| (self.cluster().clone(), Rc::clone(&self.core.view)));
        Handle { shared }
    }
}

/// The interface of the node to async code. Clones refer to the same node.
pub struct Handle<H> {
    pub(super) shared: Rc<Shared<Command<H>>>,
}

impl<H> fmt::Debug for Handle<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handle").finish_non_exhaustive()
    }
}

impl<H> Clone for Handle<H> {
    fn clone(&self) -> Self {
        Self { shared: Rc::clone(&self.shared) }
    }
}

impl<H: 'static> Handle<H> {
    /// The ids of this node and its cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.node().0
    }

    /// The time since the start of the node: see [`Context::now`].
    pub fn now(&self) -> Instant {
        self.view().now.get()
    }

    /// The date of the node's machine: see [`Context::date`].
    pub fn date(&self) -> SystemTime {
        self.view().read_date()
    }

    pub(super) fn view(&self) -> &View {
        &self.node().1
    }

    fn node(&self) -> &(Cluster, Rc<View>) {
        self.shared.node.get().expect("it is set with the first handle")
    }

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
    pub fn call(&self, peer: &str, kind: &str) -> WaitingCall<H> {
        self.waiting_call(peer, NewBody::new(kind))
    }

    /// Calls a node with a received body: see [`Context::forward`].
    ///
    /// Alternative to [`call_with`](Self::call_with): choose it to pass on a request byte for byte, with
    /// [`Answer::forward`] for its reply.
    pub fn forward(&self, peer: &str, body: Value<'_>) -> WaitingCall<H> {
        self.waiting_call(peer, NewBody::written(|members| write_forwarded(body, members)))
    }

    pub(super) fn waiting_call(&self, peer: &str, body: NewBody) -> WaitingCall<H> {
        WaitingCall { node: self.clone(), peer: Label::new(peer), body, policy: Policy::default() }
    }

    /// Waits at least this long. If the future is dropped, its timer is cancelled.
    pub async fn sleep(&self, delay: impl Into<Duration>) {
        self.start_sleep(delay.into()).await;
    }

    pub(super) fn start_sleep(&self, delay: Duration) -> Awaited<H, (), TimerId> {
        self.start(move |sender, cx| {
            let timer_sender = sender.clone();
            sender.set_work(cx.start_once(delay, false, move |_, _| timer_sender.send(())));
        })
    }

    /// Queues a command that starts some work, and returns the future of its result.
    #[inline]
    pub(super) fn start<T: 'static, W: Work>(
        &self,
        start: impl FnOnce(Sender<T, W>, &mut Context<'_, H>) + 'static,
    ) -> Awaited<H, T, W> {
        let (sender, receiver) = oneshot();
        self.queue(move |_, cx| start(sender, cx));
        Awaited { node: self.clone(), receiver: Some(receiver) }
    }

    /// Runs `act` with exclusive access to the handler and the node, and returns its result: see [`Context::spawn`]. Between
    /// two calls of this method other code can run.
    pub fn with<T, F>(&self, act: F) -> impl Future<Output = T> + use<H, T, F>
    where
        T: 'static,
        F: FnOnce(&mut H, &mut Context<'_, H>) -> T + 'static,
    {
        let (sender, receiver) = oneshot::<T, ()>();
        self.queue(move |handler, cx| sender.send(act(handler, cx)));
        receiver
    }

    /// Waits until a condition on the handler's state is true.
    ///
    /// The node checks the condition at the end of each turn in which code of the handler has run, so a condition that is
    /// true only within a turn can be missed. Each waiting condition is called up to three times in such a turn.
    ///
    /// No timer polls the condition. Write `committed >= index`, not `committed == index`. For thousands of waiting
    /// requests, keep them as `Deferred` in an ordered map instead.
    ///
    /// Tasks whose conditions are true continue one at a time, the longest waiting first. So if each task calls
    /// [`with`](Self::with) next, to take a lock for instance, the next condition sees that change.
    ///
    #[cfg_attr(feature = "serde", doc = "```")]
    #[cfg_attr(not(feature = "serde"), doc = "```ignore")]
    /// # use messenger::messages::lin_kv::Reply;
    /// # use messenger::{Answer, Context, Duration, Handler, Request, RpcError};
    /// # struct Leader { committed: u64 }
    /// # impl Handler for Leader {
    /// # fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
    /// # let index = 7;
    /// cx.wait(request, async move |node| {
    ///     node.timeout(Duration::from_secs(1), node.until(move |this| this.committed >= index)).await?;
    ///     Ok(Answer::with(&Reply::WriteOk))
    /// })
    /// # }
    /// # }
    /// ```
    pub async fn until(&self, holds: impl Fn(&H) -> bool + 'static) {
        let (sender, receiver) = oneshot();
        self.queue(move |_, cx| {
            cx.continuations.conditions.push_back(Condition {
                holds: Box::new(holds),
                was_true: false,
                sender,
            });
        });
        receiver.await;
    }

    #[inline]
    fn queue(&self, command: impl FnOnce(&mut H, &mut Context<'_, H>) + 'static) {
        let mut command: Command<H> = Box::new(command);
        if let Some(cancellation) = &*self.shared.current.borrow() {
            command = unless_cancelled(Rc::clone(cancellation), command);
        }
        self.shared.push(command);
    }
}

/// An earlier command in the queue can cancel the task of this command.
#[inline(never)]
fn unless_cancelled<H: 'static>(cancellation: Rc<Cancellation>, command: Command<H>) -> Command<H> {
    Box::new(move |handler, cx| {
        if !cancellation.is_cancelled() {
            command(handler, cx);
        }
    })
}

/// A call that is being built in async code. `.await` sends it. If the future is dropped, the call is cancelled.
#[derive(Debug)]
#[must_use = "a call is sent by `.await`"]
pub struct WaitingCall<H> {
    node: Handle<H>,
    peer: Label<WHOLE>,
    body: NewBody,
    policy: Policy,
}

impl<H: 'static> WaitingCall<H> {
    /// Sets attempts and timeouts. The default is one attempt of 1 s.
    pub fn policy(mut self, policy: Policy) -> Self {
        self.policy = policy;
        self
    }

    /// Queues the request. Unlike `into_future`, this returns a future without a box.
    pub(crate) fn send(self) -> PendingCall<H> {
        let Self { node, peer, body, policy } = self;
        node.start(move |sender, cx| {
            let other_sender = sender.clone();
            let callback =
                cx.continuations.store(|_: &mut H, outcome: CallOutcome<'_>, _: &mut Context<'_, H>| {
                    sender.send(outcome.map(|reply| OwnedReply::new(&reply)));
                });

            let mut call =
                cx.call_to(peer.bytes(), "").whole_body(|line| body.append_to(line)).policy(policy);
            // When the node exits, it waits for the task's request, if there is one, but not for this call.
            match call.send(Some(callback), false) {
                Ok(id) => other_sender.set_work(id),
                Err(error) => other_sender.send(Err(error)),
            }
        })
    }
}

impl<H: 'static> IntoFuture for WaitingCall<H> {
    type Output = Result<OwnedReply, CallError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output>>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.send().await })
    }
}

/// The future of a call.
pub(crate) type PendingCall<H> = Awaited<H, Result<OwnedReply, CallError>, CallId>;

/// Identifies something that the node does for async code, such as a call.
pub(crate) trait Work: 'static {
    fn cancel<H>(self, cx: &mut Context<'_, H>);
}

impl Work for CallId {
    fn cancel<H>(self, cx: &mut Context<'_, H>) {
        cx.cancel_call(self);
    }
}

impl Work for TimerId {
    fn cancel<H>(self, cx: &mut Context<'_, H>) {
        cx.cancel(self);
    }
}

/// The future of some [`Work`]. If it is dropped before the result, the work is cancelled.
pub(crate) struct Awaited<H: 'static, T: 'static, W: Work> {
    node: Handle<H>,
    /// Gets the id when the work starts, and then the result. `None` after the result.
    receiver: Option<Receiver<T, W>>,
}

impl<H, T, W: Work> Future for Awaited<H, T, W> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<T> {
        let receiver = self.receiver.as_mut().expect("a future is not polled after its end");
        let result = ready!(Pin::new(receiver).poll(cx));
        self.receiver = None;
        Poll::Ready(result)
    }
}

impl<H, T, W: Work> Drop for Awaited<H, T, W> {
    fn drop(&mut self) {
        let Some(receiver) = self.receiver.take() else { return };
        receiver.forget_waker();
        // This command also runs if its task is cancelled.
        self.node.shared.push(Box::new(move |_, cx| {
            if let Some(work) = receiver.take_work() {
                work.cancel(cx);
            }
        }));
    }
}

/// The reply to a call in async code.
#[derive(Clone, Debug)]
pub struct OwnedReply {
    pub(crate) body: OwnedBody,
    /// Number of attempts.
    pub attempts: u32,
    /// The sum of the attempts' timeouts.
    pub waits: Duration,
}

impl OwnedReply {
    pub(super) fn new(reply: &Reply<'_>) -> Self {
        Self { body: reply.body.detach(), attempts: reply.attempts, waits: reply.waits }
    }

    /// The body. Its type is never `error`.
    ///
    /// Alternative to [`parse`](Self::parse): choose it for a type that borrows from the reply, or to read single fields.
    ///
    /// A type cannot borrow from the temporary in `reply.body().parse()?` (error `E0716`). Put the body into a variable:
    ///
    #[cfg_attr(feature = "serde", doc = "```")]
    #[cfg_attr(not(feature = "serde"), doc = "```ignore")]
    /// # #[derive(serde::Serialize)]
    /// # #[serde(rename_all = "snake_case")]
    /// # enum PeerMessage { Status }
    /// #[derive(serde::Deserialize)]
    /// struct Status<'a> {
    ///     leader: &'a str,
    /// }
    ///
    /// # let _ = messenger::handler_fn(|request, cx| cx.wait(request, async |node| {
    /// let reply = node.call_with("n2", &PeerMessage::Status).await?;
    /// let body = reply.body();
    /// let Status { leader } = body.parse()?;
    /// eprintln!("{leader} leads");
    /// # Ok(messenger::Answer::new("done"))
    /// # }));
    /// ```
    pub fn body(&self) -> Body<'_> {
        self.body.body()
    }
}

builder! { [H: 'static] WaitingCall<H>, body }
