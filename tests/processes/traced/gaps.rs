//! Each output has the gaps of a pass, and `--strict` fails it.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{interpreter, messenger, messenger_path, numbered_folder, python, run_in, run_text};

/// Responds to `echo` after 0.1 s, and never to `broadcast`.
const NODE: &str = "
import json, sys, time
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    reply = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'])
    if body['type'] == 'broadcast': continue
    if body['type'] == 'read': reply['messages'] = []
    if body['type'] == 'echo':
        time.sleep(0.1)
        reply['echo'] = body['echo']
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
";

/// Registers on one node. It refuses a cas to every third value with error 22.
const REFUSING_NODE: &str = "
import json, sys
values = {}
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    kind, key = body['type'], body.get('key')
    reply = dict(type=kind + '_ok', in_reply_to=body['msg_id'])
    if kind == 'read': reply['value'] = values.get(key)
    if kind == 'write': values[key] = body['value']
    if kind == 'cas':
        if values.get(key) != body['from'] or body['to'] % 3 == 1: reply.update(type='error', code=22)
        else: values[key] = body['to']
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
";

const ECHO: &str = "-w echo --node-count 2 --time-limit 1";
const BIN: &str = "--sim --bin ./node.py";
const CLASS: &str = "grade suite.toml --submissions class";

fn write(root: &Path, name: &str, text: impl AsRef<[u8]>) {
    fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
    fs::write(root.join(name), text).unwrap();
}

pub(super) fn write_suite(root: &Path, task: &str) {
    write(root, "suite.toml", format!("about = 'a'\n[[task]]\nname = 'a'\nabout = 'a'\n{task}"));
}

/// Returns a folder with the node, a class of one, and plans.
fn prepare() -> Option<PathBuf> {
    let root = numbered_folder();
    fs::create_dir_all(root.join("class/a")).unwrap();
    python(&root.join("node.py"), NODE)?;
    python(&root.join("class/a/node.py"), NODE)?;

    let echo = json!({"at": "0s", "worker": 0, "f": "echo", "value": "a"});
    let broadcast = json!({"at": "0s", "worker": 0, "f": "broadcast", "value": 1});
    for (name, fields) in [
        ("plans/plan", json!({})),
        ("plans/more/one", json!({})),
        ("empty", json!({"operations": []})),
        ("crash", json!({"operations": [], "requires_progress": true})),
        ("unstarted", json!({"operations": [echo, echo]})),
        (
            "unknown/long",
            json!({"workload": "broadcast", "operations": vec![json!({"at": "0s", "worker": 0, "f": "read"}); 21]}),
        ),
        ("saved/idle", json!({"faults": ["partition n0|n1 at 0s"]})),
        (
            "deaf",
            json!({"workload": "broadcast", "operations": [broadcast], "faults": ["pause n0 at 0s for 2ms"]}),
        ),
    ] {
        let mut plan = json!({"workload": "echo", "nodes": 2, "time_limit": "50ms", "operations": [echo]});
        plan.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        write(&root, &format!("{name}.json"), plan.to_string());
    }
    Some(root)
}

/// Runs a command with further flags, and returns its stdout. A `_` in a word is a space.
pub(super) fn stdout(root: &Path, command: &str, flags: &str, status: i32) -> String {
    let (name, rest) = command.split_once(' ').unwrap();
    let mut child = messenger(&[name]);
    child
        .args(flags.split_whitespace().chain(rest.split(' ')).map(|word| word.replace('_', " ")))
        .current_dir(root);
    let (found, stdout, stderr) = run_text(child, b"");
    assert_eq!(found, Some(status), "{command} {flags}: {stdout}{stderr}");
    stdout
}

