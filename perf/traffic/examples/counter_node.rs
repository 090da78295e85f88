//! `counter_node awaited|callbacks` is a whole counter, whose sum is in the service `lin-kv`.

use std::error::Error;

use messenger::kv::{Kv, Lin};
use messenger::messages::counter;
use messenger::node::Deferred;
use messenger::{
    Answer, Config, Context, Duration, ErrorCode, Options, Request, Result, TypedHandler, run_with,
};
use serde::{Deserialize, Serialize};

/// The handler of `examples/counter.rs`.
struct Counter;

impl TypedHandler for Counter {
    type Body<'a> = counter::Request;

    fn on_request(&mut self, body: counter::Request, request: &Request, cx: &mut Context<Self>) -> Result {
        match body {
            counter::Request::Add { delta } => cx.wait(request, async move |node| {
                Kv::<Lin, _>::new(&node).update("sum", 0, |sum: &i64| sum + delta).await?;
                Ok(Answer::with(&counter::Reply::AddOk))
            }),
            counter::Request::Read => cx.wait(request, async move |node| {
                let value = Kv::<Lin, _>::new(&node).read_or("sum", 0).await?;
                Ok(Answer::with(&counter::Reply::ReadOk { value }))
            }),
        }
    }
}

/// The same counter with callbacks.
struct Callbacks;

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum KvCall {
    Read { key: &'static str },
    Cas { key: &'static str, from: i64, to: i64, create_if_not_exists: bool },
}

#[derive(Deserialize)]
struct ReadOk {
    value: i64,
}

/// Reads the sum, and adds `delta` if there is one. If a call cannot be sent, the client gets error 13.
fn read(later: Deferred, delta: Option<i64>, cx: &mut Context<Callbacks>) {
    let _ = cx.call_with("lin-kv", &KvCall::Read { key: "sum" }).then(move |_, outcome, cx| {
        let value = match outcome.and_then(|reply| reply.parse()) {
            Ok(ReadOk { value }) => value,
            Err(error) if error.code() == ErrorCode::KEY_DOES_NOT_EXIST => 0,
            Err(error) => return cx.answer_error(later, &error.into()),
        };
        let Some(delta) = delta else {
            return cx.answer_with(later, &counter::Reply::ReadOk { value }).expect("it is JSON");
        };
        let cas = KvCall::Cas { key: "sum", from: value, to: value + delta, create_if_not_exists: true };
        let _ = cx.call_with("lin-kv", &cas).then(move |_, outcome, cx| match outcome {
            Ok(_) => cx.answer_with(later, &counter::Reply::AddOk).expect("it is JSON"),
            Err(error) if error.code() == ErrorCode::PRECONDITION_FAILED => read(later, Some(delta), cx),
            Err(error) => cx.answer_error(later, &error.into()),
        });
    });
}

impl TypedHandler for Callbacks {
    type Body<'a> = counter::Request;

    fn on_request(&mut self, body: counter::Request, request: &Request, cx: &mut Context<Self>) -> Result {
        let delta = match body {
            counter::Request::Add { delta } => Some(delta),
            counter::Request::Read => None,
        };
        read(cx.defer(request), delta, cx);
        Ok(())
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    // The prepared responses need known ids, of the length that `messenger::run` draws.
    // Under valgrind, no response may count as late.
    let config = Config {
        first_call_id: Some(1_000_000_000_000_001),
        answer_within: Duration::from_secs(600),
        ..Config::default()
    };
    let options = Options { log_level: None, stats_interval: Duration::MAX, ..Options::default() };
    match std::env::args().nth(1).as_deref() {
        Some("awaited") => run_with(Counter, config, &options)?,
        Some("callbacks") => run_with(Callbacks, config, &options)?,
        _ => return Err("expected awaited or callbacks".into()),
    }
    Ok(())
}
