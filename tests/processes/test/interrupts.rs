//! Signals end tests and searches, which keep their results.

use std::io::Read as _;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;
use std::{fs, thread};

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use serde_json::Value;

use crate::support::{Need, Node, example, folder, lacks, messenger, python, run_text};

/// Starts a command in a process group of its own, as a shell does.
fn start(mut command: Command, folder: &Path, words: &str) -> Node {
    Node::spawn(command.args(words.split(' ')).current_dir(folder).process_group(0))
}

fn terminate(process: &Node) {
    kill_process(Pid::from_child(&process.child), Signal::TERM).unwrap();
}

fn press_ctrl_c(process: &Node) {
    kill_process_group(Pid::from_child(&process.child), Signal::INT).unwrap();
}

/// Returns the exit status, and the rest of stdout followed by stderr.
fn finish(mut process: Node) -> (ExitStatus, String) {
    let mut output = String::new();
    process.stdout.read_to_string(&mut output).unwrap();
    process.child.stderr.take().unwrap().read_to_string(&mut output).unwrap();
    (process.wait(), output)
}

fn wait_until(mut condition: impl FnMut() -> bool) {
    while !condition() {
        thread::sleep(Duration::from_millis(5));
    }
}

fn wait_for_loop(process: &mut Node, folder: &Path) {
    wait_until(|| {
        assert_eq!(process.child.try_wait().unwrap(), None, "the command has ended");
        folder.join("looping").exists()
    });
}

/// Whether a process runs in this folder. Without `/proc`, none is found.
fn has_process(folder: &Path) -> bool {
    let folder = folder.canonicalize().unwrap();
    let mut processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    processes.any(|process| fs::read_link(process.path().join("cwd")).is_ok_and(|cwd| cwd == folder))
}

fn with_node(name: &str) -> Option<PathBuf> {
    let folder = folder(name);
    python(&folder.join("node.py"), include_str!("../../nodes/faulty_then_looping.py"))?;
    Some(folder)
}

fn json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

#[test]
fn a_simulated_test_writes_its_plan_and_ends_by_the_signal() {
    let folder = folder("simulated");
    let mut test =
        start(messenger(&[]), &folder, "test -w kafka --sim --time-limit 80000 --rate 50 --seed 7");
    assert!(test.line().ends_with("; seed 7"));
    terminate(&test);

    let (status, output) = finish(test);
    assert_eq!(status.signal(), Some(Signal::TERM.as_raw()), "{output}");
    assert!(output.starts_with("kafka: INCOMPLETE\n") && !output.contains("unseen"), "{output}");
    assert_eq!(json(&folder.join("store/latest/plan.json"))["seed"], 7);
    assert_eq!(json(&folder.join("store/latest/results.json"))["verdict"], "incomplete");
}

#[test]
fn a_test_of_a_looping_program_prints_only_certain_findings() {
    let times = if lacks(Need::VirtualTime) { &[""][..] } else { &["", " --sim"] };
    for time in times {
        for (workload, interrupt) in [("echo", terminate as fn(&Node)), ("broadcast", press_ctrl_c)] {
            let Some(folder) = with_node(&format!("{workload}{time}")) else { return };
            let words = format!(
                "test -w {workload}{time} --node-count 1 --rate 200 --seed 1 --bin ./node.py -- late"
            );
            let mut test = start(messenger(&[]), &folder, &words);
            wait_for_loop(&mut test, &folder);
            interrupt(&test);

            let (status, output) = finish(test);
            assert_eq!(status.code(), time.is_empty().then_some(255), "{output}");
            assert!(output.contains(": INCOMPLETE\n") && output.contains("error 11 "), "{output}");
            assert_eq!(output.contains("wrong echo"), workload == "echo", "{output}");
            assert!(!output.contains("lost") && !output.contains("stopped responding"), "{output}");
            assert!(folder.join("store/latest/index.html").exists());
            wait_until(|| !has_process(&folder));
        }
    }
}

