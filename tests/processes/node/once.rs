//! Calls that take effect once, and log lines about calls and options, with real processes and files.

use std::path::Path;

use serde_json::{Value, json};

use crate::support::{INIT, echo, example, folder, message, messenger, run_text, sim};

/// Sends these messages to a new process of the bank, as n1 of two nodes. Returns the bodies that it sends after `init_ok`.
fn bank(data: &Path, messages: &[(&str, Value)]) -> Vec<Value> {
    let mut node = example("bank");
    node.env("MESSENGER_DATA", data);
    let lines =
        messages.iter().map(|(src, body)| json!({"src": src, "dest": "n1", "body": body}).to_string() + "\n");
    let (status, stdout, stderr) =
        run_text(node, format!("{INIT}\n{}", lines.collect::<String>()).as_bytes());
    assert_eq!(status, Some(0), "{stderr}");
    stdout.lines().skip(1).map(|line| message(line)["body"].take()).collect()
}

#[test]
fn entries_and_deliveries_survive_snapshots_and_restarts() {
    let data = folder("once-bank");
    let debit = |attempt: u64| {
        let name = format!("c7.0.{attempt}.0");
        ("n2", json!({"type": "debit", "from": 0, "to": 1, "amount": 3, "msg_id": attempt, "$once": name}))
    };
    let credit = ("n2", json!({"type": "credit", "to": 2, "amount": 1, "msg_id": 8, "$once": "d7.0.0.0"}));
    let audit = ("n2", json!({"type": "audit", "msg_id": 9}));

    let first = bank(&data, &[debit(0)]);
    assert_eq!([&first[0]["type"], &first[1]["type"]], ["credit", "transfer_ok"]);
    bank(&data, std::slice::from_ref(&credit));

    let last = bank(&data, &[debit(1), credit, audit]);
    let of_type = |kind: &str| last.iter().find(|body| body["type"] == kind).unwrap();
    // The same call, but not its first attempt.
    let resumed = first[0]["$once"].as_str().unwrap().replace(".0.0.0", ".0.01.0");
    assert_eq!(of_type("credit")["$once"], resumed);
    assert_eq!([&of_type("transfer_ok")["in_reply_to"], &of_type("delivered")["in_reply_to"]], [1, 8]);
    assert_eq!(of_type("audit_ok")["changes"], json!([-3, 0, 1, 0, 0, 0, 0, 0]));
}

#[test]
fn a_test_and_a_benchmark_name_the_options_that_a_node_has_ignored() {
    let test = [&["test", "-w", "echo", "--time-limit", "1", "--seed", "1", "--strict"], sim()].concat();
    for (name, words) in [("test", test), ("bench", vec!["bench", "--rate", "100", "--time-limit", "0.2"])] {
        let mut command = messenger(&words);
        command.current_dir(folder(&format!("ignored-{name}")));
        command
            .arg("--bin")
            .arg(example("typed_echo").get_program())
            .args(["--", "--own", "--chaos", "drop=1"]);
        let (status, stdout, stderr) = run_text(command, b"");
        assert!(status == Some(0) && stdout.contains("the library has ignored --chaos,"), "{stdout}{stderr}");
    }
}

#[test]
fn a_forgotten_call_without_attempts_left_is_logged() {
    let (_, _, stderr) = run_text(example("impatient"), format!("{INIT}\n{}\n", echo(2, "1")).as_bytes());
    assert!(
        stderr.contains(r#"warn: a forgotten call of "gossip" to "n2" has failed: no reply after "#),
        "{stderr}"
    );
}
