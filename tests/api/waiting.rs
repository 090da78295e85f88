//! Async code in handlers, timers and services, in virtual time.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;

use crate::one_node::{OneNode as _, message, n1};
use futures_util::future::{join_all, select};
use messenger::kv::{Cas, Kv, Lin, Lww, Seq, timestamp};
use messenger::node::{Config, Deferred, Node, TimerId};
use messenger::workbench::TestCluster;
use messenger::{Answer, Context, Duration, Handler, Policy, Request, RpcError};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A handler with one kind of async code per type of request.
#[derive(Default)]
struct Waiting {
    count: u64,
    ticks: u64,
    ticker: Option<TimerId>,
    kept: Option<Deferred>,
    /// Number of tasks that have ended or were dropped.
    gone: Rc<Cell<u32>>,
}

/// Increments a count when it is dropped.
struct CountDrop(Rc<Cell<u32>>);

impl Drop for CountDrop {
    fn drop(&mut self) {
        self.0.set(self.0.get() + 1);
    }
}

impl Handler for Waiting {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let count_drop = CountDrop(Rc::clone(&self.gone));
        match request.kind() {
            "in_turn" => cx.wait(request, async move |node| {
                let _count_drop = count_drop;
                let mut seen = Vec::new();
                for peer in ["n2", "n3"] {
                    let reply = node.call(peer, "read").await?;
                    seen.push(reply.body().integer("value")?);
                    node.with(|this: &mut Self, _| this.count += 1).await;
                }
                Ok(Answer::new("in_turn_ok").field("seen", seen))
            }),
            "at_once" => cx.wait(request, async |node| {
                let calls = ["n2", "n3"].map(|peer| node.call(peer, "read").into_future());
                let answered = join_all(calls).await.iter().filter(|outcome| outcome.is_ok()).count();
                Ok(Answer::new("at_once_ok").field("answered", answered))
            }),
            "sleep" => cx.wait(request, async |node| {
                node.sleep(Duration::from_millis(100)).await;
                Ok(Answer::new("sleep_ok"))
            }),
            "panic_at_once" => cx.wait(request, async |_| panic!("at once")),
            "panic_later" => cx.wait(request, async |node| {
                node.sleep(Duration::from_millis(1)).await;
                panic!("later")
            }),
            "panic_with" => cx.wait(request, async |node| {
                node.with(|_: &mut Self, _| panic!("with the node")).await;
                Ok(Answer::new("never"))
            }),
            "forge" => cx.wait(request, async |_| Ok(Answer::new("forge_ok").field("msg_id", 1))),
            "forget_to_answer" => {
                let _later = cx.defer(request);
                Ok(())
            }
            "wait_for_count" => cx.wait(request, async |node| {
                while node.with(|this: &mut Self, _| this.count).await == 0 {}
                Ok(Answer::new("wait_for_count_ok"))
            }),
            "count" => {
                self.count += 1;
                cx.reply(request, "count_ok").send()
            }
            "swap" => {
                let later = cx.defer(request);
                let other = self.kept.replace(later);
                drop(other);
                Err(RpcError::precondition_failed("second request"))
            }
            "start_ticks" => {
                self.ticker = Some(cx.every(Duration::from_millis(10), |this: &mut Self, cx| {
                    this.ticks += 1;
                    if this.ticks == 5 {
                        assert!(cx.cancel(this.ticker.take().unwrap()), "a timer can cancel itself");
                    }
                }));
                cx.reply(request, "start_ticks_ok").send()
            }
            "after" => {
                let later = cx.defer(request);
                let stopped = cx.after(Duration::from_millis(1), |_, _| panic!("a cancelled timer fired"));
                assert!(cx.cancel(stopped) && !cx.cancel(stopped));
                cx.after(Duration::from_millis(7), move |_, cx| cx.answer(later, "after_ok").send().unwrap());
                Ok(())
            }
            "drop_call" => cx.wait(request, async |node| {
                let call = node.call("n2", "read").into_future();
                let pause = pin!(node.sleep(std::time::Duration::from_millis(100)));
                drop(select(call, pause).await);
                let pending = node.with(|_, cx| cx.pending_calls()).await;
                Ok(Answer::new("drop_call_ok").field("pending", pending))
            }),
            _ => use_service(request, cx),
        }
    }
}

