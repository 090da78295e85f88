//! Own nodes in virtual time, with loss, duplicates, reordering, partitions and kills.

#![allow(clippy::cast_precision_loss, reason = "small numbers")]

use std::collections::BTreeSet;
use std::ops::Range;

use crate::one_node::{OneNode as _, n1};
use fastrand::Rng;
use messenger::node::Config;
use messenger::nodes::broadcast::Broadcast;
use messenger::nodes::counter::Counter;
use messenger::nodes::g_set::GSet;
use messenger::nodes::lin_kv::{self, LinKv};
use messenger::nodes::unique_ids::UniqueIds;
use messenger::workbench::test_cluster::Said;
use messenger::workbench::{Latency, TestCluster};
use messenger::{Duration, Handler, Instant};
use serde_json::{Value, json};

const SEEDS: u64 = 20;

fn at_ms(millis: u64) -> Instant {
    Instant::START + Duration::from_millis(millis)
}

fn name(node: usize) -> String {
    format!("n{node}")
}

/// Starts nodes n0 and on, with a constant latency and without faults.
fn cluster<H: Handler>(nodes: usize, seed: u64, latency_ms: u64, handler: impl Fn() -> H) -> TestCluster {
    let latency = Latency::constant(Duration::from_millis(latency_ms));
    let mut cluster = TestCluster::of((0..nodes).map(name)).with_network(seed, latency);
    for node in 0..nodes {
        cluster.start_with(&name(node), handler(), Config { seed, ..Config::default() });
    }
    cluster
}

const MESSAGE_FAULTS: [&str; 3] = ["loss 0.2", "duplicate 0.2", "reorder 60ms"];

/// Returns a random partition of five nodes, in one or both directions, or none.
fn partition(rng: &mut Rng) -> Option<String> {
    let (kind, alone) = (rng.u8(..6), rng.usize(..5));
    let (half, rest): (Vec<usize>, Vec<usize>) = (0..5).partition(|_| rng.bool());
    let others: Vec<usize> = (0..5).filter(|node| *node != alone).collect();
    let list = |nodes: &[usize]| nodes.iter().copied().map(name).collect::<Vec<_>>().join(",");
    let (one, two, sign) = match kind {
        0 => return Some("partition n0|n1|n2|n3|n4".to_owned()),
        1 => (vec![alone], others, "|"),
        2 => (others, vec![alone], "->"),
        3 => (half, rest, "->"),
        4 => (half, rest, "|"),
        _ => return None,
    };
    (!one.is_empty() && !two.is_empty()).then(|| format!("partition {}{sign}{}", list(&one), list(&two)))
}

/// Sends about a hundred operations a second to random nodes until `end`.
fn load(
    cluster: &mut TestCluster,
    nodes: usize,
    rng: &mut Rng,
    end: Instant,
    mut operate: impl FnMut(&mut TestCluster, &mut Rng, usize),
) {
    while cluster.now() < end {
        let next = cluster.now() + Duration::from_micros(rng.u64(1..20_000));
        cluster.pass_until(next.min(end));
        let node = rng.usize(..nodes);
        operate(cluster, rng, node);
    }
}

/// Lets ten seconds pass, like Maelstrom before the final reads.
fn recover(cluster: &mut TestCluster) {
    cluster.pass(Duration::from_secs(10));
}

/// Kills a node, and starts it with an empty disk.
fn replace<H: Handler>(cluster: &mut TestCluster, node: usize, handler: H, config: Config) {
    cluster.kill(&name(node));
    cluster.wipe(&name(node));
    cluster.start_with(&name(node), handler, config);
}

/// Returns the number of messages between nodes.
fn sent(cluster: &TestCluster) -> u64 {
    cluster.journal().servers.sent
}

/// Checks that reads of these nodes return the numbers from 0 to `count` in this field.
#[track_caller]
fn assert_have_all(cluster: &mut TestCluster, seed: u64, nodes: Range<usize>, field: &str, count: u64) {
    for node in nodes {
        let read = cluster.ask(&name(node), json!({"type": "read"}));
        let mut elements: Vec<u64> = serde_json::from_value(read[field].clone()).unwrap();
        elements.sort_unstable();
        assert_eq!(elements, (0..count).collect::<Vec<_>>(), "seed {seed}, n{node}");
    }
}

