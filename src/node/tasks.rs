//! The tasks of a node: futures that it polls, and the commands that they queue.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use super::answer::Answer;
use super::deferred::Deferred;
use crate::wire::error::RpcError;

/// The tasks of a node, and their commands of type `C`.
pub(super) struct Tasks<C> {
    pub(super) running: FuturesUnordered<Task>,
    pub(super) commands: Commands<C>,
    woken: Arc<Woken>,
    /// Sets `woken`.
    waker: Waker,
}

pub(super) type Task = Pin<Box<dyn Future<Output = TaskEnd>>>;

/// The result of a task that has ended.
pub(super) struct TaskEnd {
    /// `None` for a background task.
    pub(super) request: Option<Deferred>,
    pub(super) response: Result<Answer, RpcError>,
}

/// Commands of tasks, the oldest first.
pub(super) type Commands<C> = Rc<RefCell<VecDeque<C>>>;

/// Whether a task can continue. The flag is atomic, because wakers have to be `Sync`.
#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl<C> Tasks<C> {
    pub(super) fn new() -> Self {
        let woken = Arc::<Woken>::default();
        let waker = Waker::from(Arc::clone(&woken));
        Self { running: FuturesUnordered::new(), commands: Commands::default(), woken, waker }
    }

    pub(super) fn start(&mut self, task: impl Future<Output = TaskEnd> + 'static) {
        self.running.push(Box::pin(task));
        self.woken.0.store(true, Ordering::Relaxed);
    }

    /// Whether a task can continue or there are commands.
    pub(super) fn is_ready(&self) -> bool {
        let may_poll = !self.running.is_empty() && self.woken.0.load(Ordering::Relaxed);
        may_poll || !self.commands.borrow().is_empty()
    }

    /// Polls tasks until one ends or panics. Returns `None` if all of them wait.
    pub(super) fn poll(&mut self) -> Option<thread::Result<TaskEnd>> {
        self.woken.0.store(false, Ordering::Relaxed);
        if self.running.is_empty() {
            return None;
        }

        let mut cx = Context::from_waker(&self.waker);
        match catch_unwind(AssertUnwindSafe(|| self.running.poll_next_unpin(&mut cx))) {
            Ok(Poll::Ready(Some(end))) => Some(Ok(end)),
            Ok(Poll::Ready(None) | Poll::Pending) => None,
            Err(panic) => Some(Err(panic)),
        }
    }

    pub(super) fn next_command(&self) -> Option<C> {
        self.commands.borrow_mut().pop_front()
    }
}
