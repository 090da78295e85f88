//! Requests whose response is deferred.

use std::cell::RefCell;
use std::rc::Rc;

use crate::telemetry::label::{Label, WHOLE};
use crate::telemetry::metrics::KindId;
use crate::time::Instant;

/// A request whose response is deferred: see [`Context::defer`](crate::Context::defer).
///
/// If it is dropped without a response, for instance by a panic, its client gets error 13.
#[derive(Debug)]
#[must_use = "a deferred request needs a response"]
pub struct Deferred {
    /// `None` if the request has no `msg_id` or was answered.
    pub(super) address: Option<Box<ReturnAddress>>,
    pub(super) abandoned: Abandoned,
}

/// Deferred requests that were dropped without a response.
pub(super) type Abandoned = Rc<RefCell<Vec<Box<ReturnAddress>>>>;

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

impl Drop for Deferred {
    #[inline]
    fn drop(&mut self) {
        if let Some(address) = self.address.take() {
            self.abandoned.borrow_mut().push(address);
        }
    }
}
