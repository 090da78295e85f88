//! Plans and saved failures.

use std::path::Path;

use super::{assert_same_plan, name, read_json, samples, stdout_in};
use crate::support::{Need, interpreter, lacks, messenger_path, numbered_folder, repository};

/// Runs a plan with its own seed, and checks that its report has the same plan. Returns the finding.
fn repeat(plan: &Path, nodes: &[&str], status: i32) -> Option<String> {
    let folder = numbered_folder();
    let args = ["test", "--no-project", "--sim", "--test-count", "1", "--plan", plan.to_str().unwrap()];
    stdout_in(&folder, &[&args, nodes].concat(), status);
    assert_same_plan(plan, &folder.join("store/latest/plan.json"));
    read_json(&folder.join("store/latest/results.json"))["finding"].as_str().map(str::to_owned)
}

#[test]
#[ignore = "slow"]
fn plans_of_earlier_versions_run_again() {
    for sample in samples("tests") {
        repeat(&sample.join("plan.json"), &["--node", "default"], 0);
    }
}

#[test]
fn each_field_of_a_plan_is_kept() {
    // Some are saved failures, which need a program.
    if lacks(Need::VirtualTime) {
        return;
    }
    for plan in samples("plans") {
        repeat(&plan, &["--bin", messenger_path(), "--", "node", "txn-rw-register"], 0);
    }
}

#[test]
fn saved_failures_of_planted_bugs_still_fail() {
    for plan in samples("failures") {
        let expected = match name(&plan) {
            "planted-broadcast.json" => "lost",
            "planted-lin-kv.json" => "nonlinearizable",
            _ => continue,
        };
        assert_eq!(repeat(&plan, &["--planted"], 1).unwrap(), expected, "{}", plan.display());
    }
}

#[test]
#[ignore = "slow"]
fn saved_failures_of_a_program_still_fail() {
    if lacks(Need::VirtualTime) {
        return;
    }
    let Some(python) = interpreter() else { return };
    let script = repository().join("tests/nodes/broadcast_once.py");
    let program = ["--bin", python, "--", "-S", script.to_str().unwrap()];
    for plan in samples("failures").iter().filter(|plan| name(plan).starts_with("program")) {
        assert_eq!(repeat(plan, &program, 1).unwrap(), "lost", "{}", plan.display());
    }
}
