//! A node for Maelstrom: echo and broadcast.

use std::collections::BTreeSet;

use messenger::{Context, Duration, OwnedValue, Policy, Request, Result, TypedHandler};
use serde::{Deserialize, Serialize};

/// Maximum attempts for each message to another node. With 1, a message is sent once, and a partition can drop it. With 100,
/// it is sent again until the other node responds.
const ATTEMPTS: u32 = 1;

/// Requests. Each variant has the type and the fields of a message: `Echo` is the type `"echo"`.
///
/// If you paste an enum with `#[serde(tag = "type")]`, delete the tag: it is not needed, and it is slow. Also delete
/// a struct with `msg_id` and `#[serde(flatten)]` around it: the library handles the ids.
/// A `Cow<'a, str>` borrows from the line only with `#[serde(borrow)]`. A borrowed body cannot enter `cx.wait`.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Incoming {
    Echo { echo: OwnedValue },
    Topology {},
    Broadcast { message: i64 },
    Gossip { message: i64 },
    Read,
}

/// Responses, and requests to other nodes.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Outgoing<'a> {
    EchoOk { echo: OwnedValue },
    TopologyOk,
    BroadcastOk,
    Gossip { message: i64 },
    GossipOk,
    ReadOk { messages: &'a BTreeSet<i64> },
}

/// The state of this node. Handlers run one at a time.
#[derive(Default)]
pub struct Node {
    messages: BTreeSet<i64>,
}

impl TypedHandler for Node {
    // The library responds with an error to a request that is not an `Incoming`.
    type Body<'a> = Incoming;

    fn on_request(&mut self, body: Incoming, request: &Request, cx: &mut Context<Self>) -> Result {
        match body {
            Incoming::Echo { echo } => cx.reply_with(request, &Outgoing::EchoOk { echo }),
            // The test suggests neighbours. This node sends to all others instead.
            Incoming::Topology {} => cx.reply_with(request, &Outgoing::TopologyOk),
            // A client adds a message.
            Incoming::Broadcast { message } => {
                self.messages.insert(message);
                let retry = Policy::repeat(ATTEMPTS, Duration::from_millis(500));
                for peer in cx.peers() {
                    // The library retries without blocking this node. To wait for the result, use `cx.wait`: see README.md.
                    cx.call_with(&peer, &Outgoing::Gossip { message }).policy(retry).forget()?;
                }
                cx.reply_with(request, &Outgoing::BroadcastOk)
            }
            // Another node forwards a message. This type is not part of Maelstrom's protocol: you can change it.
            Incoming::Gossip { message } => {
                self.messages.insert(message);
                cx.reply_with(request, &Outgoing::GossipOk)
            }
            Incoming::Read => cx.reply_with(request, &Outgoing::ReadOk { messages: &self.messages }),
        }
    }
}
