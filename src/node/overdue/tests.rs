//! A model of an event loop and its peer, with seeded arrivals, stops, slow handlers and a full output.
//!
//! The model counts lines, and predicts the turn in which each timer and each timeout runs. The tests after it use its
//! event loop for retries, long turns and busy tasks.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::io::Read as _;
use std::mem;
use std::ops::Range;
use std::rc::Rc;

use fastrand::Rng;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};

use super::Overdue;
use crate::node::{Config, Context, Handle, Handler, Node, Request, at_init};
use crate::rpc::retry::Policy;
use crate::time::{Duration, Instant};
use crate::wire::error::RpcError;
use crate::wire::lines::LineBuffer;
use crate::wire::out::{HIGH_WATER, LOW_WATER, OutBuffer};

const SEEDS: u64 = 100;

const DELAY_MAX: Duration = Duration::from_secs(3);

/// The types of requests that the model draws.
const KINDS: [&str; 7] = ["call", "limit", "after", "sleep", "pair", "slow", "large"];

/// The sleep of a `pair` has the number of its request plus this. Both waits of a pair belong to one task.
const SLEEP_OF_PAIR: usize = 1_000;

const INIT: &str = r#""type":"init","msg_id":1,"node_id":"n1","node_ids":["n1","n2"]"#;

#[derive(Default)]
struct Waiting {
    clock: Rc<Cell<Instant>>,
    /// The waits of this turn: their numbers, whether they wait for a response, and their delays.
    started: Vec<(usize, bool, Duration)>,
    /// The waits that have ended in this turn, and whether they got a response.
    ended: Vec<(usize, bool)>,
}

impl Handler for Waiting {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let kind = request.kind();
        let number: usize = request.field("number")?;
        let delay = Duration::from_millis(request.field("millis")?);
        match kind {
            "call" | "retry" => {
                let attempts = if kind == "call" { 1 } else { 5 };
                let policy = Policy { deadline: Duration::from_secs(60), ..Policy::repeat(attempts, delay) };
                let call = cx.call("n2", "ping").field("number", number).policy(policy);
                call.then(move |this: &mut Self, outcome, _| this.ended.push((number, outcome.is_ok())))?;
            }
            "limit" => cx.spawn(async move |node| {
                call(&node, 0, number, delay).await;
                Ok(())
            })?,
            "after" => _ = cx.after(delay, move |this, _| this.ended.push((number, false))),
            "sleep" => cx.spawn(async move |node| {
                sleep(&node, number, delay).await;
                Ok(())
            })?,
            "pair" => self.start_pair(number, delay, cx)?,
            "beat" => cx.spawn(async move |node| {
                node.sleep(delay).await;
                for _ in 0..3 {
                    node.with(|_, _| ()).await;
                }
                node.state(|this| this.ended.push((number, false)));
                Ok(())
            })?,
            "work" => cx.spawn(async move |node| {
                for _ in 0..number {
                    node.with(move |this, _| this.clock.set(this.clock.get() + delay)).await;
                }
                Ok(())
            })?,
            "slow" => self.clock.set(self.clock.get() + delay),
            _ => cx.message("n2", "large").field("value", "x".repeat(HIGH_WATER / 2)).send()?,
        }
        if KINDS[..5].contains(&kind) {
            self.started.push((number, !matches!(kind, "after" | "sleep"), delay));
        }
        Ok(())
    }
}

impl Waiting {
    /// Starts a task with a call, and a shorter or longer sleep. Their combinator has its own wakers.
    fn start_pair(
        &mut self,
        number: usize,
        delay: Duration,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        let nap = Duration::from_micros(delay.as_micros() * [1, 4, 4, 4][number % 4] / 2);
        self.started.push((number + SLEEP_OF_PAIR, false, nap));
        cx.spawn(async move |node| {
            let call = call(&node, number % 3, number, delay).boxed_local();
            let sleep = sleep(&node, number + SLEEP_OF_PAIR, nap).boxed_local();
            FuturesUnordered::from_iter([call, sleep]).count().await;
            Ok(())
        })
    }
}

