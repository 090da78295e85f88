//! Tests in real time during which the machine does not run the workbench or a node.

use std::{fs, thread};

use serde_json::{Value, json};

use super::workbench::{outcome, test};
use crate::support::{Need, folder, lacks, python};

/// A set that is not replicated. After an add, the process that the first argument names stops for 4 s.
const NODE: &str = r#"#!/usr/bin/env python3
import json, os, sys, time
stopped = {"workbench": os.getppid(), "node": os.getpid()}.get(sys.argv[1])
values = [int(value) for value in sys.argv[2:]]
for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "read":
        body["value"] = values
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
    if request["type"] == "add":
        values.append(request["element"])
        time.sleep(0.3)
        os.system(f"kill -STOP {stopped}; sleep 4; kill -CONT {stopped}" if stopped else "sleep 4")
"#;

/// Tests the node with these arguments. Checks the status, and which process the summary names as stalled.
fn assert_verdict(args: &[&str], plan: &Value, expected: i32, stalled: Option<&str>) {
    let folder = folder(&format!("{}-{}", args.concat(), plan["time_limit"].as_str().unwrap()));
    let [node, path] = ["node.py", "plan.json"].map(|name| folder.join(name));
    let Some(()) = python(&node, NODE) else { return };
    fs::write(&path, plan.to_string()).unwrap();

    let options = ["--plan", path.to_str().unwrap(), "--bin", node.to_str().unwrap(), "--"];
    let (status, stdout) = outcome(&test(&folder, &[&options, args].concat()));
    let named =
        stdout.split_once("the machine did not run ").and_then(|(_, rest)| rest.split(" from ").next());
    assert_eq!((status, named), (Some(expected), stalled), "{args:?}: {stdout}");
}

#[test]
#[ignore = "slow"]
fn only_values_that_are_missing_after_a_stall_are_unknown() {
    let plan = |time_limit: &str, faults: &[&str]| {
        json!({
            "workload": "g-set", "nodes": 2, "time_limit": time_limit, "recovery": "1s", "faults": faults,
            "operations": [
                {"at": "0s", "worker": 1, "f": "read", "value": null},
                {"at": "0.1s", "worker": 0, "f": "add", "value": 1},
            ],
        })
    };
    let (short, paused) = (plan("0.5s", &[]), plan("4s", &["pause n1 at 0.5s"]));
    let mut tests = vec![
        (&["workbench"][..], &short, 2, Some("the workbench")),
        // No client has added 7.
        (&["workbench", "7"], &short, 1, None),
        (&["none"], &short, 1, None),
        (&["none"], &paused, 1, None),
    ];
    if !lacks(Need::Proc) {
        tests.push((&["node"], &short, 2, Some("n0")));
    }

    thread::scope(|scope| {
        for (args, plan, expected, stalled) in tests {
            scope.spawn(move || assert_verdict(args, plan, expected, stalled));
        }
    });
}
