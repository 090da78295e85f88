//! `messenger bench --node-count`.

use serde_json::{Value, json};

use super::{Bench, assert_invalid, first_load, results};
use crate::support::{Need, lacks, messenger_path, python, run_text};

/// 30 requests on any machine.
const LOAD: &str = "-w broadcast --node-count 3 --rate 1000 --time-limit 0.03";

/// Measures `gossip.py` with these arguments.
fn gossip(name: &str, flags: &str, args: &[&str]) -> Option<(Bench, Value)> {
    let bench = Bench::new(&format!("cluster-{name}"));
    python(&bench.0.join("gossip.py"), include_str!("gossip.py"))?;
    let mut command = bench.command(&format!("--json {flags} --bin gossip.py --"));
    command.args(args);
    Some((bench, results(command)))
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value} is no number"))
}

#[test]
fn each_workload_runs_on_a_cluster_that_becomes_quiet() {
    let bench = Bench::new("cluster-workloads");
    for workload in
        ["echo", "unique-ids", "broadcast", "g-counter", "pn-counter", "lin-kv", "kafka", "txn-rw-register"]
    {
        let load = "--node-count 3 --concurrency 4 --time-limit 0.1 --timeout 60";
        let results = results(bench.command(&format!("--json {load} -w {workload} -- --answer-within 60")));
        let cluster = &first_load(&results)["cluster"];
        assert_eq!(
            (&cluster["backlog"], &cluster["nodes"][2]["node"]),
            (&json!(false), &json!("n2")),
            "{workload}"
        );
    }
}

#[test]
fn raft_elects_a_leader_and_its_figures_are_printed_for_each_node() {
    let bench = Bench::new("cluster-raft");
    let mut command =
        bench.command("-w lin-kv --node-count 3 --concurrency 1 --time-limit 0.1 --timeout 60 --bin");
    command.args([messenger_path(), "--", "node", "raft", "--answer-within", "60"]);
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(0), "{stdout}{stderr}");

    let words = stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    for expected in [
        "lin-kv on 3 nodes",
        "operations/s",
        "by sender (means over the rounds): load all n0 n1 n2",
        "operation (means over the rounds; CPU/operation is a median): load all n0 n1 n2",
    ] {
        assert!(words.contains(expected), "{expected}: {stdout}");
    }
    assert!(bench.read("index.html").contains("<th>n2</th>"));
}

#[test]
fn postponed_gossip_counts_for_its_sender() {
    let log = "if kind == 'broadcast': print(name, file=open('receivers', 'a'))";
    let Some((bench, results)) = gossip("postponed", &format!("{LOAD} --timeout 60"), &["0.5", log]) else {
        return;
    };
    let cluster = &first_load(&results)["cluster"];
    assert_eq!(cluster["backlog"], false);

    let receivers = std::fs::read_to_string(bench.0.join("receivers")).unwrap();
    let messages = |figures: &Value| format!("{:.0}", 30.0 * number(&figures["messages_per_operation"]));
    assert_eq!(messages(cluster), (2 * receivers.lines().count()).to_string());
    for node in cluster["nodes"].as_array().unwrap() {
        assert_eq!(
            messages(node),
            (2 * receivers.matches(node["node"].as_str().unwrap()).count()).to_string()
        );
        assert!(lacks(Need::Proc) || number(&node["cpu_us_per_operation"]) > 0.0, "{results}");
    }
}

#[test]
fn the_wait_for_postponed_gossip_lowers_the_throughput() {
    let flags = "-w broadcast --node-count 2 --concurrency 1 --time-limit 0.02 --timeout 60";
    let sleep = "if kind == 'broadcast': __import__('time').sleep(0.005)";
    let Some((_, results)) = gossip("throughput", flags, &["2", sleep]) else { return };
    let load = first_load(&results);
    let micros = 1e6 * number(&load["responses"]) / number(&load["messages_per_second"]["median"]);
    let waited = number(&load["cluster"]["quiet_after_us"]);
    assert!(waited > 20_000.0 && micros > waited + 10_000.0, "{results}");
}

