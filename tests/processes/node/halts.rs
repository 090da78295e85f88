//! A node halts instead of acknowledging a write that a restart would lose.

use std::path::Path;
use std::process::Command;

use messenger::Duration;
use messenger::workbench::TestCluster;
use serde_json::{Value, json};

use self::transfers::Bank;
use crate::support::{INIT, example, folder, messenger, run_text};

#[path = "../../nodes/transfers.rs"]
#[allow(dead_code, reason = "only the example runs `main`")]
mod transfers;

const STEPS: [&str; 11] = [
    "early",
    "handler",
    "response",
    "record",
    "timer",
    "callback",
    "command",
    "turn_end",
    "task",
    "closure",
    "condition",
];

fn transfer(panic: &str) -> Value {
    json!({"type": "transfer", "msg_id": 2, "panic": panic})
}

/// Sends the bodies to a new process. Returns its status, the bodies of its responses to them, and its stderr.
fn run(node: Command, bodies: &[Value]) -> (Option<i32>, Vec<Value>, String) {
    let lines = bodies.iter().map(|body| json!({"src": "c7", "dest": "n1", "body": body}).to_string());
    let input = [INIT.to_owned()].into_iter().chain(lines).collect::<Vec<_>>().join("\n") + "\n";
    let (status, stdout, stderr) = run_text(node, input.as_bytes());
    let messages = stdout.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let responses =
        messages.filter(|message| message["dest"] == "c7").map(|mut message| message["body"].take());
    (status, responses.collect(), stderr)
}

fn bank(data: impl AsRef<Path>) -> Command {
    let mut node = example("transfers");
    node.env("MESSENGER_DATA", data.as_ref());
    node
}

/// Checks that the response to a read has exactly this number of whole transfers.
#[track_caller]
fn assert_transfers(read: &Value, count: usize, step: &str) {
    assert_eq!(read["balances"], json!([100 - count, count]), "{step}");
}

#[test]
fn a_process_stores_each_acknowledged_transfer_and_no_half_of_one() {
    for (step, earlier) in STEPS.into_iter().chain(["shutdown"]).flat_map(|step| [(step, 0), (step, 1)]) {
        let data = folder(&format!("halt-{step}-{earlier}"));
        assert_eq!(run(bank(&data), &vec![transfer("never"); earlier]).0, Some(0));

        let (status, responses, stderr) = run(bank(&data), &[transfer("never"), transfer(step)]);
        assert_eq!(status, Some(1), "{step}: {stderr}");
        assert!(
            stderr.contains("the node halts") && stderr.contains("The panic: no such account"),
            "{stderr}"
        );
        assert!(responses.iter().all(|response| response["type"] == "transfer_ok"), "{step}: {responses:?}");

        let (_, reads, _) = run(bank(&data), &[json!({"type": "read", "msg_id": 2})]);
        assert_transfers(&reads[0], earlier + responses.len(), step);
    }
}

#[test]
fn a_response_is_not_sent_after_its_record_was_refused() {
    for step in ["refusal after the response", "refusal at the turn's end"] {
        let (status, responses, stderr) = run(bank(":memory:"), &[transfer(step)]);
        assert_eq!((status, responses.len()), (Some(1), 0), "{step}: {stderr}");
        assert!(stderr.contains("the node halts") && stderr.contains("found inf"), "{stderr}");
    }
}

#[test]
fn a_simulated_node_halts_as_a_process_does() {
    for (step, earlier) in STEPS.into_iter().flat_map(|step| [(step, 0), (step, 1)]) {
        let mut cluster = TestCluster::of(["n1", "n2"]);
        cluster.start("n1", Bank::new());
        for _ in 0..earlier {
            cluster.ask("n1", transfer("never"));
        }

        cluster.tell("c7", "n1", transfer(step));
        cluster.pass(Duration::from_secs(1));
        cluster.tell("c7", "n1", transfer("never"));
        cluster.pass(Duration::from_secs(1));
        assert!(cluster.take().iter().all(|message| message.dest != "c7"), "{step}");

        cluster.kill("n1");
        cluster.start("n1", Bank::new());
        assert_transfers(&cluster.ask("n1", json!({"type": "read"})), earlier, step);
    }
}

#[test]
fn a_record_needs_a_folder_or_the_choice_of_memory() {
    let add = json!({"type": "add", "msg_id": 2, "delta": 1});
    // One node calls `snapshot_with`, and the other one `persist`.
    for (name, write) in [("transfers", transfer("never")), ("persistent_sum", add)] {
        let (write, mut node) = ([write], example(name));
        node.env_remove("MESSENGER_DATA");
        let (status, responses, stderr) = run(node, &write);
        assert_eq!((status, responses.len()), (Some(1), 0), "{stderr}");
        assert!(
            stderr.contains("set MESSENGER_DATA to a folder, or set MESSENGER_DATA=:memory:"),
            "{stderr}"
        );
        assert!(!stderr.contains("--data"), "{stderr}");

        let (current, mut node) = (folder(&format!("memory-{name}")), example(name));
        node.env("MESSENGER_DATA", ":memory:").current_dir(&current);
        let (status, responses, stderr) = run(node, &write);
        assert_eq!((status, responses.len()), (Some(0), 1), "{stderr}");
        assert_eq!(current.read_dir().unwrap().count(), 0);
    }
}

#[test]
fn built_in_nodes_and_benchmarks_choose_memory() {
    let mut node = messenger(&["node", "g-counter"]);
    node.env_remove("MESSENGER_DATA");
    let (status, responses, stderr) = run(node, &[json!({"type": "add", "msg_id": 2, "delta": 1})]);
    assert_eq!((status, &responses[0]["type"]), (Some(0), &json!("add_ok")), "{stderr}");
    assert_eq!(stderr.matches("in memory only").count(), 1, "{stderr}");

    let mut bench =
        messenger(&["bench", "-w", "g-counter", "--rate", "100", "--time-limit", "0.2", "--store"]);
    bench.arg(folder("bench-memory")).arg("--bin").arg(example("durable_counter").get_program());
    let (status, stdout, stderr) = run_text(bench, b"");
    assert_eq!(status, Some(0), "{stdout}{stderr}");
}
