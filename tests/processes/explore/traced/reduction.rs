//! What `explore` shows of a failed test of a program, and the lines of `agree!`.

use std::fs;
use std::path::Path;

use crate::support::{folder, interpreter, messenger, run};
use crate::test::workbench::outcome;
use crate::traced::system_faults::{NODE, Tested};

/// Runs a search that has to fail, and returns its output. Returns `None` if Python is missing.
fn explore(store: &Path, node: &str, options: &str, faults: &[&str]) -> Option<String> {
    let mut command = messenger(&["explore", "--sim", "--seeds", "1", "--store", store.to_str().unwrap()]);
    command.args(options.split(' ')).args(faults.iter().flat_map(|fault| ["--fault", fault]));
    command.args(["--bin", interpreter()?, "--", NODE, node]);

    let (status, stdout) = outcome(&run(command, b""));
    assert_eq!(status, Some(1), "{stdout}");
    Some(stdout)
}

#[test]
#[ignore = "slow"]
fn the_report_of_a_crash_has_the_stderr_of_the_nodes() {
    let store = folder("reduction-crash");
    let Some(stdout) = explore(&store, "crash", "-w echo --node-count 2 --shrink 1", &[]) else { return };
    assert!(stdout.contains("ZeroDivisionError") && stdout.contains("after:  2 nodes"), "{stdout}");

    let log = |node| fs::read_to_string(store.join(format!("latest/node-logs/n{node}.log"))).unwrap();
    assert!((log(0) + &log(1)).contains("dividing"));
    let mut names = fs::read_dir(store).unwrap().map(|entry| entry.unwrap().file_name());
    assert!(!names.any(|name| name.to_string_lossy().starts_with("explore-")));
}

#[test]
#[ignore = "slow"]
fn remaining_faults_are_called_necessary_only_if_the_reduction_was_completed() {
    let store = folder("reduction-faults");
    let options = |seconds| format!("-w echo --node-count 1 --time-limit 2 --rate 2 --shrink {seconds}");
    let faults = ["pause n0 at 0s for 10ms", "kill n0 at 100ms for 10ms"];

    let Some(stdout) = explore(&store, "starts", &options("600"), &faults) else { return };
    assert!(stdout.contains("necessary for this test to fail:\n    kill n0 at"), "{stdout}");
    assert!(stdout.contains("0 operations, 1 fault,"), "{stdout}");

    let stdout = explore(&store, "starts", &options("0.000001"), &faults).unwrap();
    assert!(
        stdout.contains("may fail with fewer:\n    pause n0 at") && !stdout.contains("necessary"),
        "{stdout}"
    );
}

#[test]
fn nodes_have_to_write_the_same_value_for_a_key() {
    let Some(same) = Tested::run("leader n1", "-w echo --node-count 2", &[]) else { return };
    same.assert_valid();

    let different = Tested::run("leader itself", "-w echo --node-count 2", &[]).unwrap();
    for part in ["disagreement on leader of term 7: ", "n0 reported n0 at ", "n1 reported n1 at "] {
        different.assert_invalid(part);
    }
}

#[test]
fn a_value_outlasts_a_restart_but_an_unfinished_line_does_not() {
    let faults = ["kill n0 at 1s for 1s"];
    let Some(starts) = Tested::run("starts", "-w echo", &faults) else { return };
    starts.assert_invalid("disagreement on starts: n0 reported 1 at 0.000 s, n0 reported 2 at 2.0");
    Tested::run("unfinished", "-w echo", &faults).unwrap().assert_valid();
}