/// Waits for a response. `form` selects a time limit, the timeout of a call, or the timeout of a quorum call.
async fn call(node: &Handle<Waiting>, form: usize, number: usize, delay: Duration) {
    let ping = |delay| node.call("n2", "ping").field("number", number).policy(Policy::once(delay));
    let is_ok = match form {
        0 => node.timeout(delay, ping(Duration::from_secs(1_000_000))).await.is_ok(),
        1 => ping(delay).await.is_ok(),
        _ => node
            .quorum("ping")
            .field("number", number)
            .to(["n2"])
            .needs(1)
            .policy(Policy::once(delay))
            .await
            .is_ok(),
    };
    node.state(|this| this.ended.push((number, is_ok)));
}

async fn sleep(node: &Handle<Waiting>, number: usize, delay: Duration) {
    node.sleep(delay).await;
    node.state(|this| this.ended.push((number, false)));
}

/// What the model knows of a wait that has not ended.
#[derive(Clone, Copy, Debug)]
struct Wait {
    has_call: bool,
    deadline: Instant,
    response_arrival: Option<Instant>,
    /// The first turn in which the deadline had passed, less the part of the turn before it that followed the deadline.
    first_due: Option<Instant>,
    /// Number of lines that had arrived by the first such turn with room in the output.
    mark: Option<u64>,
}

impl Wait {
    fn is_at_limit(&self, now: Instant) -> bool {
        self.has_call && self.first_due.is_some_and(|at| now - at >= DELAY_MAX)
    }
}

/// How often the situations of the rules have occurred.
#[derive(Debug, Default)]
struct Seen {
    responses_after_the_deadline: u32,
    delayed_timeouts: u32,
    timeouts_before_further_input: u32,
    timers_before_a_timeout: u32,
    sleeps_behind_a_timeout: u32,
    timeouts_with_a_full_output: u32,
}

struct Model<'a> {
    rng: Rng,
    /// Whether the loop counts its input, as the reactor does.
    counts_input: bool,
    clock: Rc<Cell<Instant>>,
    node: Node<Waiting>,
    /// The lines that have not arrived, by the time of their arrival.
    future: BTreeMap<Instant, Vec<String>>,
    stdin: VecDeque<u8>,
    lines_arrived: u64,
    lines: LineBuffer,
    out: OutBuffer,
    waits: BTreeMap<usize, Wait>,
    last_turn: Range<Instant>,
    seen: &'a mut Seen,
}

impl<'a> Model<'a> {
    fn new(rng: Rng, counts_input: bool, seen: &'a mut Seen) -> Self {
        let clock = Rc::new(Cell::new(Instant::START));
        let handler = Waiting { clock: Rc::clone(&clock), ..Waiting::default() };
        let mut node = Node::new(handler, Config::default());
        node.hold_timers();
        Self {
            rng,
            counts_input,
            clock,
            node,
            future: BTreeMap::new(),
            stdin: VecDeque::new(),
            lines_arrived: 0,
            lines: LineBuffer::new(1 << 20),
            out: OutBuffer::new(),
            waits: BTreeMap::new(),
            last_turn: Range::default(),
            seen,
        }
    }

    fn run(&mut self) {
        self.send(Instant::START, "c1", INIT);
        let mut at = Instant::START;
        for number in 0..60 {
            at += self.draw_time(20);
            let kind = self.rng.choice(KINDS).unwrap();
            let millis = self.rng.choice([1, 10, 50, 50, 200]).unwrap();
            self.request(at, kind, number, millis);
        }

        let is_flooded = self.rng.bool();
        for _ in 0..20_000 {
            if self.future.is_empty() && self.waits.is_empty() {
                return;
            }
            if is_flooded && self.stdin.len() < 2_000 {
                (0..10).for_each(|_| self.request(self.clock.get(), "slow", 0, 1));
            }
            self.turn();
        }
        panic!("these waits never end: {:?}", self.waits);
    }

    fn draw_time(&mut self, millis_max: u64) -> Duration {
        Duration::from_millis(self.rng.u64(..=millis_max))
    }

    /// Lets some time pass. Sometimes the process is stopped for longer.
    fn pass_time(&mut self) {
        let millis_max = if self.rng.u8(..20) == 0 { self.rng.choice([150, 3_000]).unwrap() } else { 3 };
        let time = self.draw_time(millis_max);
        self.clock.set(self.clock.get() + time);
    }

