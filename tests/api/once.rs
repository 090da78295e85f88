//! Calls and deliveries that take effect once, step by step.

use messenger::boundary::dedup::DedupConfig;
use messenger::node::Node;
use messenger::store::{BadRecord, parse_record};
use messenger::workbench::TestCluster;
use messenger::workbench::test_cluster::Said;
use messenger::{
    Answer, Config, Context, Duration, FailedDelivery, Handler, Instant, Policy, Request, Result, RpcError,
};
use serde_json::{Value, json};

use crate::one_node::OneNode as _;

const RETRY: Policy = Policy::repeat(3, Duration::from_millis(100));

/// A sender and a receiver. A request to the receiver has the steps of its handler.
#[derive(Default)]
struct Account {
    /// The body of each request that has reached the handler.
    handled: Vec<String>,
    recovered: Vec<i64>,
    failed: Vec<(String, String, i64)>,
    is_busy: bool,
}

impl Handler for Account {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result {
        let peer = request.field::<Option<String>>("peer")?.unwrap_or_else(|| "n2".to_owned());
        match request.kind() {
            "once" | "plain" => {
                let (is_once, body) = (request.kind() == "once", request.object("body")?);
                return cx.wait(request, |node| {
                    let call = node.forward(&peer, body).policy(RETRY);
                    async move {
                        if is_once { call.exactly_once() } else { call }.await?;
                        Ok(Answer::new("ok"))
                    }
                });
            }
            "deliver" => {
                cx.deliver_with(&peer, &request.object("body")?)?;
                return cx.reply(request, "ok").send();
            }
            _ => self.handled.push(request.value().raw().to_owned()),
        }
        match request.kind() {
            "refuse" => return Err(RpcError::precondition_failed("no")),
            "busy" if !std::mem::replace(&mut self.is_busy, true) => {
                return Err(RpcError::temporarily_unavailable("later"));
            }
            "unanswered" => return Ok(()),
            "late record" => {
                return cx.wait(request, async |node| {
                    node.sleep(Duration::from_secs(1)).await;
                    node.with(|_, cx| cx.persist_with(&3)).await?;
                    Ok(Answer::new("ok"))
                });
            }
            "persist" | "persist and wait" => cx.persist_with(&1)?,
            "snapshot" => cx.snapshot_with(&2)?,
            _ => {}
        }
        if !request.kind().ends_with("wait") {
            return cx.reply(request, "ok").field("count", self.handled.len()).send();
        }
        cx.wait(request, async |node| {
            node.sleep(Duration::from_millis(150)).await;
            Ok(Answer::new("ok"))
        })
    }

    fn on_failed_delivery(&mut self, failed: FailedDelivery<'_>, _: &mut Context<'_, Self>) {
        self.failed.push((
            failed.peer.to_owned(),
            failed.request.value().raw().to_owned(),
            failed.error.code().0,
        ));
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.recovered.push(parse_record(record)?);
        Ok(())
    }
}

struct Pair(TestCluster);

impl Pair {
    fn new(config: &Config) -> Self {
        let mut cluster = TestCluster::of(["n1", "n2"]).with_played_network();
        for name in ["n1", "n2"] {
            cluster.start_with(name, Account::default(), config.clone());
        }
        Self(cluster)
    }

    /// Both nodes have a record.
    fn durable() -> Self {
        let mut pair = Self::new(&Config::default());
        for name in ["n1", "n2"] {
            pair.0.ask(name, json!({"type": "persist"}));
            pair.restart(name);
        }
        pair
    }

    fn restart(&mut self, name: &str) {
        self.0.kill(name);
        self.0.start(name, Account::default());
    }

    fn node(&self, name: &str) -> &Account {
        self.0.node::<Account>(name).handler()
    }

    /// Lets n1 send a request of a type in this way. Returns the first message of n1.
    fn send(&mut self, way: &str, kind: &str) -> Said {
        self.0.tell("c1", "n1", json!({"type": way, "msg_id": 1, "body": {"type": kind}}));
        self.0.take().remove(0)
    }

