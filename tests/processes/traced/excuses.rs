//! Faults excuse only the requests that they can have hit, and a node's own mistakes are always shown.

use std::path::PathBuf;

use serde_json::json;

use super::evidence::results;
use super::gaps::stdout;
use crate::support::{numbered_folder, python};

/// A counter in `lin-kv`. Its arguments are its mistakes and habits.
const NODE: &str = "
import json, sys, traceback
def send(dest, **body): print(json.dumps(dict(src=me, dest=dest, body=body)), flush=True)
def reply(request, **body): send(request['src'], **{'type': request['body']['type'] + '_ok', 'in_reply_to': request['body']['msg_id'], **body})
def log(error):
    try: raise error
    except Exception: traceback.print_exc()
has, waiting = sys.argv.__contains__, {}
for number, line in enumerate(sys.stdin):
    message = json.loads(line)
    me, body = message['dest'], message['body']
    kind, request = body['type'], waiting.pop(body.get('in_reply_to'), message)
    if kind == 'init':
        peers = [peer for peer in body['node_ids'] if peer != me]
        if has('handles'): log(FileNotFoundError('state.json'))
        reply(message)
    elif kind == 'hello':
        if has('throws'): log(KeyError('sum'))
    elif kind == 'read' and has('refuses') and me == 'n1':
        reply(message, type='error', code=11)
    elif kind == 'add' and has('handles') and number % 5 == 0:
        print('the lock is taken', file=sys.stderr)
        reply(message, type='error', code=11)
    elif kind in ('add', 'read') or body.get('code') == 22:
        for peer in peers * has('greets'): send(peer, type='hello')
        waiting[number] = request
        send('lin-kv', type='read', msg_id=number, key=me if has('refuses') else 'sum')
    elif request['body']['type'] == 'read': reply(request, value=body.get('value', 0))
    elif kind == 'cas_ok': reply(request)
    else:
        waiting[number], total = request, body.get('value', 0)
        change = {'from': total, 'to': total + request['body']['delta'], 'create_if_not_exists': True}
        send('lin-kv', type='swap' if has('swaps') else 'cas', msg_id=number, key='sum', **change)
";

const COUNTER: &str = "-w g-counter --node-count 2 --rate 20 --time-limit 3 --sim";

fn prepare() -> Option<PathBuf> {
    let root = numbered_folder();
    python(&root.join("node.py"), NODE).map(|()| root)
}

#[test]
fn a_partition_does_not_excuse_a_call_that_a_service_ignores() {
    let Some(root) = &prepare() else { return };
    let test = format!("test {COUNTER} --seed 1 --fault partition_n0|n1_at_0s --bin ./node.py -- swaps");
    for habit in ["quiet", "greets"] {
        let output = stdout(root, &format!("{test} {habit}"), "", 1);
        assert!(output.contains("swap") && !output.contains("a correct node can fail"), "{output}");
    }
}

#[test]
fn an_exception_in_a_handler_is_one_gap() {
    let Some(root) = &prepare() else { return };
    let node = "--bin ./node.py -- greets throws";
    let output = stdout(root, &format!("test {COUNTER} --seed 1 {node}"), "", 0);
    assert!(output.contains("exception: on stderr of n"), "{output}");
    assert_eq!(results(&root.join("store/latest"))["gap_kinds"], json!(["unclear-exception"]));

    let output = stdout(root, &format!("explore {COUNTER} --nemesis none --seeds 3 {node}"), "--strict", 2);
    assert_eq!(output.matches("KeyError: 'sum'").count(), 1, "{output}");
}

#[test]
fn handled_exceptions_and_chosen_errors_are_no_gap() {
    let Some(root) = &prepare() else { return };
    let test = format!("test {COUNTER} --seed 1 --fault kill_n1_at_1s_for_0.1s --bin ./node.py -- handles");
    stdout(root, &test, "--strict", 0);
}

#[test]
fn a_search_names_the_finding_of_its_report() {
    let Some(root) = &prepare() else { return };
    let search = format!("explore {COUNTER} --nemesis none --seeds 1 --shrink 0 --keep-going");
    let output = stdout(root, &format!("{search} --bin ./node.py -- refuses"), "", 1);
    assert!(output.contains("anomaly: wrong-value: 1 seed"), "{output}");
}
