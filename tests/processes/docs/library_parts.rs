//! The parts of programs that `docs/library.md` shows. They only have to compile.

#![allow(dead_code, unused_variables)]

use messenger::boundary::dedup::DedupConfig;
use messenger::messages::counter::{Reply, Request as Body};
use messenger::{Config, Context, Duration, ErrorCode, Handle, Handler, OrCode, Policy, Request, Result};

struct Node {
    sum: i64,
}

impl Handler for Node {
    fn config() -> Config {
        Config { dedup: Some(DedupConfig::default()), max_waiting: 100, ..Config::default() }
    }

    fn on_init(&mut self, cx: &mut Context<Self>) {
        let deadline = cx.now() + Duration::from_millis(cx.rng().u64(150..300));

        let repeat = Policy::repeat(3, Duration::from_millis(500));
        let backoff = Policy::backoff(5, Duration::from_millis(100), Duration::from_secs(1));
    }

    fn on_request(&mut self, request: &Request, cx: &mut Context<Self>) -> Result {
        cx.reply_with(request, &Reply::ReadOk { value: 5 })?;
        cx.reply(request, "read_ok").field("value", 5).send()?;
        Ok(())
    }
}

impl Node {
    fn add(&mut self, delta: i64, cx: &mut Context<Self>) -> Result {
        cx.persist_with(&delta)?;
        self.sum += delta;
        Ok(())
    }
}

async fn errors(node: &Handle<Node>, path: &str, peer: &str, deposit: Body, amount: i64) -> Result {
    let text = std::fs::read_to_string(path).or_code(ErrorCode::CRASH)?;

    node.state(|this| this.sum -= amount);
    node.call_with(peer, &deposit).await.or_code(ErrorCode::CRASH)?;
    Ok(())
}
