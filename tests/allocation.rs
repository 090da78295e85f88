//! Allocations per message after a warm-up: none for an echo, a callback or a call of `Kv`, and all are freed.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::collections::{HashMap, HashSet};

use messenger::kv::{Kv, Lin};
use messenger::node::{Config, Node};
use messenger::nodes::course::Messenger;
use messenger::wire::lines::Line;
use messenger::wire::lines::LineBuffer;
use messenger::wire::out::OutBuffer;
use messenger::{Context, Duration, Handler, Instant, Policy, Request, RpcError};

/// The system's allocator, which counts the allocations of each thread.
struct Counting;

thread_local! {
    static ALLOCATIONS: Cell<u64> = const { Cell::new(0) };
    /// Allocated bytes that were not freed.
    static LIVE: Cell<isize> = const { Cell::new(0) };
}

fn note(allocations: u64, bytes: isize) {
    ALLOCATIONS.set(ALLOCATIONS.get() + allocations);
    LIVE.set(LIVE.get() + bytes);
}

unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        note(1, layout.size().cast_signed());
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        note(0, -layout.size().cast_signed());
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        note(1, size.cast_signed() - layout.size().cast_signed());
        unsafe { System.realloc(pointer, layout, size) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// Line buffer, node and output buffer, as in the reactor.
struct Pipeline {
    node: Node<Messenger>,
    lines: LineBuffer,
    out: OutBuffer,
    answers: usize,
}

impl Pipeline {
    /// Feeds `input` in reads of at most `step` bytes, and takes the output in writes of that size.
    fn feed(&mut self, mut input: &[u8], step: usize) {
        while !input.is_empty() {
            let space = self.lines.space();
            let count = input.len().min(step).min(space.len());
            space[..count].copy_from_slice(&input[..count]);
            self.lines.filled(count);
            input = &input[count..];
            self.node.handle_lines(Instant::START, &mut self.lines, &mut self.out);
            while !self.out.is_empty() {
                let count = self.out.len().min(step);
                self.answers += memchr::memchr_iter(b'\n', &self.out.waiting()[..count]).count();
                self.out.consume(count);
            }
        }
    }
}

#[test]
fn an_echo_allocates_nothing() {
    let line = |n: usize, value: &str| {
        format!(r#"{{"id":{n},"src":"c4","dest":"n0","body":{{"echo":{value},"type":"echo","msg_id":{n}}}}}"#)
            + "\n"
    };
    let nested = r#"[{"k":[1,2,{"deep":[[[]]]}],"text":"with \"escapes\" \u00e9"},"é",1e400]"#;
    let long = format!("\"{}\"", "x".repeat(5_000));
    let lines: String =
        (0..1000).map(|n| line(n, ["\"Please echo 7\"", nested, &long, "null"][n % 4])).collect();
    let mut pipeline = Pipeline {
        node: Node::new(Messenger::default(), Config::default()),
        lines: LineBuffer::new(1 << 20),
        out: OutBuffer::new(),
        answers: 0,
    };
    pipeline.feed(b"{\"src\":\"c0\",\"dest\":\"n0\",\"body\":{\"type\":\"init\",\"node_id\":\"n0\",\"node_ids\":[\"n0\"],\"msg_id\":1}}\n", 1000);
    for step in [1 << 16, 1000, 7] {
        pipeline.feed(lines.as_bytes(), step);
        let before = (ALLOCATIONS.get(), pipeline.answers);
        pipeline.feed(lines.as_bytes(), step);
        assert_eq!(pipeline.answers - before.1, 1000);
        assert_eq!(ALLOCATIONS.get() - before.0, 0, "allocations for 1,000 echoes in reads of {step}");
    }
}

mod typed {
    use messenger::messages::echo;
    use messenger::{Value, handler_fn};
    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Deserialize)]
    #[serde(rename_all = "snake_case")]
    enum Request<'a> {
        Write {
            key: &'a str,
            #[serde(borrow)]
            value: Value<'a>,
            place: Option<(i64, f64, [u8; 3])>,
        },
        Other,
    }

    #[derive(Serialize)]
    #[serde(rename_all = "snake_case")]
    enum Reply<'a> {
        WriteOk { key: &'a str, was: Value<'a>, place: Option<(i64, f64, [u8; 3])> },
    }

    #[test]
    fn typed_messages_allocate_nothing() {
        let mut lines = Vec::new();
        for n in 0..1000 {
            let body = [
                format!(
                    r#""type":"write","key":"k{n}","value":[1e2,{{"a":"\\n"}}],"place":[{n},0,[1,2,255]],"more":[]"#
                ),
                r#""value":"é","place":null,"key":"k","type":"write""#.to_owned(),
                format!(r#""type":"other","n":{n}"#),
            ];
            let body = &body[n % 3];
            lines.push(format!(r#"{{"src":"c1","dest":"n1","body":{{{body},"msg_id":{n}}}}}"#));
        }
        let handler = handler_fn(|request, cx| match request.parse()? {
            Request::Write { key, value, place } => {
                cx.reply_with(request, &Reply::WriteOk { key, was: value, place })
            }
            Request::Other => cx.reply(request, "other_ok").send(),
        });
        let mut node = Node::new(handler, Config::default());
        let mut out = OutBuffer::new();
        let init = r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1"]}}"#;
        node.handle_line(Instant::START, Line::new(init.as_bytes()), &mut out);
        for round in 0..3 {
            for line in &lines {
                let before = ALLOCATIONS.get();
                node.handle_line(Instant::START, Line::new(line.as_bytes()), &mut out);
                let allocated = ALLOCATIONS.get() - before;
                // In the first round the buffers grow.
                assert!(round == 0 || allocated == 0, "{allocated} allocations for {line}");
                out.consume(out.len());
            }
        }
        assert_eq!(node.counters().errors, 0);
    }

    struct Echo;

    impl messenger::TypedHandler for Echo {
        type Body<'a> = echo::Request<'a>;

        fn on_request(
            &mut self,
            echo::Request::Echo { echo }: echo::Request<'_>,
            request: &messenger::Request<'_>,
            cx: &mut messenger::Context<'_, Self>,
        ) -> Result<(), messenger::RpcError> {
            cx.reply_with(request, &echo::Reply::EchoOk { echo })
        }
    }

    #[test]
    fn the_echo_of_a_typed_handler_allocates_nothing() {
        let line =
            |body: &str| format!("{{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{{{body},\"msg_id\":1}}}}\n");
        let mut node = Node::new(Echo, Config::default());
        node.handle_bytes(
            Instant::START,
            line(r#""type":"init","node_id":"n1","node_ids":["n1"]"#).as_bytes(),
        );
        let lines =
            (line(r#""echo":"a\n","type":"echo""#) + &line(r#""type":"echo","echo":[{}]"#)).repeat(100);
        // In the first rounds the buffers grow, and so does the length of `msg_id`.
        for _ in 0..2 {
            node.handle_bytes(Instant::START, lines.as_bytes());
        }

        let before = ALLOCATIONS.get();
        node.handle_bytes(Instant::START, lines.as_bytes());
        assert_eq!(ALLOCATIONS.get() - before, 0);
        assert_eq!((node.counters().sent, node.counters().errors), (601, 0));
    }

    #[test]
    fn a_typed_echo_allocates_nothing() {
        let handler = handler_fn(|request, cx| {
            let echo::Request::Echo { echo } = request.parse()?;
            cx.reply_with(request, &echo::Reply::EchoOk { echo })
        });
        let (mut node, mut out) = (Node::new(handler, Config::default()), OutBuffer::new());
        let mut receive = |line: &str| {
            let before = ALLOCATIONS.get();
            node.handle_line(Instant::START, Line::new(line.as_bytes()), &mut out);
            out.consume(out.len());
            ALLOCATIONS.get() - before
        };
        receive(r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1"]}}"#);
        let line = r#"{"src":"c1","dest":"n1","body":{"type":"echo","echo":{"a":[1e2,"\n"]},"msg_id":1}}"#;
        // The log of the newest messages grows at first.
        for n in 0..2000 {
            assert!(receive(line) == 0 || n < 1000);
        }
    }
}

/// The allocations for the last of 2,000 requests. `reply` is whether each request makes a call to `lin-kv`.
fn allocations_per_request(handler: impl Handler, reply: bool) -> u64 {
    let mut node = Node::new(handler, Config { first_call_id: Some(0), ..Config::default() });
    let mut out = OutBuffer::new();
    let mut receive = |src: &str, members: &str| {
        let line = format!(r#"{{"src":"{src}","dest":"n1","body":{{{members}}}}}"#);
        let before = ALLOCATIONS.get();
        node.handle_line(Instant::START, Line::new(line.as_bytes()), &mut out);
        assert!(!out.is_empty() && node.counters().errors == 0);
        out.consume(out.len());
        ALLOCATIONS.get() - before
    };

    let mut allocations = receive("c0", r#""type":"init","node_id":"n1","node_ids":["n1"],"msg_id":1"#);
    for request in 0..2000 {
        allocations = receive("c1", r#""type":"read","msg_id":1"#);
        if reply {
            allocations += receive(
                "lin-kv",
                &format!(r#""type":"read_ok","value":7,"in_reply_to":{}"#, 2 * request + 1),
            );
        }
    }
    allocations
}

#[test]
fn a_hash_table_allocates_nothing_for_each_element() {
    fn allocations(table: impl serde::Serialize + 'static) -> u64 {
        let handler = messenger::handler_fn(move |request, cx| {
            cx.reply(request, "read_ok").field("all", &table).send()
        });
        allocations_per_request(handler, false)
    }
    for (count, expected) in [(12, 0), (200, 2)] {
        assert_eq!(allocations((0..count).collect::<HashSet<_>>()), expected);
        assert_eq!(
            allocations((0..count).map(|n| (format!("n{n}"), n)).collect::<HashMap<_, _>>()),
            expected
        );
    }
}

#[test]
fn a_read_in_async_code_allocates_nothing() {
    let handler = messenger::handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            let value: i64 = Kv::<Lin, _>::new(&node).read("x").await?;
            Ok(messenger::Answer::new("read_ok").field("value", value))
        })
    });
    assert_eq!(allocations_per_request(handler, true), 0);
}

#[test]
fn a_call_that_is_awaited_directly_allocates_nothing() {
    let handler = messenger::handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            Ok(messenger::Answer::forward(&node.call("lin-kv", "read").field("key", "x").await?.body()))
        })
    });
    assert_eq!(allocations_per_request(handler, true), 0);
}

#[test]
fn the_state_a_timeout_and_a_spawned_task_allocate_nothing() {
    let handler = messenger::handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            node.spawn(async |_| Ok(()))?;
            let kv = Kv::<Lin, _>::new(&node);
            let value: i64 = node.timeout(Duration::from_secs(5), kv.read("x")).await??;
            Ok(messenger::Answer::new("read_ok").field("value", node.state(|_| value)))
        })
    });
    assert_eq!(allocations_per_request(handler, true), 0);
}

