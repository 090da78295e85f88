//! Workload programs: the page of the manual, their mistakes, and who may name them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use serde_json::json;

use crate::support::{installed, kill, messenger, numbered_folder, python, run_in};

const PAGE: &str = include_str!("../../../docs/own-workload.md");
const STARTER: &str = include_str!("../../../src/cli/new/python/node.py");
const FLAGS: &str = "--sim --bin ./node.py";
pub(super) const TEST: &str = "test -w ./w.py --node-count 1 --time-limit 2 --seed 1 --sim --bin ./node.py";
const SEARCH: &str = "explore -w ./w.py --node-count 1 --nemesis none --time-limit 1 --rate 20 --seeds 4 --regressions saved --bin ./node.py";

/// It responds with the fields of the request, or with the error in its field `code`.
const MIRROR: &str = "
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    body.update(type='error' if 'code' in body else body['type'] + '_ok', in_reply_to=body['msg_id'])
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=body)), flush=True)
";

pub(super) const GET: &str = "{'requests': [{'type': 'get'}]}";
pub(super) const ACCEPT: &str = "{'state': 1}";

/// Writes the node, and a program with an expression for each call. It records the ids of its processes in `pids`.
pub(super) fn with_program(generate: &str, step: &str) -> Option<PathBuf> {
    let root = numbered_folder();
    python(&root.join("node.py"), MIRROR)?;
    let program = format!(
        "
import json, os, sys, time
print(os.getpid(), file=open('pids', 'a'))
for number, line in enumerate(sys.stdin):
    call = json.loads(line)
    print(json.dumps(({generate}) if call['type'] == 'generate' else ({step})), flush=True)
time.sleep(100)
"
    );
    python(&root.join("w.py"), &program).map(|()| root)
}

#[track_caller]
pub(super) fn assert_has(output: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| output.contains(part)), "{parts:?} are not in {output}");
}

fn wait_until(is_done: impl Fn() -> bool) {
    assert!((0..6_000).any(|_| is_done() || {
        std::thread::sleep(Duration::from_millis(10));
        false
    }));
}

fn assert_no_process(root: &Path) {
    for pid in fs::read_to_string(root.join("pids")).unwrap().lines() {
        wait_until(|| fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default().is_empty());
    }
}

fn block(number: usize) -> &'static str {
    PAGE.split("```python\n").nth(number).unwrap().split("```").next().unwrap()
}

fn write_node(folder: &Path, code: &str) -> Option<()> {
    python(&folder.join("node.py"), &[STARTER.split_once("# ---- Your code").unwrap().0, code].concat())
}

#[test]
#[ignore = "slow"]
fn the_lock_of_the_manual_is_found_saved_and_fixed_also_in_a_clone() {
    let root = &numbered_folder();
    run_in(root, "new lock --lang python --workload", 0);
    let Some(()) =
        python(&root.join("lock/workload.py"), block(1)).and(write_node(&root.join("lock"), block(2)))
    else {
        return;
    };
    let output = run_in(&root.join("lock"), "explore --jobs 1 --shrink 600", 1);
    assert_has(
        &output,
        &[
            "3 operations",
            "token 1 wrote after token 2",
            "token=1 => ok",
            "state before: 2",
            "-w ./workload.py",
        ],
    );

    let clone = &root.join("clone");
    fs::rename(root.join("lock"), clone).unwrap();
    assert_has(
        &fs::read_to_string(clone.join("store/latest/plan.json")).unwrap(),
        &["\"$token\"", "\"version\": 6"],
    );
    assert_has(&run_in(&clone.join("regressions"), "explore", 1), &["still fails"]);
    for (read, status) in [("granted.get(key)", 1), ("await kv.read(key)", 0)] {
        write_node(clone, &block(2).replace("granted.get(key)", read));
        run_in(clone, "test --strict --plan regressions", status);
        run_in(clone, "test --last", status);
    }
    assert_has(&run_in(clone, "explore --strict --seeds 4", 0), &["steps: acquire "]);
}

