//! `messenger test` with processes: this crate's nodes, and correct and broken nodes in Python.

use std::fs;
use std::path::Path;
use std::process::Output;
use std::thread;

use crate::support::{self, Need, folder, lacks, messenger, messenger_path, run};
use serde_json::Value;

pub fn test(folder: &Path, args: &[&str]) -> Output {
    let mut command = messenger(&["test", "--store", folder.to_str().unwrap()]);
    command.args(args);
    run(command, b"")
}

/// Returns the exit status and stdout.
pub fn outcome(output: &Output) -> (Option<i32>, String) {
    (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[track_caller]
pub fn assert_valid(folder: &Path, args: &[&str]) {
    let (status, stdout) = outcome(&test(folder, args));
    assert_eq!(status, Some(0), "{stdout}");
    assert!(stdout.contains(": valid\n"), "{stdout}");
}

#[test]
fn a_test_writes_a_report() {
    let folder = folder("echo");
    let args = ["-w", "echo", "--node-count", "3", "--time-limit", "1", "--rate", "50"];
    let output = test(&folder, &args);
    let (status, stdout) = outcome(&output);
    assert_eq!(status, Some(0), "{stdout}");
    let (first, rest) = stdout.split_once('\n').unwrap();
    assert!(
        first.starts_with("testing messenger's own node for echo (use --bin to test yours); seed "),
        "{first}"
    );
    assert!(rest.starts_with("echo: valid\n") && rest.contains("latency"), "{stdout}");
    assert!(output.stderr.is_empty(), "{:?}", String::from_utf8_lossy(&output.stderr));
    let report = stdout.lines().find_map(|line| line.strip_prefix("  report: ")).unwrap();
    let latest = folder.join("latest");
    assert_eq!(fs::read_link(&latest).unwrap(), fs::read_link(folder.join("current")).unwrap());
    assert!(Path::new(report).starts_with(&folder), "{report}");
    let results: Value = serde_json::from_slice(&fs::read(latest.join("results.json")).unwrap()).unwrap();
    assert_eq!((&results["valid"], &results["workload"]["name"]), (&true.into(), &"echo".into()));
    let lines = |file: &str| fs::read_to_string(latest.join(file)).unwrap().lines().count();
    assert_eq!(
        lines("journal.jsonl") - 6,
        lines("history.jsonl"),
        "the journal also has three inits and their responses"
    );
    let log = fs::read_to_string(latest.join("node-logs/n2.log")).unwrap();
    assert!(log.starts_with("(the test has ended") && log.contains("service_us"), "{log}");
}

#[test]
#[ignore = "slow"]
fn own_nodes_are_valid_as_processes_with_faults() {
    thread::scope(|scope| {
        for workload in ["echo", "unique-ids", "broadcast", "g-set", "g-counter", "pn-counter", "lin-kv"] {
            scope.spawn(move || {
                let folder = folder(&format!("own-{workload}"));
                let args = ["--node-count", "3", "--concurrency", "2n", "--rate", "100", "--latency", "5"];
                let faults = [
                    "--nemesis",
                    "partition,loss,duplicate,pause",
                    "--nemesis-interval",
                    "0.7",
                    "--seed",
                    "1",
                ];
                let args = [&["-w", workload, "--time-limit", "3"][..], &args, &faults].concat();
                assert_valid(&folder, &args);
            });
        }
    });
}

#[test]
#[ignore = "slow"]
fn rate_max_has_no_pauses_between_requests() {
    let folder = folder("max");
    assert_valid(&folder, &["-w", "echo", "--rate", "max", "--concurrency", "50", "--time-limit", "1"]);
    let results: Value =
        serde_json::from_slice(&fs::read(folder.join("latest/results.json")).unwrap()).unwrap();
    assert!(results["operations_per_second"].as_f64().unwrap() > 100.0, "{results:#}");
}

/// Writes a Python echo node with a part replaced. Returns its path, or `None` without Python.
fn python(folder: &Path, replaced: &str, by: &str) -> Option<String> {
    let correct = include_str!("../../nodes/echo.py");
    assert!(correct.contains(replaced));
    let path = folder.join("node.py");
    support::python(&path, &correct.replacen(replaced, by, 1))?;
    Some(path.to_str().unwrap().to_owned())
}

#[test]
fn a_node_in_python_is_valid() {
    let folder = folder("python");
    let Some(node) = python(&folder, "", "") else { return };
    assert_valid(&folder, &["-w", "echo", "--bin", &node, "--node-count", "2", "--time-limit", "1"]);
}

/// Tests the Python node with a line replaced. Checks the exit status, the verdict and the output.
#[track_caller]
fn assert_fails(name: &str, replaced: &str, by: &str, expected: i32, words: &[&str]) {
    let folder = folder(name);
    let Some(node) = python(&folder, replaced, by) else { return };
    // With status 255 the mistake ends the test, however slow the machine is.
    let seconds = if expected == 255 { "100" } else { "3" };
    let args = ["-w", "echo", "--bin", &node, "--node-count", "1", "--time-limit", seconds, "--rate", "20"];
    let (status, stdout) = outcome(&test(&folder, &args));
    assert_eq!(status, Some(expected), "{name}: {stdout}");
    let verdict = if expected == 2 { "UNKNOWN" } else { "INVALID" };
    assert!(stdout.starts_with(&format!("testing {node}; seed ")), "{name}: {stdout}");
    assert_eq!(stdout.lines().nth(1), Some(&*format!("echo: {verdict}")), "{name}: {stdout}");
    for word in words {
        assert!(stdout.contains(word), "{name}: expected {word:?} in:\n{stdout}");
    }
}

#[test]
#[ignore = "slow"]
fn bugs_in_messages_are_reported() {
    for (name, replaced, by, status, words) in [
        (
            "wrong-echo",
            r#"= body["echo"]"#,
            r#"= body["echo"].lower()"#,
            1,
            &["Please echo ", "please echo "][..],
        ),
        (
            "no-message",
            "    body =",
            "    print('got it', flush=True)\n    body =",
            1,
            &["protocol error of n0 at ", " times: ", "not JSON", "the line: got it"],
        ),
        (
            "blank-line",
            "flush=True)",
            r#"end="\n\n", flush=True)"#,
            1,
            &["expected a message on its stdout", "found a blank line"],
        ),
        (
            "unknown-key",
            r#""body": reply}"#,
            r#""body": reply, "time": 1}"#,
            255,
            &[r#"expected only the keys src, dest, body and id in a message; found "time""#],
        ),
        (
            "swapped-names",
            r#""src": message["dest"], "dest": message["src"]"#,
            r#""src": message["src"], "dest": message["dest"]"#,
            255,
            &["n0 sent itself a message with src c0: src and dest may be swapped"],
        ),
        (
            "no-in-reply-to",
            r#", "in_reply_to": body["msg_id"]}"#,
            "}",
            255,
            &["expected in_reply_to, the msg_id of the request", "found nothing"],
        ),
        (
            "wrong-in-reply-to",
            r#""in_reply_to": body["msg_id"]"#,
            r#""in_reply_to": body["msg_id"] + (body["type"] == "echo")"#,
            1,
            &["in_reply_to that is not the msg_id of a request of the client", "stopped responding"],
        ),
        (
            "unknown-destination",
            r#""dest": message["src"]"#,
            r#""dest": "n7""#,
            255,
            &[r#"it wrote to "n7", which does not exist"#],
        ),
    ] {
        assert_fails(name, replaced, by, status, words);
    }
}

#[test]
fn a_node_that_exits_is_reported_with_its_stderr() {
    let by = "    1 / 0\n    body =";
    let words = ["it exited (exit status: 1)", "ZeroDivisionError"];
    assert_fails("crash", "    body =", by, 255, &words);
}

#[test]
fn a_huge_line_of_stderr_is_cut_in_the_output() {
    let folder = folder("huge-line");
    let by = "    print('fire ' + 'x' * 5_000_000, file=sys.stderr, flush=True)\n    1 / 0\n    body =";
    let Some(node) = python(&folder, "    body =", by) else { return };
    let args = ["-w", "echo", "--bin", &node, "--node-count", "1", "--time-limit", "1"];
    let (status, stdout) = outcome(&test(&folder, &args));
    assert_eq!(status, Some(255));
    assert!(stdout.len() < 100_000, "{} bytes are printed", stdout.len());
    for text in ["    fire xxx", "xxx… (cut: the line has 5000005 bytes)\n", "ZeroDivisionError"] {
        assert!(stdout.contains(text), "{text} is missing");
    }
}

#[test]
#[ignore = "slow"]
fn all_runs_of_a_node_share_the_limit_of_its_log() {
    const MAX: usize = 64 * 1024 * 1024;
    let folder = folder("log");
    // Each run writes 40 MiB, less than the limit.
    let by = "flush=True)\n    if body['type'] == 'init':\n        for _ in range(40): sys.stderr.write(('x' * 1023 + '\\n') * 1024)";
    let Some(node) = python(&folder, "flush=True)", by) else { return };
    let end = format!("\n(the log ends here: it would be longer than {MAX} bytes)\n");
    // On a slow machine the node gets more time.
    for slowness in [1, 4, 16] {
        let seconds = |seconds: u32| (seconds * slowness).to_string();
        let faults = [1, 3].map(|at| format!("kill n0 at {}s for 0.2s", seconds(at)));
        let args = ["-w", "echo", "--bin", &node, "--node-count", "1", "--time-limit", &seconds(5)];
        let args = [&args[..], &["--fault", &faults[0], "--fault", &faults[1]]].concat();
        let (status, stdout) = outcome(&test(&folder, &args));
        let path = folder.join("latest/node-logs/n0.log");
        let log = fs::read(&path).unwrap();
        fs::remove_file(path).unwrap();
        assert!(log.len() <= MAX + end.len(), "{} bytes", log.len());
        if status == Some(0) && log.len() == MAX + end.len() {
            assert!(log.ends_with(end.as_bytes()), "the log ends with {:?}", log.last_chunk::<100>());
            return;
        }
        assert!(matches!(status, Some(0 | 2)), "{stdout}");
    }
    panic!("the log never reached its limit");
}

#[test]
fn an_exit_is_noticed_while_a_child_process_has_the_pipes_open() {
    let by = "    if body['msg_id'] == 5: import os, subprocess; subprocess.Popen(['sleep', '60']); os._exit(3)\n    print";
    let words = ["it exited (exit status: 3)"];
    assert_fails("child", "    print", by, 255, &words);
}

/// Three times, because the node exits at the same time as its output arrives.
#[test]
fn stderr_is_read_until_a_node_exits() {
    let by = "flush=True)\n    if body['msg_id'] == 5: sys.stderr.write('fire'); sys.stderr.flush(); import os; os._exit(3)";
    let words = ["it exited (exit status: 3)", "last lines of its stderr:\n    fire"];
    for _ in 0..3 {
        assert_fails("exit", "flush=True)", by, 255, &words);
    }
}

#[test]
fn an_interrupted_test_ends_its_nodes_and_their_children() {
    if lacks(Need::Proc) {
        return;
    }
    let folder = folder("interrupted");
    let marker = format!("{}", 86_400 + std::process::id());
    let by = format!("subprocess.Popen(['sleep', '{marker}'], start_new_session=True)\nwhile line");
    let Some(node) = python(&folder, "while line", &format!("import subprocess\n{by}")) else { return };
    let mut command = messenger(&["test", "--store", folder.to_str().unwrap(), "-w", "echo", "--bin", &node]);
    command.args(["--node-count", "2", "--time-limit", "60"]);
    let bench = support::Node::spawn(&mut command);
    let running = || {
        let processes = fs::read_dir("/proc")
            .unwrap()
            .filter_map(|entry| fs::read(entry.ok()?.path().join("cmdline")).ok());
        processes.filter(|line| String::from_utf8_lossy(line).contains(&marker)).count()
    };
    while running() < 2 {
        thread::sleep(std::time::Duration::from_millis(5));
    }
    support::kill(bench.child.id(), "INT");
    assert_eq!(bench.wait().code(), Some(255));
    while running() > 0 {
        thread::sleep(std::time::Duration::from_millis(5));
    }
}

#[test]
#[ignore = "slow"]
fn a_node_that_does_not_answer_init_gets_advice() {
    let error = "it did not respond to `init` within 10 seconds";
    thread::scope(|scope| {
        for (name, replaced, by, status, words) in [
            (
                "no-flush",
                "while line",
                // The time of a slow start does not count.
                "import time\ntime.sleep(2.5)\nsys.stdout = open(1, 'w', buffering=65536)\nsys.stdout.flush = lambda: None\nwhile line",
                255,
                [
                    error,
                    " s after its start n0 has not responded to `init`: it has read its stdin and wrote nothing: does it flush",
                ],
            ),
            (
                "reads-to-end",
                "while line := sys.stdin.readline():",
                "for line in sys.stdin.readlines():",
                255,
                [
                    error,
                    "wrote nothing: does it flush its stdout after each message, and does it respond before its stdin ends?",
                ],
            ),
            (
                "no-newline",
                "flush=True)",
                r#"end="", flush=True)"#,
                255,
                [
                    error,
                    "it has read its stdin and wrote 74 bytes without a newline: end each message with a newline",
                ],
            ),
            (
                "does-not-read",
                "while line",
                "import time\ntime.sleep(60)\nwhile line",
                // Unknown, because a slow machine can be the reason.
                2,
                ["it has not read ", " bytes of its stdin and wrote nothing: does it read a line at a time?"],
            ),
        ] {
            scope.spawn(move || assert_fails(name, replaced, by, status, &words));
        }
    });
}

#[test]
fn a_node_that_stops_responding_is_invalid() {
    // The node counts requests, because after a timeout a new client starts with msg_id 1.
    let (replaced, by) =
        ("    print", "    count = globals().get('count', 0) + 1\n    if count > 20: continue\n    print");
    let folder = folder("unresponsive");
    let Some(node) = python(&folder, replaced, by) else { return };
    let args = "-w echo --node-count 1 --concurrency 2 --time-limit 3 --rate 20 --bin".split(' ');
    let (status, stdout) = outcome(&test(&folder, &args.chain([&*node]).collect::<Vec<_>>()));
    assert_eq!(status, Some(1), "{stdout}");
    assert!(stdout.contains("n0 stopped responding: it responded to none of "), "{stdout}");
}

#[test]
fn an_interrupted_test_writes_an_incomplete_report() {
    thread::scope(|scope| {
        for signal in support::ending_signals() {
            scope.spawn(move || {
                let folder = folder(&format!("interrupted-by-{signal}"));
                let args = ["test", "--store", folder.to_str().unwrap(), "-w", "echo", "--time-limit", "600"];
                let mut bench = support::Node::spawn(&mut messenger(&args));
                assert!(bench.line().starts_with("testing "));
                let current = folder.join("current");
                // Wait until the nodes run.
                while !current.join("node-logs/n4.log").exists() {
                    thread::sleep(std::time::Duration::from_millis(5));
                }
                thread::sleep(std::time::Duration::from_millis(300));
                support::kill(bench.child.id(), signal);
                assert_eq!(bench.line(), "echo: INCOMPLETE");
                let reason = format!("interrupted by SIG{signal}");
                assert!(bench.line().ends_with(&reason));
                while !bench.line().is_empty() {}
                assert_eq!(bench.wait().code(), Some(255));
                let results: Value =
                    serde_json::from_slice(&fs::read(current.join("results.json")).unwrap()).unwrap();
                assert_eq!(
                    (&results["valid"], &results["verdict"], &results["cut_short"]),
                    (&"unknown".into(), &"incomplete".into(), &reason.clone().into())
                );
                let page = fs::read_to_string(current.join("index.html")).unwrap();
                assert!(page.contains("incomplete") && page.contains(&reason));
                assert!(current.join("journal.jsonl").exists() && current.join("history.jsonl").exists());
            });
        }
    });
}

#[test]
fn without_the_program_a_restart_ends_the_test() {
    let folder = folder("deleted");
    let remove = "import os\nif os.path.exists(__file__): os.remove(__file__)\nwhile line";
    let Some(node) = python(&folder, "while line", remove) else { return };
    let args = ["-w", "echo", "--bin", &node, "--node-count", "1", "--rate", "50", "--time-limit", "20"];
    let output = test(&folder, &[&args[..], &["--fault", "kill n0 at 0.5s for 0.2s"]].concat());
    let (status, stdout) = outcome(&output);
    assert_eq!(status, Some(255), "{stdout}");
    assert!(
        stdout.contains("echo: INCOMPLETE\n") && stdout.contains("node.py: cannot be started"),
        "{stdout}"
    );
    assert!(folder.join("latest/history.jsonl").metadata().unwrap().len() > 100);
}

#[test]
fn an_incomplete_report_is_an_error() {
    let folder = folder("full");
    let script = "trap '' XFSZ; ulimit -f 4; exec \"$@\"";
    let mut command = std::process::Command::new("bash");
    command.args(["-c", script, "bash", messenger_path(), "test", "-w", "echo", "--sim"]);
    command.args(["--rate", "100", "--time-limit", "10", "--store"]).arg(&folder);
    let output = run(command, b"");
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(255), "{stderr}");
    assert!(stderr.contains("the report is incomplete: ") && stderr.contains("/history.jsonl: "), "{stderr}");
}

#[test]
fn paths_and_arguments_need_not_be_utf8() {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt;

    if lacks(Need::ByteNames) {
        return;
    }
    let folder = folder("bytes").join(OsStr::from_bytes(b"a \xff"));
    fs::create_dir_all(&folder).unwrap();
    let node = folder.join(OsStr::from_bytes(b"\xfe.py"));
    let Some(program) = python(folder.parent().unwrap(), "", "") else { return };
    fs::copy(program, &node).unwrap();
    let mut command =
        messenger(&["test", "-w", "echo", "--node-count", "1", "--time-limit", "0.5", "--store"]);
    command.arg(&folder).arg("--bin").arg(&node).arg("--").arg(OsStr::from_bytes(b"\xfd"));
    let output = run(command, b"");
    let (status, stdout) = outcome(&output);
    assert_eq!(status, Some(0), "{stdout}{}", String::from_utf8_lossy(&output.stderr));
    assert!(stdout.contains(r"\xfe.py' $'\xfd'"), "{stdout}");
    assert!(folder.join("latest/index.html").exists());
}

#[test]
fn a_closed_stderr_does_not_end_a_test() {
    let folder = folder("closed-stderr");
    let by = "    print('request', file=sys.stderr, flush=True)\n    body =";
    let Some(node) = python(&folder, "    body =", by) else { return };
    let mut command =
        messenger(&["test", "-w", "echo", "--log-stderr", "--log-net-send", "--time-limit", "1"]);
    command.arg("--store").arg(&folder).args(["--bin", &node, "--node-count", "1"]);
    let mut bench =
        command.stdout(std::process::Stdio::piped()).stderr(std::process::Stdio::piped()).spawn().unwrap();
    drop(bench.stderr.take());
    let output = bench.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stdout));
}

#[test]
fn a_program_that_cannot_run_and_invalid_arguments_have_different_statuses() {
    let folder = folder("unusable");
    let place = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    fs::create_dir(place("src")).unwrap();
    fs::write(place("plain"), "print('hello')\n").unwrap();
    fs::set_permissions(place("plain"), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    fs::write(place("locked"), "#!/bin/sh\n").unwrap();
    fs::write(place("lost"), "#!/no/such/python\n").unwrap();
    fs::set_permissions(place("lost"), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let [src, plain, locked, lost] = ["src", "plain", "locked", "lost"].map(place);
    for (status, args, words) in [
        (
            255,
            &["-w", "echo", "--bin", "/no/such/node"][..],
            "/no/such/node: cannot be started: No such file",
        ),
        (
            255,
            &["-w", "echo", "--bin", "python3 x.py a"],
            "arguments of the node go after --: --bin python3 -- x.py a",
        ),
        (255, &["-w", "echo", "--bin", &src], "it is a folder: name the program in it"),
        (
            255,
            &["-w", "echo", "--bin", &plain],
            "the first line of a script names its interpreter, such as #!/usr/bin/env python3",
        ),
        (255, &["-w", "echo", "--bin", &lost], "the interpreter in its first line does not exist"),
        (255, &["-w", "echo", "--bin", &locked], "chmod +x "),
        (254, &["-w", "no-such-workload"], "possible values: echo, unique-ids"),
        (254, &["-w", "echo", "--rate", "1e7"], "expected operations per second from 0 to 1000000, or max"),
        (254, &["-w", "echo", "--latency", "1e15"], "expected a number of milliseconds from 0 to 86400000"),
        (254, &["-w", "echo", "--concurrency", "n"], "expected a number of clients such as 10, or 4n"),
        (254, &["-w", "echo", "--sim", "--rate", "max"], "--rate max needs real time"),
    ] {
        let output = test(&folder, args);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(status), "{stderr}");
        assert!(stderr.contains(words), "expected {words:?} in:\n{stderr}");
    }
}

/// As in Maelstrom. The nodes start and get no requests.
#[test]
fn a_rate_of_0_is_valid() {
    let folder = folder("nothing");
    let (status, stdout) =
        outcome(&test(&folder, &["-w", "echo", "--sim", "--rate", "0", "--time-limit", "5"]));
    assert_eq!(status, Some(0), "{stdout}");
    assert!(stdout.contains("echo: valid\n"), "{stdout}");
}

#[test]
fn the_printed_command_repeats_a_failed_test() {
    let folder = folder("repeat");
    let args = "-w broadcast --sim --planted --rate 1 --nemesis partition --nemesis-interval 1 --time-limit 10 \
                --test-count 50 --seed 1";
    let (status, stdout) = outcome(&test(&folder, &args.split(' ').collect::<Vec<_>>()));
    assert_eq!(status, Some(1), "{stdout}");
    let title = "testing a node for broadcast with a planted bug, in virtual time; seed ";
    let last = stdout.split(title).last().unwrap();
    let again = last.lines().find_map(|line| line.trim().strip_prefix("repeat with: ")).unwrap();
    let words: Vec<&str> = again.split(' ').skip(2).collect();
    let (status, repeated) = outcome(&run(messenger(&[&["test"][..], &words].concat()), b""));
    assert_eq!(status, Some(1));
    assert!(repeated.contains("\n  events: messenger logs "), "{repeated}");
    let has_path = |line: &str| line.contains("report: ") || line.contains("events: ");
    let without_path =
        |text: &str| text.lines().filter(|line| !has_path(line)).collect::<Vec<_>>().join("\n");
    assert_eq!(without_path(&repeated), title.to_owned() + &without_path(last));
}

#[test]
fn log_options_write_messages_and_stderr_of_nodes() {
    let folder = folder("logs");
    let args = ["-w", "echo", "--node-count", "1", "--time-limit", "0.5", "--log-net-send", "--log-net-recv"];
    let output = test(&folder, &[&args[..], &["--log-stderr", "--", "--stats-interval", "0.1"]].concat());
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    for words in ["sent #0 c0 -> n0 {\"type\":\"init\"", "received #0 c0 -> n0", "n0: {\"node\":\"n0\""] {
        assert!(stderr.contains(words), "expected {words:?} in:\n{stderr}");
    }
}

#[test]
fn the_progress_line_names_the_wait_for_recovery() {
    let (mut controller, terminal) = crate::node::reactor::open_terminal();
    let mut command = messenger(&["test", "-w", "broadcast", "--node-count", "1", "--time-limit", "1"]);
    command.arg("--store").arg(folder("progress")).env("TERM", "xterm").env_remove("NO_COLOR");
    let mut child = command.stdout(std::process::Stdio::null()).stderr(terminal).spawn().unwrap();
    drop(command);
    let mut screen = Vec::new();
    // On Linux, the read fails when the terminal is closed.
    let _ = std::io::Read::read_to_end(&mut controller, &mut screen);
    child.wait().unwrap();
    let screen = String::from_utf8_lossy(&screen);
    assert!(screen.contains("operations, waiting for recovery"), "{screen}");
}
