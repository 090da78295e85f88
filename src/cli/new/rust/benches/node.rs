//! `cargo bench`: how long the node takes for requests, without pipes.

#[allow(dead_code, reason = "the benchmark does not call `main`")]
#[path = "../src/main.rs"]
mod program;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use messenger::node::Node;
use messenger::{Config, Instant};

const INIT: &str =
    r#"{"src":"c0","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#;
const REQUEST: &str = r#"{"src":"c1","dest":"n1","body":{"type":"echo","msg_id":2,"echo":"hello"}}"#;

fn requests(criterion: &mut Criterion) {
    let mut node = Node::new(program::Node::default(), Config::default());
    node.handle_bytes(Instant::START, format!("{INIT}\n").as_bytes());

    let input = format!("{REQUEST}\n").repeat(1000);
    let mut group = criterion.benchmark_group("node");
    group.throughput(Throughput::Elements(1000)).bench_function("1000 requests", |bencher| {
        bencher.iter(|| node.handle_bytes(Instant::START, input.as_bytes()).len());
    });
    assert_eq!(node.counters().errors, 0, "the node has responded with errors");
}

criterion_group!(benches, requests);
criterion_main!(benches);
