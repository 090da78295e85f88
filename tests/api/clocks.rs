//! The time, the date and the disk of a node in a test cluster.

use std::time::UNIX_EPOCH;

use messenger::node::Config;
use messenger::workbench::TestCluster;
use messenger::{Answer, Context, Duration, Handler, HandlerFn, Request, RpcError, at_init, handler_fn};
use serde_json::{Value, json};

use crate::one_node::{OneNode as _, n1};

/// 2026-01-01 as Unix time in milliseconds.
const FIRST_DATE: i64 = 1_767_225_600_000;

fn clock() -> HandlerFn {
    handler_fn(|request, cx| {
        if request.kind() == "sleep" {
            return cx.wait(request, async |node| {
                node.sleep(Duration::from_secs(3)).await;
                Ok(Answer::new("sleep_ok"))
            });
        }
        let date = i64::try_from(cx.date().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap();
        let times = (cx.now().as_micros() / 1000, date - FIRST_DATE);
        cx.reply(request, "time_ok").field("times", times).send()
    })
}

/// Returns the node's time and its date since the start of the test, in milliseconds.
fn times(cluster: &mut TestCluster) -> Value {
    cluster.ask("n1", json!({"type": "time"}))["times"].take()
}

#[test]
fn a_restart_sets_the_time_to_0_and_keeps_the_date() {
    let mut cluster = n1(clock(), Config::default());
    cluster.pass_ms(500);
    assert_eq!(times(&mut cluster), json!([500, 500]));

    cluster.restart(clock());
    assert_eq!(times(&mut cluster), json!([0, 501]));
    cluster.ask("n1", json!({"type": "sleep"}));
    assert_eq!(cluster.time_of("n1").as_micros(), 3_000_000);
    assert_eq!((times(&mut cluster), cluster.now().as_micros()), (json!([3000, 3501]), 3_501_000));
}

#[test]
fn an_offset_moves_only_the_date_and_outlasts_a_restart() {
    let mut cluster = n1(clock(), Config::default());
    cluster.pass_ms(500);
    cluster.begin("clock n2 +9s");
    cluster.begin("clock n1 -2s");
    assert_eq!(times(&mut cluster), json!([500, -1500]));

    cluster.restart(clock());
    assert_eq!(times(&mut cluster), json!([0, -1499]));
    cluster.end("clock n1 -2s");
    assert_eq!(times(&mut cluster), json!([0, 501]));
}

#[test]
fn a_drift_moves_both_clocks_and_running_timers() {
    let mut cluster = n1(clock(), Config::default());
    cluster.receive("c1", json!({"type": "sleep", "msg_id": 1}));
    cluster.begin("clock n1 +50%");
    assert_eq!(cluster.next(Duration::from_secs(9)).unwrap().at.as_micros(), 2_000_000);

    cluster.end("clock n1 +50%");
    cluster.pass_ms(1000);
    assert_eq!(times(&mut cluster), json!([4000, 4000]));
    cluster.restart(clock());
    assert_eq!(times(&mut cluster), json!([0, 4001]));
}

#[test]
fn a_handle_has_the_clocks_of_its_context() {
    let comparing = || {
        handler_fn(|request, cx| {
            cx.wait(request, async |node| {
                let before = node.now();
                node.sleep(Duration::from_secs(3)).await;
                let clocks = (node.now(), node.date());
                assert_eq!(clocks, node.with(|_, cx| (cx.now(), cx.date())).await);

                let date = i64::try_from(clocks.1.duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap();
                let times = (before.as_micros() / 1000, clocks.0.as_micros() / 1000, date - FIRST_DATE);
                Ok(Answer::new("time_ok").field("times", times))
            })
        })
    };
    for mut cluster in
        [n1(comparing(), Config::default()), n1(at_init(move |_| comparing()), Config::default())]
    {
        assert_eq!(times(&mut cluster), json!([0, 3000, 3000]));
        cluster.begin("clock n1 -2s");
        assert_eq!(times(&mut cluster), json!([3000, 6000, 4000]));
    }
}

#[test]
fn a_start_waits_for_a_record_of_on_init() {
    struct CountsStarts;

    impl Handler for CountsStarts {
        fn on_init(&mut self, cx: &mut Context<'_, Self>) {
            cx.persist("started");
        }

        fn on_request(&mut self, _: &Request<'_>, _: &mut Context<'_, Self>) -> Result<(), RpcError> {
            Ok(())
        }
    }

    let mut cluster = TestCluster::of(["n1"]).with_write_time(Duration::from_millis(5));
    cluster.start("n1", CountsStarts);
    assert_eq!((cluster.records("n1").count(), cluster.now().as_micros()), (1, 5000));
}

#[test]
fn a_fault_of_a_node_outside_the_cluster_is_refused() {
    for fault in ["partition n0|n1", "loss 0.5 n1->n2", "slow n2->n3 1s", "clock n2 +1s"] {
        let panic = std::panic::catch_unwind(|| TestCluster::of(["n1", "n3"]).begin(fault)).unwrap_err();
        let text = panic.downcast_ref::<String>().unwrap();
        assert!(text.ends_with("found n0") || text.ends_with("found n2"), "{text}");
    }
}
