//! The command line of `messenger explore`, and what it says about a search.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{folder, messenger, python, run_text};

/// A node for `g-set`. Its arguments select what it does wrong.
const NODE: &str = r#"#!/usr/bin/env python3
import json, os, sys, time

values, started = [], time.time()
for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "add" and "refuses" in sys.argv and time.time() < started + 5:
        body.update(type="error", code=11)
    elif request["type"] == "add":
        values.append(request["element"])
        if "writes" in sys.argv:
            open(os.environ["MESSENGER_DATA"] + "/file", "w").close()
    elif request["type"] == "read":
        is_hidden = "loses" in sys.argv or ("slow" in sys.argv and time.time() < started + 60)
        body["value"] = [] if is_hidden else values
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;

const ONE_NODE: &str = "-w g-set --bin ./node.py --sim --node-count 1 --rate 10 --time-limit 2 --shrink 0";

/// Returns a folder with `node.py`, or `None` without Python.
fn with_node(name: &str) -> Option<PathBuf> {
    let folder = folder(name);
    python(&folder.join("node.py"), NODE)?;
    Some(folder)
}

/// Runs a search that has to end with this status. Returns stdout and stderr. A `_` in a word stands for a space.
#[track_caller]
fn explore(folder: &Path, words: &str, expected: i32) -> (String, String) {
    let mut command = messenger(&["explore"]);
    command.args(words.split_whitespace().map(|word| word.replace('_', " "))).current_dir(folder);
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(expected), "{words}: {stdout}{stderr}");
    (stdout, stderr)
}

