//! The search fits the node: its timers, its operations, its exercise, and its last failure.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::{folder, python, run_in};

/// A node that keeps registers in `lin-kv`, and logs in its memory. Its arguments select its timers and its mistakes.
const NODE: &str = "
import json, os, select, sys, time
has, logs, clients, rest = sys.argv.__contains__, {}, [], b''
me, nodes, started, heard, sent = None, [], time.time(), time.time(), 0
def send(dest, **body): print(json.dumps(dict(src=me, dest=dest, body=body)), flush=True)
while True:
    if has('slow-failover') and me == 'n0' and time.time() > sent + 0.2:
        sent = time.time()
        for node in nodes[1:]: send(node, type='heartbeat')
    if not select.select([0], [], [], 0.21 if has('slow-failover') else None)[0]: continue
    *lines, rest = (rest + (os.read(0, 65536) or sys.exit())).split(b'\\n')
    for message in map(json.loads, lines):
        src, body = message['src'], message['body']
        kind = body['type']
        reply = lambda **fields: send(src, **{'type': kind + '_ok', 'in_reply_to': body['msg_id'], **fields})
        is_electing = has('slow-failover') and me != 'n0' and time.time() - heard < 4
        if has('changing-leader') and kind == 'read' and body['key'] > 20: logs['has changed'] = []
        if kind == 'init': me, nodes = body['node_id'], body['node_ids']; reply()
        elif kind == 'heartbeat': heard = time.time()
        elif src == 'lin-kv':
            client, request = clients[body['in_reply_to']]
            send(client, **{**body, 'in_reply_to': request})
        elif kind == 'read' and has('hangs') and body['key'] > 20: time.sleep(1e6)
        elif kind == 'read' and has('refuses-key') and body['key'] == 21: reply(type='error', code=13)
        elif kind == 'read' and has('refuses-new-keys') and body['key'] > 20: reply(type='error', code=13)
        elif kind == 'read' and has('late-reads') and time.time() < started + 9: reply(type='error', code=11)
        elif kind == 'write' and has('forgets') and body['key'] > 20: reply()
        elif kind != 'echo' and has('leader') and me != 'n1': reply(type='error', code=11)
        elif has('changing-leader') and (me == 'n1') == bool(logs): reply(type='error', code=11)
        elif kind == 'write' and has('in-memory'): logs[body['key']] = body['value']; reply()
        elif kind == 'read' and has('in-memory'): reply(value=logs.get(body['key']))
        elif kind == 'cas' and has('no-cas'): sys.exit(3)
        elif kind == 'read' and has('wrong-read'): reply(value=99)
        elif kind == 'send' and has('slow-start') and time.time() < started + 3: pass
        elif kind == 'send':
            logs.setdefault(body['key'], []).append(body['msg'])
            reply(offset=len(logs[body['key']]) - 1)
        elif kind == 'poll':
            page = slice(-25, None) if has('newest') else slice(1, None, 2) if has('skips') else slice(None)
            reply(msgs={key: list(enumerate(logs.get(key, [])))[at:][page] for key, at in body['offsets'].items()})
        elif kind.endswith('offsets'): reply(**({'offsets': {}} if 'keys' in body else {}))
        elif kind == 'echo': reply(echo=body['echo'])
        elif is_electing or has('never-ready') or (has('slow-start') and time.time() < started + 3): reply(type='error', code=11)
        else:
            send('lin-kv', **{**body, 'msg_id': len(clients)})
            clients.append((src, body['msg_id']))
";

fn with_node(name: &str) -> Option<PathBuf> {
    let root = folder(name);
    python(&root.join("node.py"), NODE).map(|()| root)
}

