//! A saved failure that needs chance runs with several seeds.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde_json::Value;

use crate::support::{folder, kill, messenger, python, run_in};

/// An echo node that is wrong in a share of its starts. Its arguments are that share of 256, and its harmless edits.
const NODE: &str = "
import json, os, sys
is_wrong = os.urandom(64)[int(sys.argv[2])] < int(sys.argv[1])
if 'once' in sys.argv or 'later' in sys.argv:
    is_wrong = os.path.exists('has-run') == ('later' in sys.argv)
    open('has-run', 'w')
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    reply = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'])
    if 'echo' in body: reply['echo'] = 'x' if is_wrong else body['echo']
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
";

const BIN: &str = "--sim --bin ./node.py --";
const SEARCH: &str =
    "explore -w echo --node-count 1 --nemesis none --time-limit 1 --jobs 1 --new-starts --shrink 600";

const PLAN: &str = r#"{"workload": "echo", "nodes": 1, "time_limit": "1s", "seeds": {"needed": 4, "tried": 8, "failed": 5},
    "operations": [{"at": "0s", "worker": 0, "f": "echo", "value": "a"}]}"#;

fn with_node(name: &str) -> Option<PathBuf> {
    let root = folder(name);
    fs::write(root.join("a.json"), PLAN).unwrap();
    python(&root.join("node.py"), NODE).map(|()| root)
}

fn saved_plan(root: &Path) -> (PathBuf, Value) {
    let file = root.join("saved").read_dir().unwrap().next().unwrap().unwrap().path();
    let plan = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    (file, plan)
}

