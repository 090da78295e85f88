//! `messenger grade` for a teacher: mistakes in suites, seeds, requirements, and many submissions in one table.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use messenger::workbench::workload;
use roxmltree::Document;
use serde_json::{Value, json};

use crate::support::{folder, messenger, python, run_text};

/// A node for `echo`, `kafka` and `txn-rw-register`. Its arguments select what it does wrong.
const NODE: &str = r#"#!/usr/bin/env python3
import json, sys

registers, logs, committed = {}, {}, {}
for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    kind = request["type"]
    body = {"type": kind + "_ok", "in_reply_to": request["msg_id"]}
    if kind == "echo":
        body["echo"] = request["echo"]
    elif kind == "txn":
        if "forgets" in sys.argv:
            registers = {}
        for op in request["txn"]:
            if op[0] == "w":
                registers[op[1]] = op[2]
            op[2] = registers.get(op[1])
        body["txn"] = request["txn"]
    elif kind == "send":
        log = logs.setdefault(request["key"], [])
        body["offset"] = len(log)
        log.append([len(log), request["msg"]])
    elif kind == "poll":
        body["msgs"] = {key: logs.get(key, [])[offset:] for key, offset in request["offsets"].items()}
    elif kind == "commit_offsets" and "forgets" not in sys.argv:
        committed.update(request["offsets"])
    elif kind == "list_committed_offsets":
        body["offsets"] = {key: committed.get(key, 0) for key in request["keys"]}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;

const ECHO: &str = "test = '-w echo --node-count 1 --time-limit 1 --rate 20'";

/// Writes `suite.toml`, whose tasks have these members and the names `a`, `b` and so on.
fn write_suite(folder: &Path, tasks: &[&str]) {
    let task = |(name, members)| format!("[[task]]\nname = '{name}'\nabout = 'x'\n{members}\n");
    let tasks: String = ('a'..).zip(tasks).map(task).collect();
    fs::write(folder.join("suite.toml"), format!("about = 'A lab'\n{tasks}")).unwrap();
}

/// Runs a grade that has to end with this status. Returns stdout and stderr in one text.
#[track_caller]
fn grade(folder: &Path, words: &str, expected: i32) -> String {
    let mut command = messenger(&["grade"]);
    command.args(words.split(' ')).current_dir(folder);
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(expected), "{words}: {stdout}{stderr}");
    if words.contains("--json") { stdout } else { stdout + &stderr }
}

#[track_caller]
fn grade_json(folder: &Path, words: &str, expected: i32) -> Value {
    serde_json::from_str(&grade(folder, &format!("--json {words}"), expected)).unwrap()
}

fn limit(pointer: &str) -> String {
    format!("[[task.limit]]\nwhat = 'x'\nvalue = '{pointer}'\nmax = 1\n")
}

