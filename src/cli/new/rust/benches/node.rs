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
    let mut node = messenger::node::Node::new(node::Node::default(), Config::default()).with_services();
    node.handle_bytes(Instant::START, line(0, INIT).as_bytes());

    // Requests that make calls can compete for a key of a service, so they arrive one at a time.
    let calls = node.counters().calls;
    node.handle_bytes(Instant::START, line(1, REQUEST).as_bytes());
    let batch = if node.counters().calls > calls { 1 } else { 1000 };
    // Each request has its own `msg_id`, so that it is no duplicate.
    let mut msg_ids = 2..;
    let mut input = || -> Vec<String> {
        let lines: Vec<_> = msg_ids.by_ref().take(1000).map(|msg_id| line(msg_id, REQUEST)).collect();
        lines.chunks(batch).map(<[String]>::concat).collect()
    };

    let responses = |batch: String| {
        String::from_utf8_lossy(node.handle_bytes(Instant::START, batch.as_bytes()))
            .matches(r#""dest":"c1""#)
            .count()
    };
    assert_eq!(input().into_iter().map(responses).sum::<usize>(), 1000, "each request needs a response");

    let mut group = criterion.benchmark_group("node");
    group.throughput(Throughput::Elements(1000)).bench_function("1000 requests", |bencher| {
        let handle = |batches: &mut Vec<String>| -> usize {
            batches.iter().map(|batch| node.handle_bytes(Instant::START, batch.as_bytes()).len()).sum()
        };
        bencher.iter_batched_ref(&mut input, handle, BatchSize::PerIteration);
    });
    assert_eq!(node.counters().errors, 0, "the node has responded with errors");
    assert_eq!(node.pending_calls(), 0, "calls have no response");
}

criterion_group!(benches, requests);
criterion_main!(benches);
