//! Failed requests block a pass. An exception on stderr explains them, and by itself is at most a warning.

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
    if 'in_reply_to' in body: continue
    response = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'], echo=body.get('echo'))
    if body['type'] == 'echo': exec(compile(open('handler.py').read(), 'handler.py', 'exec'))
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

/// Asserts that a gap blocks the pass, and quotes this text.
fn assert_gap(handler: &str, flags: &str, text: &str) {
    let Some(summary) = summary(handler, flags, 2) else { return };
    assert!(
        summary.contains("not verified: failed request: ") && summary.contains(text),
        "{handler}: {summary}"
    );
}

fn assert_warning(handler: &str, flags: &str, text: &str) {
    let Some(summary) = summary(handler, flags, 0) else { return };
    assert!(
        summary.contains("not verified: exception: on stderr of n0") && summary.contains(text),
        "{handler}: {summary}"
    );
}

#[test]
fn error_13_blocks_a_pass_whatever_the_node_logs() {
    let crash = |code| format!("if number == 5: {code}");
    assert_gap(&crash("response.update(type='error', code=13)"), "", "echo at n0 got error 13");
    assert_gap(&crash("crash(ConnectionError('timeout'))"), "", "ConnectionError: timeout (node.py:");
}

#[test]
fn an_exception_without_a_failed_request_is_a_warning_whatever_its_type() {
    for kind in ["NameError", "KeyError", "TimeoutError"] {
        assert_warning(&format!("if number == 5: log({kind}('a'))"), "", kind);
    }
}

#[test]
fn a_trace_confirms_a_single_timeout() {
    let hang =
        |code| format!("if number == 5: {code}; del response['in_reply_to']; message['src'] = 'lin-kv'");
    let flags = "--rate 20 --time-limit 7";
    summary(&hang("pass"), flags, 0);
    assert_gap(&hang("log(ValueError('bug'))"), flags, "ValueError: bug");
}

#[test]
fn a_failed_call_of_an_earlier_request_explains_no_exception() {
    let handler = |end| format!("if number == 4: miss()\nif number == 5: {end}(ValueError('bug'))");
    assert_gap(&handler("crash"), "", "ValueError: bug");
    assert_warning(&handler("log"), "", "ValueError: bug");
}

#[test]
fn a_failed_call_explains_an_exception_of_its_request() {
    for handler in [
        "miss(); log(ValueError('missing'))",
        "miss(); time.sleep(1.5 * (number == 3)); log(ValueError('missing'))",
        "miss()\nif number == 5: crash(KeyError('value'))",
    ] {
        summary(handler, "--strict", 0);
    }
}

#[test]
fn a_failed_call_does_not_explain_that_a_type_never_succeeds_again() {
    let handler = "miss()\nif number > 1: response.update(type='error', code=13)";
    let Some(output) = summary(handler, "--rate 20 --time-limit 7", 2) else { return };
    assert!(output.contains("stopped handling: echo at n0 since "), "{output}");
}

#[test]
fn a_fault_explains_an_exception_only_while_it_is_active() {
    let fault = "--fault pause_n0_at_0.2s_for_0.3s";
    assert_warning("if number == 20: log(ValueError('bug'))", fault, "ValueError: bug");
    assert_gap(
        "if number == 130: crash(ValueError('bug'))",
        &format!("{fault} --rate 20 --time-limit 8"),
        "ValueError: bug",
    );
}

#[test]
fn nothing_explains_an_exception_that_ends_a_thread() {
    let handler = "import threading; miss()\nif number == 5: threading.Thread(target=lambda: [][0]).start()";
    assert_warning(handler, "", "IndexError");
}

#[test]
fn a_call_without_a_response_explains_no_crash_of_a_later_request() {
    let flags = "--fault service_1_at_0.1s_for_0.4s --rate 20 --time-limit 8";
    let with = |code: &str| format!("if number == 1: miss()\nif number == 6: lose()\n{code}");
    summary(&with("if number == 30: log(RuntimeError('no response'))"), &format!("{flags} --strict"), 0);
    assert_gap(
        &with("if number == 130: time.sleep(0.01); crash(ValueError('bug'))"),
        flags,
        "ValueError: bug",
    );
}

#[test]
fn a_refusal_does_not_hide_the_mistake_that_it_wraps() {
    let handler = "try:\n  try: number != 5 or typo\n  except Exception as error: raise OSError('busy') from error\n\
        except OSError: traceback.print_exc(); response.update(type='error', code=0)";
    assert_warning(handler, "", "NameError");
}

#[test]
fn a_crash_beside_sockets_is_a_warning_unless_the_node_never_succeeds_again() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    let connect =
        format!("import socket\nif number == 1: link = socket.create_connection(('127.0.0.1', {port}))");
    assert_warning(&format!("{connect}\nlog(ValueError('bug'))"), "", "ValueError: bug");
    let crashes = |condition, status| {
        summary(
            &format!("{connect}\nif number {condition}: crash(ValueError('bug'))"),
            "--rate 20 --time-limit 7",
            status,
        )
    };
    assert!(crashes("== 5", 0).is_none_or(|output| output.contains("unclear failure: echo at n0")));
    assert!(crashes("> 5", 2).is_none_or(|output| output.contains("stopped handling: echo at n0")));
}

#[test]
fn a_coloured_trace_in_a_group_has_its_line() {
    let trace = r#"  + Exception Group Traceback (most recent call last):
  | ExceptionGroup: two (1 sub-exception)
  +-+---------------- 1 ----------------
    | Traceback (most recent call last):
    |   File \x1b[35m"/a/set.py"\x1b[0m, line \x1b[35m7\x1b[0m, in add
    | \x1b[1;35mNameError\x1b[0m: typo"#;
    assert_warning(&format!("print('''{trace}''', file=sys.stderr)"), "", "NameError: typo (set.py:7)");
}

#[test]
#[ignore = "slow"]
fn a_handled_exception_explains_no_other_after_the_limit_of_the_journal() {
    let handler = "if number == 3: log(ValueError('busy')); response.update(type='error', code=0)\n\
        if number == 105000: crash(RuntimeError('bug'))";
    assert_gap(handler, "--rate 10000 --time-limit 11", "RuntimeError: bug");
}
