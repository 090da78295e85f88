//! A counter whose sum is in the service `lin-kv`: `-w g-counter`.
//!
//! `Kv::update` reads the sum and replaces it by compare-and-set. It starts again if another node was faster.

use messenger::kv::{Kv, Lin};
use messenger::messages::counter;
use messenger::{Answer, Context, Request, Result, TypedHandler};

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

fn main() -> std::io::Result<()> {
    messenger::run(Counter)
}