fn use_service(request: &Request<'_>, cx: &mut Context<'_, Waiting>) -> Result<(), RpcError> {
    match request.kind() {
        "lin" => cx.wait(request, async |node| {
            let kv = Kv::<Lin, _>::new(&node);
            let before: i64 = kv.read_or("k", 0).await?;
            let outcome = kv.try_cas_or_create("k", before, before + 1).await?;
            Ok(Answer::new("lin_ok").field("before", before).field("swapped", outcome == Cas::Swapped))
        }),
        "update" => cx.wait(request, async |node| {
            #[derive(Default, Deserialize, Serialize)]
            struct Document {
                count: i64,
            }
            let next = |document: &Document| Document { count: document.count + 1 };
            let document = Kv::<Lin, _>::new(&node).update("k", Document::default(), next).await?;
            Ok(Answer::new("update_ok").field("count", document.count))
        }),
        "seq" => cx.wait(request, async |node| {
            let kv = Kv::<Seq, _>::new(&node);
            kv.write(1, vec!["x"]).await?;
            let value: Vec<String> = kv.read(1).await?;
            Ok(Answer::new("seq_ok").field("value", value))
        }),
        "lww" => cx.wait(request, async |node| {
            let outcome = Kv::<Lww, _>::new(&node).try_cas("k", 1, 2).await?;
            Ok(Answer::new("lww_ok").field("missing", outcome == Cas::Missing))
        }),
        "tso" => {
            cx.wait(request, async |node| Ok(Answer::new("tso_ok").field("ts", timestamp(&node).await?)))
        }
        kind => Err(RpcError::not_supported(kind)),
    }
}

fn node(cluster: &TestCluster) -> &Node<Waiting> {
    cluster.node("n1")
}

fn start() -> TestCluster {
    n1(Waiting::default(), Config::default())
}

fn request(kind: &str) -> Value {
    json!({"type": kind, "msg_id": 7})
}

#[test]
fn async_code_makes_one_call_after_the_other() {
    let mut cluster = start();
    cluster.receive("c1", request("in_turn"));
    assert_eq!(cluster.sent(), [(0.0, message("n2", json!({"type": "read", "msg_id": 1})))]);
    cluster.pass_ms(300);
    cluster.receive("n2", json!({"type": "read_ok", "value": 5, "in_reply_to": 1}));
    assert_eq!(cluster.sent(), [(300.0, message("n3", json!({"type": "read", "msg_id": 2})))]);
    cluster.receive("n3", json!({"type": "read_ok", "value": 6, "in_reply_to": 2}));
    let answer = json!({"type": "in_turn_ok", "seen": [5, 6], "in_reply_to": 7, "msg_id": 3});
    assert_eq!(cluster.sent(), [(300.0, message("c1", answer))]);
    assert_eq!((node(&cluster).handler().count, node(&cluster).handler().gone.get()), (2, 1));
    assert!(node(&cluster).is_idle());
}

#[test]
fn the_error_of_a_call_is_the_response() {
    let mut cluster = start();
    cluster.receive("c1", request("in_turn"));
    cluster.receive("n2", json!({"type": "error", "code": 20, "text": "no such key", "in_reply_to": 1}));
    let bodies = cluster.bodies();
    assert_eq!((&bodies[1]["code"], &bodies[1]["text"]), (&json!(20), &json!("no such key")));
    cluster.receive("c1", request("in_turn"));
    cluster.receive("n2", json!({"type": "read_ok", "value": "5", "in_reply_to": 3}));
    let body = cluster.bodies().remove(1);
    assert_eq!(body["code"], 0, "the call to a peer may have had an effect");
    assert!(body["text"].as_str().unwrap().ends_with("value: expected an integer of 64 bits, found \"5\""));
    cluster.receive("c1", request("in_turn"));
    cluster.pass_ms(1000);
    assert_eq!(cluster.bodies()[1]["code"], 0);
    assert!(node(&cluster).is_idle());
}

#[test]
fn a_call_whose_future_is_dropped_is_cancelled() {
    let mut cluster = start();
    cluster.receive("c1", request("drop_call"));
    cluster.pass_ms(100);
    assert_eq!(cluster.bodies()[1]["pending"], 0);
}

/// A process ends after its stdin when the node is idle.
#[test]
fn a_node_with_a_background_loop_can_be_idle() {
    struct Heartbeat;
    impl Handler for Heartbeat {
        fn on_init(&mut self, cx: &mut Context<'_, Self>) {
            cx.spawn(async |node| {
                loop {
                    let _ = node.call("n2", "beat").await;
                    node.sleep(Duration::from_millis(200)).await;
                }
            })
            .unwrap();
        }

        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            cx.wait(request, async |node| {
                node.sleep(Duration::from_millis(100)).await;
                Ok(Answer::new("ok"))
            })
        }
    }
    let mut cluster = n1(Heartbeat, Config::default());
    let is_idle = |cluster: &TestCluster| cluster.node::<Heartbeat>("n1").is_idle();
    assert!(is_idle(&cluster));
    cluster.receive("c1", request("any"));
    assert!(!is_idle(&cluster), "a request is pending");
    cluster.pass_ms(100);
    assert!(is_idle(&cluster));
}

