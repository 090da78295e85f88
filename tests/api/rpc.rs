//! Calls to other nodes in virtual time: retries, timeouts, breakers and unexpected replies.

use crate::one_node::{OneNode as _, message, n1};
use messenger::node::{Config, Node};
use messenger::nodes::course::Messenger;
use messenger::rpc::breaker::BreakerConfig;
use messenger::wire::{lines::Line, out::OutBuffer};
use messenger::workbench::{Latency, TestCluster};
use messenger::{Answer, Duration, HandlerFn, Instant, handler_fn};
use serde_json::{Value, json};

fn node(cluster: &TestCluster) -> &Node<Messenger> {
    cluster.node("n1")
}

fn start() -> TestCluster {
    n1(Messenger::default(), Config::default())
}

fn proxy(msg_id: u64) -> Value {
    json!({"type": "proxy", "msg_id": msg_id, "target": "n2", "inner": {"type": "read", "key": [1.0, "x"]}})
}

fn relay(kind: &str, msg_id: u64) -> Value {
    json!({"type": kind, "msg_id": msg_id, "target": "n2", "payload": {"type": "read"}})
}

fn error(code: i64, text: &str, in_reply_to: u64, msg_id: u64) -> Value {
    json!({"type": "error", "code": code, "text": text, "in_reply_to": in_reply_to, "msg_id": msg_id})
}

#[test]
fn proxy_returns_the_whole_reply() {
    let mut cluster = start();
    cluster.receive("c1", proxy(7));
    let call = json!({"type": "read", "key": [1.0, "x"], "msg_id": 1});
    assert_eq!(cluster.sent(), [(0.0, message("n2", call))]);
    cluster.pass_ms(999);
    let answer = json!({"type": "read_ok", "value": {"deep": [1]}, "in_reply_to": 1, "msg_id": 9});
    cluster.receive("n2", answer.clone());
    let proxied = json!({"type": "proxy_ok", "result": answer, "in_reply_to": 7, "msg_id": 2});
    assert_eq!(cluster.sent(), [(999.0, message("c1", proxied))]);
    cluster.pass_ms(10_000);
    assert!(cluster.take().is_empty());
    assert!(node(&cluster).is_idle());
}