#[test]
fn ids_are_unique_if_all_nodes_have_the_same_seed_and_restart() {
    let mut ids = BTreeSet::new();
    let mut network = cluster(3, 7, 0, UniqueIds::default);
    let mut count = 0;
    for restarts in 0..5 {
        for node in 0..3 {
            for _ in 0..100 {
                let reply = network.ask(&name(node), json!({"type": "generate"}));
                assert_eq!(reply["type"], "generate_ok");
                count += 1;
                assert!(
                    ids.insert(reply["id"].as_str().unwrap().to_owned()),
                    "{reply} after {restarts} restarts"
                );
            }
        }
        network.pass(Duration::from_micros(1));
        replace(&mut network, restarts % 3, UniqueIds::default(), Config { seed: 7, ..Config::default() });
    }
    // The same time with another seed, as after a real restart.
    let mut fresh = cluster(1, 8, 0, UniqueIds::default);
    assert!(ids.insert(fresh.ask("n0", json!({"type": "generate"}))["id"].as_str().unwrap().to_owned()));
    assert_eq!((ids.len(), sent(&network)), (count + 1, 0));
}

/// Adds numbers from 0 for twenty seconds with faults and a new partition every 1.5 seconds. Returns how many, and the
/// recovered cluster.
fn add_with_faults<H: Handler>(
    seed: u64,
    add: impl Fn(u64) -> Value,
    handler: impl Fn() -> H,
) -> (u64, TestCluster) {
    let mut cluster = cluster(5, seed, 20, handler);
    let (mut rng, mut faults, mut added) = (Rng::with_seed(seed), Rng::with_seed(!seed), 0);
    for fault in MESSAGE_FAULTS {
        cluster.begin(fault);
    }
    while cluster.now() < at_ms(20_000) {
        let fault = partition(&mut faults);
        if let Some(fault) = &fault {
            cluster.begin(fault);
        }
        let end = (cluster.now() + Duration::from_millis(1500)).min(at_ms(20_000));
        load(&mut cluster, 5, &mut rng, end, |cluster, _, node| {
            cluster.ask(&name(node), add(added));
            added += 1;
        });
        if let Some(fault) = &fault {
            cluster.end(fault);
        }
    }
    for fault in MESSAGE_FAULTS {
        cluster.end(fault);
    }
    recover(&mut cluster);
    (added, cluster)
}

#[test]
#[ignore = "slow"]
fn after_faults_every_node_has_every_broadcast_value() {
    for seed in 0..SEEDS {
        let broadcast = |n| json!({"type": "broadcast", "message": n});
        let (added, mut network) = add_with_faults(seed, broadcast, Broadcast::default);
        assert_have_all(&mut network, seed, 0..5, "messages", added);
    }
}

#[test]
#[ignore = "slow"]
fn after_faults_every_set_has_every_element() {
    for seed in 0..SEEDS {
        let add = |n| json!({"type": "add", "element": n});
        let (added, mut network) = add_with_faults(seed, add, GSet::default);
        assert_have_all(&mut network, seed, 0..5, "value", added);
    }
}

#[test]
#[ignore = "slow"]
fn after_faults_every_counter_has_the_sum() {
    for seed in 0..SEEDS {
        for (handler, least) in [(Counter::any as fn() -> Counter, -5), (Counter::growing, 0)] {
            let delta = |n: u64| n.cast_signed() % 10 + least;
            let add = |n| json!({"type": "add", "delta": delta(n)});
            let (added, mut network) = add_with_faults(seed, add, handler);
            let sum: i64 = (0..added).map(delta).sum();
            for node in 0..5 {
                let read = network.ask(&name(node), json!({"type": "read"}));
                assert_eq!(read["value"], sum, "seed {seed}, n{node}");
            }
        }
    }
}

#[test]
fn a_counter_refuses_invalid_deltas_and_does_not_overflow() {
    let mut network = cluster(2, 1, 1, Counter::growing);
    for delta in [json!(-1), json!(1.0), json!("1"), Value::Null] {
        assert_eq!(network.ask("n0", json!({"type": "add", "delta": delta}))["code"], 12);
    }
    for _ in 0..3 {
        network.ask("n0", json!({"type": "add", "delta": i64::MAX}));
    }
    let mut falling = cluster(2, 1, 1, Counter::any);
    for _ in 0..3 {
        falling.ask("n0", json!({"type": "add", "delta": i64::MIN}));
    }
    recover(&mut network);
    recover(&mut falling);
    assert_eq!(network.node::<Counter>("n1").handler().value(), 3 * i128::from(i64::MAX));
    assert_eq!(falling.node::<Counter>("n1").handler().value(), 3 * i128::from(i64::MIN));
}

