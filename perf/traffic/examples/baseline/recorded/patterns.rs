//! State machines for the requests of `pattern_node`, and of `counter_node`.

use std::collections::BTreeMap;
use std::hint::black_box;

use traffic::recorded::Offsets;

use super::Node;
use crate::body::{Traffic, body};
use crate::calls::{Name, Table, Waiter};
use crate::output::Client;

body! {
    struct Counter optional { in_reply_to: u64, delta: Option<i64>, value: i64, code: u64 }
}

/// An `add` or a `read` that waits for `lin-kv`.
#[derive(Clone, Copy)]
pub struct CounterRequest {
    waiter: Waiter,
    /// `None` in a `read`.
    delta: Option<i64>,
}

impl CounterRequest {
    fn read(self, node: &mut Node<(), Self>) {
        node.out.start(b"lin-kv", r#""read","key":"sum""#);
        node.end_call(self);
    }
}

impl Traffic<Node<(), CounterRequest>> for Counter<'_> {
    type Body<'a> = Counter<'a>;

    #[inline(always)]
    fn handle(body: Counter, src: &[u8], node: &mut Node<(), CounterRequest>) {
        let Counter { r#type: kind, msg_id, in_reply_to, delta, value, code } = body;
        if kind == "add" || kind == "read" {
            return CounterRequest { waiter: Waiter::new(Client { name: src, msg_id }), delta }.read(node);
        }

        let request = node.calls.remove(in_reply_to);
        let client = request.waiter.client();
        match (kind, code, request.delta) {
            ("read_ok", _, None) | ("error", 20, None) => {
                node.out.respond_number(client, r#""read_ok","value":"#, value);
            }
            ("read_ok", _, Some(delta)) | ("error", 20, Some(delta)) => {
                node.out
                    .start(b"lin-kv", r#""cas","key":"sum","from":"#)
                    .number(value)
                    .text(r#","to":"#)
                    .number(value + delta)
                    .text(r#","create_if_not_exists":true"#);
                node.end_call(request);
            }
            ("cas_ok", ..) => node.out.acknowledge(client, r#""add_ok""#),
            ("error", 22, _) => request.read(node),
            _ => node.out.acknowledge(client, r#""error","code":13"#),
        }
    }
}

body! {
    struct Log optional {
        in_reply_to: u64,
        key: &'a str,
        msg: i64,
        #[serde(borrow)]
        offsets: Offsets<'a>,
        value: Vec<i64>,
        code: u64,
    }
}

/// A `send`, or a `poll` of one key, that waits for `lin-kv`.
#[derive(Clone, Copy)]
pub struct LogRequest {
    waiter: Waiter,
    key: Name<7>,
    /// `None` in a `poll`.
    msg: Option<i64>,
    offset: usize,
}

impl LogRequest {
    fn read(self, node: &mut Node<(), Self>) {
        node.out.start(b"lin-kv", r#""read","key":"#).value(self.key.as_str());
        node.end_call(self);
    }

    #[inline(always)]
    fn append(self, msg: i64, mut log: Vec<i64>, node: &mut Node<(), Self>) {
        let offset = log.len();
        log.push(msg);
        node.out
            .start(b"lin-kv", r#""cas","key":"#)
            .value(self.key.as_str())
            .text(r#","from":"#)
            .value(&log[..offset])
            .text(r#","to":"#)
            .value(&log)
            .text(r#","create_if_not_exists":true"#);
        node.end_call(Self { offset, ..self });
    }

    #[inline(always)]
    fn respond_to_poll(self, log: Vec<i64>, node: &mut Node<(), Self>) {
        let entries: Vec<_> = log.into_iter().enumerate().skip(self.offset).collect();
        let msgs = BTreeMap::from([(self.key.as_str(), entries)]);
        node.out.respond(self.waiter.client(), r#""poll_ok","msgs":"#, &msgs);
    }
}

impl Traffic<Node<(), LogRequest>> for Log<'_> {
    type Body<'a> = Log<'a>;

    #[inline(always)]
    fn handle(body: Log, src: &[u8], node: &mut Node<(), LogRequest>) {
        let Log { r#type: kind, msg_id, in_reply_to, key, msg, offsets, value, code } = body;
        if kind == "send" || kind == "poll" {
            let msg = (kind == "send").then_some(msg);
            let (key, offset) = if msg.is_some() { (key, 0) } else { offsets.into_iter().next().unwrap() };
            let (key, offset) = (Name::new(key.as_bytes()), offset.try_into().unwrap());
            let waiter = Waiter::new(Client { name: src, msg_id });
            return LogRequest { waiter, key, msg, offset }.read(node);
        }

        let request = node.calls.remove(in_reply_to);
        match (kind, code, request.msg) {
            ("read_ok", _, None) => request.respond_to_poll(value, node),
            ("read_ok", _, Some(msg)) => request.append(msg, value, node),
            ("cas_ok", ..) => {
                node.out.respond_number(request.waiter.client(), r#""send_ok","offset":"#, request.offset);
            }
            ("error", 22, _) => request.read(node),
            _ => panic!("unexpected {kind} with code {code}"),
        }
    }
}

const PEERS: [&[u8]; 4] = [b"n1", b"n2", b"n3", b"n4"];
/// The votes of peers that make a majority with this node.
const QUORUM: usize = 2;

body! {
    struct FanOut optional { in_reply_to: u64, value: i64, message: i64, granted: bool }
}

/// Its state is the unfinished joins and quorums, by the `msg_id` of their first call.
type FanOutNode = Node<Table<Join>, PeerCall>;

/// A request that waits for the responses of several peers.
pub struct Join {
    waiter: Waiter,
    sum: i64,
    missing: usize,
}

pub enum PeerCall {
    /// A call of a join or a quorum, with the key of its [`Join`].
    Joined(u64),
    /// The data that a retry needs.
    #[allow(dead_code, reason = "`black_box` takes the fields")]
    Gossip { peer: usize, message: i64 },
}

impl Traffic<FanOutNode> for FanOut<'_> {
    type Body<'a> = FanOut<'a>;

    #[inline(always)]
    fn handle(body: FanOut, src: &[u8], node: &mut FanOutNode) {
        let FanOut { r#type: kind, msg_id, value, message, .. } = body;
        let client = Client { name: src, msg_id };
        match kind {
            "total" => {
                let join = start_join(client, PEERS.len(), node);
                for peer in black_box(PEERS) {
                    node.out.start(peer, r#""get""#);
                    node.end_call(PeerCall::Joined(join));
                }
            }
            "write" => {
                let join = start_join(client, QUORUM, node);
                for peer in black_box(PEERS) {
                    node.out.start(peer, r#""vote","value":"#).number(value);
                    node.end_call(PeerCall::Joined(join));
                }
            }
            "broadcast" => {
                for (peer, name) in black_box(PEERS).into_iter().enumerate() {
                    node.out.start(name, r#""gossip","message":"#).number(message);
                    node.end_call(PeerCall::Gossip { peer, message });
                }
                node.out.acknowledge(client, r#""broadcast_ok""#);
            }
            "gossip_ok" => {
                black_box(node.calls.remove(body.in_reply_to));
            }
            _ => count_response(&body, node),
        }
    }
}

/// Returns the key of a new join, which needs `missing` responses.
#[inline(always)]
fn start_join(client: Client<'_>, missing: usize, node: &mut FanOutNode) -> u64 {
    let key = node.out.next_msg_id;
    node.state.insert(key, Join { waiter: Waiter::new(client), sum: 0, missing });
    key
}

/// Adds a response to its join or quorum. Responds to the client if no more responses are needed.
#[inline(always)]
fn count_response(body: &FanOut, node: &mut FanOutNode) {
    let PeerCall::Joined(key) = node.calls.remove(body.in_reply_to) else { return };
    let Some(join) = node.state.get_mut(&key) else { return };
    let is_total = body.r#type == "get_ok";
    join.sum += body.value;
    join.missing -= usize::from(is_total || body.granted);
    if join.missing > 0 {
        return;
    }

    let Join { waiter, sum, .. } = node.state.remove(&key).unwrap();
    if is_total {
        node.out.respond_number(waiter.client(), r#""total_ok","value":"#, sum);
    } else {
        node.out.acknowledge(waiter.client(), r#""write_ok""#);
    }
}