#[test]
#[ignore = "slow"]
fn the_other_models_of_the_manual_tell_right_nodes_from_wrong_ones() {
    let causal = "
threads = {}
def on_copy(request): threads.setdefault(request['body']['key'], []).extend(request['body']['messages'])
def on_read(request): node.reply(request, {'type': 'read_ok', 'messages': threads.get(request['body']['key'], [])})
def on_add(request):
    key, new = request['body']['key'], [request['body']['message']]
    threads[key] = sorted({*threads.get(key, []), *new})
    node.send(random.choice(node.peers), {'type': 'copy', 'key': key, 'messages': new if sys.argv[1:] else threads[key]})
    node.reply(request, {'type': 'add_ok'})
node.run()";
    let members = "
kv = Kv('lww-kv' if sys.argv[1:] else 'lin-kv')
async def on_read(request): node.reply(request, {'type': 'read_ok', 'value': await kv.read(request['body']['key'])})
async def on_write(request): node.reply(request, await node.call(kv.service, request['body']))
on_add_member = on_remove_member = lambda request: node.reply(request, {'type': request['body']['type'] + '_ok'})
node.run()";
    for (model, node) in [
        (include_str!("../../../examples/causal.py"), causal),
        (include_str!("../../../docs/servers/etcd_members.py"), members),
    ] {
        let root = &numbered_folder();
        let Some(()) = python(&root.join("w.py"), model) else { return };
        write_node(root, node);
        let test = format!("{TEST} --node-count 3 --rate 100");
        run_in(root, &test, 0);
        assert_has(&run_in(root, &format!("{test} -- wrong"), 1), &["help wrong-result"]);
    }
}

#[test]
#[ignore = "slow"]
fn each_starter_gets_a_program_that_can_pass_and_fail() {
    for (language, program, file, statement) in [
        ("python", "python3", "node.py", "messages.add(message)"),
        ("js", "node", "node.js", "messages.add(message);"),
        ("go", "go", "main.go", "messages[message] = true"),
    ] {
        let (root, Some(_)) = (&numbered_folder(), installed(&[program])) else { return };
        run_in(root, &format!("new n --lang {language}"), 0);
        let project = &root.join("n");
        run_in(project, "new --workload", 0);
        assert_has(&run_in(project, "new --workload", 254), &["exists already"]);

        let test = "test --strict --node-count 2 --time-limit 4 --seed 1";
        assert_has(&run_in(project, test, 0), &["steps: broadcast "]);
        fs::write(project.join(file), fs::read_to_string(project.join(file)).unwrap().replace(statement, ""))
            .unwrap();
        assert_has(&run_in(project, test, 1), &["does not read its own message"]);
    }
}