#[test]
fn a_counter_that_loses_its_disk_gets_its_total_from_others() {
    let mut network = cluster(3, 1, 10, Counter::any);
    network.ask("n1", json!({"type": "add", "delta": 5}));
    recover(&mut network);
    replace(&mut network, 1, Counter::any(), Config { seed: 1, ..Config::default() });
    network.ask("n1", json!({"type": "add", "delta": -2}));
    recover(&mut network);
    for node in 0..3 {
        assert_eq!(network.ask(&name(node), json!({"type": "read"}))["value"], 3, "n{node}");
    }
}

#[test]
fn a_node_sends_nothing_before_its_first_request() {
    fn sent_in_a_minute<H: Handler>(handler: impl Fn() -> H) -> u64 {
        let mut cluster = cluster(3, 1, 10, handler);
        let at_the_start = sent(&cluster);
        cluster.pass(Duration::from_secs(60));
        sent(&cluster) - at_the_start
    }

    let counts = [
        sent_in_a_minute(Broadcast::default),
        sent_in_a_minute(GSet::default),
        sent_in_a_minute(Counter::any),
        sent_in_a_minute(messenger::nodes::kafka::Kafka::default),
        sent_in_a_minute(messenger::nodes::txn_rw_register::TxnRwRegister::default),
    ];
    assert_eq!(counts, [0; 5]);
}

#[test]
fn nodes_that_restart_without_values_and_requests_catch_up_within_the_recovery() {
    for seed in 0..SEEDS {
        for restarted in [&[0][..], &[7], &[0, 7]] {
            let mut cluster = cluster(25, seed, 100, Broadcast::default);
            cluster.ask("n1", json!({"type": "broadcast", "message": 0}));
            cluster.pass(Duration::from_millis(5000 + 200 * seed));
            for &node in restarted {
                replace(&mut cluster, node, Broadcast::default(), Config { seed, ..Config::default() });
            }
            cluster.pass(Duration::from_secs(7));
            assert_have_all(&mut cluster, seed, 0..25, "messages", 1);
        }
    }
}

#[test]
fn an_idle_cluster_sends_few_messages() {
    for count in [1, 5, 25] {
        let mut network = cluster(count, 1, 100, Broadcast::default);
        for n in 0..100 {
            network.ask(&name(n % count), json!({"type": "broadcast", "message": n}));
        }
        recover(&mut network);
        let (before, seconds) = (sent(&network), 100);
        network.pass(Duration::from_secs(seconds));
        let digests = if count > 1 { count as u64 * seconds / 2 } else { 0 };
        assert!(sent(&network) - before <= digests + count as u64, "{} messages", sent(&network) - before);
    }
}

/// With latencies up to and above the node's own timeouts.
#[test]
#[ignore = "slow"]
fn broadcast_sends_few_messages_on_slow_networks() {
    for (latency_ms, limit) in [(1, 1.95), (500, 1.95), (3000, 3.5)] {
        let mut network = cluster(25, 1, latency_ms, Broadcast::default);
        let (mut rng, mut operations, mut count) = (Rng::with_seed(1), 0, 0);
        load(&mut network, 25, &mut rng, at_ms(60_000), |network, rng, node| {
            operations += 1;
            if rng.bool() {
                network.ask(&name(node), json!({"type": "broadcast", "message": count}));
                count += 1;
            }
        });
        let per_operation = sent(&network) as f64 / f64::from(operations);
        println!("{latency_ms} ms: {per_operation:.3} messages per operation");
        assert!(per_operation < limit, "{per_operation} at {latency_ms} ms");
        network.pass(Duration::from_secs(20));
        assert_have_all(&mut network, 1, 0..25, "messages", count);
    }
}