    fn next(&mut self) -> Said {
        self.0.next(Duration::from_secs(2)).unwrap()
    }

    /// Delivers a message, and returns the next one.
    fn pass(&mut self, message: &Said) -> Said {
        self.0.hand_on(message);
        self.next()
    }

    /// Delivers all messages, and returns the code of the response to the client.
    fn code(&mut self, mut message: Said) -> Value {
        while message.dest != "c1" {
            message = self.pass(&message);
        }
        message.body["code"].clone()
    }
}

/// The node n2, without a data folder.
struct Volatile(Node<Account>);

impl Volatile {
    fn new() -> Self {
        let mut node = Node::new(Account::default(), Config::default());
        let init = json!({"type": "init", "msg_id": 1, "node_id": "n2", "node_ids": ["n1", "n2"]});
        node.handle_bytes(
            Instant::START,
            format!("{}\n", json!({"src": "c1", "dest": "n2", "body": init})).as_bytes(),
        );
        Self(node)
    }

    /// Returns the body of the response.
    fn pass(&mut self, attempt: &Said) -> Value {
        let line = format!("{}\n", json!({"src": "n1", "dest": "n2", "body": attempt.body}));
        let mut response: Value =
            serde_json::from_slice(self.0.handle_bytes(Instant::START, line.as_bytes())).unwrap();
        response["body"].take()
    }
}

