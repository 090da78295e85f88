//! The response that async code returns.

use super::fields::{NewBody, builder};
use crate::wire::envelope::Body;

/// The response to a request, returned by the async code that handles it.
#[derive(Clone, Debug)]
#[must_use = "the response is sent when async code returns it"]
pub struct Answer(pub(in crate::node) NewBody);

impl Answer {
    /// A response of this type, without fields.
    ///
    /// Alternative to [`with`](Self::with): choose it if you do not derive serde's traits, or for a `type` that is known
    /// only at run time.
    #[inline]
    pub fn new(kind: &str) -> Self {
        Self(NewBody::new(kind))
    }

    /// A response with the type and fields of another node's reply, byte for byte.
    ///
    /// Alternative to [`with`](Self::with): choose it to pass on a reply without a type for it.
    pub fn forward(body: &Body<'_>) -> Self {
        Self::new(&body.kind).fields_of(body)
    }
}

builder! { [] Answer, 0 }
