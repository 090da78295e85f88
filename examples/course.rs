//! All tasks of the course "The Messenger", as `docs/course.md` describes them. It needs the crate `serde_json`.

#![allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the times are short")]
#![allow(clippy::cast_precision_loss, reason = "the counts are small")]

use std::collections::VecDeque;
use std::{cell::RefCell, env, io, rc::Rc};

use messenger::boundary::chaos::ChaosConfig;
use messenger::{Answer, Backoff, CallError, Config, Context, Duration, ErrorCode};
use messenger::{Handler, OwnedValue, Policy, Request, Result, RpcError};

#[derive(Default)]
struct Node {
    /// The first value for each sender and `msg_id`. The least recently used entry is at the front.
    cache: VecDeque<((String, u64), OwnedValue)>,
    total: u64,
    duplicates: u64,
}

impl Handler for Node {
    fn config() -> Config {
        Config { first_call_id: Some(0), ..Config::default() }
    }

    fn on_request(&mut self, request: &Request, cx: &mut Context<Self>) -> Result {
        match request.kind() {
            "echo" => cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send(),
            "proxy" => proxy(request, cx),
            "relay" => relay(request, cx),
            "batch_echo" => batch_echo(request, cx),
            "send_fire_forget" => send_fire_forget(request, cx),
            "pending_count" => pending_count(request, cx),
            "compute_backoff" => compute_backoff(request, cx),
            "backoff_relay" => backoff_relay(request, cx),
            "validate" => validate(request, cx),
            "get_log" => get_log(request, cx),
            "dedup_echo" => self.dedup_echo(request, cx),
            "dedup_stats" => self.dedup_stats(request, cx),
            "bench_echo" => bench_echo(request, cx),
            "bench_stats" => bench_stats(request, cx),
            "chaos_on" => chaos_on(request, cx),
            "chaos_off" => chaos_off(request, cx),
            "chaos_stats" => chaos_stats(request, cx),
            kind => Err(RpcError::not_supported(kind)),
        }
    }

    fn on_init(&mut self, cx: &mut Context<Self>) {
        eprintln!("{} of {} nodes", cx.id(), cx.cluster().size());
    }
}

fn main() -> io::Result<()> {
    if env::args().nth(1).as_deref() == Some("parse") { parse() } else { messenger::run(Node::default()) }
}

/// Task 1-1.
fn parse() -> io::Result<()> {
    for line in io::stdin().lines() {
        let message: serde_json::Value = serde_json::from_str(&line?).unwrap_or_default();
        let kind = message["body"]["type"].as_str().unwrap_or("unknown");
        match (message["src"].as_str(), message["dest"].as_str()) {
            (Some(src), Some(dest)) => println!("PARSED: {src}|{dest}|{kind}"),
            _ => eprintln!("the line is not a message"),
        }
    }
    Ok(())
}

/// Task 1-2-1.
fn proxy(request: &Request, cx: &mut Context<Node>) -> Result {
    let (target, inner) = (request.string("target")?, request.object("inner")?);
    cx.wait(request, |node| {
        let call = node.forward(&target, inner);
        async move {
            match call.await {
                Ok(reply) => Ok(Answer::new("proxy_ok").field("result", reply.body().value())),
                Err(CallError::Timeout { .. }) => Err(RpcError::new(ErrorCode::TIMEOUT, "RPC timeout")),
                Err(error) => Err(error.into()),
            }
        }
    })
}

/// Task 1-2-2.
fn relay(request: &Request, cx: &mut Context<Node>) -> Result {
    let (target, payload) = (request.string("target")?, request.object("payload")?);
    cx.wait(request, |node| {
        let call = node.forward(&target, payload).policy(Policy::repeat(3, Duration::from_millis(500)));
        async move {
            let reply = call.await.map_err(after_attempts)?;
            Ok(Answer::new("relay_ok")
                .field("attempts", reply.attempts)
                .field("result", reply.body().value()))
        }
    })
}

