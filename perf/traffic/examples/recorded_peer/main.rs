//! `recorded_peer WORKLOAD PLAN` and `recorded_peer counter|log|fan-out` are careful nodes on `serde_json`.
//!
//! They send the same messages as `recorded_node`, `counter_node` and `pattern_node`.
//! They keep a deadline for each call, but cannot retry.

mod node;
mod patterns;
mod workloads;

use std::hint::black_box;
use std::time::Instant;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::stdio::stdin;
use serde::Deserialize;
use traffic::recorded::State;

use crate::node::Node;
use crate::patterns::{Counter, FanOut, Log};
use crate::workloads::{Broadcast, Echo, Ids, Kafka, Pn, Raft, Set, Txn, Workload};

#[derive(Deserialize)]
struct Envelope<'a, B> {
    src: &'a str,
    dest: &'a str,
    body: B,
}

fn run<W: Workload<Call>, Call>(plan: &str) {
    #[derive(Deserialize)]
    struct Init {
        msg_id: u64,
    }

    let started = Instant::now();
    let mut node = Node::new(State::new(plan));
    let (mut buffer, mut filled) = (vec![0; 1 << 16], 0);
    loop {
        // Without a pending call, the read itself waits.
        if let Some(&(deadline, _)) = node.deadlines.front() {
            let timeout = deadline.saturating_sub(node.now).try_into().unwrap();
            assert!(
                poll(&mut [PollFd::new(&stdin(), PollFlags::IN)], Some(&timeout)).unwrap() > 0,
                "a call timed out"
            );
        }
        let count = rustix::io::read(stdin(), &mut buffer[filled..]).unwrap();
        if count == 0 {
            return;
        }
        filled += count;
        node.now = started.elapsed();

        let Some(last) = memchr::memrchr(b'\n', &buffer[..filled]) else { continue };
        let mut text = simdutf8::basic::from_utf8(&buffer[..=last]).unwrap();
        if node.head.is_empty() {
            let (first, rest) = text.split_once('\n').unwrap();
            let Envelope { src, dest, body: Init { msg_id } } = serde_json::from_str(first).unwrap();
            node.head = format!(r#"{{"src":"{dest}","dest":""#).into();
            node.start(src.as_bytes(), r#""init_ok""#).reply(msg_id);
            text = rest;
        }
        for message in serde_json::Deserializer::from_str(text).into_iter() {
            let Envelope { src, dest, body } = message.unwrap();
            black_box(dest);
            W::handle(body, src.as_bytes(), &mut node);
        }

        buffer.copy_within(last + 1..filled, 0);
        filled -= last + 1;
        if node.pending.is_empty() {
            node.deadlines.clear();
        }
        while node.deadlines.front().is_some_and(|(_, call)| !node.pending.contains_key(call)) {
            node.deadlines.pop_front();
        }
        node.flush();
    }
}

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let plan = args.get(1).map_or("", String::as_str);
    match args[0].as_str() {
        "echo" => run::<Echo, _>(plan),
        "unique-ids" => run::<Ids, _>(plan),
        "broadcast" => run::<Broadcast, _>(plan),
        "g-set" => run::<Set, _>(plan),
        "pn-counter" => run::<Pn, _>(plan),
        "kafka" => run::<Kafka, _>(plan),
        "lin-kv" => run::<Raft, _>(plan),
        "txn-list-append" => run::<Txn, _>(plan),
        "counter" => run::<Counter, _>(plan),
        "log" => run::<Log, _>(plan),
        "fan-out" => run::<FanOut, _>(plan),
        other => panic!("unknown workload {other}"),
    }
}
