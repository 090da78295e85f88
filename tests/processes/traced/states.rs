//! The state of nodes, in `messenger logs --at` and in the summary.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{folder, messenger, python, run_text};

/// A node for `unique-ids`. Its sixth id repeats its fifth. An argument is one more line that it writes at its start.
const NODE: &str = r#"#!
import json, sys
def log(line): print(line, file=sys.stderr, flush=True)
log("state! phase=starting")
for argument in sys.argv[1:]: log(argument)
for count, line in enumerate(sys.stdin):
    request = json.loads(line)
    body = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"]}
    if count > 0:
        log(f'state! count={count} last={json.dumps({"from": request["src"]})}')
        body["id"] = f'{request["dest"]}-{5 if count == 6 else count}'
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
    log("state! phase=idle")
"#;

/// Returns stdout followed by stderr. Commas stand for spaces within a word.
#[track_caller]
fn run(folder: &Path, words: &str, status: i32) -> String {
    let mut command = messenger(&[]);
    command.args(words.split(' ').map(|word| word.replace(',', " "))).current_dir(folder);
    let (found, stdout, stderr) = run_text(command, b"");
    assert_eq!(found, Some(status), "{words}: {stdout}{stderr}");
    stdout + &stderr
}

/// Tests the node. Returns its folder and the summary.
fn test(name: &str, options: &str, status: i32) -> Option<(PathBuf, String)> {
    let folder = folder(name);
    python(&folder.join("node.py"), NODE)?;
    let summary =
        run(&folder, &format!("test -w unique-ids --sim --seed 1 --bin ./node.py {options}"), status);
    Some((folder, summary))
}

#[test]
fn the_summary_has_the_state_at_the_wrong_operation() {
    let Some((folder, summary)) = test("summary", "--node-count 1 --time-limit 3", 1) else { return };
    let expected = ", at the end of operation 5:\n    n0 phase=idle count=6 last={\"from\": \"c1\"}\n";
    assert!(summary.contains(expected), "{summary}");

    let time = summary.split_once("state at ").unwrap().1.split_once(' ').unwrap().0;
    let state: Value = serde_json::from_str(&run(&folder, &format!("logs --at {time} --json"), 0)).unwrap();
    assert_eq!(state["state"], json!({"phase": "idle", "count": 6, "last": {"from": "c1"}}));
    assert!(run(&folder, "logs --type state", 0).lines().all(|line| line.contains("stderr  state! ")));
}

#[test]
fn the_summary_of_a_large_cluster_has_only_the_nodes_concerned() {
    let Some((_, summary)) = test("large", "--node-count 6 --time-limit 2 --rate 40", 1) else { return };
    let lines: Vec<_> = summary.lines().filter(|line| line.starts_with("    n")).collect();
    assert!(lines.len() < 6 && lines.iter().any(|line| line.contains("count=6 ")), "{summary}");
    assert!(summary.contains(" other node"), "{summary}");
}

#[test]
fn a_kill_clears_the_state_and_a_pause_does_not() {
    let faults = "--fault kill,n0,at,1s,for,1s --fault pause,n1,at,1s,for,1s";
    let Some((folder, _)) = test("kill", &format!("--node-count 2 --time-limit 3 {faults}"), 1) else {
        return;
    };

    let counts = |time: &str| run(&folder, &format!("logs --at {time}"), 0).matches("count=").count();
    assert_eq!(counts("0.99"), 2);
    assert!(run(&folder, "logs --at 1500ms", 0).starts_with("n0 (killed)\nn1 phase=idle count="));
    assert_eq!(run(&folder, "logs --at 2.001s --node n0", 0), "n0 phase=idle\n");
    assert!(run(&folder, "logs --at 1h", 0).contains("the last event of the test is at "));
    run(&folder, "logs --at 1 --type stderr", 254);
}