fn after_attempts(error: CallError) -> RpcError {
    match error {
        CallError::Timeout { attempts } => {
            RpcError::new(ErrorCode::TIMEOUT, format!("RPC failed after {attempts} attempts"))
        }
        error => error.into(),
    }
}

/// Task 1-2-3.
fn batch_echo(request: &Request, cx: &mut Context<Node>) -> Result {
    let values: Vec<OwnedValue> = request.field("values")?;
    if values.is_empty() {
        return cx.reply(request, "batch_echo_ok").field("results", values).send();
    }

    let own_id = cx.id().to_owned();
    let batch = Rc::new(RefCell::new((Some(cx.defer(request)), vec![None; values.len()])));
    for (index, value) in values.into_iter().enumerate() {
        let batch = Rc::clone(&batch);
        cx.call(&own_id, "echo").field("echo", value).then(move |_, outcome, cx| {
            let (client, results) = &mut *batch.borrow_mut();
            results[index] = outcome.ok().and_then(|reply| reply.body.field::<OwnedValue>("echo").ok());
            if let Some(client) = client.take_if(|_| results[index].is_none()) {
                cx.answer_error(client, &RpcError::new(ErrorCode::TIMEOUT, "an echo failed or timed out"));
            } else if let Some(client) = client.take_if(|_| results.iter().all(Option::is_some)) {
                cx.answer(client, "batch_echo_ok").field("results", &*results).send().expect("it is JSON");
            }
        })?;
    }
    Ok(())
}

/// Task 1-2-4.
fn send_fire_forget(request: &Request, cx: &mut Context<Node>) -> Result {
    cx.forward(&request.string("target")?, request.object("payload")?)?.forget()?;
    let pending = cx.pending_calls();
    cx.reply(request, "send_fire_forget_ok").field("pending", pending).send()
}

fn pending_count(request: &Request, cx: &mut Context<Node>) -> Result {
    let count = cx.pending_calls();
    cx.reply(request, "pending_count_ok").field("count", count).send()
}

/// Task 1-2-5.
fn compute_backoff(request: &Request, cx: &mut Context<Node>) -> Result {
    let duration = |seconds: f64| Duration::from_micros((seconds * 1e6) as u64);
    let base = duration(request.field("base_delay")?);
    let cap = duration(request.field::<Option<f64>>("max_delay")?.unwrap_or(2.0));
    let retries: u8 = request.field("max_retries")?;

    let wait = |k| Backoff::exponential(base, cap).wait(k, cx.rng()).as_micros() / 1000;
    let schedule: Vec<u64> = (0..retries.into()).map(wait).collect();
    cx.reply(request, "compute_backoff_ok")
        .field("schedule_ms", &schedule)
        .field("total_ms", schedule.iter().sum::<u64>())
        .field("retries", retries)
        .send()
}

fn backoff_relay(request: &Request, cx: &mut Context<Node>) -> Result {
    let (target, payload) = (request.string("target")?, request.object("payload")?);
    let (base, cap) = (Duration::from_millis(100), Duration::from_secs(2));
    cx.wait(request, |node| {
        let call = node.forward(&target, payload).policy(Policy::backoff(5, base, cap));
        async move {
            let reply = call.await.map_err(after_attempts)?;
            let answer = Answer::new("backoff_relay_ok").field("attempts", reply.attempts);
            Ok(answer.field("total_delay_ms", reply.waits.as_micros() / 1000))
        }
    })
}

