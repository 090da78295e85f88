//! From an edit to an answer: short tests, a program for each workload, stale programs, and true explanations.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::evidence::results;
use super::gaps::stdout;
use crate::support::{numbered_folder, python, run_in};

/// Responds to echo, generates ids, and keeps logs. With `zero`, each polled message is 0. With `skips`, a long poll omits one of key 12.
/// With `slow`, it refuses to generate ids for a second. It always refuses the final reads of a broadcast.
const NODE: &str = "
import json, sys, time
logs, started = {}, time.monotonic()
for line in sys.stdin:
    message = json.loads(line)
    body, fields = message['body'], {}
    kind = body['type']
    if kind == 'echo': fields['echo'] = body['echo']
    elif kind == 'generate': fields['id'] = [message['src'], body['msg_id']]
    elif kind == 'broadcast': logs[body['message']] = None
    elif kind == 'read' and time.monotonic() > started + 5: fields = dict(type='error', code=11)
    elif kind == 'read': fields['messages'] = list(logs)
    elif kind == 'send':
        fields['offset'] = len(logs.setdefault(body['key'], []))
        logs[body['key']].append(0 if 'zero' in sys.argv else body['msg'])
    elif kind == 'poll':
        polled = fields['msgs'] = {key: list(enumerate(logs.get(key, [])))[start:] for key, start in body['offsets'].items()}
        if 'skips' in sys.argv and len(polled) > 10 and len(polled.get('12', [])) > 3: del polled['12'][2]
    elif kind == 'list_committed_offsets': fields['offsets'] = {}
    response = {'type': kind + '_ok', 'in_reply_to': body['msg_id'], **fields}
    if 'slow' in sys.argv and kind == 'generate' and time.monotonic() < started + 1: response = dict(type='error', code=11, in_reply_to=body['msg_id'])
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=response)), flush=True)
";

/// Creates a project whose build copies each source of `sources` to `out`. Its main program fails.
fn project() -> Option<PathBuf> {
    let root = numbered_folder();
    fs::create_dir(root.join("sources")).unwrap();
    python(&root.join("sources/echo"), NODE)?;
    python(&root.join("sources/main"), "\nraise SystemExit(3)")?;
    let keys =
        "bin = 'out/main'\nbuild = 'mkdir -p out && cp sources/* out'\nprograms = 'sources'\nsim = true\n";
    fs::write(root.join("messenger.toml"), keys).unwrap();
    Some(root)
}

fn json_lines(root: &Path, command: &str) -> Vec<Value> {
    stdout(root, command, "--json", 0).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn a_workload_tests_its_own_program_as_long_as_it_has_a_source() {
    let Some(root) = &project() else { return };
    for command in ["test --task 1", "grade --task 1", "explore -w echo --seeds 1"] {
        run_in(root, &format!("{command} --strict"), 0);
    }

    python(&root.join("sources/echo"), &NODE.replace("= body['echo']", "= 'wrong'"));
    assert!(run_in(root, "test --task 1", 1).contains(" test --task 1 --seed 1\n"));
    assert!(results(&root.join("store/latest"))["command"].as_str().unwrap().contains("--bin out/echo"));
    python(&root.join("sources/echo"), NODE);
    run_in(root, "test --last --strict", 0);

    fs::rename(root.join("sources/echo"), root.join("sources/echo.bak")).unwrap();
    assert!(run_in(root, "test --task 1", 255).contains("testing out/main"));
}

#[test]
fn bin_builds_each_program_of_the_project() {
    let Some(root) = &project() else { return };
    let below = root.join("below");
    fs::create_dir(&below).unwrap();
    let interpreted = format!("test --task 1 --bin {} -- out/echo", crate::support::interpreter().unwrap());
    fs::write(root.join("start.py"), "exec(open('out/echo').read())").unwrap();
    let module = interpreted.replace("out/echo", "-m start");
    for (folder, command) in [
        (root, "test --task 1 --bin out/echo"),
        (root, "grade --task 1 --bin out/{workload}"),
        (root, "explore -w echo --seeds 1 --shrink 0 --bin out/echo"),
        (root, &interpreted),
        (root, &module),
        (&below, "test --task 1 --sim --bin ../out/echo"),
    ] {
        python(&root.join("sources/echo"), NODE);
        run_in(folder, command, 0);
        python(&root.join("sources/echo"), &NODE.replace("= body['echo']", "= 'wrong'"));
        run_in(folder, command, 1);
    }
}

#[test]
fn a_note_says_why_the_main_program_has_got_another_workload() {
    let Some(root) = &project() else { return };
    assert!(!run_in(root, "test --task 4", 255).contains("ran, because"), "the node has not started");

    python(&root.join("sources/main"), NODE);
    let keys = fs::read_to_string(root.join("messenger.toml")).unwrap();
    for (folder, reason) in
        [("sources", "sources has only echo and main"), ("sorces", "the folder sorces is missing")]
    {
        fs::write(root.join("messenger.toml"), keys.replace("'sources'", &format!("'{folder}'"))).unwrap();
        for command in ["test --task 4", "grade --task 4", "explore --task 4 --seeds 1"] {
            let output = run_in(root, command, 1);
            assert_eq!(output.matches(&format!("out/main ran, because {reason}. ")).count(), 1, "{output}");
        }
    }
    assert!(!run_in(root, "test --task 2", 0).contains("sorces"));
}

#[test]
fn the_key_programs_selects_no_installed_program() {
    let Some(root) = &project() else { return };
    let write = |bin| {
        fs::write(root.join("messenger.toml"), format!("bin = '{bin}'\nprograms = 'sources'\nsim = true"))
            .unwrap();
    };
    for bin in ["python3", "/bin/sh"] {
        write(bin);
        assert!(run_in(root, "test --task 1", 254).contains("is an installed program"), "{bin}");
    }

    python(&root.join("main"), NODE);
    write("main");
    assert!(run_in(root, "test --task 1", 255).contains("./echo: cannot be started"));
}

#[test]
fn task_4_has_two_whole_tests_and_no_gap_for_the_short_ones() {
    let root = &numbered_folder();
    let limits = |command| -> Vec<_> {
        json_lines(root, command).iter().map(|test| test["time_limit_ms"].as_f64().unwrap() / 1e3).collect()
    };
    assert_eq!(limits("test --task 4 --sim"), [&[20.0][..], &[1.0; 18], &[20.0]].concat());
    assert_eq!(limits("test --task 4 --sim --seed 7 --time-limit 2"), [2.0]);
    let tests = json_lines(root, "test --task 4 --sim");
    assert!(tests.iter().all(|test| test["gap_kinds"] == json!(["own-node"])));
}

/// Writes a `suite.toml` with one task of four seeds, whose short tests last `seconds`.
fn write_short_suite(root: &Path, flags: &str, seconds: &str) {
    let task = format!("name = 'a'\nabout = ''\ntest = '{flags}'\nseeds = 4\nshort-time-limit = {seconds}");
    fs::write(root.join("suite.toml"), format!("about = ''\n[[task]]\n{task}\n")).unwrap();
}

#[test]
fn an_own_suite_can_have_short_tests() {
    let root = &numbered_folder();
    for (seconds, status) in [("0", 254), ("'soon'", 254), ("'500ms'", 0), ("0.5", 0)] {
        write_short_suite(root, "-w echo --rate 50 --time-limit 3", seconds);
        run_in(root, "grade suite.toml --sim --seeds 2", status);
    }
    assert_eq!(results(&root.join("store/latest"))["time_limit_ms"], json!(500.0));
}

#[test]
fn a_short_test_without_a_success_runs_again_as_a_whole_one() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), NODE) else { return };
    write_short_suite(root, "-w unique-ids --node-count 1 --rate 50 --time-limit 3", "0.5");
    run_in(root, "grade suite.toml --sim --seeds 2 --bin ./node.py -- slow", 0);
    assert_eq!(results(&root.join("store/latest"))["time_limit_ms"], json!(3_000.0));
}

