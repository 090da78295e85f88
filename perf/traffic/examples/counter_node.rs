//! A whole counter with awaited calls, whose sum is in the service `lin-kv`.

use std::io;

use messenger::kv::{Kv, Lin};
use messenger::messages::counter;
use messenger::{Answer, Config, Context, Duration, Options, Request, Result, TypedHandler, run_with};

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

fn main() -> io::Result<()> {
    // The prepared responses need known ids, of the length that `messenger::run` draws.
    // Under valgrind, no response may count as late.
    let config = Config {
        first_call_id: Some(1_000_000_000_000_001),
        answer_within: Duration::from_secs(600),
        ..Config::default()
    };
    let options = Options { log_level: None, stats_interval: Duration::MAX, ..Options::default() };
    run_with(Counter, config, &options)
}
