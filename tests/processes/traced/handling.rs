//! A pass shows that each node has handled each type of request.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::gaps::{assert_gap, stdout, write_suite};
use crate::support::{numbered_folder, python};

/// A counter whose sum is at n0. The first argument is the response of n1 to `add`: `ok`, `none` or an error code,
/// which after `later` starts with the second request. While the second argument's `.txt` file has lines, each start of n1 removes one and ignores `add`.
const NODE: &str = "
import json, sys
def send(dest, **body):
    print(json.dumps(dict(src=me, dest=dest, body=body)), flush=True)
def reply(request, **body):
    send(request['src'], **{'type': request['body']['type'] + '_ok', 'in_reply_to': request['body']['msg_id'], **body})
total, code = 0, sys.argv[1]
for line in sys.stdin:
    message = json.loads(line)
    me, body = message['dest'], message['body']
    if body['type'] == 'init':
        if me == 'n1' and sys.argv[2:]:
            with open(sys.argv[2] + '.txt', 'r+') as file:
                left = len(file.read())
                file.truncate(max(left - 1, 0))
            code = 'none' if left else 'ok'
        reply(message)
    elif body['type'] == 'add' and me == 'n1' and code.startswith('later'):
        code = code[5:]
        send('n0', type='forward', request=message)
    elif body['type'] == 'add' and me == 'n1' and code != 'ok':
        if code != 'none': reply(message, type='error', code=int(code))
    elif body['type'] == 'done':
        reply(body['request'], **body['fields'])
    elif me != 'n0':
        send('n0', type='forward', request=message)
    else:
        request = body.get('request', message)
        total += request['body'].get('delta', 0)
        fields = {'value': total} if request['body']['type'] == 'read' else {}
        if request is message: reply(message, **fields)
        else: send(message['src'], type='done', request=request, fields=fields)
";

const COUNTER: &str = "-w g-counter --node-count 2 --rate 20 --time-limit 3";
const BIN: &str = "--sim --bin ./node.py --";
const GAP: &str = "never handled: add at n1; the requests";
const WARNING: &str = "never observed: a handled add at n1;";

fn prepare() -> Option<PathBuf> {
    let root = numbered_folder();
    python(&root.join("node.py"), NODE).map(|()| root)
}

/// Like [`prepare`], but a start of n1 that would ignore `add` sends error 0.
fn prepare_with_errors() -> Option<PathBuf> {
    let root = numbered_folder();
    python(&root.join("node.py"), &NODE.replace("'none' if left", "'0' if left")).map(|()| root)
}

/// Runs a plan with one further field, and an `add` of each of these workers, to which n1 responds with error 0.
fn assert_plan_is_blocked(root: &Path, workers: &[usize], field: &str, value: Value) {
    let add = |worker| json!({"at": "0s", "worker": worker, "f": "add", "value": 1});
    let operations: Vec<_> = workers.iter().map(add).collect();
    let mut plan = json!({"workload": "g-counter", "nodes": 2, "time_limit": "1s", "operations": operations});
    plan[field] = value;
    fs::write(root.join("a.json"), plan.to_string()).unwrap();
    assert!(stdout(root, &format!("test --plan a.json {BIN} 0"), "", 2).contains(GAP));
}

#[test]
fn a_node_that_ignores_a_type_is_a_gap_of_each_command() {
    let Some(root) = &prepare() else { return };
    let flags = format!("{COUNTER} --concurrency 3n");
    write_suite(root, &format!("seeds = 2\ntest = '{flags}'"));
    let test = format!("test {flags} --seed 1");
    for command in [&test, &format!("explore {flags} --nemesis none --seeds 2"), "grade suite.toml"] {
        let output = stdout(root, &format!("{command} {BIN} none"), "", 2);
        assert!(
            output.contains("never handled: ") && output.contains("add at n1; the requests timed out"),
            "{output}"
        );
        assert!(!output.contains("Everything looks good"), "{output}");
        stdout(root, &format!("{command} {BIN} ok"), "--strict", 0);
    }
}

#[test]
fn one_timeout_is_only_a_warning() {
    let Some(root) = &prepare() else { return };
    assert_gap(root, &format!("test {COUNTER} --seed 1 {BIN} none"), WARNING);
}

