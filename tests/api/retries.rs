//! A call with several attempts has a definite error only if no attempt can take effect.

use messenger::kv::{Kv, Lin};
use messenger::node::Config;
use messenger::nodes::course::Messenger;
use messenger::nodes::lin_kv::LinKv;
use messenger::workbench::TestCluster;
use messenger::{Answer, Duration, Handler, Policy, RetryOn, handler_fn};
use serde_json::{Value, json};

use crate::one_node::{OneNode as _, n1};

const WAIT: Duration = Duration::from_millis(100);
const TWICE: Policy = Policy::repeat(2, WAIT);

/// Starts a node, and sends it a request of a client. The node's attempts have the `msg_id`s 1, 2 and so on.
fn started(handler: impl Handler, config: Config, mut request: Value) -> TestCluster {
    let mut cluster = n1(handler, config);
    request["msg_id"] = 7.into();
    cluster.receive("c1", request);
    cluster
}

fn calling_with(policy: Policy, config: Config) -> TestCluster {
    let forward = handler_fn(move |request, cx| {
        cx.wait(request, |node| {
            let call = node.forward("n2", request.value()).policy(policy);
            async move { Ok(Answer::new("add_ok").field("attempts", call.await?.attempts)) }
        })
    });
    started(forward, config, json!({"type": "add"}))
}

fn calling(policy: Policy) -> TestCluster {
    calling_with(policy, Config::default())
}

fn error(attempt: u64, code: i64) -> Value {
    json!({"type": "error", "code": code, "text": "not the leader", "in_reply_to": attempt})
}

/// Lets all timeouts pass, and returns the only response to the client.
fn response(cluster: &mut TestCluster) -> Value {
    cluster.pass_ms(4000);
    let mut responses: Vec<_> = cluster.take().into_iter().filter(|message| message.dest == "c1").collect();
    assert_eq!(responses.len(), 1, "{responses:?}");
    responses.remove(0).body
}

#[test]
fn a_definite_error_after_a_timeout_is_indeterminate_and_keeps_its_text() {
    for code in [11, 20, 22, 30] {
        let mut cluster = calling(TWICE);
        cluster.pass(WAIT);
        cluster.receive("n2", error(2, code));

        let response = response(&mut cluster);
        assert_eq!(response["code"], 0);
        let text = response["text"].as_str().unwrap();
        assert!(text.contains(&code.to_string()) && text.ends_with("not the leader"), "{text}");
    }
}

#[test]
fn a_definite_error_after_an_indefinite_error_is_indeterminate() {
    // The network can duplicate an attempt, which then gets two errors.
    for codes in [&[13][..], &[13, 11], &[11, 13]] {
        let mut cluster = calling(TWICE);
        for &code in codes {
            cluster.receive("n2", error(1, code));
        }
        cluster.pass(WAIT);
        cluster.receive("n2", error(2, 11));
        assert_eq!(response(&mut cluster)["code"], 0, "{codes:?}");
    }
}

#[test]
fn a_call_is_definite_if_each_attempt_is_refused() {
    for is_late in [false, true] {
        let mut cluster = calling(TWICE);
        cluster.pass_ms(if is_late { 150 } else { 50 });
        cluster.receive("n2", error(1, 11));
        cluster.pass_until(messenger::Instant::START + Duration::from_millis(160));
        cluster.receive("n2", error(2, 22));
        assert_eq!(response(&mut cluster)["code"], 22);
    }
}

#[test]
fn an_error_of_an_earlier_attempt_does_not_apply_to_the_current_one() {
    for code in [11, 22] {
        let mut cluster = calling(TWICE);
        cluster.pass(WAIT);
        cluster.receive("n2", error(1, code));
        cluster.receive("n2", error(1, code));
        assert_eq!(response(&mut cluster)["code"], 0);
    }
}

#[test]
fn the_last_attempt_can_succeed_after_a_late_refusal() {
    let mut cluster = calling(TWICE);
    cluster.pass(WAIT);
    cluster.receive("n2", error(1, 11));
    cluster.receive("n2", json!({"type": "add_ok", "in_reply_to": 2}));
    assert_eq!(response(&mut cluster)["attempts"], 2);
}

#[test]
fn a_duplicate_refusal_does_not_repeat_an_attempt_that_timed_out() {
    let mut cluster = calling(Policy { retry: RetryOn::Unavailable, ..Policy::repeat(3, WAIT) });
    cluster.receive("n2", error(1, 11));
    cluster.pass(WAIT);
    cluster.receive("n2", error(1, 11));
    assert_eq!(response(&mut cluster)["text"], "no reply after 2 attempts");
}

#[test]
fn a_deadline_does_not_make_a_call_definite() {
    let mut cluster = calling(Policy { deadline: Duration::from_millis(150), ..Policy::repeat(9, WAIT) });
    cluster.pass(WAIT);
    cluster.receive("n2", error(2, 11));

    let response = response(&mut cluster);
    assert_eq!(response["code"], 0);
    assert!(response["text"].as_str().unwrap().starts_with("one of 2 attempts"), "{response}");
}

#[test]
fn relay_is_indeterminate_after_a_timeout() {
    let relay = json!({"type": "relay", "target": "n2", "payload": {"type": "cas"}});
    let mut cluster = started(Messenger::default(), Config::default(), relay);
    cluster.pass_ms(500);
    cluster.receive("n2", error(2, 22));
    assert_eq!(response(&mut cluster)["code"], 0);
}

#[test]
fn a_retried_read_reports_a_missing_key() {
    let mut cluster = started(LinKv::default(), Config::default(), json!({"type": "read", "key": 1}));
    cluster.pass_ms(400);
    cluster.receive("lin-kv", error(2, 20));
    assert_eq!(response(&mut cluster)["code"], 20);
}

#[test]
fn a_request_beyond_the_limit_of_lin_kv_is_refused_without_a_call() {
    let config = Config { max_waiting: 1, ..Config::default() };
    let mut cluster = started(LinKv::default(), config, json!({"type": "read", "key": 1}));
    let sent = cluster.deliver("c2", &json!({"type": "write", "key": 1, "value": 2, "msg_id": 1}));
    assert_eq!(sent.iter().map(|(_, body)| &body["code"]).collect::<Vec<_>>(), [11]);
}

#[test]
fn an_update_creates_a_key_after_a_retried_read() {
    let update = handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            Kv::<Lin, _>::new(&node).update("sum", 0, |sum| sum + 5).await?;
            Ok(Answer::new("add_ok"))
        })
    });
    let mut cluster = started(update, Config::default(), json!({"type": "add"}));
    cluster.pass_ms(1000);
    assert_eq!(cluster.deliver("lin-kv", &error(2, 20))[0].1["to"], 5);
}