#[test]
fn a_short_test_with_a_refused_final_read_is_not_repeated() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), NODE) else { return };
    write_short_suite(root, "-w broadcast --node-count 1 --rate 20 --time-limit 3", "0.5");
    let output = run_in(root, "grade suite.toml --sim --seed 2 --bin ./node.py", 2);
    assert!(output.contains("n0 responded to its final read with error 11"), "{output}");
    assert_eq!(results(&root.join("store/latest"))["time_limit_ms"], json!(500.0));
}

#[test]
fn the_task_of_a_search_follows_also_after_its_printed_command() {
    let Some(root) = &project() else { return };
    python(&root.join("sources/echo"), &NODE.replace("= body['echo']", "= 'wrong'"));
    run_in(root, "explore --task 1 --jobs 1 --shrink 1", 1);
    run_in(root, "test --plan store/latest", 1);
    python(&root.join("sources/echo"), NODE);
    assert!(run_in(root, "test --last", 0).contains("task 1-echo: passed 3 tests"));
}

#[test]
fn a_summary_of_kafka_is_true_and_keeps_its_key() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), NODE) else { return };
    let test = "test -w kafka --node-count 1 --rate 200 --time-limit 3 --sim --seed 1 --bin ./node.py --";
    let output = run_in(root, &format!("{test} zero"), 1);
    assert!(output.contains("no client sent it") && !output.contains("message 0 was sent once"), "{output}");

    let output = run_in(root, &format!("{test} skips"), 1);
    assert!(output.contains("key 12: ") && output.contains(r#"poll_ok msgs={"12":[["#), "{output}");
}

/// Passes each value around a ring. With `checks`, it passes only new ones.
const RING: &str = "
import json, sys
values = set()
for line in sys.stdin:
    message = json.loads(line)
    me, body = message['dest'], message['body']
    def send(dest, **body): print(json.dumps(dict(src=me, dest=dest, body=body)), flush=True)
    if body['type'] == 'init': following = 'n1' if me == 'n0' else 'n0'
    if 'message' in body and not ('checks' in sys.argv and body['message'] in values):
        values.add(body['message'])
        send(following, type='pass', message=body['message'])
    fields = dict(messages=list(values)) if body['type'] == 'read' else {}
    if 'msg_id' in body: send(message['src'], type=body['type'] + '_ok', in_reply_to=body['msg_id'], **fields)
";

#[test]
#[ignore = "slow"]
fn last_repeats_the_whole_test_of_a_search_with_endless_messages() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("ring.py"), RING) else { return };
    run_in(root, "explore -w broadcast --node-count 2 --nemesis none --jobs 1 --seeds 1 --bin ./ring.py", 2);
    let finding = results(&root.join("store/latest"))["finding"].clone();

    run_in(root, "test --last --bin ./ring.py", 2);
    assert_eq!(results(&root.join("store/latest"))["finding"], finding);
    run_in(root, "test --last --bin ./ring.py -- checks", 0);
}