#[test]
fn a_mistake_in_any_task_stops_the_grade_before_it_begins() {
    let folder = folder("mistakes");
    let script = |lines| format!("[[task.conversation]]\nscript = '''{lines}'''");
    for (members, expected) in [
        ("test = '-w echo --time-limt 2'", "'--time-limt' found; a similar argument exists: '--time-limit'"),
        ("test = '-w eccho'", "invalid value 'eccho'"),
        ("test = '-w echo --help'", "unexpected argument '--help'"),
        ("test = '-w echo time-limit'", "time-limit is an argument for the nodes"),
        ("test = \"-w echo --fault 'kill n9 at 1s'\"", "no node n9"),
        ("test = '-w echo --nemesis clock'", "needs virtual time"),
        ("test = '-w echo --rate max --sim'", "--rate max needs real time"),
        ("test = '--plan missing.json'", "missing.json"),
        (
            &format!("{ECHO}\n{}", limit("/messages/server_per_operation")),
            "expected one of clients, servers,",
        ),
        (&format!("{ECHO}\n{}", limit("/stats/by_kind/read/ok")), "expected one of echo"),
        (&format!("{ECHO}\n{}", limit("/stats/all/latencies_ms/0.9")), "expected one of 0, 0.5,"),
        (&format!("{ECHO}\n{}", limit("/messages")), "the value is an object"),
        (&format!("{ECHO}\n{}", limit("/verdict")), "not a number"),
        (&format!("{ECHO}\n{}", limit("seed")), "expected a JSON pointer"),
        (&format!("{ECHO}\n{}min = 2", limit("/seed")), "min 2 is above max 1"),
        (&format!("{ECHO}\nrequire = ['stores-writes']"), "needs -w txn-rw-register, found echo"),
        (&format!("{ECHO}\nrequire = ['stores']"), "expected one of `stores-writes`, "),
        (&format!("{ECHO}\nseeds = 0"), "expected 1 to 1000"),
        (&format!("{ECHO}\nseeds = 1001"), "expected 1 to 1000"),
        (&format!("{ECHO}\npoints = -1"), "expected 0 to 1000000 points"),
        (&format!("seeds = 2\n{}", script("eof")), "the task has none"),
        (&script("<- [\"$itn\"]"), "no value matches \"$itn\""),
        (&script("<- \"$a=5..1\""), "no value matches"),
        (&script("eof\n-> 1"), "a line is sent after eof"),
    ] {
        write_suite(&folder, &[ECHO, members]);
        let output = grade(&folder, "suite.toml", 254);
        assert!(output.starts_with("messenger: suite.toml: ") && output.contains(expected), "{output}");
        assert!(!folder.join("store").exists(), "{members}");
    }

    write_suite(&folder, &[&format!("{ECHO}\nseeds = 1000")]);
    assert!(grade(&folder, "suite.toml --sim --list", 0).contains("seeds 1 to 1000"));
    assert!(
        grade(&folder, "suite.toml --csv suite.toml/grades.csv", 255).contains("cannot create its folder")
    );
}

