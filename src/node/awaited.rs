//! The future of a call, a quorum call or a sleep, and how the node completes or cancels it.

use std::pin::Pin;
use std::task::{self, Poll};

use super::call::CallId;
use super::context::Context;
use super::handle::Handle;
use super::shared::Command;
use super::timers::{TimerEvent, no_earlier_than_next_tick};
use super::waiters::{Completion, Waiter, WaiterKey, WakeUp, Work};
use crate::time::Duration;

/// The future of some [`Work`]. If it is dropped before the result, the work is cancelled.
pub(super) struct Awaited<H> {
    pub(super) node: Handle<H>,
    /// `None` after the result.
    waiter: Option<WaiterKey>,
}

impl<H> Awaited<H> {
    /// Adds a waiter, and queues the command that starts its work.
    #[inline(always)]
    pub(super) fn start(node: Handle<H>, command: impl FnOnce(WaiterKey) -> Command<H>) -> Self {
        let waiter = node.shared.waiters.borrow_mut().insert();
        node.shared.push(command(waiter));
        Self { node, waiter: Some(waiter) }
    }

    #[inline(always)]
    pub(super) fn sleep(node: Handle<H>, delay: Duration) -> Self {
        Self::start(node, |waiter| Command::StartTimer(waiter, delay))
    }
}

impl<H> Future for Awaited<H> {
    type Output = Completion;

    #[inline(always)]
    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Completion> {
        let Self { node, waiter } = self.get_mut();
        let key = waiter.expect("a future is not polled after its end");
        let completion = node.shared.waiters.borrow_mut().poll(key, || node.shared.wake_up(cx.waker()));
        if completion.is_ready() {
            *waiter = None;
        }
        completion
    }
}

impl<H> Drop for Awaited<H> {
    #[inline(always)]
    fn drop(&mut self) {
        if let Some(waiter) = self.waiter {
            queue_cancellation(&self.node, waiter);
        }
    }
}

#[inline(never)]
fn queue_cancellation<H>(node: &Handle<H>, waiter: WaiterKey) {
    node.shared.waiters.borrow_mut().forget_wake_up(waiter);
    // This command also runs if its task is cancelled.
    node.shared.push(Command::Cancel(waiter));
}

impl<H> Context<'_, H> {
    /// Runs [`Command::StartTimer`]. The node does not wait for this timer before it exits.
    #[inline(always)]
    pub(super) fn start_awaited_timer(&mut self, waiter: WaiterKey, delay: Duration) {
        let due = no_earlier_than_next_tick(self.core.now, delay);
        let timer = self.core.wheel.hold(due, TimerEvent::Sleep(waiter));
        self.continuations.tasks.shared.waiters.borrow_mut().set_work(waiter, Work::Timer(timer));
    }

    /// Runs [`Command::Cancel`].
    #[inline(always)]
    pub(super) fn cancel_awaited(&mut self, waiter: WaiterKey) {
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
    pub(super) fn complete_awaited(&mut self, waiter: WaiterKey, completion: Completion) {
        let tasks = &mut self.continuations.tasks;
        let wake_up = tasks.shared.waiters.borrow_mut().complete(waiter, completion);
        match wake_up {
            Some(WakeUp::Task(index)) => tasks.woken.wake(index),
            Some(WakeUp::Waker(waker)) => waker.wake(),
            None => {}
        }
    }
}
