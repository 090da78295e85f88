//! Which handlers of named requests run again, and what a node stores of them. The test plays the sender n2.

use std::mem;

use messenger::node::Deferred;
use messenger::store::BadRecord;
use messenger::workbench::TestCluster;
use messenger::{Answer, Config, Context, Duration, Handler, Request, Result, RpcError};
use serde_json::{Value, json};

use crate::one_node::{OneNode as _, n1};

const MINUTE: Duration = Duration::from_secs(60);

/// The type of a request names the steps of its handler.
#[derive(Default)]
struct Receiver {
    runs: Vec<String>,
    is_changed: bool,
    panics_at_turn_end: bool,
    spawns_at_turn_end: bool,
    deferred: Vec<Deferred>,
}

impl Handler for Receiver {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result {
        let kind = request.kind().to_owned();
        let msg_id = request.msg_id.unwrap().as_str().to_owned();
        self.runs.push(kind.clone());
        match &*kind {
            "record" => return cx.persist_with(&1),
            "large" => return cx.reply(request, "ok").field("text", "x".repeat(10_000)).send(),
            "malformed after a record" => {
                cx.persist_with(&1)?;
                return Err(RpcError::malformed("too late"));
            }
            "reply_for" => return cx.reply_for("n2", &msg_id, "error").field("code", 22).send(),
            "later reply_for" | "deferred reply_for" => {
                self.deferred.extend(kind.starts_with("deferred").then(|| cx.defer(request)));
                cx.after(Duration::from_millis(5), move |_, cx| {
                    cx.reply_for("n2", &msg_id, "ok").send().unwrap();
                });
                return Ok(());
            }
            "panic" => {
                cx.persist_with(&1)?;
                panic!("a bug");
            }
            "panic after the response" => {
                cx.reply(request, "ok").send()?;
                panic!("a bug");
            }
            "panic in a timer" => {
                let later = cx.defer(request);
                cx.after(Duration::from_millis(5), move |_, _| panic!("a bug with {later:?}"));
                return Ok(());
            }
            "panic at the turn's end" => self.panics_at_turn_end = true,
            "turn's end" => self.is_changed = true,
            "task of the turn's end" => self.spawns_at_turn_end = true,
            "message" => cx.message("n3", "note").send()?,
            "callback" => cx.call("lin-kv", "read").then(|_, _, _| {})?,
            _ => {}
        }
        cx.wait(request, async move |node| {
            match &*kind {
                "state" => node.state(|_| {}),
                "with" => node.with(|_, _| {}).await,
                "call" => drop(node.call("n3", "add").await),
                "panic in a task" => panic!("a bug"),
                "panic in a condition" => node.until(|_| panic!("a bug")).await,
                _ => {}
            }
            node.sleep(Duration::from_secs(2)).await;
            node.call("lin-kv", "read").await?;
            node.sleep(MINUTE).await;
            Ok(Answer::new("ok"))
        })
    }

    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        assert!(!self.panics_at_turn_end, "a bug");
        if mem::take(&mut self.spawns_at_turn_end) {
            cx.spawn(async |node| Ok(node.call("lin-kv", "write").await.map(drop)?)).unwrap();
        }
        if mem::take(&mut self.is_changed) {
            cx.snapshot_with(&1).unwrap();
        }
    }

    fn recover(&mut self, _: &[u8]) -> Result<(), BadRecord> {
        Ok(())
    }
}

fn start() -> TestCluster {
    n1(Receiver::default(), Config::default())
}

/// Sends an attempt. Returns its immediate response, or `null`.
fn attempt(cluster: &mut TestCluster, kind: &str, name: &str) -> Value {
    cluster.receive("n2", json!({"type": kind, "msg_id": 1, "$once": name}));
    let responses = cluster.said().filter(|message| message.dest == "n2");
    let response = responses.last().map_or(Value::Null, |message| message.body.clone());
    if !response.is_null() {
        cluster.take();
    }
    response
}

fn runs(cluster: &TestCluster, kind: &str) -> usize {
    cluster.node::<Receiver>("n1").handler().runs.iter().filter(|run| *run == kind).count()
}