#[test]
fn a_forwarded_body_loses_only_its_ids_and_outer_white_space() {
    for (inner, members) in [
        (r#"{"type":"read"}"#, r#""type":"read""#),
        (r#"{"type":"read","a":{"msg_id":5}}"#, r#""type":"read","a":{"msg_id":5}"#),
        (r#"{"type":"read","msg_id":5,"a":1}"#, r#""type":"read","a":1"#),
        (r#"{"type":"read","a":1,"in_reply_to":5}"#, r#""type":"read","a":1"#),
        (r#"{"type":"x","type":"read"}"#, r#""type":"x","type":"read""#),
        (r#"{"type":"read", "a" : [1, 2] ,"b":"\"" }"#, r#""type":"read","a":[1, 2],"b":"\"""#),
        (r#"{"type":"read", "a":1}"#, r#""type":"read","a":1"#),
        (r#"{"a":"b","type":"read"}"#, r#""a":"b","type":"read""#),
        (r#"{"msg\u005fid":5,"t\u0079pe":"r\u0065ad"}"#, r#""t\u0079pe":"r\u0065ad""#),
    ] {
        let forward = handler_fn(|request, cx| {
            let inner = request.object("inner")?;
            cx.forward("n2", inner)?.forget()?;
            assert_eq!((&*cx.trace(1)[0].kind, inner.as_integer()), ("read", None));
            Ok(())
        });
        let mut node = Node::new(forward, Config::default());
        let mut receive = |body: &str| {
            let line = format!(r#"{{"src":"c1","dest":"n1","body":{body}}}"#);
            let mut out = OutBuffer::new();
            node.handle_line(Instant::START, Line::new(line.as_bytes()), &mut out);
            String::from_utf8(out.waiting().to_vec()).unwrap()
        };
        receive(r#"{"type":"init","node_id":"n1","node_ids":["n1","n2"]}"#);
        for id in 0..2 {
            let sent = receive(&format!(r#"{{"type":"proxy","msg_id":1,"inner":{inner}}}"#));
            assert_eq!(
                sent.trim_end(),
                format!(r#"{{"src":"n1","dest":"n2","body":{{{members},"msg_id":{id}}}}}"#)
            );
        }
    }
}

/// There are more calls than slots for recent attempts, and the second round reuses the memory of the first.
#[test]
fn many_replies_in_any_order_each_reach_their_client_once() {
    let (mut cluster, mut rng) = (start(), fastrand::Rng::with_seed(1));
    for _ in 0..2 {
        let request = |id: u64| if id.is_multiple_of(3) { relay("relay", id) } else { proxy(id) };
        let client = |id: u64| format!("c{}", 100 + id % 7);
        let mut calls: Vec<_> =
            (0..1500).map(|id| (id, cluster.deliver(&client(id), &request(id)).remove(0).1)).collect();
        rng.shuffle(&mut calls);
        for (id, call) in calls {
            let reply = json!({"type": "read_ok", "in_reply_to": call["msg_id"]});
            let (dest, response) = cluster.deliver("n2", &reply).remove(0);
            assert_eq!((dest, &response["in_reply_to"]), (client(id), &json!(id)));
            assert_eq!(cluster.deliver("n2", &reply), []);
        }
        assert!(node(&cluster).is_idle());
    }
}

#[test]
fn a_call_inherits_no_attempts_from_an_earlier_call() {
    let mut cluster = start();
    let rounds = [(); 2].map(|()| {
        cluster.receive("c1", relay("relay", 7));
        cluster.sent_in_ms(10_000).into_iter().map(|(_, body)| body["type"].clone()).collect::<Vec<_>>()
    });
    assert_eq!(rounds[0][0], "read");
    assert_eq!(rounds[0], rounds[1]);
}

#[test]
fn proxy_times_out_after_one_second() {
    let mut cluster = start();
    cluster.receive("c1", proxy(7));
    cluster.take();
    cluster.pass(Duration::from_micros(999_999));
    assert!(cluster.take().is_empty());
    cluster.receive("c2", json!({"type": "echo", "echo": "meanwhile", "msg_id": 1}));
    assert_eq!(cluster.bodies()[0]["echo"], "meanwhile", "pending calls do not block echoes");
    cluster.pass(Duration::from_micros(1));
    assert_eq!(cluster.sent(), [(1000.0, message("c1", error(0, "RPC timeout", 7, 3)))]);
    assert_eq!(node(&cluster).counters().reaped, 1);
}

#[test]
fn an_error_of_the_target_ends_proxy_and_relay() {
    for kind in ["proxy", "relay", "backoff_relay"] {
        for code in [0, 1, 10, 12, 13, 14, 20, 22, 30, 1000, -7] {
            let mut cluster = start();
            cluster.receive("c1", if kind == "proxy" { proxy(7) } else { relay(kind, 7) });
            cluster.take();
            cluster
                .receive("n2", json!({"type": "error", "code": code, "text": "because", "in_reply_to": 1}));
            assert_eq!(cluster.bodies(), [error(code, "because", 7, 2)], "{kind}");
            assert!(node(&cluster).is_idle());
        }
    }
    let mut cluster = start();
    cluster.receive("c1", proxy(7));
    cluster.take();
    cluster.receive("n2", json!({"type": "error", "code": 11, "text": "not now", "in_reply_to": 1}));
    assert_eq!(cluster.bodies(), [error(11, "not now", 7, 2)], "proxy does not retry");
}

#[test]
fn relay_makes_three_attempts_of_half_a_second() {
    let mut cluster = start();
    cluster.receive("c1", relay("relay", 7));
    cluster.pass_ms(10_000);
    assert_eq!(cluster.times(), [0.0, 500.0, 1000.0, 1500.0]);
    let bodies = cluster.bodies();
    for (n, body) in bodies[..3].iter().enumerate() {
        assert_eq!(*body, json!({"type": "read", "msg_id": n + 1}), "each attempt has its own number");
    }
    assert_eq!(bodies[3], error(0, "RPC failed after 3 attempts", 7, 4));
    assert_eq!((node(&cluster).counters().retries, node(&cluster).counters().reaped), (2, 1));
}

#[test]
fn a_reply_to_any_attempt_ends_the_call() {
    for tries in 1..=3 {
        for answered in 1..=tries {
            let mut cluster = start();
            cluster.receive("c1", relay("relay", 7));
            cluster.pass_ms(500 * (tries - 1) + 100);
            cluster.take();
            let answer = json!({"type": "read_ok", "in_reply_to": answered});
            cluster.receive("n2", answer.clone());
            let relayed = json!({"type": "relay_ok", "attempts": tries, "result": answer, "in_reply_to": 7, "msg_id": tries + 1});
            assert_eq!(cluster.bodies(), [relayed]);
            // Replies to the other attempts are ignored.
            for late in 1..=tries {
                cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": late}));
            }
            assert_eq!(node(&cluster).counters().unmatched_replies, tries);
            cluster.pass_ms(10_000);
            assert!(cluster.take().is_empty());
        }
    }
}

/// The reply arrives after the restarted node has made its first call.
#[test]
fn a_late_reply_to_an_earlier_process_ends_no_call() {
    let write = || {
        handler_fn(|request, cx| {
            cx.wait(request, async |node| {
                node.call("lin-kv", "write").field("key", 1).field("value", 1).await?;
                Ok(Answer::new("ok"))
            })
        })
    };
    for (first_call_id, answers) in [(Some(0), 1), (None, 0)] {
        let latency = Latency::constant(Duration::from_millis(100));
        let mut cluster = TestCluster::of(["n1"]).with_services().with_network(1, latency);
        for _ in 0..2 {
            cluster.start_with("n1", write(), Config { first_call_id, ..Config::default() });
            cluster.tell("c1", "n1", json!({"type": "write", "msg_id": 7}));
            cluster.pass_ms(150);
            assert_eq!(cluster.take().len(), if cluster.now().as_micros() > 200_000 { answers } else { 0 });
            cluster.kill("n1");
        }
    }
}

#[test]
fn a_cancelled_call_has_no_outcome() {
    let mut cluster = n1(
        handler_fn(|request, cx| {
            let call =
                cx.call("n2", "read").start(|_, _, _| panic!("the callback of a cancelled call ran"))?;
            assert!(cx.cancel_call(call) && !cx.cancel_call(call));
            // The next call has the same index in the table.
            cx.call("n2", "read").forget()?;
            assert!(!cx.cancel_call(call));
            let pending = cx.pending_calls();
            cx.reply(request, "ok").field("pending", pending).send()
        }),
        Config::default(),
    );
    cluster.receive("c1", json!({"type": "x", "msg_id": 7}));
    assert_eq!(cluster.bodies()[2]["pending"], 1);
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 1}));
    assert_eq!(cluster.node::<HandlerFn>("n1").counters().unmatched_replies, 1);
}

#[test]
fn a_forgotten_call_is_retried_by_its_policy_until_it_is_acknowledged() {
    let policy = messenger::Policy::repeat(5, Duration::from_millis(100));
    let mut cluster =
        n1(handler_fn(move |_, cx| Ok(cx.call("n2", "tell").policy(policy).forget()?)), Config::default());
    for (acknowledges, attempts) in [(false, 5), (true, 3)] {
        cluster.receive("c1", json!({"type": "x"}));
        cluster.pass_ms(250);
        let sent = cluster.bodies();
        if acknowledges {
            cluster.receive("n2", json!({"type": "tell_ok", "in_reply_to": sent[0]["msg_id"]}));
        }
        cluster.pass_ms(300);
        assert_eq!(sent.len() + cluster.bodies().len(), attempts);
        assert_eq!(cluster.node::<HandlerFn>("n1").pending_calls(), 0);
    }
}

#[test]
fn code_11_is_retried_when_the_attempt_times_out() {
    let refusal = |id: u64| json!({"type": "error", "code": 11, "text": "not now", "in_reply_to": id});
    let mut cluster = start();
    cluster.receive("c1", relay("relay", 7));
    cluster.pass_ms(100);
    cluster.receive("n2", refusal(1));
    cluster.pass_ms(500);
    assert_eq!(cluster.times(), [0.0, 500.0]);
    cluster.take();
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 2}));
    assert_eq!(cluster.bodies()[0]["attempts"], 2);

    cluster.receive("c1", relay("relay", 8));
    for id in [4, 5, 6] {
        cluster.receive("n2", refusal(id));
        cluster.pass_ms(500);
    }
    assert_eq!(cluster.bodies().last(), Some(&error(0, "RPC failed after 3 attempts", 8, 7)));
    assert!(node(&cluster).is_idle());
}

#[test]
fn backoff_relay_doubles_its_timeouts() {
    let mut schedules = Vec::new();
    for seed in 0..20 {
        let mut cluster = n1(Messenger::default(), Config { seed, ..Config::default() });
        cluster.receive("c1", relay("backoff_relay", 7));
        cluster.pass_ms(10_000);
        let times = cluster.times();
        assert_eq!(times.len(), 6);
        for (k, pair) in times.windows(2).enumerate() {
            let (wait, base) = (pair[1] - pair[0], 100.0 * f64::from(1 << k));
            assert!((base..=base * 1.1).contains(&wait), "attempt {k} had a timeout of {wait} ms");
        }
        assert_eq!(cluster.bodies()[5], error(0, "RPC failed after 5 attempts", 7, 6));
        schedules.push(times);
    }
    schedules.dedup();
    assert_eq!(schedules.len(), 20, "the jitter is random");
}

#[test]
fn backoff_relay_returns_the_sum_of_its_timeouts() {
    let mut cluster = start();
    cluster.receive("c1", relay("backoff_relay", 7));
    cluster.pass_ms(250);
    let second = cluster.times()[1];
    cluster.take();
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 2}));
    let body = cluster.bodies().remove(0);
    assert_eq!((&body["type"], &body["attempts"]), (&json!("backoff_relay_ok"), &json!(2)));
    let total = body["total_delay_ms"].as_f64().unwrap();
    assert!((second.floor() + 200.0..=second + 220.0).contains(&total), "{total} ms for two attempts");
}

#[test]
fn batch_echo_keeps_the_order_of_the_request() {
    let mut cluster = start();
    cluster.receive("c1", json!({"type": "batch_echo", "msg_id": 7, "values": ["a", "b\"\u{e9}", "c"]}));
    let calls = cluster.sent();
    assert_eq!(calls[1], (0.0, message("n1", json!({"type": "echo", "echo": "b\"\u{e9}", "msg_id": 2}))));
    for (_, call) in calls.iter().rev() {
        // Requests to the node itself, and the replies, arrive over stdin.
        cluster.receive("n1", call["body"].clone());
        let mut answers = cluster.sent();
        let (_, answer) = answers.remove(0);
        assert_eq!((&answer["dest"], &answer["body"]["type"]), (&json!("n1"), &json!("echo_ok")));
        cluster.receive("n1", answer["body"].clone());
    }
    let bodies = cluster.bodies();
    assert_eq!(bodies.len(), 1);
    assert_eq!(bodies[0]["results"], json!(["a", "b\"\u{e9}", "c"]));
    assert!(node(&cluster).is_idle());
}

#[test]
fn batch_echo_fails_if_a_reply_is_missing() {
    let mut cluster = start();
    cluster.receive("c1", json!({"type": "batch_echo", "msg_id": 7, "values": ["a", "b", "c"]}));
    cluster.take();
    cluster.receive("n1", json!({"type": "echo_ok", "echo": "b", "in_reply_to": 2}));
    cluster.pass_ms(10_000);
    assert_eq!(cluster.sent(), [(2000.0, message("c1", error(0, "an echo failed or timed out", 7, 4)))]);

    cluster.receive("c1", json!({"type": "batch_echo", "msg_id": 8, "values": ["a"]}));
    cluster.take();
    cluster.receive("n1", json!({"type": "echo_ok", "echo": 5, "in_reply_to": 5}));
    assert_eq!(cluster.bodies()[0]["code"], 0, "the echo is not a string");
    cluster.receive("c1", json!({"type": "batch_echo", "msg_id": 9, "values": []}));
    assert_eq!(
        cluster.bodies()[0],
        json!({"type": "batch_echo_ok", "results": [], "in_reply_to": 9, "msg_id": 7})
    );
    assert!(node(&cluster).is_idle());
}

#[test]
fn calls_without_a_callback_end_after_two_seconds() {
    let mut cluster = start();
    let request = json!({"type": "send_fire_forget", "msg_id": 7, "target": "n2", "payload": {"type": "echo", "msg_id": 99}});
    cluster.receive("c1", request.clone());
    assert_eq!(
        cluster.bodies(),
        [
            json!({"type": "echo", "msg_id": 1}),
            json!({"type": "send_fire_forget_ok", "pending": 1, "in_reply_to": 7, "msg_id": 2}),
        ]
    );
    cluster.pass(Duration::from_micros(1_999_999));
    cluster.receive("c1", json!({"type": "pending_count", "msg_id": 8}));
    assert_eq!(cluster.bodies()[0]["count"], 1);
    cluster.pass(Duration::from_micros(1));
    cluster.receive("c1", json!({"type": "pending_count", "msg_id": 9}));
    assert_eq!(cluster.bodies()[0]["count"], 0);
    assert_eq!(node(&cluster).counters().reaped, 1);

    cluster.receive("c1", request);
    cluster.receive("n2", json!({"type": "echo_ok", "in_reply_to": 5}));
    assert_eq!(node(&cluster).pending_calls(), 0, "a reply ends it as well");
}

#[test]
fn compute_backoff_returns_the_schedule() {
    let mut cluster = start();
    let mut request = |body: Value| {
        cluster.receive("c1", body);
        cluster.bodies().remove(0)
    };
    let body = request(json!({"type": "compute_backoff", "msg_id": 1, "max_retries": 4, "base_delay": 0.1}));
    let schedule: Vec<u64> = serde_json::from_value(body["schedule_ms"].clone()).unwrap();
    assert_eq!((schedule.len(), &body["retries"]), (4, &json!(4)));
    assert_eq!(body["total_ms"], json!(schedule.iter().sum::<u64>()));
    for (k, wait) in schedule.into_iter().enumerate() {
        let base = 100 << k;
        assert!((base..=base * 11 / 10).contains(&wait), "wait {k} is {wait} ms");
    }
    let body = request(
        json!({"type": "compute_backoff", "msg_id": 1, "max_retries": 80, "base_delay": 1, "max_delay": 3.5}),
    );
    let schedule = body["schedule_ms"].as_array().unwrap();
    assert!(schedule[2..].iter().all(|wait| *wait == 3500));
    // The default cap is 2 s. 10,000 is the maximum of retries.
    let body =
        request(json!({"type": "compute_backoff", "msg_id": 1, "max_retries": 10_000, "base_delay": 1}));
    let schedule = body["schedule_ms"].as_array().unwrap();
    assert_eq!(schedule.len(), 10_000);
    assert!(schedule[1..].iter().all(|wait| *wait == 2000), "{:?}", &schedule[..9]);
    let body = request(json!({"type": "compute_backoff", "msg_id": 1, "max_retries": 0, "base_delay": 1}));
    assert_eq!((&body["schedule_ms"], &body["total_ms"]), (&json!([]), &json!(0)));
    for (field, value) in [
        ("max_retries", json!(-1)),
        ("max_retries", json!(1.5)),
        ("max_retries", json!(10_001)),
        ("base_delay", json!(-0.1)),
        ("base_delay", json!("1")),
        ("max_delay", json!(-1)),
    ] {
        let mut invalid =
            json!({"type": "compute_backoff", "msg_id": 1, "max_retries": 3, "base_delay": 0.1});
        invalid[field] = value;
        let body = request(invalid);
        assert_eq!(body["code"], 12);
        assert!(body["text"].as_str().unwrap().starts_with(field), "{body}");
    }
}

#[test]
fn only_replies_of_the_called_node_count() {
    let mut cluster = start();
    cluster.receive("c1", proxy(7));
    cluster.take();
    let strays = [
        ("n3", json!(1)),
        ("c1", json!(1)),
        ("n1", json!(1)),
        ("n2", json!(0)),
        ("n2", json!(2)),
        ("n2", json!(-1)),
        ("n2", json!(i64::MIN)),
        ("n2", json!(u64::MAX)),
    ];
    for (n, (src, id)) in strays.into_iter().enumerate() {
        cluster.receive(src, json!({"type": "read_ok", "in_reply_to": id}));
        assert_eq!(node(&cluster).counters().unmatched_replies, n as u64 + 1, "{src} {id}");
    }
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": "1"}));
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 1.0}));
    assert_eq!(node(&cluster).counters().malformed, 2);
    assert!(cluster.take().is_empty(), "a reply never gets a response");
    assert_eq!(node(&cluster).pending_calls(), 1);
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 1}));
    assert_eq!(cluster.bodies()[0]["type"], "proxy_ok");
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 1}));
    assert!(cluster.take().is_empty(), "the duplicate is ignored");
}

