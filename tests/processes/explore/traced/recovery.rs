//! A search sees a cluster that has stopped working, draws faults for what the nodes do, and saves plans that last.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::{folder, python, run_in};

/// A node for `lin-kv`, `g-counter` and `txn-list-append`, with a log on disk. Its arguments select its mistakes.
const STORE: &str = "
import json, os, sys, time
has, state, path = sys.argv.__contains__, {}, os.environ['MESSENGER_DATA'] + '/log'
def execute(body):
    kind, key = body['type'], body.get('key')
    if kind == 'add': state[key] = state.get(key, 0) + body['delta']
    elif kind == 'write': state[key] = body['value']
    elif kind == 'txn':
        for step in body['txn']:
            if step[0] == 'r': step[2] = state.get(step[1])
            else: state[step[1]] = state.get(step[1], []) + [step[2]]
        return dict(txn=body['txn'])
    elif key is not None and key not in state: return dict(type='error', code=20)
    elif kind == 'read': return dict(value=state.get(key, 0))
    elif state[key] != body['from']: return dict(type='error', code=22)
    else: state[key] = body['to']
    return {}
is_restarted = os.path.exists(path)
log = open(os.devnull if has('no-disk') else path, 'a+')
log.seek(0)
for line in log: execute(json.loads(line))
for message in map(json.loads, sys.stdin):
    me, body = message['dest'], message['body']
    is_read = body['type'] == 'read' or all(step[0] == 'r' for step in body.get('txn', ['w']))
    is_stuck = is_restarted and not is_read
    if body['type'] == 'init':
        fields, leader, is_alone, started = {}, body['node_ids'][-1], len(body['node_ids']) == 1, time.time()
    elif has('forwards') and me != leader: print(json.dumps({**message, 'dest': leader}), flush=True); continue
    elif has('own-error'): fields = dict(type='error', code=11, text=me)
    elif has('no-leader') or has('needs-peers') and is_alone or me != leader: fields = dict(type='error', code=11, text='not the leader')
    elif is_stuck and has('hangs'): continue
    elif is_stuck and (has('read-only') or has('late') and time.time() < started + 100):
        fields = dict(type='error', code=11, text='stale lock')
    elif has('locked') and 5 < time.time() - started < 18: fields = dict(type='error', code=30)
    else: print(json.dumps(body), file=log, flush=True); fields = execute(body)
    response = {'type': body['type'] + '_ok', 'in_reply_to': body['msg_id'], **fields}
    print(json.dumps(dict(src=me, dest=message['src'], body=response)), flush=True)
";

/// A node for `g-set` that sends its new elements at the interval of its argument. With `retries`, it sends all.
const GOSSIP: &str = "
import json, sys, threading, time
elements, unsent, peers = set(), [], []
def send(dest, **body): sys.stdout.write(json.dumps(dict(src=me, dest=dest, body=body)) + '\\n'); sys.stdout.flush()
def gossip():
    while not time.sleep(float(sys.argv[1])):
        for peer in peers: send(peer, type='gossip', elements=list(elements) if 'retries' in sys.argv else unsent)
        unsent.clear()
threading.Thread(target=gossip, daemon=True).start()
for message in map(json.loads, sys.stdin):
    me, body, fields = message['dest'], message['body'], {}
    if body['type'] == 'gossip': elements.update(body['elements']); continue
    if body['type'] == 'init': peers += [node for node in body['node_ids'] if node != me]
    if body['type'] == 'add': elements.add(body['element']); unsent.append(body['element'])
    if body['type'] == 'read': fields['value'] = list(elements)
    send(message['src'], type=body['type'] + '_ok', in_reply_to=body['msg_id'], **fields)
";

/// A register on n0, to which n1 forwards. After the seconds of its argument without a heartbeat, n1 uses its own one.
const TAKEOVER: &str = "
import json, sys, threading, time
registers, me, heard = {}, None, time.time()
def send(**message): sys.stdout.write(json.dumps(message) + '\\n'); sys.stdout.flush()
def beat():
    while not time.sleep(0.2):
        if me == 'n0': send(src=me, dest='n1', body=dict(type='heartbeat'))
threading.Thread(target=beat, daemon=True).start()
for message in map(json.loads, sys.stdin):
    me, body, fields = message['dest'], message['body'], {}
    kind, key = body['type'], body.get('key')
    if kind == 'heartbeat': heard = time.time(); continue
    if kind != 'init' and me != 'n0' and time.time() < heard + float(sys.argv[1]):
        send(**{**message, 'dest': 'n0'}); continue
    if kind == 'write': registers[key] = body['value']
    if kind == 'read': fields = dict(value=registers[key]) if key in registers else dict(type='error', code=20)
    send(src=me, dest=message['src'], body={'type': kind + '_ok', 'in_reply_to': body['msg_id'], **fields})