/// Checks all outputs of a command, and for a search also those of its merge.
pub(super) fn assert_gap(root: &Path, command: &str, sentence: &str) {
    let read = |name: &str| fs::read_to_string(root.join(name)).unwrap().replace("&#39;", "'");
    let _ = fs::remove_dir_all(root.join("store"));
    let name = command.split(' ').next().unwrap();
    let files = match name {
        "merge" => "",
        "explore" => "--junit j.xml --summary s.json",
        _ => "--junit j.xml",
    };
    let pipe = stdout(root, command, files, 0);
    let is_gap = |line: &str| line.contains("not verified: ") && line.contains(sentence);
    assert!(pipe.lines().any(is_gap), "{command}: {pipe}");

    let printed = stdout(root, command, "--strict --json", 2);
    let json: Value = serde_json::Deserializer::from_str(&printed).into_iter().last().unwrap().unwrap();
    let gaps =
        ["/gaps", "/tasks/0/gaps", "/submissions/0/tasks/0/gaps"].iter().find_map(|path| json.pointer(path));
    assert!(gaps.is_some_and(|gaps| gaps.to_string().contains(sentence)), "{command}: {printed}");
    if name == "merge" {
        return;
    }

    let xml = read("j.xml");
    assert!(xml.lines().any(|line| line.contains("<skipped ") && is_gap(line)), "{command}: {xml}");
    assert!(!xml.contains(r#"skipped="0""#), "{command}: {xml}");
    if name == "explore" {
        return assert_gap(root, "merge s.json", sentence);
    }

    let page = read(if command.starts_with(CLASS) { "store/grades.html" } else { "store/latest/index.html" });
    assert!(page.contains(&format!("not verified: {sentence}")), "{command}");
    assert!(!page.contains("Every result is correct"), "{command}");
}

#[test]
#[ignore = "slow"]
fn each_gap_is_in_each_output_of_each_command() {
    let Some(root) = &prepare() else { return };
    let own = "the nodes are messenger's own";
    let idle = "the fault `partition` had no effect";
    write(root, "messenger.toml", "");
    for (flags, program, sentence, has_search) in [
        (ECHO, "--sim", own, true),
        (&format!("{ECHO} --concurrency 1"), BIN, "the test has fewer clients than nodes", true),
        (&format!("{ECHO} --fault pause_n0_at_9s"), BIN, "a fault is planned after the time limit", true),
        ("--plan plans", BIN, "--plan plans skips more/", true),
        (&format!("{ECHO} --rate 0"), BIN, "the test has no operation", false),
        ("--plan empty.json", BIN, "the nodes run, but the plan has no operation", false),
        ("--plan unstarted.json", BIN, "an operation of the plan did not start", false),
        ("--plan deaf.json", BIN, "no operation of the plan succeeded", false),
        ("--plan saved/idle.json", BIN, idle, false),
    ] {
        assert_gap(root, &format!("test {flags} {program}"), sentence);
        if has_search {
            assert_gap(root, &format!("explore --seeds 1 {flags} {program}"), sentence);
        }
        write_suite(root, &format!("seeds = 1\ntest = \"{}\"", flags.replace('_', "' '")));
        assert_gap(root, &format!("grade suite.toml {program}"), sentence);
        if sentence != own {
            assert_gap(root, &format!("{CLASS} {program}"), sentence);
        }
    }

    for command in ["test", "explore --seeds 1"] {
        assert_gap(
            root,
            &format!("{command} --task 1 --time-limit 1 {BIN}"),
            "the task is changed by --time-limit 1",
        );
    }
    let search = format!("explore --seeds 1 {ECHO} --nemesis none --regressions saved {BIN}");
    assert_gap(root, &search, "--regressions saved skips idle.json");
    write(root, "wrong.py", NODE.replace("time.sleep(0.1)", "body['echo'] = 1"));
    run_in(
        root,
        &format!("test --task 1 --rate 600 --store early --sim --bin {} wrong.py", interpreter().unwrap()),
        1,
    );
    assert_gap(root, &format!("test --plan early/latest {BIN}"), "the plan has only the start");
    let search = format!("explore --seeds 1 --task 1 --isolate --regressions single {BIN}");
    write(root, "single/a.json", r#"{"workload": "echo", "nodes": 1}"#);
    assert_gap(root, &search, "--regressions single skips a.json");
    std::os::unix::fs::symlink(messenger_path(), root.join("own")).unwrap();
    assert_gap(
        root,
        "explore -w broadcast --seeds 1 --nemesis none --regressions unknown --bin ./own -- node broadcast",
        "the verdict of the saved plan long.json is unknown",
    );

    write_suite(root, &format!("test = '{ECHO}'"));
    for grade in ["grade suite.toml", CLASS] {
        assert_gap(root, &format!("{grade} --seeds 1 {BIN}"), "--seeds leaves out tests of the task");
    }
    write_suite(root, "[[task.conversation]]\nscript = '-> {}'");
    assert_gap(root, &format!("{CLASS} --bin ./node.py"), "a conversation checks no output");
}

#[test]
fn a_wrong_refusal_is_one_gap_of_a_test_a_search_or_a_grade() {
    let root = &numbered_folder();
    fs::create_dir_all(root).unwrap();
    let Some(()) = python(&root.join("node.py"), REFUSING_NODE) else { return };
    let flags = "-w lin-kv --node-count 1 --concurrency 2 --rate 100 --time-limit 2";
    let test = format!("test {flags} --seed 1 {BIN}");
    let printed = stdout(root, &test, "--junit j.xml", 2);
    assert!(
        printed.contains("lin-kv: UNKNOWN") && printed.contains("not verified: wrong refusal: c"),
        "{printed}"
    );
    assert!(printed.ends_with("no anomalies found. ಠ~ಠ\n"), "{printed}");
    let read = |name: &str| fs::read_to_string(root.join(name)).unwrap();
    assert!(read("j.xml").contains(r#"<error message="unknown: not verified: wrong refusal: c"#));
    assert!(read("store/latest/results.edn").contains(":valid? :unknown"));
    let results: Value = serde_json::from_str(&read("store/latest/results.json")).unwrap();
    assert_eq!((&results["verdict"], &results["passed"]), (&json!("unknown"), &json!(false)));
    for file in ["history.jsonl", "history.edn"] {
        let checked = stdout(root, &format!("check -w lin-kv store/latest/{file}"), "", 2);
        assert!(checked.contains("not verified: wrong refusal: "), "{checked}");
    }

    let search = format!("explore {flags} --nemesis none --seeds 2 {BIN}");
    for part in [1, 2] {
        let printed = stdout(root, &search, &format!("--shard {part}/2 --summary {part}.json"), 2);
        assert_eq!(printed.matches("not verified: wrong refusal: in seed ").count(), 1, "{printed}");
        let page = printed.rsplit_once("; report: ").unwrap().1.lines().next().unwrap();
        assert!(fs::read_to_string(root.join(page)).unwrap().contains("not verified: wrong refusal: c"));
    }
    assert_eq!(stdout(root, "merge 1.json 2.json", "", 2).matches("wrong refusal: ").count(), 1);

    write_suite(root, &format!("seeds = 2\ntest = '{flags}'"));
    let graded = stdout(root, &format!("grade suite.toml {BIN}"), "", 2);
    assert!(graded.contains("0 of 1 passed") && graded.contains("wrong refusal: c"), "{graded}");

    python(&root.join("node.py"), &REFUSING_NODE.replace(" or body['to'] % 3 == 1", ""));
    stdout(root, &test, "--strict", 0);
}

#[test]
fn strict_passes_what_the_user_has_asked_for() {
    let Some(root) = &prepare() else { return };
    for command in [
        format!("test --task 1 {BIN}"),
        format!("test --plan crash.json {BIN}"),
        format!("grade gossip-glomers --task 1 {BIN}"),
        format!("explore --task 1 --seeds 1 --regressions saved --summary s.json {BIN}"),
        "merge s.json".to_owned(),
        "test -w broadcast --sim --planted --time-limit 5 --seed 1".to_owned(),
    ] {
        assert!(!stdout(root, &command, "--strict", 0).contains("not verified"), "{command}");
    }
}

#[test]
fn strict_is_a_key_and_hides_no_failure() {
    let root = &numbered_folder();
    write(root, "messenger.toml", "strict = true\nsim = true");
    for command in [
        "test --task 1",
        "grade gossip-glomers --task 1",
        "explore -w echo --seeds 1 --summary s.json",
        "merge s.json",
    ] {
        run_in(root, command, 2);
    }
    run_in(root, "merge s.json --no-project", 0);
    run_in(&root.join("store"), "test --task 3b --planted --sim --seed 1", 2);
    assert!(!run_in(root, &format!("test {ECHO}"), 2).contains("Everything looks good"));
    assert!(!run_in(root, "test --task 3b,3c --planted --test-count 2", 1).contains("--strict"));
}

#[test]
fn strict_refuses_a_mistake_before_any_test() {
    let root = &numbered_folder();
    write_suite(root, "test = '-w echo --nodes 3'");
    for command in [
        "test -w echo --nodes 3",
        "explore -w echo -w kafka",
        "explore --regressions typo/regressions",
        "grade suite.toml",
    ] {
        let output = run_in(root, &format!("{command} --strict --junit j.xml"), 254);
        assert!(output.contains("--strict refuses a probable mistake: "), "{output}");
        assert!(fs::read_to_string(root.join("j.xml")).unwrap().contains("<error "));
        assert!(!root.join("store").exists());
    }
}

#[test]
fn a_workload_key_that_loses_against_the_task_is_a_mistake() {
    let Some(root) = &prepare() else { return };
    let keys = "bin = './node.py'\nsim = true\ntask = '1'\ntest-timeout = 600\npatience = 60\n";
    write(root, "messenger.toml", format!("{keys}workload = 'lin-kv'"));
    let mistake = "line 6: workload: lin-kv is ignored, because the key `task` tests echo";
    for (command, status) in [("test", 0), ("test --strict", 254), ("explore --strict", 254)] {
        assert!(run_in(root, command, status).contains(mistake), "{command}");
    }
    for command in ["test --task 1", &format!("test {ECHO}"), "grade gossip-glomers --task 1"] {
        stdout(root, command, "--strict", 0);
    }
    write(root, "messenger.toml", format!("{keys}workload = 'echo'"));
    run_in(root, "test --strict", 0);
}

#[test]
fn strict_among_the_arguments_of_a_node_gets_a_note() {
    let Some(root) = &prepare() else { return };
    for command in ["test", "explore --seeds 1", "grade gossip-glomers"] {
        let output = run_in(root, &format!("{command} --task 1 {BIN} -- --strict"), 0);
        assert!(output.contains("--strict follows `--`"), "{output}");
    }
}

#[test]
fn the_spelling_of_a_missing_folder_changes_no_status() {
    for folder in ["regressions", "./regressions", "./regressions/"] {
        let Some(root) = &prepare() else { return };
        run_in(root, &format!("test --strict --plan {folder} {BIN}"), 254);
        run_in(root, &format!("explore --strict --seeds 1 {ECHO} --regressions {folder} {BIN}"), 0);
    }
}

#[test]
fn the_json_and_the_page_of_a_grade_have_the_finding_and_its_messages() {
    let Some(root) = &prepare() else { return };
    write_suite(root, "test = '-w broadcast --node-count 1 --time-limit 9'");
    let json: Value = serde_json::from_str(&stdout(root, &format!("{CLASS} {BIN}"), "--json", 1)).unwrap();
    let lines = json["submissions"][0]["tasks"][0]["lines"].as_array().unwrap();
    let page = fs::read_to_string(root.join("store/grades.html")).unwrap();
    for kind in ["finding", "operation", "call"] {
        let line = lines.iter().find(|line| line["kind"] == kind).unwrap();
        assert!(page.contains(&line["text"].as_str().unwrap().replace('>', "&gt;")), "{line}");
    }
}

#[test]
fn a_named_fault_that_no_seed_has_is_a_gap_until_a_shard_has_it() {
    let root = &numbered_folder();
    let search = "explore -w echo --node-count 2 --nemesis pause,loss --seeds 1 --shard";
    let summaries: Vec<_> = (1..=12).map(|part| format!("{part}.json")).collect();
    let run = |(part, file)| stdout(root, &format!("{search} {part}/12 --summary {file}"), "", 0);
    assert!((1..).zip(&summaries).map(run).filter(|output| output.contains("never injected: ")).count() > 0);
    assert!(!stdout(root, &format!("merge {}", summaries.join(" ")), "", 0).contains("never injected"));

    let alone = "explore -w echo --node-count 1 --nemesis partition --seeds 2";
    assert_gap(root, alone, "never injected: partition");
    assert!(stdout(root, "merge s.json", "", 0).lines().last().unwrap().starts_with("not verified: "));
}
