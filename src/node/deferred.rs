//! Requests whose response is deferred.

use std::cell::RefCell;
use std::rc::Rc;
use std::{fmt, thread};

use slab::Slab;

use crate::telemetry::label::{Label, WHOLE};
use crate::telemetry::metrics::KindId;
use crate::time::Instant;

/// An empty table frees its memory if its capacity is larger than this.
const CAPACITY_KEPT: usize = 4096;

/// A request whose response is deferred: see [`Context::defer`](crate::Context::defer).
///
/// If it is dropped without a response, for instance by a panic, or if the node ends first, its client gets error 13.
/// A client that has [timed out](crate::Config::answer_within) gets no response.
#[must_use = "a deferred request needs a response"]
pub struct Deferred {
    /// The key in the table. `None` if the request has no `msg_id` or was answered.
    key: Option<usize>,
    table: OpenRequests,
}

/// The deferred requests of a node. Each [`Deferred`] refers to this table.
#[derive(Clone, Default)]
pub(super) struct OpenRequests(Rc<RefCell<Table>>);

#[derive(Default)]
struct Table {
    /// An entry is `None` if the node has responded at its end, while the handler still has the [`Deferred`].
    addresses: Slab<Option<ReturnAddress>>,
    /// The requests that were dropped without a response.
    abandoned: Vec<(usize, DropCause)>,
}

/// Why a request was dropped without a response.
#[derive(Clone, Copy, Debug)]
pub(super) enum DropCause {
    Handler,
    Panic,
}

/// The data that the response to a deferred request needs.
#[derive(Debug)]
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
    /// Adds a request. Without an address, it gets no response.
    #[inline]
    pub(super) fn insert(&self, address: Option<ReturnAddress>) -> Deferred {
        let key = address.is_some().then(|| self.0.borrow_mut().addresses.insert(address));
        Deferred { key, table: self.clone() }
    }

    /// Whether a [`Deferred`] exists.
    pub(super) fn is_in_use(&self) -> bool {
        Rc::strong_count(&self.0) > 1
    }

    #[inline]
    pub(super) fn has_abandoned(&self) -> bool {
        !self.0.borrow().abandoned.is_empty()
    }

    /// Takes the newest request that was dropped without a response.
    pub(super) fn pop_abandoned(&self) -> Option<(Deferred, DropCause)> {
        let (key, cause) = self.0.borrow_mut().abandoned.pop()?;
        Some((Deferred { key: Some(key), table: self.clone() }, cause))
    }

    /// Takes the request with this sender and `msg_id`, if it was dropped without a response.
    pub(super) fn take_abandoned(&self, src: &str, msg_id: &str) -> Option<Deferred> {
        let Table { addresses, abandoned } = &mut *self.0.borrow_mut();
        let matches = |address: &ReturnAddress| address.dest.is(src) && address.msg_id.is(msg_id);
        let index = abandoned.iter().rposition(|&(key, _)| addresses[key].as_ref().is_some_and(matches))?;
        Some(Deferred { key: Some(abandoned.swap_remove(index).0), table: self.clone() })
    }

    /// Takes all requests from their owners, the oldest first. Responses of the owners are discarded after that.
    pub(super) fn take_all(&self) -> Vec<Deferred> {
        let mut addresses: Vec<_> =
            self.0.borrow_mut().addresses.iter_mut().filter_map(|(_, address)| address.take()).collect();
        addresses.sort_by_key(|address| address.arrived);
        addresses.into_iter().map(|address| self.insert(Some(address))).collect()
    }
}

impl Deferred {
    /// Calls `read` with the address of the response, or with `None` if the request gets no response.
    #[inline(always)]
    pub(super) fn with_address<T>(&self, read: impl FnOnce(Option<&ReturnAddress>) -> T) -> T {
        let table = self.table.0.borrow();
        read(self.key.and_then(|key| table.addresses[key].as_ref()))
    }

    /// Removes a request that has its response.
    #[inline(always)]
    pub(super) fn close(mut self) {
        let Some(key) = self.key.take() else { return };
        let addresses = &mut self.table.0.borrow_mut().addresses;
        addresses.remove(key);
        if addresses.is_empty() && addresses.capacity() > CAPACITY_KEPT {
            addresses.shrink_to_fit();
        }
    }

    #[cold]
    fn abandon(&self, key: usize) {
        let cause = if thread::panicking() { DropCause::Panic } else { DropCause::Handler };
        self.table.0.borrow_mut().abandoned.push((key, cause));
    }
}

impl fmt::Debug for Deferred {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.with_address(|address| {
            f.debug_struct("Deferred").field("address", &address).finish_non_exhaustive()
        })
    }
}

impl Drop for Deferred {
    #[inline]
    fn drop(&mut self) {
        if let Some(key) = self.key {
            self.abandon(key);
        }
    }
}
