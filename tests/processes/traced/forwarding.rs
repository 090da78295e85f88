//! Nodes that forward known values are named in each language and with each latency. Timers stay valid.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::evidence::results;
use super::gaps::stdout;
use crate::support::{Need, installed, lacks, messenger, numbered_folder, python, run_text};

const ENDLESS: &str = "nodes send without end";
const ADVICE: &str = "forward a value only if it is new";

/// A broadcast in a ring. The argument says when a node sends: `known` for each value that it gets, `timer` each 2 ms.
/// With `loses`, it forwards known values and n0 reads nothing. With `twice`, each value that it gets causes two messages.
const RING: &str = "
import json, sys, threading, time
values, lock, mode = set(), threading.Lock(), sys.argv[1]
def send(dest, **body):
    with lock: print(json.dumps(dict(src=me, dest=dest, body=body)), flush=True)
def gossip():
    while True:
        time.sleep(0.002)
        send(successor, type='gossip', values=sorted(values))
for line in sys.stdin:
    message = json.loads(line)
    me, body, fields = message['dest'], message['body'], {}
    if body['type'] == 'init':
        successor = (body['node_ids'] * 2)[body['node_ids'].index(me) + 1]
        if mode == 'timer': threading.Thread(target=gossip, daemon=True).start()
    elif body['type'] == 'read':
        fields['messages'] = [] if (mode, me) == ('loses', 'n0') else sorted(values)
    elif body['type'] != 'topology':
        new = body['values'] if 'values' in body else [body['message']]
        values.update(new)
        if mode != 'timer': send(successor, type='gossip', values=new)
        if mode == 'twice': send(successor, type='gossip', values=new)
    if 'msg_id' in body: send(message['src'], type=body['type'] + '_ok', in_reply_to=body['msg_id'], **fields)
";

/// A broadcast that sends its values, and then asks each peer without a pause until they have arrived.
const POLL: &str = "
import json, sys
values, arrived, count = set(), set(), 0
def send(dest, **body): print(json.dumps(dict(src=me, dest=dest, body=body)), flush=True)
for line in sys.stdin:
    message = json.loads(line)
    me, src, body = message['dest'], message['src'], message['body']
    kind = body['type']
    if kind == 'init': peers = [peer for peer in body['node_ids'] if peer != me]
    elif kind == 'broadcast': values.add(body['message'])
    elif kind == 'data': values.update(body['values']); arrived.add(body['id'])
    elif kind == 'has': send(src, type='yes' if body['id'] in arrived else 'no', id=body['id'])
    elif kind == 'no': send(src, type='has', id=body['id'])
    if kind in ('broadcast', 'read'):
        count += 1
        for peer in peers:
            send(peer, type='data', id=f'{me}-{count}', values=sorted(values))
            send(peer, type='has', id=f'{me}-{count}')
    fields = dict(messages=sorted(values)) if kind == 'read' else {}
    if 'msg_id' in body: send(src, type=kind + '_ok', in_reply_to=body['msg_id'], **fields)
";

/// A ring that forwards known values, and sends each message again until it is acknowledged.
const RING_WITH_RETRIES: &str = "
import itertools, json, sys, threading, time
values, pending, ids, lock = set(), {}, itertools.count(1), threading.Lock()
def send(dest, **body):
    with lock: print(json.dumps(dict(src=me, dest=dest, body=body)), flush=True)
def retry():
    while True:
        time.sleep(0.02)
        for number, (due, value) in list(pending.items()):
            if due < time.time(): call(number, value)
def call(number, value):
    pending[number] = (time.time() + 0.8, value)
    send(successor, type='gossip', msg_id=number, message=value)
threading.Thread(target=retry, daemon=True).start()
for line in sys.stdin:
    message = json.loads(line)
    me, body = message['dest'], message['body']
    if pending.pop(body.get('in_reply_to'), None) or 'in_reply_to' in body: continue
    if body['type'] == 'init': successor = (body['node_ids'] * 2)[body['node_ids'].index(me) + 1]
    if 'message' in body:
        values.add(body['message'])
        call(next(ids), body['message'])
    fields = dict(messages=sorted(values)) if body['type'] == 'read' else {}
    send(message['src'], type=body['type'] + '_ok', in_reply_to=body['msg_id'], **fields)
";

/// Greets n0 after each `echo`, and responds to each unknown type with an error.
const ERRORS: &str = "
import json, sys
for number, line in enumerate(sys.stdin):
    message = json.loads(line)
    body, kind = message['body'], message['body']['type']
    def send(dest, **body): print(json.dumps(dict(src=message['dest'], dest=dest, body=body)), flush=True)
    fields = dict(type=kind + '_ok', echo=body.get('echo')) if kind in ('init', 'echo') else dict(type='error', code=10)
    send(message['src'], msg_id=2 * number, in_reply_to=body['msg_id'], **fields)
    if kind == 'echo': send('n0', type='hello', msg_id=2 * number + 1)
";

/// Passes a token to the other node, 2 ms after it has arrived.
const TOKEN: &str = "
import json, sys, time
for line in sys.stdin:
    message = json.loads(line)
    me, body, kind = message['dest'], message['body'], message['body']['type']
    def send(dest, **body): print(json.dumps(dict(src=me, dest=dest, body=body)), flush=True)
    if kind == 'token': time.sleep(0.002)
    else: send(message['src'], type=kind + '_ok', in_reply_to=body['msg_id'], echo=body.get('echo'))
    if kind == 'token' or body.get('node_id') == 'n1': send('n1' if me == 'n0' else 'n0', type='token')
";

