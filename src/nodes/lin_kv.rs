//! `lin-kv`: linearizable registers.

use crate::json::text::excerpt;
use crate::json::value::OwnedValue;
use crate::kv::{Lin, Service};
use crate::node::{CallError, CallOutcome, Context, Deferred, Handler, Request};
use crate::rpc::retry::Policy;
use crate::time::Duration;
use crate::wire::error::{ErrorCode, RpcError};

/// Maximum time until the response to a request. Clients of this workload time out after 1 s, or after ten times the mean
/// latency if that is longer. After a later response, Maelstrom ignores the node for the rest of the test.
pub const ANSWER_WITHIN: Duration = Duration::from_millis(950);

/// The call to the service times out this long before the response is due, because real timers fire late.
const MARGIN: Duration = Duration::from_millis(50);

/// Why sending a response cannot fail.
const VALID: &str = "its fields are valid";

/// Number of attempts of a read.
const READ_ATTEMPTS: u32 = 3;

/// Forwards each request to Maelstrom's service `lin-kv`, and the reply to the client.
///
/// The node keeps no state, so it is as linearizable as the service. A `write` or `cas` is sent once, because it must not take
/// effect twice. After a timeout, the client gets error 0: the result is indeterminate. Codes 20 and 22 come from the service.
/// While [`Config::max_waiting`](crate::Config::max_waiting) requests wait for the service, further ones get error 11.
#[derive(Debug)]
pub struct LinKv {
    /// The timeout of a call to the service.
    timeout: Duration,
}

impl LinKv {
    /// Creates a node that responds within this time. Set [`Config::answer_within`](crate::Config::answer_within) to the same
    /// time: it drops late responses after a pause of the process.
    #[inline]
    pub const fn new(answer_within: Duration) -> Self {
        let timeout_us = answer_within.as_micros().saturating_sub(MARGIN.as_micros());
        Self { timeout: Duration::from_micros(timeout_us) }
    }
}

impl Default for LinKv {
    /// Responds within [`ANSWER_WITHIN`].
    #[inline]
    fn default() -> Self {
        Self::new(ANSWER_WITHIN)
    }
}

impl Handler for LinKv {
    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        forward::<Lin, _>(request, self.timeout, cx)
    }
}

/// The part of a request that its response needs.
enum Operation {
    Read,
    Write,
    Cas { from: OwnedValue },
}

/// Forwards a request to a service. One call needs no async code, and a callback is faster.
pub(super) fn forward<S: Service, H>(
    request: &Request<'_>,
    timeout: Duration,
    cx: &mut Context<'_, H>,
) -> Result<(), RpcError> {
    let (operation, policy, fields): (_, _, &[_]) = match request.kind() {
        "read" => (Operation::Read, Policy::repeat(READ_ATTEMPTS, timeout / READ_ATTEMPTS), &["key"]),
        "write" => (Operation::Write, Policy::once(timeout), &["key", "value"]),
        "cas" => {
            // If both are missing, the error names the key.
            request.required("key")?;
            let from = request.required("from")?.detach();
            (Operation::Cas { from }, Policy::once(timeout), &["key", "from", "to"])
        }
        kind => return Err(RpcError::not_supported(kind)),
    };

    let limit = cx.max_waiting();
    if cx.pending_calls() >= limit {
        return Err(RpcError::temporarily_unavailable(format!(
            "{limit} requests wait, which is the maximum"
        )));
    }

    let client = cx.defer(request);
    let mut call = cx.call(S::NAME, request.kind()).policy(policy);
    for name in fields {
        call = call.field(name, request.required(name)?);
    }
    Ok(call.then(move |_, outcome, cx| respond(client, &operation, outcome, cx))?)
}

fn respond<H>(client: Deferred, operation: &Operation, outcome: CallOutcome<'_>, cx: &mut Context<'_, H>) {
    let error = match (operation, outcome) {
        (Operation::Read, Ok(reply)) => match reply.body.required("value") {
            Ok(value) => return cx.answer(client, "read_ok").field("value", value).send().expect(VALID),
            Err(error) => CallError::from(error).into(),
        },
        (Operation::Write, Ok(_)) => return cx.answer(client, "write_ok").send().expect(VALID),
        (Operation::Cas { .. }, Ok(_)) => return cx.answer(client, "cas_ok").send().expect(VALID),
        (Operation::Read, Err(error)) => error.of_read().into(),
        (Operation::Write, Err(error)) => error.into(),
        (Operation::Cas { from }, Err(error)) => match error.code() {
            ErrorCode::PRECONDITION_FAILED => {
                RpcError::precondition_failed(["the value is not ", &excerpt(from.raw())].concat())
            }
            ErrorCode::KEY_DOES_NOT_EXIST => RpcError::new(error.code(), "there is no such key"),
            _ => error.into(),
        },
    };
    cx.answer_error(client, &error);
}
