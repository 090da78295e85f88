//! A node handles each kind of traffic in `perf/traffic`, without pipes.
//!
//! `cargo bench -p benches --bench traffic`. `perf/traffic/run` compares the same kinds with other libraries.

use criterion::{BatchSize, Criterion, Throughput, criterion_group, criterion_main};
use messenger::Instant;
use messenger::node::Node;
use messenger::wire::lines::{Line, LineBuffer, READ_SIZE};
use messenger::wire::out::OutBuffer;
use traffic::input::{INIT, KINDS, lines};
use traffic::state::State;

/// Enough requests that learning their templates hardly counts.
const REQUESTS: usize = 5000;

fn handle_traffic(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("traffic");
    group.throughput(Throughput::Elements(REQUESTS as u64)).sample_size(20);
    for &(kind, generate) in KINDS {
        let input = lines(generate, REQUESTS);
        // The replies in the input match only the calls of a new node.
        group.bench_function(kind, |bencher| {
            bencher.iter_batched_ref(new_node, |node| feed(node, input.as_bytes()), BatchSize::PerIteration);
        });
    }
    group.finish();
}

fn new_node() -> Node<State> {
    let mut node = Node::new(State::default(), State::config());
    node.handle_line(Instant::START, Line::new(INIT.as_bytes()), &mut OutBuffer::new());
    node
}

fn feed(node: &mut Node<State>, mut input: &[u8]) {
    let mut buffer = LineBuffer::new(READ_SIZE);
    let mut out = OutBuffer::new();
    while !input.is_empty() {
        let count = std::io::Read::read(&mut input, buffer.space()).expect("a slice can be read");
        buffer.filled(count);
        while !node.handle_lines(Instant::START, &mut buffer, &mut out) {
            out.consume(out.len());
        }
        out.consume(out.len());
    }

    let counters = node.counters();
    assert_eq!(counters.sent, counters.lines);
    assert_eq!(counters.errors, 0);
}

criterion_group!(benches, handle_traffic);
criterion_main!(benches);
