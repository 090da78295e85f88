//! The events of a report, and `messenger logs`.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::support::{example, folder, messenger, python, repository, run_text};

/// A test in which a partition drops messages, so that values are lost.
const LOSSY: &str = "--sim --node-count 3 --rate 10 --time-limit 2 --latency 10";
const PARTITION: &str = "partition n0|n1,n2 at 0.5s for 1s";

/// A folder with a store.
struct Tested(PathBuf);

impl Tested {
    /// Tests `chatty.py`. Also returns the stderr of the test.
    fn chatty(name: &str, options: &str, faults: &[&str], mode: &str) -> Option<(Self, String)> {
        let tested = Self(folder(name));
        python(&tested.0.join("node.py"), include_str!("../../nodes/chatty.py"))?;

        let mut command = messenger(&["test", "-w", "g-set", "--seed", "1", "--bin", "./node.py"]);
        command.args(options.split(' ')).args(faults.iter().flat_map(|fault| ["--fault", fault]));
        command.args(["--", mode]);
        let (_, stdout, stderr) = tested.run(command);
        assert!(stdout.contains("report: "), "{stdout}{stderr}");
        Some((tested, stderr))
    }

    fn run(&self, mut command: Command) -> (Option<i32>, String, String) {
        command.current_dir(&self.0);
        run_text(command, b"")
    }

    fn try_logs(&self, options: &str) -> (Option<i32>, String, String) {
        let mut command = messenger(&["logs"]);
        command.args(options.split_whitespace());
        self.run(command)
    }

    fn logs(&self, options: &str) -> String {
        let (status, stdout, stderr) = self.try_logs(options);
        assert_eq!(status, Some(0), "{stderr}");
        stdout
    }

