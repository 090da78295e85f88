//! A counter that survives kills: `-w g-counter --nemesis kill`.
//!
//! Each node has the sum of its own additions on disk, and sends it to the other nodes.

use std::collections::BTreeMap;

use messenger::messages::counter;
use messenger::store::{BadRecord, parse_record};
use messenger::{Cluster, Context, Duration, Request, RpcError, TypedHandler, at_init};
use serde::{Deserialize, Serialize};

/// The requests of clients, and the message between nodes.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    Add { delta: i64 },
    Read,
    Sum { sum: i64 },
}

struct Counter {
    /// The sum of this node's additions.
    own: i64,
    persisted: i64,
    /// The last known sum of each other node.
    others: BTreeMap<String, i64>,
}

impl Counter {
    fn new(cluster: &Cluster) -> Self {
        let others = cluster.peers().map(|peer| (peer.to_owned(), 0)).collect();
        Self { own: 0, persisted: 0, others }
    }
}

impl TypedHandler for Counter {
    type Body<'a> = Message;

    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        cx.every(Duration::from_millis(200), |this, cx| {
            // Before the first addition, another node may not be started yet.
            if this.own > 0 {
                cx.broadcast_with(&Message::Sum { sum: this.own }).expect("the message is valid");
            }
        });
    }

    fn on_request(
        &mut self,
        body: Message,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        match body {
            Message::Add { delta } => {
                self.own += delta;
                cx.reply_with(request, &counter::Reply::AddOk)
            }
            Message::Read => {
                let value = self.own + self.others.values().sum::<i64>();
                cx.reply_with(request, &counter::Reply::ReadOk { value })
            }
            Message::Sum { sum } => {
                if let Some(known) = self.others.get_mut(request.src()) {
                    *known = sum.max(*known);
                }
                Ok(())
            }
        }
    }

    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        if self.persisted != self.own {
            self.persisted = self.own;
            cx.snapshot_with(&self.own).expect("a number is JSON");
        }
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.own = parse_record(record)?;
        self.persisted = self.own;
        Ok(())
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(at_init(Counter::new))
}