#[test]
fn work_that_only_the_last_read_causes_counts() {
    // Each broadcast costs 10 ms of CPU time at the next read. No read follows the last ones.
    let code = "
import time
if kind == 'init': debt = 0
if kind == 'broadcast': debt += 0.01; print(file=open('broadcasts', 'a'))
if kind == 'read':
    end, debt = time.process_time() + debt, 0
    while time.process_time() < end: pass";
    let Some((bench, results)) = gossip("lazy", &format!("{LOAD} --timeout 60"), &["0", code]) else {
        return;
    };
    let broadcasts = u32::try_from(std::fs::read(bench.0.join("broadcasts")).unwrap().len()).unwrap();
    let cpu = &first_load(&results)["cpu_us_per_message"]["median"];
    assert!(lacks(Need::Proc) || 30.0 * number(cpu) > 9000.0 * f64::from(broadcasts), "{results}");
}

#[test]
fn gossip_that_never_comes_or_never_ends_is_a_backlog() {
    let endless = "if kind == 'gossip': send(request['src'], **body)";
    for (name, args) in [("never", &["1000"][..]), ("endless", &["0", endless])] {
        let Some((bench, results)) = gossip(name, &format!("{LOAD} --timeout 3"), args) else { return };
        assert_eq!(first_load(&results)["cluster"]["backlog"], true, "{name}");
        assert!(bench.read("index.html").contains("a backlog remained"));
    }
}

#[test]
fn a_peer_that_reads_too_slowly_is_a_backlog_and_no_fault() {
    let code = "
if kind == 'broadcast' and body['msg_id'] > 20:
    for _ in range(80): send(peers[0], type='gossip', padding='x' * 2**20)
if 'padding' in body: __import__('time').sleep(1)";
    let Some((_, results)) = gossip("overflow", &format!("{LOAD} --timeout 100"), &["0", code]) else {
        return;
    };
    assert_eq!(first_load(&results)["cluster"]["backlog"], true, "{results}");
}

#[test]
fn a_node_can_forward_a_request_to_the_node_that_responds() {
    let code = "
if name == 'n0' and kind == 'read':
    with lock: print(json.dumps({**request, 'dest': 'n1'}), flush=True)
    kind = 'gossip'";
    let Some((_, results)) = gossip("forward", &format!("{LOAD} --timeout 60"), &["0", code]) else { return };
    assert_eq!(first_load(&results)["responses"], 30);
}

#[test]
fn each_node_gets_the_topology_of_a_test() {
    let code = "if kind == 'topology': print(name, body['topology'], file=sys.stderr)";
    let Some((bench, _)) = gossip("topology", &format!("{LOAD} --timeout 60"), &["0", code]) else { return };
    for node in ["n0", "n1", "n2"] {
        let expected = format!("{node} {{'n0': ['n1', 'n2'], 'n1': ['n0'], 'n2': ['n0']}}\n");
        assert_eq!(bench.read(&format!("node-logs/{node}.log")), expected);
    }
}

#[test]
fn a_failure_names_its_node_and_has_the_log_of_that_node() {
    for (code, reason) in [
        ("os._exit(3)", "n2: the node exited"),
        ("send('n3', type='gossip')", "n2: unknown dest"),
        ("send(request['src'], type='broadcast_ok', in_reply_to=body['msg_id'])", "n2: duplicate response"),
        ("kind = 'gossip'", "n2: missing response"),
    ] {
        let code = format!(
            "import os\nif name == 'n2' and kind == 'broadcast': print(name, file=sys.stderr); {code}"
        );
        let Some((_, results)) = gossip("failure", &format!("{LOAD} --timeout 3"), &["0", &code]) else {
            return;
        };
        assert_invalid(&results, reason);
        assert_eq!(results["stderr"][0], "n2");
    }
}