const SHORT: &str = "-w broadcast --node-count 3 --time-limit 1 --rate 6 --sim --bin ./ring.py";

/// Returns the output of a test in real time. A busy machine can stop a loop for a whole period of the experiment.
fn first_endless(root: &Path, test: &str) -> String {
    let mut runs = (0..3).map(|_| {
        let mut command = messenger(&test.split(' ').collect::<Vec<_>>());
        command.current_dir(root);
        run_text(command, b"")
    });
    let (status, output, _) = runs.find(|(_, output, _)| output.contains("endless messages: ")).unwrap();
    assert_eq!(status, Some(2), "{output}");
    output
}

fn prepare() -> Option<PathBuf> {
    let root = numbered_folder();
    python(&root.join("ring.py"), RING).map(|()| root)
}

#[test]
#[ignore = "slow"]
fn a_ring_with_a_latency_is_named_after_its_test_and_hides_no_lost_value() {
    let Some(root) = &prepare() else { return };
    let test = format!("test --seed 1 --latency 50 {SHORT}");
    assert!(stdout(root, &format!("{test} -- known"), "", 2).contains(ENDLESS));

    let output = stdout(root, &format!("{test} -- loses"), "", 1);
    assert!(output.contains("lost value") && output.contains(ENDLESS), "{output}");
}

#[test]
#[ignore = "slow"]
fn a_search_ends_at_its_first_ring_with_hops_and_advice() {
    let Some(root) = &prepare() else { return };
    let search = format!("explore --seeds 3 --jobs 1 --nemesis none --latency 0 {SHORT} -- known");
    let output = stdout(root, &search, "", 2);
    assert!(output.contains("1 seed, 1 unknown") && output.contains(ADVICE), "{output}");
    assert!(["n0 → n1 at", "n1 → n2 at", "n2 → n0 at"].iter().all(|hop| output.contains(hop)), "{output}");
}

#[test]
#[ignore = "slow"]
fn in_real_time_a_ring_is_a_gap_and_a_fast_timer_is_none() {
    let Some(root) = &prepare() else { return };
    let test = "test -w broadcast --node-count 3 --time-limit 1 --rate 30 --seed 1 --bin ./ring.py --";
    assert!(!stdout(root, &format!("{test} timer"), "", 0).contains(ENDLESS));

    let output = first_endless(root, &format!("{test} known"));
    assert!(output.contains(ADVICE) && !output.contains("Everything looks good"), "{output}");
}

#[test]
#[ignore = "slow"]
fn in_real_time_a_token_that_waits_at_each_node_is_no_gap() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), TOKEN).filter(|()| !lacks(Need::Proc)) else { return };
    // On a busy machine, the waits for a processor can hide the sleeps.
    let test = ["test", "-w", "echo", "--node-count", "2", "--time-limit", "1", "--bin", "./node.py"];
    assert!((0..5).any(|_| {
        let mut command = messenger(&test);
        command.current_dir(root);
        run_text(command, b"").0 == Some(0)
    }));
}

#[test]
#[ignore = "slow"]
fn in_real_time_retries_do_not_hide_a_ring() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("ring.py"), RING_WITH_RETRIES) else { return };
    let test =
        "test -w broadcast --node-count 3 --time-limit 2 --rate 4 --latency 10 --seed 1 --bin ./ring.py";
    first_endless(root, test);
}

#[test]
#[ignore = "slow"]
fn in_real_time_errors_in_response_to_errors_are_endless() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("node.py"), ERRORS) else { return };
    first_endless(root, "test -w echo --node-count 2 --time-limit 1 --seed 1 --bin ./node.py");
}

#[test]
#[ignore = "slow"]
fn a_growing_flood_with_a_random_latency_is_named_early() {
    let Some(root) = &prepare() else { return };
    for distribution in ["uniform", "exponential"] {
        let test = format!("test --seed 1 --latency 10 --latency-dist {distribution} {SHORT} -- twice");
        let output = stdout(root, &test, "", 2);
        assert!(output.contains(ENDLESS), "{output}");
        let sent = &results(&root.join("store/latest"))["messages"]["servers"]["sent"];
        assert!(sent.as_u64().unwrap() < 200_000, "{sent}");
    }
}

#[test]
fn polls_for_a_message_in_transit_are_valid() {
    let root = &numbered_folder();
    let Some(()) = python(&root.join("poll.py"), POLL) else { return };
    let test = "test -w broadcast --node-count 9 --time-limit 1 --rate 10 --seed 1 --latency 100 --sim --bin ./poll.py";
    for distribution in ["uniform", "exponential"] {
        stdout(root, &format!("{test} --latency-dist {distribution}"), "", 0);
    }
}

#[test]
#[ignore = "slow"]
fn a_timer_with_the_period_of_the_latency_is_valid() {
    let Some(root) = &prepare() else { return };
    stdout(root, &format!("test --seed 1 --latency 2 {SHORT} -- timer"), "--strict", 0);
}

#[test]
#[ignore = "slow"]
fn forwarding_in_go_is_named_also_while_requests_are_open() {
    let (root, Some(_)) = (&numbered_folder(), installed(&["go"])) else { return };
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/traced/forwards.go");
    assert!(
        Command::new("go")
            .args(["build", "-o", "node", source])
            .current_dir(root)
            .status()
            .unwrap()
            .success()
    );
    for mode in ["one-way", "calls", "hops"] {
        let output = stdout(root, &format!("test --task 3b --sim --bin ./node -- {mode}"), "", 2);
        assert!(output.contains(ENDLESS) && output.contains("\"broadcast\""), "{output}");
    }
}
