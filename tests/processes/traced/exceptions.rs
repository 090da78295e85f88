//! Only its own request, a call in the background or an active fault explains an exception on stderr.

use super::gaps::stdout;
use crate::support::{numbered_folder, python};

/// An echo node. It runs `handler.py` for each request.
const NODE: &str = r"
import itertools, json, sys, time, traceback
ids = itertools.count(1)
def send(dest, **body): print(json.dumps(dict(src='n0', dest=dest, body=body)), flush=True)
def log(error):
    try: raise error
    except Exception: traceback.print_exc()
def miss():
    send('lin-kv', type='read', key='none', msg_id=next(ids))
    input()
def lose(): send('lin-kv', type='read', key='none', msg_id=next(ids))
def crash(error):
    log(error)
    response.update(type='error', code=13)
for number, line in enumerate(sys.stdin):
    message = json.loads(line)
    body = message['body']
    if 'in_reply_to' in body:
        if 'late' in globals(): log(KeyError(body['in_reply_to'] + late))
        continue
    response = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'], echo=body.get('echo'))
    if body['type'] == 'echo': exec(open('handler.py').read())
    send(message['src'], **response)
";

/// Returns the summary of a test whose node runs this code for each request.
fn summary(handler: &str, flags: &str, status: i32) -> Option<String> {
    let root = &numbered_folder();
    python(&root.join("node.py"), NODE)?;
    std::fs::write(root.join("handler.py"), handler).unwrap();
    let test = "test -w echo --node-count 1 --concurrency 1 --seed 1 --sim --bin ./node.py";
    let load = if flags.contains("--rate") { "" } else { "--rate 20 --time-limit 2" };
    Some(stdout(root, test, &format!("{load} {flags}"), status))
}

fn assert_gap(handler: &str, flags: &str, text: &str) {
    let Some(summary) = summary(handler, flags, 2) else { return };
    assert!(summary.contains("exception: on stderr of n0") && summary.contains(text), "{handler}: {summary}");
}

#[test]
fn a_failed_call_of_an_earlier_request_explains_no_exception() {
    for end in ["crash", "log"] {
        let handler = format!("if number == 4: miss()\nif number == 5: {end}(ValueError('bug'))");
        assert_gap(&handler, "", "ValueError: bug");
    }
}

#[test]
fn a_failed_call_explains_an_exception_of_its_request() {
    for handler in [
        "miss(); log(ValueError('missing'))",
        "miss(); log(KeyError('value'))",
        "miss(); time.sleep(1.5 * (number == 3)); log(ValueError('missing'))",
    ] {
        summary(handler, "", 0);
    }
    assert_gap("miss()\nif number == 5: crash(KeyError('value'))", "", "KeyError");
    assert_gap("miss(); log(NameError('typo'))", "", "NameError");
}

#[test]
fn a_fault_explains_an_exception_only_while_it_is_active() {
    let fault = "--fault pause_n0_at_0.2s_for_0.3s";
    assert_gap("if number == 20: crash(ValueError('bug'))", fault, "ValueError: bug");
}

#[test]
fn a_call_without_a_response_explains_one_exception_and_no_crash_of_a_later_request() {
    let fault = "--fault service_1_at_0.1s_for_0.4s";
    let with = |code: &str| format!("if number == 1: miss()\nif number == 6: lose()\n{code}");
    summary(&with("if number == 30: log(RuntimeError('no response'))"), fault, 0);
    let repeated = with("if number > 30: log(ValueError('bug'))");
    assert!(summary(&repeated, fault, 0).is_none_or(|output| output.contains("unclear exception: ")));
    assert_gap(&repeated, &format!("{fault} --rate 20 --time-limit 7"), "ValueError: bug");
    assert_gap(
        &with("if number == 30: time.sleep(0.01); crash(ValueError('bug'))"),
        fault,
        "ValueError: bug",
    );
}

#[test]
fn a_response_explains_only_the_key_error_of_its_id() {
    let write = "send('lin-kv', type='write', key=1, value=1, msg_id=next(ids))";
    summary(&format!("late = 0; {write}"), "--strict", 0);
    assert_gap(&format!("late = 1000; {write}"), "", "KeyError: 1001");
}

#[test]
fn a_refusal_does_not_hide_the_mistake_that_it_wraps() {
    let wrapping = |code: &str| {
        format!(
            "try:\n  try: {code}\n  except Exception as error: raise OSError('busy') from error\n\
             except OSError: traceback.print_exc(); response.update(type='error', code=0)"
        )
    };
    assert_gap(&wrapping("number != 5 or typo"), "", "NameError");
    summary(&wrapping("number != 5 or {}['key']"), "", 0);
    summary(&wrapping("number != 5 or miss() + 1"), "", 0);
}

#[test]
fn an_exception_beside_sockets_is_a_warning_unless_its_request_crashes() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    let connect =
        format!("import socket\nif number == 1: link = socket.create_connection(('127.0.0.1', {port}))");
    let Some(output) = summary(&format!("{connect}\nlog(ValueError('bug'))"), "", 0) else { return };
    assert!(output.contains("unclear exception: on stderr of n0"), "{output}");
    assert_gap(&format!("{connect}\nif number == 5: crash(ValueError('bug'))"), "", "ValueError: bug");
}

#[test]
fn a_coloured_trace_in_a_group_has_its_line() {
    let trace = r#"  + Exception Group Traceback (most recent call last):
  | ExceptionGroup: two (1 sub-exception)
  +-+---------------- 1 ----------------
    | Traceback (most recent call last):
    |   File \x1b[35m"/a/set.py"\x1b[0m, line \x1b[35m7\x1b[0m, in add
    | \x1b[1;35mNameError\x1b[0m: typo"#;
    assert_gap(&format!("print('''{trace}''', file=sys.stderr)"), "", "NameError: typo (set.py:7)");
}

#[test]
#[ignore = "slow"]
fn a_handled_exception_explains_no_other_after_the_limit_of_the_journal() {
    let handler = "if number == 3: log(ValueError('busy')); response.update(type='error', code=0)\n\
        if number == 105000: crash(RuntimeError('bug'))";
    assert_gap(handler, "--rate 10000 --time-limit 11", "RuntimeError: bug");
}
