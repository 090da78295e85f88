//! Tasks 1-2-1 (2-1) and 1-2-4 (2-4): a call that waits for its reply, and a call that does not.

use crate::node::{CallError, Context, Request};
use crate::rpc::retry::Policy;
use crate::time::Duration;
use crate::wire::error::{ErrorCode, RpcError};

/// Timeout of `proxy`.
const PROXY_TIMEOUT: Duration = Duration::from_secs(1);

/// `proxy`: sends `inner` to `target`, and returns the reply.
pub(super) fn proxy<H>(request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    let target = request.string("target")?;
    let inner = request.object("inner")?;

    let client = cx.defer(request);
    let call = cx.forward(&target, inner)?.policy(Policy::once(PROXY_TIMEOUT));
    call.then(move |_, outcome, cx| match outcome {
        Ok(reply) => {
            let message = cx.answer(client, "proxy_ok").field("result", reply.body.value());
            message.send().expect("its fields are valid");
        }
        Err(CallError::Timeout { .. }) => {
            cx.answer_error(client, &RpcError::new(ErrorCode::TIMEOUT, "RPC timeout"));
        }
        Err(error) => cx.answer_error(client, &error.into()),
    })?;
    Ok(())
}

/// `send_fire_forget`: sends `payload` to `target`, and returns the number of pending calls, including this call.
pub(super) fn send_fire_forget<H>(request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    let target = request.string("target")?;
    let payload = request.object("payload")?;
    cx.forward(&target, payload)?.forget()?;

    let pending = cx.pending_calls();
    cx.reply(request, "send_fire_forget_ok").field("pending", pending).send()
}

/// `pending_count`: the number of pending calls.
pub(super) fn pending_count<H>(request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    let count = cx.pending_calls();
    cx.reply(request, "pending_count_ok").field("count", count).send()
}
