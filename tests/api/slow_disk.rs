//! Timers and timeouts count from the time at which the messages of their turn are sent.

use messenger::workbench::test_cluster::{TestCluster, json};
use messenger::{Duration, Policy, handler_fn};

/// A node whose disk takes 300 ms. A request can persist a record, and then starts a call or a timer.
fn cluster() -> TestCluster {
    let mut timer = None;
    let node = handler_fn(move |request, cx| {
        if request.get("persist").is_some() {
            cx.persist("record");
        }
        let delay = Duration::from_millis(50);
        match request.kind() {
            "call" => cx.call("n2", "read").policy(Policy::repeat(3, delay)).then(|_, _, _| ())?,
            "timer" => timer = Some(cx.after(delay, |_, cx| cx.message("n2", "timer").send().unwrap())),
            "cancel" => assert!(cx.cancel(timer.unwrap())),
            _ => {}
        }
        Ok(())
    });
    let mut cluster = TestCluster::of(["n1", "n2"]).with_write_time(Duration::from_millis(300));
    cluster.start("n1", node);
    cluster
}

/// Sends requests at times in milliseconds, each with a record or not. Returns the times of the node's messages.
fn times(requests: &[(u64, &str, bool)]) -> Vec<u64> {
    let mut cluster = cluster();
    for &(at, kind, persists) in requests {
        let body = if persists { json!({"type": kind, "persist": true}) } else { json!({"type": kind}) };
        cluster.tell_after(Duration::from_millis(at), "c1", "n1", body);
    }
    cluster.pass(Duration::from_secs(2));
    cluster.take().iter().map(|said| said.at.as_micros() / 1000).collect()
}

#[test]
fn each_attempt_has_its_whole_timeout() {
    assert_eq!(times(&[(0, "call", true)]), [300, 350, 400]);
    assert_eq!(times(&[(0, "call", false)]), [0, 50, 100]);
}

#[test]
fn a_turn_during_a_commit_waits_for_the_records_that_it_depends_on() {
    assert_eq!(times(&[(0, "store", true), (100, "call", false)]), [300, 350, 400]);
    assert_eq!(times(&[(0, "timer", true), (100, "call", true)]), [600, 600, 650, 700]);
}

#[test]
fn a_retry_during_a_commit_waits_for_it() {
    assert_eq!(times(&[(0, "call", false), (10, "store", true)]), [0, 310, 360]);
}

#[test]
fn a_timer_can_be_cancelled_while_it_waits() {
    assert_eq!(times(&[(0, "timer", true)]), [350]);
    assert_eq!(times(&[(0, "timer", true), (100, "cancel", false), (200, "call", false)]), [300, 350, 400]);
}
