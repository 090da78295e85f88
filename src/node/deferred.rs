//! Requests whose response is deferred.

use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::{fmt, thread};

use slab::Slab;

use super::spare::{CAPACITY_KEPT, Spare};
use crate::telemetry::label::{Label, WHOLE};
use crate::telemetry::metrics::KindId;
use crate::time::Instant;

/// A request whose response is deferred: see [`Context::defer`](crate::Context::defer).
///
/// If it is dropped without a response, for instance by a panic, or if the node ends first, its client gets error 13.
/// A client that has [timed out](crate::Config::answer_within) gets no response.
#[derive(Debug)]
#[must_use = "a deferred request needs a response"]
pub struct Deferred {
    /// `None` if the request has no `msg_id` or was answered.
    slot: Option<Rc<Slot>>,
    abandoned: Abandoned,
}

/// The deferred requests of a node.
#[derive(Debug)]
pub(super) struct OpenRequests {
    /// All slots that exist, because the node has to respond at its end, also if the handler still has a request.
    /// The slab keeps 16 bytes for each request of its peak.
    slots: Slots,
    spare: Spare<Rc<Slot>>,
    abandoned: Abandoned,
}

type Slots = Rc<RefCell<Slab<Weak<Slot>>>>;

/// The requests that were dropped without a response. Each [`Deferred`] refers to this list.
type Abandoned = Rc<RefCell<Vec<(Rc<Slot>, DropCause)>>>;

/// The memory of an address, which later requests reuse.
struct Slot {
    /// `None` if the node has responded at its end.
    address: RefCell<Option<ReturnAddress>>,
    slots: Slots,
    /// The key in `slots`.
    key: usize,
}

/// Why a request was dropped without a response.
#[derive(Clone, Copy, Debug)]
pub(super) enum DropCause {
    Handler,
    Panic,
}

/// The data that the response to a deferred request needs.
#[derive(Debug, Default)]
pub(super) struct ReturnAddress {
    pub(super) dest: Label<WHOLE>,
    /// The digits of the `msg_id`, as the client wrote them.
    pub(super) msg_id: Label<WHOLE>,
    /// The request's type.
    pub(super) kind: KindId,
    pub(super) arrived: Instant,
    /// When the client times out.
    pub(super) until: Instant,
}

impl OpenRequests {
    pub(super) fn new() -> Self {
        Self { slots: Slots::default(), spare: Spare::new(), abandoned: Abandoned::default() }
    }

    /// Adds a request. `set` has to set all fields of its address.
    #[inline(always)]
    pub(super) fn insert(&mut self, set: impl FnOnce(&mut ReturnAddress)) -> Deferred {
        let slot = self.spare.take().unwrap_or_else(|| self.new_slot());
        set(slot.address.borrow_mut().get_or_insert_default());
        self.deferred(Some(slot))
    }

    /// Adds a request that gets no response.
    pub(super) fn insert_without_address(&self) -> Deferred {
        self.deferred(None)
    }

    #[inline(always)]
    fn deferred(&self, slot: Option<Rc<Slot>>) -> Deferred {
        Deferred { slot, abandoned: Rc::clone(&self.abandoned) }
    }

    #[inline(never)]
    fn new_slot(&self) -> Rc<Slot> {
        let mut slots = self.slots.borrow_mut();
        let entry = slots.vacant_entry();
        let slot =
            Rc::new(Slot { address: RefCell::new(None), slots: Rc::clone(&self.slots), key: entry.key() });
        entry.insert(Rc::downgrade(&slot));
        slot
    }

    /// Removes a request that has its response.
    #[inline(always)]
    pub(super) fn close(&mut self, mut request: Deferred) {
        let size = |address: &ReturnAddress| address.dest.bytes().len() + address.msg_id.bytes().len();
        let is_small =
            request.with_address(|address| address.is_some_and(|address| size(address) <= CAPACITY_KEPT));
        if let Some(slot) = request.slot.take().filter(|_| is_small) {
            self.spare.recycle(slot);
        }
    }

    /// Whether a [`Deferred`] exists.
    pub(super) fn is_in_use(&self) -> bool {
        Rc::strong_count(&self.abandoned) > 1
    }

    #[inline]
    pub(super) fn has_abandoned(&self) -> bool {
        !self.abandoned.borrow().is_empty()
    }

    /// Takes the newest request that was dropped without a response.
    pub(super) fn pop_abandoned(&self) -> Option<(Deferred, DropCause)> {
        let (slot, cause) = self.abandoned.borrow_mut().pop()?;
        Some((self.deferred(Some(slot)), cause))
    }

    /// Takes the request with this sender and `msg_id`, if it was dropped without a response.
    pub(super) fn take_abandoned(&self, src: &str, msg_id: &str) -> Option<Deferred> {
        let mut abandoned = self.abandoned.borrow_mut();
        let matches = |address: &ReturnAddress| address.dest.is(src) && address.msg_id.is(msg_id);
        let index =
            abandoned.iter().rposition(|(slot, _)| slot.address.borrow().as_ref().is_some_and(matches))?;
        Some(self.deferred(Some(abandoned.swap_remove(index).0)))
    }

    /// Takes all requests from their owners, the oldest first. Responses of the owners are discarded after that.
    pub(super) fn take_all(&mut self) -> Vec<Deferred> {
        // Only the slots of open requests remain.
        self.spare = Spare::new();
        let mut addresses: Vec<_> =
            self.slots.borrow().iter().filter_map(|(_, slot)| slot.upgrade()?.address.take()).collect();
        addresses.sort_by_key(|address| address.arrived);
        addresses.into_iter().map(|address| self.insert(|new| *new = address)).collect()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.slots.borrow_mut().remove(self.key);
    }
}

impl fmt::Debug for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

impl Deferred {
    /// Calls `read` with the address of the response, or with `None` if the request gets no response.
    #[inline(always)]
    pub(super) fn with_address<T>(&self, read: impl FnOnce(Option<&ReturnAddress>) -> T) -> T {
        let address = self.slot.as_ref().map(|slot| slot.address.borrow());
        read(address.as_ref().and_then(|address| address.as_ref()))
    }

    #[cold]
    fn abandon(&self, slot: Rc<Slot>) {
        let cause = if thread::panicking() { DropCause::Panic } else { DropCause::Handler };
        self.abandoned.borrow_mut().push((slot, cause));
    }
}

impl Drop for Deferred {
    #[inline]
    fn drop(&mut self) {
        if let Some(slot) = self.slot.take() {
            self.abandon(slot);
        }
    }
}
