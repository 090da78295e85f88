//! What the summary of `messenger test` says about crashes, errors and causes, and how it repeats plans.

mod duplicates;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::{folder, interpreter, messenger, python, repository, run_text};

/// A node that passes each message but `init` to `handle`. `call` passes the response to a function.
const NODE: &str = r#"#!
import json, sys
callbacks = []
def send(dest, **body): print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)
def reply(to, **body): send(to["src"], **{"type": to["body"]["type"] + "_ok", "in_reply_to": to["body"]["msg_id"], **body})
def call(dest, then, **body):
    callbacks.append(then)
    send(dest, msg_id=len(callbacks), **body)
HANDLE
for line in sys.stdin:
    message = json.loads(line)
    me, body = message["dest"], message["body"]
    if "in_reply_to" in body: callbacks[body["in_reply_to"] - 1](body)
    elif body["type"] == "init": reply(message)
    else: handle(message, body)
"#;

/// A counter in `seq-kv`. `STORE` is the request that stores a sum.
const COUNTER: &str = r#"
def handle(message, body):
    def stored(response): handle(message, body) if response["type"] == "error" else reply(message)
    def read(response):
        old = response.get("value", 0)
        if body["type"] == "read": return reply(message, value=old)
        new = old + body["delta"]
        call("seq-kv", stored, key="sum", **STORE)
    call("seq-kv", read, type="read", key="sum")
"#;

const REFUSING: &str =
    r#"def handle(message, body): reply(message, type="error", code=11, text="no leader")"#;

struct Project(PathBuf);

impl Project {
    /// Creates a folder with `node.py`. Returns `None` if Python is missing.
    fn new(name: &str, handle: &str) -> Option<Self> {
        let folder = folder(name);
        python(&folder.join("node.py"), &NODE.replace("HANDLE", handle))?;
        Some(Self(folder))
    }

    /// Runs `messenger test`. Returns stdout followed by stderr. Commas in the flags stand for spaces within a word.
    #[track_caller]
    fn test(&self, flags: &str, status: i32) -> String {
        let mut command = messenger(&["test"]);
        command.args(flags.split(' ').map(|word| word.replace(',', " "))).current_dir(&self.0);
        let (found, stdout, stderr) = run_text(command, b"");
        assert_eq!(found, Some(status), "{stdout}{stderr}");
        stdout + &stderr
    }

    #[track_caller]
    fn test_node(&self, flags: &str, status: i32) -> String {
        self.test(&format!("--sim --seed 1 --bin ./node.py {flags}"), status)
    }

