//! A plan is the same test in its report, as a copy, and in the report of its repetition.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::{folder, messenger, python, run_in, run_text};

/// A node for `echo` and `broadcast`. Its argument is its bug. The comment makes it a program of Go without `-race`.
const NODE: &str = "
# coding: latin-1
import json, sys, time
values = []
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    reply = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'])
    if 'message' in body and 'lose' not in sys.argv: values.append(body['message'])
    if body['type'] == 'read':
        if 'crash' in sys.argv: sys.exit(3)
        reply['messages'] = values
    if 'echo' in body:
        if 'crash' in sys.argv: sys.exit(3)
        if 'mute' in sys.argv: continue
        if 'race' in sys.argv: print('=' * 18, 'WARNING: DATA ' + 'RACE', 'Write at 0x1 by goroutine 7:', '=' * 18, sep='\\n', file=sys.stderr, flush=True)
        reply['echo'] = 'x' if 'wrong' in sys.argv else body['echo']
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
# ";

const BIN: &str = "--sim --bin ./node.py";

fn with_node(name: &str) -> Option<PathBuf> {
    let root = folder(name);
    let node = root.join("node.py");
    python(&node, NODE)?;
    fs::write(&node, [&fs::read(&node).unwrap()[..], b"\xff Go buildinf:\x08\n"].concat()).unwrap();
    Some(root)
}

/// Returns the exit status and the gaps of a command.
fn result(root: &Path, words: &str) -> (i32, Vec<String>) {
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.current_dir(root);
    let (status, stdout, stderr) = run_text(command, b"");
    assert_ne!(status, Some(254), "{words}: {stderr}");
    let gaps = stdout.lines().filter_map(|line| Some(line.split_once("not verified: ")?.1.to_owned()));
    (status.unwrap(), gaps.collect())
}

fn latest(root: &Path) -> String {
    format!("store/{}/plan.json", fs::read_link(root.join("store/latest")).unwrap().display())
}

fn read(root: &Path, plan: &str) -> Value {
    serde_json::from_slice(&fs::read(root.join(plan)).unwrap()).unwrap()
}

/// Runs a plan with `test --plan`, `explore --plan`, `--regressions` and a suite.
fn results(root: &Path, plan: &str) -> [(i32, Vec<String>); 4] {
    fs::create_dir_all(root.join("saved")).unwrap();
    fs::copy(root.join(plan), root.join("saved/a.json")).unwrap();
    let suite = format!("about = 'a'\n[[task]]\nname = 'a'\nabout = 'a'\ntest = '--plan {plan}'");
    fs::write(root.join("suite.toml"), suite).unwrap();
    let workload = read(root, plan)["workload"].as_str().unwrap().to_owned();
    [
        format!("test --plan {plan}"),
        format!("explore --seeds 1 --plan {plan}"),
        format!(
            "explore --seeds 1 -w {workload} --node-count 1 --nemesis none --time-limit 2 --regressions saved"
        ),
        "grade suite.toml".to_owned(),
    ]
    .map(|command| result(root, &format!("{command} --strict {BIN}")))
}

/// Each row has a command, the bug of its node, a part of the origin, and the status of `test --strict` after the fix.
#[test]
#[ignore = "slow"]
fn each_origin_gives_the_same_results_in_each_place() {
    const ECHO: &str = "-w echo --node-count 1 --time-limit 2";
    const SEARCH: &str = "explore --node-count 1 --nemesis none --seeds 1 --shrink 600";
    const LIMIT: &str = "[[task.limit]]\nwhat = 'nodes'\nvalue = '/nodes'\nmax = 0.5";

    for (name, command, bug, origin, status) in [
        ("whole", format!("test --seed 1 {ECHO}"), "wrong", "null", 0),
        ("shortened", "test --task 1".to_owned(), "mute", "shortened", 2),
        ("cut", format!("test --seed 1 {ECHO}"), "crash", "cut", 2),
        (
            "unknown",
            "test --seed 1 -w broadcast --node-count 1 --time-limit 0.001 --rate 1".to_owned(),
            "none",
            "unknown",
            2,
        ),
        ("reduced", format!("{SEARCH} -w broadcast"), "crash", "whole", 0),
        ("task", "grade limit.toml".to_owned(), "none", "failed_task", 1),
        ("race", format!("{SEARCH} -w echo"), "race", "data_race", 2),
    ] {
        let Some(root) = with_node(name) else { return };
        let suite = format!("about = 'a'\n[[task]]\nname = 'a'\nabout = 'a'\ntest = '{ECHO}'\n{LIMIT}");
        fs::write(root.join("limit.toml"), suite).unwrap();
        assert_ne!(result(&root, &format!("{command} {BIN} -- {bug}")).0, 0, "{name}");
        let original = latest(&root);
        let plan = read(&root, &original);
        assert!(plan["origin"].to_string().contains(origin), "{name}: {plan}");

        fs::copy(root.join(&original), root.join("copy.json")).unwrap();
        result(&root, &format!("test --plan copy.json {BIN} -- {bug}"));
        let repetition = latest(&root);

        let expected = results(&root, &original);
        assert_eq!(expected[0].0, status, "{name}: {expected:?}");
        assert_eq!(results(&root, "copy.json"), expected, "{name}");
        assert_eq!(results(&root, &repetition), expected, "{name}");
    }
}

#[test]
fn a_released_plan_gets_its_origin_from_its_report() {
    let Some(root) = with_node("released") else { return };
    run_in(&root, &format!("test --task 1 {BIN} -- crash"), 255);
    let file = latest(&root);
    let mut plan = read(&root, &file);
    plan.as_object_mut().unwrap().remove("origin").unwrap();
    plan["version"] = 2.into();
    fs::write(root.join(&file), plan.to_string()).unwrap();
    assert!(run_in(&root, &format!("test --plan {file} {BIN}"), 2).contains("only the first part"));
}

#[test]
fn last_keeps_the_seed_that_was_added_to_a_partial_plan() {
    let Some(root) = with_node("seed") else { return };
    run_in(&root, &format!("test --task 1 {BIN} -- mute"), 1);
    run_in(&root, &format!("test --plan store/latest --seed 7 {BIN} -- wrong"), 1);
    let output = run_in(&root, &format!("test --last {BIN}"), 0);
    assert!(output.contains("as a whole") && output.contains("; seed 7\n"), "{output}");
}
