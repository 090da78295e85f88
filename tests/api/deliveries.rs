//! The queue of deliveries of n1. The test plays the receiver n2.

use std::collections::VecDeque;

use messenger::workbench::TestCluster;
use messenger::workbench::test_cluster::Said;
use messenger::{Answer, Config, Context, Duration, FailedDelivery, Handler, Request, Result, at_init};
use serde_json::{Value, json};

use crate::one_node::{OneNode as _, n1};

#[derive(Default)]
struct Sender {
    next: u64,
    keeps: bool,
    failed: Vec<(u64, String)>,
}

impl Handler for Sender {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result {
        if request.kind() == "replicate" {
            let receipt = cx.deliver_with_receipt("n2", &json!({"type": "entry", "id": 0}))?;
            return cx.wait(request, async |_| Ok(receipt.await.map(|()| Answer::new("ok"))?));
        }
        let text = "x".repeat(request.field("bytes")?);
        for _ in 0..request.field("count")? {
            cx.deliver_with("n2", &json!({"type": "entry", "id": self.next, "text": text}))?;
            self.next += 1;
        }
        let waiting = cx.waiting_deliveries("n2");
        cx.reply(request, "ok").field("waiting", waiting).send()
    }

    fn on_failed_delivery(&mut self, failed: FailedDelivery<'_>, _: &mut Context<'_, Self>) {
        self.failed.push((failed.request.field("id").unwrap(), format!("{:?}", failed.error)));
        if self.keeps {
            failed.keep();
        }
    }
}

fn start() -> TestCluster {
    n1(Sender::default(), Config::default())
}

fn deliver(cluster: &mut TestCluster, count: u64, bytes: usize) -> Value {
    cluster.ask("n1", json!({"type": "deliver", "count": count, "bytes": bytes}))
}

fn ids(attempts: &[Said]) -> Vec<u64> {
    attempts.iter().map(|attempt| attempt.body["id"].as_u64().unwrap()).collect()
}

/// Responds to each attempt for a time, with the code for its id or with a success. Returns the ids.
fn serve(cluster: &mut TestCluster, millis: u64, code: impl Fn(u64) -> Option<i64>) -> Vec<u64> {
    let mut served = Vec::new();
    for _ in 0..millis / 10 {
        let attempts = cluster.take();
        for (attempt, id) in attempts.iter().zip(ids(&attempts)) {
            let error =
                code(id).map(|code| json!({"type": "error", "code": code, "text": "no", "$once": "all"}));
            cluster.reply(attempt, error.unwrap_or(json!({"type": "ok"})));
            served.push(id);
        }
        cluster.pass_ms(10);
    }
    served
}

fn metrics(cluster: &TestCluster) -> Value {
    let report = cluster.node::<Sender>("n1").report(cluster.time_of("n1"));
    serde_json::from_str::<Value>(&report).unwrap()["deliveries"]["n2"].take()
}

#[test]
fn the_window_limits_messages_and_bytes_and_follows_the_responses() {
    for (bytes, first) in [(0, 57), (10_000, 2), (100_000, 1)] {
        let mut cluster = start();
        deliver(&mut cluster, 200 * first, bytes);
        let sizes: Vec<_> = (0..4).map(|_| serve(&mut cluster, 10, |_| None).len() as u64).collect();
        assert_eq!(sizes[0], first);
        assert!(sizes.windows(2).all(|pair| pair[0] < pair[1] && pair[1] <= 4 * pair[0]), "{sizes:?}");
    }
}

#[test]
fn a_slow_link_gets_few_copies_and_a_short_queue() {
    let mut cluster = start();
    deliver(&mut cluster, 1, 0);
    serve(&mut cluster, 10, |_| None);
    deliver(&mut cluster, 2000, 0);

    let (mut link, mut attempts) = (VecDeque::new(), 0);
    while cluster.node::<Sender>("n1").pending_calls() > 0 {
        link.extend(cluster.take().into_iter().inspect(|_| attempts += 1));
        assert!(link.len() < 500, "the link takes 200 messages a second");
        cluster.pass_ms(5);
        link.pop_front().into_iter().for_each(|attempt| cluster.reply(&attempt, json!({"type": "ok"})));
    }
    assert!(attempts <= 2200, "{attempts}");
}