#[test]
fn broadcast_reaches_all_nodes_without_the_hub() {
    let mut network = cluster(25, 1, 100, Broadcast::default);
    let others: Vec<_> = (1..25).map(name).collect();
    let partition = format!("partition n0|{}", others.join(","));
    network.begin(&partition);
    let (mut rng, mut count) = (Rng::with_seed(1), 0);
    load(&mut network, 25, &mut rng, at_ms(5_000), |network, _, node| {
        if node > 0 {
            network.ask(&name(node), json!({"type": "broadcast", "message": count}));
            count += 1;
        }
    });
    network.pass(Duration::from_secs(15));
    assert_have_all(&mut network, 1, 1..25, "messages", count);
    assert_have_all(&mut network, 1, 0..1, "messages", 0);
    network.end(&partition);
    recover(&mut network);
    assert_have_all(&mut network, 1, 0..1, "messages", count);
}

#[test]
fn a_broadcast_node_that_loses_its_disk_gets_all_values_from_others() {
    // The hub and a leaf.
    for (killed, seed) in [(0, 1), (0, 2), (3, 1), (3, 2)] {
        let mut network = cluster(5, seed, 50, Broadcast::default);
        let (mut rng, mut count) = (Rng::with_seed(seed), 0);
        let mut broadcast = |network: &mut TestCluster, seconds, except| {
            load(network, 5, &mut rng, network.now() + Duration::from_secs(seconds), |network, _, node| {
                if Some(node) != except {
                    network.ask(&name(node), json!({"type": "broadcast", "message": count}));
                    count += 1;
                }
            });
            count
        };
        broadcast(&mut network, 5, None);
        // A value that only the killed node has would be lost.
        broadcast(&mut network, 2, Some(killed));
        replace(&mut network, killed, Broadcast::default(), Config { seed, ..Config::default() });
        let count = broadcast(&mut network, 5, None);
        recover(&mut network);
        assert_have_all(&mut network, seed, 0..5, "messages", count);
    }
}

#[test]
#[ignore = "slow"]
fn many_missing_values_are_sent_in_several_messages() {
    const COUNT: u64 = 200_000;
    for alone in [0, 1] {
        let mut network = cluster(3, 1, 10, Broadcast::default);
        let partition = format!("partition n{alone}|n{},n2", 1 - alone);
        network.begin(&partition);
        for n in 0..COUNT {
            network.ask(&name(alone), json!({"type": "broadcast", "message": n}));
            if n % 100 == 0 {
                network.pass(Duration::from_millis(1));
            }
        }
        network.end(&partition);
        recover(&mut network);
        assert_have_all(&mut network, 1, 0..3, "messages", COUNT);
        let longest = network.journal().entries().iter().map(|entry| entry.body.len()).max().unwrap();
        assert!(longest < 300_000, "{longest} bytes");
    }
}

#[test]
fn any_json_value_can_be_broadcast_and_is_read_once() {
    let mut network = cluster(3, 1, 10, Broadcast::default);
    let values = [json!("a,\"b\""), json!({"k": [1, {}]}), json!(1.0), json!(1), Value::Null, json!([])];
    for (n, value) in values.iter().chain(&values).enumerate() {
        network.ask(&name(n % 3), json!({"type": "broadcast", "message": value}));
    }
    assert_eq!(network.ask("n0", json!({"type": "broadcast"}))["code"], 12);
    assert_eq!(network.ask("n0", json!({"type": "topology", "topology": {}}))["type"], "topology_ok");
    recover(&mut network);
    for node in 0..3 {
        let read = network.ask(&name(node), json!({"type": "read"}));
        let mut read: Vec<String> =
            read["messages"].as_array().unwrap().iter().map(Value::to_string).collect();
        read.sort_unstable();
        let mut expected: Vec<String> = values.iter().map(Value::to_string).collect();
        expected.sort_unstable();
        assert_eq!(read, expected);
    }
}

