//! The state of a node: its constructor, its records, and the end of a turn.

use std::collections::BTreeMap;
use std::mem;

use messenger::store::{BadRecord, parse_record};
use messenger::workbench::TestCluster;
use messenger::{
    Answer, AtInit, Cluster, Config, Context, Duration, Handler, OwnedValue, Request, RpcError, at_init,
};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::one_node::{OneNode as _, n1};

/// Persists the values of each turn as one record, and sends them to the last node.
struct Batching {
    backup: String,
    values: Vec<OwnedValue>,
    batch: Vec<OwnedValue>,
    turns: u64,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Record {
    Batch(Vec<OwnedValue>),
    Snapshot { values: Vec<OwnedValue> },
}

impl Batching {
    fn new(cluster: &Cluster) -> Self {
        let backup = cluster.peers().last().unwrap().to_owned();
        Self { backup, values: Vec::new(), batch: Vec::new(), turns: 0 }
    }
}

impl Handler for Batching {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        cx.message(&self.backup, "recovered").field("values", &self.values).send().unwrap();
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "add" => self.batch.push(request.field("value")?),
            "add_later" => {
                let value = request.field("value")?;
                cx.after(Duration::from_secs(1), |this, _| this.batch.push(value));
            }
            "fetch" => {
                return cx.wait(request, async |node| {
                    let value = node.call("n2", "read").await?.body().field("value")?;
                    node.with(|this: &mut Self, _| this.batch.push(value)).await;
                    Ok(Answer::new("ok"))
                });
            }
            "snapshot" => cx.snapshot_with(&Record::Snapshot { values: self.values.clone() })?,
            _ => cx.snapshot_with(&BTreeMap::from([((1, 2), 3)]))?,
        }
        cx.reply(request, "ok").send()
    }

    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        self.turns += 1;
        if self.batch.is_empty() {
            return;
        }
        self.values.extend_from_slice(&self.batch);
        cx.message(&self.backup, "batch").field("values", &self.batch).send().unwrap();
        cx.persist_with(&Record::Batch(mem::take(&mut self.batch))).unwrap();
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        let (Record::Batch(values) | Record::Snapshot { values }) = parse_record(record)?;
        self.values.extend(values);
        Ok(())
    }
}

fn start() -> TestCluster {
    let mut cluster = n1(at_init(Batching::new), Config::default());
    cluster.take();
    cluster
}

fn state(cluster: &TestCluster) -> &Batching {
    cluster.node::<AtInit<Batching>>("n1").handler().get().unwrap()
}

fn records(cluster: &TestCluster) -> Vec<&str> {
    cluster.records("n1").map(|record| str::from_utf8(record).unwrap()).collect()
}