#[test]
fn a_dead_peer_costs_the_same_for_any_backlog() {
    let [few, many] = [200, 5000].map(|count| {
        let mut cluster = start();
        deliver(&mut cluster, count, 0);
        cluster.pass_ms(5000);
        cluster.take();
        let end = cluster.time_of("n1") + Duration::from_secs(20);
        let steps = std::iter::repeat_with(|| cluster.step(end)).take_while(|&has_step| has_step).count();
        (steps, cluster.take().len())
    });
    assert!(few == many && many.0 <= 60 && many.1 <= 40, "{few:?}, {many:?}");
}

#[test]
fn later_deliveries_pass_error_11_also_after_a_restart() {
    let mut cluster = start();
    let refuse_first = |id| (id == 0).then_some(11);
    deliver(&mut cluster, 3, 0);
    serve(&mut cluster, 100, refuse_first);
    cluster.restart(Sender { next: 3, ..Sender::default() });
    deliver(&mut cluster, 2, 0);

    assert_eq!(serve(&mut cluster, 30, refuse_first), [0, 3, 4]);
    assert_eq!(metrics(&cluster), json!({"waiting": 1, "kept": 0, "oldest_ms": 30}));
}

#[test]
fn later_deliveries_wait_behind_error_10_or_12() {
    for code in [10, 12] {
        let mut cluster = start();
        deliver(&mut cluster, 500, 0);
        serve(&mut cluster, 10, |_| Some(code));
        let retried = serve(&mut cluster, 10_000, |_| Some(code));
        assert!((10..20).contains(&retried.len()) && retried.iter().all(|&id| id == 0), "{retried:?}");

        let mut served = serve(&mut cluster, 1500, |_| None);
        served.sort_unstable();
        assert!(served.into_iter().eq(0..500));
        assert!(cluster.node::<Sender>("n1").handler().failed.is_empty());
    }
}

#[test]
fn a_running_handler_takes_no_place_in_the_window() {
    let mut cluster = start();
    deliver(&mut cluster, 300, 0);
    let mut last = 0;
    for _ in 0..10 {
        for attempt in cluster.take() {
            last = last.max(attempt.body["id"].as_u64().unwrap());
            cluster.reply(&attempt, json!({"type": "running", "$once": "running"}));
        }
    }
    assert_eq!((last, cluster.node::<Sender>("n1").pending_calls()), (299, 300));
}

#[test]
fn waiting_handlers_that_never_respond_hold_up_no_later_delivery() {
    // Version 0.3.0 sends no response while a handler waits. The first attempt of the last delivery is dropped.
    for (count, has_other_responses) in [(2, false), (200, true)] {
        let mut cluster = start();
        deliver(&mut cluster, count, 0);
        let mut attempts = 0;
        for _ in 0..600 {
            attempts += ids(&cluster.take()).into_iter().filter(|&id| id == count - 1).count();
            if has_other_responses {
                cluster.receive("n2", json!({"type": "ok", "in_reply_to": 0}));
            }
            cluster.pass_ms(100);
        }
        assert!(attempts > 1, "{count}: {attempts}");
    }
}

#[test]
fn the_response_to_a_first_attempt_counts_however_late_it_is() {
    let mut cluster = start();
    deliver(&mut cluster, 1, 0);
    let first = cluster.take().remove(0);
    assert!(cluster.sent_in_ms(200_000).len() > 100);
    cluster.reply(&first, json!({"type": "ok"}));
    assert_eq!(cluster.node::<Sender>("n1").pending_calls(), 0);
}

#[test]
fn a_lossy_link_keeps_its_window() {
    for (loss, seconds) in [("loss 0.01", 5), ("loss 0.2", 15)] {
        let mut cluster = TestCluster::of(["n1", "n2"]);
        cluster.start("n1", Sender::default());
        cluster.start("n2", messenger::handler_fn(|_, _| Ok(())));
        cluster.begin(loss);
        cluster.begin("slow 50ms");
        deliver(&mut cluster, 2000, 0);
        cluster.pass(Duration::from_secs(seconds));
        assert_eq!(cluster.node::<Sender>("n1").pending_calls(), 0, "{loss}");
    }
}

