//! `cargo bench`: how long the node takes for requests, without pipes.

use criterion::{BatchSize, Criterion, Throughput, criterion_group, criterion_main};
use messenger::{Config, Instant};

const INIT: &str = r#""type":"init","node_id":"n1","node_ids":["n1"]"#;
const REQUEST: &str = r#""type":"echo","echo":"hello""#;

fn line(msg_id: u64, fields: &str) -> String {
    format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":{msg_id},{fields}}}}}"#) + "\n"
}

fn requests(criterion: &mut Criterion) {
    // The settings of `TypedHandler::config` apply here too.
    let mut node = messenger::node::Node::new(node::Node::default(), Config::default());
    node.handle_bytes(Instant::START, line(0, INIT).as_bytes());

    // Each request has its own `msg_id`, so that it is no duplicate.
    let mut msg_ids = 1..;
    let mut input = || msg_ids.by_ref().take(1000).map(|msg_id| line(msg_id, REQUEST)).collect::<String>();
    let mut group = criterion.benchmark_group("node");
    group.throughput(Throughput::Elements(1000)).bench_function("1000 requests", |bencher| {
        let handle = |input: &mut String| node.handle_bytes(Instant::START, input.as_bytes()).len();
        bencher.iter_batched_ref(&mut input, handle, BatchSize::PerIteration);
    });
    assert_eq!(node.counters().errors, 0, "the node has responded with errors");
}

criterion_group!(benches, requests);
criterion_main!(benches);
