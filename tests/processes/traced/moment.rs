//! The moment of the damage: in `messenger logs --moment`, in the printed state, and in the experiment of `explore`.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{folder, interpreter, python, run_in};

/// A node for `g-set` that sends its whole set to its peer. The receiver replaces its own set.
///
/// It logs each message. With an argument, it also reports its state.
const REPLACING: &str = r#"#!
import json, sys
def send(dest, **body): print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)
def log(line): print(line, file=sys.stderr, flush=True)
elements = []
for line in sys.stdin:
    message = json.loads(line)
    me, body = message["dest"], message["body"]
    log(f"handling request {body.get('msg_id')}")
    if body["type"] == "sync":
        if len(body["set"]) < len(elements): log("the set shrinks")
        elements = body["set"]
        if sys.argv[1:]: log(f"state! set={elements}")
        continue
    if body["type"] == "add":
        elements.append(body["element"])
        send("n1", type="sync", set=elements)
    value = {"value": elements} if body["type"] == "read" else {}
    send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **value)
"#;

fn results(folder: &Path) -> Value {
    serde_json::from_slice(&fs::read(folder.join("store/latest/results.json")).unwrap()).unwrap()
}

/// Writes the node and a plan in which the first set arrives after the second, at 2.22 s. Many reads surround that time.
fn project(name: &str, reads: u32) -> Option<PathBuf> {
    let folder = folder(name);
    python(&folder.join("node.py"), REPLACING)?;

    let add = |at: &str, value: u32| json!({"at": at, "worker": 0, "f": "add", "value": value});
    let read = |number: u32| json!({"at": format!("{}ms", 700 + 30 * number), "worker": 0, "f": "read"});
    let operations: Vec<_> =
        [add("0.2s", 4001), add("0.6s", 4002)].into_iter().chain((0..reads).map(read)).collect();
    let plan = json!({
        "workload": "g-set", "seed": 1, "nodes": 2, "workers": 2, "latency": "20ms", "time_limit": "4s",
        "faults": ["slow n0->n1 2s at 0s for 0.4s"], "operations": operations,
    });
    fs::write(folder.join("plan.json"), plan.to_string()).unwrap();
    Some(folder)
}

#[test]
fn the_state_is_that_of_the_loss_and_not_of_the_final_read() {
    let Some(folder) = project("state", 100) else { return };
    let summary = run_in(&folder, "test --sim --plan plan.json --bin ./node.py -- state", 1);
    assert!(summary.contains("`logs --moment`") && summary.contains("state at 2.22"), "{summary}");
    assert!(summary.contains("    n1 set=[4001]\n"), "{summary}");

    let events = run_in(&folder, "logs --moment", 0);
    let is_loss = |line: &str| line.trim_start().starts_with("2.22") && line.ends_with("state! set=[4001]");
    assert!(events.lines().any(is_loss) && events.contains("chosen for the moment at 2.22"), "{events}");
}

