//! Tasks 1-2-2 (2-2) and 1-2-5 (2-5): retries with equal timeouts, and with exponential backoff.

use crate::json::value::{Kind, Value};
use crate::node::{Answer, CallError, Context, OwnedReply, Request};
use crate::rpc::retry::{Backoff, Policy, RetryOn};
use crate::time::Duration;
use crate::wire::error::{ErrorCode, RpcError};

/// Timeout of a relay with all its attempts. Clients time out later, after 5 s. The attempts take less time than this timeout,
/// so a short pause of the process does not prevent the last attempts.
const DEADLINE: Duration = Duration::from_millis(4400);

/// `relay`: three attempts of 0.5 s.
const RELAY: Policy =
    Policy { retry: RetryOn::Timeout, deadline: DEADLINE, ..Policy::repeat(3, Duration::from_millis(500)) };

/// `backoff_relay`: five attempts with doubling timeouts.
const BACKOFF_RELAY: Policy = Policy {
    retry: RetryOn::Timeout,
    deadline: DEADLINE,
    ..Policy::backoff(5, Duration::from_millis(100), BACKOFF_CAP)
};

/// Maximum timeout of an attempt with backoff, and the default of `max_delay`.
const BACKOFF_CAP: Duration = Duration::from_secs(2);

/// Maximum of `max_retries`.
const SCHEDULE_MAX: i64 = 10_000;

/// `relay`: returns the reply and the number of attempts.
pub(super) fn relay<H: 'static>(request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    relay_with_policy(RELAY, request, cx, |reply| {
        Answer::new("relay_ok").field("attempts", reply.attempts).field("result", reply.body().value())
    })
}

/// `backoff_relay`: returns the number of attempts and the sum of their timeouts.
pub(super) fn backoff_relay<H: 'static>(
    request: &Request<'_>,
    cx: &mut Context<'_, H>,
) -> Result<(), RpcError> {
    relay_with_policy(BACKOFF_RELAY, request, cx, |reply| {
        let waits = reply.waits.as_micros() / 1000;
        Answer::new("backoff_relay_ok").field("attempts", reply.attempts).field("total_delay_ms", waits)
    })
}

/// Sends `payload` to `target`, with retries.
fn relay_with_policy<H: 'static>(
    policy: Policy,
    request: &Request<'_>,
    cx: &mut Context<'_, H>,
    response: fn(&OwnedReply) -> Answer,
) -> Result<(), RpcError> {
    let target = request.string("target")?;
    let payload = request.object("payload")?;

    cx.wait(request, |node| {
        let call = node.forward(&target, payload).policy(policy);
        async move {
            match call.await {
                Ok(reply) => Ok(response(&reply)),
                Err(CallError::Timeout { attempts }) => Err(all_failed(attempts)),
                Err(CallError::Remote { error, attempts } | CallError::Indeterminate { error, attempts })
                    if policy.may_retry(error.code) =>
                {
                    Err(all_failed(attempts))
                }
                // Forward other errors of the target to the client.
                Err(error) => Err(error.into()),
            }
        }
    })
}

#[inline]
fn all_failed(attempts: u32) -> RpcError {
    RpcError::new(ErrorCode::TIMEOUT, format!("RPC failed after {attempts} attempts"))
}

/// `compute_backoff`: returns the timeout of each attempt for the backoff in the request.
#[allow(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "seconds are checked to be positive"
)]
pub(super) fn compute_backoff<H>(request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    let retries = request.typed("max_retries", "an integer from 0 to 10000", |value| {
        value.as_i64().filter(|retries| (0..=SCHEDULE_MAX).contains(retries))
    })?;
    let seconds = |value: Value<'_>| {
        let seconds = value.as_f64().filter(|seconds| *seconds >= 0.0)?;
        Some(Duration::from_micros((seconds * 1e6).round() as u64))
    };
    let base = request.typed("base_delay", "a number of seconds, not negative", seconds)?;
    let cap = match request.get("max_delay").map(Value::kind) {
        None | Some(Kind::Null) => BACKOFF_CAP,
        Some(_) => request.typed("max_delay", "a number of seconds, not negative", seconds)?,
    };

    let backoff = Backoff::exponential(base, cap);
    let schedule: Vec<u64> = (0..)
        .take(retries as usize)
        .map(|attempt| backoff.wait(attempt, cx.rng()).as_micros() / 1000)
        .collect();
    let total: u128 = schedule.iter().map(|&wait| u128::from(wait)).sum();

    cx.reply(request, "compute_backoff_ok")
        .field("schedule_ms", schedule)
        .field("total_ms", total)
        .field("retries", retries)
        .send()
}
