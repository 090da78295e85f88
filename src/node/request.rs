//! A request, and the state of its response.

use std::cell::Cell;
use std::ops::Deref;

use crate::wire::envelope::{Body, Envelope};

/// A request to this node. [`parse`](Self::parse) reads it as a type, and the methods of its [`Body`] read single fields.
#[derive(Debug)]
pub struct Request<'a> {
    pub(super) envelope: &'a Envelope<'a>,
    pub(super) is_answered: Cell<bool>,
}

impl<'a> Request<'a> {
    pub(super) const fn new(envelope: &'a Envelope<'a>) -> Self {
        Self { envelope, is_answered: Cell::new(false) }
    }

    /// The id of the sender.
    pub fn src(&self) -> &'a str {
        &self.envelope.src
    }

    /// The `type` of the request.
    pub fn kind(&self) -> &'a str {
        &self.envelope.body.kind
    }

    /// Whether the request has a response or is deferred.
    pub const fn is_answered(&self) -> bool {
        self.is_answered.get()
    }
}

impl<'a> Deref for Request<'a> {
    type Target = Body<'a>;

    fn deref(&self) -> &Body<'a> {
        &self.envelope.body
    }
}
