//! A flat, borrowed struct for the messages of each recording, and their handlers.
#![allow(clippy::struct_field_names, reason = "the names are those in the messages")]

use std::borrow::Cow;
use std::hint::black_box;

use serde::Deserialize;
use serde_json::value::RawValue;
use traffic::recorded::{Offsets, Operation, Topology};

use crate::node::{Node, Waiting};

/// A handler that stores a `Call` for each pending call.
pub trait Workload<Call = Waiting> {
    type Body<'a>: Deserialize<'a>;

    fn handle(body: Self::Body<'_>, src: &[u8], node: &mut Node<Call>);
}

#[derive(Deserialize)]
pub struct Echo<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(borrow, default)]
    echo: Cow<'a, str>,
}

impl Workload for Echo<'_> {
    type Body<'a> = Echo<'a>;

    #[inline(always)]
    fn handle(body: Echo, src: &[u8], node: &mut Node) {
        let Echo { r#type: kind, msg_id: id, echo } = body;
        assert_eq!(kind, "echo");
        node.start(src, r#""echo_ok","echo":"#).value(&echo).reply(id);
    }
}

#[derive(Deserialize)]
pub struct Ids<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
}

impl Workload for Ids<'_> {
    type Body<'a> = Ids<'a>;

    #[inline(always)]
    fn handle(body: Ids, src: &[u8], node: &mut Node) {
        let Ids { r#type: kind, msg_id: id } = body;
        assert_eq!(kind, "generate");
        node.state.count += 1;
        let count = node.state.count;
        node.start(src, r#""generate_ok","id":"#).number(count).reply(id);
    }
}

#[derive(Deserialize)]
pub struct Broadcast<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(default)]
    in_reply_to: u64,
    #[serde(default)]
    message: i64,
    #[serde(default)]
    messages: Vec<i64>,
    #[serde(default)]
    topology: Option<Topology>,
}

