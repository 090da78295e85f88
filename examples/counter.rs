//! A counter whose sum is in the service `lin-kv`: `-w g-counter`.
//!
//! `Kv::update` reads the sum and replaces it by compare-and-set. It starts again if another node was faster.

use messenger::kv::{Kv, Lin};
use messenger::messages::counter::{Reply, Request};
use messenger::{Answer, handler_fn};

fn main() -> std::io::Result<()> {
    messenger::run(handler_fn(|request, cx| match request.parse()? {
        Request::Add { delta } => cx.wait(request, async move |node| {
            Kv::<Lin, _>::new(&node).update("sum", 0, |sum: &i64| sum + delta).await?;
            Ok(Answer::with(&Reply::AddOk))
        }),
        Request::Read => cx.wait(request, async move |node| {
            let value = Kv::<Lin, _>::new(&node).read_or("sum", 0).await?;
            Ok(Answer::with(&Reply::ReadOk { value }))
        }),
    }))
}
