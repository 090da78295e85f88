//! Values reach all nodes, in batches that are acknowledged: `-w broadcast`.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use messenger::messages::broadcast::{Reply, Request as Body};
use messenger::{Context, Duration, Request, Result, TypedHandler};

/// The values, with the nodes that have acknowledged each.
#[derive(Default)]
pub struct Broadcast(BTreeMap<i64, BTreeSet<Rc<str>>>);

impl Broadcast {
    fn acknowledge(&mut self, peer: &Rc<str>, messages: Vec<i64>) {
        for message in messages {
            self.0.entry(message).or_default().insert(Rc::clone(peer));
        }
    }
}

impl TypedHandler for Broadcast {
    type Body<'a> = Body;

    fn on_init(&mut self, cx: &mut Context<Self>) {
        cx.every(Duration::from_millis(100), |this, cx| {
            for peer in cx.peers() {
                let lacks = this.0.iter().filter(|(_, nodes)| !nodes.contains(&peer));
                let messages: Vec<i64> = lacks.map(|(message, _)| *message).collect();
                if messages.is_empty() {
                    continue;
                }
                let started = cx.spawn(async move |node| {
                    if node.call_with(&peer, &Body::Gossip { messages: messages.clone() }).await.is_ok() {
                        node.state(|this| this.acknowledge(&peer, messages));
                    }
                    Ok(())
                });
                started.expect("each task ends within a second");
            }
        });
    }

    fn on_request(&mut self, body: Body, request: &Request, cx: &mut Context<Self>) -> Result {
        let (mut messages, reply) = match body {
            Body::Broadcast { message } => (vec![message], Reply::BroadcastOk),
            Body::Gossip { messages } => (messages, Reply::GossipOk),
            Body::Read => (vec![], Reply::ReadOk { messages: self.0.keys().copied().collect() }),
            Body::Topology { .. } => (vec![], Reply::TopologyOk),
        };
        messages.retain(|message| !self.0.contains_key(message));
        self.0.extend(messages.into_iter().map(|message| (message, BTreeSet::new())));
        cx.reply_with(request, &reply)
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Broadcast::default())
}