impl Workload for Broadcast<'_> {
    type Body<'a> = Broadcast<'a>;

    #[inline(always)]
    fn handle(body: Broadcast, src: &[u8], node: &mut Node) {
        let Broadcast { r#type: kind, msg_id: id, in_reply_to, message, messages, topology } = body;
        match kind {
            "broadcast_many_ok" => {
                black_box(node.pending.remove(&in_reply_to).unwrap());
            }
            "broadcast_many" => {
                black_box(&messages);
                node.start(src, r#""broadcast_many_ok""#).reply(id);
            }
            "broadcast" => {
                black_box(message);
                node.start(src, r#""broadcast_ok""#).reply(id);
            }
            "read" => node.start(src, r#""read_ok","messages":"#).values(0..25).reply(id),
            "topology" => {
                black_box(&topology);
                node.start(src, r#""topology_ok""#).reply(id);
            }
            _ => panic!("unknown type {kind}"),
        }
        node.call_if_planned();
    }
}

#[derive(Deserialize)]
pub struct Set<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(default)]
    element: i64,
    #[serde(borrow, default)]
    value: Option<&'a RawValue>,
}

impl Workload for Set<'_> {
    type Body<'a> = Set<'a>;

    #[inline(always)]
    fn handle(body: Set, src: &[u8], node: &mut Node) {
        let Set { r#type: kind, msg_id: id, element, value } = body;
        match kind {
            "add" => {
                black_box(element);
                node.start(src, r#""add_ok""#).reply(id);
            }
            "read" => node.start(src, r#""read_ok","value":"#).values(0..25).reply(id),
            "replicate" => {
                black_box(value);
            }
            _ => panic!("unknown type {kind}"),
        }
    }
}

#[derive(Deserialize)]
pub struct Pn<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(default)]
    delta: i64,
    #[serde(borrow, default)]
    value: Option<&'a RawValue>,
}

impl Workload for Pn<'_> {
    type Body<'a> = Pn<'a>;

    #[inline(always)]
    fn handle(body: Pn, src: &[u8], node: &mut Node) {
        let Pn { r#type: kind, msg_id: id, delta, value } = body;
        node.state.count += 1;
        let count = node.state.count % 100;
        match kind {
            "add" => {
                black_box(delta);
                node.start(src, r#""add_ok""#).reply(id);
            }
            "read" => node.start(src, r#""read_ok","value":"#).number(count).reply(id),
            "replicate" => {
                black_box(value);
            }
            _ => panic!("unknown type {kind}"),
        }
    }
}

#[derive(Deserialize)]
pub struct Kafka<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(default)]
    key: &'a str,
    #[serde(default)]
    msg: i64,
    #[serde(borrow, default)]
    offsets: Offsets<'a>,
    #[serde(borrow, default)]
    keys: Vec<&'a str>,
}

impl Workload for Kafka<'_> {
    type Body<'a> = Kafka<'a>;

    #[inline(always)]
    fn handle(body: Kafka, src: &[u8], node: &mut Node) {
        let Kafka { r#type: kind, msg_id: id, key, msg, offsets, keys } = body;
        node.state.count += 1;
        let count = node.state.count % 100;
        match kind {
            "send" => {
                black_box((key, msg));
                node.start(src, r#""send_ok","offset":"#).number(count).reply(id);
            }
            "poll" => {
                node.start(src, r#""poll_ok","msgs":"#);
                serde_json::to_writer(&mut node.out, &node.state.poll(offsets)).unwrap();
                node.reply(id);
            }
            "commit_offsets" => {
                black_box(&offsets);
                node.start(src, r#""commit_offsets_ok""#).reply(id);
            }
            "list_committed_offsets" => {
                node.start(src, r#""list_committed_offsets_ok","offsets":"#)
                    .value(&keys.into_iter().map(|key| (key, 7)).collect::<Offsets<'_>>())
                    .reply(id);
            }
            _ => panic!("unknown type {kind}"),
        }
    }
}

#[derive(Deserialize)]
pub struct Raft<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(default)]
    in_reply_to: u64,
    #[serde(default)]
    key: i64,
    #[serde(default)]
    value: i64,
    #[serde(default)]
    from: i64,
    #[serde(default)]
    to: i64,
    #[serde(default)]
    term: u64,
    #[serde(default)]
    success: bool,
    #[serde(default)]
    vote_granted: bool,
}

impl Workload for Raft<'_> {
    type Body<'a> = Raft<'a>;

    #[inline(always)]
    fn handle(body: Raft, src: &[u8], node: &mut Node) {
        let Raft { r#type: kind, msg_id: id, in_reply_to, key, value, from, to, term, success, vote_granted } =
            body;
        match kind {
            "append_entries_res" | "request_vote_res" => {
                black_box((node.pending.remove(&in_reply_to).unwrap(), term, success, vote_granted));
            }
            _ => {
                node.state.count += 1;
                let count = node.state.count % 100;
                black_box((key, value, from, to));
                match kind {
                    "read" => node.start(src, r#""read_ok","value":"#).number(count).reply(id),
                    "write" => node.start(src, r#""write_ok""#).reply(id),
                    "cas" => node.start(src, r#""cas_ok""#).reply(id),
                    _ => panic!("unknown type {kind}"),
                }
            }
        }
        node.call_if_planned();
    }
}

#[derive(Deserialize)]
pub struct Txn<'a> {
    r#type: &'a str,
    #[serde(default)]
    msg_id: u64,
    #[serde(default)]
    in_reply_to: u64,
    #[serde(default)]
    txn: Vec<Operation>,
    #[serde(borrow, default)]
    value: Option<&'a RawValue>,
    #[serde(default)]
    code: u64,
    #[serde(borrow, default)]
    text: Cow<'a, str>,
}

impl Workload for Txn<'_> {
    type Body<'a> = Txn<'a>;

    #[inline(always)]
    fn handle(body: Txn, src: &[u8], node: &mut Node) {
        let Txn { r#type: kind, msg_id: id, in_reply_to, txn, value, code, text } = body;
        match kind {
            "txn" => node.start(src, r#""txn_ok","txn":"#).value(&txn).reply(id),
            "read_ok" | "write_ok" | "cas_ok" | "error" => {
                black_box(&(node.pending.remove(&in_reply_to).unwrap(), value, code, text));
            }
            _ => panic!("unknown type {kind}"),
        }
        node.call_if_planned();
    }
}