#[test]
fn a_limit_has_a_note_also_in_a_valid_test() {
    let keys: Vec<_> = (0..64).map(|key| format!("k{key}=a\u{1b}[2J")).collect();
    let options = format!("--node-count 1 --time-limit 1 --rate 2 -- state!,{}", keys.join(","));
    let Some((folder, summary)) = test("limit", &options, 0) else { return };

    let note = "further keys of its state are left out: the limit is 64";
    for output in [summary, run(&folder, "logs --type note", 0), run(&folder, "logs --at 1", 0)] {
        assert_eq!(output.matches(note).count(), 1, "{output}");
        assert!(!output.contains('\u{1b}'), "{output}");
    }
}

#[test]
fn the_raft_node_reports_its_role_in_both_kinds_of_time() {
    for options in ["--sim --time-limit 4", "--time-limit 4"] {
        let folder = folder("raft");
        run(&folder, &format!("test -w lin-kv --node raft --node-count 3 --rate 20 --seed 1 {options}"), 0);
        let states = run(&folder, "logs --type state", 0);
        assert!(states.contains("state! role=\"leader\" term="), "{states}");
        assert_eq!(run(&folder, "logs --at 3", 0).matches(" role=").count(), 3);
    }
}

#[test]
fn a_report_without_states_says_how_to_write_them() {
    let folder = folder("none");
    run(&folder, "test -w echo --sim --node-count 1 --time-limit 1", 0);
    let output = run(&folder, "logs --at 0", 0);
    assert!(output.starts_with("n0 (no state)\n") && output.contains("state! role=leader"), "{output}");
}

/// A node for `txn-list-append` that acknowledges each append, and stores none from its fifth transaction on. First it writes a
/// key of `lww-kv` and reads it: once, or with an argument until the key exists.
const FORGETFUL_NODE: &str = r#"#!
import json, sys
def send(dest, body): print(json.dumps({"src": "n0", "dest": dest, "body": body}), flush=True)
def call(**body):
    send("lww-kv", {**body, "msg_id": 1})
    return json.loads(sys.stdin.readline())["body"]["type"]
lists = {}
for count, line in enumerate(sys.stdin):
    request = json.loads(line)
    txn = request["body"].get("txn", [])
    if txn:
        call(type="write", key=f"k{count}", value=[count])
        while call(type="read", key=f"k{count}") == "error" and sys.argv[1:]: pass
    for step in txn:
        if step[0] == "r": step[2] = list(lists.get(step[1], []))
        else: lists.setdefault(step[1], []).extend([step[2]] * (count < 5))
    print(f"state! count={count}", file=sys.stderr, flush=True)
    send(request["src"], {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"], "txn": txn})
"#;

fn test_forgetful_node(name: &str, options: &str) -> Option<String> {
    let folder = folder(name);
    python(&folder.join("node.py"), FORGETFUL_NODE)?;
    let command = "test -w txn-list-append --sim --node-count 1 --concurrency 1 --bin ./node.py";
    Some(run(&folder, &format!("{command} {options}"), 1))
}

#[test]
fn the_state_of_a_cycle_is_at_its_last_transaction() {
    let Some(summary) = test_forgetful_node("cycle", "--seed 1 --max-txn-length 1") else { return };
    assert!(summary.contains("see operation 207 at n0 (42.582 s), 208 at n0"), "{summary}");
    assert!(summary.contains("at the end of operation 208:"), "{summary}");
}

#[test]
fn a_read_of_no_value_is_blamed_only_without_a_retry() {
    let Some(summary) = test_forgetful_node("stale", "--seed 9 --time-limit 10") else { return };
    assert!(summary.contains("from lww-kv at 2.266"), "{summary}");
    assert!(summary.contains(" and got the old state, no value"), "{summary}");

    let summary = test_forgetful_node("retried", "--seed 5 --time-limit 10 -- retry").unwrap();
    assert!(!summary.contains("possibly a stale read"), "{summary}");
}