/// Interrupts a command when its node loops, and returns its output.
fn interrupt_loop(folder: &Path, words: &str) -> String {
    let mut process = start(messenger(&[]), folder, &format!("{words} --bin ./node.py -- late"));
    wait_for_loop(&mut process, folder);
    press_ctrl_c(&process);

    let (status, output) = finish(process);
    assert_eq!(status.code(), Some(255), "{output}");
    output
}

#[test]
fn the_results_of_an_interrupted_test_have_true_figures_or_none() {
    let details = |workload: &str| {
        let folder = with_node(&format!("figures-{workload}"))?;
        interrupt_loop(&folder, &format!("test -w {workload} --node-count 1 --rate 200 --seed 1"));
        Some(json(&folder.join("store/latest/results.json"))["workload"]["details"].take())
    };

    let Some(kafka) = details("kafka") else { return };
    assert!(kafka["sent"].as_u64() > Some(1), "{kafka}");
    // No poll returns a message, so each one is also unseen.
    let anomalies: Vec<_> = kafka["anomalies"].as_object().unwrap().keys().collect();
    assert_eq!(anomalies, ["inconsistent-offsets", "nonmonotonic-send"]);

    let broadcast = details("broadcast").unwrap();
    assert!(broadcast["acknowledged"].as_u64() > Some(0), "{broadcast}");
    for field in ["lost", "lost_elements"] {
        assert_eq!(broadcast.get(field), Some(&Value::Null), "{broadcast}");
    }
}

#[test]
fn an_interrupted_grade_prints_the_findings_of_its_running_test() {
    // In real time, the first wrong echo can stop the test before the node loops.
    let Some(folder) = with_node("grade").filter(|_| !lacks(Need::VirtualTime)) else { return };
    let task = "name = 'first'\nabout = 'x'\ntest = '-w echo --sim --node-count 1 --rate 1000'";
    fs::write(folder.join("suite.toml"), format!("about = 'x'\n[[task]]\n{task}\n")).unwrap();

    let output = interrupt_loop(&folder, "grade suite.toml");
    assert!(output.contains("ERROR  first") && output.contains("so far: wrong echo"), "{output}");
    assert!(
        output.contains("index.html") && output.ends_with(" before the grade was complete\n"),
        "{output}"
    );
}

#[test]
fn an_interrupted_search_reports_its_running_seed() {
    let folder = folder("running-seed");
    let node = "import json, os, sys, time, traceback
start = time.time()
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    if time.time() - start > 15:
        try:
            body['leader']
        except KeyError:
            traceback.print_exc()
        open('looping', 'w').close()
        while True:
            pass
    reply = {**body, 'type': body['type'] + '_ok', 'in_reply_to': body['msg_id']}
    print(json.dumps({'src': message['dest'], 'dest': message['src'], 'body': reply}), flush=True)";
    if lacks(Need::VirtualTime)
        || python(&folder.join("node.py"), &format!("#!/usr/bin/env python3\n{node}\n")).is_none()
    {
        return;
    }
    let words =
        "explore -w echo --node-count 1 --time-limit 20 --nemesis none --jobs 1 --seed 4 --bin ./node.py";
    let mut search = start(messenger(&[]), &folder, words);
    wait_for_loop(&mut search, &folder);
    terminate(&search);

    let (status, output) = finish(search);
    assert_eq!(status.signal(), Some(Signal::TERM.as_raw()), "{output}");
    for part in
        ["seed 4 was running", "KeyError: 'leader'", "repeat with: ", "UNKNOWN: interrupted after 0 seeds"]
    {
        assert!(output.contains(part), "{part}: {output}");
    }
    assert_eq!(json(&folder.join("store/latest/results.json"))["verdict"], "incomplete");
    assert!(folder.join("store/latest/plan.json").exists() && !has_process(&folder));
}

