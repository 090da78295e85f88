//! Data races, tests that fail at once, missed limits, and the causes for `kafka`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::support::{installed, interpreter, numbered_folder, python, repository, run_in};

const PYTHON: &str = "--sim --bin ./python -- -SB";

/// Returns a folder with links to Python and to the solutions of the exercises.
fn prepare() -> Option<PathBuf> {
    let root = numbered_folder();
    symlink(interpreter()?, root.join("python")).unwrap();
    symlink(repository().join("tests/nodes/exercises"), root.join("nodes")).unwrap();
    Some(root)
}

/// Writes `node.py`, which runs a statement before each response after `init_ok`.
fn with_statement(root: &Path, statement: &str) {
    let text = format!(
        "
import json, sys, time
start = time.time()
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    reply = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'])
    reply.update((name, body[name]) for name in body if name == 'echo')
    if body['type'] != 'init':
        {statement}
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
"
    );
    python(&root.join("node.py"), &text).unwrap();
}

fn latest(root: &Path) -> Value {
    serde_json::from_slice(&fs::read(root.join("store/latest/results.json")).unwrap()).unwrap()
}

#[track_caller]
fn assert_has(output: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| output.contains(part)), "{parts:?} are not in {output}");
}

#[test]
#[ignore = "slow"]
fn a_missing_lock_fails_its_task_and_its_search() {
    let (Some(root), Some(go)) = (&prepare(), installed(&["go"])) else { return };
    for flags in ["-race -o checked", "-o plain"] {
        let built = Command::new(&go)
            .arg("build")
            .args(flags.split(' '))
            .arg("nodes/racy.go")
            .current_dir(root)
            .status();
        assert!(built.unwrap().success());
    }

    for (task, handler) in
        [("3b", "read"), ("3c", "gossip"), ("5a", "poll"), ("5a", "list_committed_offsets"), ("6a", "txn")]
    {
        let output = run_in(root, &format!("test --task {task} --sim --bin ./checked -- {handler}"), 1);
        assert_has(&output, &["data race between the ", "and the previous ", "help: read the stacks"]);
        assert_eq!(output.matches(" at racy.go:").count(), 2, "{output}");
        run_in(root, &format!("test --plan store/latest --sim --bin ./checked -- {handler}"), 1);
        run_in(root, &format!("test --task {task} --seed 1 --time-limit 2 --sim --bin ./checked -- none"), 0);
    }
    assert_has(
        &run_in(root, "explore --task 3b --jobs 1 --regressions saved --bin ./checked -- read", 1),
        &["reduced in", "data race"],
    );
    for program in ["checked", "plain"] {
        for command in [
            "test --plan saved",
            "test --last",
            "explore --last",
            "explore --task 3b --seeds 1 --regressions saved",
        ] {
            let output = run_in(root, &format!("{command} --sim --bin ./{program} -- none"), 0);
            assert_eq!(output.contains("not verified: a saved data race"), program == "plain", "{output}");
        }
        let output = run_in(root, &format!("explore --task 3b --seeds 1 --bin ./{program} -- none"), 0);
        assert_eq!(output.contains("not tried: data races"), program == "plain", "{output}");
    }

    run_in(root, "explore --task 3b --jobs 1 --bin ./checked -- read", 1);
    // The second run repeats the report of the first, which has no finding.
    for _ in 0..2 {
        let output = run_in(root, "test --plan store/latest --strict --sim --bin ./plain -- none", 2);
        assert_has(&output, &["not verified: a saved data race"]);
    }
}

#[test]
#[ignore = "slow"]
fn only_a_certain_failure_ends_a_task_early() {
    let Some(root) = &prepare() else { return };
    for (task, statement, status, seconds) in [
        ("6b", "reply.update(type='error', code=13)", 1, 0.25),
        ("5b", "reply.update(type='error', code=10)", 1, 0.25),
        ("5b", "reply.update(wrong=1)", 1, 0.25),
        ("2", "reply.update(id=1)", 1, 0.25),
        ("5a", "continue", 1, 6.0),
        (
            "1 --rate 500 --time-limit 3",
            "if time.time() < start + 2: reply.update(type='error', code=13)",
            2,
            3.0,
        ),
        ("1 --time-limit 20", "if time.time() < start + 14: continue", 2, 20.0),
        ("1 --time-limit 60", "if time.time() < start + 40: continue", 2, 60.0),
    ] {
        with_statement(root, statement);
        run_in(root, &format!("test --task {task} --seed 1 --sim --bin ./node.py"), status);
        let found = latest(root)["time_limit_ms"].as_f64().unwrap() / 1e3;
        assert!((seconds..2.0 * seconds).contains(&found), "{task}, {statement}: {found} s");
    }
}