/// The new call has the index of the old one in the table.
#[test]
fn a_late_reply_never_ends_a_newer_call() {
    let mut cluster = start();
    cluster.receive("c1", proxy(7));
    cluster.pass_ms(1000);
    cluster.receive("c2", proxy(8));
    cluster.take();
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 1}));
    assert!(cluster.take().is_empty());
    cluster.pass_ms(1000);
    assert_eq!(cluster.bodies(), [error(0, "RPC timeout", 8, 4)]);
}

#[test]
fn a_reply_at_the_time_of_the_retry_ends_the_call() {
    for answer_first in [true, false] {
        let mut cluster = start();
        cluster.receive("c1", relay("relay", 7));
        cluster.pass(Duration::from_micros(499_999));
        cluster.pause("n1");
        cluster.pass(Duration::from_micros(1));
        if !answer_first {
            cluster.resume("n1");
        }
        cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 1}));
        cluster.resume("n1");
        cluster.pass_ms(10_000);
        let bodies = cluster.bodies();
        assert_eq!(bodies.last().unwrap()["attempts"], if answer_first { 1 } else { 2 });
        assert_eq!(bodies.iter().filter(|body| body["type"] == "relay_ok").count(), 1);
    }
}

#[test]
fn a_resumed_node_handles_replies_before_timeouts() {
    let mut cluster = start();
    cluster.receive("c1", proxy(7));
    cluster.take();
    cluster.pause("n1");
    cluster.pass(Duration::from_secs(3));
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": 1}));
    cluster.resume("n1");
    assert_eq!(cluster.bodies()[0]["type"], "proxy_ok");
}