#[test]
fn a_signal_after_the_verdict_is_no_success() {
    let folder = folder("late");
    let words = "test -w echo --sim --time-limit 1 --test-count 1000000 --junit j.xml";
    let mut test = start(messenger(&[]), &folder, words);
    test.line();
    assert_eq!(test.line(), "echo: valid");
    terminate(&test);

    let (status, output) = finish(test);
    assert_eq!(status.signal(), Some(Signal::TERM.as_raw()), "{output}");
    let last_test = output.rsplit("testing ").next().unwrap();
    assert!(last_test.contains("interrupted by SIGTERM") && !last_test.contains("looks good"), "{output}");
    assert!(fs::read_to_string(folder.join("j.xml")).unwrap().contains(r#"errors="1""#));
}

#[test]
fn an_interrupted_shard_prints_its_seeds_and_is_unfinished() {
    let folder = folder("shard");
    let mut search =
        start(messenger(&[]), &folder, "explore -w echo --jobs 1 --for 1h --json --summary 1.json");
    search.line();
    press_ctrl_c(&search);

    let (status, output) = finish(search);
    assert_eq!(status.signal(), Some(Signal::INT.as_raw()), "{output}");
    let seeds = &json(&folder.join("1.json"))["seeds"];
    assert!(output.contains(&format!("UNKNOWN: interrupted after {seeds} seed")), "{output}");

    let (status, merged, _) = run_text(messenger(&["merge", folder.to_str().unwrap()]), b"");
    assert_eq!(status, Some(2), "{merged}");
    assert!(merged.contains("unfinished shard 1: interrupted by SIGINT"), "{merged}");
}

#[test]
fn an_interrupted_reduction_keeps_the_failure_and_its_smallest_plan() {
    let Some(folder) = with_node("reduction").filter(|_| !lacks(Need::VirtualTime)) else { return };
    let words = "explore -w echo --nemesis none --jobs 1 --new-starts --shrink 1h --junit j.xml --bin ./node.py -- alone";
    let mut search = start(messenger(&[]), &folder, words);
    wait_for_loop(&mut search, &folder);
    terminate(&search);

    let (status, output) = finish(search);
    assert_eq!(status.signal(), Some(Signal::TERM.as_raw()), "{output}");
    assert!(output.contains("its reduction was interrupted") && output.contains("echo: INVALID"), "{output}");
    let junit = fs::read_to_string(folder.join("j.xml")).unwrap();
    assert!(junit.contains(r#"failures="1" errors="0""#), "{junit}");
    wait_until(|| !has_process(&folder));

    let command = output.lines().find_map(|line| line.strip_prefix("  run it with: messenger ")).unwrap();
    let (status, output) = finish(start(messenger(&[]), &folder, command));
    assert_eq!(status.code(), Some(1), "{output}");
}

#[test]
fn a_second_signal_ends_a_blocked_test_and_its_nodes() {
    if lacks(Need::Proc) {
        return;
    }
    let folder = folder("blocked");
    fs::write(folder.join("node.sh"), format!("sleep 600 &\nyes {} >&2\n", "x".repeat(200))).unwrap();
    let mut test =
        start(messenger(&[]), &folder, "test -w echo --node-count 1 --log-stderr --bin sh -- node.sh");
    // The test blocks on its stderr, which is not read.
    wait_until(|| rustix::io::ioctl_fionread(test.child.stderr.as_ref().unwrap()).unwrap() > 50_000);
    wait_until(|| {
        terminate(&test);
        test.child.try_wait().unwrap().is_some()
    });

    assert_eq!(test.wait().signal(), Some(Signal::TERM.as_raw()));
    wait_until(|| !has_process(&folder));
}

#[test]
#[ignore = "slow"]
fn a_signal_names_the_seed_of_a_simulated_handler_that_loops() {
    for (words, place) in [
        ("test -w echo --sim --seed 7", "seed 7"),
        ("explore -w echo --jobs 1 --seed 7", "in a test before seed 7"),
        ("explore -w echo --jobs 1 --seed 7 --nemesis none", "in seed 7"),
    ] {
        let mut process = start(example("looping"), &folder("handler"), words);
        process.line();
        assert_eq!(process.line(), "the handler loops");
        terminate(&process);

        let (status, output) = finish(process);
        assert_eq!(status.signal(), Some(Signal::TERM.as_raw()), "{output}");
        assert!(output.contains("a handler of a node does not return") && output.contains(place), "{output}");
    }
}
