//! Async code in handlers: requests and background tasks that wait for calls and timers.
//!
//! Each request or task is a future that the node polls on its only thread. While a future waits, it cannot hold a
//! reference to the handler or the node. It borrows the handler for one closure at a time. For the node, it queues
//! commands, which run between polls.

use std::fmt;
use std::panic::resume_unwind;
use std::rc::Rc;
use std::time::SystemTime;

use super::cancellation::Cancellation;
use super::oneshot::oneshot;
use super::shared::{Command, Shared};
use super::task_memory::BoxedFuture;
use super::view::View;
use crate::node::cluster::Cluster;
use crate::node::context::{Closure, Condition, Context};
use crate::node::output::answer::Answer;
use crate::node::output::message::answered_twice;
use crate::node::request::Request;
use crate::rpc::effects::Origin;
use crate::time::Instant;
use crate::wire::error::RpcError;

impl<H: 'static> Context<'_, H> {
    /// Handles a request with async code, which returns the response.
    ///
    /// The code can await futures of its [`Handle`], and those that another handler or thread completes, such as a mutex
    /// or a channel. Futures that need another runtime do not work. For code that blocks, use [`Handle::blocking`].
    ///
    /// A simulation does not wait for your own threads, so test a program that has some with `--bin`.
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
    /// Code 11 if [`Config::max_waiting`](crate::node::Config::max_waiting) tasks run, code 13 if the request has a response.
    pub fn wait<F>(
        &mut self,
        request: &Request<'_>,
        handler: impl FnOnce(Handle<H>) -> F,
    ) -> Result<(), RpcError>
    where
        F: Future<Output = Result<Answer, RpcError>> + 'static,
    {
        self.check_room_for_task()?;
        if request.is_answered() {
            return Err(answered_twice());
        }

        let deferred = self.defer(request);
        let future = self.continuations.tasks.shared.new_task(self.new_handle(), handler);
        self.continuations.tasks.start(Some(deferred), self.core.writer.effects.current, future);
        Ok(())
    }

    /// Starts async code without a request, such as a loop of heartbeats. If the code returns an error, the error is
    /// logged. At the end of stdin, the node does not wait for the code. To cancel the code or wait for it, use
    /// [`start_task`](Self::start_task).
    ///
    /// [`Handle::state`] gives access to the handler's state. The code cannot use `self` (error `E0521`), because it cannot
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
    ///             let term = node.state(|this| this.term);
    ///             let _ = node.quorum_with(&PeerMessage::Heartbeat { term }).await;
    ///         }
    ///     });
    ///     started.expect("no other task runs yet");
    /// }
    /// # fn on_request(&mut self, _: &Request<'_>, _: &mut Context<'_, Self>) -> Result<(), RpcError> { Ok(()) }
    /// # }
    /// ```
    ///
    /// # Errors
    /// Code 11 if [`Config::max_waiting`](crate::node::Config::max_waiting) tasks run.
    pub fn spawn<F>(&mut self, task: impl FnOnce(Handle<H>) -> F) -> Result<(), RpcError>
    where
        F: Future<Output = Result<(), RpcError>> + 'static,
    {
        self.check_room_for_task()?;

        let future = self.continuations.tasks.shared.new_task(self.new_handle(), task);
        self.start_background(self.core.writer.effects.current, future);
        Ok(())
    }

    #[inline(always)]
    pub(in crate::node) fn start_background(&mut self, origin: Origin, future: BoxedFuture) {
        self.core.writer.effects.start_task(origin);
        self.continuations.tasks.start(None, origin, future);
    }

    /// Returns the handle for a new task, which runs for the current request.
    #[inline(always)]
    fn new_handle(&self) -> Handle<H> {
        let shared = &self.continuations.tasks.shared;
        shared.node.get_or_init(|| (self.cluster().clone(), Rc::clone(&self.core.view)));
        shared.origin.set(self.core.writer.effects.current);
        Handle { shared: Rc::clone(shared) }
    }
}