#[test]
fn routine_lines_do_not_displace_a_rare_line_and_its_message() {
    let Some(folder) = project("rare", 100) else { return };
    run_in(&folder, "test --sim --plan plan.json --bin ./node.py", 1);
    assert!(run_in(&folder, "logs", 0).lines().count() > 500);

    let events = run_in(&folder, "logs --moment", 0);
    assert!(events.lines().count() <= 51, "{events}");
    for part in ["fault   slow", "add 4002", r#"from n0 {"type": "sync", "set": [4001]}"#, "the set shrinks"]
    {
        assert!(events.contains(part), "{part}: {events}");
    }
}

#[test]
fn a_valid_test_has_no_moment() {
    let folder = folder("valid");
    run_in(&folder, "test -w echo --sim --node-count 1 --time-limit 1", 0);
    assert!(run_in(&folder, "logs --moment", 254).contains("this report names no moment"));
}

#[test]
fn the_experiment_finds_the_first_difference_in_the_state_of_a_program() {
    let Some(folder) = project("experiment", 0) else { return };
    let output =
        run_in(&folder, "explore --sim --plan plan.json --shrink 0 --jobs 1 --bin ./node.py -- state", 1);
    let lines: Vec<String> = serde_json::from_value(results(&folder)["experiment"].take()).unwrap();

    assert!(lines[0].starts_with("without `slow n0->n1 2s") && output.contains(&lines[0]), "{output}");
    assert!(lines[1].contains("the state of n1 (it need not be the bug), at 0.22"), "{lines:?}");
    assert!(lines[1].ends_with(" s without the fault, after sync from n0:"), "{lines:?}");
    assert_eq!(lines[2..], ["  with the fault:    set=[4001, 4002]", "  without the fault: set=[4001]"]);
}

#[test]
fn the_experiment_of_simulated_nodes_does_not_repeat_the_wrong_response() {
    let folder = folder("simulated");
    run_in(&folder, "explore -w broadcast --planted --jobs 1", 1);
    let experiment = results(&folder)["experiment"].to_string();
    assert!(
        experiment.contains("the test is valid") && !experiment.contains("first difference"),
        "{experiment}"
    );
}

#[test]
fn a_test_that_also_fails_without_its_fault_has_no_experiment() {
    let Some(folder) = project("needless", 0) else { return };
    // The elements of n1 never reach n0.
    let plan = fs::read_to_string(folder.join("plan.json")).unwrap();
    fs::write(folder.join("plan.json"), plan.replace(r#""worker":0"#, r#""worker":1"#)).unwrap();

    let output = run_in(&folder, "explore --sim --plan plan.json --shrink 0 --jobs 1 --bin ./node.py", 1);
    assert!(output.contains("slow n0->n1"), "{output}");
    assert_eq!(results(&folder)["experiment"], json!([]));
}

#[test]
fn a_power_loss_after_the_anomaly_is_not_listed() {
    const NODE: &str = r#"#!
import json, os, sys
for line in sys.stdin:
    request = json.loads(line)
    with open(os.environ["MESSENGER_DATA"] + "/log", "a") as log: log.write(line)
    body = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"], "id": 1}
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"#;
    let folder = folder("power-loss");
    let Some(()) = python(&folder.join("node.py"), NODE) else { return };
    let operations = ["1s", "2s"].map(|at| json!({"at": at, "worker": 0, "f": "generate"}));
    let faults = ["0.5s", "3s"].map(|at| format!("strict-power-loss n0 at {at} for 10ms"));
    let plan = json!({
        "workload": "unique-ids", "seed": 1, "nodes": 1, "workers": 1, "time_limit": "4s",
        "faults": faults, "operations": operations,
    });
    fs::write(folder.join("plan.json"), plan.to_string()).unwrap();

    let summary = run_in(&folder, "test --sim --plan plan.json --bin ./node.py", 1);
    assert!(summary.contains("power-loss at 0.5") && !summary.contains("power-loss at 3.0"), "{summary}");
    assert!(summary.contains("faults: 2"), "{summary}");

    let page = fs::read_to_string(folder.join("store/latest/index.html")).unwrap();
    assert!(page.contains("power-loss at 0.5") && !page.contains("why: strict-power-loss"));
}

#[test]
fn mistakes_in_the_python_starter_are_shown_with_the_line_of_the_user() {
    let Some(interpreter) = interpreter() else { return };
    let starter = include_str!("../../../src/cli/new/python/node.py");
    let runtime = starter.split_once("# ---- Your code").unwrap().0;
    let place = format!("(node.py:{} `", runtime.lines().count() + 2);

    for (line, error) in [
        (r#"node.call("lin-kv", {})"#, "coroutine 'Node.call' was never awaited"),
        (r#"node.reply(request, {"echo": {1}})"#, "set is not JSON serializable"),
    ] {
        let folder = folder("starter");
        fs::write(
            folder.join("node.py"),
            format!("{runtime}def on_echo(request):\n    {line}\nnode.run()\n"),
        )
        .unwrap();
        let command = format!(
            "test -w echo --sim --seed 1 --node-count 1 --time-limit 1 --bin {interpreter} -- node.py"
        );
        let summary = run_in(&folder, &command, 1);
        assert!(summary.contains(&format!("{error} {place}{line}`)")), "{summary}");
    }
}
