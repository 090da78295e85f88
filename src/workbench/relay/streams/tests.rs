use fastrand::Rng;

use super::*;
use crate::workbench::relay::Endpoint;

/// A network with a latency of up to 20 ms.
struct TestWire {
    rng: Rng,
    loss: f64,
    is_cut: bool,
    /// Whether only the way back, from n1 to n0, is cut.
    is_cut_back: bool,
    timers: BTreeSet<(Instant, Flow)>,
    delays: Vec<(u64, Delay)>,
    arrivals: Vec<u64>,
}

impl Wire for TestWire {
    fn transmit(&mut self, _: Flow) -> Option<Duration> {
        (self.rng.f64() >= self.loss).then(|| Duration::from_micros(self.rng.u64(1..20_000)))
    }

    fn is_cut(&self, flow: Flow) -> bool {
        self.is_cut || (self.is_cut_back && flow.to.node == 0)
    }

    fn schedule(&mut self, flow: Flow, at: Instant) {
        self.timers.insert((at, flow));
    }

    fn note_delay(&mut self, _: Flow, id: u64, delay: Delay) {
        self.delays.push((id, delay));
    }

    fn note_arrival(&mut self, _: Flow, id: u64) {
        self.arrivals.push(id);
    }
}

struct Test {
    streams: Streams,
    wire: TestWire,
    now: Instant,
    sent: u64,
}

impl Test {
    fn new(seed: u64) -> Self {
        let wire = TestWire {
            rng: Rng::with_seed(seed),
            loss: 0.0,
            is_cut: false,
            is_cut_back: false,
            timers: BTreeSet::new(),
            delays: Vec::new(),
            arrivals: Vec::new(),
        };
        Self { streams: Streams::default(), wire, now: Instant::START, sent: 0 }
    }

    fn send(&mut self, flow: Flow, segment: Segment) {
        self.streams.send(self.now, flow, self.sent, segment, &mut self.wire);
        self.sent += 1;
    }

    fn wait(&mut self, millis: u64) {
        self.now += Duration::from_millis(millis);
        while let Some(&(at, flow)) = self.wire.timers.first().filter(|(at, _)| *at <= self.now) {
            self.wire.timers.pop_first();
            self.streams.advance(at, flow, &mut self.wire);
        }
    }

    fn set_cut(&mut self, is_cut: bool) {
        self.wire.is_cut = is_cut;
        self.streams.advance_all(self.now, &mut self.wire);
    }

    /// Returns what a receiver with this much room takes.
    fn read(&mut self, mut room: usize) -> Vec<u8> {
        let mut read = Vec::new();
        self.streams.deliver(self.now, 1, |_, segment| {
            let count = segment.bytes().len().min(room);
            room -= count;
            read.extend(&segment.bytes()[..count]);
            if count == segment.bytes().len() { Taken::All } else { Taken::Bytes(count) }
        });
        read
    }
}

fn flow(connection: u64) -> Flow {
    let [from, to] = [0, 1].map(|node| Endpoint { node, address: ([127, 0, 0, 1], 80).into() });
    Flow { connection, from, to }
}

#[test]
fn bytes_arrive_in_order_and_once_under_any_faults() {
    for seed in 0..200 {
        let (mut test, mut rng) = (Test::new(seed), Rng::with_seed(!seed));
        let (mut written, mut read) = (Vec::<u8>::new(), Vec::new());
        for _ in 0..200 {
            match rng.u8(..10) {
                0 => test.set_cut(rng.bool()),
                1 => test.wire.loss = [0.0, 0.5, 1.0][rng.usize(..3)],
                2 | 3 => test.wait(rng.u64(..150)),
                4 | 5 => read.extend(test.read(rng.usize(..30))),
                _ => {
                    let bytes: Vec<_> = (0..rng.usize(1..20)).map(|_| rng.u8(..)).collect();
                    written.extend(&bytes);
                    test.send(flow(0), Segment::Data(bytes));
                }
            }
        }

        test.wire.loss = 0.0;
        test.set_cut(false);
        test.wait(500);
        read.extend(test.read(usize::MAX));
        assert_eq!(read, written, "seed {seed}");
        assert!(test.wire.arrivals.iter().copied().eq(0..test.sent), "seed {seed}");
        assert_eq!((test.streams.bytes(), test.streams.queues.len()), (0, 0), "seed {seed}");
    }
}

#[test]
fn a_partition_holds_each_segment_until_its_end() {
    let mut test = Test::new(0);
    test.send(flow(0), Segment::Data(vec![1]));
    test.set_cut(true);
    test.send(flow(0), Segment::Data(vec![2]));
    test.wait(1_000);
    assert_eq!(test.read(9), [0_u8; 0]);
    assert_eq!(test.wire.delays, [(0, Delay::Partition), (1, Delay::Partition)]);

    test.set_cut(false);
    assert_eq!(test.read(9), [1, 2]);
}

