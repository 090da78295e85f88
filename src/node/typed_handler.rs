//! A handler that names the type of its requests.

use serde_core::Deserialize;

use super::config::Config;
use super::context::Context;
use super::handler::{Handler, unexpected_record};
use super::once::failed::FailedDelivery;
use super::request::Request;
use crate::json::typed::FirstError;
use crate::store::BadRecord;
use crate::wire::error::RpcError;

/// The behaviour of a node whose requests have one type. This is the recommended way to write a node.
///
/// It is a [`Handler`] that begins with [`request.parse()?`](Request::parse), so it runs wherever one does. If both traits
/// are in scope, call a method as `TypedHandler::on_init(self, cx)`.
///
#[cfg_attr(feature = "serde", doc = "```")]
#[cfg_attr(not(feature = "serde"), doc = "```ignore")]
/// use messenger::messages::counter::{Reply, Request as Body};
/// use messenger::{Context, Request, Result, TypedHandler};
///
/// struct Counter(i64);
///
/// impl TypedHandler for Counter {
///     type Body<'a> = Body;
///
///     fn on_request(&mut self, body: Body, request: &Request, cx: &mut Context<Self>) -> Result {
///         match body {
///             Body::Add { delta } => {
///                 self.0 += delta;
///                 cx.reply_with(request, &Reply::AddOk)
///             }
///             Body::Read => cx.reply_with(request, &Reply::ReadOk { value: self.0 }),
///         }
///     }
/// }
/// ```
pub trait TypedHandler: Sized + 'static {
    /// The requests of this node: usually an enum with one variant for each `type`.
    ///
    /// Always write `<'a>`. A type can use it to borrow from the line: `type Body<'a> = Incoming<'a>`. A `&str` cannot have
    /// escapes, but a `Cow<'a, str>` with `#[serde(borrow)]` can. A borrowed field cannot enter [`Context::wait`].
    ///
    /// [`Body::parse`](crate::wire::Body::parse) describes the types. An unknown `type` gets error 10, and any other mismatch
    /// error 12.
    ///
    /// The type has to be `pub` if the handler is. A handwritten `Deserialize` should have no side effects: it can run
    /// several times for a line, in a buffered type also with invented ids. A collection may get no hint of its size.
    type Body<'a>: Deserialize<'a>;

    /// Handles a request whose body is read: see [`Handler::on_request`].
    ///
    /// `request` has the sender, and is needed to respond. Its methods for single fields work too.
    ///
    /// # Errors
    /// The error is sent as the response.
    fn on_request(
        &mut self,
        body: Self::Body<'_>,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError>;

    /// The settings of this node: see [`Handler::config`].
    fn config() -> Config {
        Config::default()
    }

    /// Called once, after the node has sent `init_ok`: see [`Handler::on_init`].
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        let _ = cx;
    }

    /// Called at the end of each turn in which other code of the handler has run: see [`Handler::on_turn_end`].
    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        let _ = cx;
    }

    /// Called once before the process ends: see [`Handler::on_shutdown`].
    fn on_shutdown(&mut self, cx: &mut Context<'_, Self>) {
        let _ = cx;
    }

    /// Called for a delivery that has ended with an error: see [`Handler::on_failed_delivery`].
    fn on_failed_delivery(&mut self, failed: FailedDelivery<'_>, cx: &mut Context<'_, Self>) {
        let _ = cx;
        failed.keep_unhandled();
    }

    /// Whether the node may start with a copy of a data folder: see [`Handler::accepts_copied_data`].
    fn accepts_copied_data(&self) -> bool {
        false
    }

    /// Restores the state from a record that was [persisted](Context::persist): see [`Handler::recover`].
    ///
    /// # Errors
    /// If the handler cannot read the record. The default refuses all records.
    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        Err(unexpected_record(record))
    }
}

#[diagnostic::do_not_recommend]
impl<H: TypedHandler> Handler for H {
    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        // The result of `request.parse()` would be copied twice.
        match request.parse_first() {
            Ok(body) => TypedHandler::on_request(self, body, request, cx),
            Err(error) => handle_refused(self, error, request, cx),
        }
    }

    fn config() -> Config {
        <H as TypedHandler>::config()
    }

    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        TypedHandler::on_init(self, cx);
    }

    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        TypedHandler::on_turn_end(self, cx);
    }

    fn on_shutdown(&mut self, cx: &mut Context<'_, Self>) {
        TypedHandler::on_shutdown(self, cx);
    }

    fn on_failed_delivery(&mut self, failed: FailedDelivery<'_>, cx: &mut Context<'_, Self>) {
        TypedHandler::on_failed_delivery(self, failed, cx);
    }

    fn accepts_copied_data(&self) -> bool {
        TypedHandler::accepts_copied_data(self)
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        TypedHandler::recover(self, record)
    }
}

/// Handles a request whose body the first attempt could not read.
#[cold]
#[inline(never)]
fn handle_refused<H: TypedHandler>(
    handler: &mut H,
    error: FirstError,
    request: &Request<'_>,
    cx: &mut Context<'_, H>,
) -> Result<(), RpcError> {
    let body = request.parse_again(error).map_err(|error| request.refusal(error))?;
    TypedHandler::on_request(handler, body, request, cx)
}
