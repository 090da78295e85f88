//! Messages of nodes to clients.

use crate::wire::envelope::{Body, SchemaError};

/// A message of a node to the clients.
#[derive(Debug)]
pub(crate) enum ToClient<'a> {
    /// This node has responded to `init`.
    Ready(usize),
    /// A response to a client, which may be closed.
    Response(Response<'a>),
}

/// A response to a client.
#[derive(Debug)]
pub(crate) struct Response<'a> {
    /// The node that sent the response.
    pub(crate) node: usize,
    /// The client that receives the response.
    pub(crate) client: usize,
    /// `msg_id` of the request; `None` if no request can have that number.
    pub(crate) in_reply_to: Option<u64>,
    /// An error if the `type` is missing or not a string, or if `msg_id` is not an integer.
    pub(crate) header: Result<(), SchemaError>,
    pub(crate) body: &'a Body<'a>,
    /// The line with the response.
    pub(crate) line: &'a [u8],
}
