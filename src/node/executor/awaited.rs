//! The future of a call, a quorum call or a sleep, and how the node completes or cancels it.

use std::mem;
use std::ops::Deref;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{self, Poll, Waker};

use super::handle::Handle;
use super::shared::{Command, Shared};
use super::waiters::{Completion, Waiter, WaiterKey, WakeUp, Work};
use crate::node::call::builder::CallId;
use crate::node::context::{Closure, Context};
use crate::node::guard::guard;
use crate::node::timers::{TimerEvent, no_earlier_than_next_tick};
use crate::time::Duration;

/// The future of some [`Work`]. Its first poll starts the work. If it is dropped before the result, the work is cancelled.
///
/// `S` owns or borrows the shared state. A borrow changes no reference count.
pub(in crate::node) struct Awaited<H, W, S: Deref<Target = SharedOf<H>> = Rc<SharedOf<H>>> {
    pub(in crate::node) shared: S,
    stage: Stage<W>,
}

/// The state that a [`Handle`] shares with its node.
pub(in crate::node) type SharedOf<H> = Shared<H, Closure<H>>;

enum Stage<W> {
    Unstarted(W),
    Waiting(WaiterKey),
    Ended,
}

/// The description of some [`Work`].
pub(in crate::node) trait NewWork: Unpin {
    /// Queues the command that starts the work for a waiter.
    fn queue<H, C>(self, waiter: WaiterKey, shared: &Shared<H, C>);
}

impl<H: 'static> Handle<H> {
    /// Waits at least this long. If the future is dropped, its timer is cancelled.
    ///
    /// The timers of one task run in the order of their deadlines. So behind a backlog, a sleep waits for the earlier
    /// [timeouts](Self::timeout) of its task.
    pub async fn sleep(&self, delay: impl Into<Duration>) {
        Awaited::new(&*self.shared, delay.into()).await;
    }
}

/// A sleep.
impl NewWork for Duration {
    #[inline(always)]
    fn queue<H, C>(self, waiter: WaiterKey, shared: &Shared<H, C>) {
        shared.push(Command::StartSleep(waiter, self));
    }
}

impl<H, W, S: Deref<Target = SharedOf<H>>> Awaited<H, W, S> {
    #[inline(always)]
    pub(in crate::node) const fn new(shared: S, work: W) -> Self {
        Self { shared, stage: Stage::Unstarted(work) }
    }
}

impl<H, W: NewWork, S: Deref<Target = SharedOf<H>> + Unpin> Future for Awaited<H, W, S> {
    type Output = Completion;

    #[inline(always)]
    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Completion> {
        let Self { shared, stage } = self.get_mut();
        let shared = &**shared;
        let waiter = match mem::replace(stage, Stage::Ended) {
            Stage::Unstarted(work) => start(shared, work, cx.waker()),
            Stage::Waiting(waiter) => {
                let completion = shared.waiters.borrow_mut().poll(waiter, || shared.wake_up(cx.waker()));
                if completion.is_ready() {
                    return completion;
                }
                waiter
            }
            Stage::Ended => panic!("a future is not polled after its end"),
        };
        *stage = Stage::Waiting(waiter);
        Poll::Pending
    }
}

impl<H, W, S: Deref<Target = SharedOf<H>>> Drop for Awaited<H, W, S> {
    #[inline(always)]
    fn drop(&mut self) {
        if let Stage::Waiting(waiter) = self.stage {
            queue_cancellation(&self.shared, waiter);
        }
    }
}

/// Adds a waiter, and queues the command that starts its work.
#[inline(always)]
fn start<H, C>(shared: &Shared<H, C>, work: impl NewWork, waker: &Waker) -> WaiterKey {
    let waiter = shared.waiters.borrow_mut().insert(|| shared.wake_up(waker));
    work.queue(waiter, shared);
    waiter
}

#[inline(never)]
fn queue_cancellation<H>(shared: &SharedOf<H>, waiter: WaiterKey) {
    shared.waiters.borrow_mut().forget_wake_up(waiter);
    // This command also runs if its task is cancelled.
    shared.push(Command::Cancel(waiter));
}

impl<H> Context<'_, H> {
    /// Runs [`Command::StartSleep`] or [`Command::StartTimeLimit`]. The node does not wait for this timer before it exits.
    #[inline(always)]
    pub(in crate::node) fn start_awaited_timer(
        &mut self,
        waiter: WaiterKey,
        delay: Duration,
        event: TimerEvent,
    ) {
        let due = no_earlier_than_next_tick(self.core.now, delay);
        self.core.first_held = self.core.first_held.min(due);
        let timer = self.core.wheel.hold(due, event);
        self.continuations.tasks.shared.waiters.borrow_mut().set_work(waiter, Work::Timer(timer));
    }

    /// Runs [`Command::Cancel`].
    #[inline(always)]
    pub(in crate::node) fn cancel_awaited(&mut self, waiter: WaiterKey) {
        let waiter = self.continuations.tasks.shared.waiters.borrow_mut().remove(waiter);
        let Waiter::Waiting { work, .. } = waiter else { return };
        match work {
            Some(Work::Call(call)) => _ = self.cancel_call(CallId(call)),
            Some(Work::Quorum(quorum)) => self.cancel_quorum(quorum),
            Some(Work::Timer(timer)) => _ = self.core.wheel.cancel(timer),
            None => {}
        }
    }

    /// Stores the result of some work, and wakes the code that waits for it.
    #[inline(always)]
    pub(in crate::node) fn complete_awaited(&mut self, waiter: WaiterKey, completion: Completion) {
        self.complete_awaited_with(waiter, || completion);
    }

    /// Makes the result after each step that can panic, so that it is written in place.
    #[inline(always)]
    pub(in crate::node) fn complete_awaited_with(
        &mut self,
        waiter: WaiterKey,
        completion: impl FnOnce() -> Completion,
    ) {
        // `on_turn_end` has to run, as it does after a callback.
        self.core.has_run_handler = true;
        let tasks = &mut self.continuations.tasks;
        let wake_up = tasks.shared.waiters.borrow_mut().complete(waiter, completion);
        match wake_up {
            Some(WakeUp::Task(index)) => tasks.woken.wake(index),
            Some(WakeUp::Waker(waker, _)) => self.wake_other(waker),
            None => {}
        }
    }

    /// Calls the waker of a combinator, which can panic.
    #[inline(never)]
    fn wake_other(&mut self, waker: Waker) {
        let _ = guard(self, |_| waker.wake());
    }
}
