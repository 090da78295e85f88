//! The callbacks of pending calls. Each type of callback has a slab, so no callback has an allocation of its own.

use std::any::{Any, TypeId};

use crate::burst::Slots;
use crate::node::executor::waiters::WaiterKey;
use crate::node::quorum::tally::VoteKey;

/// The code that gets the outcome of a call.
#[derive(Clone, Copy, Debug)]
pub(in crate::node) enum Recipient {
    Callback(CallbackKey),
    Waiter(WaiterKey),
    Vote(VoteKey),
}

/// A callback in [`Callbacks`]. Its owner has to [take](Callbacks::take) or [discard](Callbacks::discard) it, once.
#[derive(Clone, Copy, Debug)]
pub(in crate::node) struct CallbackKey {
    /// The index of its type.
    kind: u32,
    index: u32,
}

/// Closures of any type. `R` is a function that knows the type of one kind, and so can take and run it.
pub(in crate::node) struct Callbacks<R>(Vec<Kind<R>>);

struct Kind<R> {
    id: TypeId,
    slab: Box<dyn AnySlab>,
    runner: R,
}

trait AnySlab: Any {
    fn discard(&mut self, index: u32);
}

impl<F: 'static> AnySlab for Slots<Option<F>> {
    fn discard(&mut self, index: u32) {
        self.remove(index);
    }
}

impl<R: Copy> Callbacks<R> {
    pub(in crate::node) const fn new() -> Self {
        Self(Vec::new())
    }

    /// Stores a callback. A program has few types of them, so the search is linear.
    #[inline(always)]
    pub(in crate::node) fn insert<F: 'static>(&mut self, callback: F, runner: R) -> CallbackKey {
        let known = self.0.iter().position(|kind| kind.id == TypeId::of::<F>());
        let kind = known
            .unwrap_or_else(|| self.add_kind(TypeId::of::<F>(), Box::new(Slots::<Option<F>>::new()), runner));
        let index = self.slab(kind).insert(callback);
        CallbackKey { kind: u32::try_from(kind).expect("a program has few types"), index }
    }

    #[cold]
    fn add_kind(&mut self, id: TypeId, slab: Box<dyn AnySlab>, runner: R) -> usize {
        self.0.push(Kind { id, slab, runner });
        self.0.len() - 1
    }

    /// Returns the function that was stored with a callback.
    #[inline(always)]
    pub(in crate::node) fn runner(&self, key: CallbackKey) -> R {
        self.0[key.kind as usize].runner
    }

    /// Removes a callback of type `F`.
    #[inline(always)]
    pub(in crate::node) fn take<F: 'static>(&mut self, key: CallbackKey) -> F {
        self.slab(key.kind as usize).remove(key.index)
    }

    /// Drops a callback that will not run.
    pub(super) fn discard(&mut self, key: CallbackKey) {
        self.0[key.kind as usize].slab.discard(key.index);
    }

    #[inline(always)]
    fn slab<F: 'static>(&mut self, kind: usize) -> &mut Slots<Option<F>> {
        let slab: &mut dyn Any = &mut *self.0[kind].slab;
        slab.downcast_mut().expect("the key has the kind of this type")
    }
}
