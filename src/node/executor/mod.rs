//! Runs async code on the node's thread. An awaited call takes these steps:
//!
//! 1. **Task.** `Context::wait` ([`handle`]) defers the request, and adds the future to [`tasks`]. After each input,
//!    `dispatch::run_ready_tasks` polls the woken tasks, and then runs their commands, in [`rounds`].
//! 2. **Waiter.** The first poll of the call's future ([`awaited`]) adds an entry to [`waiters`], and queues a command in
//!    [`shared`]. A future cannot reach the node itself.
//! 3. **Command.** `send_awaited` (`call/future.rs`) passes it to `send_body` (`call/builder.rs`), which copies it into the
//!    output. `call/attempts.rs` adds the pending call, with the waiter as its recipient, and a timeout. The reactor writes
//!    the output after the turn.
//! 4. **Response.** `dispatch` passes it to `handle_reply` (`call/attempts.rs`), which removes the pending call.
//!    `complete_call` (`call/future.rs`) copies the response into the waiter, or for `kv` only its value. A last timeout
//!    stores an error there.
//! 5. **Wake-up.** With the index in the waiter, the node adds the task to its ready list. The waker of a combinator takes
//!    the [`wake_queue`] instead. The next poll takes the result.
//! 6. **End.** `answer_body` (`output/responses.rs`) outputs the task's `Answer` as the response to the deferred request.
//!
//! A quorum call and a sleep take the same steps, with other commands.
//!
//! **The handler** belongs to `HandlerBox` (`running.rs`). While tasks are polled or dropped, it is in [`shared`], where
//! `Handle::state` borrows it for one closure. Commands and callbacks run when it is back.
//!
//! **A dropped future** queues a command that removes its waiter, and cancels its call or timer. A request that is written
//! cannot be taken back, so the peer may still handle it. A future that was never polled has sent nothing.
//!
//! [`task`] and [`cancellation`] end a task early, and [`timeout`] ends any future. [`blocking`] and [`workers`] run closures
//! on other threads, and a [`oneshot`] returns a result. [`view`] has what a task reads without a command.
//! [`stalled`] keeps the tasks that wait for an unresponsive peer from stopping the others.

pub(super) mod awaited;
pub(super) mod blocking;
pub(super) mod cancellation;
pub(super) mod handle;
pub(super) mod oneshot;
pub(super) mod rounds;
pub(super) mod shared;
mod stalled;
pub(super) mod task;
pub(super) mod task_memory;
pub(super) mod tasks;
pub(super) mod timeout;
pub(super) mod view;
pub(super) mod waiters;
pub(super) mod wake_queue;
pub(super) mod workers;