#[test]
fn a_lost_segment_delays_the_later_ones() {
    let mut test = Test::new(0);
    test.wire.loss = 1.0;
    test.send(flow(0), Segment::Data(vec![1]));
    test.wire.loss = 0.0;
    test.send(flow(0), Segment::Data(vec![2]));
    test.wait(199);
    assert_eq!(test.read(9), [0_u8; 0]);

    test.wait(21);
    assert_eq!(test.read(9), [1, 2]);
    assert_eq!(test.wire.delays, [(0, Delay::Loss)]);
}

#[test]
fn a_partition_also_holds_a_segment_that_was_lost() {
    let mut test = Test::new(0);
    test.wire.loss = 1.0;
    test.send(flow(0), Segment::Open);
    test.set_cut(true);
    test.wait(1_000);
    assert_eq!(test.wire.delays, [(0, Delay::Loss), (0, Delay::Partition)]);
}

#[test]
fn full_flows_leave_a_small_window_for_the_others() {
    let mut test = Test::new(0);
    let full = (CROWDED / WINDOW) as u64;
    for connection in 0..full {
        assert_eq!(test.streams.room(flow(connection)), WINDOW);
        test.send(flow(connection), Segment::Data(vec![0; WINDOW]));
        assert_eq!(test.streams.room(flow(connection)), 0);
    }
    assert_eq!(test.streams.room(flow(full)), SMALL_WINDOW);

    // Bytes that have arrived count until the receiver takes them.
    test.wait(20);
    assert_eq!(test.streams.room(flow(0)), 0);
    test.read(WINDOW);
    assert_eq!(test.streams.room(flow(0)), WINDOW);
}

#[test]
fn a_reset_passes_bytes_that_the_receiver_does_not_take() {
    let mut test = Test::new(0);
    for segment in [Segment::Data(vec![1, 2]), Segment::Data(vec![3]), Segment::Close, Segment::Reset] {
        test.send(flow(0), segment);
    }
    test.wait(20);

    let mut offered = Vec::new();
    test.streams.deliver(test.now, 1, |_, segment| {
        offered.push(segment.clone());
        if *segment == Segment::Reset { Taken::All } else { Taken::Bytes(1) }
    });
    assert_eq!(offered, [Segment::Data(vec![1, 2]), Segment::Reset]);
    assert_eq!(test.streams.bytes(), 0);
}

#[test]
fn only_a_refused_opening_or_chunk_needs_a_reset() {
    let mut test = Test::new(0);
    for (connection, segment) in
        (0..).zip([Segment::Open, Segment::Data(vec![1]), Segment::Close, Segment::Reset])
    {
        test.send(flow(connection), segment);
    }
    test.wait(20);
    assert_eq!(test.streams.deliver(test.now, 0, |_, _| Taken::Refused), []);
    assert_eq!(test.streams.deliver(test.now, 1, |_, _| Taken::Refused), [flow(0), flow(1)]);
}

#[test]
fn an_acknowledgement_needs_both_directions() {
    for is_cut_back in [false, true] {
        let mut test = Test::new(0);
        (test.wire.is_cut, test.wire.is_cut_back) = (!is_cut_back, is_cut_back);
        for _ in 0..2 {
            test.send(flow(0), Segment::Data(vec![1]));
            test.wait(100);
        }
        assert_eq!(test.streams.unacknowledged_since(flow(0)), Some(Instant::START));

        test.wire.is_cut_back = false;
        test.set_cut(false);
        assert_eq!(test.streams.unacknowledged_since(flow(0)), None);
    }
}

#[test]
fn a_stall_counts_from_the_last_bytes_that_the_receiver_took() {
    let mut test = Test::new(0);
    test.send(flow(0), Segment::Data(vec![1, 2, 3]));
    for (room, millis) in [(0, Some(100)), (0, Some(100)), (1, Some(300)), (2, None)] {
        test.wait(100);
        test.read(room);
        let expected = millis.map(|millis| Instant::START + Duration::from_millis(millis));
        assert_eq!(test.streams.stalled_since(flow(0)), expected);
    }
}

#[test]
fn an_abandoned_flow_keeps_only_the_segments_that_need_no_retransmission() {
    for (is_cut, dropped, read) in [(false, &[1, 2][..], &[0][..]), (true, &[0, 1, 2], &[])] {
        let mut test = Test::new(0);
        for (byte, loss) in [(0, 0.0), (1, 1.0), (2, 0.0)] {
            test.wire.loss = loss;
            test.send(flow(0), Segment::Data(vec![byte]));
        }
        test.set_cut(is_cut);
        assert_eq!(test.streams.abandon(flow(0), &test.wire), dropped);

        test.set_cut(false);
        test.wait(1_000);
        assert_eq!(test.read(9), read);
        assert_eq!((test.streams.bytes(), test.streams.flows().count()), (0, 0));
    }
}
