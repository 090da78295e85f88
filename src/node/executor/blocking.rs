//! Closures that block, on other threads.

use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex};
use std::task::{self, Poll, Waker};
use std::thread;

use super::handle::Handle;
use super::workers::Workers;
use crate::assertions::record_panic;
use crate::node::context::Context;
use crate::node::failures::panic_text;
use crate::node::inbox::lock;
use crate::time::Duration;
use crate::wire::error::RpcError;

/// Minimum and maximum time of a closure in a node without threads, in microseconds.
const SIMULATED_US: RangeInclusive<u64> = 100..=10_000;

/// The result of a closure, and the task that waits for it.
type Slot<T> = Mutex<(Option<thread::Result<T>>, Option<Waker>)>;

impl<H: 'static> Handle<H> {
    /// Runs a closure on another thread, and returns its result. The node handles other messages meanwhile.
    ///
    /// A node has up to 16 threads for closures; further closures wait in order. If the future is dropped, a closure that has
    /// started runs on, until it ends or the process exits. A panic of the closure continues in the task.
    ///
    /// A simulation has no threads, so that it repeats exactly: the closure runs at once, and its result arrives 0.1 to 10 ms
    /// of virtual time later. So a closure must not wait for the node or for another closure. The same holds for any
    /// [`Node`](crate::node::Node) that the [reactor](crate::reactor) does not run.
    ///
    /// ```
    /// # use messenger::{Answer, ErrorCode, OrCode as _};
    /// # let _ = messenger::handler_fn(|request, cx| cx.wait(request, async |node| {
    /// let text = node.blocking(|| std::fs::read_to_string("words.txt")).await?.or_code(ErrorCode::ABORT)?;
    /// # Ok(Answer::new("done"))
    /// # }));
    /// ```
    ///
    /// # Errors
    /// Code 11 if [`Config::max_waiting`](crate::node::Config::max_waiting) closures have not ended, or no thread can be started.
    /// The closure does not run then.
    pub async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, RpcError> {
        let slot = Arc::<Slot<T>>::default();
        let weak_slot = Arc::downgrade(&slot);
        let run = move || {
            let is_wanted = weak_slot.strong_count() > 0;
            let result = is_wanted.then(|| catch_unwind(AssertUnwindSafe(work)));
            // The panic fails a test even if the future is dropped before it gets the result.
            if let Some(Err(panic)) = &result {
                record_panic(&panic_text(&**panic));
            }
            move || {
                if let Some(slot) = weak_slot.upgrade() {
                    fill(&slot, result);
                }
            }
        };
        self.with(|_, cx| cx.start_work(run)).await?;

        match std::future::poll_fn(|cx| poll(&slot, cx)).await {
            Ok(value) => Ok(value),
            Err(panic) => resume_unwind(panic),
        }
    }
}

fn fill<T>(slot: &Slot<T>, result: Option<thread::Result<T>>) {
    let (stored, waker) = &mut *lock(slot);
    *stored = result;
    if let Some(waker) = waker.take() {
        waker.wake();
    }
}

fn poll<T>(slot: &Slot<T>, cx: &task::Context<'_>) -> Poll<thread::Result<T>> {
    let (stored, waker) = &mut *lock(slot);
    *waker = Some(cx.waker().clone());
    stored.take().map_or(Poll::Pending, Poll::Ready)
}

impl<H> Context<'_, H> {
    /// Starts `run`. It returns a function that passes its result to the task.
    fn start_work<D: FnOnce() + 'static>(
        &mut self,
        run: impl FnOnce() -> D + Send + 'static,
    ) -> Result<(), RpcError> {
        let limit = self.core.config.max_waiting;
        let Workers { spawn, in_progress, rng } = &mut self.core.workers;
        if Arc::strong_count(in_progress) > limit {
            let text = format!("{limit} blocking closures have not ended, which is the maximum");
            return Err(RpcError::temporarily_unavailable(text).inherited());
        }
        let in_progress = Arc::clone(in_progress);

        let Some(spawn) = spawn else {
            let delay = Duration::from_micros(rng.u64(SIMULATED_US));
            let deliver = run();
            // In a real process, the closure is no timer of the request.
            let origin = std::mem::take(&mut self.core.writer.effects.current);
            self.start_once(delay, false, move |_, _| {
                drop(in_progress);
                deliver();
            });
            self.core.writer.effects.current = origin;
            return Ok(());
        };

        let job = move || {
            let deliver = run();
            drop(in_progress);
            deliver();
        };
        spawn(Box::new(job)).map_err(|error| {
            RpcError::temporarily_unavailable(format!("no thread can be started: {error}")).inherited()
        })
    }
}
