//! A delivery that has ended with an error.

use log::Level;

use crate::json::text::excerpt;
use crate::node::call::outcome::CallError;
use crate::telemetry::log_failure;
use crate::wire::envelope::Body;

/// A request of [`deliver_with`](crate::Context::deliver_with) that has ended with an error.
///
/// [`Handler::on_failed_delivery`](crate::Handler::on_failed_delivery) gets it.
#[derive(Debug)]
#[non_exhaustive]
pub struct FailedDelivery<'a> {
    /// The receiver.
    pub peer: &'a str,
    /// The request. [`parse`](Body::parse) reads it as a type.
    pub request: Body<'a>,
    /// The receiver's error. If its [code](CallError::code) is definite, the request has had no effect.
    pub error: CallError,
}

impl FailedDelivery<'_> {
    pub(in crate::node) fn log(&self) {
        let (kind, Self { peer, error, .. }) = (excerpt(&self.request.kind), self);
        log_failure(Level::Error, format_args!("the delivery of {kind:?} to {peer:?} failed: {error}"));
    }
}