#[test]
fn a_response_after_the_timeout_of_the_client_is_dropped() {
    for (client, is_answered) in [("c1", false), ("n3", true)] {
        let mut cluster = start();
        cluster.receive(client, proxy(7));
        cluster.take();
        cluster.pause_for(Duration::from_millis(4501));
        assert_eq!(cluster.take().len(), usize::from(is_answered), "{client}");
        assert_eq!(node(&cluster).counters().late_answers, u64::from(!is_answered));
    }
}

#[test]
fn calls_to_unknown_nodes_fail() {
    let mut cluster = start();
    for target in ["n4", "c1", ""] {
        cluster
            .receive("c1", json!({"type": "proxy", "msg_id": 7, "target": target, "inner": {"type": "x"}}));
        assert_eq!(cluster.bodies()[0]["code"], 1);
    }
    for target in ["n1", "n3", "lin-kv", "seq-kv", "lww-kv", "lin-tso"] {
        cluster
            .receive("c1", json!({"type": "proxy", "msg_id": 7, "target": target, "inner": {"type": "x"}}));
        assert_eq!(cluster.sent()[0].1["dest"], target);
    }
    for inner in [json!({}), json!({"type": 5}), json!([]), json!(null)] {
        cluster.receive("c1", json!({"type": "proxy", "msg_id": 7, "target": "n2", "inner": inner}));
        assert_eq!(cluster.bodies()[0]["code"], 12, "{inner}");
    }
    let forged = json!({"type": "x", "in_reply_to": 3, "msg_id": 55, "a": 1});
    cluster.receive("c1", json!({"type": "proxy", "msg_id": 7, "target": "n2", "inner": forged}));
    let sent = cluster.bodies().remove(0);
    assert_eq!((sent.get("in_reply_to"), &sent["a"]), (None, &json!(1)));
    assert_ne!(sent["msg_id"], 55);
}

