//! A failure shows the messages of its operations, and only advice that is true. The nodes are starters.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::{installed, numbered_folder, python, run_in};

const TEST: &str = "test --sim --seed 1 --time-limit 1 --bin ./node.py";

pub(super) fn with_handlers(code: &str) -> Option<PathBuf> {
    let root = numbered_folder();
    let (runtime, _) =
        include_str!("../../../src/cli/new/python/node.py").split_once("# ---- Your code").unwrap();
    python(&root.join("node.py"), &format!("{runtime}kv = Kv('lin-kv')\n{code}\nnode.run()\n")).map(|()| root)
}

pub(super) fn results(report: &Path) -> Value {
    serde_json::from_slice(&fs::read(report.join("results.json")).unwrap()).unwrap()
}

#[track_caller]
pub(super) fn assert_in_order(output: &str, parts: &[&str]) {
    parts.iter().fold(output, |rest, part| {
        rest.split_once(part).unwrap_or_else(|| panic!("no {part} in {output}")).1
    });
}

const FORWARDING: &str = "
async def on_echo(request):
    if node.id == 'n1':
        return node.reply(request, await node.call('n0', request['body']))
    old = await kv.read('last')
    node.spawn(kv.write, 'last', 7)
    node.reply(request, {'type': 'echo_ok', 'echo': old or request['body']['echo']})";

#[test]
fn each_output_follows_a_forwarded_request_to_the_last_write_and_a_late_response() {
    let Some(root) = &with_handlers(FORWARDING) else { return };
    let plan = r#"{"workload": "echo", "nodes": 2, "time_limit": "1s", "operations": [
        {"at": "0s", "worker": 0, "f": "echo", "value": "a"}, {"at": "0.5s", "worker": 1, "f": "echo", "value": "b"}]}"#;
    fs::write(root.join("plan.json"), plan).unwrap();
    let parts = [
        "messages of operation 1:",
        r#"-> n1 echo echo="b""#,
        "n1 -> n0 echo",
        r#"n0 -> lin-kv read key="last" => read_ok value=7"#,
        "last write: this value, still unconfirmed at its echo_ok, by n0 for operation 0 (echo)",
        "n0 -> lin-kv write",
        "(after n0 sent echo_ok) write_ok",
    ];
    assert_in_order(&run_in(root, "test --sim --plan plan.json --bin ./node.py", 1), &parts);

    let events = run_in(root, "logs --moment", 0);
    assert!(events.starts_with(parts[0]), "{events}");
    assert_in_order(&events, &parts);
    let calls = &results(&root.join("store/latest"))["calls"][0];
    let steps = calls["steps"].as_array().unwrap();
    assert_in_order(
        &steps.iter().map(|step| step["text"].as_str().unwrap()).collect::<String>(),
        &parts[1..],
    );
}

#[test]
fn a_failure_of_two_operations_shows_both_up_to_the_limit() {
    let code = "
async def on_generate(request):
    for key in range(20):
        await kv.read(key)
    node.reply(request, {'type': 'generate_ok', 'id': 1})";
    let Some(root) = &with_handlers(code) else { return };
    run_in(root, &format!("{TEST} -w unique-ids --node-count 1"), 1);
    let parts = ["operation 0:", "last write: none", "… 2 more messages", "generate_ok id=1", "operation 1:"];
    assert_in_order(&run_in(root, "logs --moment", 0), &parts);
}

#[test]
fn an_error_that_reaches_the_client_is_shown_in_place_of_advice() {
    let code = "async def on_generate(request): await kv.cas('next', 0, 1)";
    let Some(root) = &with_handlers(code) else { return };
    let output =
        run_in(root, &format!("{TEST} -w unique-ids --node-count 1 --availability total --junit j.xml"), 1);
    assert!(fs::read_to_string(root.join("j.xml")).unwrap().contains("lin-kv cas"));
    assert_in_order(&output, &["n0 -> lin-kv cas", "error code=20", "n0 -> c", "error code=20", "--moment"]);
    assert!(!output.contains("help: "), "{output}");
    run_in(root, "logs --moment", 0);
}

#[test]
fn a_requirement_shows_the_two_requests_that_broke_it() {
    let code = "
offsets = {}
def on_send(request):
    log = offsets.setdefault(request['body']['key'], [])
    log.append([len(log), request['body']['msg']])
    node.reply(request, {'type': 'send_ok', 'offset': len(log) - 1})
def on_poll(request):
    node.reply(request, {'type': 'poll_ok', 'msgs': {key: offsets.get(key, [])[at:] for key, at in request['body']['offsets'].items()}})
async def on_commit_offsets(request):
    await kv.write('commits', request['body']['offsets'])
    node.reply(request, {'type': 'commit_offsets_ok'})
async def on_list_committed_offsets(request):
    node.reply(request, {'type': 'list_committed_offsets_ok', 'offsets': await kv.read('committed', {})})";
    let Some(root) = &with_handlers(code) else { return };
    let parts = [
        r#"write key="commits""#,
        r#"read key="committed""#,
        "last write: none",
        "help: `list_committed_offsets` has to",
    ];
    assert_in_order(&run_in(root, &format!("{TEST} --task 5a"), 1), &parts);
}

