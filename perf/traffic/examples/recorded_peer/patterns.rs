//! State machines for the requests of `pattern_node`, and of `counter_node`.

use std::collections::BTreeMap;
use std::hint::black_box;

use serde::Deserialize;
use traffic::recorded::Offsets;

use crate::node::{Client, Join, Name, Node, Waiting};
use crate::workloads::Workload;

#[derive(Deserialize)]
pub struct Counter<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(default)]
    in_reply_to: u64,
    #[serde(default)]
    delta: Option<i64>,
    #[serde(default)]
    value: i64,
    #[serde(default)]
    code: u64,
}

impl Workload for Counter<'_> {
    type Body<'a> = Counter<'a>;

    #[inline(always)]
    fn handle(body: Counter, src: &[u8], node: &mut Node) {
        let Counter { r#type: kind, msg_id: id, in_reply_to, delta, value, code } = body;
        let read =
            |node: &mut Node, waiting| node.start(b"lin-kv", r#""read","key":"sum""#).end_call(waiting);
        if kind == "add" || kind == "read" {
            return read(node, Waiting { client: Client::new(src, id), delta });
        }
        let Some(waiting) = node.pending.remove(&in_reply_to) else { return };
        let (client, id) = (waiting.client.name(), waiting.client.msg_id);
        match (kind, code, waiting.delta) {
            ("read_ok", _, None) | ("error", 20, None) => {
                node.start(client, r#""read_ok","value":"#).number(value).reply(id);
            }
            ("read_ok", _, Some(delta)) | ("error", 20, Some(delta)) => node
                .start(b"lin-kv", r#""cas","key":"sum","from":"#)
                .number(value)
                .text(r#","to":"#)
                .number(value + delta)
                .text(r#","create_if_not_exists":true"#)
                .end_call(waiting),
            ("cas_ok", ..) => node.start(client, r#""add_ok""#).reply(id),
            ("error", 22, _) => read(node, waiting),
            _ => node.start(client, r#""error","code":13"#).reply(id),
        }
    }
}

#[derive(Deserialize)]
pub struct Log<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(default)]
    in_reply_to: u64,
    #[serde(default)]
    key: &'a str,
    #[serde(default)]
    msg: i64,
    #[serde(borrow, default)]
    offsets: Offsets<'a>,
    #[serde(default)]
    value: Vec<i64>,
    #[serde(default)]
    code: u64,
}

/// A `send`, or a `poll` of one key, that waits for `lin-kv`.
#[derive(Clone, Copy)]
pub struct LogRequest {
    client: Client,
    key: Name<7>,
    /// `None` in a `poll`.
    msg: Option<i64>,
    offset: usize,
}

impl LogRequest {
    fn read(self, node: &mut Node<Self>) {
        node.start(b"lin-kv", r#""read","key":"#).value(self.key.as_str()).end_call(self);
    }

    #[inline(always)]
    fn append(self, msg: i64, mut log: Vec<i64>, node: &mut Node<Self>) {
        let offset = log.len();
        log.push(msg);
        node.start(b"lin-kv", r#""cas","key":"#)
            .value(self.key.as_str())
            .text(r#","from":"#)
            .value(&log[..offset])
            .text(r#","to":"#)
            .value(&log)
            .text(r#","create_if_not_exists":true"#)
            .end_call(Self { offset, ..self });
    }

    #[inline(always)]
    fn respond_to_poll(self, log: Vec<i64>, node: &mut Node<Self>) {
        let entries: Vec<_> = log.into_iter().enumerate().skip(self.offset).collect();
        let msgs = BTreeMap::from([(self.key.as_str(), entries)]);
        node.start(self.client.name(), r#""poll_ok","msgs":"#).value(&msgs).reply(self.client.msg_id);
    }
}

impl Workload<LogRequest> for Log<'_> {
    type Body<'a> = Log<'a>;

    #[inline(always)]
    fn handle(body: Log, src: &[u8], node: &mut Node<LogRequest>) {
        let Log { r#type: kind, msg_id: id, in_reply_to, key, msg, offsets, value, code } = body;
        if kind == "send" || kind == "poll" {
            let msg = (kind == "send").then_some(msg);
            let (key, offset) = if msg.is_some() { (key, 0) } else { offsets.into_iter().next().unwrap() };
            let (key, offset) = (Name::new(key.as_bytes()), offset.try_into().unwrap());
            return LogRequest { client: Client::new(src, id), key, msg, offset }.read(node);
        }
        let Some(request) = node.pending.remove(&in_reply_to) else { return };
        let LogRequest { client, offset, .. } = request;
        match (kind, code, request.msg) {
            ("read_ok", _, None) => request.respond_to_poll(value, node),
            ("read_ok", _, Some(msg)) => request.append(msg, value, node),
            ("cas_ok", ..) => {
                node.start(client.name(), r#""send_ok","offset":"#).number(offset).reply(client.msg_id);
            }
            ("error", 22, _) => request.read(node),
            _ => panic!("unexpected {kind} with code {code}"),
        }
    }
}

const PEERS: [&[u8]; 4] = [b"n1", b"n2", b"n3", b"n4"];
/// The votes of peers that make a majority with this node.
const QUORUM: usize = 2;

#[derive(Deserialize)]
pub struct FanOut<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(default)]
    in_reply_to: u64,
    #[serde(default)]
    value: i64,
    #[serde(default)]
    message: i64,
    #[serde(default)]
    granted: bool,
}

pub enum PeerCall {
    /// A call of a join or a quorum, with its key in [`Node::joins`].
    Joined(u64),
    /// The data that a retry needs.
    #[allow(dead_code, reason = "`black_box` takes the fields")]
    Gossip { peer: usize, message: i64 },
}

impl Workload<PeerCall> for FanOut<'_> {
    type Body<'a> = FanOut<'a>;

    #[inline(always)]
    fn handle(body: FanOut, src: &[u8], node: &mut Node<PeerCall>) {
        let FanOut { r#type: kind, msg_id: id, value, message, .. } = body;
        match kind {
            "total" => {
                let join = node.start_join(Client::new(src, id), PEERS.len());
                for peer in black_box(PEERS) {
                    node.start(peer, r#""get""#).end_call(PeerCall::Joined(join));
                }
            }
            "write" => {
                let join = node.start_join(Client::new(src, id), QUORUM);
                for peer in black_box(PEERS) {
                    node.start(peer, r#""vote","value":"#).number(value).end_call(PeerCall::Joined(join));
                }
            }
            "broadcast" => {
                for (peer, name) in black_box(PEERS).into_iter().enumerate() {
                    let call = PeerCall::Gossip { peer, message };
                    node.start(name, r#""gossip","message":"#).number(message).end_call(call);
                }
                node.start(src, r#""broadcast_ok""#).reply(id);
            }
            "gossip_ok" => {
                black_box(node.pending.remove(&body.in_reply_to));
            }
            _ => count_response(&body, node),
        }
    }
}

/// Adds a response to its join or quorum. Responds to the client if no more responses are needed.
#[inline(always)]
fn count_response(body: &FanOut, node: &mut Node<PeerCall>) {
    let Some(PeerCall::Joined(key)) = node.pending.remove(&body.in_reply_to) else { return };
    let Some(join) = node.joins.get_mut(&key) else { return };
    let is_total = body.r#type == "get_ok";
    join.sum += body.value;
    join.missing -= usize::from(is_total || body.granted);
    if join.missing > 0 {
        return;
    }
    let Join { client, sum, .. } = node.joins.remove(&key).unwrap();
    if is_total {
        node.start(client.name(), r#""total_ok","value":"#).number(sum).reply(client.msg_id);
    } else {
        node.start(client.name(), r#""write_ok""#).reply(client.msg_id);
    }
}