#[test]
fn async_code_can_make_concurrent_calls() {
    let mut cluster = start();
    cluster.receive("c1", request("at_once"));
    assert_eq!(cluster.bodies().len(), 2);
    cluster.receive("n3", json!({"type": "read_ok", "in_reply_to": 2}));
    cluster.pass_ms(1000);
    assert_eq!(cluster.bodies()[0]["answered"], 1);
}

#[test]
fn requests_are_handled_concurrently() {
    let mut cluster = start();
    for _ in 0..100 {
        cluster.receive("c1", request("in_turn"));
    }
    for id in (1..=100).rev() {
        cluster.receive("n2", json!({"type": "read_ok", "value": id, "in_reply_to": id}));
    }
    for id in 101..=200 {
        cluster.receive("n3", json!({"type": "read_ok", "value": id, "in_reply_to": id}));
    }
    let answers: Vec<_> = cluster.bodies().into_iter().filter(|body| body["type"] == "in_turn_ok").collect();
    assert_eq!(answers.len(), 100);
    assert!(answers.iter().all(|body| {
        let seen: Vec<i64> = serde_json::from_value(body["seen"].clone()).unwrap();
        seen[0] + seen[1] == 201
    }));
}

#[test]
fn a_panic_in_async_code_becomes_error_13() {
    for kind in ["panic_at_once", "panic_later", "panic_with", "forge", "forget_to_answer"] {
        let mut cluster = start();
        cluster.receive("c1", request(kind));
        cluster.pass_ms(10);
        let bodies = cluster.bodies();
        assert_eq!(bodies.len(), 1, "{kind}");
        assert_eq!((&bodies[0]["code"], &bodies[0]["in_reply_to"]), (&json!(13), &json!(7)), "{kind}");
        assert!(node(&cluster).is_idle());
        cluster.receive("c1", request("sleep"));
        cluster.pass_ms(100);
        assert_eq!(cluster.bodies()[0]["type"], "sleep_ok", "the node continues");
    }
}

#[test]
fn a_node_reads_while_a_task_polls() {
    let mut cluster = start();
    cluster.receive("c1", request("wait_for_count"));
    assert_eq!(
        cluster.node_mut::<Waiting>("n1").poll_timeout(),
        Some(cluster.now()),
        "the task can continue"
    );
    cluster.receive("c2", request("count"));
    let kinds: Vec<_> = cluster.bodies().into_iter().map(|body| body["type"].clone()).collect();
    assert_eq!(kinds, ["count_ok", "wait_for_count_ok"]);
    assert!(node(&cluster).is_idle());
}

#[test]
fn an_error_goes_to_the_client_of_the_failed_request() {
    let mut cluster = start();
    cluster.receive("c1", request("swap"));
    assert!(cluster.take().is_empty(), "the request is deferred");
    cluster.receive("c2", request("swap"));
    let sent = cluster.sent();
    assert_eq!(sent.len(), 1);
    assert_eq!(
        (&sent[0].1["dest"], &sent[0].1["body"]["code"]),
        (&json!("c1"), &json!(13)),
        "the first request was dropped, the second one is deferred"
    );
}

#[test]
fn tasks_are_limited_and_dropped_with_the_node() {
    let mut cluster = n1(Waiting::default(), Config { max_waiting: 2, ..Config::default() });
    for _ in 0..3 {
        cluster.receive("c1", request("in_turn"));
    }
    let bodies = cluster.bodies();
    assert_eq!((&bodies[2]["code"], bodies.len()), (&json!(11), 3));
    let gone = Rc::clone(&node(&cluster).handler().gone);
    assert_eq!(gone.get(), 1, "only the refused task was dropped");
    drop(cluster);
    assert_eq!(gone.get(), 3);
}

#[test]
fn timers_fire_when_they_are_due() {
    let mut cluster = start();
    cluster.receive("c1", request("after"));
    assert!(!node(&cluster).is_idle(), "the end of stdin waits for a timer that fires once");
    cluster.pass_ms(100);
    assert_eq!(cluster.times(), [7.0]);
    cluster.take();
    cluster.receive("c1", request("start_ticks"));
    assert!(node(&cluster).is_idle(), "but not for a periodic one");
    cluster.pass_ms(29);
    assert_eq!(node(&cluster).handler().ticks, 2);
    cluster.pass_ms(1000);
    assert_eq!(node(&cluster).handler().ticks, 5, "the timer cancelled itself");
    assert_eq!(cluster.node_mut::<Waiting>("n1").poll_timeout(), None);
}

