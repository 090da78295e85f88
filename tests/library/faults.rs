//! Injected loss, duplicates, delays and reordering (`--chaos`), and deduplication of requests (`--dedup`).

#![allow(clippy::cast_possible_truncation, reason = "small numbers")]

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use crate::one_node::{OneNode as _, message, n1};
use crate::support::{INIT, Node as Process, answers, echo, kill, messenger, run, sample};
use messenger::boundary::chaos::{ChaosConfig, ChaosError};
use messenger::boundary::dedup::DedupConfig;
use messenger::node::Config;
use messenger::nodes::course::Messenger;
use messenger::workbench::{Latency, TestCluster};
use messenger::{Context, Duration, Handler, Instant, Request, RpcError};
use serde_json::{Value, json};

fn start(chaos: &str) -> TestCluster {
    let chaos = (!chaos.is_empty()).then(|| chaos.parse().unwrap());
    n1(Messenger::default(), Config { chaos, ..Config::default() })
}

/// Sends a hundred echoes. Returns the `msg_id`s of those that get a response.
fn answered_echoes(cluster: &mut TestCluster) -> Vec<u64> {
    for n in 0..100 {
        cluster.receive("c1", json!({"type": "echo", "msg_id": n, "echo": "x"}));
    }
    cluster.bodies().iter().map(|body| body["in_reply_to"].as_u64().unwrap()).collect()
}

#[test]
fn the_same_seed_drops_the_same_messages() {
    let on = json!({"type": "chaos_on", "msg_id": 1, "drop_rate": 0.5});
    let mut first = start("");
    first.receive("c1", on.clone());
    assert_eq!(
        first.bodies(),
        [json!({"type": "chaos_on_ok", "drop_rate": 0.5, "in_reply_to": 1, "msg_id": 1})]
    );
    let answered = answered_echoes(&mut first);
    assert!((30..70).contains(&answered.len()), "{answered:?}");

    let mut second = start("");
    second.receive("c1", on.clone());
    second.take();
    assert_eq!(answered_echoes(&mut second), answered);
    // `chaos_on` restarts the random numbers.
    second.receive("c1", on.clone());
    second.take();
    assert_eq!(answered_echoes(&mut second), answered);
    // With the option, they depend on its seed.
    assert_eq!(answered_echoes(&mut start("drop=0.5")), answered_echoes(&mut start("drop=0.5")));
    assert_ne!(answered_echoes(&mut start("drop=0.5")), answered_echoes(&mut start("drop=0.5,seed=7")));
}

#[test]
fn chaos_is_counted_and_can_be_switched_off() {
    let mut cluster = start("");
    cluster.receive("c1", json!({"type": "chaos_stats", "msg_id": 1}));
    cluster.receive("c1", json!({"type": "chaos_on", "msg_id": 2}));
    cluster.receive("c1", json!({"type": "chaos_on", "msg_id": 3, "drop_rate": 1}));
    assert_eq!(answered_echoes(&mut cluster).len(), 3, "only the responses to chaos requests arrive");
    // Requests to other nodes are dropped, too.
    cluster.receive(
        "c1",
        json!({"type": "send_fire_forget", "msg_id": 4, "target": "n2", "payload": {"type": "x"}}),
    );
    cluster.receive("c1", json!({"type": "chaos_stats", "msg_id": 5}));
    cluster.receive("c1", json!({"type": "chaos_off", "msg_id": 6}));
    cluster.receive("c1", json!({"type": "echo", "msg_id": 7, "echo": 1}));
    cluster.receive("c1", json!({"type": "chaos_stats", "msg_id": 8}));
    let stats = |is_on, msg_id| {
        json!({"type": "chaos_stats_ok", "enabled": is_on, "drop_rate": 1.0, "total_sent": 102, "total_dropped": 102,
            "in_reply_to": if is_on { 5 } else { 8 }, "msg_id": msg_id})
    };
    assert_eq!(
        cluster.bodies(),
        [
            // Dropped messages had numbers, too.
            stats(true, 106),
            json!({"type": "chaos_off_ok", "in_reply_to": 6, "msg_id": 107}),
            json!({"type": "echo_ok", "echo": 1, "in_reply_to": 7, "msg_id": 108}),
            stats(false, 109),
        ]
    );
    assert_eq!(cluster.node::<Messenger>("n1").counters().chaos_dropped, 102);
}

