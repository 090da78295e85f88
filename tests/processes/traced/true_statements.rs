//! A summary names the time, the response and the request that a node really had.

use super::gaps::stdout;
use crate::support::{numbered_folder, python};

/// The function `respond` follows this text. It returns the fields of a response, or `None`.
const NODE: &str = "
import json, sys
def run():
    for line in sys.stdin:
        message = json.loads(line)
        body = message['body']
        fields = {} if body['type'] == 'init' else respond(body)
        if fields is not None:
            response = {'type': body['type'] + '_ok', 'in_reply_to': body['msg_id'], **fields}
            print(json.dumps(dict(src=message['dest'], dest=message['src'], body=response)), flush=True)
";

fn output_of(respond: &str, command: &str, status: i32) -> Option<String> {
    let root = &numbered_folder();
    python(&root.join("node.py"), &format!("{NODE}{respond}\nrun()"))?;
    Some(stdout(root, &format!("{command} --node-count 1 --sim --bin ./node.py"), "", status))
}

#[test]
fn an_assign_without_a_request_is_no_response() {
    let test = "test -w kafka --seed 1 --rate 20 --time-limit 3";
    let Some(output) = output_of("def respond(body): return None", test, 1) else { return };
    assert!(output.contains(" since 0."), "{output}");
}

#[test]
fn a_final_read_with_an_error_is_the_wrong_operation() {
    let respond = "
import time
start, values = time.time(), []
def respond(body):
    if body['type'] == 'add': return values.append(body['element']) or {}
    return {'value': values} if time.time() < start + 5 else {'type': 'error', 'code': 20}";
    let Some(output) = output_of(respond, "test -w g-set --seed 1 --time-limit 3", 2) else { return };
    assert!(output.contains("n0 responded to its final read with error 20"), "{output}");
    assert!(output.contains("messages of operation"), "{output}");
}

#[test]
fn a_cas_of_a_missing_key_has_to_fail() {
    let respond = "
values = {}
def respond(body):
    key = body['key']
    if body['type'] == 'read': return {'value': values.get(key)}
    if body['type'] == 'cas' and values.get(key, body['from']) != body['from']: return {'type': 'error', 'code': 22}
    values[key] = body.get('value', body.get('to'))
    return {}";
    let Some(output) = output_of(respond, "test -w lin-kv --seed 1 --rate 20 --time-limit 3", 1) else {
        return;
    };
    assert!(output.contains("not linearizable"), "{output}");
}
