//! A node handles each kind of traffic in `perf/traffic`, without pipes: as a `TypedHandler`, and with `request.parse()`.
//!
//! `cargo bench -p traffic-bench`. `perf/traffic/run` compares the same kinds with other libraries.

#[path = "../settings.rs"]
mod settings;

use criterion::{BatchSize, Bencher, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use messenger::Instant;
use messenger::node::Node;
use messenger::wire::lines::READ_SIZE;
use traffic::handlers::Typed;
use traffic::input::{Handler, INIT, Kind};
use traffic::state::State;
use traffic::store::{Store, Untagged};

fn handle_traffic(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("traffic");
    for kind in Kind::all() {
        // Enough requests that the growth of buffers hardly counts.
        let requests = 2 * kind.requests;
        let input = kind.lines(requests);
        group.throughput(Throughput::Elements(requests as u64));
        group.bench_function(BenchmarkId::new(kind.name, "typed"), |bencher| match kind.handler {
            Handler::Exercises => measure(bencher, || Typed(State::default()), &input),
            Handler::Store => measure(bencher, || Typed(Store::default()), &input),
            Handler::Untagged => measure(bencher, || Typed(Untagged), &input),
        });
        group.bench_function(BenchmarkId::new(kind.name, "parse"), |bencher| match kind.handler {
            Handler::Exercises => measure(bencher, State::default, &input),
            Handler::Store => measure(bencher, Store::default, &input),
            Handler::Untagged => measure(bencher, || Untagged, &input),
        });
    }
    group.finish();
}

fn measure<H: messenger::Handler>(bencher: &mut Bencher<'_>, handler: fn() -> H, input: &str) {
    // The replies in the input match only the calls of a new node.
    let new_node = || {
        let mut node = Node::new(handler(), State::config());
        node.handle_bytes(Instant::START, format!("{}\n", INIT.trim_end()).as_bytes());
        node
    };
    let feed = |node: &mut Node<H>| {
        // With one read in each call, the output does not grow to that of all requests.
        for read in input.as_bytes().chunks(READ_SIZE) {
            node.handle_bytes(Instant::START, read);
        }
        let counters = node.counters();
        assert_eq!((counters.sent, counters.errors), (counters.lines, 0));
    };
    bencher.iter_batched_ref(new_node, feed, BatchSize::PerIteration);
}

criterion_group!(name = benches; config = settings::criterion(); targets = handle_traffic);
criterion_main!(benches);
