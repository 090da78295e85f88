//! Programs of another crate with nodes, workloads and the whole command line in one binary.

use std::path::Path;

use crate::support::{echo, example, folder, messenger, run_text, sim};
use serde_json::Value;

/// Runs an example with arguments split at spaces. Returns the exit status, stdout and stderr.
fn call(program: &str, words: &str, store: &Path) -> (Option<i32>, String, String) {
    let mut command = example(program);
    command.args(words.split(' ')).arg("--store").arg(store);
    run_text(command, b"")
}

#[test]
fn a_program_with_messenger_main_can_test_its_node() {
    let store = folder("unique_ids");
    for (words, tested) in [
        ("test -w unique-ids --time-limit 1 --node-count 2", "testing unique_ids; seed "),
        (
            "test -w unique-ids --time-limit 10 --sim --nemesis kill --seed 1",
            "testing unique_ids, in virtual time; seed 1\n",
        ),
    ] {
        let (status, stdout, stderr) = call("unique_ids", words, &store);
        // The node counts from 0 again after a restart.
        let expected = i32::from(words.contains("kill"));
        assert_eq!(status, Some(expected), "{stdout}{stderr}");
        assert!(stdout.starts_with(tested), "{stdout}");
    }
    let mut help = example("unique_ids");
    help.arg("help");
    let (status, stdout, _) = run_text(help, b"");
    assert_eq!(status, Some(0));
    assert!(stdout.contains("unique_ids [OPTIONS]") && stdout.contains("explore"), "{stdout}");
    let mut wrong = example("unique_ids");
    wrong.args(["test", "-w", "no-such-workload"]);
    let (status, _, stderr) = run_text(wrong, b"");
    assert_eq!(status, Some(254), "{stderr}");
    let (status, _, stderr) = call("unique_ids", "explore -w broadcast --planted", &store);
    assert_eq!(status, Some(254), "{stderr}");
}

#[test]
#[ignore = "slow"]
fn explore_finds_a_bug_with_a_workload_of_the_program() {
    let store = folder("lock");
    let (status, stdout, stderr) = call("lock", "explore -w lock --sim --seeds 200 --shrink 10", &store);
    assert_eq!(status, Some(1), "{stdout}{stderr}");
    assert!(stdout.contains("lock: INVALID\n") && stdout.contains("the lock was granted by n"), "{stdout}");
    let again = stdout.lines().find_map(|line| line.trim().strip_prefix("repeat with: ")).unwrap();
    let plan = again.split(' ').find(|word| word.ends_with("plan.json")).unwrap();
    let (status, stdout, stderr) = call("lock", &format!("test --sim --plan {plan}"), &store);
    assert_eq!(status, Some(1), "{stdout}{stderr}");
    assert!(stdout.contains("the lock was granted by n"), "{stdout}");

    let (status, stdout, stderr) =
        call("lock", "test -w lock --rate 50 --time-limit 2 --node-count 2 --seed 1 --json", &store);
    assert_eq!(status, Some(1), "{stdout}{stderr}");
    let results: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(results["workload"]["name"], "lock");
}

#[test]
#[ignore = "slow"]
fn a_failed_assertion_ends_a_test_but_not_a_node_outside_tests() {
    let store = folder("asserting");
    let broken = "assertion failed: there are fewer than five echoes; self.echoed = 5; cx.id() = \"n0\"\n";
    for mode in ["--sim", "--log-net-send"] {
        let words = format!("test -w echo --node-count 1 --rate 50 --time-limit 5 --seed 1 {mode}");
        let (status, stdout, stderr) = call("asserting", &words, &store);
        assert_eq!(status, Some(1), "{stdout}{stderr}");
        assert!(stdout.contains(broken), "{stdout}");
    }
    let (status, stdout, stderr) = call("asserting", "explore -w echo --jobs 1 --shrink 600", &store);
    assert_eq!(status, Some(1), "{stdout}{stderr}");
    assert!(stdout.contains(broken) && stdout.contains(", 5 operations, 0 faults"), "{stdout}");
    let (status, stdout, stderr) = call(
        "asserting",
        "explore -w echo --jobs 1 --seeds 3 --rate 1 --time-limit 5 --nemesis none --json",
        &store,
    );
    assert_eq!(status, Some(0), "{stdout}{stderr}");
    assert!(
        stdout.contains(r#""sometimes":{"there are two echoes":true,"there is an echo of an echo":false}"#),
        "{stdout}"
    );
    assert!(stderr.contains("  NEVER: there is an echo of an echo (checked in 3 seeds)\n"), "{stderr}");
    assert!(stderr.contains("  sometimes: there are two echoes (in "), "{stderr}");

    let requests: String = (1..=8).map(|msg_id| echo(msg_id, "1") + "\n").collect();
    let init =
        r#"{"src":"c0","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}"#;
    let (status, stdout, stderr) = run_text(example("asserting"), format!("{init}\n{requests}").as_bytes());
    assert_eq!((status, stdout.lines().count()), (Some(0), 9), "{stderr}");
    assert_eq!(
        stderr.matches("assertion failed: there are fewer than five echoes; self.echoed = 5").count(),
        1
    );
    assert!(!stderr.contains("sometimes!") && !stderr.contains("always!"), "{stderr}");
}

#[test]
fn a_panic_of_a_process_ends_its_test() {
    let store = folder("panicking");
    let node = example("panicking");
    for sim in [&[], sim()] {
        let mut test = messenger(&["test", "-w", "echo", "--node-count", "1", "--time-limit", "5"]);
        test.args(sim).arg("--bin").arg(node.get_program()).arg("--store").arg(&store);
        let (status, stdout, stderr) = run_text(test, b"");
        assert_eq!(status, Some(1), "{stdout}{stderr}");
        assert!(stdout.contains(r#"panic at tests/nodes/panicking.rs:9:9: no "echo" today"#), "{stdout}");
    }
}