#[test]
fn calls_beyond_the_maximum_are_refused() {
    let config = Config { max_pending: 2, ..Config::default() };
    let mut cluster = n1(Messenger::default(), config);
    for id in 1..=3 {
        cluster.receive("c1", proxy(id));
    }
    let bodies = cluster.bodies();
    assert_eq!(bodies[2], error(11, "2 calls are pending, which is the maximum", 3, 3));
    cluster.receive("c1", json!({"type": "batch_echo", "msg_id": 4, "values": ["a"]}));
    assert_eq!(cluster.bodies()[0]["code"], 11);
    cluster.pass_ms(1000);
    cluster.take();
    cluster.receive("c1", proxy(5));
    assert_eq!(cluster.bodies()[0]["type"], "read", "the earlier calls have timed out");
    assert_eq!(node(&cluster).counters().calls_refused, 1);
}

#[test]
fn an_open_breaker_fails_fast() {
    let breaker = BreakerConfig { failures: 2, cool_down: Duration::from_secs(10), probes: 1 };
    let mut cluster = n1(Messenger::default(), Config { breaker: Some(breaker), ..Config::default() });
    for id in 1..=2 {
        cluster.receive("c1", proxy(id));
        cluster.pass_ms(1000);
    }
    cluster.take();
    cluster.receive("c1", proxy(3));
    let body = cluster.bodies().remove(0);
    assert_eq!((&body["code"], &body["in_reply_to"]), (&json!(11), &json!(3)));
    assert!(body["text"].as_str().unwrap().contains("breaker"), "{body}");
    cluster.receive("c1", json!({"type": "proxy", "msg_id": 4, "target": "n3", "inner": {"type": "x"}}));
    assert_eq!(cluster.bodies()[0]["type"], "x", "each peer has its own breaker");
    cluster.pass_ms(15_000);
    cluster.take();
    cluster.receive("c1", proxy(5));
    let probe = cluster.bodies().remove(0);
    assert_eq!(probe["type"], "read");
    cluster.receive("n2", json!({"type": "read_ok", "in_reply_to": probe["msg_id"]}));
    cluster.take();
    for id in 6..=9 {
        cluster.receive("c1", proxy(id));
        assert_eq!(cluster.bodies()[0]["type"], "read", "the breaker is closed");
    }
}