/// Returns the pointers to all numbers in a value.
fn pointers(prefix: &str, value: &Value) -> Vec<String> {
    match value {
        Value::Number(_) => vec![prefix.to_owned()],
        Value::Array(items) => {
            items.first().map(|item| pointers(&format!("{prefix}/0"), item)).unwrap_or_default()
        }
        Value::Object(members) => {
            members.iter().flat_map(|(key, member)| pointers(&format!("{prefix}/{key}"), member)).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn each_number_in_the_results_can_have_a_limit() {
    let folder = folder("pointers");
    for workload in workload::ALL {
        let flags = format!("-w {} --sim --seed 1 --time-limit 2 --rate 20 --node-count 2", workload.name());
        let mut command = messenger(&["test", "--json", "--fault", "partition n0|n1 at 1s"]);
        command.args(flags.split(' ')).current_dir(&folder);
        let results: Value = serde_json::from_str(&run_text(command, b"").1).unwrap();

        let limits: String = pointers("", &results).iter().map(|pointer| limit(pointer)).collect();
        write_suite(&folder, &[&format!("test = '{flags}'\n{limits}")]);
        grade(&folder, "suite.toml --list", 0);
    }
}

#[test]
fn tasks_are_selected_by_numbers_groups_and_lists() {
    let folder = folder("numbers");
    assert!(grade(&folder, "gossip-glomers --list --task 3b", 0).starts_with("3b-broadcast"));
    let names = |words: &str| {
        let list = grade(&folder, &format!("{words} --list"), 0);
        let first_words = list.lines().filter_map(|line| line.split(' ').next());
        first_words.filter(|word| word.contains('-')).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(names("the-messenger --task 1-2,1-3"), "1-2 1-3");
    assert_eq!(names("gossip-glomers --task 6,1 --task 6a"), "1-echo 6a-txn 6b-txn 6c-txn");
    assert!(
        grade(&folder, "gossip-glomers --list --task 1,7", 254).contains("--task 7: expected one of 1-echo")
    );
}

#[test]
fn tasks_have_fixed_seeds() {
    let folder = folder("seeds");
    write_suite(&folder, &[ECHO, &format!("{ECHO}\nseeds = 2"), "test = '-w echo --time-limit 1 --seed 70'"]);
    let seeds = |words: &str| {
        let grade = grade_json(&folder, &format!("suite.toml --sim {words}"), 0);
        grade["tasks"].as_array().unwrap().iter().map(|task| task["seeds"].clone()).collect::<Value>()
    };

    assert_eq!(seeds("--junit grade.xml"), json!([[1, 2, 3], [1, 2], [70]]));
    assert!(fs::read_to_string(folder.join("grade.xml")).unwrap().contains("a: x (messenger, seeds 1 to 3)"));
    let reports = fs::read_dir(folder.join("store/echo")).unwrap();
    assert_eq!(reports.filter(|entry| entry.as_ref().unwrap().file_name() != "latest").count(), 3);

    assert_eq!(seeds("--seed 9 --seeds 1"), json!([[9], [9], [70]]));
}

#[test]
fn a_task_fails_at_its_first_failed_seed_and_names_the_command() {
    let folder = folder("later-seed");
    write_suite(&folder, &[&format!("{ECHO}\n{}", limit("/seed"))]);
    let output = grade(&folder, "suite.toml --sim", 1);
    assert!(output.contains("expected at most 1, found 2.00"), "{output}");
    assert!(
        output.contains("repeat with: messenger grade suite.toml --task a --sim --seed 2 --seeds 1\n"),
        "{output}"
    );
}

#[test]
#[ignore = "slow"]
fn a_node_that_forgets_writes_or_commits_fails_a_requirement() {
    let folder = folder("requirements");
    let Some(()) = python(&folder.join("node.py"), NODE) else { return };
    let common = "--node-count 1 --time-limit 2";
    write_suite(
        &folder,
        &[
            &format!(
                "test = '-w txn-rw-register {common} --rate 50 --consistency-models read-committed'\nrequire = ['stores-writes']"
            ),
            &format!(
                "test = '-w kafka {common} --rate 1000 --key-count 1 --max-writes-per-key 999'\nrequire = ['stores-commits']"
            ),
        ],
    );

    grade(&folder, "suite.toml --sim --seeds 1 --bin ./node.py", 0);
    let output = grade(&folder, "suite.toml --sim --seeds 1 --bin ./node.py -- forgets", 1);
    assert!(
        output.contains("why: invalid: writes are not stored")
            && output.contains("why: invalid: commits are not stored"),
        "{output}"
    );
}

#[test]
fn the_exercises_on_logs_and_transactions_have_requirements() {
    let output = grade(&folder("built-in"), "gossip-glomers --list", 0);
    let counts =
        ["requires stores-commits", "requires stores-writes"].map(|text| output.matches(text).count());
    assert_eq!(counts, [3, 3], "{output}");
}

/// Creates the folder of a submission. Returns the path of its program.
fn submission(folder: &Path, name: &str) -> PathBuf {
    let submission = folder.join("class").join(name);
    fs::create_dir_all(&submission).unwrap();
    submission.join("node")
}

fn write_script(path: &Path, script: &str) {
    fs::write(path, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
}

#[test]
fn a_class_has_one_table_and_one_page() {
    let folder = folder("class");
    let Some(()) = python(&submission(&folder, "=zoe <#1>"), NODE) else { return };
    write_script(&submission(&folder, "crashes"), "cat reason >&2; exit 3");
    fs::write(folder.join("class/crashes/reason"), "out of luck\n").unwrap();
    // Only a test sets the variable. A conversation would wait in real time.
    write_script(&submission(&folder, "hangs"), "[ -n \"$MESSENGER_DATA\" ] && exec sleep 600");
    submission(&folder, "007");

    fs::write(folder.join("names"), "n1\n").unwrap();
    let test = "test = '-w echo --nodes-file names --time-limit 1'\npoints = 2.5\nseeds = 1";
    let script = r#"-> {"src":"c0","dest":"n1","body":{"type":"init","msg_id":1}}
        <- {"src":"n1","dest":"c0","body":"$any"}"#;
    write_suite(&folder, &[test, &format!("[[task.conversation]]\nscript = '''{script}'''")]);

    let words = "suite.toml --sim --submissions class --bin ./node --csv grades.csv --patience 30 --jobs 4";
    let grade = grade_json(&folder, words, 1);
    let expected = "submission,points,maximum,a,b,errors\n'007,0,3.5,0,0,\"a b\"\n\"'=zoe <#1>\",3.5,3.5,2.5,1,\n\
                    crashes,0,3.5,0,0,\nhangs,0,3.5,0,0,\n";
    assert_eq!(fs::read_to_string(folder.join("grades.csv")).unwrap(), expected, "{grade:#}");
    let crash = &grade["submissions"][2]["tasks"];
    assert_eq!(crash[0]["stderr"], json!(["out of luck"]));
    assert!(
        crash[0]["command"].as_str().unwrap().starts_with("cd class/crashes && messenger test --no-project ")
    );
    assert!(crash[1]["reason"].as_str().unwrap().contains("out of luck"), "{crash}");

    let page = fs::read_to_string(folder.join(grade["page"].as_str().unwrap())).unwrap();
    let page = Document::parse(page.strip_prefix("<!DOCTYPE html>").unwrap()).unwrap();
    let links = page
        .descendants()
        .filter(|node| node.has_tag_name("td"))
        .filter_map(|cell| cell.first_child()?.attribute("href"));
    let reports: Vec<_> = links.filter(|link| !link.starts_with('#')).collect();
    assert_eq!(reports.len(), 3);
    for link in reports {
        let path = link.replace("%3Dzoe%20%3C%231%3E", "=zoe <#1>");
        assert!(!link.contains('#') && folder.join("store").join(path).is_file(), "{link}");
    }
}

#[test]
fn a_test_ends_at_its_timeout() {
    let folder = folder("timeout");
    write_script(&submission(&folder, "hangs"), "exec sleep 600");
    write_suite(&folder, &[ECHO]);
    let grade =
        grade_json(&folder, "suite.toml --submissions class --unconfined --bin node --test-timeout 0.5", 1);
    assert_eq!(
        grade["submissions"][0]["tasks"][0]["reason"],
        "the test did not end within 0.5 s (--test-timeout)"
    );
}

#[test]
fn the_suite_in_the_manual_has_no_mistake() {
    let folder = folder("manual");
    let (_, rest) = include_str!("../../../docs/grade.md").split_once("```toml\n").unwrap();
    fs::write(folder.join("suite.toml"), rest.split_once("```").unwrap().0).unwrap();
    let Some(()) = python(&folder.join("node.py"), NODE) else { return };
    grade(&folder, "suite.toml --task init --bin ./node.py", 0);
}

#[test]
fn options_give_a_csv_for_excel_and_names_without_seeds() {
    let folder = folder("exports");
    write_suite(&folder, &[ECHO]);
    for name in ["Zoë", "ann"] {
        fs::create_dir_all(folder.join("class").join(name)).unwrap();
        let Some(()) = python(&folder.join("class").join(name).join("node.py"), NODE) else { return };
    }
    let names = |file: &str| -> Vec<String> {
        let xml = fs::read_to_string(folder.join(file)).unwrap();
        let document = Document::parse(&xml).unwrap();
        let cases = document.descendants().filter(|node| node.has_tag_name("testcase"));
        cases.map(|case| case.attribute("name").unwrap().to_owned()).collect()
    };

    let options = "--unconfined --csv a.csv --csv-excel --junit a.xml --junit-stable-names";
    grade(&folder, &format!("suite.toml --submissions class --bin ./node.py {options}"), 0);
    let expected = "\u{feff}submission,points,maximum,a,errors\r\nZoë,1,1,1,\r\nann,1,1,1,\r\n";
    assert_eq!(fs::read_to_string(folder.join("a.csv")).unwrap(), expected);
    assert_eq!(names("a.xml"), ["Zoë: a: x", "ann: a: x"]);
    let page = fs::read_to_string(folder.join("store/grades.html")).unwrap();
    assert!(page.find(">ann<").unwrap() < page.find(">Zoë<").unwrap());

    let mut test = messenger(&["test", "-w", "echo", "--sim", "--test-count", "2", "--junit", "b.xml"]);
    test.arg("--junit-stable-names").current_dir(&folder);
    assert_eq!(run_text(test, b"").0, Some(0));
    assert_eq!(names("b.xml"), ["echo, test 1", "echo, test 2"]);
}