    fn request(&mut self, at: Instant, kind: &str, number: usize, millis: u64) {
        self.send(at, "c1", &format!(r#""type":"{kind}","number":{number},"millis":{millis}"#));
    }

    fn send(&mut self, at: Instant, src: &str, fields: &str) {
        let padding = " ".repeat(self.rng.choice([0, 0, 0, 400]).unwrap());
        let line = format!("{{\"src\":\"{src}\",\"dest\":\"n1\",{padding}\"body\":{{{fields}}}}}\n");
        self.future.entry(at).or_default().push(line);
    }

    fn receive_arrivals(&mut self) {
        while let Some(first) = self.future.first_entry().filter(|first| *first.key() <= self.clock.get()) {
            for line in first.remove() {
                self.stdin.extend(line.bytes());
                self.lines_arrived += 1;
            }
        }
    }

    fn turn(&mut self) {
        self.pass_time();
        self.receive_arrivals();
        let now = self.clock.get();
        if !self.lines.has_lines() {
            let count = self.stdin.read(&mut self.lines.space()[..self.rng.usize(1..1_000)]).unwrap();
            self.lines.filled(count);
        }
        self.node.handle_lines(now, &mut self.lines, &mut self.out);

        self.receive_arrivals();
        let unread = self.stdin.len() as u64;
        if self.counts_input {
            self.node.handle_timers_after(now, &self.lines, || unread, &mut self.out);
        } else {
            self.node.handle_timers(now, self.lines.has_lines() || unread > 0, &mut self.out);
        }

        self.pass_time();
        self.node.start_timers(self.clock.get());
        let handler = &mut *self.node.running.handler;
        let (started, ended) = (mem::take(&mut handler.started), mem::take(&mut handler.ended));
        self.check_turn(now, true, &ended);
        for (number, has_call, delay) in started {
            let deadline = self.clock.get() + delay;
            self.waits.insert(
                number,
                Wait { has_call, deadline, response_arrival: None, first_due: None, mark: None },
            );
        }
        self.write();
    }

    /// Passes the output to the peer. With a full output, the loop waits for its slow reader.
    fn write(&mut self) {
        let output = String::from_utf8(self.out.waiting().to_vec()).unwrap();
        for call in output.lines().filter(|line| line.len() < LOW_WATER && line.contains("ping")) {
            let body = &serde_json::from_str::<serde_json::Value>(call).unwrap()["body"];
            if self.rng.u8(..3) > 0 {
                let arrival = self.clock.get() + self.draw_time(60);
                self.send(arrival, "n2", &format!(r#""type":"pong","in_reply_to":{}"#, body["msg_id"]));
                let number = usize::try_from(body["number"].as_u64().unwrap()).unwrap();
                self.waits.get_mut(&number).unwrap().response_arrival = Some(arrival);
            }
        }

        if self.out.len() >= HIGH_WATER {
            let millis_max = self.rng.choice([300, 8_000]).unwrap();
            let end = self.clock.get() + self.draw_time(millis_max);
            self.wait_for_reader(end);
        }
        self.out.consume(self.out.len());
    }

    fn wait_for_reader(&mut self, end: Instant) {
        let start = self.clock.get();
        while let Some(due) = self.node.poll_overdue().filter(|&due| due <= end) {
            let now = due.max(self.clock.get());
            self.clock.set(now);
            self.node.handle_overdue(now, &mut self.out);
            self.node.start_timers(now);
            let ended = mem::take(&mut self.node.running.handler.ended);
            self.check_turn(now, false, &ended);
        }

        self.clock.set(end);
        for wait in self.waits.values().filter(|wait| wait.has_call) {
            assert!(
                end < wait.deadline.max(start) + DELAY_MAX,
                "a full output until {end:?} delays {wait:?}"
            );
        }
    }

    /// Checks that the turn at `now` has ended exactly the waits that the rules end.
    fn check_turn(&mut self, now: Instant, has_room: bool, ended: &[(usize, bool)]) {
        for (number, _) in ended.iter().filter(|(_, has_response)| *has_response) {
            let wait = self.waits.remove(number).unwrap();
            self.seen.responses_after_the_deadline += u32::from(wait.first_due.is_some());
        }
        for wait in self.waits.values_mut().filter(|wait| wait.deadline <= now) {
            let Range { start, end } = self.last_turn;
            wait.first_due.get_or_insert(wait.deadline.clamp(start, end) + (now - end));
            wait.mark = wait.mark.or(has_room.then_some(self.lines_arrived));
        }

        self.last_turn = now..self.clock.get();

        let has_input = self.node.counters().lines < self.lines_arrived;
        let has_overdue =
            self.waits.values().any(|wait| wait.has_call && wait.first_due.is_some_and(|at| at < now));
        let place = |number: usize| ended.iter().position(|&ending| ending == (number, false));
        for (&number, wait) in &self.waits {
            let other_number = (number + SLEEP_OF_PAIR) % (2 * SLEEP_OF_PAIR);
            let other = self.waits.get(&other_number);
            let earlier = other.filter(|other| other.deadline < wait.deadline);
            let later = other.filter(|other| other.deadline > wait.deadline);

            let is_at_limit = wait.is_at_limit(now) || later.is_some_and(|later| later.is_at_limit(now));
            let is_free = has_room && self.has_handled_input_before(wait);
            let is_behind = earlier.is_some() && place(other_number).is_none();
            let must_end = is_at_limit || (is_free && !is_behind);
            assert_eq!(place(number).is_some(), must_end, "wait {number} in the turn at {now:?}: {wait:?}");

            self.seen.sleeps_behind_a_timeout += u32::from(is_free && is_behind);
            if must_end && earlier.is_some() {
                assert!(place(other_number) < place(number), "wait {number} overtakes {earlier:?}");
            }
            if must_end && wait.has_call {
                let was_in_time = wait.response_arrival.is_some_and(|arrival| arrival <= wait.deadline);
                assert!(!was_in_time || is_at_limit, "the response of {number} was waiting: {wait:?}");
                self.seen.delayed_timeouts += u32::from(wait.first_due.is_some_and(|at| at < now));
                self.seen.timeouts_before_further_input += u32::from(has_input);
                self.seen.timeouts_with_a_full_output += u32::from(!has_room);
            } else if must_end {
                self.seen.timers_before_a_timeout += u32::from(has_overdue);
            }
        }
        self.waits.retain(|&number, _| place(number).is_none());
    }

    /// Whether a wait is due, and the node has handled the input that it waits for.
    fn has_handled_input_before(&self, wait: &Wait) -> bool {
        let needed = |mark| if self.counts_input { mark } else { self.lines_arrived };
        wait.mark.is_some_and(|mark| !wait.has_call || self.node.counters().lines >= needed(mark))
    }
}

fn check_seeds(counts_input: bool) {
    let mut seen = Seen::default();
    for seed in 0..SEEDS {
        println!("seed {seed}");
        Model::new(Rng::with_seed(seed), counts_input, &mut seen).run();
    }

    let counts = [
        seen.responses_after_the_deadline,
        seen.delayed_timeouts,
        seen.timeouts_before_further_input,
        seen.timers_before_a_timeout,
        seen.sleeps_behind_a_timeout,
        seen.timeouts_with_a_full_output,
    ];
    assert!(counts.iter().all(|&count| count >= 50), "a situation is too rare: {seen:?}");
}

#[test]
fn in_the_reactor_a_timeout_waits_for_exactly_the_earlier_input_up_to_a_limit() {
    check_seeds(true);
}

#[test]
fn in_an_own_event_loop_a_timeout_waits_for_all_input_up_to_a_limit() {
    check_seeds(false);
}

#[test]
fn overdue_timers_free_their_memory_after_a_burst() {
    let mut seen = Seen::default();
    let mut model = Model::new(Rng::with_seed(0), false, &mut seen);
    model.send(Instant::START, "c1", INIT);
    (0..5_000).for_each(|number| model.request(Instant::START, "call", number, 1));
    model.receive_arrivals();
    let Model { mut node, mut stdin, mut out, .. } = model;
    node.handle_bytes(Instant::START, stdin.make_contiguous());
    node.start_timers(Instant::START);

    let now = Instant::from_micros(1_000);
    node.handle_timers(now, true, &mut out);
    assert_eq!(node.core.overdue.marks.len(), 5_000);
    node.handle_timers(now, false, &mut out);
    let Overdue { timers, unmarked, marks, limits, ready, .. } = &node.core.overdue;
    assert_eq!([timers.len(), unmarked.capacity(), marks.capacity(), limits.len(), ready.len()], [0; 5]);
}

/// Starts a wait of 200 ms. Then repeats reads with these requests, and returns when the wait has ended, in milliseconds.
///
/// The node has a clock, and each request is a type, a number and milliseconds.
fn end_of_wait(kind: &str, requests: &[(&str, usize, u64)]) -> u64 {
    let line = |fields: &str| format!("{{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{{{fields}}}}}\n");
    let request = |&(kind, number, millis): &(&str, usize, u64)| {
        line(&format!(r#""type":"{kind}","number":{number},"millis":{millis}"#))
    };
    let clock = Rc::new(Cell::new(Instant::START));
    let handler = Waiting { clock: Rc::clone(&clock), ..Waiting::default() };
    let mut node = Node::new(at_init(|_| handler), Config::default());
    let node_clock = Rc::clone(&clock);
    node.set_clock(0, move || node_clock.get());
    node.hold_timers();

    let mut lines = LineBuffer::new(1 << 20);
    let mut input = line(INIT) + &request(&(kind, 0, 200));
    while node.handler().get().is_none_or(|handler| handler.ended.is_empty()) {
        assert!(clock.get() < Instant::START + DELAY_MAX * 3, "the wait does not end");
        if !lines.has_lines() {
            lines.space()[..input.len()].copy_from_slice(input.as_bytes());
            lines.filled(input.len());
            input = requests.iter().map(request).collect();
        }
        let (now, mut out) = (clock.get(), OutBuffer::new());
        node.handle_lines(now, &mut lines, &mut out);
        node.handle_timers_after(now, &lines, || 1 << 30, &mut out);
        node.start_timers(clock.get());
    }
    clock.get().as_micros() / 1_000
}

#[test]
fn the_attempts_of_a_call_share_one_limit() {
    let end = end_of_wait("retry", &[("slow", 0, 1)]);
    assert!((4_000..4_020).contains(&end), "five attempts of 200 ms end at {end} ms");
}

#[test]
fn the_limit_holds_within_one_read_of_slow_requests() {
    for (millis, count) in [(5, 800), (50, 800), (100, 800), (300, 800), (300, 3)] {
        let end = end_of_wait("call", &vec![("slow", 0, millis); count]);
        // The request at the limit ends its turn, and the next turn begins with a request.
        assert!((3_200..=3_200 + 2 * millis).contains(&end), "{count} requests of {millis} ms: {end} ms");
    }
}

#[test]
fn a_new_timer_ends_the_rounds_of_its_own_turn() {
    for kind in ["after", "sleep"] {
        let requests = [vec![(kind, 1, 50), ("work", 1_000_000, 1)], vec![("slow", 0, 0); 800]].concat();
        let end = end_of_wait("slow", &requests);
        // With eight rounds for each further message, the first read alone would take 6,400 ms.
        assert!(end < 500, "{kind}: {end} ms");
    }
}

/// Each step takes 1 ms. The work of a request is endless, or ends within the limit of rounds.
#[test]
fn a_due_timer_ends_the_rounds_however_many_messages_follow() {
    for kind in ["after", "sleep", "beat"] {
        for steps in [1_000_000, 50] {
            let end = |messages| {
                end_of_wait(kind, &[vec![("work", steps, 1)], vec![("slow", 0, 0); messages]].concat())
            };
            // Eight rounds for each of 400 further messages would take 3,200 ms.
            let ends = [0, 10, 400, 800].map(end);
            assert!(ends.iter().all(|end| (200..400).contains(end)), "{kind}, {steps} steps: {ends:?} ms");
            assert_eq!(ends[2], ends[3], "{kind}, {steps} steps");
        }
    }
}