#[test]
fn the_requests_of_a_turn_share_a_record_and_wait_for_it() {
    let mut cluster = start().with_write_time(Duration::from_millis(10));
    cluster.pause("n1");
    for value in 1..=3 {
        cluster.receive("c1", json!({"type": "add", "msg_id": value, "value": value}));
    }
    cluster.resume("n1");

    cluster.pass_ms(100);
    assert_eq!(cluster.times(), [10.0; 4]);
    assert_eq!(cluster.bodies()[3]["values"], json!([1, 2, 3]));
    assert_eq!(records(&cluster), [r#"{"batch":[1,2,3]}"#]);
}

#[test]
fn a_turn_ends_after_a_timer_or_a_task_but_not_without_work() {
    let mut cluster = start();
    cluster.ask("n1", json!({"type": "add_later", "value": 1}));
    assert!(!cluster.node::<AtInit<Batching>>("n1").is_idle());
    cluster.pass_ms(5000);

    let call = cluster.deliver("c1", &json!({"type": "fetch", "msg_id": 1})).remove(0).1;
    assert_eq!(cluster.node::<AtInit<Batching>>("n1").pending_calls(), 1);
    cluster.receive("n2", json!({"type": "read_ok", "value": 2, "in_reply_to": call["msg_id"]}));
    assert_eq!(records(&cluster), [r#"{"batch":[1]}"#, r#"{"batch":[2]}"#]);

    let turns = state(&cluster).turns;
    cluster.tell_line("n1", "not a message");
    cluster.pass_ms(5000);
    assert_eq!(state(&cluster).turns, turns);
}

#[test]
fn a_constructed_handler_recovers_its_values_byte_for_byte() {
    let mut cluster = start();
    for value in ["1e2", r#"{"b": 1, "a":"\u0041"}"#] {
        cluster.ask("n1", json!({"type": "snapshot"}));
        cluster.tell_line(
            "n1",
            &format!(r#"{{"src":"c1","dest":"n1","body":{{"type":"add","value":{value}}}}}"#),
        );
    }
    assert_eq!(records(&cluster).len(), 2);
    cluster.take();

    cluster.restart(at_init(Batching::new));
    let recovered = cluster.take().remove(0);
    assert_eq!(recovered.dest, "n3");
    assert!(recovered.line.contains(r#""values":[1e2,{"b": 1, "a":"\u0041"}]"#), "{}", recovered.line);
}

#[test]
fn a_record_that_is_not_json_leaves_the_log_unchanged() {
    let mut cluster = start();
    cluster.ask("n1", json!({"type": "add", "value": 1}));
    let response = cluster.ask("n1", json!({"type": "snapshot_with_a_wrong_key"}));
    assert_eq!(response["code"], 13);
    assert_eq!(records(&cluster), [r#"{"batch":[1]}"#]);
}

#[test]
#[should_panic(expected = "the node can read its log; record 1: expected totals")]
fn an_unreadable_record_fails_the_test_of_a_constructed_handler() {
    let mut cluster = start();
    cluster.ask("n1", json!({"type": "add", "value": 1}));
    cluster.restart(at_init(|_| messenger::nodes::counter::Counter::any()));
}

#[test]
fn an_unreadable_record_is_an_error_with_its_place() {
    assert_eq!(parse_record::<i64>(b" -7\n"), Ok(-7));
    for (record, error) in [
        (&br#"[1,"2"]"#[..], r#"record[1]: expected an integer of 64 bits, found "2""#),
        (b"[1,", "not JSON: expected a value at byte 4, found the end of the line"),
        (b"1,2", "not JSON: expected one JSON value at byte 1, found `1,2`"),
        (b"", "not JSON: expected one JSON value at byte 1, found ``"),
    ] {
        assert_eq!(parse_record::<Vec<i64>>(record), Err(BadRecord(error.to_owned())));
    }
    assert!(parse_record::<String>(b"\"\xff\"").is_err());
}

#[test]
fn serde_json_reads_the_owned_values_that_it_writes() {
    for text in [
        "null",
        "true",
        "-7",
        "18446744073709551615",
        "0.5",
        r#""a\"é""#,
        "[]",
        "{}",
        r#"[",",{"b":[],"a":1}]"#,
    ] {
        let written = (7, OwnedValue::parse(text).unwrap());
        let record = serde_json::to_vec(&written).unwrap();
        assert_eq!(serde_json::from_slice::<(i32, OwnedValue)>(&record).unwrap(), written);
        assert_eq!(serde_json::from_reader::<_, (i32, OwnedValue)>(&*record).unwrap(), written);
    }
}

#[test]
fn an_owned_value_of_another_reader_has_limited_nesting() {
    let nested = |depth| (0..depth).fold(json!(1), |inner, _| serde_json::Value::Array(vec![inner]));
    let read = move |depth| serde_json::from_value::<OwnedValue>(nested(depth)).is_ok();
    let limit = messenger::internals::MAX_DEPTH;
    let thread =
        std::thread::Builder::new().stack_size(64 << 20).spawn(move || [read(limit), read(limit + 1)]);
    assert_eq!(thread.unwrap().join().unwrap(), [true, false]);
}