#[test]
fn only_a_follower_outside_a_task_may_keep_refusing_adds() {
    let Some(root) = &prepare() else { return };
    let flags = "--nemesis none --rate 20 --time-limit";
    let plain = "test -w g-counter --node-count 2 --seed 1";
    for command in [plain, "test --task 4 --seed 1", "explore --task 4 --seeds 1"] {
        for code in ["11", "14", "later11", "later0", "later22"] {
            let is_follower = command == plain && code.ends_with("11");
            let output = stdout(
                root,
                &format!("{command} {flags} 12 {BIN} {code}"),
                "",
                if is_follower { 0 } else { 2 },
            );
            assert_eq!(output.contains("not verified: stopped handling: "), !is_follower, "{output}");
        }
    }

    // A node need not be ready in a short test.
    stdout(root, &format!("test --task 4 --seed 1 {flags} 3 {BIN} 11"), "", 0);
}

/// Registers or logs at n0. The other nodes respond with error 13. With `locks`, a `cas` that would succeed hangs after 200
/// requests.
const REGISTERS: &str = "
import json, sys
values = {}
for count, line in enumerate(sys.stdin):
    message = json.loads(line)
    body = message['body']
    kind, key = body['type'], body.get('key')
    reply = dict(type=kind + '_ok', in_reply_to=body['msg_id'])
    if kind == 'init': pass
    elif message['dest'] != 'n0': reply.update(type='error', code=13)
    elif kind == 'send':
        reply['offset'] = len(values.setdefault(key, []))
        values[key].append([reply['offset'], body['msg']])
    elif kind == 'poll': reply['msgs'] = {key: values.get(key, [])[start:] for key, start in body['offsets'].items()}
    elif kind.endswith('offsets'): reply.update({'offsets': {}} if 'keys' in body else {})
    elif kind == 'write': values[key] = body['value']
    elif key not in values: reply.update(type='error', code=20)
    elif kind == 'read': reply['value'] = values[key]
    elif values[key] != body['from']: reply.update(type='error', code=22)
    elif 'locks' in sys.argv and count > 200: continue
    else: values[key] = body['to']
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=reply)), flush=True)
";

#[test]
fn refusals_do_not_hide_hung_requests() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), REGISTERS) else { return };
    let test = "test -w lin-kv --node-count 1 --concurrency 4n --rate 100 --time-limit 10 --seed 1";
    assert!(stdout(root, &format!("{test} {BIN} locks"), "", 2).contains("stopped handling: cas at n0"));
}

#[test]
fn no_election_excuses_a_node_of_kafka_that_ignores_each_send() {
    let root = &numbered_folder();
    let node = REGISTERS.replace(
        "elif message['dest'] != 'n0': reply.update(type='error', code=13)",
        "elif message['dest'] != 'n0' and kind == 'send': continue",
    );
    let Some(()) = python(&root.join("node.py"), &node) else { return };
    write_suite(root, "seeds = 2\ntest = '-w kafka --node-count 2 --rate 20 --time-limit 10'");
    assert!(stdout(root, &format!("grade suite.toml {BIN}"), "", 2).contains("never handled: send at n1"));
}

#[test]
fn a_follower_that_refuses_everything_with_error_13_is_only_a_warning() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), REGISTERS) else { return };
    let test = "test -w lin-kv --node-count 2 --concurrency 4n --rate 100 --time-limit 2 --seed 1";
    let output = stdout(root, &format!("{test} {BIN} correct"), "", 0);
    assert!(output.contains("never observed: a handled write at n1;"), "{output}");

    // In `kafka`, each node has to serve.
    let test = test.replace("lin-kv", "kafka");
    let output = stdout(root, &format!("{test} {BIN} correct"), "", 2);
    assert!(output.contains("never handled: poll at n1"), "{output}");
}

