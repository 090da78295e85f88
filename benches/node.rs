//! A node's turns and their parts, without pipes, compared with the standard library and `serde_json`.
//!
//! `cargo bench --bench node`. `perf/traffic/run` compares whole nodes.

mod settings;

use std::hint::black_box;
use std::io::{BufRead, BufReader, Write};

use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use messenger::node::{Config, Node};
use messenger::nodes::course::Messenger;
use messenger::wire::lines::{LineBuffer, NextLine};
use messenger::{Context, Handler, Instant, Request, RpcError};
use serde::Serialize;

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

/// `count` echo requests of about `size` bytes, one a line. Mixed ones are as those of `perf/flood mixed`: from ten
/// clients, a quarter with shuffled keys, one in eight with an escape.
fn echoes(size: usize, count: usize, is_mixed: bool) -> String {
    let mut rng = fastrand::Rng::with_seed(7);
    let mut object = |mut members: Vec<String>| {
        if is_mixed && rng.u8(..4) == 0 {
            rng.shuffle(&mut members);
        }
        format!("{{{}}}", members.join(","))
    };
    let lines = (0..count).map(|n| {
        let (client, escape) =
            if is_mixed { (n * 7 % 10, if n % 8 == 0 { "\\n" } else { "" }) } else { (4, "") };
        let echo = format!("\"echo\":\"{escape}{}\"", "x".repeat(size - 76 - escape.len()));
        let body = object(vec![echo, "\"type\":\"echo\"".into(), format!("\"msg_id\":{n}")]);
        let (src, body) = (format!("\"src\":\"c{client}\""), format!("\"body\":{body}"));
        object(vec![format!("\"id\":{n}"), src, "\"dest\":\"n0\"".into(), body]) + "\n"
    });
    lines.collect()
}

fn answer_a_read(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("answer a read of echoes");
    for size in [100, 256, 4096] {
        let count = 48 * 1024 / size;
        group.throughput(Throughput::Elements(count as u64));
        for (name, is_mixed) in [("uniform", false), ("mixed", true)] {
            let text = echoes(size, count, is_mixed);
            for (reader, has_templates) in [("templates", true), ("simd-json", false)] {
                let mut node = initialized(Messenger::default());
                if !has_templates {
                    node.disable_templates();
                }
                group.bench_function(BenchmarkId::new(format!("{name}, {reader}"), size), |bencher| {
                    bencher.iter(|| node.handle_bytes(Instant::START, black_box(text.as_bytes())).len());
                });
            }
        }
    }
    group.finish();
}

fn answer_an_echo(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("answer an echo");
    for size in [100, 256, 4096, 65536] {
        let line = echo(size) + "\n";
        group.throughput(Throughput::Bytes(size as u64));

        let mut node = initialized(Messenger::default());
        group.bench_function(BenchmarkId::new("node", size), |bencher| {
            bencher.iter(|| node.handle_bytes(Instant::START, black_box(line.as_bytes())).len());
        });
    }
    group.finish();
}

/// Two turns: a request leads to a call, and the call's response to the request's response.
fn proxy(criterion: &mut Criterion) {
    const PROXIES: u64 = 1000;
    let mut group = criterion.benchmark_group("proxy");
    group.throughput(Throughput::Elements(PROXIES));
    let mut node = initialized(Messenger::default());
    // The node's next `msg_id`, after init_ok.
    let mut msg_id = 1;
    let mut lines = move || {
        let mut lines = Vec::new();
        for n in 0..PROXIES {
            writeln!(
                lines,
                r#"{{"src":"c1","dest":"n0","body":{{"target":"n1","inner":{{"type":"read","key":"x"}},"type":"proxy","msg_id":{n}}}}}
{{"src":"n1","dest":"n0","body":{{"type":"read_ok","value":7,"in_reply_to":{msg_id}}}}}"#
            )
            .expect("a Vec can be written");
            msg_id += 2;
        }
        String::from_utf8(lines).expect("it is ASCII")
    };
    group.bench_function("node, 1,000 times", |bencher| {
        bencher.iter_batched_ref(
            &mut lines,
            |lines| {
                for line in lines.split_inclusive('\n') {
                    black_box(node.handle_bytes(Instant::START, line.as_bytes()));
                }
                assert_eq!(node.pending_calls(), 0, "every call got its response");
            },
            // The batches must run in the order in which they are made: msg_id counts up.
            BatchSize::PerIteration,
        );
    });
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

criterion_group!(name = benches; config = settings::criterion(); targets = answer_a_read, cut_lines, answer_an_echo, proxy, encode);
criterion_main!(benches);
