//! A delivery that has ended with an error.

use std::cell::Cell;

use log::Level;

use crate::assertions::fail_test;
use crate::json::text::beginning;
use crate::node::call::outcome::CallError;
use crate::telemetry::log_failure;
use crate::wire::envelope::Body;

/// Maximum bytes of a request in a line of the log.
const REQUEST_SHOWN: usize = 300;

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
    pub(super) is_kept: &'a Cell<bool>,
}

impl FailedDelivery<'_> {
    /// Keeps the request and its error in the log. `on_failed_delivery` gets both again at each start of the node.
    ///
    /// The request is not sent again, and counts for [`Config::max_deliveries`](crate::Config::max_deliveries).
    pub fn keep(&self) {
        self.is_kept.set(true);
    }

    /// Keeps the delivery, logs it, and fails the node's test if there is one.
    pub(in crate::node) fn keep_unhandled(&self) {
        self.keep();
        let (request, Self { peer, error, .. }) =
            (beginning(self.request.value().raw(), REQUEST_SHOWN), self);
        let text = format!("the delivery of {request} to {peer:?} failed: {error}");
        log_failure(
            Level::Error,
            format_args!("{text}; it stays in the log until `on_failed_delivery` handles it"),
        );
        fail_test(format!("a node whose deliveries can fail needs the method `on_failed_delivery`; {text}"));
    }
}