#[test]
fn a_short_plan_needs_a_success_or_a_refusal_for_each_type() {
    let Some(root) = &prepare() else { return };
    let run = |faults: &[&str], code: &str, status| {
        let operations = json!([
            {"at": "0s", "worker": 0, "f": "add", "value": 1},
            {"at": "1s", "worker": 1, "f": "add", "value": 2},
        ]);
        let plan = json!({"workload": "g-counter", "nodes": 2, "time_limit": "2s", "faults": faults, "operations": operations});
        fs::write(root.join("a.json"), plan.to_string()).unwrap();
        stdout(root, &format!("test --plan a.json {BIN} {code}"), "--strict", status)
    };
    for (code, gap) in [
        ("10", GAP),
        ("12", GAP),
        ("13", "failed request: add at n1"),
        ("0", "never observed: a handled add at n1; the requests"),
    ] {
        assert!(run(&[], code, 2).contains(&format!("{gap} got error {code}")));
    }
    run(&[], "11", 0);

    // The fault explains a timeout, but no missing handler.
    let pause = ["pause n1 at 0.9s for 0.5s"];
    run(&pause, "none", 0);
    assert!(run(&pause, "10", 2).contains(GAP));
}

#[test]
fn a_commit_counts_although_its_poll_succeeds() {
    let root = &numbered_folder();
    let exercises = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/exercises");
    let node = format!(
        "
import runpy, sys
sys.path.insert(0, '{exercises}')
sys.dont_write_bytecode = True
from base import node
receive = node.receive
def ignore_commits(handlers, message):
    if (node.id, message['body']['type']) != ('n1', 'commit_offsets'): receive(handlers, message)
node.receive = ignore_commits
runpy.run_module('kafka')
"
    );
    let Some(()) = python(&root.join("node.py"), &node) else { return };
    let test = format!("test -w kafka --node-count 2 --rate 50 --time-limit 2 --seed 1 {BIN} correct lin-kv");
    assert!(stdout(root, &test, "--strict", 2).contains("commit_offsets at n1;"));
}

#[test]
fn one_test_or_shard_that_handles_a_type_is_enough() {
    let Some(root) = &prepare() else { return };
    let run = |command: &str, deaf_starts: usize, status| {
        fs::write(root.join("starts.txt"), "\n".repeat(deaf_starts)).unwrap();
        stdout(root, &format!("{command} {BIN} ok starts"), "--strict", status)
    };
    write_suite(root, &format!("seeds = 2\ntest = '{COUNTER}'"));
    run("grade suite.toml", 1, 0);
    assert!(run("grade suite.toml", 2, 2).contains(WARNING));

    // With one client, too few requests hang for the gap `stopped handling`.
    let search = format!("explore {COUNTER} --nemesis none --seeds 1 --concurrency 1n");
    assert!(run(&format!("{search} --shard 1/2 --summary 1.json"), 99, 2).contains(WARNING));
    run(&format!("{search} --shard 2/2 --summary 2.json"), 0, 0);
    for files in ["1.json 2.json", "2.json 1.json"] {
        stdout(root, &format!("merge {files}"), "--strict", 0);
    }

    write_suite(root, &format!("seeds = 2\ntest = '{COUNTER} --concurrency 3n'"));
    assert!(run("grade suite.toml", 1, 2).contains("never handled: add at n1;"));
}

#[test]
fn the_timeouts_of_an_unhandled_type_add_up_over_tests_and_shards() {
    let Some(root) = &prepare() else { return };
    for (seeds, status) in [(2, 0), (3, 2)] {
        write_suite(root, &format!("seeds = {seeds}\ntest = '{COUNTER}'"));
        let output = stdout(root, &format!("grade suite.toml {BIN} none"), "", status);
        assert_eq!(output.contains(GAP), status == 2, "{output}");
    }

    let search = format!("explore {COUNTER} --nemesis none --seeds 1 --concurrency 1n");
    for shard in 1..=3 {
        stdout(root, &format!("{search} --shard {shard}/3 --summary {shard}.json {BIN} none"), "", 0);
    }
    assert!(stdout(root, "merge 1.json 2.json 3.json", "", 2).contains(GAP));
}

#[test]
fn a_grade_counts_errors_over_its_tests_and_a_saved_plan_by_itself() {
    let Some(root) = &prepare_with_errors() else { return };
    write_suite(root, &format!("seeds = 2\ntest = '{COUNTER}'"));
    for (starts, status) in [("\n", 0), ("\n\n", 2)] {
        fs::write(root.join("starts.txt"), starts).unwrap();
        let output = stdout(root, &format!("grade suite.toml {BIN} ok starts"), "", status);
        assert_eq!(output.contains(GAP), status == 2, "{output}");
    }

    assert_plan_is_blocked(root, &[0, 1, 1, 1], "requires_progress", json!(true));
}

