//! The typed example nodes are short, and valid in the workbench.

use std::thread;

use crate::support::{example, folder, message, messenger, run, run_text, sim};
use serde_json::{Value, json};

/// The typed examples, with their maximum numbers of lines.
const NODES: [(&str, &str, usize); 5] = [
    ("echo", include_str!("../../../examples/typed_echo.rs"), 13),
    ("unique_ids", include_str!("../../../examples/typed_unique_ids.rs"), 15),
    ("broadcast", include_str!("../../../examples/typed_broadcast.rs"), 48),
    ("kafka", include_str!("../../../examples/typed_kafka.rs"), 45),
    ("txn_rw_register", include_str!("../../../examples/typed_txn_rw_register.rs"), 50),
];

#[test]
fn typed_nodes_are_short_and_have_no_field_names_in_quotes() {
    for (name, text, lines_max) in NODES {
        let code = |line: &&str| !line.trim().is_empty() && !line.trim().starts_with("//");
        let lines = text.lines().filter(code).count();
        assert!(lines <= lines_max, "{name}: {lines} lines");
        // Texts in quotes are formats and messages of `expect`.
        let in_quotes: Vec<&str> = text.split('"').skip(1).step_by(2).collect();
        assert!(
            in_quotes.iter().all(|text| text.contains(' ') || text.contains('{')),
            "{name}: {in_quotes:?}"
        );
    }
}

#[test]
fn the_typed_echo_in_the_docs_is_the_compiled_one() {
    let (_, echo, _) = NODES[0];
    let code = &echo[echo.find("use ").unwrap()..];
    let shown: String = code.lines().map(|line| format!("//! {line}").trim_end().to_owned() + "\n").collect();
    assert!(include_str!("../../../src/lib.rs").contains(&shown), "{shown}");
}

#[test]
#[ignore = "slow"]
fn typed_nodes_are_valid_in_the_workbench() {
    thread::scope(|scope| {
        for (workload, name, words) in [
            ("echo", "typed_echo", "--node-count 2 --time-limit 1"),
            ("unique-ids", "typed_unique_ids", "--node-count 3 --time-limit 1 --rate 100"),
            (
                "broadcast",
                "typed_broadcast",
                "--node-count 5 --time-limit 3 --rate 50 --nemesis partition --nemesis-interval 1",
            ),
            ("kafka", "typed_kafka", "--node-count 1 --time-limit 2 --rate 100"),
        ] {
            scope.spawn(move || {
                let mut command = messenger(&["test", "-w", workload, "--seed", "1", "--store"]);
                command
                    .arg(folder(name))
                    .arg("--bin")
                    .arg(example(name).get_program())
                    .args(words.split(' '))
                    .args(sim());
                let (status, stdout, stderr) = run_text(command, b"");
                assert_eq!(status, Some(0), "{name}: {stdout}{stderr}");
            });
        }
    });
}

#[test]
fn typed_transactions_read_earlier_writes() {
    let line = |body: Value| json!({"src": "c1", "dest": "n1", "body": body}).to_string() + "\n";
    let input = [
        json!({"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": ["n1"]}),
        json!({"type": "txn", "msg_id": 2, "txn": [["r", 1, null], ["w", 1, 6], ["r", 1, null], ["w", 2, 9]]}),
        json!({"type": "txn", "msg_id": 3, "txn": [["r", 2, null], ["w", "1", 6]]}),
    ]
    .map(line)
    .concat();
    let output = run(example("typed_txn_rw_register"), input.as_bytes());
    let stdout = String::from_utf8(output.stdout).unwrap();
    let bodies: Vec<Value> = stdout.lines().skip(1).map(|line| message(line)["body"].clone()).collect();
    assert_eq!(bodies[0]["txn"], json!([["r", 1, null], ["w", 1, 6], ["r", 1, 6], ["w", 2, 9]]));
    let text = "body.txn[1][1]: expected an integer of 64 bits, not negative, found \"1\"";
    assert_eq!((&bodies[1]["code"], &bodies[1]["text"]), (&json!(12), &json!(text)));
}