";

const SEARCH: &str = "explore --jobs 1 --seeds 1 --shrink 0 --rate 20 --bin ./node.py";
const WITH_KILLS: &str = "--node-count 1 --nemesis kill --nemesis-interval 2 --time-limit 8";

fn with_node(name: &str, source: &str) -> Option<PathBuf> {
    let root = folder(name);
    python(&root.join("node.py"), source).map(|()| root)
}

fn latest_plan(root: &Path) -> Value {
    serde_json::from_slice(&fs::read(root.join("store/latest/plan.json")).unwrap()).unwrap()
}

/// Reduces a plan that fails, and saves it in the folder `saved`.
fn reduce_and_save(root: &Path, plan: &str, node: &str) -> String {
    fs::write(root.join("plan.json"), plan).unwrap();
    let search = "explore --plan plan.json --seeds 1 --jobs 1 --shrink 600 --regressions saved";
    run_in(root, &format!("{search} --bin ./node.py -- {node}"), 1)
}

#[test]
fn a_store_that_stays_read_only_fails_a_search_and_its_plan() {
    let Some(root) = with_node("read-only", STORE) else { return };
    for workload in ["lin-kv", "g-counter", "txn-list-append"] {
        let output = run_in(&root, &format!("{SEARCH} -w {workload} {WITH_KILLS} -- read-only"), 1);
        assert!(output.contains("no node accepted a write") && output.contains("stale lock"), "{output}");
        assert_eq!(latest_plan(&root)["requires_write"], true);

        run_in(&root, "test --last --bin ./node.py -- read-only", 1);
        let output = run_in(&root, "test --last --bin ./node.py -- hangs", 1);
        assert!(output.contains("got no response (n0)"), "{output}");
        run_in(&root, "test --last --bin ./node.py -- late", 0);
        assert!(latest_plan(&root)["requires_write"].is_null());
    }
}

#[test]
fn a_search_adds_the_last_write_to_the_plan_of_a_test() {
    let Some(root) = with_node("plan-of-a-test", STORE) else { return };
    let test = format!("test --sim --seed 1 --rate 20 -w g-counter {WITH_KILLS}");
    run_in(&root, &format!("{test} --bin ./node.py -- read-only"), 0);
    fs::create_dir(root.join("saved")).unwrap();
    fs::copy(root.join("store/latest/plan.json"), root.join("saved/plan.json")).unwrap();

    let search = "explore --plan saved/plan.json --seeds 1 --shrink 0 --bin ./node.py";
    run_in(&root, search, 0);
    assert!(run_in(&root, &format!("{search} -- read-only"), 1).contains("no node accepted a write"));

    let output =
        run_in(&root, &format!("{SEARCH} -w g-counter {WITH_KILLS} --regressions saved -- read-only"), 1);
    assert!(output.contains("saved/plan.json still fails"), "{output}");
}

#[test]
fn the_rate_0_omits_the_last_write_only_without_a_list_of_operations() {
    let Some(root) = with_node("rate-0", STORE) else { return };
    let search = |operations: &str, status| {
        let plan = format!(
            r#"{{"workload": "lin-kv", "nodes": 1, "rate": 0, "time_limit": "1s",
                "faults": ["kill n0 at 0.5s for 0.01s"], "operations": {operations}}}"#
        );
        fs::write(root.join("plan.json"), plan).unwrap();
        run_in(
            &root,
            "explore --plan plan.json --seeds 1 --shrink 0 --strict --bin ./node.py -- read-only",
            status,
        )
    };
    let write = r#"[{"at": "0.1s", "worker": 0, "f": "write", "value": [0, 1]}]"#;
    assert!(search(write, 1).contains("stale lock"));
    assert!(search("[]", 1).contains("stale lock"));
    assert!(!search("null", 2).contains("stale lock"));
}

#[test]
fn a_cluster_without_a_leader_fails_with_its_error_but_followers_may_refuse() {
    let Some(root) = with_node("no-leader", STORE) else { return };
    let search = format!("{SEARCH} -w lin-kv --node-count 3 --nemesis none --time-limit 4");
    let output = run_in(&root, &format!("{search} -- no-leader"), 1);
    assert!(
        output.contains("no node served a request") && output.contains("not the leader (n0, n1, n2)"),
        "{output}"
    );
    run_in(&root, &search, 0);

    let output = run_in(&root, &format!("{search} --node-count 6 -- own-error"), 1);
    assert!(output.contains("(n4) and 1 more"), "{output}");
}