#[test]
fn after_a_kill_only_a_handler_without_an_effect_of_its_own_runs_again() {
    // Whether it runs again in an idle node, and after a record of another request.
    let cases = [
        ("sleep", [true, true]),
        ("state", [true, false]),
        ("with", [true, false]),
        ("callback", [true, false]),
        ("message", [false, false]),
        ("call", [false, false]),
        ("turn's end", [false, false]),
        ("task of the turn's end", [false, false]),
    ];
    for (kind, expected) in cases {
        for (has_record, runs_again) in [false, true].into_iter().zip(expected) {
            let mut cluster = start();
            attempt(&mut cluster, kind, "c7.0.0.0");
            cluster.pass_ms(1500);
            if has_record {
                cluster.receive("c1", json!({"type": "record", "msg_id": 1}));
            }
            cluster.restart(Receiver::default());

            let code = attempt(&mut cluster, kind, "c7.0.01.0")["code"].as_i64();
            let expected = if runs_again { (1, None) } else { (0, Some(0)) };
            assert_eq!((runs(&cluster, kind), code), expected, "{kind}, {has_record}");
        }
    }
}

#[test]
fn a_call_that_has_failed_definitely_is_no_effect() {
    let mut cluster = start();
    attempt(&mut cluster, "call", "c7.0.0.0");
    let call = cluster.take().remove(0);
    cluster.reply(&call, json!({"type": "error", "code": 22}));
    cluster.restart(Receiver::default());
    attempt(&mut cluster, "call", "c7.0.01.0");
    assert_eq!(runs(&cluster, "call"), 1);
}

#[test]
fn an_error_that_is_passed_on_is_final_only_after_an_effect() {
    for kind in ["sleep", "state", "with", "callback", "message", "call", "turn's end"] {
        for code in [11, 13] {
            let mut cluster = start();
            attempt(&mut cluster, kind, "d7.0.0.0");
            cluster.take();
            let read = cluster.next(MINUTE).unwrap();
            cluster.reply(&read, json!({"type": "error", "code": code}));
            let has_effect = kind != "sleep";
            assert_eq!(
                cluster.bodies()[0]["code"],
                if has_effect && code == 11 { 0 } else { code },
                "{kind}"
            );

            attempt(&mut cluster, kind, "d7.0.01.0");
            assert_eq!(runs(&cluster, kind), if has_effect { 1 } else { 2 }, "{kind}, {code}");
        }
    }
}

#[test]
fn error_12_after_an_effect_ends_a_delivery() {
    let (mut cluster, kind) = (start(), "malformed after a record");
    for name in ["d7.0.0.0", "d7.0.01.0"] {
        assert_eq!((&attempt(&mut cluster, kind, name)["code"], runs(&cluster, kind)), (&json!(0), 1));
    }
}

#[test]
fn a_panic_saves_its_error_and_nothing_else() {
    let places =
        ["", " after the response", " in a timer", " in a task", " in a condition", " at the turn's end"];
    for kind in places.map(|place| format!("panic{place}")) {
        let mut cluster = start();
        attempt(&mut cluster, &kind, "d7.0.0.0");
        cluster.pass_ms(10);
        assert!(cluster.node::<Receiver>("n1").halted().is_some() && cluster.take().is_empty(), "{kind}");

        cluster.restart(Receiver::default());
        assert_eq!(attempt(&mut cluster, &kind, "d7.0.01.0")["code"], 13, "{kind}");
        assert_eq!((runs(&cluster, &kind), cluster.records("n1").count()), (0, 0), "{kind}");
    }
}

#[test]
fn the_deliveries_of_a_turn_with_a_panic_keep_their_order() {
    let mut cluster = start();
    for (kind, name) in [("panic", "d7.1.0.01"), ("record", "d7.0.0.0")] {
        attempt(&mut cluster, kind, name);
    }
    cluster.restart(Receiver::default());
    for (kind, name) in [("panic", "d7.1.01.01"), ("large", "d7.2.01.02"), ("record", "d7.0.01.0")] {
        attempt(&mut cluster, kind, name);
    }
    assert_eq!(cluster.node::<Receiver>("n1").handler().runs, ["record", "large"]);
}