/// The interface of the node to async code. Clones refer to the same node.
pub struct Handle<H> {
    pub(in crate::node) shared: Rc<Shared<H, Closure<H>>>,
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
    /// This node's id.
    pub fn id(&self) -> &str {
        self.cluster().id()
    }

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

    pub(in crate::node) fn view(&self) -> &View {
        &self.node().1
    }

    fn node(&self) -> &(Cluster, Rc<View>) {
        self.shared.node.get().expect("it is set with the first handle")
    }

    /// Runs a closure on the handler's state at once, and returns its result.
    ///
    /// The closure can borrow local variables. Its result cannot borrow the state, so return a copy. If it uses `?`, it
    /// has to name its error: end it with `Ok::<_, RpcError>(value)`.
    ///
    /// Other code changes the state only while this code waits at an `.await`. To persist a record or send a one-way
    /// message, use [`with`](Self::with), which has `cx`.
    ///
    /// ```
    /// # use std::collections::BTreeMap;
    /// # use messenger::{Duration, Handle, Result};
    /// struct Gossip {
    ///     values: Vec<u64>,
    ///     /// Number of values that each peer has acknowledged.
    ///     acknowledged: BTreeMap<String, usize>,
    /// }
    ///
    /// async fn feed(node: Handle<Gossip>, peer: String) -> Result {
    ///     loop {
    ///         node.sleep(Duration::from_millis(500)).await;
    ///         let from = node.state(|this| this.acknowledged.get(&peer).copied().unwrap_or(0));
    ///         let batch = node.state(|this| this.values[from..].to_vec());
    ///         if !batch.is_empty() && node.call(&peer, "gossip").field("messages", &batch).await.is_ok() {
    ///             node.state(|this| this.acknowledged.insert(peer.clone(), from + batch.len()));
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// # Panics
    /// Inside the closure of another call of this method. Also outside of async code, such as in a method of the handler
    /// or in a closure of `with`, `until` or `accept`.
    #[inline(always)]
    #[track_caller]
    pub fn state<T>(&self, act: impl FnOnce(&mut H) -> T) -> T {
        let Ok(mut handler) = self.shared.handler.try_borrow_mut() else {
            panic!("nested `node.state`: use the state that the outer closure has as its argument");
        };
        let Some(handler) = handler.as_deref_mut() else {
            panic!(
                "`node.state` outside of async code: use `self` or the argument of the closure, or read the value earlier"
            );
        };
        self.shared.has_used_handler.set(true);
        act(handler)
    }

    /// Starts a background task: see [`Context::spawn`].
    ///
    /// Its async code first runs when this task waits or ends, and continues if this task is cancelled. That code has to
    /// own its variables, and to use the `node` that it gets (error `E0597`).
    ///
    /// ```
    /// # use messenger::Answer;
    /// # let _ = messenger::handler_fn(|request, cx| cx.wait(request, async |node| {
    /// for peer in node.cluster().peers().map(str::to_owned) {
    ///     node.spawn(async move |node| {
    ///         node.call(&peer, "invalidate").await?;
    ///         Ok(())
    ///     })?;
    /// }
    /// # Ok(Answer::new("done"))
    /// # }));
    /// ```
    ///
    /// # Errors
    /// Code 11 if [`Config::max_waiting`](crate::node::Config::max_waiting) tasks run.
    pub fn spawn<F>(&self, task: impl FnOnce(Self) -> F) -> Result<(), RpcError>
    where
        F: Future<Output = Result<(), RpcError>> + 'static,
    {
        self.shared.check_room_for_task()?;

        // `None`: commands that `task` queues belong to the new task, so cancelling this one keeps them.
        let future = self.shared.as_task(None, || self.shared.new_task(self.clone(), task));
        let future = future.unwrap_or_else(|panic| resume_unwind(panic));
        self.shared.push(Command::Spawn(self.shared.origin.get(), future));
        Ok(())
    }