#[test]
#[ignore = "slow"]
fn a_reduction_keeps_a_stale_lock_apart_from_a_cluster_that_never_serves() {
    let Some(root) = with_node("needs-peers", STORE) else { return };
    let plan = r#"{"workload": "lin-kv", "nodes": 2, "time_limit": "1s", "requires_progress": true,
        "requires_write": true, "faults": ["kill n1 at 0.5s for 0.01s"], "operations": []}"#;
    fs::write(root.join("plan.json"), plan).unwrap();
    let search = "explore --plan plan.json --seeds 1 --shrink 600 --bin ./node.py -- read-only needs-peers";
    assert!(run_in(&root, search, 1).contains("stale lock"));
    assert_eq!(latest_plan(&root)["nodes"], 2);
}

#[test]
#[ignore = "slow"]
fn the_saved_plan_of_a_cluster_that_never_serves_passes_once_it_has_a_leader() {
    let Some(root) = with_node("keeps-peers", STORE) else { return };
    // With `--plan` or `--node-count`, each reduction keeps the nodes.
    let search = "explore -w lin-kv --seeds 1 --jobs 1 --nemesis none --rate 5 --time-limit 1 --shrink 600";
    let output = run_in(&root, &format!("{search} --regressions saved --bin ./node.py -- no-leader"), 1);
    assert!(output.contains("no node served") && !output.contains("needs peers"), "{output}");
    run_in(&root, "test --sim --plan saved --bin ./node.py -- needs-peers", 0);
}

#[test]
#[ignore = "slow"]
fn the_experiment_says_how_to_omit_a_duplicate_that_has_no_other_explanation() {
    let Some(root) = with_node("added-twice", STORE) else { return };
    let plan = r#"{"workload": "g-counter", "nodes": 2, "time_limit": "1s", "faults": ["duplicate 1 at 0s"],
        "operations": [{"at": "0.1s", "worker": 0, "f": "add", "value": 2}]}"#;
    let output = reduce_and_save(&root, plan, "forwards");
    assert!(output.contains("the test is valid. Maelstrom never duplicates a message"), "{output}");
}

#[test]
fn a_search_says_that_no_node_takes_over() {
    let Some(root) = with_node("no-failover", STORE) else { return };
    let search = "explore -w lin-kv --seeds 1 --nemesis none --node-count 3";
    let output = run_in(&root, &format!("{search} --bin ./node.py -- forwards"), 0);
    assert!(output.contains("no failover: with the busiest node n2 cut off"), "{output}");
    assert!(!run_in(&root, search, 0).contains("failover"));
}

#[test]
fn final_transactions_use_the_whole_phase() {
    let Some(root) = with_node("locked", STORE) else { return };
    let test =
        "test -w txn-list-append --sim --seed 1 --node-count 1 --concurrency 4 --time-limit 1 --rate 20";
    run_in(&root, &format!("{test} --bin ./node.py -- locked"), 0);
}

#[test]
#[ignore = "slow"]
fn a_node_that_writes_files_gets_seeds_with_only_kills() {
    let Some(root) = with_node("deck", STORE) else { return };
    let only_kills = |node: &str| {
        let flags = "-w txn-list-append --node-count 1 --seeds 18 --time-limit 2 --json";
        let output = run_in(&root, &format!("{SEARCH} {flags} -- {node}"), 0);
        output.matches(r#""nemesis":["kill"]"#).count()
    };
    assert!(only_kills("disk") >= 6);
    assert_eq!(only_kills("no-disk"), 0);
}

#[test]
#[ignore = "slow"]
fn a_saved_plan_fails_with_other_timers_until_the_bug_is_mended() {
    let Some(root) = with_node("timers", GOSSIP) else { return };
    let search =
        "explore -w g-set --node-count 2 --nemesis partition --jobs 1 --shrink 600 --regressions saved";
    run_in(&root, &format!("{search} --bin ./node.py -- 0.2"), 1);
    for (node, status) in [("0.05", 1), ("0.2", 1), ("3", 1), ("0.2 retries", 0)] {
        run_in(&root, &format!("test --sim --strict --plan saved --bin ./node.py -- {node}"), status);
    }
}

#[test]
#[ignore = "slow"]
fn a_saved_plan_waits_for_a_later_takeover() {
    let Some(root) = with_node("takeover", TAKEOVER) else { return };
    let plan = r#"{"workload": "lin-kv", "nodes": 2, "time_limit": "1s", "faults": ["partition n0->n1 at 0s"],
        "operations": [{"at": "0.05s", "worker": 0, "f": "write", "value": [0, 1]},
                       {"at": "0.75s", "worker": 1, "f": "read", "value": [0, null]}]}"#;
    reduce_and_save(&root, plan, "0.7");
    for (timer, status) in [("0.4", 1), ("0.7", 1), ("3", 1), ("inf", 0)] {
        run_in(&root, &format!("test --sim --strict --plan saved --bin ./node.py -- {timer}"), status);
    }
}
