//! `lin-kv`: linearizable registers.

use crate::json::text::excerpt;
use crate::json::value::{OwnedValue, Value};
use crate::kv::{Cas, Kv, Lin, Service};
use crate::node::{Answer, Context, Handle, Handler, Request};
use crate::time::Duration;
use crate::wire::error::{ErrorCode, RpcError};

/// Maximum time until the response to a request. Clients of this workload time out after 1 s, or after ten times the mean
/// latency if that is longer. After a later response, Maelstrom ignores the node for the rest of the test.
pub const ANSWER_WITHIN: Duration = Duration::from_millis(950);

/// The call to the service times out this long before the response is due, because real timers fire late.
const MARGIN: Duration = Duration::from_millis(50);

/// Forwards each request to Maelstrom's service `lin-kv`, and the reply to the client.
///
/// The node keeps no state, so it is as linearizable as the service. A `write` or `cas` is sent once, because it must not take
/// effect twice. After a timeout, the client gets error 0: the result is indeterminate. Codes 20 and 22 come from the service.
#[derive(Debug)]
pub struct LinKv {
    /// The timeout of a call to the service.
    timeout: Duration,
}

impl LinKv {
    /// Creates a node that responds within this time. Set [`Config::answer_within`](crate::Config::answer_within) to the same
    /// time: it drops late responses after a pause of the process.
    pub const fn new(answer_within: Duration) -> Self {
        let timeout_us = answer_within.as_micros().saturating_sub(MARGIN.as_micros());
        Self { timeout: Duration::from_micros(timeout_us) }
    }
}

impl Default for LinKv {
    /// Responds within [`ANSWER_WITHIN`].
    fn default() -> Self {
        Self::new(ANSWER_WITHIN)
    }
}

impl Handler for LinKv {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        forward::<Lin, _>(request, self.timeout, cx)
    }
}

/// Forwards a request to a service.
pub(super) fn forward<S: Service + 'static, H: 'static>(
    request: &Request<'_>,
    timeout: Duration,
    cx: &mut Context<'_, H>,
) -> Result<(), RpcError> {
    let service = move |node: Handle<H>| Kv::<S, _>::new(&node).within(timeout);
    let field = |name| request.required(name).map(Value::detach);

    match request.kind() {
        "read" => {
            let key = field("key")?;
            cx.wait(request, async move |node| {
                let value: OwnedValue = service(node).read(key).await?;
                Ok(Answer::new("read_ok").field("value", value))
            })
        }
        "write" => {
            let key = field("key")?;
            let value = field("value")?;
            cx.wait(request, async move |node| {
                service(node).write(key, value).await?;
                Ok(Answer::new("write_ok"))
            })
        }
        "cas" => {
            let key = field("key")?;
            let from = field("from")?;
            let to = field("to")?;
            cx.wait(request, async move |node| match service(node).cas(key, &from, to).await? {
                Cas::Swapped => Ok(Answer::new("cas_ok")),
                Cas::Differs => {
                    let text = format!("the value is not {}", excerpt(from.raw()));
                    Err(RpcError::precondition_failed(text))
                }
                Cas::Missing => Err(RpcError::new(ErrorCode::KEY_DOES_NOT_EXIST, "there is no such key")),
            })
        }
        kind => Err(RpcError::not_supported(kind)),
    }
}