#[test]
fn a_retry_gets_the_first_response_and_the_handler_sees_no_name() {
    let dedup = Config { dedup: Some(DedupConfig::default()), ..Config::default() };
    for (way, config, runs) in
        [("once", &Config::default(), 1), ("plain", &dedup, 1), ("plain", &Config::default(), 2)]
    {
        let mut pair = Pair::new(config);
        let first = pair.send(way, "add");
        assert_eq!(first.body.get("$once").is_some(), runs == 1);
        pair.pass(&first);

        let second = pair.next();
        let response = pair.pass(&second);
        assert_eq!(
            (&response.body["in_reply_to"], &response.body["count"]),
            (&second.body["msg_id"], &json!(runs))
        );
        assert_eq!(pair.code(response), Value::Null);
        assert_eq!(
            pair.node("n2").handled[0],
            format!(r#"{{"type":"add","msg_id":{}}}"#, first.body["msg_id"])
        );
    }
}

#[test]
fn the_name_is_removed_at_any_place_and_in_any_spelling() {
    let mut pair = Pair::new(&Config::default());
    let bodies = [
        (
            r#"{"$once":"c1.0.0.0","type":"a","msg_id":1,"b":[{"$once":"x"}]}"#,
            r#"{"type":"a","msg_id":1,"b":[{"$once":"x"}]}"#,
        ),
        (
            r#"{ "type": "a", "b": {"c": 1}, "msg_id": 2 , "$once" : "c1.1.0.1" }"#,
            r#"{ "type": "a", "b": {"c": 1}, "msg_id": 2  }"#,
        ),
        (
            r#"{"type":"a","\u0024once":"c1.2.0.2","b":"é\n","msg_id":3}"#,
            r#"{"type":"a","b":"é\n","msg_id":3}"#,
        ),
    ];
    for (body, expected) in bodies {
        for _ in 0..2 {
            pair.0.tell_line("n2", &format!(r#"{{"src":"n1","dest":"n2","body":{body}}}"#));
        }
        assert_eq!(pair.node("n2").handled.last().unwrap(), expected);
    }
    assert_eq!(pair.node("n2").handled.len(), 3);
}

#[test]
fn the_field_of_a_client_or_with_another_text_is_data() {
    let mut pair = Pair::new(&Config::default());
    for (src, name) in [("c1", json!("c1.0.0.0")), ("n1", json!("daily")), ("n1", json!(5))] {
        for _ in 0..2 {
            pair.0.tell(src, "n2", json!({"type": "a", "msg_id": 1, "$once": name}));
        }
    }
    assert_eq!(pair.node("n2").handled.iter().filter(|body| body.contains("$once")).count(), 6);
}

#[test]
fn a_refusal_is_definite_after_a_timeout_only_with_a_folder_or_the_first_attempt() {
    for (has_folder, has_first, code) in [(true, false, 22), (false, true, 22), (false, false, 0)] {
        let (mut pair, mut volatile) = (Pair::new(&Config::default()), Volatile::new());
        let first = pair.send("once", "refuse");
        if has_first {
            volatile.pass(&first);
        }
        let second = pair.next();
        let refusal = if has_folder { pair.pass(&second).body } else { volatile.pass(&second) };
        pair.0.tell("n2", "n1", refusal);
        assert_eq!(pair.next().body["code"], code);
        assert_eq!(volatile.0.counters().syncs, 0);
    }
}

#[test]
fn a_peer_that_repeats_the_name_promises_nothing() {
    let mut pair = Pair::new(&Config::default());
    pair.send("once", "add");
    let second = pair.next();
    pair.0.reply(&second, json!({"type": "error", "code": 22, "$once": second.body["$once"]}));
    assert_eq!(pair.next().body["code"], 0);
}

#[test]
fn a_refusal_before_the_first_record_survives_a_kill() {
    let mut pair = Pair::new(&Config::default());
    let first = pair.send("once", "refuse");
    assert_eq!(pair.code(first.clone()), 22);
    pair.restart("n2");
    assert_eq!(pair.pass(&first).body["code"], 22);
    assert!(pair.node("n2").handled.is_empty() && pair.node("n2").recovered.is_empty());
}

#[test]
fn a_node_without_records_keeps_its_entries() {
    let mut pair = Pair::new(&Config::default());
    let first = pair.send("once", "add");
    pair.pass(&first);
    pair.restart("n2");
    let second = pair.next();
    assert_eq!((pair.code(second), pair.node("n2").handled.len()), (Value::Null, 0));
}

#[test]
fn only_a_later_attempt_runs_after_error_11() {
    let mut pair = Pair::durable();
    let first = pair.send("once", "busy");
    for _ in 0..2 {
        assert_eq!(pair.pass(&first).body["code"], 11);
    }
    assert_eq!(pair.node("n2").handled.len(), 1);
    let second = pair.next();
    assert_eq!((pair.code(second), pair.node("n2").handled.len()), (Value::Null, 2));
}

#[test]
fn an_attempt_waits_for_the_handler_of_an_earlier_one() {
    let mut pair = Pair::new(&Config::default());
    let first = pair.send("once", "wait");
    assert_eq!((pair.code(first), pair.node("n2").handled.len()), (Value::Null, 1));
    assert_eq!(pair.0.node::<Account>("n2").counters().duplicates_answered, 1);
}

#[test]
fn a_kill_ends_a_handler_for_good_only_after_its_first_record() {
    for (kind, code, runs) in [("persist and wait", json!(0), 0), ("wait", Value::Null, 1)] {
        let mut pair = Pair::durable();
        let first = pair.send("once", kind);
        let second = pair.pass(&first);
        pair.restart("n2");
        assert_eq!((pair.code(second), pair.node("n2").handled.len()), (code, runs), "{kind}");
    }
}

#[test]
fn a_snapshot_keeps_the_entries_and_recover_gets_none() {
    let mut pair = Pair::durable();
    let first = pair.send("once", "persist");
    let response = pair.pass(&first);
    pair.0.ask("n2", json!({"type": "snapshot"}));
    pair.restart("n2");

    assert_eq!(pair.pass(&first).body["count"], response.body["count"]);
    assert_eq!((&*pair.node("n2").recovered, pair.node("n2").handled.len()), (&[2][..], 0));
    assert!(pair.0.records("n2").eq([b"2"]));
}

#[test]
fn an_attempt_of_an_ended_call_never_runs() {
    let mut pair = Pair::new(&Config::default());
    let lost = pair.send("once", "lost");
    pair.0.sent_in_ms(1000);
    let later = pair.send("once", "add");
    pair.code(later);
    assert_eq!((&pair.pass(&lost).body["code"], pair.node("n2").handled.len()), (&json!(0), 1));
}

#[test]
fn a_restarted_sender_has_new_calls_even_with_the_same_msg_ids() {
    let config = Config { first_call_id: Some(0), ..Config::default() };
    let mut pair = Pair::new(&config);
    for runs in 1..=40 {
        let first = pair.send("once", "add");
        assert_eq!((pair.code(first), pair.node("n2").handled.len()), (Value::Null, runs));
        pair.0.kill("n1");
        pair.0.start_with("n1", Account::default(), config.clone());
    }
}

#[test]
fn a_service_gets_no_such_request() {
    for way in ["once", "deliver"] {
        let mut pair = Pair::durable();
        let response = pair.0.ask("n1", json!({"type": way, "peer": "lin-kv", "body": {"type": "read"}}));
        assert_eq!((&response["code"], pair.0.sent_in_ms(2000).len()), (&json!(10), 0));
    }
}

#[test]
fn a_delivery_keeps_its_name_through_many_restarts() {
    let mut pair = Pair::durable();
    let mut attempt = pair.send("deliver", "unanswered");
    for _ in 0..40 {
        assert_eq!(pair.pass(&attempt).body["type"], "delivered");
        let call = pair.send("once", "persist");
        pair.code(call);
        pair.restart("n1");
        attempt = pair.next();
    }
    let acknowledgement = pair.pass(&attempt);
    pair.0.hand_on(&acknowledgement);
    pair.0.ask("n1", json!({"type": "persist"}));
    pair.restart("n1");

    assert_eq!(pair.0.sent_in_ms(5000), []);
    assert_eq!(pair.node("n2").handled.iter().filter(|body| body.contains("unanswered")).count(), 1);
}

#[test]
fn the_handler_of_the_sender_gets_a_refused_delivery() {
    let mut pair = Pair::durable();
    let attempt = pair.send("deliver", "refuse");
    let refusal = pair.pass(&attempt);
    pair.0.hand_on(&refusal);
    assert_eq!(pair.node("n1").failed, [("n2".to_owned(), r#"{"type":"refuse"}"#.to_owned(), 22)]);
    assert_eq!(pair.0.sent_in_ms(5000), []);
}

#[test]
fn a_full_backlog_refuses_a_delivery_and_saves_nothing() {
    let mut pair = Pair::new(&Config { max_deliveries: 2, max_pending: 1, ..Config::default() });
    for (peer, kind, code) in [("n2", "a", None), ("n2", "b", None), ("n2", "c", Some(11)), ("n1", "d", None)]
    {
        let response = pair.0.ask("n1", json!({"type": "deliver", "peer": peer, "body": {"type": kind}}));
        assert_eq!(response["code"].as_i64(), code);
    }
    pair.0.take();
    pair.restart("n1");
    let kinds: Vec<_> = pair.0.bodies().iter().map(|body| body["type"].clone()).collect();
    assert_eq!(kinds, ["d", "a", "b"]);
}

#[test]
fn a_handler_that_outlasts_its_call_does_not_run_again() {
    let mut pair = Pair::durable();
    let request = |kind, name| json!({"type": kind, "msg_id": 1, "$once": name});
    for (kind, name) in [("late record", "c1.0.0.0"), ("refuse", "c1.1.0.1"), ("refuse", "c1.1.1.0")] {
        pair.0.tell("n1", "n2", request(kind, name));
    }
    pair.0.pass_ms(1500);
    pair.restart("n2");
    pair.0.tell("n1", "n2", request("late record", "c1.0.0.0"));
    assert_eq!((&*pair.node("n2").recovered, pair.node("n2").handled.len()), (&[1, 3][..], 0));
}

#[test]
fn a_resumed_delivery_runs_after_error_11() {
    let mut pair = Pair::durable();
    pair.send("deliver", "busy");
    let late = (0..5).map(|_| pair.next()).last().unwrap();
    assert_eq!(pair.pass(&late).body["code"], 11);
    pair.restart("n1");
    let resumed = pair.next();
    assert_eq!(pair.pass(&resumed).body["type"], "ok");
}

#[test]
fn the_refusal_of_a_resumed_delivery_is_definite_only_with_a_folder() {
    for (has_folder, code) in [(true, 22), (false, 0)] {
        let mut pair = Pair::new(&Config::default());
        pair.send("deliver", "refuse");
        pair.restart("n1");
        let resumed = pair.next();
        let refusal = if has_folder { pair.pass(&resumed).body } else { Volatile::new().pass(&resumed) };
        pair.0.tell("n2", "n1", refusal);
        assert_eq!(pair.node("n1").failed[0].2, code);
    }
}

#[test]
fn a_shutdown_does_not_end_a_named_request() {
    let mut pair = Pair::durable();
    let attempt = pair.send("deliver", "wait");
    pair.0.hand_on(&attempt);
    let (now, mut out) = (pair.0.time_of("n2"), messenger::wire::out::OutBuffer::new());
    let node = pair.0.node_mut::<Account>("n2");
    assert!(node.shut_down(now, &mut out) && out.is_empty() && node.poll_persist().is_none());
}

#[test]
fn a_forwarded_request_has_no_name_of_its_client() {
    let mut pair = Pair::new(&Config::default());
    pair.0.tell(
        "c1",
        "n1",
        json!({"type": "plain", "msg_id": 1, "body": {"type": "add", "$once": "c1.0.0.0"}}),
    );
    assert_eq!(pair.next().body.get("$once"), None);
}

#[test]
fn deliveries_leave_the_places_of_other_calls() {
    let mut pair = Pair::new(&Config { max_pending: 1, ..Config::default() });
    (0..3).for_each(|_| drop(pair.send("deliver", "add")));
    assert_eq!(pair.send("plain", "add").dest, "n2");
}

#[test]
fn a_call_without_a_policy_is_retried_until_shortly_before_its_client_times_out() {
    for (answer_within, end) in [(4500, 4000.0), (900, 800.0)] {
        for form in ["callback", "await", "quorum"] {
            let handler = messenger::handler_fn(move |request, cx| {
                if form == "callback" {
                    let later = cx.defer(request);
                    let call = cx.call("n2", "add").exactly_once();
                    return Ok(
                        call.then(|_, outcome, cx| cx.answer_error(later, &outcome.unwrap_err().into()))?
                    );
                }
                cx.wait(request, async move |node| {
                    match form {
                        "await" => drop(node.call("n2", "add").exactly_once().await?),
                        _ => drop(node.quorum("add").to(["n2"]).needs(1).exactly_once().await?),
                    }
                    Ok(Answer::new("ok"))
                })
            });
            let config = Config { answer_within: Duration::from_millis(answer_within), ..Config::default() };
            let mut cluster = crate::one_node::n1(handler, config);
            cluster.receive("c1", json!({"type": "add", "msg_id": 1}));
            cluster.pass_ms(10_000);
            let times = cluster.times();
            assert!(times.len() > 3 && (times.last().unwrap() - end).abs() < 2.0, "{form}: {times:?}");
            assert_eq!(cluster.bodies().last().unwrap()["code"], 0);
        }
    }
}

#[test]
fn a_delivery_that_an_earlier_sender_has_given_up_never_runs() {
    let mut pair = Pair::durable();
    // A wrong `peer` gives error 12. Version 0.3.0 then ends the delivery, and marks no attempt.
    for (name, peer, runs) in
        [("d1.0.0.0", json!(5), 0), ("d1.0.1.0", json!("n1"), 0), ("d1.0.02.0", json!("n1"), 1)]
    {
        pair.0.tell("n1", "n2", json!({"type": "add", "peer": peer, "msg_id": 1, "$once": name}));
        assert_eq!(pair.node("n2").handled.len(), runs);
    }
}
