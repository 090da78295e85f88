//! A handler that names the type of its requests.

use serde_core::Deserialize;

use super::config::Config;
use super::context::Context;
use super::dispatch::{run_ready_tasks, run_request, takes_next_line};
use super::handler::{Handler, TryOnePass, unexpected_record};
use super::request::Request;
use super::running::HandlerBox;
use crate::store::BadRecord;
use crate::wire::error::RpcError;
use crate::wire::one_pass::{OnePass, UnreadLines};

/// The behaviour of a node whose requests have one type. This is the recommended way to write a node.
///
/// The node reads a request straight into [`Body`](Self::Body), in one pass over its line. All responses, errors and
/// counters are those of a [`Handler`] that begins with [`request.parse()?`](Request::parse). Each `TypedHandler` is a
/// `Handler`, so it runs wherever one does. If both traits are in scope, call a method as `TypedHandler::on_init(self, cx)`.
///
/// Some lines have only the speed of such a `Handler`: all lines while [`Config::dedup`] or [`Config::chaos`] is on, lines
/// with unusual white space, bodies that serde buffers, and lines with the `type` and keys of an earlier request that did
/// not fit. A node that gets responses also reads short requests without nested values in that way, which is faster there.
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
    /// several times for a line, in a buffered type also with invented ids, and for a line that turns out to be no request.
    /// So the log can have its panic once more than the counters. A collection may get no hint of its size.
    type Body<'a>: Deserialize<'a>;

    /// Handles a request whose body is read: see [`Handler::on_request`].
    ///
    /// `request` has the sender, and is needed to respond. Its methods for single fields work too, but parse the line again.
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
    const __TAKE_OFFER: Option<TryOnePass<Self>> = Some(try_one_pass);

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        TypedHandler::on_request(self, request.parse()?, request, cx)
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

    fn accepts_copied_data(&self) -> bool {
        TypedHandler::accepts_copied_data(self)
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        TypedHandler::recover(self, record)
    }
}

/// Reads requests in one pass, and runs the handler and the ready tasks for each.
///
/// It leaves all other work to [`line_handler`](super::dispatch::line_handler): `init`, responses, and the boundary.
#[inline(never)]
fn try_one_pass<H: TypedHandler>(
    handler: &mut HandlerBox<H>,
    unread: UnreadLines<'_, '_>,
    cx: &mut Context<'_, H>,
) -> OnePass {
    if cx.core.boundary.is_on() {
        return OnePass::ParseAndLearn;
    }
    if cx.core.cluster.is_none() {
        return OnePass::ParseOnly;
    }

    unread.take(
        #[inline(always)]
        |body, envelope| {
            // The previous request can have switched the boundary on.
            if cx.core.boundary.is_on() || !cx.core.is_receiver(envelope) || envelope.body.kind == "init" {
                return OnePass::ParseAndLearn;
            }
            cx.core.writer.counters.lines += 1;
            cx.core.writer.record_received(envelope, true);
            run_request(envelope, cx, |request, cx| {
                <H as TypedHandler>::on_request(
                    handler,
                    body.take().expect("the line has a body"),
                    request,
                    cx,
                )
            });
            run_ready_tasks(handler, cx);
            if takes_next_line(handler, cx) { OnePass::Handled } else { OnePass::OutputFull }
        },
    )
}
