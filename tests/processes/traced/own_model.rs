//! The `step` of a workload program: for recorded histories, with several states, and the operations that it lists.

use std::fs;
use std::path::PathBuf;

use super::evidence::{assert_in_order, results};
use super::own_workload::{ACCEPT, GET, TEST, assert_has, with_program};
use crate::support::{python, run_in};

/// A register whose `set` has a value, and whose `get` returns one.
const REGISTER: &str = "{'state': call['request']['value']} if call['request']['type'] == 'set' \
    else {'wrong': 'another value'} if call['response'] and call['response']['value'] != call['state'] \
    else {'state': call['state']}";

/// Writes a model, and a history with one operation in each line.
fn with_history(step: &str, history: &str) -> Option<PathBuf> {
    let root = with_program("1 / 0", step)?;
    fs::write(root.join("history"), history).unwrap();
    Some(root)
}

const CHECK: &str = "check -w ./w.py history";

#[test]
fn the_list_has_the_read_that_fixes_the_order_and_the_uncertain_operations() {
    let history = "3 :invoke :get nil\n3 :ok :get nil\n0 :invoke :set 77\n4 :invoke :set 5\n4 :info :set 5\n\
                   1 :invoke :get nil\n1 :ok :get 77\n2 :invoke :get nil\n2 :ok :get nil\n0 :ok :set 77\n";
    let Some(root) = &with_history(REGISTER, history) else { return };
    let output = run_in(root, &format!("{CHECK} --report page"), 1);
    let parts = [
        "c2: get value=null => value=null",
        "after c1: get",
        "after c0: set",
        "with or without c4: set value=5",
    ];
    assert_in_order(&output, &parts);
    assert!(!output.contains("c3"), "{output}");

    let page = fs::read_to_string(root.join("page/index.html")).unwrap();
    assert!(page.contains(r#""offending":[4]"#), "only the last read is wrong");
}

#[test]
fn the_list_has_a_needed_read_from_long_before() {
    let pings = "1 :invoke :ping nil\n1 :ok :ping nil\n".repeat(70);
    let history = format!(
        "0 :invoke :set 77\n1 :invoke :get nil\n1 :ok :get 77\n{pings}2 :invoke :get nil\n2 :ok :get nil\n0 :ok :set 77\n"
    );
    let step = format!("{{'state': call['state']}} if call['request']['type'] == 'ping' else ({REGISTER})");
    let Some(root) = &with_history(&step, &history) else { return };
    let output = run_in(root, CHECK, 1);
    assert_in_order(&output, &["c2: get", "after c1: get", "after c0: set"]);
    assert!(!output.contains("after c1: ping"), "{output}");
}

#[test]
fn a_completion_without_an_invocation_keeps_its_key() {
    let history = "{:process 0 :type :invoke :f :set :key 1 :value 7}\n{:process 0 :type :ok :f :set :key 1 :value 7}\n\
                   {:process 1 :type :ok :f :get :key 1 :value 7}\n";
    let Some(root) = &with_history(REGISTER, history) else { return };
    // In a group without the key, the read would be wrong.
    assert_has(&run_in(root, CHECK, 2), &["line 3 has no invocation"]);
}

#[test]
fn a_converted_history_keeps_its_clients_and_operations() {
    let event =
        |kind| format!(r#"{{"process": 0, "client": "c5", "type": "{kind}", "f": "get job", "value": 1}}"#);
    let step = "{'wrong': call['client'] + ' sent ' + call['request']['type']}";
    let Some(root) = &with_history(step, &format!("{}\n{}\n", event("invoke"), event("ok"))) else { return };
    fs::write(root.join("history"), run_in(root, &format!("{CHECK} --edn"), 0)).unwrap();
    assert_has(&run_in(root, CHECK, 1), &["c5 sent get job"]);
}

#[test]
fn a_recorded_operation_becomes_the_bodies_of_a_test() {
    let edn = |events: &[&str]| {
        events.iter().map(|event| format!("{{:process 0 {event}}}\n")).collect::<Vec<_>>().concat()
    };
    for (events, bodies) in [
        (
            [":type :invoke :f :addOne! :value 5", ":type :ok :f :addOne! :value [1 2]"],
            r#"[{"type": "addOne!", "value": 5}, {"type": "addOne!_ok", "value": [1, 2]}]"#,
        ),
        (
            [":type :invoke :f :a :key 3 :value {:b 1 :type 2}", ":type :ok :f :a :key 3 :value {7 8}"],
            r#"[{"type": "a", "key": 3, "b": 1}, {"type": "a_ok", "7": 8, "key": 3}]"#,
        ),
    ] {
        let step = "{'wrong': json.dumps([call['request'], call['response']])}";
        let Some(root) = &with_history(step, &edn(&events)) else { return };
        assert_has(&run_in(root, CHECK, 1), &[bodies]);
    }
}

#[test]
fn the_field_key_divides_a_history() {
    let operation = |f: &str, request: &str, response: &str| {
        let event =
            |kind, value| format!(r#"{{"process": 0, "type": "{kind}", "f": "{f}", "value": {value}}}"#);
        format!("{}\n{}\n", event("invoke", request), event("ok", response))
    };
    for (key, status) in [(1, 1), (2, 0)] {
        let history = operation("set", r#"{"key": 1, "value": 7}"#, "{}")
            + &operation("get", &format!(r#"{{"key": {key}}}"#), "null");
        let Some(root) = &with_history(REGISTER, &history) else { return };
        run_in(root, CHECK, status);
    }
}

#[test]
fn the_history_of_a_test_gets_its_verdict() {
    // The first client of a test is c1, but its process is 0.
    let by_client = "{'state': 1} if call['client'] != 'c0' and call['request']['type'] == 'getAll' else {'wrong': 'name'}";
    for (requests, step, status) in [
        ("{'type': 'getAll'}", by_client, 0),
        ("{'type': 'get'}", "{'wrong': 'late'} if call['start'] > 1 else {'state': 1}", 1),
        ("{'type': 'get'}, {'type': 'put', 'token': '$token'}", ACCEPT, 2),
    ] {
        let Some(root) = &with_program(&format!("{{'requests': [{requests}]}}"), step) else { return };
        run_in(root, TEST, status);
        for file in ["history.jsonl", "history.edn"] {
            run_in(root, &format!("check -w ./w.py store/latest/{file}"), status);
        }
    }
}

#[test]
fn an_operation_fits_if_one_of_its_states_leads_to_an_order() {
    let history = "0 :invoke :toss nil\n0 :ok :toss nil\n0 :invoke :get nil\n0 :ok :get 2\n";
    for (states, status, part) in [
        ("[1, 2]", 0, "w.py: valid"),
        ("[1, 2], 'state': 0, 'wrong': ''", 0, "valid"),
        ("None, 'state': 2", 0, "valid"),
        ("[1, 3]", 1, "another value"),
        ("{'a': 1}, 'state': None", 255, r#"expected a list in "states""#),
        ("[]", 255, r#"the list "states" is empty"#),
        ("list(range(3, 400_003))", 2, "reached its limit after 400,000 calls of step"),
    ] {
        let step = format!("{{'states': {states}}} if call['request']['type'] == 'toss' else ({REGISTER})");
        let Some(root) = &with_history(&step, history) else { return };
        assert_has(&run_in(root, CHECK, status), &[part]);
    }
}

#[test]
fn clients_that_share_no_key_are_a_gap() {
    for (key, status) in [("call['index'] / 20", 2), ("call['index'] // 20", 0)] {
        let Some(root) = &with_program(&format!("{{'requests': [{{'type': 'get', 'key': {key}}}]}}"), ACCEPT)
        else {
            return;
        };
        let output = run_in(root, &format!("{TEST} --concurrency 2 --strict"), status);
        assert_eq!(output.contains("never observed: a key that two clients use"), status == 2, "{output}");
    }
}

#[test]
fn a_summary_counts_the_requests_that_were_not_sent() {
    let first = "{'type': 'get', 'key': call['index'], **({'token': 1} if call['index'] else {})}";
    let generate =
        format!("{{'requests': [{first}, {{'type': 'put', 'key': call['index'], 'token': '$token'}}]}}");
    let Some(root) = &with_program(&generate, ACCEPT) else { return };
    assert_has(&run_in(root, TEST, 0), &[r#"not sent: put 1, because a "$field" had no value"#]);
}

#[test]
#[ignore = "slow"]
fn a_slow_call_names_the_program_and_the_flush() {
    let Some(root) = &with_program(
        GET,
        "{'state': time.sleep(5) if call['state'] is None and not os.path.exists('slept') and open('slept', 'w') else None}",
    ) else {
        return;
    };
    assert_has(&run_in(root, TEST, 0), &["w.py has given no result for 4 s", "flush stdout"]);
}

#[test]
fn the_json_of_a_test_has_the_mistake_of_its_program() {
    let Some(root) = &with_program(GET, "1 / 0") else { return };
    let output = run_in(root, &format!("{TEST} --json"), 255);
    let json: serde_json::Value = serde_json::from_str(output.lines().next().unwrap()).unwrap();
    assert_eq!((&json["passed"], &json["verdict"]), (&false.into(), &"incomplete".into()));
    assert!(json["program_error"]["evidence"].to_string().contains("ZeroDivisionError"), "{json}");
}

#[test]
fn the_wrong_operation_stays_the_same_among_responses_of_one_instant() {
    let step = "{'wrong': 'second'} if call['state'] else {'state': 1}";
    let Some(root) = &with_program(GET, step) else { return };
    let node = "
import json, sys
waiting = []
for line in sys.stdin:
    waiting.append(json.loads(line))
    if len(waiting) == 2 or waiting[0]['body']['type'] == 'init':
        for message in waiting:
            body = {'type': message['body']['type'] + '_ok', 'in_reply_to': message['body']['msg_id']}
            print(json.dumps(dict(src=message['dest'], dest=message['src'], body=body)), flush=True)
        waiting = []
";
    python(&root.join("node.py"), node).unwrap();
    run_in(root, &format!("{TEST} --concurrency 2"), 1);
    let results = results(&root.join("store/latest"));
    assert_eq!(results["wrong_operations"], serde_json::json!([results["moment"]["operation"]]));
}

#[test]
fn step_gets_the_fields_beside_the_value() {
    let history = "{:index 0 :process 0 :type :invoke :f :a :value {:b 1} :b 2 :time 0 :node \"n3\" :version 7}\n\
                   {:process 0 :type :ok :f :a :value 3 :token 7 :key 5 :index 1 :time 1}\n";
    let Some(root) = &with_history("{'wrong': json.dumps([call['request'], call['response']])}", history)
    else {
        return;
    };
    let bodies = r#"[{"type": "a", "b": 1, "version": 7, "node": "n3"}, {"type": "a_ok", "value": 3, "token": 7, "key": 5}]"#;
    assert_has(&run_in(root, &format!("{CHECK} --report page"), 1), &[bodies]);
    assert!(!fs::read_to_string(root.join("page/index.html")).unwrap().contains("messenger logs"));
}

#[test]
fn independent_keys_divide_the_history() {
    let history = "0 :invoke :set [1 7]\n0 :ok :set [1 7]\n1 :invoke :get [2 nil]\n1 :ok :get [2 nil]\n\
                   1 :invoke :get [1 nil]\n1 :ok :get [1 7]\n2 :invoke :get [1 nil]\n2 :info :get nil\n";
    let Some(root) = &with_history(REGISTER, history) else { return };
    let independent = &format!("{CHECK} --independent");
    assert_has(&run_in(root, CHECK, 1), &["add --independent"]);
    run_in(root, independent, 0);

    fs::write(root.join("history"), format!("{history}1 :invoke :get [2 nil]\n1 :ok :get [2 7]\n")).unwrap();
    assert_has(&run_in(root, independent, 1), &["another value"]);
    fs::write(root.join("history"), format!("{history}1 :invoke :get [2 nil]\n1 :ok :get [3 nil]\n"))
        .unwrap();
    assert_has(&run_in(root, independent, 254), &["line 10", "the key of the invocation"]);
    let reordered = "1 :invoke :get [{:a 1 :b 2} nil]\n1 :ok :get [{:b 2 :a 1} nil]\n";
    fs::write(root.join("history"), format!("{history}{reordered}")).unwrap();
    run_in(root, independent, 0);
    fs::write(root.join("history"), format!("{history}1 :invoke :get nil\n")).unwrap();
    assert_has(&run_in(root, independent, 254), &["line 9", "[key value]"]);
    assert!(!run_in(root, CHECK, 1).contains("--independent"));
}

#[test]
#[ignore = "slow"]
fn a_hard_key_does_not_delay_a_wrong_one() {
    let list = "{'wrong': 'never read'} if call['request']['type'] == 'get' \
        else {'state': (call['state'] or []) + [call['request']['value']]}";
    let adds = |kind| (0..12).map(move |process| format!("{process} :{kind} :add [1 {process}]\n"));
    let reads = [1, 2].map(|key| format!("0 :invoke :get [{key} nil]\n0 :ok :get [{key} nil]\n"));
    let history: String = adds("invoke").chain(adds("ok")).chain(reads).collect();
    let Some(root) = &with_history(list, &history) else { return };
    let output = run_in(root, &format!("{CHECK} --independent"), 1);
    assert_has(&output, &["never read", "the limit is lower if another key is wrong"]);
}

#[test]
fn only_a_tab_or_a_failure_allows_words_after_a_value() {
    for (end, status) in [(":ok :set 7 8", 254), (":ok :set 7\tretried", 0), (":fail :set 7 no leader", 2)] {
        let Some(root) = &with_history(REGISTER, &format!("0 :invoke :set 7\n0 {end}\n")) else { return };
        let output = run_in(root, CHECK, status);
        assert_eq!(output.contains("line 2: expected the line to end"), status == 254, "{output}");
        assert!(!output.contains("--rate"), "{output}");
    }
}
