//! A handler with its callbacks and tasks, and how the tasks reach the handler.

use std::ops::{Deref, DerefMut};
use std::{fmt, mem};

use super::config::Config;
use super::context::{Closure, Continuations};
use super::executor::tasks::Tasks;

/// A handler, and the code that runs with it in later turns.
#[derive(Debug)]
pub(super) struct Running<H> {
    pub(super) continuations: Continuations<H>,
    pub(super) handler: HandlerBox<H>,
}

impl<H> Running<H> {
    pub(super) fn new(handler: H, config: &Config) -> Self {
        Self { continuations: Continuations::new(config), handler: HandlerBox(Some(Box::new(handler))) }
    }
}

impl<H> Drop for Running<H> {
    /// A task can hold a guard whose destructor uses [`Handle::state`](super::Handle::state).
    fn drop(&mut self) {
        self.handler.lend(&mut self.continuations.tasks, Tasks::clear);
    }
}

/// The owner of a handler. It is empty only while the tasks have the handler.
///
/// A handle is `'static`, so it cannot reach the handler through a reference. The box itself moves into the state that
/// the handles share. So an access needs no queue, no allocation and no `unsafe` code.
pub(super) struct HandlerBox<H>(Option<Box<H>>);

impl<H> HandlerBox<H> {
    #[inline(always)]
    pub(super) const fn get(&self) -> &H {
        match &self.0 {
            Some(handler) => handler,
            None => is_lent(),
        }
    }

    /// Runs code of the tasks, which can use [`Handle::state`](super::Handle::state). Returns whether it has done so.
    #[inline(always)]
    pub(super) fn lend(
        &mut self,
        tasks: &mut Tasks<H, Closure<H>>,
        run: impl FnOnce(&mut Tasks<H, Closure<H>>),
    ) -> bool {
        let mut loan = Loan { owner: self, tasks };
        loan.swap();
        run(loan.tasks);
        loan.tasks.shared.has_used_handler.take()
    }
}

/// Returns the handler to its owner when it is dropped, also in a panic.
struct Loan<'a, H> {
    owner: &'a mut HandlerBox<H>,
    tasks: &'a mut Tasks<H, Closure<H>>,
}

impl<H> Loan<'_, H> {
    #[inline(always)]
    fn swap(&mut self) {
        mem::swap(&mut self.owner.0, &mut self.tasks.shared.handler.borrow_mut());
    }
}

impl<H> Drop for Loan<'_, H> {
    #[inline(always)]
    fn drop(&mut self) {
        self.swap();
    }
}

impl<H> Deref for HandlerBox<H> {
    type Target = H;

    #[inline(always)]
    fn deref(&self) -> &H {
        self.get()
    }
}

impl<H> DerefMut for HandlerBox<H> {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut H {
        match &mut self.0 {
            Some(handler) => handler,
            None => is_lent(),
        }
    }
}

impl<H: fmt::Debug> fmt::Debug for HandlerBox<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}

#[cold]
const fn is_lent() -> ! {
    panic!("the tasks return the handler after each round")
}
