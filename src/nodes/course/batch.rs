//! Task 1-2-3 (2-3): concurrent calls, whose replies arrive in any order.

use futures_util::future::try_join_all;

use crate::node::{Answer, CallError, Context, Request};
use crate::rpc::retry::Policy;
use crate::time::Duration;
use crate::wire::error::{ErrorCode, RpcError};

/// Timeout of each echo of `batch_echo`.
const ECHO_TIMEOUT: Duration = Duration::from_secs(2);

/// `batch_echo`: sends each value to this node itself, and returns the echoes in the order of the request.
pub(super) fn batch_echo<H: 'static>(request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    let values: Vec<String> = request.field("values")?;
    if values.len() > cx.room_for_calls() {
        return Err(RpcError::temporarily_unavailable("too many calls are pending"));
    }

    cx.wait(request, async move |node| {
        let own_id = node.cluster().id();
        let echoes = values.iter().map(async |value| {
            let reply =
                node.call(own_id, "echo").field("echo", value).policy(Policy::once(ECHO_TIMEOUT)).await?;
            Ok(reply.body().field::<String>("echo")?)
        });
        match try_join_all(echoes).await {
            Ok(results) => Ok(Answer::new("batch_echo_ok").field("results", results)),
            Err(CallError::Unsent(error)) => Err(error),
            Err(_) => Err(RpcError::new(ErrorCode::TIMEOUT, "an echo failed or timed out")),
        }
    })
}
