//! Task 1-3-5 (3-5): a node that drops sent messages, like an unreliable network.

use crate::boundary::chaos::ChaosConfig;
use crate::json::value::{Kind, Value};
use crate::node::{Context, Request};
use crate::time::Duration;
use crate::wire::error::RpcError;

/// The default of `drop_rate`.
const DROP_RATE: f64 = 0.1;

/// `chaos_on`: drops sent messages. Fields that the course does not have can also duplicate, delay and reorder messages.
pub(super) fn chaos_on<H>(request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    let mut config = ChaosConfig {
        drop: rate(request, "drop_rate", DROP_RATE)?,
        duplicate: rate(request, "duplicate_rate", 0.0)?,
        delay: delay(request, "delay_ms")?,
        reorder: delay(request, "reorder_ms")?,
        ..ChaosConfig::default()
    };
    if optional(request, "peers").is_some() {
        config.peers = request.typed("peers", "an array of strings", strings)?;
    }
    if optional(request, "seed").is_some() {
        config.seed =
            request.typed("seed", "an integer, not negative", |seed| seed.as_integer()?.as_u64())?;
    }
    cx.chaos().switch_on(config);

    match optional(request, "drop_rate") {
        Some(rate) => cx.reply(request, "chaos_on_ok").field("drop_rate", rate).send(),
        None => cx.reply(request, "chaos_on_ok").field("drop_rate", DROP_RATE).send(),
    }
}

/// `chaos_off`: ends the faults.
pub(super) fn chaos_off<H>(request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    cx.chaos().switch_off();
    cx.reply(request, "chaos_off_ok").send()
}

/// `chaos_stats`: the number of dropped messages.
pub(super) fn chaos_stats<H>(request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
    let is_on = cx.chaos().is_on();
    let drop_rate = cx.chaos().config().drop;
    let stats = cx.chaos().stats();
    cx.reply(request, "chaos_stats_ok")
        .field("enabled", is_on)
        .field("drop_rate", drop_rate)
        .field("total_sent", stats.offered)
        .field("total_dropped", stats.dropped)
        .send()
}

/// Returns a field, unless it is missing or null.
#[inline]
fn optional<'a>(request: &Request<'a>, name: &str) -> Option<Value<'a>> {
    request.get(name).filter(|value| value.kind() != Kind::Null)
}

#[inline]
fn rate(request: &Request<'_>, name: &str, default: f64) -> Result<f64, RpcError> {
    if optional(request, name).is_none() {
        return Ok(default);
    }
    let parse = |value: Value<'_>| value.as_f64().filter(|rate| (0.0..=1.0).contains(rate));
    Ok(request.typed(name, "a number from 0 to 1", parse)?)
}

/// Reads a field with milliseconds. The default is no delay.
#[inline]
fn delay(request: &Request<'_>, name: &str) -> Result<Duration, RpcError> {
    if optional(request, name).is_none() {
        return Ok(Duration::from_millis(0));
    }
    let millis = request.typed(name, "an integer from 0 to 60000", |value| {
        value.as_integer()?.as_u64().filter(|&millis| millis <= 60_000)
    })?;
    Ok(Duration::from_millis(millis))
}

#[inline]
fn strings(array: Value<'_>) -> Option<Vec<String>> {
    array.as_array()?.map(|value| Some(value.as_str()?.into_owned())).collect()
}
