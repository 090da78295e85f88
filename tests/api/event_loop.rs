//! An event loop as the documentation of `Node` describes it, with a virtual clock: timers, pauses and busy tasks.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::Read as _;
use std::task::{Poll, Waker};

use messenger::node::Node;
use messenger::wire::lines::LineBuffer;
use messenger::wire::out::OutBuffer;
use messenger::workbench::TestCluster;
use messenger::{Answer, Config, Context, Duration, Handler, Instant, Policy, Request, Result};
use serde_json::json;

/// Their responses need several reads.
const CALLS: u64 = 500;

#[derive(Default)]
struct Counts {
    responses: u64,
    timeouts: u64,
    ticks: u64,
    steps: u64,
    /// The steps that the worker has to take.
    jobs: u64,
    worker: Option<Waker>,
    /// The elapsed time in the last tick.
    elapsed: Option<Duration>,
}

impl Counts {
    fn poll_job(&mut self, waker: &Waker) -> Poll<()> {
        self.worker = Some(waker.clone());
        if self.steps < self.jobs { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl Handler for Counts {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result {
        match request.kind() {
            "call" => {
                for _ in 0..CALLS {
                    cx.call("n2", "ping").then(|this: &mut Self, outcome, _| match outcome {
                        Ok(_) => this.responses += 1,
                        Err(_) => this.timeouts += 1,
                    })?;
                }
            }
            "tick" => {
                _ = cx.every(Duration::from_millis(10), |this, cx| {
                    this.ticks += 1;
                    this.elapsed = Some(cx.elapsed());
                });
            }
            "retry" => {
                let call = cx.call("n2", "ping").policy(Policy {
                    deadline: Duration::from_secs(9),
                    ..Policy::repeat(2, Duration::from_millis(100))
                });
                call.then(|this: &mut Self, outcome, _| this.timeouts += u64::from(outcome.is_err()))?;
            }
            "steps" => cx.reply(request, "steps_ok").field("steps", self.steps).send()?,
            "worker" => cx.spawn(async |node| {
                loop {
                    poll_fn(|task| node.state(|this| this.poll_job(task.waker()))).await;
                    node.with(|this, _| this.steps += 1).await;
                }
            })?,
            "jobs" => {
                self.jobs += request.field::<u64>("count")?;
                self.worker.take().into_iter().for_each(Waker::wake);
            }
            "work" => cx.spawn(async |node| {
                loop {
                    node.state(|this| this.steps += 1);
                    yield_now().await;
                }
            })?,
            "yield" => cx.wait(request, async |_| {
                for _ in 0..5 {
                    yield_now().await;
                }
                Ok(Answer::new("yield_ok"))
            })?,
            _ => cx.reply(request, "read_ok").field("value", "x".repeat(100_000)).send()?,
        }
        Ok(())
    }
}

async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|cx| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

struct EventLoop {
    node: Node<Counts>,
    stdin: VecDeque<u8>,
    lines: LineBuffer,
    has_lines: bool,
    now: Instant,
}

impl EventLoop {
    /// Returns a node that has handled `init` and these requests.
    fn new(requests: &[&str]) -> Self {
        let node = Node::new(Counts::default(), Config::default());
        let lines = LineBuffer::new(1 << 20);
        let mut this = Self { node, stdin: VecDeque::new(), lines, has_lines: false, now: Instant::START };
        this.write("c1", r#""type":"init","msg_id":1,"node_id":"n1","node_ids":["n1","n2"]"#);
        for kind in requests {
            this.request(kind);
        }
        this.turn();
        this
    }

    fn write(&mut self, src: &str, fields: &str) {
        self.stdin.extend(format!("{{\"src\":\"{src}\",\"dest\":\"n1\",\"body\":{{{fields}}}}}\n").bytes());
    }

    fn request(&mut self, kind: &str) {
        self.write("c1", &format!(r#""type":"{kind}","msg_id":2"#));
    }

    fn has_input(&self) -> bool {
        self.has_lines || !self.stdin.is_empty()
    }

    /// Runs a turn, which takes a millisecond. Returns its output.
    fn turn(&mut self) -> String {
        if !self.has_lines {
            let count = self.stdin.read(self.lines.space()).unwrap();
            self.lines.filled(count);
        }
        let mut out = OutBuffer::new();
        self.has_lines = !self.node.handle_lines(self.now, &mut self.lines, &mut out);
        self.node.handle_timers(self.now, self.has_input(), &mut out);
        self.now += Duration::from_millis(1);
        String::from_utf8(out.waiting().to_vec()).unwrap()
    }

    fn run_until(&mut self, millis: u64) {
        while self.now < Instant::from_micros(millis * 1_000) {
            self.turn();
        }
    }
}

/// The calls time out at 1 s. Each pause begins at one of three times before that.
#[test]
fn no_waiting_response_times_out_after_a_pause() {
    let padding = "x".repeat(400);
    for requests in [&["call"][..], &["call", "tick"]] {
        for (pause, start) in (0..=3_000).step_by(10).zip([1, 503, 987].into_iter().cycle()) {
            let mut event_loop = EventLoop::new(requests);
            event_loop.run_until(start);
            for id in 1..=CALLS {
                event_loop.write("n2", &format!(r#""type":"pong","in_reply_to":{id},"value":"{padding}""#));
            }

            event_loop.now += Duration::from_millis(pause);
            while event_loop.has_input() {
                event_loop.turn();
            }
            let Counts { responses, timeouts, .. } = *event_loop.node.handler();
            assert_eq!((responses, timeouts), (CALLS, 0), "a pause of {pause} ms at {start} ms");
        }
    }
}

/// The requests before the responses take twice as long as the stop.
#[test]
fn responses_behind_a_backlog_come_first_after_a_short_stop() {
    let mut event_loop = EventLoop::new(&["call", "tick"]);
    event_loop.run_until(850);
    (0..1_500).for_each(|_| event_loop.request("read"));
    (1..=CALLS).for_each(|id| event_loop.write("n2", &format!(r#""type":"pong","in_reply_to":{id}"#)));

    event_loop.now += Duration::from_millis(250);
    event_loop.run_until(1_550);
    assert!(event_loop.has_input());
    event_loop.run_until(1_700);
    assert_eq!(event_loop.node.handler().responses, CALLS);
}

/// The node sleeps until the requests arrive, and its output is then not read.
#[test]
fn responses_behind_a_full_output_come_before_their_timeouts() {
    for (sleep, pause) in [(0, 1_200), (0, 995), (600, 700), (900, 400), (960, 100)] {
        let mut event_loop = EventLoop::new(&["call"]);
        event_loop.now += Duration::from_millis(sleep);
        (0..30).for_each(|_| event_loop.request("read"));
        event_loop.turn();
        (1..=CALLS).for_each(|id| event_loop.write("n2", &format!(r#""type":"pong","in_reply_to":{id}"#)));

        event_loop.now += Duration::from_millis(pause);
        event_loop.run_until(1_400);
        assert_eq!(event_loop.node.handler().responses, CALLS, "{sleep} ms, then {pause} ms");
    }
}

#[test]
fn a_timeout_runs_when_the_backlog_ends() {
    for first in ["read", "work"] {
        let mut event_loop = EventLoop::new(&["call"]);
        event_loop.now += Duration::from_millis(900);
        event_loop.request(first);
        (0..1_000).for_each(|_| event_loop.request("read"));
        while event_loop.has_input() {
            assert_eq!(event_loop.node.handler().timeouts, 0, "{first}");
            event_loop.turn();
        }
        assert_eq!(event_loop.node.handler().timeouts, CALLS, "{first}");
    }
}

#[test]
fn endless_input_delays_a_timeout_by_three_seconds_and_no_other_timer() {
    let mut event_loop = EventLoop::new(&["call", "tick"]);
    event_loop.run_until(950);
    (0..10_000).for_each(|_| event_loop.request("read"));
    for (millis, expected) in [(1_051, (105, 0)), (4_000, (399, 0)), (4_001, (400, CALLS))] {
        event_loop.run_until(millis);
        let Counts { ticks, timeouts, .. } = *event_loop.node.handler();
        assert!(event_loop.has_input());
        assert_eq!((ticks, timeouts), expected, "at {millis} ms");
    }
}

#[test]
fn each_attempt_of_a_call_waits_for_the_backlog() {
    let mut event_loop = EventLoop::new(&["retry"]);
    for expected in [(1, 0), (0, 1)] {
        (0..600).for_each(|_| event_loop.request("read"));
        let mut last_output = String::new();
        while event_loop.has_input() {
            assert!(!last_output.contains("ping") && event_loop.node.handler().timeouts == 0);
            last_output = event_loop.turn();
        }
        assert_eq!((last_output.matches("ping").count(), event_loop.node.handler().timeouts), expected);
    }
}

#[test]
fn a_timeout_that_waits_for_input_keeps_the_next_turn_due() {
    let mut event_loop = EventLoop::new(&["call"]);
    let (node, now) = (&mut event_loop.node, Instant::from_micros(1_000_000));
    node.handle_timers(now, true, &mut OutBuffer::new());
    assert_eq!((node.handler().timeouts, node.poll_timeout()), (0, Some(now)));
    node.handle_timers(now, false, &mut OutBuffer::new());
    assert_eq!((node.handler().timeouts, node.poll_timeout()), (CALLS, None));
}

#[test]
fn the_elapsed_time_of_a_timer_counts_from_its_turn() {
    let mut event_loop = EventLoop::new(&["tick"]);
    event_loop.node.set_arrival(Instant::START);
    event_loop.run_until(20);
    assert_eq!(event_loop.node.handler().elapsed, Some(Duration::ZERO));
}

#[test]
fn a_task_that_is_always_ready_gets_eight_rounds_for_each_further_line() {
    let steps_in_turn = |lines| {
        let mut event_loop = EventLoop::new(&["work"]);
        let before = event_loop.node.handler().steps;
        (0..lines).for_each(|_| event_loop.request("tick"));
        event_loop.turn();
        event_loop.node.handler().steps - before
    };
    assert_eq!(steps_in_turn(50), steps_in_turn(1) + 49 * 8);
}

#[test]
fn in_a_simulation_a_task_that_is_behind_gets_eight_rounds_for_each_further_line() {
    let mut cluster = TestCluster::of(["n1"]);
    cluster.start("n1", Counts::default());
    cluster.pause("n1");
    for kind in ["worker", "jobs", "steps", "steps", "steps"] {
        cluster.tell("c1", "n1", json!({"type": kind, "count": 500, "msg_id": 1}));
    }
    cluster.resume("n1");
    cluster.pass(Duration::from_millis(1));

    let steps: Vec<_> = cluster.said().filter_map(|said| said.body["steps"].as_u64()).collect();
    assert_eq!(steps, [100, 108, 116]);
    assert_eq!(cluster.node::<Counts>("n1").handler().steps, 500);
}

/// Before it has caught up, a request can need seven rounds. After that, it can need many more.
#[test]
fn a_worker_catches_up_after_a_batch() {
    let mut event_loop = EventLoop::new(&["worker"]);
    for jobs in [[300].as_slice(), &[7; 300], &[90; 300]].concat() {
        event_loop.write("c1", &format!(r#""type":"jobs","count":{jobs}"#));
    }
    event_loop.turn();
    assert!(!event_loop.has_input());
    assert_eq!(event_loop.node.handler().steps, 300 + 7 * 300 + 90 * 300);
}

#[test]
fn tasks_that_end_do_not_use_up_the_rounds_of_a_turn() {
    let mut event_loop = EventLoop::new(&[]);
    (0..500).for_each(|_| event_loop.request("yield"));
    let output = event_loop.turn();
    assert_eq!(output.matches("yield_ok").count(), 500);
}
