//! Requests that never get a response, and exceptions after failed calls.

use std::path::{Path, PathBuf};

use serde_json::json;

use super::evidence::results;
use super::gaps::stdout;
use super::screens::run_in_terminal;
use crate::support::{messenger, numbered_folder, python, run_in};

const NODE: &str = "--sim --bin ./node.py --";

fn prepare() -> Option<PathBuf> {
    let root = numbered_folder();
    python(&root.join("node.py"), include_str!("../../nodes/locks.py")).map(|()| root)
}

/// Returns the screen of a test, with one line for each paragraph.
fn screen(root: &Path, flags: &str, status: i32) -> String {
    let mut command = messenger(&["test"]);
    command.args(
        flags.split(' ').map(|word| if word.contains('|') { word.replace('_', " ") } else { word.into() }),
    );
    command.current_dir(root);
    let (found, output) = run_in_terminal(command, 1_000, &[("NO_COLOR", "1")]);
    assert_eq!(found, status, "{output}");
    output
}

#[track_caller]
fn assert_has(output: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| output.contains(part)), "{parts:?} are not in {output}");
}

#[test]
fn a_node_whose_last_adds_hang_is_a_gap() {
    let Some(root) = &prepare() else { return };
    let test = |seconds| {
        format!("-w g-counter --node-count 1 --rate 10 --seed 1 --time-limit {seconds} {NODE} leaks")
    };
    assert_has(&stdout(root, &format!("test {}", test(14)), "", 2), &["stopped handling: add at n0 since "]);
    assert_eq!(results(&root.join("store/latest"))["gap_kinds"], json!(["stopped"]));
    assert_has(&screen(root, &test(14), 2), &["(no response) add "]);

    // Two timeouts are too few, and a late response shows that the node is only slow.
    assert!(!screen(root, &test(9), 0).contains("stopped handling"));
    assert!(!screen(root, &format!("{} slow", test(20)), 0).contains("stopped handling"));
}

#[test]
fn a_node_that_loses_each_race_for_a_key_has_not_stopped() {
    let root = &numbered_folder();
    let test = "test -w queue --sim --latency 100 --concurrency 18 --rate 30 --time-limit 20 --seed 1";
    let with_earlier_timeouts = test.replace("--time-limit 20", "--time-limit 30 --node-count 3");
    let slow_calls = "test -w g-counter --node g-counter-over-seq-kv --sim --seed 3 --rate 50 --concurrency 4n --time-limit 40 \
                      --nemesis partition --latency 400";
    for command in [test, &with_earlier_timeouts, slow_calls, "explore -w queue --first-seed 53 --seeds 1"] {
        assert!(!stdout(root, command, "", 0).contains("stopped handling"));
    }
}

#[test]
fn a_deadlock_of_all_writes_is_the_finding() {
    let Some(root) = &prepare() else { return };
    let output = screen(root, &format!("--task 3b {NODE} forwards_with_lock"), 1);
    assert_has(
        &output,
        &["no broadcast succeeded", "note: as a consequence, ", "n0 -> n1 (no response) gossip", "a lock"],
    );
}

#[test]
fn a_call_that_a_partition_dropped_is_shown_with_each_verdict() {
    let Some(root) = &prepare() else { return };
    let flags = "-w g-counter --node-count 2 --time-limit 3 --seed 1 --fault partition_n0|n1_at_0s";
    let output = screen(root, &format!("{flags} {NODE} shares waits"), 2);
    assert_has(&output, &["why: n0 received add", "dropped it", "help: a fault can drop a call"]);

    let output = screen(root, &format!("--task 4 {NODE} shares waits"), 1);
    assert_has(&output, &["(dropped: partition) delta", "help: a fault can drop a call"]);
    assert!(!output.contains("--rate"), "{output}");
}

#[test]
fn the_first_transaction_that_hangs_is_shown() {
    let Some(root) = &prepare() else { return };
    let output = screen(root, &format!("--task 6a {NODE} locks_each_write"), 1);
    let (_, rest) = output.split_once("(no response) txn txn=").unwrap();
    let steps: Vec<(String, i64, Option<i64>)> = serde_json::from_str(rest.lines().next().unwrap()).unwrap();
    let writes = |key| steps.iter().filter(|(f, other, _)| f == "w" && *other == key).count();
    assert!(steps.iter().any(|&(_, key, _)| writes(key) > 1), "{output}");
}

#[test]
fn a_call_that_a_service_ignores_is_named() {
    let Some(root) = &prepare() else { return };
    let output = screen(root, &format!("--task 4 {NODE} puts"), 1);
    assert_has(&output, &["why: seq-kv ignored the unknown type `put`, which n0 sent", "help services"]);
    assert!(!output.contains("error 20 ("), "{output}");
}

