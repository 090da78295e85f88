//! Own nodes after a kill: they keep acknowledged writes and promises, and their logs stay short.

use messenger::nodes::broadcast::Broadcast;
use messenger::nodes::counter::Counter;
use messenger::nodes::kafka::Kafka;
use messenger::nodes::txn_rw_register::TxnRwRegister;
use serde_json::json;

use crate::one_node::{OneNode as _, n1_of};

#[test]
fn a_counter_has_a_total_for_each_start_in_one_record() {
    let mut host = n1_of(2, Counter::any());
    for starts in 1..4 {
        for delta in [5, -2] {
            assert_eq!(host.ask("n1", json!({"type": "add", "delta": delta}))["type"], "add_ok");
        }
        assert_eq!(host.ask("n1", json!({"type": "read"}))["value"], 3 * starts);
        assert_eq!(host.log().0, 1);
        host.restart(Counter::any());
        assert_eq!(host.ask("n1", json!({"type": "read"}))["value"], 3 * starts);
        let sent = host.sent_in_ms(600);
        assert_eq!(sent[0].1["totals"].as_object().unwrap().len(), starts);
    }
}

#[test]
fn a_broadcast_node_keeps_values_of_clients_and_peers() {
    let mut host = n1_of(2, Broadcast::default());
    for message in 0..3 {
        host.ask("n1", json!({"type": "broadcast", "message": message}));
    }
    host.deliver("n2", &json!({"type": "values", "runs": [["n2-a", 0, [10, 11]]]}));
    for message in 20..22 {
        host.restart(Broadcast::default());
        let sent = host.deliver("c1", &json!({"type": "broadcast", "msg_id": 7, "message": message}));
        let (_, batch) = sent.iter().find(|(dest, _)| dest == "n2").expect("the hub sends each value");
        assert_eq!(batch["runs"][0][2], json!([message]), "recovered values are not sent again");
    }
    assert_eq!(host.ask("n1", json!({"type": "read"}))["messages"], json!([0, 1, 2, 10, 11, 20, 21]));
    let sent = host.deliver("n2", &json!({"type": "missing", "have": {"n2-a": 2}}));
    let mut logs: Vec<_> = sent[0].1["runs"].as_array().unwrap().iter().map(|run| run[2].clone()).collect();
    logs.sort_by_key(|log| log[0].as_i64());
    assert_eq!(logs, [json!([0, 1, 2]), json!([20]), json!([21])], "each start has its own log");
    let log = host.log();
    host.deliver("n2", &json!({"type": "values", "runs": [["n2-a", 0, [10, 11]]]}));
    assert_eq!(host.log(), log, "known values are not persisted again");
}

#[test]
fn a_kafka_node_keeps_its_offsets_and_watermarks() {
    let mut host = n1_of(2, Kafka::default());
    assert_eq!(host.ask("n1", json!({"type": "send", "key": "k", "msg": 1}))["offset"], 0);
    // The node receives offset 9, so its watermark becomes 10.
    host.deliver("n2", &json!({"type": "entries", "entries": [["m", "k", 9, "x"]]}));
    for _ in 0..2 {
        let (_, feed) = &host.sent_in_ms(100)[0];
        assert_eq!(feed["entries"], json!([["m", "k", 0, 1], ["w", "", 10]]));
        // n2 has not acknowledged the entries, so they are sent again.
        host.restart(Kafka::default());
    }
    assert_eq!(host.ask("n1", json!({"type": "send", "key": "k", "msg": 2}))["offset"], 10);
    let polled = host.ask("n1", json!({"type": "poll", "offsets": {"k": 0}}));
    assert_eq!(polled["msgs"], json!({"k": [[0, 1], [9, "x"], [10, 2]]}));
}

#[test]
fn long_logs_become_snapshots() {
    let mut host = n1_of(1, Kafka::default());
    for number in 0..3_000 {
        host.ask("n1", json!({"type": "send", "key": "k", "msg": number}));
    }
    assert_eq!(host.log().0, 3_000, "a snapshot would not make this log shorter");
    for number in 0..15_000 {
        host.ask("n1", json!({"type": "commit_offsets", "offsets": {"k": number}}));
    }
    let (_, bytes) = host.log();
    assert!(bytes < 200_000, "{bytes} bytes");
    host.restart(Kafka::default());
    let polled = host.ask("n1", json!({"type": "poll", "offsets": {"k": 2_990}}));
    assert_eq!(polled["msgs"]["k"].as_array().unwrap().len(), 10);
    let polled = host.ask("n1", json!({"type": "poll", "offsets": {"k": 0}}));
    assert_eq!(polled["msgs"]["k"].as_array().unwrap().len(), 3_000);
    let committed = host.ask("n1", json!({"type": "list_committed_offsets", "keys": ["k"]}));
    assert_eq!(committed["offsets"], json!({"k": 14_999}));
    assert_eq!(host.ask("n1", json!({"type": "send", "key": "k", "msg": 0}))["offset"], 3_000);

    let mut host = n1_of(2, TxnRwRegister::default());
    for number in 0..3_000 {
        host.ask("n1", json!({"type": "txn", "txn": [["w", number % 10, number], ["w", 10, number]]}));
    }
    let (_, bytes) = host.log();
    assert!(bytes < 100_000, "{bytes} bytes");
    host.restart(TxnRwRegister::default());
    let answer = host.ask("n1", json!({"type": "txn", "txn": [["r", 10, null], ["r", 3, null]]}));
    assert_eq!(answer["txn"], json!([["r", 10, 2_999], ["r", 3, 2_993]]));
    // No peer has acknowledged the writes, so all are sent again.
    let sent = host.sent_in_ms(100);
    assert_eq!(sent[0].1["writes"].as_array().unwrap().len(), 11);
    assert!(sent[0].1["writes"].as_array().unwrap().contains(&json!([10, [3_000, 2_999]])));
}

#[test]
fn a_long_backlog_of_writes_is_sent_in_parts_and_applied_at_once() {
    let value = "x".repeat(3 << 20);
    let mut sender = n1_of(2, TxnRwRegister::default());
    sender.ask(
        "n1",
        json!({"type": "txn", "txn": [["w", 1, 1], ["w", 2, value], ["w", 3, value], ["w", 4, 1]]}),
    );
    let (_, first) = sender.sent_in_ms(100).remove(0);
    let (_, second) =
        sender.deliver("n2", &json!({"type": "writes_ok", "in_reply_to": first["msg_id"]})).remove(0);

    let mut receiver = n1_of(2, TxnRwRegister::default());
    let read = json!({"type": "txn", "txn": [["r", 1, null], ["r", 4, null]]});
    assert_eq!(receiver.deliver("n2", &first)[0].1["type"], "writes_ok");
    assert_eq!(receiver.ask("n1", &read)["txn"], read["txn"]);

    receiver.restart(TxnRwRegister::default());
    assert_eq!(receiver.deliver("n2", &second)[0].1["code"], 22, "the first part is lost");
    for part in [&first, &first, &second, &second] {
        assert_eq!(receiver.deliver("n2", part)[0].1["type"], "writes_ok");
    }
    receiver.restart(TxnRwRegister::default());
    assert_eq!(receiver.ask("n1", &read)["txn"], json!([["r", 1, 1], ["r", 4, 1]]));
}
