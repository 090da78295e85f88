//! A node handles each kind of traffic in `perf/traffic`, without pipes.
//!
//! `cargo bench -p benches --bench traffic`. `perf/traffic/run` compares the same kinds with other libraries.

use criterion::{BatchSize, Bencher, Criterion, Throughput, criterion_group, criterion_main};
use messenger::Instant;
use messenger::node::Node;
use messenger::wire::lines::{Line, LineBuffer};
use messenger::wire::out::OutBuffer;
use traffic::input::{Handler, INIT, Kind};
use traffic::state::State;
use traffic::store::{Store, Untagged};

fn handle_traffic(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("traffic");
    group.sample_size(20);
    for kind in Kind::all() {
        // Enough requests that learning their templates hardly counts.
        let requests = 2 * kind.requests;
        let input = kind.lines(requests);
        group.throughput(Throughput::Elements(requests as u64));
        group.bench_function(kind.name, |bencher| match kind.handler {
            Handler::Exercises => measure(bencher, State::default, &input),
            Handler::Store | Handler::Leases => measure(bencher, Store::default, &input),
            Handler::Untagged => measure(bencher, || Untagged, &input),
        });
    }
    group.finish();
}

fn measure<H: messenger::Handler>(bencher: &mut Bencher<'_>, handler: fn() -> H, input: &str) {
    // The replies in the input match only the calls of a new node.
    let new_node = || {
        let mut node = Node::new(handler(), State::config());
        node.handle_line(Instant::START, Line::new(INIT.as_bytes()), &mut OutBuffer::new());
        node
    };
    bencher.iter_batched_ref(new_node, |node| feed(node, input.as_bytes()), BatchSize::PerIteration);
}

fn feed<H: messenger::Handler>(node: &mut Node<H>, mut input: &[u8]) {
    let mut buffer = LineBuffer::new(input.len());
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