#[test]
fn saved_entries_alone_do_not_halt_a_node_at_a_panic() {
    let handler = || messenger::handler_fn(|request, _| panic!("a bug in {}", request.kind()));
    let mut cluster = n1(handler(), Config::default());
    for name in ["c7.0.0.0", "c7.1.0.0"] {
        assert_eq!(attempt(&mut cluster, "add", name)["code"], 13);
        cluster.restart(handler());
    }
}

#[test]
fn a_response_by_reply_for_is_stored() {
    let cases =
        [("reply_for", "d", "error"), ("later reply_for", "c", "ok"), ("deferred reply_for", "d", "ok")];
    for (kind, series, response) in cases {
        let mut cluster = start();
        cluster.receive("n2", json!({"type": kind, "msg_id": 5, "$once": format!("{series}7.0.0.0")}));
        cluster.pass_ms(10);
        assert_eq!(cluster.bodies().iter().map(|body| &body["type"]).collect::<Vec<_>>(), [response]);

        cluster.restart(Receiver::default());
        assert_eq!(attempt(&mut cluster, kind, &format!("{series}7.0.01.0"))["type"], response, "{kind}");
    }
}

#[test]
fn only_a_marked_attempt_gets_the_response_running() {
    let mut cluster = start();
    let responses = ["c7.0.0.0", "c7.0.1.0", "c7.0.02.0"].map(|name| attempt(&mut cluster, "sleep", name));
    assert_eq!(
        responses.map(|response| response["type"].clone()),
        [Value::Null, Value::Null, json!("running")]
    );
}

#[test]
fn no_late_copy_runs_after_a_thousand_starts_of_its_sender() {
    for (series, dropped) in [("c", "error"), ("d", "delivered")] {
        let mut cluster = start();
        // Call 1 of each start has not arrived.
        for start in 0..1000 {
            let kind = if start < 150 { "large" } else { "record" };
            attempt(&mut cluster, kind, &format!("{series}{start}.0.0.0"));
            attempt(&mut cluster, kind, &format!("{series}{start}.2.0.2"));
        }
        cluster.restart(Receiver::default());

        for name in ["0.0.0.0", "0.3.0.0.0.2", "0.2.0.2"] {
            let kind = if name.starts_with("0.3") { "record" } else { "large" };
            let response = attempt(&mut cluster, kind, &format!("{series}{name}"));
            assert!(kind == "record" || response["type"] == dropped, "{response}");
        }
        attempt(&mut cluster, "record", &format!("{series}1.1.0.1"));
        assert_eq!(cluster.node::<Receiver>("n1").handler().runs, ["record", "record"]);

        let stored = (0..150).map(|start| attempt(&mut cluster, "large", &format!("{series}{start}.2.0.2")));
        let whole = stored.filter(|response| response["type"] == "ok").count();
        assert!((30..=52).contains(&whole), "{whole} starts have responses of 20 kB");
    }
}

#[test]
fn a_held_delivery_stays_held_as_an_exception_to_the_floor() {
    let mut cluster = start();
    for name in ["d7.1.0.01", "d7.5.0.00.0.1.4"] {
        assert_eq!(attempt(&mut cluster, "record", name)["type"], "held");
    }
    attempt(&mut cluster, "record", "d7.0.0.0");
    assert_eq!(
        (runs(&cluster, "record"), cluster.node::<Receiver>("n1").counters().duplicates_answered),
        (2, 0)
    );
}

#[test]
#[ignore = "slow"]
fn a_full_receiver_holds_the_first_deliveries() {
    let (mut cluster, text) = (start(), "x".repeat(1 << 20));
    for number in (0..=40).rev() {
        let name = format!("d7.{number}.0.0{number}");
        cluster.receive("n2", json!({"type": "record", "text": text, "msg_id": number, "$once": name}));
    }
    assert_eq!(runs(&cluster, "record"), 1 + 31);
}
