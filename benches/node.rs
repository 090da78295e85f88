//! Parts of a node's turn, each compared with an alternative: cutting lines, reading an enum, and writing messages.
//!
//! `cargo bench --bench node`. `perf/traffic/run` compares whole nodes.

mod settings;

use std::hint::black_box;
use std::io::{BufRead, BufReader};

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use messenger::messages::echo;
use messenger::node::{Config, Node};
use messenger::wire::lines::{LineBuffer, NextLine};
use messenger::{Context, Handler, HandlerFn, Instant, Request, RpcError, handler_fn};
use serde::{Deserialize, Serialize};

const INIT: &str =
    r#"{"src":"c0","dest":"n0","body":{"type":"init","node_id":"n0","node_ids":["n0","n1"],"msg_id":1}}"#;

/// An echo request of `size` bytes.
fn echo(size: usize) -> String {
    let around = r#"{"id":4,"src":"c4","dest":"n0","body":{"echo":"","type":"echo","msg_id":1}}"#.len();
    let echo = "x".repeat(size - around);
    format!(r#"{{"id":4,"src":"c4","dest":"n0","body":{{"echo":"{echo}","type":"echo","msg_id":1}}}}"#)
}

fn initialized<H: Handler>(handler: H) -> Node<H> {
    let mut node = Node::new(handler, Config::default());
    node.handle_bytes(Instant::START, format!("{INIT}\n").as_bytes());
    node
}

/// Cuts 1 MiB into lines, in reads of 64 KiB.
fn cut_lines(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("cut 1 MiB into lines");
    for size in [100, 4096] {
        let text = (echo(size - 1) + "\n").repeat((1 << 20) / size).into_bytes();
        group.throughput(Throughput::Elements(((1 << 20) / size) as u64));

        let mut lines = LineBuffer::new(1 << 20);
        group.bench_function(BenchmarkId::new("line buffer", size), |bencher| {
            bencher.iter(|| {
                let mut rest = black_box(&*text);
                while !rest.is_empty() {
                    let space = lines.space();
                    let count = space.len().min(rest.len()).min(1 << 16);
                    space[..count].copy_from_slice(&rest[..count]);
                    lines.filled(count);
                    rest = &rest[count..];
                    for line in lines.lines() {
                        let NextLine::Line(line) = line else { continue };
                        black_box(line);
                    }
                }
            });
        });

        let mut line = Vec::new();
        group.bench_function(BenchmarkId::new("BufRead::read_until", size), |bencher| {
            bencher.iter(|| {
                let mut reader = BufReader::with_capacity(1 << 16, black_box(&*text));
                while reader.read_until(b'\n', &mut line).expect("memory can be read") > 0 {
                    black_box(&line);
                    line.clear();
                }
            });
        });
    }
    group.finish();
}

fn plain_enum() -> HandlerFn {
    handler_fn(|request, cx| {
        let echo::Request::Echo { echo } = request.parse()?;
        cx.reply_with(request, &echo::Reply::EchoOk { echo })
    })
}

/// An internally tagged enum, which serde reads into a buffer first.
fn tagged_enum() -> HandlerFn {
    #[derive(Deserialize)]
    #[serde(tag = "type", rename_all = "snake_case")]
    enum Request<'a> {
        Echo { echo: &'a str },
    }
    #[derive(Serialize)]
    #[serde(tag = "type", rename_all = "snake_case")]
    enum Reply<'a> {
        EchoOk { echo: &'a str },
    }
    handler_fn(|request, cx| {
        let Request::Echo { echo } = request.parse()?;
        cx.reply_with(request, &Reply::EchoOk { echo })
    })
}

/// The cost of `#[serde(tag = "type")]`.
fn enums(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("read and write an enum");
    let line = echo(100) + "\n";
    for (name, handler) in [("plain", plain_enum()), ("tagged", tagged_enum())] {
        let mut node = initialized(handler);
        group.bench_function(name, |bencher| {
            bencher.iter(|| node.handle_bytes(Instant::START, black_box(line.as_bytes())).len());
        });
        assert_eq!(node.counters().errors, 0);
    }
    group.finish();
}

const MESSAGES: u64 = 100;

/// Sends n1 `MESSAGES` messages for each request.
struct Sender;

impl Handler for Sender {
    fn on_request(&mut self, _: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        (0..MESSAGES)
            .try_for_each(|n| cx.message("n1", "gossip").field("n", n).field("text", "some \"text\"").send())
    }
}

#[derive(Serialize)]
struct Gossip<'a> {
    src: &'a str,
    dest: &'a str,
    body: GossipBody<'a>,
}

#[derive(Serialize)]
struct GossipBody<'a> {
    r#type: &'a str,
    n: u64,
    text: &'a str,
}

fn gossip(n: u64) -> Gossip<'static> {
    let body = GossipBody { r#type: "gossip", n, text: black_box("some \"text\"") };
    Gossip { src: "n0", dest: "n1", body }
}

fn encode(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("encode a message");
    group.throughput(Throughput::Elements(MESSAGES));
    let mut node = initialized(Sender);
    let request = concat!(r#"{"src":"c1","dest":"n0","body":{"type":"send","msg_id":1}}"#, "\n");
    group.bench_function("node, 100 in a turn", |bencher| {
        bencher.iter(|| node.handle_bytes(Instant::START, black_box(request.as_bytes())).len());
    });
    let mut out = Vec::new();
    group.bench_function("serde_json, 100 structs", |bencher| {
        bencher.iter(|| {
            out.clear();
            for n in 0..MESSAGES {
                serde_json::to_writer(&mut out, &gossip(n)).unwrap();
                out.push(b'\n');
            }
            black_box(&out);
        });
    });
    group.bench_function("sonic-rs, 100 structs", |bencher| {
        bencher.iter(|| {
            out.clear();
            for n in 0..MESSAGES {
                sonic_rs::to_writer(&mut out, &gossip(n)).unwrap();
                out.push(b'\n');
            }
            black_box(&out);
        });
    });
    group.finish();
}

criterion_group!(name = benches; config = settings::criterion(); targets = cut_lines, enums, encode);
criterion_main!(benches);