    fn events(&self, options: &str) -> Vec<Value> {
        let lines = self.logs(&format!("--json {options}"));
        lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn file(&self, name: &str) -> PathBuf {
        self.0.join("store/latest").join(name)
    }

    #[track_caller]
    fn assert_error(&self, options: &str, status: i32, text: &str) {
        let (found, _, stderr) = self.try_logs(options);
        assert!(found == Some(status) && stderr.contains(text), "{found:?}: {stderr}");
    }
}

/// The different values of a member, separated by spaces.
fn distinct(events: &[Value], member: &str) -> String {
    let values: BTreeSet<_> = events.iter().filter_map(|event| event[member].as_str()).collect();
    Vec::from_iter(values).join(" ")
}

fn sequence(events: &[Value]) -> String {
    events.iter().map(|event| event["event"].as_str().unwrap()).collect::<Vec<_>>().join(" ")
}

fn assert_in_order_of_time(events: &[Value]) {
    assert!(events.iter().filter_map(|event| event["time_us"].as_u64()).is_sorted());
}

#[test]
fn in_virtual_time_a_line_stands_between_its_cause_and_the_next_messages() {
    let Some((tested, _)) = Tested::chatty("order", LOSSY, &[PARTITION], "") else { return };
    let events = tested.events("");
    assert_in_order_of_time(&events);

    // Two peers get an element at the same time, and each line follows the message of its own node.
    let lines: Vec<_> = events.windows(2).filter(|pair| pair[1]["event"] == "stderr").collect();
    assert_eq!(lines.len(), events.iter().filter(|event| event["event"] == "receive").count());
    for pair in lines {
        assert_eq!(pair[1]["text"], format!("got {}", pair[0]["message"]), "{pair:?}");
        assert!(pair[0]["node"] == pair[1]["node"] && pair[0]["time_us"] == pair[1]["time_us"], "{pair:?}");
    }

    let add = events.iter().position(|event| event["type"] == "add").unwrap();
    assert_eq!(sequence(&events[add..add + 7]), "invoke receive stderr send send send ok");
}

#[test]
fn a_line_follows_the_messages_that_the_node_wrote_before_it() {
    let Some((tested, _)) = Tested::chatty("after", LOSSY, &[], "after") else { return };
    let events = tested.events("--hide operation");
    let add = events.iter().position(|event| event["type"] == "add").unwrap();
    assert_eq!(sequence(&events[add..add + 6]), "receive stderr send send send stderr");
}

#[test]
fn prints_do_not_change_a_test() {
    let journal = |mode| {
        let (tested, _) = Tested::chatty(mode, LOSSY, &[PARTITION, "kill n1 at 1s for 0.2s"], mode)?;
        Some(fs::read_to_string(tested.file("journal.jsonl")).unwrap())
    };
    assert_eq!(journal("silent"), journal("talking"));
}

#[test]
fn in_real_time_a_line_has_its_node_and_time() {
    let options = "--node-count 2 --rate 20 --time-limit 2 --log-stderr --log-net-recv";
    let Some((tested, stderr)) = Tested::chatty("real", options, &[], "crash") else { return };
    let events = tested.events("");
    assert_in_order_of_time(&events);

    let first = &tested.events("--type stderr --node n1")[0];
    let micros = first["time_us"].as_u64().unwrap();
    let shown = format!("{}.{:06} n1: got 1\n", micros / 1_000_000, micros % 1_000_000);
    assert!(micros > 0 && stderr.contains(&shown), "{shown}{stderr}");
    assert!(stderr.contains("0.000000 received #0 c0 -> n0 {\"type\":\"init\""), "{stderr}");

    let end = tested.logs("--type stderr,note");
    assert!(end.contains("stderr  last words\n") && end.ends_with("until it is killed\n"), "{end}");
}

#[test]
fn a_message_between_nodes_is_logged_with_its_time_and_body() {
    let options = format!("{LOSSY} --log-net-recv");
    let Some((tested, stderr)) = Tested::chatty("net", &options, &[], "silent") else { return };
    let line = stderr.lines().find(|line| line.contains("gossip")).unwrap();

    let event = tested.events("--type gossip").into_iter().find(|event| event["event"] == "receive").unwrap();
    let micros = event["time_us"].as_u64().unwrap();
    assert!(line.contains(&format!(".{:06} received #", micros % 1_000_000)), "{line}");
    assert_eq!(serde_json::from_str::<Value>(&line[line.find('{').unwrap()..]).unwrap(), event["body"]);
}

#[test]
fn a_kill_ends_an_unfinished_line() {
    let options = "--sim --node-count 1 --rate 0 --time-limit 2";
    let Some((tested, _)) = Tested::chatty("kill", options, &["kill n0 at 1s for 0.5s"], "unfinished") else {
        return;
    };
    let expected = "\
0.000000 n0 stderr  got 0
1.000000    fault   kill n0
1.000000 n0 stderr  \tno newline
1.500000    fault   end of kill n0
1.500000 n0 stderr  got 2
";
    assert_eq!(tested.logs("--hide message --to 1.5"), expected);
}

#[test]
fn a_node_in_the_process_of_the_test_has_its_log_as_stderr() {
    let tested = Tested(folder("own"));
    let run = |words: &str| {
        let mut command = example("logging");
        command.args(words.split(' '));
        tested.run(command)
    };

    let (status, _, stderr) = run("explore -w unique-ids --nemesis kill --jobs 1 --shrink 600");
    assert!(status == Some(1) && !stderr.contains("generated"), "{stderr}");
    let events = tested.events("--op wrong");
    let last = &events[events.len() - 4..];
    assert_eq!(sequence(last), "receive stderr send ok");
    assert_eq!(
        last[1]["text"],
        format!("messenger: info: generated {}", last[2]["body"]["id"].as_str().unwrap())
    );
    let log = tested.file(&format!("node-logs/{}.log", last[1]["node"].as_str().unwrap()));
    assert!(fs::read_to_string(log).unwrap().contains("generated"));

    let (_, _, stderr) = run("test -w unique-ids --sim --node-count 1 --time-limit 1 --seed 1 --log-stderr");
    assert!(stderr.starts_with("0.010001 n0: messenger: info: generated n0-0\n"), "{stderr}");
}

#[test]
fn filters_select_events() {
    let Some((tested, _)) = Tested::chatty("filters", LOSSY, &[PARTITION, "pause n2 at 1.8s"], "") else {
        return;
    };

    let of_node = tested.events("--node n1");
    assert_eq!(
        (&*distinct(&of_node, "node"), &*distinct(&tested.events("--node n1 --type fault"), "type")),
        ("n1", "partition")
    );
    assert_eq!(distinct(&tested.events("--node n2 --type fault"), "type"), "partition pause");
    assert_eq!(sequence(&tested.events("--node c0 --hide fault")), "receive send");

    assert_eq!(distinct(&tested.events("--type stderr,drop"), "event"), "drop stderr");
    assert_eq!(distinct(&tested.events("--type add"), "event"), "invoke ok receive");
    assert_eq!(distinct(&tested.events("--hide message,operation"), "event"), "fault fault-end stderr");
    assert_eq!(distinct(&tested.events("--grep node_ids --grep padding"), "type"), "gossip init");
    assert_eq!(sequence(&tested.events("--from 0.5 --to 500ms")), "fault");

    let drops = tested.logs("--type drop");
    assert!(
        drops.lines().all(|line| line.ends_with("x…} (partition n0|n1,n2)")) && !drops.is_empty(),
        "{drops}"
    );
    assert!(tested.logs("--type drop --full").contains(&"x".repeat(400)));

    tested.assert_error("--node n7", 254, "--node n7: no such node or client; this test has n0, n1, n2");
    tested.assert_error("--from 2 --to 1", 254, "--from 2.000000 is after --to 1.000000");
    tested.assert_error("--op 1000", 254, "--op 1000: the list has ");
    tested.assert_error("--type gosip", 0, "no event has the type gosip; types: operation, ");
}

#[test]
fn only_the_past_of_an_operation_leads_to_it() {
    let options = "--sim --node-count 3 --rate 30 --time-limit 1 --latency 10";
    let Some((tested, _)) = Tested::chatty("past", options, &["partition n0|n1,n2 at 0s"], "") else {
        return;
    };

    let wrong = tested.events("--op wrong");
    assert_eq!(wrong.last().unwrap()["wrong"], true);
    assert!(tested.logs("--op wrong").ends_with("  <- see the verdict\n"));

    let mut completions = tested.events("--type operation --node n1 --to 0.9");
    let completion = completions.pop().unwrap();
    let past = tested.events(&format!("--op {}", completion["operation"]));
    assert_eq!(past.last(), Some(&completion));
    // The partition drops all messages of n0.
    assert_eq!(distinct(&past, "node"), "n1 n2");
    assert!(distinct(&past, "event").contains("drop fault"));

    let last_of_peer = past.iter().rfind(|event| event["node"] == "n2").unwrap();
    let last_from_peer =
        past.iter().rfind(|event| event["event"] == "receive" && event["src"] == "n2").unwrap();
    assert_eq!(last_of_peer["message"], last_from_peer["message"]);
}

#[test]
fn a_report_is_found_by_its_folder_a_file_or_its_store() {
    let tested = Tested(folder("paths"));
    tested.assert_error(
        "",
        254,
        "store: expected a report of `test` or `explore`, such as store/latest; found nothing",
    );
    tested.run(messenger(&["test", "-w", "echo", "--sim", "--time-limit", "1"]));

    let latest = tested.logs("");
    for path in ["store", "--store store", "store/echo", "store/latest", "store/latest/index.html"] {
        assert_eq!(tested.logs(path), latest, "{path}");
    }
    tested.assert_error("store/latest/node-logs", 254, "found no journal.jsonl");
    tested.assert_error("--op wrong", 254, "this report names no wrong operation");
}

#[test]
fn a_damaged_file_is_named_with_its_line() {
    let tested = Tested(folder("damaged"));
    tested.run(messenger(&["test", "-w", "echo", "--sim", "--time-limit", "1"]));

    for text in ["{\n\"moment\": 5}", "{\n\"mom"] {
        fs::write(tested.file("results.json"), text).unwrap();
        tested.assert_error("--moment", 255, "results.json: line 2: the file is damaged: run the test again");
    }
    fs::write(tested.file("results.json"), r#"{"moment": 5, "version": 2}"#).unwrap();
    tested.assert_error("--moment", 255, "results.json: version 2 needs a newer messenger");
    fs::remove_file(tested.file("results.json")).unwrap();
    tested.logs("");

    let note = r#"{"time_us":0,"event":"note"}"#;
    for (text, error) in [
        (format!("{note}\n{{\"time_us\":"), "events.jsonl: line 2: EOF while parsing a value\n"),
        (r#"{"event":"send","message":9999}"#.to_owned(), "line 1: journal.jsonl has no message 9999"),
        (r#"{"event":"new","version":2}"#.to_owned(), "line 1: version 2 needs a newer messenger"),
    ] {
        fs::write(tested.file("events.jsonl"), text).unwrap();
        tested.assert_error("", 255, error);
    }

    fs::File::create(tested.file("events.jsonl")).unwrap().set_len((1 << 30) + 1).unwrap();
    tested.assert_error("", 255, "too large: 1073741825 bytes, the maximum is 1073741824");
    fs::remove_file(tested.file("events.jsonl")).unwrap();
}

#[test]
fn reports_of_released_versions_open() {
    let tested = Tested(repository().join("tests/data/formats"));
    for report in ["406e9b6", "b64a6d1"].map(|version| format!("{version}/tests/broadcast")) {
        let events = tested.events(&report);
        assert_in_order_of_time(&events);

        let history = fs::read_to_string(tested.0.join(&report).join("history.jsonl")).unwrap();
        assert_eq!(tested.events(&format!("{report} --type operation")).len(), history.lines().count());

        let past = tested.events(&format!("{report} --op 0"));
        let invoke = past.iter().position(|event| event["event"] == "invoke").unwrap();
        assert_eq!(past[invoke + 1]["src"], past[invoke]["client"]);
        assert_eq!(sequence(&past[past.len() - 2..]), "send ok");
    }
}

#[test]
fn a_report_without_events_has_its_stderr_without_times() {
    let Some((tested, _)) = Tested::chatty("merged", LOSSY, &[PARTITION], "") else { return };
    let all_but_stderr = || {
        let lines = tested.logs("--hide stderr,drop");
        lines.lines().map(str::to_owned).collect::<BTreeSet<_>>()
    };
    let recorded = all_but_stderr();

    fs::remove_file(tested.file("events.jsonl")).unwrap();
    assert_eq!(all_but_stderr(), recorded);
    assert!(tested.logs("--type stderr").starts_with("- n0 stderr  got 0\n"));
    tested.assert_error("", 0, "this report has no events.jsonl");
}

#[test]
fn the_events_during_an_operation_are_those_of_its_node_and_its_drops() {
    let tested = Tested(folder("during"));
    let mut test = messenger(&["test", "-w", "lin-kv", "--node", "raft", "--seed", "1"]);
    test.args(LOSSY.split(' ')).args(["--time-limit", "5", "--fault", "partition n0|n1|n2 at 2s for 1s"]);
    tested.run(test);

    let is_late = |event: &&Value| event["event"] == "invoke" && event["time_us"].as_u64() > Some(2_010_000);
    let all = tested.events("");
    let invocation = all.iter().find(is_late).unwrap();
    let events = tested.events(&format!("--during {}", invocation["operation"]));

    assert_eq!(events[0], *invocation);
    let is_own = |event: &&Value| event["operation"] == invocation["operation"];
    assert_eq!(events.iter().filter(is_own).count(), 2);
    assert!(events.iter().any(|event| event["event"] == "drop" && event["src"] == invocation["node"]));
    assert!(events.iter().all(|event| event["operation"].is_null() || event["node"] == invocation["node"]));
}

#[test]
fn the_events_during_a_forwarded_operation_have_the_reaction_of_the_leader() {
    let tested = Tested(folder("forwarded"));
    let mut test = messenger(&["test", "-w", "lin-kv", "--node", "raft", "--seed", "1"]);
    test.args(LOSSY.split(' '));
    tested.run(test);

    let all = tested.events("");
    let forward =
        all.iter().rposition(|event| event["event"] == "send" && event["type"] == "forward").unwrap();
    let is_invocation = |event: &&Value| event["event"] == "invoke" && event["node"] == all[forward]["node"];
    let operation = &all[..forward].iter().rfind(is_invocation).unwrap()["operation"];
    let events = tested.events(&format!("--during {operation}"));
    let arrival =
        events.iter().position(|event| event["event"] == "receive" && event["type"] == "forward").unwrap();

    // The leader syncs its log before it sends the entry.
    let is_of_leader = |event: &&Value| event["event"] == "send" && event["node"] == events[arrival]["node"];
    let sends: Vec<_> = events[arrival..].iter().filter(is_of_leader).collect();
    assert!(sends.iter().any(|send| send["dest"] != all[forward]["node"]), "{events:?}");
}
