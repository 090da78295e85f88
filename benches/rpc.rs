//! Time to add a call and to end one by its response or its timeout, while others are pending.
//!
//! `cargo bench --bench rpc`. Deadlines are kept in the timer wheel, in a `BinaryHeap` (where an answered call stays
//! until its deadline) and in a `BTreeMap`, and calls in the table of pending calls and in a `HashMap`. Calls have a
//! timeout of one second, and virtual time passes such that the number of pending calls stays the same.

mod settings;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashMap, VecDeque};
use std::hint::black_box;

use criterion::measurement::WallTime;
use criterion::{BenchmarkGroup, BenchmarkId, Criterion, criterion_group, criterion_main};
use messenger::internals::{Call, CallKey, Pending, TimerKey, Wheel};
use messenger::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(1);

/// Deadlines of calls.
trait Deadlines {
    type Key: Copy;

    fn new() -> Self;
    fn insert(&mut self, deadline: Instant, call: CallKey) -> Self::Key;
    fn cancel(&mut self, key: Self::Key);
    /// A call whose deadline has passed. It may have had its response.
    fn pop(&mut self, now: Instant) -> Option<CallKey>;
}

impl Deadlines for Wheel<CallKey> {
    type Key = TimerKey;

    fn new() -> Self {
        Self::new()
    }

    fn insert(&mut self, deadline: Instant, call: CallKey) -> TimerKey {
        self.insert(deadline, call)
    }

    fn cancel(&mut self, key: TimerKey) {
        self.cancel(key);
    }

    fn pop(&mut self, now: Instant) -> Option<CallKey> {
        self.pop_expired(now).map(|(_, call)| call)
    }
}

#[derive(Default)]
struct Heap {
    queue: BinaryHeap<Reverse<(Instant, usize)>>,
    calls: Vec<CallKey>,
    free: Vec<usize>,
}

impl Deadlines for Heap {
    type Key = ();

    fn new() -> Self {
        Self::default()
    }

    fn insert(&mut self, deadline: Instant, call: CallKey) {
        let place = self.free.pop().unwrap_or(self.calls.len());
        if place == self.calls.len() {
            self.calls.push(call);
        } else {
            self.calls[place] = call;
        }
        self.queue.push(Reverse((deadline, place)));
    }

    fn cancel(&mut self, (): ()) {}

    fn pop(&mut self, now: Instant) -> Option<CallKey> {
        self.queue.peek().filter(|entry| entry.0.0 <= now)?;
        let place = self.queue.pop()?.0.1;
        self.free.push(place);
        Some(self.calls[place])
    }
}

impl Deadlines for (BTreeMap<(Instant, u64), CallKey>, u64) {
    type Key = (Instant, u64);

    fn new() -> Self {
        (BTreeMap::new(), 0)
    }

    fn insert(&mut self, deadline: Instant, call: CallKey) -> Self::Key {
        self.1 += 1;
        self.0.insert((deadline, self.1), call);
        (deadline, self.1)
    }

    fn cancel(&mut self, key: Self::Key) {
        self.0.remove(&key);
    }

    fn pop(&mut self, now: Instant) -> Option<CallKey> {
        let entry = self.0.first_entry().filter(|entry| entry.key().0 <= now)?;
        Some(entry.remove())
    }
}

/// A node's calls. The number of pending ones stays the same.
struct Calls<D: Deadlines> {
    pending: Pending<()>,
    deadlines: D,
    keys: VecDeque<(u64, D::Key)>,
    now: Instant,
    step: Duration,
    next_msg_id: u64,
}

impl<D: Deadlines> Calls<D> {
    fn new(count: u64) -> Self {
        let mut calls = Self {
            pending: Pending::new(usize::MAX),
            deadlines: D::new(),
            keys: VecDeque::new(),
            now: Instant::START,
            step: Duration::from_micros((TIMEOUT.as_micros() / count).max(1)),
            next_msg_id: 0,
        };
        for _ in 0..count {
            calls.make();
        }
        calls
    }

    fn make(&mut self) {
        self.now += self.step;
        let msg_id = self.next_msg_id;
        self.next_msg_id += 1;
        let call = self.pending.insert(msg_id, true, self.now).0;
        let key = self.deadlines.insert(self.now + TIMEOUT, call);
        self.keys.push_back((msg_id, key));
    }

    /// Ends the oldest call by its response: most peers respond in the order of the requests.
    fn answer_oldest(&mut self) {
        let (msg_id, key) = self.keys.pop_front().expect("a call is pending");
        let (call, ..) = self.pending.find(msg_id).expect("the call is pending");
        self.deadlines.cancel(key);
        black_box(self.pending.remove(call));
        while let Some(call) = self.deadlines.pop(self.now) {
            assert!(self.pending.get_mut(call).is_none(), "only a heap keeps answered calls");
        }
    }

    fn expire(&mut self) {
        while let Some(call) = self.deadlines.pop(self.now) {
            black_box(self.pending.remove(call));
            self.keys.pop_front();
        }
    }
}

fn measure<D: Deadlines>(group: &mut BenchmarkGroup<'_, WallTime>, name: &str, end: impl Fn(&mut Calls<D>)) {
    for count in [1, 1_000, 1_000_000] {
        let mut calls = Calls::<D>::new(count);
        group.bench_function(BenchmarkId::new(name, count), |bencher| {
            bencher.iter(|| {
                calls.make();
                end(&mut calls);
            });
        });
    }
}

macro_rules! compare {
    ($criterion:ident, $name:literal, $end:expr) => {
        let mut group = $criterion.benchmark_group($name);
        measure::<Wheel<CallKey>>(&mut group, "wheel", $end);
        measure::<Heap>(&mut group, "BinaryHeap", $end);
        measure::<(BTreeMap<(Instant, u64), CallKey>, u64)>(&mut group, "BTreeMap", $end);
        group.finish();
    };
}

fn calls(criterion: &mut Criterion) {
    compare!(criterion, "make a call, answer the oldest", Calls::answer_oldest);
    compare!(criterion, "make a call, time out the oldest", Calls::expire);
}

/// Adds a call, and finds and removes the oldest, with `count` calls pending.
fn tables(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("keep a call, find the oldest");
    for count in [1, 1_000, 1_000_000] {
        let mut pending = Pending::<()>::new(usize::MAX);
        for msg_id in 0..count {
            pending.insert(msg_id, true, Instant::START);
        }
        let mut oldest = 0;
        group.bench_function(BenchmarkId::new("table", count), |bencher| {
            bencher.iter(|| {
                pending.insert(oldest + count, true, Instant::START);
                let (key, ..) = pending.find(black_box(oldest)).expect("the call is pending");
                oldest += 1;
                pending.remove(key)
            });
        });

        let mut calls: HashMap<u64, Call<()>> = (0..count).map(|msg_id| (msg_id, Call::vacant())).collect();
        let mut oldest = 0;
        group.bench_function(BenchmarkId::new("HashMap", count), |bencher| {
            bencher.iter(|| {
                calls.insert(oldest + count, Call::vacant());
                oldest += 1;
                calls.remove(&black_box(oldest - 1)).expect("the call is pending")
            });
        });
    }
    group.finish();
}

criterion_group!(name = benches; config = settings::criterion(); targets = calls, tables);
criterion_main!(benches);