#[test]
fn after_an_early_end_last_runs_the_whole_test_and_the_plan_has_a_gap() {
    let Some(root) = &prepare() else { return };
    with_statement(root, "reply.update(echo=1)");
    let output = run_in(root, "test --task 1 --rate 600 --time-limit 1 --sim --bin ./node.py", 1);
    assert_has(&output, &["because the test had already failed"]);
    run_in(root, "test --plan store/latest --sim --bin ./node.py", 1);

    with_statement(root, "pass");
    let output = run_in(root, "test --plan store/latest --strict --sim --bin ./node.py", 2);
    assert_has(&output, &["not verified: the plan has only the start"]);
    run_in(root, "test --last --bin ./node.py", 0);
    assert_eq!(latest(root)["time_limit_ms"], 1000.0);
}

#[test]
fn only_a_node_that_never_waits_gets_that_note() {
    let Some(root) = &prepare() else { return };
    for (wait, is_noted) in [("0", true), ("1", false)] {
        with_statement(root, "pass");
        let polling = format!(
            "import select\nwhile True:\n    if not select.select([0], [], [], {wait})[0]: continue\n    line = input()"
        );
        let text =
            fs::read_to_string(root.join("node.py")).unwrap().replace("for line in sys.stdin:", &polling);
        python(&root.join("node.py"), &text).unwrap();
        let output =
            run_in(root, "test -w echo --node-count 1 --time-limit 2 --seed 1 --sim --bin ./node.py", 0);
        assert_eq!(output.contains("n0 never waits"), is_noted, "{output}");
    }
}

#[test]
#[ignore = "slow"]
fn three_slow_broadcasts_get_three_explanations() {
    let Some(root) = &prepare() else { return };
    let test = |flags: &str, solution: &str| {
        run_in(root, &format!("test --time-limit 3 {flags} {PYTHON} nodes/broadcast.py {solution}"), 1)
    };

    let timer = test("--task 3d --node-count 5", "correct 2");
    assert_has(
        &timer,
        &["median: expected", "maximum: expected", "and 1 hop: it spent 100 ms in the network"],
    );
    assert!(!timer.contains("waited 0 ms") && !timer.contains("does not explain"), "{timer}");

    let line = test("--task 3d --node-count 12 --topology line", "floods-the-grid 60");
    let hops = line.matches("then 100 ms in the network as `flood`").count();
    assert_has(&line, &[&format!("after {hops}00 ms and {hops} hops"), "waited 0 ms in nodes"]);
    let value = &latest(root)["moment"]["value"];
    assert_has(&line, &[&format!("typical value {value} ")]);
    let events = run_in(root, "logs --moment", 0);
    assert_eq!(events.matches(&format!("\"message\": {value},")).count(), 2 * hops, "{events}");
    assert_has(
        &fs::read_to_string(root.join("store/latest/index.html")).unwrap(),
        &["The way of this value"],
    );

    // Of the 81 messages for a value, 9 reach a node first.
    let flood = test("--task 3e --node-count 10 --topology total", "floods-the-grid 60");
    assert_has(&flood, &["were all `flood`; 88 % brought their receiver no new value"]);
}

#[test]
#[ignore = "slow"]
fn a_cause_for_kafka_is_absent_for_another_bug_with_the_same_anomaly() {
    let Some(root) = &prepare() else { return };
    let (poll, cas) = ("got error 20; ", "still acknowledged a send");
    let busy =
        "test -w kafka --node-count 2 --concurrency 4n --rate 300 --time-limit 2 --key-count 1 --latency 3";
    let task = "test --task 5b";
    for (test, mistake, anomaly, cause) in [
        (task, "skips-reserved-offsets", "poll-skip", Some(poll)),
        (task, "drops-an-offset", "poll-skip", None),
        (busy, "ignores-failed-cas", "inconsistent-offsets", Some(cas)),
        (busy, "returns-the-first-attempt", "inconsistent-offsets", None),
        (busy, "no-cas", "inconsistent-offsets", None),
    ] {
        // With seed 1, the first skip is so late that the journal of the task is full.
        for seed in [1, 1001, 2001] {
            let output =
                run_in(root, &format!("{test} --seed {seed} {PYTHON} nodes/kafka.py {mistake} lin-kv"), 1);
            assert_has(&output, &[anomaly]);
            assert_eq!([poll, cas].into_iter().find(|text| output.contains(text)), cause, "{output}");
        }
    }
}
