//! All outputs name the same wrong operation, and agree about its messages.

use std::fs;

use serde_json::json;

use super::evidence::{assert_in_order, results, with_handlers};
use crate::support::{numbered_folder, python, run_in};

#[test]
#[ignore = "slow"]
fn the_diagram_the_cause_and_the_messages_agree_for_each_style_of_node() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), include_str!("../../nodes/styles.py")) else { return };
    let test = "test -w echo --sim --seed 1 --node-count 2 --rate 5 --time-limit 1 --bin ./node.py";
    let request_line =
        |trace: &str| trace.lines().find(|line| line.contains("-> n0  echo ")).unwrap().to_owned();

    for style in ["direct", "forwarded", "relayed", "one-way", "retries"] {
        let output = run_in(root, &format!("{test} -- {style}"), 1);
        assert!(
            output.contains("messages of operation") && !output.contains("no response"),
            "{style}: {output}"
        );
        let trace = run_in(root, "trace store/latest/journal.jsonl", 0);
        assert!(!trace.contains("unanswered"), "{style}: {trace}");
        let diagram = fs::read_to_string(root.join("store/latest/messages.svg")).unwrap();
        assert!(diagram.contains("unanswered: 0"), "{style}");

        let output = run_in(root, &format!("{test} -- {style} mute"), 1);
        // A cause needs the true sender of each message, and a call or a silent node.
        let has_cause = matches!(style, "direct" | "relayed" | "retries");
        assert!(!has_cause || output.contains("which got no response"), "{style}: {output}");
        assert!(!output.contains("work to n1 and got no response"), "{style}: {output}");
        let events = run_in(root, "logs --moment", 0);
        assert!(events.contains("(no response) echo") && !events.contains("(no response) work"), "{events}");
        let trace = run_in(root, "trace store/latest/journal.jsonl", 0);
        assert!(request_line(&trace).ends_with("unanswered"), "{style}: {trace}");
        assert!(!trace.lines().any(|line| line.contains(" work ") && line.contains("unanswered")), "{trace}");
    }
}

#[test]
fn a_correct_response_of_the_same_instant_is_not_marked() {
    let code = "
waiting = []
def on_any(request):
    waiting.append(request)
    if len(waiting) == 3:
        for number, request in enumerate(waiting):
            kind, echo = request['body']['type'], request['body'].get('echo')
            fields = {'echo': 'wrong' if number == 2 else echo} if echo else {'id': min(number, 1)}
            node.reply(request, {'type': kind + '_ok', **fields})
on_echo = on_generate = on_any";
    let Some(root) = &with_handlers(code) else { return };
    for (workload, f, value, wrong) in
        [("echo", "echo", json!("a"), json!([2])), ("unique-ids", "generate", json!(null), json!([2, 1]))]
    {
        let operation =
            |worker| json!({"at": format!("{worker}ms"), "worker": worker, "f": f, "value": value});
        let plan =
            json!({"workload": workload, "nodes": 1, "workers": 3, "operations": ([0, 1, 2].map(operation))});
        fs::write(root.join("plan.json"), plan.to_string()).unwrap();
        run_in(root, "test --sim --plan plan.json --bin ./node.py", 1);
        assert_eq!(results(&root.join("store/latest"))["wrong_operations"], wrong, "{workload}");
    }
}

#[test]
fn a_key_of_another_service_is_named() {
    let code = "
async def on_add(request):
    await Kv('seq-kv').write('sum', request['body']['delta'])
    node.reply(request, {'type': 'add_ok'})
async def on_read(request):
    node.reply(request, {'type': 'read_ok', 'value': await kv.read('sum', 0)})";
    let Some(root) = &with_handlers(code) else { return };
    let output =
        run_in(root, "test -w g-counter --sim --seed 1 --node-count 1 --time-limit 2 --bin ./node.py", 1);
    let why = r#"why: n0 read key "sum" from lin-kv, but nodes wrote it only to seq-kv"#;
    assert_in_order(&output, &[why, "help: each service has its own keys"]);
}