#[test]
fn failures_add_up_over_the_seeds_of_a_plan_but_not_over_tests_without_a_task() {
    let Some(root) = &prepare() else { return };
    stdout(root, &format!("test {COUNTER} --seed 1 --test-count 4 {BIN} none"), "", 0);

    assert_plan_is_blocked(root, &[0, 1], "seeds", json!({"needed": 4, "tried": 8, "failed": 5}));
}

#[test]
fn a_merge_keeps_hung_requests_of_the_release_and_drops_the_failures_of_a_disproved_node() {
    let Some(root) = &prepare() else { return };
    let search = format!("explore {COUNTER} --nemesis none --seeds 1");
    for shard in 1..=2 {
        stdout(root, &format!("{search} --shard {shard}/2 --summary {shard}.json {BIN} ok"), "", 0);
    }
    let merge_with = |handling, status| {
        let mut shard: Value = serde_json::from_slice(&fs::read(root.join("1.json")).unwrap()).unwrap();
        shard["handling"] = handling;
        fs::write(root.join("1.json"), shard.to_string()).unwrap();
        stdout(root, "merge 1.json 2.json", "", status)
    };
    let hung = merge_with(json!({"hung": {"add": "in seed 1, add at n1"}}), 2);
    assert!(hung.contains("stopped handling: in seed 1, add at n1"), "{hung}");

    // The other shard has no n2.
    let failed = json!({"failed": [["add", 1, 0], ["add", 2, 0]], "evidence": {"add": {"n1": 2, "n2": 2}}});
    assert!(merge_with(failed, 0).contains("never observed: a handled add at n2;"));
}

#[test]
fn a_search_does_not_pass_a_type_that_fails_only_in_the_first_start() {
    let Some(root) = &prepare_with_errors() else { return };
    fs::write(root.join("starts.txt"), "\n").unwrap();
    let output =
        stdout(root, &format!("explore {COUNTER} --nemesis reorder --seeds 2 {BIN} ok starts"), "", 2);
    assert!(output.contains("before the first seed, never handled: add at n1"), "{output}");
}

#[test]
fn tests_in_which_different_nodes_ignore_a_type_disprove_nothing() {
    let root = &numbered_folder();
    // The first test starts two nodes. In it, n1 ignores `add`, and in the second one n0.
    let node = NODE
        .replace("me == 'n1' and sys.argv[2:]", "sys.argv[2:]")
        .replace("code = 'none' if left else 'ok'", "code = 'none' if (me == 'n1') == (left > 0) else 'ok'")
        .replace("and me == 'n1' and code", "and code");
    let Some(()) = python(&root.join("node.py"), &node) else { return };
    write_suite(root, &format!("seeds = 2\ntest = '{COUNTER}'"));
    fs::write(root.join("starts.txt"), "\n\n").unwrap();

    let output = stdout(root, &format!("grade suite.toml {BIN} ok starts"), "--strict", 2);
    assert!(output.contains("never observed: a handled add at n0 and n1;"), "{output}");
    assert!(output.ends_with("1 of 1 passed; not verified: 1 task\n"), "{output}");
}

#[test]
fn a_fault_excuses_only_nodes_that_can_wait_for_it() {
    let root = &numbered_folder();
    // n0 only responds, so it waits for no other node.
    let node = NODE.replace("type='done',", "type='done', in_reply_to=1,");
    let Some(()) = python(&root.join("node.py"), &node) else { return };
    let run = |fault: &str, status| {
        // With a read, n1 calls n0.
        let operations = json!([
            {"at": "0s", "worker": 1, "f": "read"},
            {"at": "0.1s", "worker": 0, "f": "add", "value": 1},
            {"at": "1s", "worker": 1, "f": "add", "value": 2},
        ]);
        let plan = json!({"workload": "g-counter", "nodes": 3, "time_limit": "2s", "faults": [fault], "operations": operations});
        fs::write(root.join("a.json"), plan.to_string()).unwrap();
        stdout(root, &format!("test --plan a.json {BIN} none"), "--strict", status)
    };
    run("pause n0 at 0.9s for 0.5s", 0);
    assert!(run("pause n2 at 0.9s for 0.5s", 2).contains(WARNING));
}