#[test]
fn a_batch_that_is_sent_in_part_fails() {
    let breaker = BreakerConfig { failures: 1, cool_down: Duration::from_secs(10), probes: 1 };
    let mut cluster = n1(Messenger::default(), Config { breaker: Some(breaker), ..Config::default() });
    let batch = |id: u64| json!({"type": "batch_echo", "msg_id": id, "values": ["a", "b"]});
    cluster.receive("c1", batch(1));
    cluster.pass_ms(2000);
    cluster.take();
    cluster.receive("c1", batch(2));
    let body = cluster.bodies().remove(0);
    assert_eq!((&body["code"], &body["in_reply_to"]), (&json!(11), &json!(2)), "the breaker is open");
    cluster.pass_ms(15_000);
    cluster.receive("c1", batch(3));
    let bodies = cluster.bodies();
    assert_eq!(
        (&bodies[0]["type"], &bodies[1]["code"], bodies.len()),
        (&json!("echo"), &json!(11), 2),
        "the breaker is half open"
    );
    cluster.receive("n1", json!({"type": "echo_ok", "echo": "a", "in_reply_to": bodies[0]["msg_id"]}));
    assert!(cluster.take().is_empty() && node(&cluster).is_idle());
}

#[test]
fn calls_without_a_callback_do_not_open_the_breaker() {
    let breaker = BreakerConfig { failures: 2, cool_down: Duration::from_secs(10), probes: 1 };
    let mut cluster = n1(Messenger::default(), Config { breaker: Some(breaker), ..Config::default() });
    for id in 1..=5 {
        cluster.receive(
            "c1",
            json!({"type": "send_fire_forget", "msg_id": id, "target": "n2", "payload": {"type": "x"}}),
        );
    }
    cluster.pass_ms(3000);
    cluster.take();
    cluster.receive("c1", proxy(6));
    assert_eq!(cluster.bodies()[0]["type"], "read");
}

#[test]
fn a_body_to_forward_needs_a_string_as_its_last_type() {
    let mut cluster = start();
    let line = r#"{"src":"c1","dest":"n1","body":{"type":"proxy","msg_id":1,"target":"n2","inner":{"type":"q","type":5}}}"#;
    cluster.tell_line("n1", line);
    assert_eq!(cluster.bodies()[0]["code"], 12);
}

#[test]
fn a_relay_makes_its_remaining_attempts_after_a_pause() {
    let mut cluster = start();
    cluster.receive("c1", relay("relay", 7));
    cluster.pause_for(Duration::from_millis(1800));
    cluster.pass_ms(2000);
    assert_eq!(cluster.times(), [0.0, 1800.0, 2300.0, 2800.0]);
    assert_eq!(cluster.bodies()[3]["text"], "RPC failed after 3 attempts");
}

#[test]
fn runs_with_the_same_seed_are_the_same() {
    let run = |seed| {
        let mut cluster = n1(Messenger::default(), Config { seed, ..Config::default() });
        for id in 1..50 {
            cluster.receive("c1", relay("backoff_relay", id));
            cluster.pass_ms(17);
        }
        cluster.pass_ms(10_000);
        cluster.sent()
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1), run(2));
}