#[test]
fn messages_are_duplicated_delayed_and_reordered() {
    let mut doubled = start("duplicate=1");
    doubled.receive("c1", json!({"type": "echo", "msg_id": 1, "echo": 1}));
    let sent = doubled.bodies();
    assert_eq!((sent.len(), &sent[0]), (2, &sent[1]));

    let mut late = start("delay=5ms");
    for n in 0..3 {
        late.receive("c1", json!({"type": "echo", "msg_id": n, "echo": n}));
        late.pass_ms(1);
    }
    assert!(!late.node::<Messenger>("n1").is_idle());
    late.pass_ms(100);
    assert_eq!(late.times(), [5.0, 6.0, 7.0]);
    assert!(late.node::<Messenger>("n1").is_idle());

    let mut mixed = start("reorder=10ms");
    let order = answered_echoes(&mut mixed);
    mixed.pass_ms(10);
    let order: Vec<u64> =
        order.into_iter().chain(mixed.bodies().iter().map(|x| x["in_reply_to"].as_u64().unwrap())).collect();
    let mut sorted = order.clone();
    sorted.sort_unstable();
    assert_eq!(sorted, (0..100).collect::<Vec<_>>());
    assert_ne!(sorted, order);
}

#[test]
fn chaos_can_be_limited_to_some_peers() {
    let mut cluster = start("drop=1,peer=c2,peer=n2");
    for src in ["c1", "c2", "n3"] {
        cluster.receive(src, json!({"type": "echo", "msg_id": 1, "echo": 1}));
    }
    let dests: Vec<_> = cluster.sent().into_iter().map(|(_, message)| message["dest"].clone()).collect();
    assert_eq!(dests, ["c1", "n3"]);
}

#[test]
fn delayed_messages_are_limited() {
    let mut cluster = start("delay=60s");
    let big = "x".repeat(1 << 20);
    for n in 0..20 {
        cluster.receive("c1", json!({"type": "echo", "msg_id": n, "echo": big}));
    }
    // At the limit, the oldest messages are sent early.
    let early: Vec<_> = cluster.bodies().iter().map(|body| body["in_reply_to"].clone()).collect();
    assert_eq!(early, [0, 1, 2, 3, 4]);
    cluster.pass(Duration::from_secs(60));
    assert_eq!(cluster.bodies().len(), 15);
}

