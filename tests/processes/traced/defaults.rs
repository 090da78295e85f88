//! What `test` and `explore` do without options, and their notes about slips on the command line.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{folder, messenger, python, run_text};

/// A counter for one node. It loads its value after `init_ok`, and crashes if a request comes first.
const LOADING_NODE: &str = r#"#!/usr/bin/env python3
import json, sys

def send(dest, body):
    print(json.dumps({"src": "n0", "dest": dest, "body": body}), flush=True)

for message in map(json.loads, sys.stdin):
    request = message["body"]
    if message["src"] == "lin-kv":
        count = request.get("value", 0)
        continue
    response = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "add":
        count += request["delta"]
    elif request["type"] == "read":
        response["value"] = count
    send(message["src"], response)
    if request["type"] == "init":
        send("lin-kv", {"type": "read", "key": "count", "msg_id": 1})
"#;

const COUNTER: &str = "-w g-counter --sim --node-count 1 --time-limit 1 --rate 20 --seed 1 --bin ./node.py";

fn with_node(name: &str) -> Option<PathBuf> {
    let folder = folder(name);
    python(&folder.join("node.py"), LOADING_NODE)?;
    Some(folder)
}

/// Runs a command that has to end with this status. Returns stdout and stderr.
#[track_caller]
fn run(folder: &Path, words: &str, expected: i32) -> (String, String) {
    let mut command = messenger(&[]);
    command.args(words.split_whitespace()).current_dir(folder);
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(expected), "{words}: {stdout}{stderr}");
    (stdout, stderr)
}

fn latest_plan(folder: &Path) -> Value {
    serde_json::from_slice(&fs::read(folder.join("store/latest/plan.json")).unwrap()).unwrap()
}

#[test]
fn only_a_test_without_a_latency_has_the_local_one() {
    let folder = folder("local-latency");
    let latency = |flags: &str| {
        let (_, notes) = run(&folder, &format!("test -w echo --sim --time-limit 1 {flags}"), 0);
        let plan = latest_plan(&folder);
        (plan["latency_dist"].clone(), notes.contains("--latency-dist has no effect without --latency"))
    };
    assert_eq!(latency(""), (json!("local"), false));
    assert_eq!(latency("--latency-dist uniform"), (json!("local"), true));
    assert_eq!(latency("--latency 0"), (json!("constant"), false));
    assert_eq!(latency("--latency 5 --latency-dist uniform"), (json!("uniform"), false));
}

#[test]
fn a_node_has_time_to_load_its_state_unless_the_plan_has_no_pause() {
    let Some(folder) = with_node("pause-after-init") else { return };
    run(&folder, &format!("test {COUNTER}"), 0);

    let mut plan = latest_plan(&folder);
    // The recorded operations begin after the pause.
    for field in ["pause_after_init", "operations"] {
        assert!(plan.as_object_mut().unwrap().remove(field).is_some());
    }
    fs::write(folder.join("plan.json"), plan.to_string()).unwrap();
    let (stdout, _) = run(&folder, "test --sim --plan plan.json --bin ./node.py", 255);
    assert!(stdout.contains("NameError"), "{stdout}");
}

#[test]
fn a_search_names_its_program_and_recommends_faults_of_services_first() {
    let Some(folder) = with_node("called-service") else { return };
    run(&folder, &format!("test {COUNTER}"), 0);

    let (stdout, _) = run(&folder, "explore --plan store/latest --seeds 1 --bin ./node.py", 0);
    assert!(stdout.starts_with("testing ./node.py, in virtual time"), "{stdout}");
    let first = stdout.lines().find(|line| line.contains("not tried:")).unwrap();
    assert!(first.ends_with("(--nemesis service); try them first: the nodes call a service"), "{stdout}");

    let (stdout, _) = run(&folder, "explore -w echo --seeds 1", 0);
    assert!(stdout.starts_with("testing messenger's own node for echo"), "{stdout}");
    assert!(!stdout.contains("try them first"), "{stdout}");
}

#[test]
fn a_search_splits_two_nodes_and_gives_a_task_many_requests_at_once() {
    let folder = folder("draws");
    let count = |flags: &str, matches: fn(&Value) -> bool| {
        let (stdout, _) = run(&folder, &format!("explore --json {flags}"), 0);
        stdout
            .lines()
            .filter(|line| matches(&serde_json::from_str::<Value>(line).unwrap()["settings"]))
            .count()
    };
    let is_split = |test: &Value| test["nodes"] == 2 && test["nemesis"] == json!(["partition"]);
    assert!(count("-w lin-kv --seeds 100", is_split) >= 2);
    assert_eq!(
        count("--task 5b --seeds 16", |test| test["rate"].as_f64() >= Some(200.0) && test["workers"] == 12),
        3
    );
}

#[test]
fn a_number_as_the_only_name_and_an_ignored_plan_get_a_note() {
    let folder = folder("slips");
    let notes = |flags: &str| run(&folder, &format!("test --sim {flags}"), 0).1;

    assert!(notes("-w echo --time-limit 1 --nodes 3").contains("use --node-count 3"));
    assert_eq!(latest_plan(&folder)["node_names"], json!(["3"]));
    assert!(!notes("-w echo --time-limit 1 --nodes 3,4").contains("--node-count"));

    fs::write(folder.join("last.json"), r#"{"workload": "echo"}"#).unwrap();
    assert!(
        notes("--plan=first.json --plan last.json --node default").contains("--plan first.json is ignored")
    );
    assert!(!notes("--plan last.json --plan last.json --node default").contains("is ignored"));
}