#[test]
fn a_wrong_call_of_logging_has_its_line() {
    let code = "
import logging
def on_echo(request):
    logging.warning('echo from', request['src'])
    node.reply(request, {'type': 'echo_ok', 'echo': request['body']['echo']})";
    let Some(root) = &with_handlers(code) else { return };
    let output = run_in(root, "test -w echo --sim --seed 1 --node-count 1 --time-limit 1 --bin ./node.py", 0);
    assert_in_order(&output, &["exception: ", "TypeError", "node.py:", "`logging.warning('echo from'"]);
}

#[test]
fn a_wrong_balance_leads_to_its_transfer() {
    let code = "
balances = {str(account): 10 for account in range(8)}
async def on_any(request):
    body = request['body']
    if node.id == 'n1':
        return node.reply(request, await node.call('n0', body))
    if body['type'] == 'read':
        return node.reply(request, {'type': 'read_ok', 'balances': balances})
    balances[str(body['from'])] -= body['amount']
    balances[str(body['to'])] += body['amount']
    node.reply(request, {'type': 'transfer_ok'})
on_read = on_transfer = on_any";
    let Some(root) = &with_handlers(code) else { return };
    let test = |transfers: [(u8, u8, u8); 4]| {
        let operation = |(second, (from, to, amount))| {
            let value = json!({"from": from, "to": to, "amount": amount});
            json!({"at": format!("{second}s"), "worker": 1, "f": "transfer", "value": value})
        };
        let operations: Vec<_> = (1..).zip(transfers).map(operation).collect();
        let faults = ["duplicate 1 10ms at 2.5s for 1s"];
        let plan =
            json!({"workload": "bank", "nodes": 2, "workers": 2, "faults": faults, "operations": operations});
        fs::write(root.join("plan.json"), plan.to_string()).unwrap();
        run_in(root, "test --sim --plan plan.json --bin ./node.py", 1)
    };

    let output = test([(0, 5, 1), (4, 3, 2), (0, 3, 2), (6, 7, 2)]);
    assert_in_order(
        &output,
        &["wrong-balance", "why: ", "arrived twice", "messages of operation 2", "n1 -> n0 (arrived 2 times)"],
    );
    assert!(!output.contains("messages of operation 0"), "{output}");
    assert_eq!(results(&root.join("store/latest"))["moment"]["operation"], 2);

    // The loss of the second transfer would give the same balances.
    let output = test([(0, 5, 1), (3, 0, 2), (0, 3, 2), (6, 7, 2)]);
    assert_in_order(&output, &["messages of operation 1", "messages of operation 2"]);
    assert!(!output.contains("why: "), "{output}");
}

#[test]
fn a_cause_hides_no_call() {
    let code = "
async def on_add(request):
    await kv.write('sum', await kv.read('sum', 0) + request['body']['delta'])
    node.reply(request, {'type': 'add_ok'})
async def on_read(request):
    node.reply(request, {'type': 'read_ok', 'value': await kv.read('sum', 0)})";
    let Some(root) = &with_handlers(code) else { return };
    let test = "test -w g-counter --sim --seed 1 --node-count 2 --rate 50 --latency 10 --time-limit 1";
    let output = run_in(root, &format!("{test} --bin ./node.py"), 1);
    assert_in_order(&output, &["why: a lost update", "messages of operation", r#"read key="sum""#, "help: "]);
}

#[test]
#[ignore = "slow"]
fn a_request_that_never_ends_shows_its_folded_calls() {
    const ADVICE: &str = "test in real time";
    for (call, folded, has_advice) in [
        ("kv.cas('n', 1, 2)", r#" times) cas key="n" from=1 to=2"#, false),
        ("kv.read('n')", r#" times) read key="n""#, true),
    ] {
        let code = format!(
            "
async def on_echo(request):
    await kv.write('n', 0)
    while not await {call}:
        pass"
        );
        let Some(root) = &with_handlers(&code) else { return };
        let test = "test -w echo --sim --seed 1 --node-count 1 --concurrency 3 --rate 50 --bin ./node.py";
        let output = run_in(root, test, 2);
        assert_in_order(&output, &["messages of operation", "(no response) echo", folded]);
        assert_eq!(output.contains(ADVICE), has_advice, "{output}");
        assert_eq!(results(&root.join("store/latest"))["wrong_operations"].as_array().unwrap().len(), 1);
    }
}