#[test]
fn a_stream_gets_few_copies_when_its_link_gets_slow_jittery_or_lossy() {
    for fault in ["slow 500ms", "reorder 1s", "loss 0.01"] {
        let mut cluster = TestCluster::of(["n1", "n2"]);
        cluster.start("n1", Sender::default());
        cluster.start("n2", messenger::handler_fn(|_, _| Ok(())));
        for step in 0..300 {
            if step == 10 {
                cluster.begin(fault);
            }
            deliver(&mut cluster, 10, 0);
            cluster.pass_ms(100);
        }
        let sender = cluster.node::<Sender>("n1");
        let (retries, waiting) = (sender.counters().retries, sender.pending_calls());
        assert!(retries < 900 && waiting < 400, "{fault}: {retries} retries, {waiting} wait");
    }
}

#[test]
fn a_kept_delivery_counts_and_is_offered_at_each_start_until_it_is_handled() {
    let config = Config { max_deliveries: 2, ..Config::default() };
    let mut cluster = n1(Sender { keeps: true, ..Sender::default() }, config);
    deliver(&mut cluster, 2, 0);
    serve(&mut cluster, 10, |id| (id == 1).then_some(22));
    let failed = cluster.node::<Sender>("n1").handler().failed.clone();
    assert_eq!((failed.len(), metrics(&cluster)), (1, json!({"waiting": 0, "kept": 1})));
    assert_eq!(deliver(&mut cluster, 1, 0)["waiting"], 1);
    assert_eq!(deliver(&mut cluster, 1, 0)["code"], 11);
    serve(&mut cluster, 10, |_| None);

    for (keeps, offered) in [(true, &failed[..]), (false, &failed), (false, &[])] {
        cluster.restart(at_init(move |_| Sender { keeps, ..Sender::default() }));
        assert_eq!(cluster.node::<messenger::AtInit<Sender>>("n1").handler().get().unwrap().failed, offered);
        assert_eq!(cluster.sent_in_ms(2000), []);
    }
}

#[test]
#[should_panic(expected = r#"the delivery of {"type":"entry"} to "n2" failed: error 22"#)]
fn a_delivery_that_the_default_keeps_fails_the_test() {
    let mut cluster = n1(
        messenger::handler_fn(|_, cx| cx.deliver_with("n2", &json!({"type": "entry"}))),
        Config::default(),
    );
    cluster.receive("c1", json!({"type": "deliver"}));
    let attempt = cluster.take().remove(0);
    cluster.reply(&attempt, json!({"type": "error", "code": 22}));
}

#[test]
fn a_receipt_ends_with_its_delivery() {
    for (response, code) in [(json!({"type": "ok"}), None), (json!({"type": "error", "code": 22}), Some(0))] {
        let mut cluster = start();
        cluster.receive("c1", json!({"type": "replicate", "msg_id": 1}));
        let attempt = cluster.take().remove(0);
        cluster.reply(&attempt, json!({"type": "error", "code": 11}));

        let retry = cluster.next(Duration::from_secs(2)).unwrap();
        cluster.reply(&retry, response);
        let response = cluster.take().remove(0);
        assert_eq!((&*response.dest, response.body["code"].as_i64()), ("c1", code));
    }
}

#[test]
fn only_an_acknowledgement_on_disk_waits_for_a_commit_and_not_beyond_an_attempt() {
    // With 60 deliveries, an acknowledgement lets a further one leave.
    for (count, scope, is_saved) in
        [(1, json!("all"), false), (1, Value::Null, true), (60, json!("all"), true)]
    {
        let mut cluster = start();
        deliver(&mut cluster, count, 0);
        let first = cluster.take().remove(0);
        cluster.reply(&first, json!({"type": "ok", "$once": scope}));
        cluster.take();
        cluster.restart(Sender::default());
        assert_eq!(ids(&cluster.take()).contains(&0), !is_saved, "{count}, {scope}");
    }
}

#[test]
fn the_first_delivery_leaves_at_once_after_an_outage() {
    let mut cluster = start();
    deliver(&mut cluster, 5000, 0);
    let first = serve(&mut cluster, 50, |_| None).len() as u64;
    cluster.pass_ms(5000);
    cluster.take();

    let probe = cluster.next(Duration::from_secs(2)).unwrap();
    cluster.take();
    cluster.reply(&probe, json!({"type": "held", "$once": "held"}));
    assert!(ids(&cluster.take())[..2].contains(&first));
}
