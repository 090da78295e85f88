//! The calls of [`kv`](crate::kv), which need neither a box nor a handle of their own.

use std::pin::Pin;
use std::task::{self, Poll};

use super::outcome::CallError;
use crate::json::to_json::ToJson;
use crate::node::executor::awaited::{Awaited, SharedOf};
use crate::node::executor::handle::Handle;
use crate::node::executor::waiters::{Completion, UnsentCall};
use crate::node::output::fields::{BodyKind, write_field};
use crate::rpc::retry::Policy;
use crate::wire::OwnedBody;

/// The body of a reply, or the error. With the box, it is returned in two registers.
pub(crate) type ServiceResult = Result<OwnedBody, Box<CallError>>;

/// Like a [`WaitingCall`](super::future::WaitingCall), but it borrows the handle.
pub(crate) struct ServiceCall<'a, H> {
    shared: &'a SharedOf<H>,
    request: Box<UnsentCall>,
}

impl<'a, H> ServiceCall<'a, H> {
    /// `kind` is not empty.
    #[inline(always)]
    pub(crate) fn new(node: &'a Handle<H>, service: &str, kind: &'static str) -> Self {
        let shared = &*node.shared;
        let mut request = shared.waiters.borrow_mut().new_request(service);
        request.body.kind = BodyKind::Constant(kind);
        request.is_of_kv = true;
        Self { shared, request }
    }

    #[inline(always)]
    pub(crate) fn field(mut self, name: &str, value: impl ToJson) -> Self {
        if let Err(reason) = write_field(name, value, self.request.body_mut()) {
            self.request.refuse_field(reason);
        }
        self
    }

    #[inline(always)]
    pub(crate) fn send(mut self, policy: Policy) -> ServiceReply<'a, H> {
        self.request.policy = policy;
        ServiceReply(Awaited::new(self.shared, self.request))
    }
}

/// The future of a [`ServiceCall`].
pub(crate) struct ServiceReply<'a, H>(Awaited<H, Box<UnsentCall>, &'a SharedOf<H>>);

impl<H> Future for ServiceReply<'_, H> {
    type Output = ServiceResult;

    #[inline(always)]
    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<ServiceResult> {
        Pin::new(&mut self.get_mut().0).poll(cx).map(|completion| match completion {
            Completion::Reply { body, .. } => Ok(body),
            Completion::FailedCall(error) => Err(error),
            _ => unreachable!("the work is a call"),
        })
    }
}