#[test]
fn chaos_options_are_parsed() {
    let all: ChaosConfig =
        "drop=0.1,duplicate=0.01,delay=5ms,reorder=2s,peer=n2,peer=n3,seed=7".parse().unwrap();
    let expected = ChaosConfig {
        drop: 0.1,
        duplicate: 0.01,
        delay: Duration::from_millis(5),
        reorder: Duration::from_secs(2),
        peers: vec!["n2".into(), "n3".into()],
        seed: 7,
    };
    assert_eq!(all, expected);
    for (text, error) in [
        ("drop=2", r#"drop: expected a rate from 0 to 1, found "2""#),
        ("drop", r#"drop: expected a rate from 0 to 1, found """#),
        ("delay=5", r#"delay: expected a time of up to a minute, such as 5ms, found "5""#),
        ("delay=2min", r#"delay: expected a time of up to a minute, such as 5ms, found "2min""#),
        ("loss=1", r#"chaos: expected drop, duplicate, delay, reorder, peer or seed, found "loss=1""#),
        ("peer=", r#"peer: expected a name, such as n2, found """#),
        ("", r#"chaos: expected drop, duplicate, delay, reorder, peer or seed, found """#),
    ] {
        let found: Result<ChaosConfig, ChaosError> = text.parse();
        assert_eq!(found.unwrap_err().to_string(), error);
    }
    let output = run(messenger(&["--chaos", "drop=2"]), b"");
    assert_eq!(output.status.code(), Some(254));
}

#[test]
fn command_line_options_enable_chaos_and_dedup() {
    let lines = format!("{INIT}\n{}\n{}\n", echo(1, "1"), echo(1, "1"));
    let output = run(messenger(&["--chaos", "drop=1", "--dedup"]), lines.as_bytes());
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.stdout.starts_with(br#"{"src":"n1","dest":"c0","body":{"type":"init_ok""#));
    assert_eq!(output.stdout.split_inclusive(|&byte| byte == b'\n').count(), 1);
    assert!(stderr.contains("1 duplicates answered from the cache, 2 dropped by chaos"), "{stderr}");
}

#[test]
fn dedup_echo_returns_the_first_echo_of_a_msg_id() {
    let request = |msg_id: u64, echo: &str| {
        format!(
            r#"{{"src":"c1","dest":"n1","body":{{"type":"dedup_echo","msg_id":{msg_id},"echo":{echo}}}}}"#
        )
    };
    let without_number = r#"{"src":"c1","dest":"n1","body":{"type":"dedup_echo","echo":1}}"#;
    let stats = r#"{"src":"c1","dest":"n1","body":{"type":"dedup_stats","msg_id":9}}"#;
    let requests = [request(1, "[1.0]"), request(2, "2"), request(1, "3")];
    let [first, second, repeated] = requests.each_ref().map(String::as_str);
    let (answers, _) = answers(&[INIT, first, second, repeated, without_number, without_number, stats]);
    let summary = |answer: &Value| (answer["body"]["echo"].clone(), answer["body"]["was_duplicate"].clone());
    let summaries: Vec<_> = answers[1..4].iter().map(summary).collect();
    assert_eq!(
        summaries,
        [(json!([1.0]), json!(false)), (json!(2), json!(false)), (json!([1.0]), json!(true))]
    );
    let stats = &answers[4]["body"];
    assert_eq!(
        (&stats["total"], &stats["duplicates"], &stats["cache_size"]),
        (&json!(5), &json!(1), &json!(2))
    );
}

#[test]
fn with_dedup_a_repeated_request_gets_its_first_response() {
    let config = Config { dedup: Some(DedupConfig::default()), ..Config::default() };
    let mut cluster = n1(Messenger::default(), config);
    let echo = |echo: u64| json!({"type": "echo", "msg_id": 7, "echo": echo});
    cluster.receive("c1", echo(1));
    cluster.receive("c1", echo(1));
    // Another client, whose name is written with an escape.
    cluster.tell_line("n1", r#"{"src":"c\u0032","dest":"n1","body":{"type":"echo","msg_id":7,"echo":3}}"#);
    cluster.receive("c1", json!({"type": "no such", "msg_id": 8}));
    cluster.receive("c1", echo(1));
    let ok =
        |echo: u64, msg_id: u64| json!({"type": "echo_ok", "echo": echo, "in_reply_to": 7, "msg_id": msg_id});
    let sent = cluster.sent();
    assert_eq!(sent[0].1, message("c1", ok(1, 1)));
    // The same message, with the same number.
    assert_eq!(sent[1].1, sent[0].1);
    assert_eq!(sent[2].1, message("c2", ok(3, 2)));
    assert_eq!(sent[3].1["body"]["code"], 10);
    assert_eq!(sent[4].1, sent[0].1);
    // Errors are repeated, too.
    cluster.receive("c1", json!({"type": "no such", "msg_id": 8}));
    assert_eq!(cluster.bodies()[0]["code"], 10);

    // A request that is repeated before its response causes no second call.
    let relay = json!({"type": "relay", "msg_id": 9, "target": "n2", "payload": {"type": "read"}});
    cluster.receive("c1", relay.clone());
    cluster.receive("c1", relay.clone());
    let calls = cluster.bodies();
    assert_eq!(calls.len(), 1);
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": calls[0]["msg_id"]}));
    cluster.receive("c1", relay);
    let [first, again] = &cluster.bodies()[..] else { panic!("expected two responses") };
    assert_eq!((&first["type"], &first["result"]), (&again["type"], &again["result"]));
    assert_eq!(again["type"], "relay_ok");
    assert_eq!(
        (
            cluster.node::<Messenger>("n1").counters().duplicates_answered,
            cluster.node::<Messenger>("n1").counters().duplicates_dropped
        ),
        (4, 1)
    );
    // Repeated responses are in the log.
    cluster.receive("c1", json!({"type": "get_log", "msg_id": 10, "count": 2}));
    assert_eq!(cluster.bodies()[0]["entries"][0]["msg_type"], "relay_ok");
}

/// A restarted node uses the same numbers again.
#[test]
fn with_dedup_new_requests_of_a_restarted_peer_are_handled() {
    let config = Config { dedup: Some(DedupConfig::default()), ..Config::default() };
    let mut target = n1(Messenger::default(), config);
    let mut start_peer = |payloads: [u64; 3]| -> Vec<Value> {
        // A peer that forwards requests of clients.
        let mut peer = n1(Messenger::default(), Config::default());
        let calls = payloads.map(|echo| {
            peer.receive("c1", json!({"type": "proxy", "msg_id": 1, "target": "n2", "inner": {"type": "echo", "echo": echo}}));
            peer.bodies().remove(0)
        });
        // Each arrives twice.
        for call in calls.iter().flat_map(|call| [call, call]) {
            target.receive("n3", call.clone());
        }
        target.bodies().iter().map(|body| body["echo"].clone()).collect()
    };
    assert_eq!(start_peer([1, 2, 3]), [1, 1, 2, 2, 3, 3]);
    // The first number with another content shows the restart, so the third request is handled although it is the same.
    assert_eq!(start_peer([4, 5, 3]), [4, 4, 5, 5, 3, 3]);
    assert_eq!(target.node::<Messenger>("n1").counters().duplicates_answered, 6);
}

#[test]
fn delayed_messages_are_sent_before_a_node_ends() {
    let lines = format!("{INIT}\n{}\n", echo(1, "1"));
    let output = run(messenger(&["--chaos", "delay=30s", "--drain-timeout", "0.1"]), lines.as_bytes());
    assert_eq!(output.stdout.split_inclusive(|&byte| byte == b'\n').count(), 2);
    let mut node = Process::spawn(&mut messenger(&["--chaos", "delay=30s"]));
    node.request(INIT);
    node.send(&echo(1, "1"));
    node.send(r#"{"src":"c1","dest":"n1","body":{"type":"chaos_stats","msg_id":2}}"#);
    assert!(node.line().contains("chaos_stats_ok"));
    kill(node.child.id(), "TERM");
    assert!(node.line().contains("echo_ok"));
}

/// Defers requests of the type `defer` until a later request.
#[derive(Default)]
struct Deferring {
    deferred: Vec<messenger::node::Deferred>,
    handled: u32,
}

impl Handler for Deferring {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "defer" => {
                self.handled += 1;
                let deferred = cx.defer(request);
                self.deferred.push(deferred);
                Ok(())
            }
            "answer" => {
                for deferred in self.deferred.drain(..) {
                    cx.answer(deferred, "defer_ok").send()?;
                }
                cx.reply(request, "answer_ok").send()
            }
            "drop" => {
                for deferred in self.deferred.drain(..) {
                    drop(cx.answer(deferred, "defer_ok"));
                }
                cx.reply(request, "drop_ok").send()
            }
            "busy" => {
                self.handled += 1;
                Err(RpcError::temporarily_unavailable("later"))
            }
            _ => Ok(()),
        }
    }
}

/// Starts a node that remembers ten responses.
fn with_dedup() -> TestCluster {
    let dedup = Some(DedupConfig { entries: 10, ..DedupConfig::default() });
    n1(Deferring::default(), Config { dedup, ..Config::default() })
}

/// Sends a request. Returns the type and `in_reply_to` of each message that the node sends at once.
fn request(cluster: &mut TestCluster, kind: &str, msg_id: u64) -> Vec<Value> {
    cluster.receive("c1", json!({"type": kind, "msg_id": msg_id}));
    cluster.bodies().iter().map(|body| json!([body["type"], body["in_reply_to"]])).collect()
}

#[test]
fn dedup_remembers_a_request_until_its_response() {
    let mut cluster = with_dedup();
    request(&mut cluster, "defer", 1);
    for n in 0..100 {
        request(&mut cluster, "nothing", 100 + n);
    }
    assert_eq!(request(&mut cluster, "defer", 1), [] as [Value; 0]);
    assert_eq!(cluster.node::<Deferring>("n1").handler().handled, 1);
    assert_eq!(request(&mut cluster, "answer", 2), [json!(["defer_ok", 1]), json!(["answer_ok", 2])]);
    assert_eq!(request(&mut cluster, "defer", 1), [json!(["defer_ok", 1])]);
}

#[test]
fn dedup_repeats_a_response_that_was_too_late() {
    let mut cluster = with_dedup();
    request(&mut cluster, "defer", 1);
    cluster.pass(Duration::from_secs(5));
    assert_eq!(request(&mut cluster, "answer", 2), [json!(["answer_ok", 2])]);
    assert_eq!(request(&mut cluster, "defer", 1), [json!(["defer_ok", 1])]);
    assert_eq!(
        (
            cluster.node::<Deferring>("n1").counters().late_answers,
            cluster.node::<Deferring>("n1").handler().handled
        ),
        (1, 1)
    );
}

#[test]
fn dedup_repeats_a_refusal_unless_the_request_has_a_new_msg_id() {
    let mut cluster = with_dedup();
    for (msg_id, handled) in [(1, 1), (1, 1), (2, 2)] {
        assert_eq!(request(&mut cluster, "busy", msg_id), [json!(["error", msg_id])]);
        assert_eq!(cluster.node::<Deferring>("n1").handler().handled, handled);
    }
}

#[test]
fn dedup_repeats_the_refusal_of_a_request_before_init() {
    let config = Config { dedup: Some(DedupConfig::default()), ..Config::default() };
    let mut node = messenger::node::Node::new(Target::default(), config);
    let write = json!({"src": "c1", "dest": "n1", "body": {"type": "write", "msg_id": 7}});
    let init = json!({"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": ["n1"]});
    let init = json!({"src": "c0", "dest": "n1", "body": init});

    let input = format!("{write}\n{write}\n{init}\n{write}\n");
    let output =
        String::from_utf8_lossy(node.handle_bytes(messenger::Instant::START, input.as_bytes())).into_owned();
    let lines: Vec<_> = output.lines().collect();
    assert!(lines[0].contains(r#""code":11"#), "{output}");
    assert_eq!([lines[1], lines[3]], [lines[0]; 2]);
    assert!(node.handler().handled.is_empty());
}

#[test]
fn dedup_does_not_repeat_the_error_for_an_invalid_line() {
    let mut cluster = with_dedup();
    request(&mut cluster, "defer", 1);
    // An invalid line with the same client and number.
    cluster.tell_line("n1", r#"{"src":"c1","dest":"n1","body":{"msg_id":1}}"#);
    assert_eq!(cluster.bodies()[0]["code"], 12);
    request(&mut cluster, "answer", 2);
    assert_eq!(request(&mut cluster, "defer", 1), [json!(["defer_ok", 1])]);
}

#[test]
fn an_unfinished_response_to_a_deferred_request_becomes_an_error() {
    let mut cluster = with_dedup();
    request(&mut cluster, "defer", 1);
    assert_eq!(request(&mut cluster, "drop", 2), [json!(["drop_ok", 2]), json!(["error", 1])]);
}

/// Counts how often each request was handled, by its `src` and `msg_id`.
#[derive(Default)]
struct Target {
    handled: BTreeMap<(String, String), u32>,
}

impl Handler for Target {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let number = request.required("msg_id")?.raw().to_owned();
        *self.handled.entry((request.src().to_owned(), number)).or_default() += 1;
        cx.reply(request, "write_ok").send()
    }
}

/// A client sends a thousand relays over n1 to n2. 30 % of the nodes' messages are lost and 10 % are duplicated. The client
/// repeats a request, with the same number, until it gets a response.
#[test]
#[ignore = "slow"]
fn with_dedup_and_retries_each_relay_is_handled_once() {
    const RELAYS: u64 = 1000;
    const LATENCY: Duration = Duration::from_millis(1);
    const TIMEOUT: Duration = Duration::from_secs(1);
    for seed in sample(0..200) {
        let config = |node| Config {
            seed,
            dedup: Some(DedupConfig::default()),
            chaos: Some(ChaosConfig {
                drop: 0.3,
                duplicate: 0.1,
                seed: seed * 2 + node,
                ..ChaosConfig::default()
            }),
            ..Config::default()
        };
        let mut cluster = TestCluster::of(["n1", "n2"]).with_network(seed, Latency::constant(LATENCY));
        cluster.start_with("n1", Messenger::default(), config(0));
        cluster.start_with("n2", Target::default(), config(1));
        let relay = |n: u64| json!({"type": "relay", "msg_id": n, "target": "n2", "payload": {"type": "write", "n": n}});
        let mut is_answered = vec![false; RELAYS as usize];
        // One relay a millisecond.
        let mut requests: BinaryHeap<Reverse<(Instant, u64)>> =
            (0..RELAYS).map(|n| Reverse((Instant::START + Duration::from_millis(n), n))).collect();
        while let Some(Reverse((at, n))) = requests.pop() {
            cluster.pass_until(at);
            for answer in cluster.take() {
                is_answered[answer.body["in_reply_to"].as_u64().unwrap() as usize] = true;
            }
            if !is_answered[n as usize] {
                assert!(at < Instant::from_micros(120_000_000), "seed {seed}: relay {n} got no response");
                cluster.tell("c1", "n1", relay(n));
                requests.push(Reverse((at + TIMEOUT, n)));
            }
        }
        cluster.pass(Duration::from_secs(10));
        // n1 made one call for each relay, and n2 handled each attempt once.
        let (n1, n2) = (cluster.node::<Messenger>("n1"), cluster.node::<Target>("n2"));
        assert_eq!(n1.counters().calls, RELAYS, "seed {seed}");
        assert!(n1.counters().retries > 0 && n1.counters().duplicates_answered > 0, "seed {seed}");
        let twice: Vec<_> = n2.handler().handled.iter().filter(|(_, times)| **times > 1).collect();
        assert!(twice.is_empty(), "seed {seed}: {twice:?}");
        assert!(n2.counters().duplicates_answered > 0, "seed {seed}");
        assert_eq!((n1.pending_calls(), n2.pending_calls()), (0, 0));
    }
}