#[test]
fn the_advice_for_a_bad_line_depends_on_the_line() {
    for (line, help) in [
        ("json.dumps(request) * 2", "help: two messages are on one line"),
        ("request", "help: `messenger help not-a-message`"),
        ("'got', request", "and log to stderr"),
    ] {
        let Some(root) = &with_handlers(&format!("def on_echo(request): print({line}, flush=True)")) else {
            return;
        };
        assert_in_order(&run_in(root, &format!("{TEST} -w echo --node-count 1"), 1), &[help]);
    }
}

#[test]
#[ignore = "slow"]
fn each_starter_compares_values_in_any_order_of_their_keys() {
    let starters = [
        (
            "python",
            "python3",
            "node.py",
            "def on_echo(request):",
            "\n    node.agree('ids', dict.fromkeys([node.id, *PEERS]))",
        ),
        ("js", "node", "node.js", "echo(request) {", "node.agree('ids', new Set([node.id, ...PEERS]));"),
        (
            "go",
            "go",
            "main.go",
            "case \"echo\":",
            "node.agree(\"ids\", map[string]int{node.id: 0, PEERS[0]: 0})",
        ),
    ];
    for (language, program, file, handler, statement) in starters {
        for (peers, status) in [("node.peers", 0), (if language == "go" { "node.ids" } else { "[]" }, 1)] {
            let (root, Some(_)) = (&numbered_folder(), installed(&[program])) else { return };
            run_in(root, &format!("new n --lang {language}"), 0);
            let file = root.join("n").join(file);
            let edited = handler.to_owned() + &statement.replace("PEERS", peers);
            fs::write(&file, fs::read_to_string(&file).unwrap().replace(handler, &edited)).unwrap();
            let output =
                run_in(&root.join("n"), "test -w echo --node-count 2 --time-limit 2 --seed 1", status);
            assert_eq!(output.contains("disagreement on ids"), status == 1, "{output}");
        }
    }
    assert!(run_in(&numbered_folder(), "help agree!", 0).contains("always! broken: "));
}

#[test]
#[ignore = "slow"]
fn a_handler_in_go_can_wait_for_a_goroutine_that_calls() {
    let (root, Some(_)) = (&numbered_folder(), installed(&["go"])) else { return };
    run_in(root, "new n --lang go", 0);
    let edit = |file: &str, old, new| {
        fs::write(root.join(file), fs::read_to_string(root.join(file)).unwrap().replace(old, new)).unwrap();
    };
    edit("n/messenger.toml", "go build", "go build -race");
    let statements = r#"case "echo":
        done := make(chan error)
        go func() { done <- KV("lin-kv").write(0, random.Int()) }()
        go KV("lin-kv").write(1, random.Int())
        if err := <-done; err != nil { return err }
        go func() { _, err := node.call(node.id, Body{"type": "read"}, time.Second); done <- err }()
        var err error
        if node.wait(func() { node.sleep(1); err = <-done }); err != nil { return err }
        node.sleep(time.Second)"#;
    edit("n/main.go", "case \"echo\":", statements);
    run_in(
        &root.join("n"),
        "test -w echo --node-count 1 --concurrency 8 --rate 1000 --time-limit 2 --availability total",
        0,
    );
}

#[test]
fn the_tests_of_a_task_end_at_the_first_failing_seed() {
    let code = "
is_wrong = os.urandom(1)[0] < 48
def on_echo(request): node.reply(request, {'type': 'echo_ok', 'echo': is_wrong or request['body']['echo']})";
    let Some(root) = &with_handlers(code) else { return };
    // With `--log-stderr`, the tests run one at a time.
    let [side_by_side, alone] = [("a", ""), ("b", " --log-stderr")].map(|(store, flag)| {
        let output = run_in(root, &format!("{TEST} --task 1 --test-count 40 --store {store}{flag}"), 1);
        let mut reports: Vec<_> =
            root.join(store).join("echo").read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
        reports.sort();
        let seeds: Vec<_> = reports.iter().map(|report| results(report)["seed"].as_u64().unwrap()).collect();
        (
            seeds,
            output
                .lines()
                .filter(|line| line.contains("; seed ") || line.contains("echo: "))
                .collect::<String>(),
        )
    });
    assert_eq!(side_by_side, alone);
    assert!(alone.0.len() > 3, "{alone:?}");
}
