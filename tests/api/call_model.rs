//! Random calls, replies, cancellations and timeouts, compared with a plain model.

use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use fastrand::Rng;
use messenger::node::{CallId, CallOutcome, Config, Deferred, Node};
use messenger::wire::lines::Line;
use messenger::wire::out::{HIGH_WATER, OutBuffer};
use messenger::{Context, Duration, Handler, Instant, Policy, Request, RpcError};
use serde_json::{Value, json};

/// Starts and cancels calls on request. A call has the number of its request, and its callback responds to that request.
#[derive(Default)]
struct Caller {
    ids: HashMap<u64, CallId>,
    /// Each callback that exists has a clone.
    alive: Rc<()>,
}

fn respond(request: Deferred, outcome: &CallOutcome<'_>, cx: &mut Context<'_, Caller>) {
    let attempts = outcome.as_ref().map_or(0, |reply| reply.attempts);
    cx.answer(request, "call_ok").field("attempts", attempts).send().unwrap();
}

impl Handler for Caller {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let number: u64 = request.field("number")?;
        if request.kind() == "cancel" {
            let was_pending = cx.cancel_call(self.ids[&number]);
            return cx.reply(request, "cancel_ok").field("was_pending", was_pending).send();
        }

        let policy =
            Policy::repeat(request.field("attempts")?, Duration::from_micros(request.field("wait")?));
        let (deferred, alive) = (cx.defer(request), Rc::clone(&self.alive));
        let call = cx.call("n2", "read").field("number", number).policy(policy);
        // The two closures have different types.
        let id = if number.is_multiple_of(3) {
            call.start(move |_, outcome, cx| (respond(deferred, &outcome, cx), alive).0)?
        } else {
            call.start(move |_, outcome, cx| (drop(alive), respond(deferred, &outcome, cx)).1)?
        };
        self.ids.insert(number, id);
        Ok(())
    }
}

/// A pending call of the model.
struct Call {
    wait: u64,
    attempts: u64,
    attempts_left: u64,
    /// When its newest attempt times out, and the `msg_id` of that attempt.
    due: (u64, u64),
}

struct Test {
    node: Node<Caller>,
    now: u64,
    pending: BTreeMap<u64, Call>,
    /// The number of each pending call, in the order of the timeouts.
    timeouts: BTreeMap<(u64, u64), u64>,
    /// The `msg_id` and the number of each attempt so far.
    sent: Vec<(u64, u64)>,
    calls: u64,
}

fn line(src: &str, body: &Value) -> String {
    json!({"src": src, "dest": "n1", "body": body}).to_string() + "\n"
}

fn bodies(output: &[u8]) -> Vec<Value> {
    let messages = serde_json::Deserializer::from_slice(output).into_iter::<Value>();
    messages.map(|message| message.unwrap()["body"].take()).collect()
}

impl Test {
    fn new() -> Self {
        let mut node =
            Node::new(Caller::default(), Config { answer_within: Duration::MAX, ..Config::default() });
        let init = line("c0", &json!({"type": "init", "node_id": "n1", "node_ids": ["n1", "n2"]}));
        node.handle_bytes(Instant::START, init.as_bytes());
        Self { node, now: 0, pending: BTreeMap::new(), timeouts: BTreeMap::new(), sent: Vec::new(), calls: 0 }
    }

    fn receive(&mut self, src: &str, body: &Value) -> Vec<Value> {
        let mut out = OutBuffer::new();
        let line = line(src, body);
        self.node.handle_line(
            Instant::from_micros(self.now),
            Line::new(line.trim_end().as_bytes()),
            &mut out,
        );
        bodies(out.waiting())
    }

    /// Starts calls in one turn. A call has the wait of the one before it, or another one.
    fn start(&mut self, count: u64, rng: &mut Rng) {
        let mut input = String::new();
        let mut wait = 1000;
        for number in self.calls..self.calls + count {
            wait = if rng.u8(..8) == 0 { [1, 700, 1000, 90_000][rng.usize(..4)] } else { wait };
            let attempts = rng.u64(1..4);
            let body = json!({"type": "call", "number": number, "wait": wait, "attempts": attempts, "msg_id": number});
            input += &line("c1", &body);
            self.pending.insert(number, Call { wait, attempts: 0, attempts_left: attempts, due: (0, 0) });
        }

        let sent = bodies(self.node.handle_bytes(Instant::from_micros(self.now), input.as_bytes()));
        assert_eq!(sent.len() as u64, count);
        for (number, attempt) in (self.calls..).zip(sent) {
            self.expect_attempt(number, &attempt);
        }
        self.calls += count;
    }