#[test]
fn invalid_gossip_and_gossip_of_clients_is_refused() {
    fn refused<H: Handler>(handler: H, bodies: &[Value], read: &Value, nothing: &Value) {
        let mut cluster = n1(handler, Config::default());
        for body in bodies {
            for (src, code) in [("n2", 12), ("c1", 10), ("n1", 10), ("lin-kv", 10)] {
                let mut body = body.clone();
                body["msg_id"] = 7.into();
                cluster.receive(src, body.clone());
                assert_eq!(cluster.bodies()[0]["code"], code, "{src} {body}");
            }
        }
        cluster.receive("c1", json!({"type": "dance", "msg_id": 1}));
        assert_eq!(cluster.bodies()[0]["code"], 10);
        cluster.receive("c1", read.clone());
        let body = &cluster.bodies()[0];
        assert!(body["messages"] == *nothing || body["value"] == *nothing, "{body}");
    }
    let spread = [
        json!({"type": "values"}),
        json!({"type": "values", "runs": [["n2", 0]]}),
        json!({"type": "values", "runs": [["n2", -1, [1]]]}),
        json!({"type": "values", "runs": [["n2", 0, [1]], ["n2", u64::MAX, [1]]]}),
        json!({"type": "values", "runs": [["n2", 0, [1]], ["n2", 1]]}),
        json!({"type": "digest", "have": {"n2": 1.5}}),
        json!({"type": "digest", "have": {}, "had": 7}),
        json!({"type": "missing", "have": []}),
    ];
    let read = json!({"type": "read", "msg_id": 9});
    refused(Broadcast::default(), &spread, &read, &json!([]));
    refused(GSet::default(), &spread, &read, &json!([]));
    let counter = [
        json!({"type": "totals", "totals": {"n2": [1, 0], "n3": [1]}}),
        json!({"type": "totals", "totals": {"n2": [1, 0], "n3": [-1, 0]}}),
        json!({"type": "totals", "totals": {"n2": [1, 0], "n3": [1, 0, 0]}}),
        json!({"type": "totals", "totals": {"n2": [1, 0], "n3": [u128::MAX.to_string(), 0]}}),
        json!({"type": "totals", "totals": {"n2": [1, 0], "n3": [0, 1.0e30]}}),
    ];
    refused(Counter::any(), &counter, &read, &json!(0));
}

/// Sends a request and waits for five seconds. Returns the only response, and all other messages to the test.
fn converse(cluster: &mut TestCluster, node: usize, mut body: Value) -> (Said, Vec<Said>) {
    let client = format!("c{}", cluster.now().as_micros());
    body["msg_id"] = 1.into();
    cluster.tell(&client, &name(node), body);
    cluster.pass(Duration::from_secs(5));
    let (answers, others): (Vec<_>, Vec<_>) =
        cluster.take().into_iter().partition(|message| message.dest == client);
    let [answer] = &answers[..] else { panic!("expected one response, found {answers:?}") };
    (answer.clone(), others)
}

/// Sends a request. Returns the response and its latency in milliseconds.
fn measure(cluster: &mut TestCluster, node: usize, body: Value) -> (Value, u64) {
    let invoked = cluster.now();
    let (answer, _) = converse(cluster, node, body);
    (answer.body, (answer.at - invoked).as_micros() / 1000)
}

/// Starts three nodes and the service `lin-kv`.
fn lin_kv_cluster(seed: u64, latency_ms: u64) -> TestCluster {
    let latency = Latency::constant(Duration::from_millis(latency_ms));
    let mut cluster = TestCluster::of(["n0", "n1", "n2"]).with_network(seed, latency).with_services();
    cluster.start_all(LinKv::default);
    cluster
}

#[test]
fn the_lin_kv_node_forwards_requests_and_responses() {
    let mut network = lin_kv_cluster(1, 100);
    let mut request = |node, body| {
        let (mut reply, millis) = measure(&mut network, node, body);
        assert_eq!(millis, 200);
        let reply = reply.as_object_mut().unwrap();
        reply.remove("msg_id");
        reply.remove("in_reply_to");
        reply.remove("text");
        json!(reply)
    };
    let error = |code: u64| json!({"type": "error", "code": code});
    assert_eq!(request(0, json!({"type": "read", "key": 1})), error(20));
    assert_eq!(request(1, json!({"type": "cas", "key": 1, "from": 1, "to": 2})), error(20));
    assert_eq!(
        request(2, json!({"type": "write", "key": 1, "value": {"x": 1.0}})),
        json!({"type": "write_ok"})
    );
    assert_eq!(
        request(0, json!({"type": "read", "key": 1})),
        json!({"type": "read_ok", "value": {"x": 1.0}})
    );
    assert_eq!(request(0, json!({"type": "read", "key": "1"})), error(20));
    assert_eq!(request(1, json!({"type": "cas", "key": 1, "from": 1, "to": 2})), error(22));
    assert_eq!(
        request(1, json!({"type": "cas", "key": 1, "from": {"x": 1.0}, "to": null})),
        json!({"type": "cas_ok"})
    );
    assert_eq!(request(2, json!({"type": "read", "key": 1})), json!({"type": "read_ok", "value": null}));
    let malformed = network.ask("n0", json!({"type": "write", "key": 1}));
    assert_eq!(malformed["code"], 12);
}

