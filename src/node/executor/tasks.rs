//! The tasks of a node: futures that it polls.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::task::{Context, Poll};

use slab::Slab;

use super::shared::{Command, Shared};
use super::task_memory::BoxedFuture;
use super::wake_queue::WakeQueue;
use crate::node::core::Core;
use crate::node::output::deferred::Deferred;
use crate::rpc::effects::Origin;
use crate::wire::error::RpcError;
use crate::wire::out::OutBuffer;

/// The tasks of a node with a handler of type `H`. `C` is the type of a queued closure.
pub(in crate::node) struct Tasks<H, C> {
    running: Slab<Task>,
    pub(in crate::node) woken: WakeQueue,
    pub(in crate::node) shared: Rc<Shared<H, C>>,
}

struct Task {
    future: BoxedFuture,
    /// `None` for a background task.
    request: Option<Deferred>,
    origin: Origin,
}

impl<H, C> Tasks<H, C> {
    pub(in crate::node) fn new(limit: usize) -> Self {
        Self { running: Slab::new(), woken: WakeQueue::new(), shared: Rc::new(Shared::new(limit)) }
    }

    /// Starts a task with a future from [`Shared::new_task`].
    #[inline(always)]
    pub(in crate::node) fn start(&mut self, request: Option<Deferred>, origin: Origin, future: BoxedFuture) {
        let index = self.running.insert(Task { future, request, origin });
        self.woken.add(index);
    }

    /// Whether a task can continue or there are commands.
    #[inline(always)]
    pub(in crate::node) fn is_ready(&self) -> bool {
        !self.woken.is_empty() || !self.shared.commands.borrow().is_empty()
    }

    /// Polls the tasks that are woken, and sends the responses of those that end.
    #[inline(always)]
    pub(in crate::node) fn run_round(&mut self, core: &mut Core, out: &mut OutBuffer) {
        let Self { running, woken, shared } = self;
        woken.run_round(
            #[inline(always)]
            |index, waker| {
                let Some(task) = running.get_mut(index) else { return };
                shared.polled.set(Some((index, waker.data())));
                shared.origin.set(task.origin);

                // A result that leaves `catch_unwind` is copied several times.
                let mut result = Poll::Pending;
                let poll = || task.future.as_mut().poll(&mut Context::from_waker(waker), &mut result);
                let polled = catch_unwind(AssertUnwindSafe(poll));
                if polled.is_ok() && result.is_pending() {
                    return;
                }

                let Task { future, request, origin } = running.remove(index);
                let dropped = catch_unwind(AssertUnwindSafe(|| shared.drop_task(future)));
                if request.is_none() {
                    core.writer.effects.end_task(origin);
                }
                if let Err(panic) = polled.and(dropped) {
                    core.end_panicked_task(request, &*panic, out);
                } else if let Poll::Ready(result) = &result {
                    if request.is_some() && result.as_ref().is_err_and(RpcError::has_inherited_promise) {
                        core.writer.effects.add_tasks(origin);
                        if shared.has_queued_effect(origin) {
                            core.writer.effects.add_for(origin);
                        }
                    }
                    core.end_task(request, result, out);
                }
            },
        );
        shared.origin.set(Origin::NONE);
    }

    #[inline(always)]
    pub(in crate::node) fn next_command(&self) -> Option<Command<C>> {
        self.shared.commands.borrow_mut().pop_front()
    }

    /// Drops all tasks, and the commands that they leave. A command can hold a handle, and so keep its own queue alive.
    pub(in crate::node) fn clear(&mut self) {
        self.running.clear();
        while self.next_command().is_some() {}
    }
}
