//! A circuit breaker counts the results of calls. `outages.rs` tests how it stops retries.

use messenger::node::Config;
use messenger::rpc::breaker::BreakerConfig;
use messenger::workbench::TestCluster;
use messenger::workbench::test_cluster::Said;
use messenger::{Answer, Duration, Policy, handler_fn};
use serde_json::json;

use crate::one_node::{OneNode as _, n1};

/// Starts a node that calls n2 with five attempts of 100 ms. One failed call opens its breaker.
fn start() -> TestCluster {
    let handler = handler_fn(|request, cx| {
        let is_quorum = request.kind() == "quorum";
        cx.wait(request, async move |node| {
            let policy = Policy::repeat(5, Duration::from_millis(100));
            if is_quorum {
                node.quorum("ask").to(["n2", "n3"]).needs(1).policy(policy).await?;
            } else {
                node.call("n2", "ask").policy(policy).await?;
            }
            Ok(Answer::new("done"))
        })
    });
    let breaker = BreakerConfig { failures: 1, ..BreakerConfig::default() };
    n1(handler, Config { breaker: Some(breaker), ..Config::default() })
}

/// Sends a request, and returns what the node sends at once.
fn request(cluster: &mut TestCluster, kind: &str) -> Vec<Said> {
    cluster.take();
    cluster.receive("c1", json!({"type": kind, "msg_id": 1}));
    cluster.take()
}

/// Whether two calls at once are sent.
fn is_closed(cluster: &mut TestCluster) -> bool {
    (0..2).all(|_| request(cluster, "call")[0].dest == "n2")
}

/// Returns a node whose next call is a probe, and the first attempt of its failed call.
fn after_cool_down() -> (TestCluster, Said) {
    let mut cluster = start();
    let attempt = request(&mut cluster, "call").remove(0);
    cluster.pass_ms(600);
    assert_eq!(request(&mut cluster, "call")[0].body["code"], 11);
    cluster.pass_ms(1500);
    (cluster, attempt)
}

#[test]
fn a_response_within_the_policy_keeps_or_makes_it_closed() {
    // A peer that has sent nothing for a cool-down gets one retry in each.
    for (mut cluster, retries) in [(start(), 4), (after_cool_down().0, 1)] {
        let attempt = request(&mut cluster, "call").remove(0);
        assert_eq!(cluster.sent_in_ms(450).len(), retries);
        cluster.reply(&attempt, json!({"type": "ask_ok"}));
        assert_eq!(cluster.bodies()[0]["type"], "done");
        assert!(is_closed(&mut cluster));
    }
}

#[test]
fn a_refusal_counts_only_if_it_ends_its_call() {
    for (refusals, stays_closed) in [(4, true), (5, false)] {
        let mut cluster = start();
        let mut attempt = request(&mut cluster, "call").remove(0);
        for _ in 0..refusals {
            cluster.reply(&attempt, json!({"type": "error", "code": 11}));
            cluster.pass_ms(100);
            attempt = cluster.take().remove(0);
        }
        assert_eq!(is_closed(&mut cluster), stays_closed);
    }
}

#[test]
fn the_response_to_a_probe_that_a_quorum_has_cancelled_closes_it() {
    for (response, closes) in
        [(json!({"type": "ask_ok"}), true), (json!({"type": "error", "code": 11}), false)]
    {
        let (mut cluster, _) = after_cool_down();
        let calls = request(&mut cluster, "quorum");
        cluster.reply(&calls[1], json!({"type": "ask_ok"}));
        assert_eq!(cluster.bodies()[0]["type"], "done");

        cluster.reply(&calls[0], response);
        assert_eq!(is_closed(&mut cluster), closes);
    }
}

#[test]
fn a_late_response_closes_it_unless_that_is_a_refusal() {
    for (response, closes) in
        [(json!({"type": "ask_ok"}), true), (json!({"type": "error", "code": 11}), false)]
    {
        let (mut cluster, failed) = after_cool_down();
        assert_eq!(request(&mut cluster, "call")[0].dest, "n2");
        cluster.reply(&failed, response);
        assert_eq!(is_closed(&mut cluster), closes);
    }
}

#[test]
fn other_messages_of_a_peer_that_refuses_calls_leave_it_open() {
    let mut cluster = start();
    request(&mut cluster, "call");
    cluster.pass_ms(150);
    let retry = cluster.take().remove(0);
    cluster.reply(&retry, json!({"type": "error", "code": 11}));
    cluster.pass_ms(280);
    let last = cluster.take().pop().unwrap();
    cluster.reply(&last, json!({"type": "error", "code": 11}));
    cluster.receive("n2", json!({"type": "heartbeat", "in_reply_to": 0}));
    assert!(!is_closed(&mut cluster));
}

#[test]
fn a_call_that_is_cancelled_after_a_retry_counts_as_failed() {
    for (millis, stays_closed) in [(50, true), (150, false)] {
        let mut cluster = start();
        let calls = request(&mut cluster, "quorum");
        cluster.pass_ms(millis);
        cluster.reply(&calls[1], json!({"type": "ask_ok"}));
        assert_eq!(is_closed(&mut cluster), stays_closed);
    }
}

#[test]
fn calls_that_time_out_while_their_handlers_run_leave_it_closed() {
    let handler = handler_fn(|_, cx| Ok(cx.call("n2", "acquire").exactly_once().then(|_, _, _| {})?));
    let breaker = BreakerConfig { failures: 1, ..BreakerConfig::default() };
    let mut cluster = n1(handler, Config { breaker: Some(breaker), ..Config::default() });
    request(&mut cluster, "call");
    while let Some(retry) = cluster.next(Duration::from_millis(1100)) {
        cluster.reply(&retry, json!({"type": "running", "$once": "running"}));
    }
    assert!(is_closed(&mut cluster));
}