/// Maelstrom ignores responses after the client's timeout of one second.
#[test]
fn the_lin_kv_node_answers_with_error_0_before_its_client_times_out() {
    let limit = lin_kv::ANSWER_WITHIN.as_micros() / 1000;
    for kind in ["read", "write", "cas"] {
        let body = json!({"type": kind, "key": 1, "value": 1, "from": 1, "to": 1});
        // The test is `lin-kv`, and does not respond.
        let mut cut = cluster(3, 1, 0, LinKv::default);
        let (reply, calls) = converse(&mut cut, 0, body.clone());
        let millis = reply.at.as_micros() / 1000;
        assert_eq!((&reply.body["code"], millis < limit), (&json!(0), true), "{kind} after {millis} ms");
        // Only a read can be retried.
        assert_eq!(calls.len(), if kind == "read" { 3 } else { 1 });
        // A later response of the service is ignored.
        let (reply, millis) = measure(&mut lin_kv_cluster(1, 490), 0, body);
        assert_eq!((&reply["code"], millis < limit), (&json!(0), true), "{kind} after {millis} ms");
    }
}

/// Sends a request and returns the response. The test is `lin-kv` with one key, responds after 100 ms, and drops a fifth of
/// the requests and responses.
fn ask_over_lossy_links(
    cluster: &mut TestCluster,
    rng: &mut Rng,
    stored: &mut Value,
    node: usize,
    body: Value,
) -> Value {
    let client = format!("c{}", cluster.now().as_micros());
    let end = cluster.now() + Duration::from_secs(5);
    cluster.tell(&client, &name(node), body);
    let mut answers = Vec::new();
    while let Some(message) = cluster.next(end - cluster.now()) {
        if message.dest == client {
            answers.push(message.body);
            continue;
        }
        assert_eq!(message.dest, "lin-kv");
        if rng.f64() < 0.2 {
            continue;
        }
        let reply = match message.body["type"].as_str() {
            Some("write") => {
                *stored = message.body["value"].clone();
                json!({"type": "write_ok"})
            }
            _ if stored.is_null() => json!({"type": "error", "code": 20, "text": "no such key"}),
            _ => json!({"type": "read_ok", "value": stored}),
        };
        if rng.f64() >= 0.2 {
            cluster.reply_after(Duration::from_millis(100), &message, reply);
        }
    }
    assert_eq!(answers.len(), 1, "{answers:?}");
    answers.remove(0)
}

/// A read returns the last acknowledged write or a later indeterminate one.
#[test]
fn the_lin_kv_node_loses_no_acknowledged_write() {
    for seed in 0..SEEDS {
        let mut network = cluster(3, seed, 0, LinKv::default);
        let (mut rng, mut links, mut stored) = (Rng::with_seed(seed), Rng::with_seed(!seed), Value::Null);
        let mut request =
            |node, body| ask_over_lossy_links(&mut network, &mut links, &mut stored, node, body);
        let (mut possible, mut acknowledged) = (BTreeSet::new(), 0);
        for n in 0..100_u64 {
            let node = rng.usize(..3);
            if rng.bool() {
                let reply = request(node, json!({"type": "write", "msg_id": 1, "key": 1, "value": n}));
                if reply["type"] == "write_ok" {
                    possible.clear();
                    acknowledged += 1;
                }
                possible.insert(n);
            } else {
                let reply = request(node, json!({"type": "read", "msg_id": 1, "key": 1}));
                if let Some(value) = reply["value"].as_u64() {
                    assert!(
                        possible.contains(&value),
                        "seed {seed}: expected one of {possible:?}, found {value}"
                    );
                } else {
                    assert!(reply["code"] == 0 || reply["code"] == 20, "{reply}");
                }
            }
        }
        assert!(acknowledged > 10, "{acknowledged} writes were acknowledged");
    }
}