    /// Queues a closure that gets the handler's state and `cx`, and returns the future of its result.
    ///
    /// Alternative to [`state`](Self::state): choose it if the closure needs `cx`, for example to persist a record.
    ///
    /// The closure runs after this task has begun to wait, so other code can run first. It does not start if the future
    /// was dropped, as by a [timeout](Self::timeout) or by `let _ =`, or if its task is [cancelled](crate::node::Task::cancel).
    ///
    /// Once the closure has run, the next poll of the future returns its result. A timeout makes that poll first. A `select!`
    /// that prefers another ready branch drops the result, and so does a cancellation.
    ///
    /// - It cannot borrow a local variable (error `E0373`). Write `move`, and in a loop give it a clone (error `E0382`).
    /// - If it uses `?`, it has to name its error (error `E0282` or `E0283`): end it with `Ok::<_, RpcError>(value)`.
    ///
    /// ```
    /// # use messenger::{Handle, Result, RpcError};
    /// struct Journal {
    ///     length: usize,
    /// }
    ///
    /// async fn append_twice(node: Handle<Journal>, entry: String) -> Result {
    ///     for _ in 0..2 {
    ///         let entry = entry.clone();
    ///         let appended = node.with(move |this, cx| {
    ///             cx.persist_with(&entry)?;
    ///             this.length += 1;
    ///             Ok::<_, RpcError>(this.length)
    ///         });
    ///         eprintln!("{} entries", appended.await?);
    ///     }
    ///     Ok(())
    /// }
    /// ```
    pub fn with<T, F>(&self, act: F) -> impl Future<Output = T> + use<H, T, F>
    where
        T: 'static,
        F: FnOnce(&mut H, &mut Context<'_, H>) -> T + 'static,
    {
        let (sender, receiver) = oneshot::<T>();
        let origin = self.shared.origin.get();
        self.queue(move |handler, cx| {
            if !sender.is_closed() {
                cx.core.writer.effects.current = origin;
                cx.core.writer.note_state();
                sender.send(act(handler, cx));
            }
        });
        receiver
    }

    /// Waits until a condition on the handler's state is true.
    ///
    /// The node checks the condition at the end of each turn in which code of the handler has run, so a condition that is
    /// true only within a turn can be missed. Each waiting condition is called up to three times in such a turn.
    ///
    /// No timer polls the condition. Write `committed >= index`, not `committed == index`. For thousands of waiting
    /// requests, keep them as `Deferred` in an ordered map instead. The condition outlives this call, so it needs `move`
    /// for a local variable.
    ///
    /// Tasks whose conditions are true continue one at a time, the longest waiting first. So if each task calls
    /// [`state`](Self::state) next, to take a lock for instance, the next condition sees that change.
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
        let origin = self.shared.origin.get();
        self.queue(move |_, cx| {
            cx.continuations.conditions.push_back(Condition {
                holds: Box::new(holds),
                was_true: false,
                origin,
                sender,
            });
        });
        receiver.await;
    }

    #[inline]
    fn queue(&self, command: impl FnOnce(&mut H, &mut Context<'_, H>) + 'static) {
        let mut command: Closure<H> = Box::new(command);
        if let Some(cancellation) = &*self.shared.current.borrow() {
            command = unless_cancelled(Rc::clone(cancellation), command);
        }
        self.shared.push(Command::Run(command));
    }
}

/// Wraps a command so that it is skipped if its task is cancelled.
///
/// The check happens when the command runs, because an earlier command in the queue can cancel the task.
#[inline(never)]
fn unless_cancelled<H: 'static>(cancellation: Rc<Cancellation>, command: Closure<H>) -> Closure<H> {
    Box::new(move |handler, cx| {
        if !cancellation.is_cancelled() {
            command(handler, cx);
        }
    })
}