    fn expect_attempt(&mut self, number: u64, attempt: &Value) {
        assert_eq!((&attempt["type"], &attempt["number"]), (&json!("read"), &json!(number)));
        let (call, msg_id) = (self.pending.get_mut(&number).unwrap(), attempt["msg_id"].as_u64().unwrap());
        (call.attempts, call.attempts_left) = (call.attempts + 1, call.attempts_left - 1);
        call.due = (self.now + call.wait, msg_id);
        self.timeouts.insert(call.due, number);
        self.sent.push((msg_id, number));
    }

    fn end(&mut self, number: u64) -> Option<Call> {
        self.pending.remove(&number).inspect(|call| assert!(self.timeouts.remove(&call.due).is_some()))
    }

    /// Replies to a recent attempt, or to any.
    fn reply(&mut self, rng: &mut Rng) {
        let oldest = if rng.bool() { self.sent.len().saturating_sub(20) } else { 0 };
        let (msg_id, number) = self.sent[rng.usize(oldest..self.sent.len())];
        let reply = json!({"type": "read_ok", "in_reply_to": msg_id});
        assert_eq!(self.receive("n1", &reply), [] as [Value; 0], "only the called node can reply");

        let responses = self.receive("n2", &reply);
        let found: Vec<_> =
            responses.iter().map(|body| json!([body["in_reply_to"], body["attempts"]])).collect();
        assert_eq!(found, Vec::from_iter(self.end(number).map(|call| json!([number, call.attempts]))));
    }

    fn cancel(&mut self, number: u64) {
        let responses = self.receive("c2", &json!({"type": "cancel", "number": number, "msg_id": 1}));
        let was_pending = self.end(number).is_some();
        assert_eq!(responses[0]["was_pending"], was_pending);
        // The callback had the request, which gets an error now.
        let errors: Vec<_> =
            responses[1..].iter().map(|body| json!([body["in_reply_to"], body["code"]])).collect();
        assert_eq!(errors, Vec::from_iter(was_pending.then(|| json!([number, 13]))));
    }

    /// Goes to the next timeout. Returns the number of turns that it takes.
    fn time_out(&mut self) -> usize {
        let Some((&(due, _), _)) = self.timeouts.first_key_value() else { return 0 };
        let mut out = OutBuffer::new();
        self.node.handle_timeout(Instant::from_micros(due - 1), &mut out);
        assert!(out.is_empty(), "a timeout came early");

        self.now = due;
        let mut turns = 0;
        while self.node.poll_timeout().is_some_and(|next| next <= Instant::from_micros(due)) {
            self.node.handle_timeout(Instant::from_micros(due), &mut out);
            assert!(out.len() < HIGH_WATER + 200, "a turn ends at the high-water mark");
            for body in bodies(out.waiting()) {
                self.expect_timeout(&body);
            }
            out.consume(out.len());
            turns += 1;
        }
        turns
    }

    fn expect_timeout(&mut self, body: &Value) {
        let ((due, _), number) = self.timeouts.pop_first().unwrap();
        assert_eq!(due, self.now);
        if self.pending[&number].attempts_left > 0 {
            self.expect_attempt(number, body);
        } else {
            assert_eq!((&body["in_reply_to"], &body["attempts"]), (&json!(number), &json!(0)));
            self.pending.remove(&number);
        }
    }

    fn check(&mut self) {
        assert_eq!(self.node.pending_calls(), self.pending.len());
        assert_eq!(Rc::strong_count(&self.node.handler().alive) - 1, self.pending.len());
        let next = self.timeouts.first_key_value().map(|(&(due, _), _)| Instant::from_micros(due));
        assert_eq!(self.node.poll_timeout(), next);
    }

    /// Lets all calls time out. Returns the most turns that one deadline took.
    fn finish(mut self) -> usize {
        let mut turns = 0;
        while !self.pending.is_empty() {
            turns = turns.max(self.time_out());
            self.check();
        }
        assert!(self.node.is_idle());
        turns
    }
}

#[test]
fn calls_behave_like_the_model() {
    for seed in 0..20 {
        println!("seed {seed}");
        let (mut test, mut rng) = (Test::new(), Rng::with_seed(seed));
        test.start(1, &mut rng);
        for _ in 0..400 {
            match rng.u8(..100) {
                // A burst makes the table grow, and later calls take the places of those that stay.
                0 => test.start(rng.u64(200..700), &mut rng),
                1..25 => test.start(rng.u64(1..8), &mut rng),
                25..65 => test.reply(&mut rng),
                65..80 => test.cancel(test.calls - 1 - rng.u64(..test.calls.min(30))),
                _ => drop(test.time_out()),
            }
            test.check();
        }
        test.finish();
    }
}

#[test]
fn the_timeouts_of_a_burst_wait_for_the_output() {
    let (mut test, mut rng) = (Test::new(), Rng::with_seed(1));
    test.start(20_000, &mut rng);
    for _ in 0..2000 {
        test.reply(&mut rng);
    }
    assert!(test.finish() > 1);
}