#[test]
#[ignore = "slow"]
fn each_command_finds_the_bug_after_an_edit_that_hides_it_from_one_seed() {
    let Some(root) = with_node("edit") else { return };
    run_in(&root, &format!("{SEARCH} --regressions saved {BIN} 100 0"), 1);
    let (file, plan) = saved_plan(&root);
    let [needed, failed, tried] = ["needed", "failed", "tried"].map(|name| &plan["seeds"][name]);
    let suite = format!("about = 'a'\n[[task]]\nname = 'a'\nabout = 'a'\ntest = '--plan {}'", file.display());
    fs::write(root.join("suite.toml"), suite).unwrap();

    let passes_once = |edit: &u32| {
        let words = format!("test --plan saved --test-count 1 --store other {BIN} 100 {edit}");
        messenger(&words.split(' ').collect::<Vec<_>>()).current_dir(&root).output().unwrap().status.success()
    };
    let edit = (1..64).find(passes_once).unwrap();
    let search = format!("{SEARCH} --seeds 1 --regressions saved");
    for command in ["test --last", "test --plan saved", "test --last", &search, "grade suite.toml"] {
        let output = run_in(&root, &format!("{command} {BIN} 100 {edit}"), 1);
        assert!(command != search || output.contains("still fails"), "{output}");
        let output = run_in(&root, &format!("{command} --strict {BIN} 0 {edit}"), 0);
        assert!(
            output.contains(&format!("passed {needed} seeds; with the bug, {failed} of {tried} failed")),
            "{output}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn a_plan_that_always_fails_keeps_one_seed() {
    let Some(root) = with_node("always") else { return };
    run_in(&root, &format!("{SEARCH} --regressions saved {BIN} 256 0"), 1);
    let (_, plan) = saved_plan(&root);
    assert!(plan["seeds"].is_null(), "{plan}");
}

#[test]
#[ignore = "slow"]
fn a_signal_during_the_measurement_keeps_the_plan_with_a_note() {
    let Some(root) = with_node("signal") else { return };
    // Only the start of the given plan fails. The others take long enough for a line of progress.
    let node = NODE.replace("if 'once'", "if not os.path.exists('start'): open('start', 'wb').write(start)\nis_wrong = open('start', 'rb').read() == start\nif not is_wrong: sum(range(5_000_000))\nif 'once'");
    python(&root.join("node.py"), &node.replace("os, sys\n", "os, sys\nstart = os.urandom(8)\n"));
    run_in(&root, &format!("test --plan a.json --seed 0 {BIN} 0 0"), 1);

    let words =
        format!("explore --plan a.json --new-starts --jobs 1 --shrink 600 --regressions saved {BIN} 0 0");
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    let mut search = command.current_dir(&root).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(search.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("trying its plan with other seeds")));
    kill(search.id(), "INT");
    let rest: String = lines.collect();
    assert!(!search.wait().unwrap().success());
    assert!(rest.contains("so the maximum of"), "{rest}");
    assert_eq!(saved_plan(&root).1["seeds"]["failed"], 0);
}

#[test]
fn all_seeds_have_one_report_and_flags_choose_other_seeds() {
    let Some(root) = with_node("flags") else { return };
    let output = run_in(&root, &format!("test --plan a.json {BIN} 0 0"), 0);
    assert!(output.contains("\npassed 4 seeds; with the bug, 5 of 8 failed\n"), "{output}");
    let reports = root
        .join("store/echo")
        .read_dir()
        .unwrap()
        .filter(|entry| !entry.as_ref().unwrap().path().is_symlink());
    assert_eq!(reports.count(), 1);

    for (flags, tests) in [("--sim --seed 7", 1), ("--sim --test-count 2", 2), ("--no-sim", 1)] {
        let output = run_in(&root, &format!("test --plan a.json {flags} --bin ./node.py -- 0 0"), 0);
        assert!(
            !output.contains("with the bug") && output.matches("echo: valid").count() == tests,
            "{output}"
        );
    }
}

#[test]
fn fewer_seeds_than_a_plan_needs_are_a_gap_that_names_a_command() {
    let Some(root) = with_node("few") else { return };
    for (flags, ran) in [("--sim --seed 7", 1), ("--sim --test-count 3", 3), ("--no-sim", 1)] {
        let output = run_in(&root, &format!("test --plan a.json --strict {flags} --bin ./node.py -- 0 0"), 2);
        assert!(output.contains(&format!("only {ran} of 4 seeds ran")), "{output}");
        assert!(run_in(&root, command_of_gap(&output), 0).contains("passed 4 seeds"), "{output}");
    }
    run_in(&root, &format!("test --plan a.json --strict --test-count 4 {BIN} 0 0"), 0);
}

#[test]
fn one_test_of_a_task_is_a_gap_that_names_the_task() {
    let Some(root) = with_node("task") else { return };
    run_in(&root, &format!("test --task 1 {BIN} 256 0"), 1);
    for command in ["test --test-count 1", "explore"] {
        let output = run_in(&root, &format!("{command} --last --strict {BIN} 0 0"), 2);
        assert!(output.contains("only 1 of 3 seeds ran"), "{output}");
        assert!(command_of_gap(&output).contains("--task 1"), "{output}");
        run_in(&root, command_of_gap(&output), 0);
    }
}

#[test]
fn one_test_of_another_suite_is_a_gap_that_names_its_grade() {
    let Some(root) = with_node("suite") else { return };
    let suite = "about = 'a'\n[[task]]\nname = 'a'\nabout = 'a'\nseeds = 5\ntest = '-w echo --time-limit 1'";
    fs::write(root.join("suite.toml"), suite).unwrap();
    run_in(&root, &format!("grade suite.toml --seed 2 --seeds 1 {BIN} 256 0"), 1);
    // A repetition that fails leaves the grade's test as the last failure.
    run_in(&root, &format!("test --last {BIN} 256 0"), 1);
    for command in ["test --test-count 1", "explore"] {
        let output = run_in(&root, &format!("{command} --last --strict {BIN} 0 0"), 2);
        assert!(output.contains("not verified: only 1 of 5 seeds ran"), "{output}");
        assert!(command_of_gap(&output).starts_with("grade suite.toml --task a "), "{output}");
        assert!(!command_of_gap(&output).contains("--seed"), "{output}");
    }
}

#[test]
fn the_last_failure_goes_on_with_its_task_in_one_line_of_json() {
    let Some(root) = with_node("whole") else { return };
    let suite = "about = 'a'\n[[task]]\nname = 'a'\nabout = 'a'\nseeds = 5\ntest = '-w echo --node-count 1 --time-limit 1'";
    fs::write(root.join("suite.toml"), suite).unwrap();
    for (first, end) in [
        ("test --task 1", "task 1-echo: passed 3 tests\n"),
        ("grade --task 1", "task 1-echo: passed 3 tests\n"),
        ("grade suite.toml", "task a: passed 5 tests\n"),
    ] {
        run_in(&root, &format!("{first} {BIN} 256 0"), 1);
        let output = run_in(&root, &format!("test --last --strict {BIN} 0 0"), 0);
        assert!(output.contains(end) && !output.contains("not verified"), "{output}");

        // With `later`, only the repeated test passes.
        for (mistake, status) in [("never", 0), ("later", 1)] {
            let _ = fs::remove_file(root.join("has-run"));
            let output = run_in(&root, &format!("test --last --strict --json {BIN} 0 0 {mistake}"), status);
            let lines: String = output.lines().filter(|line| line.starts_with('{')).collect();
            let json: Value = serde_json::from_str(&lines).unwrap();
            assert_eq!([&json["passed"], &json["is_repetition"]], [status == 0, true]);
        }
        assert!(run_in(&root, &format!("test --last {BIN} 0 0"), 0).contains(end));
    }
}

/// Returns the arguments of the command that a gap names.
fn command_of_gap(output: &str) -> &str {
    let (_, command) = output.split_once("run them all with: ").unwrap();
    command.lines().next().unwrap().split_once(' ').unwrap().1
}

#[test]
#[ignore = "slow"]
fn a_saved_plan_has_no_fault_without_an_effect() {
    let Some(root) = with_node("idle") else { return };
    let plan = r#"{"workload": "echo", "nodes": 2, "time_limit": "1s", "faults": ["partition n0|n1 at 0s"],
        "operations": [{"at": "0s", "worker": 0, "f": "echo", "value": "a"}]}"#;
    fs::write(root.join("a.json"), plan).unwrap();
    // Without a reduction, the failed test keeps its partition.
    run_in(&root, &format!("explore --plan a.json --shrink 0 --regressions saved {BIN} 256 0"), 1);
    run_in(&root, &format!("test --plan saved {BIN} 256 0"), 1);
    run_in(&root, &format!("test --plan saved --strict {BIN} 0 0"), 0);
}