#[test]
fn a_periodic_timer_fires_once_after_a_pause() {
    let mut cluster = start();
    cluster.receive("c1", request("start_ticks"));
    cluster.pause_for(Duration::from_millis(35));
    assert_eq!(node(&cluster).handler().ticks, 1);
    cluster.pass_ms(10);
    assert_eq!(node(&cluster).handler().ticks, 2);
}

#[test]
fn requests_to_services_have_the_right_fields() {
    let missing = json!({"type": "error", "code": 20, "text": "key does not exist"});
    let mut cluster = start();
    let mut exchange = |kind: &str, conversation: Vec<(&str, Value, Value)>| {
        cluster.receive("c1", request(kind));
        for (service, request, mut answer) in conversation {
            let (_, call) = cluster.sent().remove(0);
            let mut body = call["body"].clone();
            answer["in_reply_to"] = body.as_object_mut().unwrap().remove("msg_id").unwrap();
            assert_eq!((&call["dest"], &body), (&json!(service), &request));
            cluster.receive(service, answer);
        }
        cluster.bodies().remove(0)
    };
    let body = exchange(
        "lin",
        vec![
            ("lin-kv", json!({"type": "read", "key": "k"}), missing.clone()),
            (
                "lin-kv",
                json!({"type": "cas", "key": "k", "from": 0, "to": 1, "create_if_not_exists": true}),
                json!({"type": "cas_ok"}),
            ),
        ],
    );
    assert_eq!((&body["before"], &body["swapped"]), (&json!(0), &json!(true)));
    // The stored value has a field that the handler's type lacks.
    let stored = json!({"count": 4, "author": "n2"});
    let body = exchange(
        "update",
        vec![
            ("lin-kv", json!({"type": "read", "key": "k"}), json!({"type": "read_ok", "value": stored})),
            (
                "lin-kv",
                json!({"type": "cas", "key": "k", "from": stored, "to": {"count": 5}, "create_if_not_exists": true}),
                json!({"type": "cas_ok"}),
            ),
        ],
    );
    assert_eq!(body["count"], 5);
    let differs = json!({"type": "error", "code": 22, "text": "current value 9 is not 8"});
    let body = exchange(
        "lin",
        vec![
            ("lin-kv", json!({"type": "read", "key": "k"}), json!({"type": "read_ok", "value": 8})),
            (
                "lin-kv",
                json!({"type": "cas", "key": "k", "from": 8, "to": 9, "create_if_not_exists": true}),
                differs,
            ),
        ],
    );
    assert_eq!((&body["before"], &body["swapped"]), (&json!(8), &json!(false)));
    let body = exchange(
        "seq",
        vec![
            ("seq-kv", json!({"type": "write", "key": 1, "value": ["x"]}), json!({"type": "write_ok"})),
            ("seq-kv", json!({"type": "read", "key": 1}), json!({"type": "read_ok", "value": ["y", "z"]})),
        ],
    );
    assert_eq!(body["value"], json!(["y", "z"]));
    let body = exchange(
        "lww",
        vec![("lww-kv", json!({"type": "cas", "key": "k", "from": 1, "to": 2}), missing.clone())],
    );
    assert_eq!(body["missing"], true);
    let body = exchange("tso", vec![("lin-tso", json!({"type": "ts"}), json!({"type": "ts_ok", "ts": 41}))]);
    assert_eq!(body["ts"], 41);
    let body = exchange(
        "seq",
        vec![
            ("seq-kv", json!({"type": "write", "key": 1, "value": ["x"]}), json!({"type": "write_ok"})),
            ("seq-kv", json!({"type": "read", "key": 1}), missing),
        ],
    );
    assert_eq!(body["code"], 0, "the write has had an effect");
}

#[test]
fn calls_in_async_code_have_a_policy() {
    struct Retrying;
    impl Handler for Retrying {
        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            cx.wait(request, async |node| {
                let reply = node.call("n2", "x").policy(Policy::repeat(4, Duration::from_millis(50))).await?;
                Ok(Answer::new("ok").field("attempts", reply.attempts))
            })
        }
    }
    let mut cluster = n1(Retrying, Config::default());
    cluster.receive("c1", request("any"));
    cluster.pass_ms(120);
    assert_eq!(cluster.times(), [0.0, 50.0, 100.0]);
    cluster.receive("n2", json!({"type": "x_ok", "in_reply_to": 2}));
    assert_eq!(cluster.bodies().last().unwrap()["attempts"], 3);
}
