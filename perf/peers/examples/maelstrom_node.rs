//! An echo node and a counter with the crate maelstrom-node, on tokio and without a logger.
//!
//! The argument `one-thread` selects tokio's scheduler for one thread.

use std::sync::Arc;
use std::time::Duration;

use maelstrom::kv::{KV, Storage, lin_kv};
use maelstrom::protocol::Message;
use maelstrom::{Node, Result, Runtime, done};
use serde::Serialize;
use serde_json::Value;
use tokio::runtime::Builder;
use tokio_context::context::Context;

const KEY: &str = "sum";
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Response {
    EchoOk { echo: Option<Value> },
    AddOk,
    ReadOk { value: i64 },
}

struct Exercises {
    kv: Storage,
}

impl Exercises {
    async fn read(&self) -> Result<i64> {
        let (context, _handle) = Context::with_timeout(TIMEOUT);
        match self.kv.get(context, KEY.to_owned()).await {
            Err(error) if error.downcast_ref() == Some(&maelstrom::Error::KeyDoesNotExist) => Ok(0),
            result => result,
        }
    }

    async fn add(&self, delta: i64) -> Result<()> {
        loop {
            let sum = self.read().await?;
            let (context, _handle) = Context::with_timeout(TIMEOUT);
            match self.kv.cas(context, KEY.to_owned(), sum, sum + delta, true).await {
                Err(error) if error.downcast_ref() == Some(&maelstrom::Error::PreconditionFailed) => {}
                result => return result,
            }
        }
    }
}

#[async_trait::async_trait]
impl Node for Exercises {
    async fn process(&self, runtime: Runtime, mut request: Message) -> Result<()> {
        let response = match request.get_type() {
            "echo" => Response::EchoOk { echo: request.body.extra.remove("echo") },
            "read" => Response::ReadOk { value: self.read().await? },
            "add" => {
                self.add(request.body.extra["delta"].as_i64().ok_or("delta: expected an integer")?).await?;
                Response::AddOk
            }
            _ => return done(runtime, request),
        };
        runtime.reply(request, response).await
    }
}

fn main() -> Result<()> {
    let has_one_thread = std::env::args().any(|argument| argument == "one-thread");
    let mut tokio = if has_one_thread { Builder::new_current_thread() } else { Builder::new_multi_thread() };
    tokio.enable_all().build()?.block_on(async {
        let runtime = Runtime::new();
        let node = Exercises { kv: lin_kv(runtime.clone()) };
        runtime.with_handler(Arc::new(node)).run().await
    })
}