/// The box of its future, and the lists `accepted` and `pending`.
#[test]
fn a_quorum_call_allocates_three_times() {
    let handler = messenger::handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            let call = node.quorum("vote").to(node.cluster().peers()).needs(2);
            let votes = call.accept(|reply| reply.body.kind == "vote_ok").await?;
            Ok(messenger::Answer::new("write_ok").field("pending", votes.pending.len()))
        })
    });
    let mut node = Node::new(handler, Config::default());
    let line =
        |src: &str, fields: &str| format!(r#"{{"src":"{src}","dest":"n1","body":{{{fields}}}}}"#) + "\n";
    let init = line("c0", r#""type":"init","node_id":"n1","node_ids":["n1","n2","n3","n4","n5"]"#);
    node.handle_bytes(Instant::START, init.as_bytes());

    let mut allocations = 0;
    for request in 0..2000 {
        let mut input = line("c1", r#""type":"write","msg_id":1"#);
        for peer in 0..4 {
            let fields = format!(r#""type":"vote_ok","in_reply_to":{}"#, 5 * request + peer);
            input += &line(&format!("n{}", peer + 2), &fields);
        }
        let before = ALLOCATIONS.get();
        let output = node.handle_bytes(Instant::START, input.as_bytes());
        allocations = ALLOCATIONS.get() - before;
        assert!(String::from_utf8_lossy(output).contains(r#""pending":2"#));
    }
    assert_eq!(allocations, 3);
}

#[test]
fn a_cancelled_call_leaves_no_memory() {
    let handler = messenger::handler_fn(|_, cx| {
        cx.spawn(async |node| {
            Ok(node.timeout(Duration::from_millis(1), node.call("n1", "read")).await.map(drop)?)
        })
    });
    let mut node = Node::new(handler, Config::default());
    let line = |fields: &str| format!(r#"{{"src":"c1","dest":"n1","body":{{{fields}}}}}"#) + "\n";
    let mut now = Instant::START;
    node.handle_bytes(now, line(r#""type":"init","node_id":"n1","node_ids":["n1"]"#).as_bytes());
    let bytes = [(); 2].map(|()| {
        for _ in 0..3000 {
            now += Duration::from_millis(10);
            node.handle_bytes(now, line(r#""type":"go""#).as_bytes());
        }
        LIVE.get()
    });
    assert_eq!((bytes[1] - bytes[0], node.counters().calls, node.pending_calls()), (0, 6000, 1));
}

/// Calls n2 `times` times, in the way that the request's type names.
struct Caller {
    answered: usize,
}

impl Handler for Caller {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        for n in 0..request.integer("times")? {
            if request.kind() == "send" {
                cx.message("n2", "gossip").field("key", n).send()?;
                continue;
            }
            let call = cx.call("n2", "read").field("key", n);
            match request.kind() {
                "forget" => call.forget()?,
                "call" => call
                    .then(move |this, outcome, _| this.answered += usize::from(outcome.is_ok() && n >= 0))?,
                "retry" => call
                    .policy(Policy::repeat(3, Duration::from_secs(1)))
                    .then(move |this, outcome, _| this.answered += usize::from(outcome.is_ok() && n >= 0))?,
                "defer" => {
                    drop(call);
                    let deferred = cx.defer(request);
                    cx.call("n2", "read").then(|_, _, cx| cx.answer(deferred, "defer_ok").send().unwrap())?;
                }
                kind => return Err(RpcError::not_supported(kind)),
            }
        }
        Ok(())
    }
}

struct Calls {
    node: Node<Caller>,
    out: OutBuffer,
}

impl Calls {
    fn new() -> Self {
        let node = Node::new(Caller { answered: 0 }, Config::default());
        let mut calls = Self { node, out: OutBuffer::new() };
        calls.receive(
            r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1","n2"]}}"#,
        );
        calls
    }

    fn receive(&mut self, line: &str) {
        self.node.handle_line(Instant::START, Line::new(line.as_bytes()), &mut self.out);
        self.out.consume(self.out.len());
    }
}

#[test]
fn a_call_reuses_the_memory_of_earlier_calls() {
    const COUNT: usize = 1000;
    for kind in ["forget", "call", "retry"] {
        let mut calls = Calls::new();
        let request = format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"{kind}","times":1}}}}"#);
        let mut next_msg_id = 0..;
        for round in 0..3 {
            let replies: Vec<String> = next_msg_id
                .by_ref()
                .take(COUNT)
                .map(|id: u64| {
                    format!(r#"{{"src":"n2","dest":"n1","body":{{"type":"read_ok","value":1,"in_reply_to":{id}}}}}"#)
                })
                .collect();
            let before = ALLOCATIONS.get();
            // Up to ten calls are pending at the same time.
            for replies in replies.chunks(10) {
                for _ in replies {
                    calls.receive(&request);
                }
                for reply in replies {
                    calls.receive(reply);
                }
            }
            let allocated = ALLOCATIONS.get() - before;
            assert_eq!(calls.node.pending_calls(), 0);
            if round > 0 {
                assert_eq!(allocated, 0, "{allocated} allocations for {COUNT} of {kind:?}");
            }
        }
        let answered = if kind == "forget" { 0 } else { 3 * COUNT };
        assert_eq!(calls.node.handler().answered, answered);
    }
}

#[test]
fn a_burst_of_calls_allocates_only_tables_and_frees_them() {
    const COUNT: u64 = 50_000;
    let mut calls = Calls::new();
    let requests = [r#""call""#, r#""defer","msg_id":1"#]
        .map(|kind| format!(r#"{{"src":"c1","dest":"n1","body":{{"type":{kind},"times":1}}}}"#));
    let replies: Vec<String> = (0..COUNT)
        .map(|id| format!(r#"{{"src":"n2","dest":"n1","body":{{"type":"read_ok","in_reply_to":{id}}}}}"#))
        .collect();

    let before = (ALLOCATIONS.get(), LIVE.get());
    requests.iter().cycle().take(replies.len()).for_each(|request| calls.receive(request));
    assert!(LIVE.get() - before.1 > 5 << 20, "pending calls take memory");
    for reply in &replies {
        calls.receive(reply);
    }

    assert_eq!((calls.node.pending_calls(), calls.node.counters().sent), (0, COUNT + COUNT / 2));
    assert!(ALLOCATIONS.get() - before.0 < COUNT / 100, "{} allocations", ALLOCATIONS.get() - before.0);
    assert!(LIVE.get() - before.1 < 1 << 20, "{} bytes were not freed", LIVE.get() - before.1);
}

#[test]
fn a_message_without_a_response_allocates_nothing() {
    let mut calls = Calls::new();
    let request = r#"{"src":"c1","dest":"n1","body":{"type":"send","times":10}}"#;
    let mut allocated = 0;
    for round in 0..2000 {
        let before = ALLOCATIONS.get();
        calls.receive(request);
        // The log of the newest messages grows at first.
        allocated += if round < 1000 { 0 } else { ALLOCATIONS.get() - before };
    }
    assert_eq!((allocated, calls.node.counters().sent), (0, 20_000));
}

#[test]
#[ignore = "slow"]
fn a_million_calls_free_their_memory_when_they_time_out() {
    for kind in ["call", "forget"] {
        let mut calls = Calls::new();
        let request = format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"{kind}","times":1000}}}}"#);
        calls.receive(&request);
        let expire = |calls: &mut Calls, now| {
            while calls.node.poll_timeout().is_some_and(|due| due <= now) {
                calls.node.handle_timeout(now, &mut calls.out);
            }
        };
        let end = Instant::START + Duration::from_secs(2);
        expire(&mut calls, end);
        let before = LIVE.get();
        for _ in 0..1000 {
            calls.receive(&request);
        }
        assert_eq!(calls.node.pending_calls(), 1_000_000);
        assert!(LIVE.get() - before > 50 << 20, "pending calls take memory");
        expire(&mut calls, end + Duration::from_secs(2));
        assert_eq!((calls.node.pending_calls(), calls.node.counters().reaped), (0, 1_001_000));
        assert!(LIVE.get() - before < 1 << 20, "{} bytes were not freed", LIVE.get() - before);
    }
}

#[test]
fn allocations_are_counted() {
    let before = ALLOCATIONS.get();
    drop(std::hint::black_box(vec![1u8; 100]));
    assert_eq!(ALLOCATIONS.get() - before, 1);
}

/// For each request of a client, it sends 100 requests that take effect once. Its log has one record.
struct Sender;

impl Handler for Sender {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        cx.persist("first");
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let call = |kind, cx: &mut Context<'_, Self>| {
            Ok(cx.call("n2", kind).policy(Policy::until_acknowledged()).exactly_once().forget()?)
        };
        match request.kind() {
            "calls" => (0..100).try_for_each(|_| call("add", cx)),
            "deliveries" => {
                (0..100).try_for_each(|_| cx.deliver_with("n2", &serde_json::json!({"type": "add"})))
            }
            "add" => cx.reply(request, "add_ok").send(),
            "stay open" => call("ignore", cx),
            _ => Ok(()),
        }
    }
}

/// A node with a log that is only in memory.
struct Durable {
    node: Node<Sender>,
    /// Bytes of the records from the last one that has replaced the records of calls.
    log_bytes: usize,
}

impl Durable {
    fn new(id: &str) -> Self {
        let mut durable = Self { node: Node::new(Sender, Config::default()), log_bytes: 0 };
        let body = format!(r#"{{"type":"init","msg_id":1,"node_id":"{id}","node_ids":["n1","n2"]}}"#);
        durable.handle(format!(r#"{{"src":"c1","dest":"{id}","body":{body}}}"#).as_bytes());
        durable
    }

    fn handle(&mut self, lines: &[u8]) -> Vec<u8> {
        let mut out = OutBuffer::new();
        for line in lines.trim_ascii_end().split(|&byte| byte == b'\n') {
            self.node.handle_line(Instant::START, Line::new(line), &mut out);
        }
        while let Some(records) = self.node.poll_persist() {
            for record in records.iter() {
                self.log_bytes = record.len() + if record == b"\xff\0$once\0" { 0 } else { self.log_bytes };
            }
            self.node.handle_durable(&mut out);
        }
        self.node.handle_written(Instant::START);
        out.waiting().to_vec()
    }
}

#[test]
fn memory_and_log_grow_only_with_the_calls_that_are_open() {
    for (first, kind) in [("calls", "calls"), ("deliveries", "deliveries"), ("stay open", "calls")] {
        let (mut n1, mut n2) = (Durable::new("n1"), Durable::new("n2"));
        let mut round = |kind: &str| {
            let mut requests =
                n1.handle(format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"{kind}"}}}}"#).as_bytes());
            // Responses let the deliveries beyond the window leave.
            while !requests.is_empty() {
                let responses = n2.handle(&requests);
                requests = if responses.is_empty() { responses } else { n1.handle(&responses) };
            }
            (LIVE.get(), n1.log_bytes + n2.log_bytes)
        };
        round(first);

        let mut peaks = |rounds| {
            let sizes = (0..rounds).map(|_| round(kind));
            sizes
                .reduce(|(memory, log), (other_memory, other_log)| {
                    (memory.max(other_memory), log.max(other_log))
                })
                .unwrap()
        };
        let (early, late) = (peaks(100), peaks(900));
        assert!(late.0 < early.0 + 50_000 && late.1 < early.1 + 50_000, "{first}: {early:?}, then {late:?}");
        assert_eq!(n2.node.counters().duplicates_answered, 0);
        assert_eq!(n1.node.pending_calls(), usize::from(first == "stay open"));
    }
}