#[test]
#[ignore = "slow"]
fn a_mistake_of_the_program_is_an_error_of_each_command() {
    for (generate, step, parts) in [
        ("1 / 0", ACCEPT, &["exited", r#"call: {"type":"generate""#, "stderr: ZeroDivisionError"][..]),
        (GET, "call['response']['value']", &[r#"call: {"type":"step""#, "KeyError: 'value'"]),
        (GET, "print('debug')", &["not JSON", "result: debug"]),
        (GET, "{}", &[r#"a value "state""#, "result: {}"]),
        (GET, "{'state': 'a' * (2**24 - 12)}", &["16 MiB"]),
        ("{'requests': []}", ACCEPT, &["is empty"]),
        ("{'requests': [{}]}", ACCEPT, &[r#"no string "type""#]),
        ("{'requests': [{'type': 'init'}]}", ACCEPT, &["the type init"]),
        ("{'requests': [{'type': 'a' * 65}]}", ACCEPT, &["1 to 64"]),
        ("{'requests': [{'type': f'a{n}'} for n in range(101)]}", ACCEPT, &["maximum is 100"]),
        ("{'requests': [{'type': 'a', 'msg_id': 1}]}", ACCEPT, &["the field msg_id"]),
        ("{'requests': [{'type': 'a', 'key': number}]}", ACCEPT, &["first result: ", "second result: "]),
        (
            GET,
            "{'wrong': str(time.time())} if call['state'] else {'state': 1}",
            &["two results", r#"first result: {"wrong""#],
        ),
    ] {
        let Some(root) = &with_program(generate, step) else { return };
        fs::write(root.join("s.toml"), "about = 'a'\n[[task]]\nname = 'a'\nabout = 'a'\ntest = '-w ./w.py --node-count 1 --time-limit 2'").unwrap();
        for command in [TEST, SEARCH, &format!("grade s.toml {FLAGS}")] {
            let output = run_in(root, command, 255);
            assert_has(&output, parts);
            assert!(!output.contains("INVALID") && !root.join("saved").exists(), "{output}");
        }
        assert_no_process(root);
    }
}

#[test]
#[ignore = "slow"]
fn a_program_that_loops_ends_at_its_limit_or_at_a_signal() {
    let Some(root) = &with_program(GET, "open('loops', 'w') and any(iter(int, 1))") else { return };
    let mut command = messenger(&TEST.split(' ').collect::<Vec<_>>());
    let mut test = command.current_dir(root).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_until(|| root.join("loops").exists());
    kill(test.id(), "TERM");
    assert_eq!(test.wait().unwrap().code(), None);

    assert_has(&run_in(root, TEST, 255), &["it wrote no line within"]);
    assert_no_process(root);
}

#[test]
fn a_test_that_checked_little_says_so() {
    for (requests, status, sentence) in [
        ("{'type': 'get'}, {'type': 'put', 'code': 11}", 0, "not verified: never observed: a successful put"),
        ("{'type': 'put', 'code': 11}", 2, "put"),
        (
            "{'type': 'get', 'token': 1}, {'type': 'put', 'token': '$tokn'}",
            2,
            r#"no put was sent: "$tokn" has no value"#,
        ),
    ] {
        let Some(root) = &with_program(&format!("{{'requests': [{requests}]}}"), ACCEPT) else { return };
        assert_has(&run_in(root, TEST, status), &[sentence]);
        fs::create_dir(root.join("saved")).unwrap();
        run_in(root, &format!("{SEARCH} --time-scale 1 --strict"), 2);
    }
}

#[test]
fn only_the_user_names_a_program() {
    let Some(root) = &with_program(GET, "{'wrong': 'never'}") else { return };
    assert_has(&run_in(root, &format!("test -w w.py {FLAGS}"), 254), &["with a slash: ./w.py"]);
    assert_has(&run_in(root, &format!("test -w ./x.py {FLAGS}"), 254), &["-w ./x.py: cannot start it"]);
    run_in(root, TEST, 1);

    fs::remove_file(root.join("pids")).unwrap();
    for command in ["test --plan store/latest", "test --last", "explore --last", "test --last -w ./node.py"] {
        assert_has(&run_in(root, &format!("{command} {FLAGS}"), 254), &["needs the workload program w.py"]);
    }
    // Without its plan, `--last` takes the flags of the report.
    fs::create_dir(root.join("saved")).unwrap();
    fs::rename(root.join("store/latest/plan.json"), root.join("saved/a.json")).unwrap();
    run_in(root, &format!("test --last {FLAGS}"), 254);
    assert_has(&run_in(root, &SEARCH.replace("./w.py", "echo"), 0), &["0 ran, 1 skipped"]);
    assert!(!root.join("pids").exists());

    run_in(root, &format!("test --last -w ./w.py {FLAGS}"), 1);
    run_in(root, &format!("test --plan saved -w echo {FLAGS}"), 254);
}

#[test]
fn a_submission_cannot_replace_the_program_of_its_suite() {
    let (Some(teacher), Some(student)) =
        (&with_program(GET, "{'wrong': 'never'}"), &with_program(GET, ACCEPT))
    else {
        return;
    };
    fs::write(
        teacher.join("s.toml"),
        "about = 'a'\n[[task]]\nname = 'a'\nabout = 'a'\ntest = '-w ./w.py --node-count 1 --time-limit 2'",
    )
    .unwrap();
    fs::create_dir(teacher.join("class")).unwrap();
    fs::rename(student, teacher.join("class/a")).unwrap();
    let output =
        run_in(&teacher.join("class"), &format!("grade ../s.toml --submissions . --json {FLAGS}"), 1);
    assert_has(&output, &["never"]);
    assert!(teacher.join("pids").exists() && !teacher.join("class/a/pids").exists());
}

#[test]
fn one_job_and_two_give_equal_results() {
    let generate = "{'requests': [{'type': 'get', 'id': call['seed']}, {'type': 'put', 'key': '$id', 'ids': ['$id', '$5']}]}";
    let step = "{'state': 1} if 'id' in call['request'] or call['request']['ids'] == [call['request']['key'], '$5'] else {'wrong': 'a'}";
    let Some(root) = &with_program(generate, step) else { return };
    let [one, two] = [1, 2].map(|jobs| {
        let output = run_in(root, &format!("{SEARCH} --json --jobs {jobs}"), 0);
        let mut lines: Vec<_> = output
            .lines()
            .filter(|line| line.starts_with('{') || line.contains("steps: "))
            .map(str::to_owned)
            .collect();
        lines.sort();
        lines
    });
    assert_eq!((one.len(), &one), (5, &two));
}

#[test]
fn generate_gets_the_names_of_the_nodes() {
    let generate = "{'requests': [{'type': '-'.join(call['nodes'])}]}";
    let Some(root) = &with_program(generate, ACCEPT) else { return };
    assert_has(&run_in(root, &TEST.replace("--node-count 1", "--nodes a,b"), 0), &["steps: a-b "]);
}

#[test]
fn an_interrupted_test_keeps_its_finding() {
    let generate = format!("(call['index'] < 20 or open('far', 'w')) and {GET}");
    let Some(root) = &with_program(&generate, "{'wrong': 'never right'}") else { return };
    let mut command =
        messenger(&TEST.replace("2 --seed 1 --sim", "600 --rate 50").split(' ').collect::<Vec<_>>());
    let test = command.current_dir(root).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    wait_until(|| root.join("far").exists());
    kill(test.id(), "TERM");
    assert_has(&String::from_utf8_lossy(&test.wait_with_output().unwrap().stdout), &["never right"]);
    assert_no_process(root);
}

#[test]
fn an_unsent_request_of_a_plan_is_a_gap_unless_it_follows_a_right_refusal() {
    let Some(root) = &with_program(GET, ACCEPT) else { return };
    let plan = r#"{"workload": "./w.py", "nodes": 1, "time_limit": "1s", "operations": [
        {"at": "0s", "worker": 0, "f": "get", "value": {}}, {"at": "0.1s", "worker": 0, "f": "get", "value": {"code": CODE}},
        {"at": "0.2s", "worker": 0, "f": "put", "value": {"token": "$token"}}]}"#;
    for (code, status) in [("22", 0), ("11", 2)] {
        fs::write(root.join("plan.json"), plan.replace("CODE", code)).unwrap();
        run_in(root, &format!("test --strict --plan plan.json -w ./w.py {FLAGS}"), status);
    }
}

/// Writes a node that refuses a removal under this condition. The request after each removal gets this error.
fn with_removals(refuses: &str, code: u32) -> Option<PathBuf> {
    let requests = format!("{{'type': 'remove', 'id': call['index']}}, {{'type': 'never', 'code': {code}}}");
    let root = with_program(&format!("{{'requests': [{requests}]}}"), ACCEPT)?;
    let check = format!(
        "    if 'id' in body and ({refuses}): body['code'] = 13\n    if 'id' in body: seen.append(body['id'])\n"
    );
    let node = MIRROR.replace("    body.update", &format!("{check}    body.update"));
    python(&root.join("node.py"), &format!("\nseen = []{node}")).map(|()| root)
}

#[test]
fn a_node_that_refuses_only_repeated_requests_has_recovered() {
    let Some(root) = &with_removals("body['id'] in seen", 11) else { return };
    run_in(root, &SEARCH.replace("none", "pause --shrink 0"), 0);

    let removal = |id| json!({"at": format!("{id}ms"), "worker": 0, "f": "remove", "value": {"id": id}});
    let operations: Vec<_> = (0..100).map(removal).collect();
    let faults = ["pause n0 at 0.5s for 0.1s"];
    let plan = json!({
        "workload": "./w.py", "nodes": 1, "time_limit": "1s", "requires_progress": true,
        "faults": faults, "operations": operations,
    });
    fs::write(root.join("plan.json"), plan.to_string()).unwrap();
    run_in(root, &format!("test --plan plan.json -w ./w.py {FLAGS}"), 0);
}

#[test]
fn a_node_that_refuses_the_first_request_of_each_list_has_not_recovered() {
    for code in [11, 22] {
        let Some(root) = &with_removals("len(set(seen)) < len(seen) or body['id'] in seen", code) else {
            return;
        };
        assert_has(&run_in(root, &SEARCH.replace("none", "pause --shrink 0"), 1), &["did not recover"]);
    }
}