    /// Writes `plan.json` for one node. `members` are its other members.
    fn write_plan(&self, workload: &str, members: &str, operations: &[&str]) {
        let rows: Vec<_> =
            operations.iter().map(|row| format!(r#"{{"at":"0.1s","worker":0,{row}}}"#)).collect();
        let rows = rows.join(",");
        let plan = format!(
            r#"{{"workload":"{workload}","nodes":1,"time_limit":"1s",{members}"operations":[{rows}]}}"#
        );
        fs::write(self.0.join("plan.json"), plan).unwrap();
    }

    /// Checks the reasons of the latest report against its journal.
    #[track_caller]
    fn assert_true_reasons(&self) {
        let mut command = Command::new(interpreter().unwrap());
        command.arg(repository().join("tests/reasons.py"));
        command.arg(self.0.join("store/latest"));
        let (status, stdout, stderr) = run_text(command, b"");
        assert_eq!(status, Some(0), "{stdout}{stderr}");
    }
}

#[track_caller]
fn assert_in_order(output: &str, texts: &[&str]) {
    let mut rest = output;
    for text in texts {
        rest = rest.split_once(text).unwrap_or_else(|| panic!("expected {text:?} in:\n{output}")).1;
    }
}

#[test]
fn a_crash_shows_its_error_above_a_long_trace_with_tabs() {
    let handle = r#"def handle(*_): sys.exit("panic: no leader\n" + "main.vote()\n\tmain.go:7\n" * 500)"#;
    let Some(project) = Project::new("crash", handle) else { return };
    let output = project.test_node("-w echo --node-count 1", 255);
    assert_in_order(&output, &["    panic: no leader\n    main.vote()\n    \tmain.go:7\n", " lines …\n"]);
}

#[test]
fn the_output_of_a_breakpoint_has_a_hint() {
    let Some(project) = Project::new("breakpoint", "def handle(*_): breakpoint()") else { return };
    let output = project.test_node("-w echo --node-count 1 --time-limit 1", 1);
    assert_in_order(&output, &["protocol error", "Python's debugger", "replace breakpoint()"]);
}

#[test]
fn errors_are_shown_with_each_verdict() {
    let handle = r#"
def handle(message, body):
    if body["type"] == "copy": return reply(message, type="error", code=12, text="no field")
    call(me, lambda _: reply(message, echo=body["echo"]), type="copy")
"#;
    let Some(project) = Project::new("errors", handle) else { return };
    let output = project.test_node("-w echo --node-count 1 --time-limit 2", 0);
    assert_in_order(
        &output,
        &["error 12 (malformed-request) between nodes for copy, ", r#"times: "no field""#],
    );

    let project = Project::new("refusals", REFUSING).unwrap();
    let output = project.test_node("-w echo --node-count 1 --time-limit 2", 1);
    assert_eq!(
        output.matches("error 11 (temporarily-unavailable) to clients for echo").count(),
        1,
        "{output}"
    );
}

#[test]
fn errors_on_stderr_are_shown_if_the_node_runs_on() {
    let handle = "import threading\ndef handle(*_): threading.Thread(target=lambda: {}['total']).start()";
    let Some(project) = Project::new("thread", handle) else { return };
    let output = project.test_node("-w echo --node-count 1 --time-limit 1", 1);
    assert_in_order(
        &output,
        &["INVALID\n  on stderr of n0 at ", ": KeyError: 'total' (node.py:", "stopped responding"],
    );

    let handle = r#"
def handle(message, _):
    for length in [*range(101), *[100] * 5, 99]: print("messenger: warn: no " + "x" * length, file=sys.stderr)
    sys.stdin.read()
"#;
    let output = Project::new("warnings", handle).unwrap().test_node("-w echo --node-count 1", 1);
    let line = format!(": no {}; 2 times on 1 node\n", "x".repeat(99));
    assert!(output.contains(&line) && output.matches("on stderr").count() == 3, "{output}");
}

#[test]
fn a_stale_read_of_a_service_is_named_before_the_list_of_anomalies() {
    let store = r#"{"type": "cas", "from": old, "to": new, "create_if_not_exists": True}"#;
    let Some(project) = Project::new("stale", &COUNTER.replace("STORE", store)) else { return };
    let output = project.test_node("-w counter --node-count 2 --rate 20 --time-limit 3", 1);
    assert_in_order(
        &output,
        &["wrong-value", "\n  why: possibly a stale read: ", "from seq-kv", "wrong-value"],
    );
    project.assert_true_reasons();
}

#[test]
fn a_message_with_a_key_as_a_number_is_not_said_to_be_missing() {
    let handle = r#"
logs = {}
def handle(message, body):
    if body["type"] == "copy":
        logs.setdefault(str(body["entry"][0]), set()).add(body["entry"][1])
    elif body["type"] == "send":
        logs.setdefault(body["key"], set()).add(body["msg"])
        for node in sorted({"n0", "n1", "n2"} - {me}):
            send(node, type="copy", entry=[body["key"] if node == "n0" else int(body["key"]), body["msg"]])
        reply(message, offset=body["msg"])
    elif body["type"] == "poll":
        found = lambda key, start: [[value, value] for value in sorted(logs.get(key, [])) if value >= start]
        reply(message, msgs={key: found(key, start) for key, start in body["offsets"].items()})
    else: reply(message, **({"offsets": {}} if "keys" in body else {}))
"#;
    let Some(project) = Project::new("number-keys", handle) else { return };
    let output = project.test_node(
        "-w kafka --node-count 3 --time-limit 4 --rate 30 --fault partition,n1|n2,at,1s,for,2s",
        1,
    );
    assert!(output.contains("-skip") && !output.contains("no message with key"), "{output}");
}

#[test]
fn a_write_without_compare_and_set_is_named() {
    let handle = COUNTER.replace("STORE", r#"{"type": "write", "value": new}"#);
    let Some(project) = Project::new("lost-update", &handle) else { return };
    let output = project.test_node("-w g-counter --node-count 2 --rate 20 --time-limit 3", 1);
    assert_in_order(&output, &["why: a lost update: ", "without compare-and-set"]);
    project.assert_true_reasons();
}

#[test]
fn the_node_that_responds_to_a_forwarded_write_has_acknowledged_it() {
    let handle = r#"
def handle(message, body):
    if body["type"] == "forward": reply(body["request"])
    elif body["type"] == "write" and me == "n1": call("n0", lambda _: None, type="forward", request=message)
    elif body["type"] == "read" and me == "n2": reply(message, value=None)
    else: reply(message, type="error", code=11)
"#;
    let Some(project) = Project::new("direct", handle) else { return };
    let output = project.test_node("-w lin-kv --node-count 3 --concurrency 2n --rate 40 --time-limit 3", 1);
    assert!(output.contains(", which n0 acknowledged") && !output.contains("no response"), "{output}");
    project.assert_true_reasons();
}

#[test]
fn a_duplicate_of_a_read_is_no_cause() {
    let handle = r#"
total = [0]
def handle(message, body):
    if me == "n0": return call("n1", lambda response: reply(message, **response.get("fields", {})), **{"type": body["type"], "delta": body.get("delta", 0)})
    total[0] += body.get("delta", 0)
    fields = {"value": total[0]} if body["type"] == "read" else {}
    reply(message, **({"fields": fields} if message["src"] == "n0" else fields))
"#;
    let Some(project) = Project::new("duplicate", handle) else { return };
    let flags = "-w counter --node-count 2 --rate 20 --time-limit 3 --fault duplicate,1,n0->n1,at,0s,for,2s";
    let output = project.test_node(flags, 1);
    assert!(output.contains("counter: INVALID") && !output.contains("why: "), "{output}");
}

#[test]
fn a_duplicate_is_named_only_if_the_crash_follows_it() {
    let handle = r#"
seen = set()
def handle(message, body):
    assert me == "n0" or body["msg_id"] not in seen or STRICT
    seen.add(body["msg_id"])
    assert len(seen) < 8
    if me == "n0": call("n1", lambda _: None, type="echo", echo=0)
    reply(message, echo=body["echo"])
"#;
    let flags = "-w echo --node-count 2 --concurrency 1 --fault duplicate,1,n0->n1,at,0s,for,0.5s";
    let Some(project) = Project::new("duplicate-crash", &handle.replace("STRICT", "False")) else { return };
    assert_in_order(&project.test_node(flags, 255), &["from n0 to n1 twice", "just before n1 failed"]);
    project.assert_true_reasons();

    let project = Project::new("other-crash", &handle.replace("STRICT", "True")).unwrap();
    assert!(!project.test_node(flags, 255).contains("why: "));
}

#[test]
fn the_stable_latency_is_shown_with_stale_and_with_lost_values() {
    let project = Project(folder("latency"));
    let flags = "-w broadcast --sim --seed 1 --time-limit 5 --rate 50";
    let output = project.test(&format!("{flags} --latency 1000"), 0);
    let line = output.lines().find(|line| line.contains("stable latency: ")).expect(&output);
    assert!(line.ends_with(" ms max") && !line.contains("after 0.0 ms"), "{line}");

    let output = project.test(&format!("{flags} --planted --fault loss,0.5,at,1s"), 1);
    assert_in_order(&output, &["stable latency, without ", " lost values: "]);
}

#[test]
fn maelstrom_is_mentioned_only_for_its_workloads() {
    let project = Project(folder("maelstrom"));
    for (workload, is_mentioned) in
        [("g-counter", true), ("counter", false), ("bank", false), ("queue", false)]
    {
        let flags = "--sim --seed 1 --node-count 1 --time-limit 3 --fault kill,n0,at,0s";
        let output = project.test(&format!("-w {workload} {flags}"), 2);
        assert!(output.contains("a correct node can fail these requests"), "{output}");
        assert_eq!(output.contains("Maelstrom"), is_mentioned, "{output}");
    }
}

#[test]
fn a_test_suggests_no_initial_value() {
    let Some(project) = Project::new("initial", "def handle(message, _): reply(message, value=0)") else {
        return;
    };
    project.write_plan("lin-kv", "", &[r#""f":"read","value":[1,null]"#]);
    let output = project.test_node("--plan plan.json", 1);
    assert!(output.contains("not linearizable") && !output.contains("--initial-value"), "{output}");
}

const WRITE: &str = r#""f":"write","value":[1,2]"#;
const FAILING_CAS: &str = r#""f":"cas","value":[1,[3,4]]"#;

#[test]
fn a_short_plan_without_a_wrong_result_is_valid() {
    let project = Project(folder("short"));
    for (workload, operations) in [
        ("lin-kv", &[WRITE, FAILING_CAS][..]),
        ("lin-kv", &[FAILING_CAS]),
        ("txn-list-append", &[r#""f":"txn","value":[["r",1,null]]"#]),
        ("broadcast", &[r#""f":"read""#]),
        ("echo", &[]),
        ("unique-ids", &[]),
        ("kafka", &[]),
        ("queue", &[]),
        ("bank", &[]),
        ("g-counter", &[]),
    ] {
        project.write_plan(workload, "", operations);
        project.test("--sim --plan plan.json --node default", 0);
        project.test("--sim --plan store/latest", 0);
    }
}

#[test]
fn a_long_plan_needs_successes_unless_a_search_wrote_it() {
    let project = Project(folder("long"));
    for (members, operations, status) in [("", 20, 0), (r#""requires_progress":true,"#, 21, 0), ("", 21, 2)] {
        let mut rows = vec![WRITE; operations - 1];
        rows.push(FAILING_CAS);
        project.write_plan("lin-kv", members, &rows);
        project.test("--sim --plan plan.json --node default", status);
    }
}

#[test]
fn the_repetition_of_an_unknown_test_is_unknown() {
    let project = Project(folder("unknown"));
    project.test("-w g-counter --sim --seed 1 --node-count 1 --time-limit 2 --fault kill,n0,at,0s", 2);
    project.test("--sim --plan store/latest", 2);
}

#[test]
fn a_node_that_refuses_everything_passes_no_plan() {
    let Some(project) = Project::new("refusing", REFUSING) else { return };
    project.write_plan("lin-kv", r#""requires_progress":true,"#, &[WRITE, FAILING_CAS]);
    project.test_node("--plan plan.json", 2);
}

#[test]
fn the_program_of_a_report_is_named_but_not_started() {
    let handle = "open('started', 'w')\ndef handle(message, body): reply(message, echo=body['echo'])";
    let Some(project) = Project::new("recorded", handle) else { return };
    project.test_node("-w echo --node-count 1 --time-limit 1 -- a,b;c", 0);
    fs::remove_file(project.0.join("started")).unwrap();

    for plan in ["store/latest", "store/latest/plan.json", "store/latest/index.html"] {
        let output = project.test(&format!("--plan {plan}"), 254);
        let report = Path::new("store").join(fs::read_link(project.0.join("store/latest")).unwrap());
        let plan = plan.replace("store/latest", report.to_str().unwrap());
        let command = format!("run: messenger test --plan {plan} --sim --bin ./node.py -- 'a b;c'\n");
        assert!(output.ends_with(&command), "{output}");
    }
    assert!(!project.0.join("started").exists());

    fs::copy(project.0.join("store/latest/plan.json"), project.0.join("copy.json")).unwrap();
    assert!(project.test("--sim --plan copy.json", 254).contains("--bin is missing"));
    assert!(project.test("--sim --plan copy.json --node default", 0).contains("messenger's own node"));
    assert!(project.test("--sim --plan store", 254).contains("the folder has no plan.json"));
}

#[test]
fn a_report_of_an_own_node_needs_no_program() {
    let project = Project(folder("own"));
    project.test("-w broadcast --sim --planted --seed 1 --time-limit 2", 0);
    let output = project.test("--sim --plan store/latest", 0);
    assert!(output.contains("note: the report of this plan is a test of a node for broadcast"), "{output}");

    let output = project.test("--sim --plan store/latest --test-count 3 --json", 0);
    assert_in_order(&output, &[r#""seed":1,"#, r#""seed":2,"#, r#""seed":3,"#]);
    assert!(!output.contains("note:"), "{output}");
}

/// Sends each value once to the other node. `ON_GOSSIP` handles it there.
const SENDS_ONCE: &str = r#"
import traceback
values = []
def handle(message, body):
    if body["type"] == "broadcast":
        values.append(body["message"])
        send("n0" if me == "n1" else "n1", type="gossip", message=body["message"])
    if body["type"] == "read": reply(message, messages=values)
    elif body["type"] != "gossip": reply(message)
    else:
        try: ON_GOSSIP
        except KeyError: traceback.print_exc()
"#;

#[test]
fn the_next_step_follows_the_cause() {
    const PARTITION: &str = " --fault partition,n0|n1,at,1s,for,2s";
    for (on_gossip, fault, finding, help) in [
        (
            r#"values.append(body["message"]); body["msg_id"]"#,
            PARTITION,
            "lost",
            "first check the error on stderr; send each value",
        ),
        (r#"values.append(body["mesage"])"#, "", "exception", "fix this error"),
        ("pass", PARTITION, "lost", "read the events with"),
        (r#"values.append(body["message"])"#, PARTITION, "lost", "send each value again"),
    ] {
        let Some(project) = Project::new("next-step", &SENDS_ONCE.replace("ON_GOSSIP", on_gossip)) else {
            return;
        };
        let output = project.test_node(&format!("-w broadcast --node-count 2 --time-limit 4{fault}"), 1);
        assert_in_order(&output, &["why: ", &format!("help: {help}"), &format!("help {finding}\n")]);
    }
}

#[test]
fn a_repair_or_a_restart_leaves_no_evidence_for_advice() {
    let test = |node: &str, fault: &str| {
        let flags = format!("-w broadcast --node-count 2 --time-limit 4 --fault {fault}");
        Some(Project::new("no-evidence", node)?.test_node(&flags, 1))
    };

    let with_digests = SENDS_ONCE
        .replace("ON_GOSSIP", r#"values.append(body["message"])"#)
        .replace(
            "def handle(message, body):",
            "def handle(message, body):\n    if body['type'] == 'digest': return",
        )
        .replace(
            r#"message=body["message"])"#,
            r#"message=body["message"]); send("n0" if me == "n1" else "n1", type="digest")"#,
        );
    let Some(output) = test(&with_digests, "partition,n0|n1,at,1s,for,2s") else { return };
    assert_in_order(&output, &["why: ", "dropped it", "help: read the events with"]);

    let ignoring = SENDS_ONCE.replace("ON_GOSSIP", "pass");
    for (fault, has_cause) in [("pause,n1,at,0s,for,1ms", true), ("kill,n1,at,0s,for,1ms", false)] {
        assert_eq!(test(&ignoring, fault).unwrap().contains("its next read"), has_cause, "{fault}");
    }
}

#[test]
fn the_value_of_a_failed_write_is_no_reason_to_compare_logs() {
    const NODE: &str = r#"
values = {}
def handle(message, body):
    if body["type"] == "ping": return
    send("n1", type="ping")
    if body["type"] == "read": return reply(message, value=values.get(body["key"], WRONG))
    if body["type"] == "write" and WRONG is None: values[body["key"]] = body["value"]
    send(message["src"], type="error", code=11, in_reply_to=body["msg_id"])
"#;
    for (wrong, compares_logs) in [("None", false), ("99", true)] {
        let Some(project) = Project::new("failed-write", &NODE.replace("WRONG", wrong)) else { return };
        let output =
            project.test_node("-w lin-kv --node-count 2 --concurrency 4 --time-limit 4 --rate 50", 1);
        assert!(output.contains("not linearizable"), "{output}");
        assert_eq!(output.contains("`agree!`"), compares_logs, "{output}");
    }
}

#[test]
fn a_task_prints_its_hint_only_for_a_missed_limit_without_an_explanation() {
    let Some(project) = Project::new("hint", REFUSING) else { return };
    assert!(!project.test_node("--task 1", 1).contains("hint: "));
    let explained = project.test("--sim --task 3d --latency 900 --time-limit 3", 1);
    assert!(explained.contains("why: the typical value") && !explained.contains("hint: "), "{explained}");
    assert!(project.test("--sim --task 3d --rate 0", 1).contains("\nhint: "));
}

#[test]
fn a_duplicate_id_that_a_float_holds_is_named() {
    for (id, is_rounded) in [("int(float((1 << 60) + count))", true), ("(1 << 60) + count // 2", false)] {
        let handle = format!(
            "count = 0\ndef handle(message, body):\n global count\n count += 1\n reply(message, id={id})"
        );
        let Some(project) = Project::new("float", &handle) else { return };
        let output = project.test_node("-w unique-ids --node-count 1 --time-limit 2", 1);
        assert_eq!(output.contains("why: possibly rounded: "), is_rounded, "{output}");
    }
}

#[test]
fn an_exit_after_a_long_line_names_its_size() {
    for (bytes, is_named) in [(70_000, true), (60_000, false)] {
        let handle = format!(
            "def handle(message, body): sys.exit(1) if me == 'n1' and 'text' in body else send('n1', type='a', text='x' * {bytes})"
        );
        let Some(project) = Project::new("long-line", &handle) else { return };
        let output = project.test_node("-w echo --node-count 2 --time-limit 1", 255);
        assert_eq!(
            output.contains("bytes; Maelstrom's Go library reads lines of at most 64 KiB"),
            is_named,
            "{output}"
        );
    }
}

#[test]
fn a_sum_that_is_too_high_has_no_stale_read_as_its_cause() {
    let handle =
        COUNTER.replace("STORE", r#"{"type": "cas", "from": old, "to": new, "create_if_not_exists": True}"#);
    let Some(project) = Project::new("too-high", &handle.replace("old + body", "old + 2 * body")) else {
        return;
    };
    let output = project.test_node("-w g-counter --node-count 3 --rate 20 --time-limit 3", 1);
    assert!(output.contains("wrong sum") && !output.contains("stale"), "{output}");
}