/// Runs a search with `--json`, and returns its seeds.
fn seeds(root: &Path, words: &str) -> Vec<Value> {
    let output = run_in(root, &format!("explore --json --jobs 1 --bin ./node.py {words}"), 0);
    output.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

fn latest_plan(root: &Path) -> Value {
    serde_json::from_slice(&fs::read(root.join("store/latest/plan.json")).unwrap()).unwrap()
}

fn latest_operations(root: &Path) -> usize {
    latest_plan(root)["operations"].as_array().unwrap().len()
}

#[test]
fn a_search_measures_the_start_and_the_failover_of_its_nodes() {
    let Some(root) = with_node("scale") else { return };
    let scale = |words: &str| {
        let seeds = seeds(&root, &format!("-w lin-kv --nemesis none --seeds 2 {words}"));
        seeds[0]["settings"]["time_scale"].as_u64().unwrap()
    };
    // The kafka node responds to polls at once, and its clients wait 5 s for the response to a send.
    for (words, expected) in [
        ("-- fast", 1..=1),
        ("-- slow-start", 6..=6),
        ("-- slow-failover", 8..=8),
        ("--time-scale 20 -- slow-start", 20..=20),
        ("-w kafka --node-count 1 -- fast", 1..=1),
        ("-w kafka --node-count 1 -- slow-start", 6..=6),
    ] {
        let found = scale(words);
        assert!(expected.contains(&found), "{words}: {found}");
    }
    assert_eq!(scale("--shard 2/2 -- slow-start"), scale("--seed 7 -- slow-start"));
}

#[test]
fn the_time_scale_of_a_plan_excuses_a_longer_start() {
    let Some(root) = with_node("excuse") else { return };
    for (scale, status) in [(1, 1), (2, 2), (0, 254), (101, 254), (-1, 254)] {
        let plan =
            format!(r#"{{"workload": "lin-kv", "nodes": 1, "time_limit": "8s", "time_scale": {scale}}}"#);
        fs::write(root.join("plan.json"), plan).unwrap();
        run_in(&root, "test --sim --plan plan.json --bin ./node.py -- never-ready", status);
    }
    let plan = fs::read_to_string(root.join("store/latest/plan.json")).unwrap();
    assert!(plan.contains(r#""time_scale": 2"#), "{plan}");
}

#[test]
fn a_time_scale_stretches_a_test_and_adds_no_operations() {
    let root = folder("stretched");
    let totals = |scale: u32| {
        let words = format!("explore -w echo --nemesis pause --seeds 20 --json --time-scale {scale}");
        let output = run_in(&root, &words, 0);
        assert!(output.contains(&format!("time scale {scale}\n")), "{output}");
        let seeds: Vec<Value> = output.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        ["/simulated_us", "/operations", "/faults/pause"]
            .map(|field| seeds.iter().filter_map(|seed| seed.pointer(field)?.as_f64()).sum::<f64>())
    };
    let ([time, operations, faults], [long_time, long_operations, long_faults]) = (totals(1), totals(5));
    assert!((4.0..6.0).contains(&(long_time / time)), "{time} {long_time}");
    assert!((0.7..1.3).contains(&(long_operations / operations)), "{operations} {long_operations}");
    assert!((0.7..1.3).contains(&(long_faults / faults)), "{faults} {long_faults}");
    run_in(&root, "explore -w echo --seeds 1 --time-scale 100", 0);
    run_in(&root, "explore -w echo --seeds 1 --time-scale 101", 254);
}

#[test]
fn no_test_of_a_search_has_a_cas_with_no_cas() {
    let Some(root) = with_node("no-cas") else { return };
    let test = "test -w lin-kv --sim --time-limit 5 --seed 1 --bin ./node.py";
    run_in(&root, &format!("{test} -- no-cas"), 255);
    run_in(&root, &format!("{test} --no-cas -- no-cas"), 0);

    let saved = r#"{"workload": "lin-kv", "operations": [{"at": "0s", "worker": 0, "f": "cas", "value": [0, [1, 2]]}]}"#;
    fs::create_dir(root.join("saved")).unwrap();
    fs::write(root.join("saved/cas.json"), saved).unwrap();
    assert_eq!(seeds(&root, "-w lin-kv --no-cas --regressions saved --seeds 2 -- no-cas").len(), 2);

    run_in(&root, &format!("{test} --no-cas --node-count 1 --rate 300 -- no-cas wrong-read"), 1);
    assert!(
        run_in(&root, "explore --last --bin ./node.py -- no-cas wrong-read", 1)
            .contains("has the same finding")
    );
}

#[test]
#[ignore = "slow"]
fn some_seeds_have_long_logs_unless_a_flag_limits_them() {
    let Some(root) = with_node("long-logs") else { return };
    let search = "explore -w kafka --node-count 1 --nemesis none --seeds 20 --shrink 0 --bin ./node.py";
    run_in(&root, &format!("{search} -- newest"), 1);
    run_in(&root, &format!("{search} -- correct"), 0);
    run_in(&root, &format!("{search} --max-writes-per-key 16 -- newest"), 0);
}

#[test]
fn the_search_of_a_task_stalls_threads_unless_a_flag_names_the_faults() {
    let Some(root) = with_node("stalls") else { return };
    let stalled = |words: &str| {
        let seeds = seeds(&root, &format!("--task 1 --seeds 8 {words}"));
        seeds.iter().filter(|seed| seed["settings"]["nemesis"][0] == "stall").count()
    };
    assert!((1..8).contains(&stalled("--new-starts")));
    assert_eq!(stalled("--nemesis none"), 0);
}

#[test]
fn last_makes_a_small_test_from_a_long_one() {
    let Some(root) = with_node("last") else { return };
    let last = "explore --last --shrink 600 --bin ./node.py";
    assert!(run_in(&root, last, 254).contains("has no failed test"));

    let test = "test -w kafka --node-count 1 --rate 600 --time-limit 2 --seed 1 --sim --bin ./node.py";
    run_in(&root, &format!("{test} -- skips"), 1);
    assert!(latest_operations(&root) > 1_000);
    assert!(run_in(&root, "explore --last", 254).contains("messenger explore --last --sim --bin ./node.py"));

    // A mistake in the node does not replace the failure.
    run_in(&root, "explore --last --shrink 0 --bin false", 1);
    let output = run_in(&root, &format!("{last} -- skips"), 1);
    assert!(output.contains("has the same finding") && latest_operations(&root) < 20, "{output}");
    run_in(&root, "test --last --bin ./node.py -- skips", 1);
    run_in(&root, &format!("{last} -- correct"), 0);
}

#[test]
fn last_is_no_success_for_a_failure_that_it_cannot_repeat() {
    let Some(root) = with_node("unrepeated") else { return };
    run_in(&root, "test -w lin-kv --node-count 1 --rate 100 --time-limit 1 --bin ./node.py -- no-cas", 255);
    assert!(run_in(&root, "explore --last --bin ./node.py", 255).contains("first part of a test"));

    run_in(&root, "test -w lin-kv --node-count 1 --rate 100 --time-limit 1 --bin ./node.py -- wrong-read", 1);
    assert!(run_in(&root, "explore --last --bin ./node.py", 255).contains("did not occur in virtual time"));

    run_in(&root, "test -w lin-kv --sim --time-limit 1 --seed 1 --bin ./node.py -- slow-start", 2);
    assert!(run_in(&root, "explore --last --bin ./node.py", 254).contains("is unknown"));
}

#[test]
fn a_search_of_registers_reads_each_written_key_at_the_end() {
    let Some(root) = with_node("evidence") else { return };
    let flags =
        "-w lin-kv --node-count 2 --concurrency 4 --rate 50 --time-limit 3 --nemesis none --sim --seed 1";
    run_in(&root, &format!("test {flags} --bin ./node.py -- forgets"), 0);
    assert!(latest_plan(&root)["keeps_evidence"].is_null());

    let search = format!("explore {flags} --seeds 1 --shrink 600 --bin ./node.py --");
    run_in(&root, &format!("{search} leader"), 0);
    run_in(&root, &format!("{search} forgets"), 1);
    let plan = latest_plan(&root);
    assert_eq!((&plan["keeps_evidence"], latest_operations(&root)), (&true.into(), 1));
    run_in(&root, "test --last --bin ./node.py -- forgets", 1);
    run_in(&root, "test --last --bin ./node.py", 0);
}

#[test]
fn final_reads_of_registers_are_repeated_and_count_only_for_the_checker() {
    let Some(root) = with_node("refused") else { return };
    let operations = [21, 22]
        .map(|key| format!(r#"{{"at": "0s", "worker": 1, "f": "write", "value": [{key}, 5]}}"#))
        .join(",");
    for (keeps_evidence, node, status, part) in [
        (false, "forgets leader", 0, "valid"),
        (true, "forgets leader", 1, "not linearizable"),
        (true, "forgets late-reads", 1, "not linearizable"),
        (true, "leader", 0, "valid"),
        (true, "changing-leader", 0, "valid"),
        (true, "late-reads", 0, "valid"),
        (true, "refuses-key", 2, "no final read succeeded for 1 of 2 written keys, such as key 21"),
        (true, "forgets refuses-key", 1, "not linearizable"),
        (true, "forgets hangs", 1, "unresponsive"),
    ] {
        let fields = format!(r#""nodes": 2, "requires_progress": true, "keeps_evidence": {keeps_evidence}"#);
        let plan = format!(
            r#"{{"workload": "lin-kv", "time_limit": "6s", {fields}, "operations": [{operations}]}}"#
        );
        fs::write(root.join("plan.json"), plan).unwrap();
        let output = run_in(&root, &format!("test --sim --plan plan.json --bin ./node.py -- {node}"), status);
        assert!(output.contains(part), "{node}: {output}");
        assert!(!output.contains("  read: "), "{node}: {output}");
    }
}

#[test]
fn a_search_is_unknown_if_it_cannot_read_the_written_keys() {
    let Some(root) = with_node("unread-keys") else { return };
    let flags = "-w lin-kv --node-count 2 --concurrency 4 --rate 50 --time-limit 3 --nemesis none --seeds 1";
    let output = run_in(&root, &format!("explore {flags} --bin ./node.py -- forgets refuses-new-keys"), 2);
    assert!(output.contains("unknown: seed 0: no final read succeeded for "), "{output}");
}

#[test]
fn final_reads_of_registers_continue_while_they_succeed() {
    let flags = "--nemesis none --node-count 3 --concurrency 6 --latency 100 --rate 50 --time-limit 300";
    run_in(&folder("many-keys"), &format!("explore -w lin-kv --seeds 1 {flags}"), 0);
}

#[test]
fn values_of_registers_are_unique_in_a_search() {
    let root = folder("unique");
    let plan = r#"{"workload": "lin-kv", "rate": 100, "time_limit": "5s", "keeps_evidence": true}"#;
    fs::write(root.join("plan.json"), plan).unwrap();
    run_in(&root, "test --sim --plan plan.json --node default", 0);

    let plan = latest_plan(&root);
    let changes = plan["operations"].as_array().unwrap().iter().filter(|operation| operation["f"] != "read");
    let values: Vec<_> =
        changes.map(|change| change["value"][1].get(1).unwrap_or(&change["value"][1]).as_i64()).collect();
    assert!(values.len() > 200 && BTreeSet::from_iter(&values).len() == values.len(), "{values:?}");
}

#[test]
fn a_drawn_latency_of_sockets_begins_after_init() {
    const SERVER: &str = "
import json, socket, sys, time
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    if body['type'] == 'init' and 'alone' not in sys.argv:
        address, is_first = ('127.0.0.1', 7000), body['node_id'] == body['node_ids'][0]
        time.sleep(0 if is_first else 0.1)
        link = socket.create_server(address).accept()[0] if is_first else socket.create_connection(address)
        for _ in range(400): link.send(b'x'); link.recv(1)
    reply = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'], echo=body.get('echo'))
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
";
    let root = folder("set-up");
    let Some(()) = python(&root.join("node.py"), SERVER) else { return };
    let flags = "-w echo --node-count 2 --nemesis none --rate 5 --time-limit 1";
    let latencies = seeds(&root, &format!("{flags} --seeds 10")).into_iter();
    assert!(latencies.filter_map(|seed| seed["settings"]["latency_us"].as_u64()).max() >= Some(100_000));
    run_in(&root, &format!("explore {flags} --seeds 1 --shrink 0 --latency 100 --bin ./node.py"), 1);

    let plan = r#"{"workload": "echo", "nodes": 2, "latency": "100ms", "quick_set_up": true}"#;
    fs::write(root.join("plan.json"), plan).unwrap();
    for (argument, is_kept) in [("linked", true), ("alone", false)] {
        run_in(&root, &format!("test --sim --plan plan.json --bin ./node.py -- {argument}"), 0);
        assert_eq!(latest_plan(&root)["quick_set_up"] == true, is_kept);
    }
}

#[test]
fn another_failure_of_simulated_nodes_does_not_replace_the_last_one() {
    let root = folder("simulated-last");
    run_in(&root, "test -w broadcast --nemesis partition --nemesis-interval 1 --seed 1 --sim --planted", 1);
    let report = fs::read_link(root.join("store/latest")).unwrap();

    // The nodes now fail with another finding than the recorded one.
    let path = root.join("store").join(&report).join("results.json");
    let mut results: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    results["finding"] = "unexpected".into();
    fs::write(path, results.to_string()).unwrap();
    run_in(&root, "explore --last --planted", 1);
    let output = run_in(&root, "test --last --planted", 1);
    assert!(output.contains(&format!("repeating store/{}", report.display())), "{output}");
}

#[test]
fn the_experiment_compares_no_probes() {
    let Some(root) = with_node("probes") else { return };
    let operations = r#"[{"at": "0s", "worker": 0, "f": "write", "value": [21, 5]}, {"at": "1s", "worker": 0, "f": "read", "value": [21, null]}]"#;
    let fields = r#""workload": "lin-kv", "nodes": 1, "time_limit": "3s", "requires_progress": true, "keeps_evidence": true"#;
    let plan = format!(r#"{{{fields}, "faults": ["kill n0 at 2s for 0.1s"], "operations": {operations}}}"#);
    fs::write(root.join("plan.json"), plan).unwrap();

    let output =
        run_in(&root, "explore --plan plan.json --seeds 1 --shrink 0 --bin ./node.py -- in-memory", 1);
    assert!(output.contains("` the test is valid") && !output.contains("first difference"), "{output}");
}
