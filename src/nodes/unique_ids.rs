//! `unique-ids`: ids that are never repeated.

use std::fmt::Write as _;

use super::start_name;
use crate::node::{Context, Handler, Request};
use crate::wire::error::RpcError;

/// A node that creates ids without messages to other nodes, so it works during any partition.
///
/// An id has the node's name, a number for this start of the node, and a count: `n1-6a4f3b…-42`. The count alone would repeat
/// after a restart.
#[derive(Debug, Default)]
pub struct UniqueIds {
    /// The last id.
    id: String,
    /// The length of an id without its count.
    prefix_len: usize,
    generated: u64,
}

impl Handler for UniqueIds {
    #[inline]
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.id = start_name(cx) + "-";
        self.prefix_len = self.id.len();
    }

    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "generate" => {
                self.id.truncate(self.prefix_len);
                write!(self.id, "{}", self.generated).expect("writing to a string cannot fail");
                self.generated += 1;
                cx.reply(request, "generate_ok").field("id", &self.id).send()
            }
            kind => Err(RpcError::not_supported(kind)),
        }
    }
}