/// Returns the JSON of each seed of a search with one job.
#[track_caller]
fn seeds(folder: &Path, words: &str, expected: i32) -> Vec<Value> {
    let (stdout, _) = explore(folder, &format!("--json --jobs 1 {words}"), expected);
    stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn read_json(path: &Path) -> Value {
    serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap()
}

#[test]
fn each_option_of_test_is_an_option_of_explore() {
    let help = |subcommand| run_text(messenger(&[subcommand, "--help"]), b"").1;
    let (test, explore) = (help("test"), help("explore"));
    for option in test.split_whitespace().filter(|word| word.starts_with("--")) {
        let option = option.trim_end_matches(|c: char| !c.is_alphabetic());
        assert!(explore.contains(option), "{option}");
    }
}

#[test]
fn the_options_of_test_reach_the_plan_and_the_junit_file() {
    let folder = folder("options");
    let words = "-w broadcast --planted --nodes n4,n5,n6 --topology line --key-count 7 --concurrency 2n --no-ssh \
                 --latency-dist uniform --nemesis partition --seed 40 --test-count 30 --shrink 0 --junit junit.xml";
    let seeds = seeds(&folder, words, 1);
    assert_eq!(seeds[0]["seed"], 40);

    let report = folder.join(seeds.last().unwrap()["report"].as_str().unwrap());
    let plan = read_json(&report.with_file_name("plan.json"));
    let members =
        ["first_node", "nodes", "topology", "key_count", "workers", "latency_dist"].map(|name| &plan[name]);
    assert_eq!(json!(members), json!([4, 3, "line", 7, 6, "uniform"]));
    assert!(fs::read_to_string(folder.join("junit.xml")).unwrap().contains("failed: missing values"));

    explore(&folder, "--plan store/latest/plan.json --planted --seeds 1 --shrink 0", 1);
    explore(&folder, "--plan store/latest/plan.json --seeds 2", 0);
}

#[test]
fn each_seed_has_the_nodes_and_the_time_for_a_planned_fault() {
    let words = "-w echo --seeds 20 --rate 2 --concurrency 2n --fault pause_n3_at_30s_for_1s";
    let seeds = seeds(&folder("planned"), words, 0);
    for seed in &seeds {
        let nodes = seed["settings"]["nodes"].as_u64().unwrap();
        assert!(
            nodes >= 3 && seed["settings"]["workers"] == 2 * nodes && seed["faults"]["pause"] == 1,
            "{seed}"
        );
    }
    assert!(seeds.iter().any(|seed| seed["settings"]["nodes"] != seeds[0]["settings"]["nodes"]));
}

#[test]
fn a_task_has_the_nodes_and_faults_of_its_exercise() {
    let folder = folder("tasks");
    for (task, nodes, faults) in
        [("3b", 5, json!([])), ("3c-broadcast", 5, json!(["partition"])), ("5b", 2, json!([]))]
    {
        for seed in seeds(&folder, &format!("--task {task} --seeds 2 --time-limit 2"), 0) {
            assert!(seed["settings"]["nodes"] == nodes && seed["settings"]["nemesis"] == faults, "{seed}");
        }
    }
    for task in ["1", "2", "3a", "3d", "3e", "4", "5a", "5c", "6a", "6b", "6c"] {
        explore(&folder, &format!("--task {task} --seeds 1 --time-limit 2 --rate 20"), 0);
    }
    assert!(explore(&folder, "--task 7", 254).1.contains("no such task; expected 1, 2, 3a"));
}

#[test]
fn a_required_availability_keeps_the_nodes_running() {
    let (stdout, _) = explore(&folder("available"), "-w echo --availability total --seeds 30 --rate 5", 0);
    assert!(stdout.contains("not tried: pauses (--nemesis pause)"), "{stdout}");
}

#[test]
fn a_search_for_a_time_runs_at_least_one_seed() {
    assert_eq!(seeds(&folder("for"), "-w echo --for 0", 0).len(), 1);
}

#[test]
#[ignore = "slow"]
fn kills_are_a_default_for_a_program_that_writes_files() {
    let Some(folder) = with_node("kills") else { return };
    let (stdout, _) = explore(&folder, &format!("{ONE_NODE} --seeds 2"), 0);
    for text in ["no seed failed", "not tried: kills and restarts (--nemesis kill)", "(--nemesis clock)"] {
        assert!(stdout.contains(text), "{stdout}");
    }

    let (stdout, _) = explore(&folder, &format!("{ONE_NODE} --seeds 30 writes"), 1);
    assert!(stdout.lines().nth(1).unwrap().contains(" kill"), "{stdout}");
}

#[test]
fn disk_faults_without_files_are_pointed_out() {
    let Some(folder) = with_node("empty") else { return };
    for (behaviour, is_empty) in [("", true), ("writes", false)] {
        let (stdout, _) =
            explore(&folder, &format!("{ONE_NODE} --seeds 1 --fault disk-error_0_n0_at_0s {behaviour}"), 0);
        assert_eq!(stdout.contains("had nothing to act on"), is_empty, "{stdout}");
    }
}

#[test]
#[ignore = "slow"]
fn a_node_that_is_slow_to_recover_passes() {
    let Some(folder) = with_node("slow") else { return };
    let (stdout, _) = explore(&folder, &format!("{ONE_NODE} --seeds 2 --nemesis none slow"), 0);
    assert!(stdout.contains("slow to recover: 2 seeds"), "{stdout}");
    explore(&folder, &format!("{ONE_NODE} --seeds 2 --nemesis none loses"), 1);
}

#[test]
fn unknown_seeds_have_a_reason_a_command_and_a_report() {
    let Some(folder) = with_node("unknown") else { return };
    let (stdout, _) =
        explore(&folder, &format!("{ONE_NODE} --seeds 3 --jobs 1 --fault pause_n0_at_0s_for_1ms refuses"), 2);
    assert!(
        stdout.contains("  unknown: seed 0 and 2 more: ") && stdout.contains("is UNKNOWN: 3 of 3"),
        "{stdout}"
    );
    assert!(stdout.contains("    repeat with: messenger test --plan store/g-set/"), "{stdout}");

    let report = stdout.lines().find_map(|line| line.strip_prefix("    report: ")).unwrap();
    assert_eq!(read_json(&folder.join(report).with_file_name("results.json"))["verdict"], "unknown");
}

#[test]
#[ignore = "slow"]
fn a_test_does_not_find_the_files_that_an_earlier_one_named_by_its_process_id() {
    let node = r#"#!/usr/bin/env python3
import json, os, sys

os.mkdir(f"state-{os.getpid()}")
for name in (f"state-{os.getpid()}/set", f"{os.getpid()}.lock", "shared.log"):
    open(name, "a" if name == "shared.log" else "x").close()
os.symlink("shared.log", f"link-{os.getpid()}")
if os.path.exists("notes"):
    os.rename("notes", f"notes-{os.getpid()}")
for line in sys.stdin:
    message = json.loads(line)
    body = dict(message["body"], type=message["body"]["type"] + "_ok", in_reply_to=message["body"]["msg_id"])
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;
    let folder = folder("explore-named-by-id");
    let Some(()) = python(&folder.join("node.py"), node) else { return };
    fs::write(folder.join("notes"), "").unwrap();
    // The times of files are coarse.
    std::thread::sleep(std::time::Duration::from_millis(50));
    explore(
        &folder,
        "-w echo --bin ./node.py --sim --node-count 1 --time-limit 1 --seeds 2 --check-determinism",
        0,
    );

    // The test of the data folder and three runs of each seed leave three names each.
    let names = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let (renamed, mut kept): (Vec<_>, Vec<_>) = names.partition(|name| name.contains(".explore-"));
    kept.sort();
    assert_eq!(renamed.len(), 7 * 3, "{renamed:?}");
    assert!(
        matches!(&kept[..], [_, notes, log, _] if notes.starts_with("notes-") && log == "shared.log"),
        "{kept:?}"
    );
}

/// Fails each read. Without an add it never ends a test, and with `varies` it counts its starts in a file.
const WRONG_COUNTER: &str = r#"#!/usr/bin/env python3
import json, os, sys

total = 0
if "varies" in sys.argv:
    with open("starts", "a") as starts:
        total = 1 + starts.write("x") + starts.tell()
for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    total += request.get("delta", 0)
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    while request["type"] == "read" and total == 0:
        sum(range(100_000))
        print(json.dumps({"src": message["dest"], "dest": "lin-kv", "body": {"type": "read", "key": 0, "msg_id": 1}}), flush=True)
        sys.stdin.readline()
    if request["type"] == "read":
        body["value"] = total + 1000
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;

/// Reduces a test of [`WRONG_COUNTER`] with one add. Returns stdout, or `None` without Python.
fn reduce_wrong_counter(name: &str, words: &str) -> Option<String> {
    let folder = folder(name);
    python(&folder.join("node.py"), WRONG_COUNTER)?;
    let add = json!({"at": "0s", "worker": 0, "f": "add", "value": 1});
    let plan =
        json!({"workload": "g-counter", "nodes": 1, "workers": 1, "time_limit": "1s", "operations": [add]});
    fs::write(folder.join("plan.json"), plan.to_string()).unwrap();
    Some(explore(&folder, &format!("--bin ./node.py --sim --plan plan.json --seeds 1 --jobs 1 {words}"), 1).0)
}

#[test]
#[ignore = "slow"]
fn a_reduction_ends_a_long_test_at_its_time_limit() {
    let Some(stdout) = reduce_wrong_counter("explore-shrink-limit", "--shrink 3") else { return };
    assert!(stdout.contains("time limit") && stdout.contains("g-counter: INVALID"), "{stdout}");
    assert!(!stdout.contains("two runs of this test differ"), "{stdout}");
}

#[test]
fn a_reduction_says_if_two_runs_of_its_test_differ() {
    let Some(stdout) = reduce_wrong_counter("explore-varies", "--shrink 0 -- varies") else { return };
    assert!(stdout.contains("two runs of this test differ"), "{stdout}");
}

#[test]
fn ordered_links_and_exclusions_remove_kinds_of_faults() {
    let folder = folder("explore-ordered-links");
    let kinds = |options: &str| -> BTreeSet<String> {
        let seeds = seeds(&folder, &format!("-w echo --seeds 60 {options}"), 0);
        let kinds = seeds.iter().flat_map(|seed| seed["settings"]["nemesis"].as_array().unwrap());
        kinds.map(|kind| kind.as_str().unwrap().to_owned()).collect()
    };
    let all = kinds("--nemesis all");
    assert!(all.difference(&kinds("--nemesis all,no-clock --nemesis no-kill")).eq(["clock", "kill"]));
    assert!(all.difference(&kinds("--nemesis all --ordered-links")).eq(["duplicate", "reorder"]));
    assert!(kinds("").difference(&kinds("--ordered-links")).eq(["duplicate", "reorder"]));

    assert!(explore(&folder, "--nemesis no-kill", 254).1.contains("expected all,no-kill"));
    assert!(explore(&folder, "--nemesis reorder --ordered-links", 254).1.contains("on ordered links"));

    explore(&folder, "-w broadcast --planted --ordered-links", 1);
    assert_eq!(read_json(&folder.join("store/latest/plan.json"))["ordered_links"], true);
    explore(&folder, "--plan store/latest --planted --seeds 1", 1);
    assert_eq!(read_json(&folder.join("store/latest/plan.json"))["ordered_links"], true);
}
