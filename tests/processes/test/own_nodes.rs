//! Without `--bin`, each workload runs a node that passes its checker.

use std::path::Path;
use std::thread;

use messenger::workbench::workload::{self, Workload};

use crate::support::{folder, messenger, run_text};

/// Runs a command that must exit with status 0. Returns its stdout.
fn succeed(store: &Path, words: &str) -> String {
    let mut command = messenger(&words.split(' ').collect::<Vec<_>>());
    command.arg("--store").arg(store);
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(0), "{words}: {stdout}{stderr}");
    stdout
}

#[test]
fn each_workload_is_valid_in_virtual_time() {
    let store = folder("virtual");
    for name in workload::ALL.map(Workload::name) {
        succeed(&store, &format!("test -w {name} --sim --seed 1"));
        succeed(&store, &format!("explore -w {name} --seeds 3"));
    }
}

#[test]
fn each_workload_is_valid_with_processes() {
    thread::scope(|scope| {
        for name in workload::ALL.map(Workload::name) {
            let store = folder(&format!("real-{name}"));
            let words = format!("test -w {name} --seed 1 --node-count 2 --rate 50 --time-limit 3");
            scope.spawn(move || succeed(&store, &words));
        }
    });
}

#[test]
fn the_consistency_models_select_the_node_for_registers() {
    let store = folder("models");
    let test =
        "test -w txn-rw-register --sim --seed 1 --time-limit 5 --rate 50 --latency 20 --nemesis partition";
    for (models, needs_service) in [
        ("read-atomic", false),
        ("read-committed,serializable", true),
        ("strong-session-read-committed", true),
    ] {
        let stdout = succeed(&store, &format!("{test} --nemesis-interval 1 --consistency-models {models}"));
        assert_eq!(stdout.contains("txn-rw-register-over-lin-kv"), needs_service, "{stdout}");
    }
}