#[test]
fn additions_that_are_sent_once_get_a_cause_and_a_remedy() {
    let Some(root) = &prepare() else { return };
    let flags =
        "-w g-counter --node-count 2 --rate 20 --time-limit 3 --seed 1 --fault partition_n0|n1_at_0s_for_1s";
    let output = screen(root, &format!("{flags} {NODE} shares"), 1);
    assert_has(&output, &["was dropped; the first was delta from n", "help: send each addition again"]);
}

#[test]
fn a_search_lists_an_invented_value_of_isolated_nodes_as_such() {
    let Some(root) = &prepare() else { return };
    let search = "explore -w broadcast --node-count 2 --nemesis none --seeds 1 --shrink 0 --keep-going";
    assert_has(&stdout(root, &format!("{search} {NODE} invents"), "", 1), &["wrong results: 1 seed"]);
}

#[test]
fn a_failed_call_excuses_an_exception_of_any_type() {
    let Some(root) = &prepare() else { return };
    for (fault, exception, status) in [
        ("", "value", 2),
        ("--fault partition_n0|n1_at_0s", "value", 0),
        ("--fault partition_n0|n1_at_0s", "name", 0),
    ] {
        let test =
            format!("test -w echo --node-count 2 --time-limit 1 --seed 1 {fault} {NODE} throws {exception}");
        let output = stdout(root, &test.replace("  ", " "), "--strict", status);
        assert_eq!(output.contains("not verified: exception"), status == 2, "{output}");
    }
}

#[test]
fn a_dropped_one_way_message_excuses_no_exception_after_the_fault() {
    let Some(root) = &prepare() else { return };
    let flags =
        "-w echo --node-count 2 --time-limit 1 --seed 1 --fault partition_n0|n1_at_0s_for_0.5s --strict";
    let output = screen(root, &format!("{flags} {NODE} notifies_and_throws"), 2);
    assert_has(&output, &["not verified: exception"]);
}

#[test]
fn a_node_may_log_the_exception_with_which_it_refuses_a_request() {
    let Some(root) = &prepare() else { return };
    let flags = "-w lin-kv --node-count 1 --concurrency 2 --time-limit 2 --rate 50 --seed 1 --strict";
    screen(root, &format!("{flags} {NODE} logs_refusals"), 0);
    let log = std::fs::read_to_string(root.join("store/latest/node-logs/n0.log")).unwrap();
    assert!(log.contains("ValueError: refused"), "{log}");

    screen(root, &format!("{flags} {NODE} logs_refusals key-error"), 0);
    let output = screen(root, &format!("{flags} {NODE} logs_refusals key-error catches-all"), 2);
    assert_has(&output, &["exception: on stderr of n0"]);
}

#[test]
fn a_refusal_excuses_only_the_plain_lines_of_its_request() {
    let Some(root) = &prepare() else { return };
    let flags = "-w lin-kv --node-count 1 --concurrency 2 --time-limit 2 --rate 50 --seed 1 --strict";
    screen(root, &format!("{flags} {NODE} logs_refusals plain"), 0);
    assert_has(&screen(root, &format!("{flags} {NODE} logs_writes plain"), 2), &["not verified: exception"]);
}

/// Keeps registers. It writes each refusal directly after a line on stderr.
const QUICK: &str = r"
import json, os, sys
registers = {}
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    kind, key = body['type'], body.get('key')
    old = registers.get(key)
    response = dict(type=kind + '_ok', in_reply_to=body['msg_id'])
    is_refused = kind in ('read', 'cas') and (old is None or old != body.get('from', old))
    if is_refused: response.update(type='error', code=20 if old is None else 22)
    elif kind == 'read': response['value'] = old
    else: registers[key] = body.get('value', body.get('to'))
    output = json.dumps(dict(src=message['dest'], dest=message['src'], body=response)).encode() + b'\n'
    if is_refused: os.write(2, b'ValueError: refused\n')
    os.write(1, output)
";

#[test]
fn a_line_before_a_refusal_belongs_to_it_in_real_time() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), QUICK) else { return };
    let flags = "-w lin-kv --node-count 1 --concurrency 10 --time-limit 2 --rate 5000 --no-sim";
    let output = screen(root, &format!("{flags} --bin ./node.py"), 0);
    assert!(!output.contains("not verified: exception"), "{output}");
}

#[test]
#[ignore = "slow"]
fn a_node_may_log_its_refusals_after_the_limit_of_the_journal() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), QUICK) else { return };
    let flags = "-w lin-kv --node-count 1 --concurrency 10 --time-limit 11 --rate 10000 --seed 1 --sim";
    let output = run_in(root, &format!("test {flags} --strict --bin ./node.py"), 0);
    assert!(output.contains("first 200,000 messages"), "{output}");
}