/// Task 1-3-1.
fn validate(request: &Request, cx: &mut Context<Node>) -> Result {
    let message: serde_json::Value = serde_json::from_str(&request.string("payload")?).unwrap_or_default();
    let body = &message["body"];
    let required = [("src", &message["src"]), ("dest", &message["dest"]), ("body.type", &body["type"])];
    let optional = [("body.msg_id", &body["msg_id"]), ("body.in_reply_to", &body["in_reply_to"])];

    let is_valid = required.iter().all(|(_, value)| value.is_string())
        && optional.iter().all(|(_, value)| value.is_null() || value.is_i64());
    let strings = required.iter().filter(|(_, value)| value.is_string());
    let integers = optional.iter().filter(|(_, value)| value.is_i64());
    let fields: Vec<&str> = strings.chain(integers).map(|(name, _)| *name).collect();
    cx.reply(request, "validate_ok").field("valid", is_valid).field("fields", fields).send()
}

/// Task 1-3-2.
fn get_log(request: &Request, cx: &mut Context<Node>) -> Result {
    let count = request.field("count")?;
    let entries = cx.trace(count);
    cx.reply(request, "get_log_ok").field("entries", entries).send()
}

/// Task 1-3-3.
impl Node {
    fn dedup_echo(&mut self, request: &Request, cx: &mut Context<Self>) -> Result {
        let key = (request.src().to_owned(), request.field("msg_id")?);
        let echo = request.required("echo")?.detach();
        let position = self.cache.iter().position(|(known, _)| *known == key);
        let entry = position.and_then(|position| self.cache.remove(position)).unwrap_or((key, echo));

        self.total += 1;
        self.duplicates += u64::from(position.is_some());
        let reply = cx.reply(request, "dedup_echo_ok").field("echo", &entry.1);
        reply.field("was_duplicate", position.is_some()).send()?;

        self.cache.push_back(entry);
        if self.cache.len() > 1000 {
            self.cache.pop_front();
        }
        Ok(())
    }

    fn dedup_stats(&self, request: &Request, cx: &mut Context<Self>) -> Result {
        cx.reply(request, "dedup_stats_ok")
            .field("total", self.total)
            .field("duplicates", self.duplicates)
            .field("cache_size", self.cache.len())
            .send()
    }
}

/// Task 1-3-4.
fn bench_echo(request: &Request, cx: &mut Context<Node>) -> Result {
    let (echo, latency) = (request.required("echo")?, cx.elapsed().as_micros());
    cx.reply(request, "bench_echo_ok").field("echo", echo).field("latency_us", latency).send()
}

fn bench_stats(request: &Request, cx: &mut Context<Node>) -> Result {
    let summary = cx.summary();
    let micros = summary.elapsed.as_micros();
    cx.reply(request, "bench_stats_ok")
        .field("total_messages", summary.answered)
        .field("elapsed_ms", micros / 1000)
        .field("throughput_per_sec", summary.answered as f64 * 1e6 / micros.max(1) as f64)
        .field("avg_latency_us", summary.mean_us as u64)
        .field("p99_latency_us", summary.p99_us)
        .send()
}

/// Task 1-3-5.
fn chaos_on(request: &Request, cx: &mut Context<Node>) -> Result {
    let rate = request.field::<Option<f64>>("drop_rate")?.unwrap_or(0.1);
    if !(0.0..=1.0).contains(&rate) {
        return Err(RpcError::new(ErrorCode::MALFORMED_REQUEST, "drop_rate: expected a number from 0 to 1"));
    }
    cx.chaos().switch_on(ChaosConfig { drop: rate, ..ChaosConfig::default() });
    cx.reply(request, "chaos_on_ok").field("drop_rate", rate).send()
}

fn chaos_off(request: &Request, cx: &mut Context<Node>) -> Result {
    cx.chaos().switch_off();
    cx.reply(request, "chaos_off_ok").send()
}

fn chaos_stats(request: &Request, cx: &mut Context<Node>) -> Result {
    let (is_on, rate, stats) = (cx.chaos().is_on(), cx.chaos().config().drop, cx.chaos().stats());
    cx.reply(request, "chaos_stats_ok")
        .field("enabled", is_on)
        .field("drop_rate", rate)
        .field("total_sent", stats.offered)
        .field("total_dropped", stats.dropped)
        .send()
}
