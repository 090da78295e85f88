//! `cargo bench`: how long the node takes for requests, without pipes.

use criterion::{BatchSize, Criterion, Throughput, criterion_group, criterion_main};
use messenger::{Config, Duration, Instant};

const INIT: &str = r#""type":"init","node_id":"n1","node_ids":["n1"]"#;
const REQUEST: &str = r#""type":"echo","echo":"hello""#;

const TO_CLIENT: &str = r#"{"src":"n1","dest":"c1""#;
const TO_ITSELF: &str = r#"{"src":"n1","dest":"n1""#;

/// Maximum virtual time for a response.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum turns of the node for one request.
const TURNS_MAX: usize = 10_000;

fn line(msg_id: u64, fields: &str) -> String {
    format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":{msg_id},{fields}}}}}"#) + "\n"
}

fn first_and_last(messages: &str) -> String {
    let lines: Vec<_> = messages.lines().collect();
    match lines.len() {
        0 => "none".to_owned(),
        1..=20 => lines.join("\n"),
        count => [&lines[..10], &["…"], &lines[count - 10..]].concat().join("\n"),
    }
}

/// One node with Maelstrom's services, in virtual time.
struct Cluster {
    node: messenger::node::Node<node::Node>,
    now: Instant,
}

impl Cluster {
    /// Passes input to the node, and returns its output. Delivers its messages to itself and fires its timers, until
    /// `is_done` accepts the output, or the timeout has passed.
    fn run(&mut self, input: &str, is_done: fn(&str) -> bool) -> String {
        let deadline = self.now + TIMEOUT;
        let mut input = input.to_owned();
        let mut messages = String::new();
        for _ in 0..TURNS_MAX {
            let output = String::from_utf8_lossy(self.node.handle_bytes(self.now, input.as_bytes()));
            input = output.split_inclusive('\n').filter(|line| line.starts_with(TO_ITSELF)).collect();
            messages += &output;
            if input.is_empty() {
                match self.node.poll_timeout() {
                    Some(due) if due <= deadline && !is_done(&messages) => self.now = self.now.max(due),
                    _ => break,
                }
            }
        }
        messages
    }

    /// Sends a request, and returns the output up to its response.
    fn exchange(&mut self, request: &str) -> String {
        let messages = self.run(request, |messages| messages.contains(TO_CLIENT));
        let response = messages.lines().find(|line| line.starts_with(TO_CLIENT));
        assert!(
            response.is_some_and(|response| !response.contains(r#""type":"error""#)),
            "a single request got an error, or no response within 5 s: {request}The node has no peers. Its messages:\n{}",
            first_and_last(&messages)
        );
        messages
    }
}

fn requests(criterion: &mut Criterion) {
    // The settings of `TypedHandler::config` apply here too.
    let node = messenger::node::Node::new(node::Node::default(), Config::default()).with_services();
    let mut cluster = Cluster { node, now: Instant::START };
    // The node gets some time for its start, such as an election.
    cluster.run(&line(0, INIT), |_| false);
    let (started, errors) = (cluster.now, cluster.node.counters().errors);

    // Each request has its own `msg_id`, so that it is no duplicate.
    let mut msg_ids = 1..;
    let mut input = |batch: usize| -> Vec<String> {
        let lines: Vec<_> = msg_ids.by_ref().take(1000).map(|msg_id| line(msg_id, REQUEST)).collect();
        lines.chunks(batch).map(<[String]>::concat).collect()
    };

    let messages: String = input(1).iter().map(|request| cluster.exchange(request)).collect();
    let waits = cluster.now > started || messages.contains(TO_ITSELF);
    // Requests that make calls can compete for a key of a service, so they arrive one at a time.
    let batch = if waits || messages.lines().count() > 1000 { 1 } else { 1000 };

    let mut group = criterion.benchmark_group("node");
    group.throughput(Throughput::Elements(1000)).bench_function("1000 requests", |bencher| {
        let handle = |batches: &mut Vec<String>| -> usize {
            if waits {
                return batches.iter().map(|request| cluster.exchange(request).len()).sum();
            }
            batches.iter().map(|batch| cluster.node.handle_bytes(cluster.now, batch.as_bytes()).len()).sum()
        };
        bencher.iter_batched_ref(|| input(batch), handle, BatchSize::PerIteration);
    });
    // Otherwise `exchange` has checked each response.
    if !waits {
        let counters = cluster.node.counters();
        assert_eq!(counters.errors, errors, "the node has responded with errors");
        assert!(counters.sent >= counters.lines, "the node has stopped responding");
    }
}

criterion_group!(benches, requests);
criterion_main!(benches);