#[test]
fn a_seed_that_fails_only_once_is_no_pass() {
    let Some(root) = with_node("once") else { return };
    let output = run_in(&root, &format!("test --plan a.json {BIN} 0 0 once"), 255);
    assert!(output.contains("a seed failed once"), "{output}");
}

#[test]
fn a_plan_needs_a_seed() {
    let Some(root) = with_node("zero") else { return };
    fs::write(root.join("a.json"), PLAN.replace(": 4", ": 0")).unwrap();
    let output = run_in(&root, &format!("test --plan a.json {BIN} 0 0"), 254);
    assert!(output.contains("seeds.needed: expected at least 1; found 0"), "{output}");
}

#[test]
fn a_pass_with_mostly_unknown_seeds_is_not_verified() {
    let Some(root) = with_node("unknown") else { return };
    // Only the first and the last start serve requests: the plan's own seed, and its report.
    let node = NODE
        .replace("if 'once'", "starts = open('starts', 'ab', 0)\nstarts.write(b'.')\nif 'once'")
        .replace("    print(", "    if 'echo' in body and 1 < starts.tell() < 5: reply.update(type='error', code=13)\n    print(");
    python(&root.join("node.py"), &node);
    let plan =
        PLAN.replacen('{', r#"{"origin": {"unknown": true}, "faults": ["pause n0 at 0s for 0.1s"], "#, 1);
    fs::write(root.join("a.json"), plan).unwrap();

    let output = run_in(&root, &format!("test --strict --plan a.json {BIN} 0 0"), 2);
    assert!(
        output.contains("passed 1 seed (3 more unknown); with the bug, 5 of 8 failed, so it can remain"),
        "{output}"
    );
    assert!(output.contains("not verified: most seeds of a saved plan are unknown"), "{output}");
}
