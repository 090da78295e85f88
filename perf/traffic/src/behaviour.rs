//! The code of a node, apart from the way in which it reads requests.

use std::borrow::BorrowMut;

use messenger::{Context, Request, RpcError};
use serde::Deserialize;

/// What a node does with its requests. `H` is the handler that contains it.
pub trait Behaviour: Sized + 'static {
    /// The type of the requests.
    type Body<'a>: Deserialize<'a>;

    /// Runs after `init`.
    fn start<H>(&self, _: &mut Context<'_, H>) {}

    /// Handles a request.
    ///
    /// # Errors
    /// The error is sent as the response.
    fn handle<H: BorrowMut<Self> + 'static>(
        &mut self,
        body: Self::Body<'_>,
        request: &Request<'_>,
        cx: &mut Context<'_, H>,
    ) -> Result<(), RpcError>;
}
